//! What the manual of a store guarantees, and which anomalies it allows after which events.
//!
//! Every store is held to linearizability. Its allowances are the exceptions, and they add up. The judge finds their causes in
//! the record of a run.

mod expiry;

use std::time::Duration;

use record::effects::{FaultEffect, OnData, OnProcess};
use record::transaction::Isolation;

pub use self::expiry::{ClockError, Expiry, ExpiryAllowance};

/// What a store guarantees with its settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Guarantees {
    /// What holds in spite of the allowances.
    pub guarantee: Statement,
    /// The exceptions.
    pub allowances: Vec<Allowance>,
    /// The exceptions for locks. They excuse nothing in reads and writes.
    pub expiries: Vec<ExpiryAllowance>,
    /// The isolation of transactions, if the manual names one. Otherwise they have to be as consistent as reads and writes.
    pub isolation: Option<PromisedIsolation>,
    /// Where the manual says that a client of one node never reads an older value than before, although reads may be stale.
    pub monotonic_reads: Option<Statement>,
    /// Settings of a client whose reads are linearizable, although those of the load may be stale.
    pub strongest_read: Option<&'static [(&'static str, &'static str)]>,
    /// The number of nodes that hold the data, if not all do.
    pub replicas: Option<usize>,
    /// Whether these guarantees also hold if the files of a node are damaged, or replaced by an earlier copy.
    pub survives_damage: bool,
}

/// What a manual says, in our words, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Statement {
    pub text: &'static str,
    /// The address of the page that makes it.
    pub source: &'static str,
}

/// The isolation of transactions by the manual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PromisedIsolation {
    /// `None` if not even read committed is promised.
    pub model: Option<Isolation>,
    /// Where the manual says it.
    pub manual: Statement,
}

/// An anomaly that a manual allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Allowance {
    /// The anomaly.
    pub allows: Allows,
    /// Where the manual allows it.
    pub manual: Statement,
}

/// Anomalies, each with the cause that it needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Allows {
    /// At any time, a read of the load may return an overwritten value.
    StaleReads,
    /// A leader may answer reads while another node is promoted.
    StaleReadsInFailover,
    /// A compare-and-swap may overwrite a concurrent write. If reads may be stale, so may the value that it compares.
    LostUpdates,
    /// A write that is not acknowledged yet, or never will be, may be on only some nodes. Reads return its value at one time and an older
    /// one at the next.
    PartialWrites,
    /// Every node takes writes by itself. At any time, a write may be lost, and the nodes may never agree.
    Divergence,
    /// [`Allows::LossInFailover`] in a store that does not tell who leads: any fault that takes a node away may have caused a promotion.
    LossInOutage,
    /// A promotion may lose what was acknowledged since the new leader may have begun to lag.
    LossInFailover,
    /// The end of nodes may lose what was acknowledged within `age` before it, or at any time before it if there is no `age`.
    LossInCrash {
        /// How the nodes have to end.
        after: Ending,
        /// Which nodes have to end.
        of: Crashed,
        /// How old a lost write may be.
        age: Option<Duration>,
    },
}

/// The nodes that have to lose a write for the cluster to lose it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crashed {
    /// Any one node.
    Any,
    /// A node that leads afterwards.
    Leader,
    /// A majority. Nodes that other faults have kept from getting the write count too.
    Majority,
    /// All nodes, counted as for `Majority`.
    All,
}

/// How a node has to end to lose writes. What counts is what a fault did, whatever its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// In any way, also by a graceful stop.
    Restart,
    /// Without the time to save what it has in memory.
    Crash,
    /// With the loss of what it had not synced.
    PowerLoss,
    /// With a restart on an earlier copy of its files.
    Restore,
    /// With a restart on damaged files.
    Damage,
}

impl Ending {
    /// Whether a fault with this effect has ended its targets in that way.
    pub fn includes(self, effect: FaultEffect) -> bool {
        match self {
            Ending::Restart => matches!(effect.process, OnProcess::Stopped | OnProcess::Killed),
            Ending::Crash => effect.process == OnProcess::Killed,
            Ending::PowerLoss => effect.data == OnData::UnsyncedDropped,
            Ending::Restore => effect.data == OnData::Restored,
            Ending::Damage => effect.data == OnData::Damaged,
        }
    }
}

