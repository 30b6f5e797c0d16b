//! What the checks of a history found, as data: the key `anomalies` of `verdict.json`.

use serde::{Deserialize, Deserializer, Serialize};

use crate::format::{grouped, plural};
use crate::transaction::Proof;
use crate::{CheckName, Verdict, Witness};

/// One kind of anomaly in a history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Anomaly {
    /// What happened.
    pub kind: AnomalyKind,
    /// The number of proved cases; what is counted depends on the kind.
    pub count: u64,
    /// The total that `count` is a part of, such as all reads.
    pub of: u64,
    /// How many of the cases the manual of the store allows in this run.
    pub excused: u64,
    /// Whether the anomaly leaves the exit code at 0: the manual allows all cases, and the user demands no more.
    pub allowed: bool,
    /// The checks that fail because of the anomaly.
    pub checks: Vec<String>,
    /// The proof of one case.
    pub witness: Option<Witness>,
    /// The event of the run that explains the excused cases, if they need one.
    pub cause: Option<String>,
    /// What the store guarantees, or what its manual allows.
    #[serde(rename = "promise")]
    pub guarantee: Option<Citation>,
    /// The check of the scenario, or the flag, that forbids what the manual allows.
    pub demand: Option<String>,
    /// For transactions, one proof for each kind of anomaly. `witness` stands for the first one.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "known_proofs")]
    pub proofs: Vec<Proof>,
}

/// Reads proofs, or none if they are of a later version. The witness then stands for them.
fn known_proofs<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Proof>, D::Error> {
    let proofs = serde_json::Value::deserialize(deserializer)?;
    Ok(serde_json::from_value(proofs).unwrap_or_default())
}

/// Kinds of anomalies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AnomalyKind {
    /// The final reads lack acknowledged writes.
    LostWrites,
    /// Reads missed acknowledged writes that were lost. The final reads do not show that, because the keys were written again.
    ReadsOfLostWrites,
    /// Writes got an index that is not above the index of a write which was acknowledged before they began.
    WriteOrder,
    /// The indexes in the responses contradict what clients saw in another way.
    IndexOrder,
    /// Compare-and-swaps replaced a value that another one had replaced too.
    LostUpdates,
    /// Reads returned a value that was overwritten before they began.
    StaleReads,
    /// Reads returned an older value than an earlier read at the same node.
    NonMonotonicReads,
    /// Reads returned a value that no write can have stored by then.
    ImpossibleReads,
    /// Nodes keep different data after the load. The count is of the nodes that differ from most others.
    Divergence = 9,
    /// Writes that were reported as failed took effect: their values were seen.
    FailedWritesApplied = 10,
    /// Locks were granted while another client held them.
    TwoHolders = 11,
    /// Locks were granted with a fencing token that is not above that of an earlier grant.
    StaleTokens = 12,
    /// Locks were still held long after their TTL or their release.
    LateExpiry = 13,
    /// Transactions do not satisfy a model of isolation. The count is of the cases of the first proof, among the committed transactions.
    Isolation = 14,
    /// The final reads lack acknowledged appends of transactions.
    LostAppends = 15,
    /// Holders were told within their TTL that they do not hold their lock.
    LostLocks = 16,
    /// No order of the operations explains their responses. Also stands for kinds of later versions.
    #[serde(other)]
    NotLinearizable = 8,
}

/// A statement of a manual.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Citation {
    /// What the manual says, as a sentence without a full stop.
    pub words: String,
    /// The address of the page, or the path of a file.
    pub source: String,
}

impl Citation {
    /// A citation of `words` from `source`.
    pub fn new(words: &str, source: &str) -> Citation {
        Citation { words: words.to_owned(), source: source.to_owned() }
    }
}

