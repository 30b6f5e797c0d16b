//! Anomalies and models in plain words, for readers who know neither Adya's names nor Elle's.

use super::{EdgeKind, Isolation, Level, Order, Phenomenon, Proof};

/// The name of an anomaly in the literature, or `None` if that is Elle's, and what the anomaly is.
type Wording = (Option<&'static str>, &'static str);

impl Proof {
    /// Whether the edges concern several keys. The premises of a proof may add others.
    fn spans_keys(&self) -> bool {
        let mut keys = self.edges.iter().filter_map(|edge| edge.key.as_ref());
        keys.next().is_some_and(|first| keys.any(|key| key != first))
    }

    /// The usual name of the anomaly with Elle's, such as `write skew (G2-item)`.
    pub fn title(&self) -> String {
        match self.wording().0 {
            Some(usual) => format!("{usual} ({})", self.name()),
            None => self.name().replace('-', " "),
        }
    }

    /// What the anomaly is and why it matters, in a few sentences.
    pub fn explanation(&self) -> &'static str {
        self.wording().1
    }

    fn wording(&self) -> Wording {
        if self.phenomenon.is_cycle() {
            let (name, explanation) = self.wording_of_cycle();
            return (Some(name), explanation);
        }
        match self.phenomenon {
            Phenomenon::GarbageRead => (
                None,
                "A read returned something that no transaction had written to that key. The store made it up, or took it from another key.",
            ),
            Phenomenon::DuplicateElements => (
                None,
                "A read returned an element twice, although it was appended only once. One write took effect twice, as a payment does \
                 that is booked again by a retry.",
            ),
            Phenomenon::AbortedRead => (
                Some("aborted read"),
                "A transaction read the write of another one that failed. The client of that one was told that nothing had happened.",
            ),
            Phenomenon::IntermediateRead => (
                Some("intermediate read"),
                "A transaction saw a key while another one was halfway through changing it. It read a state that was never committed.",
            ),
            Phenomenon::FutureRead => {
                (None, "A transaction read one of its own writes before it had made it.")
            }
            Phenomenon::ReorderedAppends => (
                None,
                "One transaction appended to a list several times, and a read returned these elements in another order, or only the \
                 later ones.",
            ),
            Phenomenon::IncompatibleOrder => (
                None,
                "Lists only grow at the end, so of two reads of a list, one must be the beginning of the other. These two disagree: \
                 something that could be read was taken back, as when a failover loses a commit.",
            ),
            Phenomenon::LostUpdate => (
                None,
                "Two transactions read the same state of a key, both changed it, and both committed. Had each added 1 to a counter, it \
                 would have grown by 1 instead of 2.",
            ),
            Phenomenon::Internal => (
                Some("internal inconsistency"),
                "A transaction read a key that it had read or written before, and got something else than its own steps explain. It \
                 did not work on one snapshot of the data.",
            ),
            _ => (
                None,
                "An append had taken effect, but the final read of its key does not have it. Committed data is gone.",
            ),
        }
    }

    /// The usual name of a cycle depends on its edges.
    fn wording_of_cycle(&self) -> (&'static str, &'static str) {
        let has = |kind| self.edges.iter().any(|edge| edge.kind == kind);
        let has_order = has(EdgeKind::Process) || has(EdgeKind::Realtime);
        match self.phenomenon {
            Phenomenon::WriteCycle if has_order => (
                "writes out of order",
                "A write took effect after one that began only when it was complete. If no read ever returned it, it was probably lost.",
            ),
            Phenomenon::WriteCycle => (
                "write cycle",
                "Transactions wrote the same keys, and the keys disagree about which came first. Their writes are mixed, so the data \
                 is in a state that none of them intended.",
            ),
            Phenomenon::CircularInformationFlow => (
                "circular information flow",
                "A transaction saw the write of another one that can only have come after it. So it read data that was not committed yet.",
            ),
            Phenomenon::SingleAntiDependency if has_order => (
                "stale read",
                "A transaction missed the write of another one, although that write had taken effect before the transaction began. It \
                 read old data, as from a replica that lags behind.",
            ),
            Phenomenon::SingleAntiDependency if self.spans_keys() => (
                "read skew",
                "A transaction found one key as it was before another transaction, and a second key as it was after it. That state \
                 never existed. A report that reads two accounts during a transfer would show a wrong total.",
            ),
            Phenomenon::SingleAntiDependency if has(EdgeKind::Wr) => (
                "non-repeatable read",
                "A transaction found the same key both as it was before another transaction and as it was after it. The data changed \
                 while it was working on it.",
            ),
            Phenomenon::SingleAntiDependency => (
                "lost update",
                "A transaction read a key and then changed it, but another one changed it in between. Had it written a value \
                 computed from its read, such as a counter plus one, the other change would be gone.",
            ),
            Phenomenon::NonadjacentAntiDependencies if !has_order && !has(EdgeKind::Ww) => (
                "long fork",
                "Readers disagree about the order of independent writes: each saw one write and missed another. No single sequence \
                 of states contains all that they saw.",
            ),
            Phenomenon::NonadjacentAntiDependencies => (
                "incompatible snapshots",
                "Several transactions each missed a write. Each by itself may have read a snapshot, but no single sequence of states \
                 contains all these snapshots.",
            ),
            _ if self.edges.iter().all(|edge| edge.kind == EdgeKind::Rw) => (
                "write skew",
                "Each transaction read something that another one was changing, and all committed without seeing that change. Had they \
                 run one after the other, the last would have seen it. So two doctors can both go off call, each \
                 because the other is still on call.",
            ),
            _ => (
                "serialization anomaly",
                "Transactions missed writes of others that ran at the same time. No order in which they could have run one after the \
                 other gives these reads.",
            ),
        }
    }
}

impl Isolation {
    /// What the model demands, as a clause.
    pub fn demand(self) -> String {
        let level = match self.level() {
            Level::ReadCommitted => "transactions see only committed data",
            Level::SnapshotIsolation => {
                "each transaction reads one snapshot, and concurrent ones do not write the same key"
            }
            Level::Serializable => "transactions appear to run one after the other",
        };
        let order = match self.order() {
            Order::None => "",
            Order::Process => "; each follows the earlier ones of its client",
            Order::Realtime => "; each follows all that were acknowledged before it began",
        };
        format!("{level}{order}")
    }
}
