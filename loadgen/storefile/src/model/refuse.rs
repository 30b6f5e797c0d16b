//! The faults that cannot test a store.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

/// Faults that test what the store does not promise, or that cannot work on it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Refuse {
    /// The settings with which this applies; by default, with any.
    #[serde(default)]
    pub when: BTreeMap<String, Spanned<String>>,
    /// The faults.
    pub faults: Vec<RefusedFault>,
    /// Why, in one sentence, for the refusal.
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
    /// The same, with `target: all`.
    AllDisksFull,
    /// `power-loss` with `torn`.
    TornWrites,
    /// A fault that ends or suspends a `minority` of two or more nodes.
    TwoNodesDown,
}
