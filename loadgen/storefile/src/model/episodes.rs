//! What the generator of episodes may draw for a store.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Spanned, Text};

/// What `faults: { episodes: 3 }` and `chaos hunt` may choose at random for this store.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Episodes {
    /// The cluster sizes to choose from; by default, 3 and 5. A size that the top-level field `nodes` does not allow is replaced by the
    /// nearest size that it allows.
    pub nodes: Vec<u32>,
    /// Named lists of alternative settings for `with`. A run picks one entry from each list, but skips a list if the user has given one of
    /// the settings in that list. The values should make rare code paths common, as short timeouts and frequent snapshots do. They must not
    /// weaken a guarantee.
    pub settings: BTreeMap<String, Vec<BTreeMap<String, String>>>,
    /// `false` if the cluster does not recover by itself from an outage in which a process ends and no majority is left. An episode that
    /// ends a process then affects only a minority of the nodes.
    pub survives_total_outages: bool,
    /// `true` if the cluster gives no wrong answer and loses no write when the files of one node are damaged, or restored from a backup.
    /// Only then is such an answer or loss a violation, and only then do the episodes that `chaos run` generates damage files. A hunt
    /// damages files regardless of this field, unless `refuse` lists `bit-flip`.
    pub survives_damage: bool,
    /// `false` if the store has timeouts that are much shorter than its failover time `T`. Generated runs then have no slow links or slow
    /// disks as background faults. The store also has to tolerate delays of only up to 50 ms, instead of up to `T`/4.
    pub survives_delays: bool,
    /// `false` if a node syncs each write separately (no group commit), so that it cannot keep up when its disk is slow. A node with a slow
    /// disk then does not have to serve requests or catch up, and generated runs have no slow disks as background faults.
    pub survives_slow_disks: bool,
    /// How long all nodes have to be available before the store can tolerate the loss of a node again. Set it if not every majority can
    /// serve, for example if only the synchronous standby can be promoted. Episodes wait that long, and so does the measurement of the
    /// failover time `T`. If a node is lost sooner, the store does not have to fail over.
    pub settle_time: Option<Text>,
    /// How many times as fast as real time the clocks of the nodes run in a hunt, from 1 (the default) to 10. Use it if the store's
    /// timeouts cannot be configured. Every fifth run uses the real clock, and the hunt tries to reproduce each failure on the real clock.
    pub clock_rate: Option<Spanned<u32>>,
    /// The largest value that the store and its client accept, in bytes; 8,000 by default. A compare-and-swap with two values of this size
    /// has to work too. Some episodes write values of up to this size.
    pub value_size_max: u32,
    /// The longest key that the store and its client accept, in bytes. Some runs use keys of up to this size, but never more than 4,096
    /// bytes. If the field is missing or less than 32, all keys are short.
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
