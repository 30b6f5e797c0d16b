//! What the generator of episodes may draw for a store.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Spanned, Text};

/// What `faults: { episodes: 3 }` and `chaos hunt` may draw for the store.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Episodes {
    /// The sizes that a cluster may have. The default is 3 and 5; each is replaced by the nearest that the top-level `nodes` allows.
    pub nodes: Vec<u32>,
    /// Named lists of values for `with`. A run takes one entry of each list, unless the user has given one of its settings. The values
    /// should make rare paths common, as short timeouts and frequent snapshots do, and must not weaken a guarantee.
    pub settings: BTreeMap<String, Vec<BTreeMap<String, String>>>,
    /// `false` if the cluster does not form again by itself after a process has ended and no majority was left. An episode that
    /// ends a process then disturbs only a minority.
    pub survives_total_outages: bool,
    /// `true` if the cluster gives no wrong answer and loses no write when the files of one node are damaged, or restored from a backup.
    /// Only then is such an answer or loss a violation, and only then does `chaos run` draw damage. A hunt does unless the file refuses `bit-flip`.
    pub survives_damage: bool,
    /// `false` if the store has timeouts that are much shorter than its failover time `T`. No slow links or disks are then drawn as a
    /// background, and only delays of up to 50 ms have to be harmless, instead of `T`/4.
    pub survives_delays: bool,
    /// `false` if a node syncs each write by itself (no group commit), so that it cannot keep up with a slow disk. Such a node then has
    /// neither to serve nor to catch up, and no slow disks are drawn as a background.
    pub survives_slow_disks: bool,
    /// For a store that cannot serve with just any majority, such as one that promotes only its synchronous standby: how long all nodes
    /// have to be available before it can lose one again. Episodes and the measurement of `T` wait that long, and after a shorter time, no
    /// failover is due.
    pub settle_time: Option<Text>,
    /// For a store without a setting for its timeouts: how many times as fast as real time the clocks of its nodes run in a hunt, from 1
    /// to 10. Every fifth run keeps the real clock, and finds are tried again on it. The default is 1.
    pub clock_rate: Option<Spanned<u32>>,
    /// The largest value that the store and its client take, in bytes; also in a swap, which carries two. Some episodes write values up to
    /// this size. The default is 8,000.
    pub value_size_max: u32,
    /// The longest key that the store and its client take, in bytes. Some runs have keys up to this size, and at most 4,096. By default,
    /// or below 32, all keys are short.
    pub key_size_max: u32,
}

impl Episodes {
    /// The greatest `clock_rate`. To a node, a fast clock makes its machine that many times as slow.
    pub const CLOCK_RATE_MAX: u32 = 10;

    /// The message and the note for a rate of clocks that is out of range.
    pub fn clock_rate_error(rate: u32) -> Option<(String, String)> {
        let most = Self::CLOCK_RATE_MAX;
        (!(1..=most).contains(&rate))
            .then(|| (format!("clocks that run {rate} times as fast"), format!("allowed: 1 to {most}")))
    }
}

impl Default for Episodes {
    fn default() -> Episodes {
        Episodes {
            nodes: vec![3, 5],
            settings: BTreeMap::new(),
            survives_total_outages: true,
            survives_damage: false,
            survives_delays: true,
            survives_slow_disks: true,
            settle_time: None,
            clock_rate: None,
            value_size_max: 8_000,
            key_size_max: 0,
        }
    }
}
