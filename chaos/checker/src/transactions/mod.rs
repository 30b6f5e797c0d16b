//! Checks histories of transactions for the anomalies of Adya's models of isolation, as Elle does.
//!
//! A transaction appends unique elements to lists and reads whole lists (Jepsen's *list-append*), or writes unique values to registers and
//! reads them (*rw-register*). [`load`] reads such a history, and [`check`] holds it to an [`Isolation`].
//!
//! ```no_run
//! use checker::CheckStatus;
//! use checker::transactions::{Isolation, check, load};
//!
//! let (history, _) = load("store/latest/history.edn".as_ref(), None, |_, _| {})?;
//! let check = check(&history, Isolation::SnapshotIsolation);
//! assert_eq!(check.status, CheckStatus::Pass, "{}", check.detail);
//! # Ok::<(), checker::history::read::ReadError>(())
//! ```
//!
//! Reads of lists show the order of versions, so the verdict is a search for strongly connected components in a graph of linear size.
//! Where that order stays unknown, a pass is proved by a replay, and a history that has neither a cycle nor a replay is inconclusive.
//!
//! Where the order is unknown, `nil` precedes all writes, a write follows the version that its transaction read, and two writes are put in
//! order if the opposite order would close a cycle. A proof says which of its edges rest on that last rule. Both searches have a fixed
//! budget of steps, so a history always gets the same verdict.
//!
//! The result has one proof for each kind of anomaly without a cycle, and one cycle of the weakest model that has any. No cycle is sought
//! after an anomaly that puts the order of versions in doubt, such as an aborted read. A cycle may not be the shortest. Its proof holds
//! alone, or says that it needs over 12 transactions. Of several weakest broken models, the one with the least order is named, and of
//! several strongest that hold, the one with the highest level.
//!
//! `cargo test -p checker differential` compares the verdicts on random histories with a search of all orders, and checks every proof.

// versions ─► anomalies ────────────────────────────────┐
//     └─────► graph ─► components ─► cycle ─────────────┼─► models ─► judgement
//               └────► conflicts ─► replay, inference ──┘     └─► proof, with clauses
mod anomalies;
mod components;
mod conflicts;
mod counts;
mod cycle;
mod graph;
mod inference;
mod judgement;
mod losses;
mod models;
mod proof;
mod replay;
mod versions;

use record::Check;
pub use record::transaction::{Isolation, UnknownIsolation};

pub use crate::history::load::{Loaded, load_either, load_transactions as load};
pub use crate::history::transactions::{History, InvalidEvent};
pub use counts::Counts;
pub use judgement::{Judgement, judge};
pub use losses::{Losses, LostAppend};

/// Checks whether a history satisfies a model.
///
/// A pass and a violation are proved. The detail names the anomaly as Elle does, the weakest model that is broken and the strongest that
/// holds. The witness of a cycle has a clause for each edge, and the steps that make the edges as its operations.
pub fn check(history: &History, model: Isolation) -> Check {
    judge(history, model).check
}