/// The allowance for a leader that is restored from a backup.
pub const fn restored_leader(source: &'static str) -> Allowance {
    Allowance {
        allows: Allows::LossInCrash {
            after: Ending::Restore,
            of: Crashed::Leader,
            age: Some(Duration::ZERO),
        },
        manual: Statement {
            text: "replicas copy their primary, also one that was restored from a backup",
            source,
        },
    }
}

impl Guarantees {
    /// Guarantees without exceptions.
    pub fn new(text: &'static str, source: &'static str) -> Guarantees {
        Guarantees {
            guarantee: Statement { text, source },
            allowances: Vec::new(),
            expiries: Vec::new(),
            isolation: None,
            monotonic_reads: None,
            strongest_read: None,
            replicas: None,
            survives_damage: true,
        }
    }

    /// The guarantees of every store with the protocol of this suite.
    pub fn linearizable() -> Guarantees {
        Guarantees::new("operations are linearizable, and no acknowledged write is lost", "proto/kv.proto")
    }

    /// Adds an allowance.
    pub fn allow(&mut self, allows: Allows, text: &'static str, source: &'static str) {
        let manual = Statement { text, source };
        self.allowances.push(Allowance { allows, manual });
    }

    /// Sets the isolation of transactions.
    pub fn promise_isolation(&mut self, model: Option<Isolation>, text: &'static str, source: &'static str) {
        let manual = Statement { text, source };
        self.isolation = Some(PromisedIsolation { model, manual });
    }

    /// The isolation that transactions are held to.
    pub fn promised_isolation(&self) -> PromisedIsolation {
        let weaker = [
            (Allows::Divergence, None),
            (Allows::LostUpdates, Some(Isolation::ReadCommitted)),
            (Allows::StaleReads, Some(Isolation::Serializable)),
        ];
        let weakened = weaker.into_iter().find_map(|(allows, model)| {
            let manual = self.allowances.iter().find(|one| one.allows == allows)?.manual;
            Some(PromisedIsolation { model, manual })
        });
        self.isolation.or(weakened).unwrap_or(PromisedIsolation {
            model: Some(Isolation::StrictSerializable),
            manual: self.guarantee,
        })
    }

    /// Whether the guarantees include this allowance.
    pub fn allows(&self, allows: Allows) -> bool {
        self.allowances.iter().any(|allowance| allowance.allows == allows)
    }

    /// Whether an allowance may apply to a run.
    pub fn may_excuse(&self, cuts_power: bool) -> bool {
        self.is_weak() || self.needs_causes(cuts_power)
    }

    /// Whether a leader may have a history that diverges from an earlier or concurrent leader's, so that their indexes cannot be compared.
    pub fn may_fork(&self) -> bool {
        let forks = |allows: Allows| allows.is_loss() || allows == Allows::StaleReadsInFailover;
        self.allowances.iter().any(|allowance| forks(allowance.allows))
    }

    /// Whether an allowance applies without any cause.
    pub fn is_weak(&self) -> bool {
        self.allowances.iter().any(|allowance| allowance.allows.needs_no_cause())
    }

    /// Whether an allowance that needs a cause may apply to a run.
    pub fn needs_causes(&self, cuts_power: bool) -> bool {
        self.allowances.iter().any(|allowance| match allowance.allows {
            Allows::LossInCrash { after, .. } => cuts_power || after != Ending::PowerLoss,
            allows => !allows.needs_no_cause(),
        })
    }
}

impl Allows {
    /// The allowance for a quorum store that acknowledges writes before it syncs them.
    pub const UNSYNCED: Allows =
        Allows::LossInCrash { after: Ending::PowerLoss, of: Crashed::Majority, age: None };

    /// Whether acknowledged writes are lost.
    pub fn is_loss(self) -> bool {
        matches!(
            self,
            Allows::LossInFailover | Allows::LossInOutage | Allows::LossInCrash { .. } | Allows::Divergence
        )
    }

    /// Whether it holds at any time.
    pub fn needs_no_cause(self) -> bool {
        matches!(self, Allows::StaleReads | Allows::LostUpdates | Allows::PartialWrites | Allows::Divergence)
    }
}