impl Anomaly {
    /// An anomaly that nothing excuses, `count` times among `of`.
    pub fn new(kind: AnomalyKind, (count, of): (u64, u64), witness: Option<Witness>) -> Anomaly {
        Anomaly {
            kind,
            count,
            of,
            excused: 0,
            allowed: false,
            checks: Vec::new(),
            witness,
            cause: None,
            guarantee: None,
            demand: None,
            proofs: Vec::new(),
        }
    }

    /// The anomaly of the check `isolation`, which nothing excuses; `None` without proofs.
    pub fn of_isolation(proofs: Vec<Proof>, committed: u64) -> Option<Anomaly> {
        let first = proofs.first()?;
        let anomaly = Anomaly::new(AnomalyKind::Isolation, (first.cases, committed), Some(first.witness()));
        Some(Anomaly { checks: vec![CheckName::Isolation.to_string()], proofs, ..anomaly })
    }

    /// The anomaly of the check `lost_appends`, which nothing excuses, with the proof of one case.
    pub fn of_lost_appends(lost: u64, acknowledged: u64, proof: Proof) -> Anomaly {
        let anomaly = Anomaly::new(AnomalyKind::LostAppends, (lost, acknowledged), Some(proof.witness()));
        Anomaly {
            checks: vec![CheckName::LostAppends.to_string()],
            proofs: vec![Proof { cases: lost, ..proof }],
            ..anomaly
        }
    }

    /// What happened and how often, in at most 100 characters.
    pub fn headline(&self) -> String {
        let some = |noun: &str| format!("{} of {}", grouped(self.count), plural(self.of, noun));
        match self.kind {
            AnomalyKind::LostWrites => some("acknowledged write") + " lost",
            AnomalyKind::ReadsOfLostWrites => {
                format!("acknowledged writes lost: {} missed them", some("read"))
            }
            AnomalyKind::WriteOrder => some("write") + " got an index that the store had passed already",
            AnomalyKind::LostUpdates => format!(
                "{} in {}",
                plural(self.count, "lost update"),
                plural(self.of, "acknowledged compare-and-swap")
            ),
            AnomalyKind::IndexOrder => "the indexes in the responses contradict what clients saw".to_owned(),
            AnomalyKind::StaleReads => some("read") + " returned a stale value",
            AnomalyKind::NonMonotonicReads => {
                some("read") + " returned an older value than an earlier read at that node"
            }
            AnomalyKind::ImpossibleReads => {
                some("read") + " returned a value that had not been written to that key"
            }
            AnomalyKind::FailedWritesApplied => some("write") + " reported as failed took effect",
            AnomalyKind::TwoHolders => some("grant") + " gave a lock a second holder",
            AnomalyKind::StaleTokens => some("grant") + " of a lock had a fencing token that did not grow",
            AnomalyKind::LostLocks => some("grant") + " of a lock ended before its TTL",
            AnomalyKind::LateExpiry => {
                format!("a lock was not free in time, in {}", plural(self.count, "case"))
            }
            AnomalyKind::Isolation => {
                match self.proofs.first().and_then(|proof| Some((proof, proof.broken?))) {
                    Some((proof, model)) => format!("{}, which {} forbids", proof.title(), model.noun()),
                    None => format!("an anomaly of isolation among {}", plural(self.of, "transaction")),
                }
            }
            AnomalyKind::LostAppends => some("acknowledged append") + " lost",
            AnomalyKind::Divergence => some("node") + " kept other data than the rest",
            AnomalyKind::NotLinearizable => {
                format!("the history of {} is not linearizable", plural(self.of, "operation"))
            }
        }
    }
}

#[derive(Serialize)]
struct Document<'a> {
    #[serde(flatten)]
    verdict: &'a Verdict,
    allowed_anomaly: bool,
    anomalies: &'a [Anomaly],
}

impl Verdict {
    /// The content of `verdict.json`.
    pub fn document<'a>(&'a self, anomalies: &'a [Anomaly]) -> impl Serialize + 'a {
        Document { verdict: self, allowed_anomaly: self.is_allowed_anomaly(), anomalies }
    }
}
