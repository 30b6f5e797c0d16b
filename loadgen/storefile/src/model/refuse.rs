//! The faults that cannot test a store.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

/// Faults for which the store promises nothing, or that cannot be injected into it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Refuse {
    /// The entry applies only if the settings have these values. By default, it always applies.
    #[serde(default)]
    pub when: BTreeMap<String, Spanned<String>>,
    /// The faults.
    pub faults: Vec<RefusedFault>,
    /// The reason, in one sentence. It is shown when a scenario is refused.
    pub reason: String,
}

impl Refuse {
    /// Whether it says that the store cannot notice damage.
    pub fn is_of_flipped_bits(&self) -> bool {
        self.faults.contains(&RefusedFault::BitFlip)
    }
}

/// A fault that a store file may refuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RefusedFault {
    /// The fault of that name.
    BackupRestore,
    /// The fault of that name.
    Transfer,
    /// `disk` with that effect.
    BitFlip,
    /// `disk` with that effect.
    MisdirectedWrite,
    /// `disk` with that effect.
    IoError,
    /// `disk` with the effect `stall` or `slow`.
    SlowDisk,
    /// `disk` with the effect `full`.
    FullDisk,
    /// `disk` with the effect `full` and `target: all`.
    AllDisksFull,
    /// `power-loss` with `torn`.
    TornWrites,
    /// A fault that ends or pauses the target `minority`, if that minority has two or more nodes.
    TwoNodesDown,
}
