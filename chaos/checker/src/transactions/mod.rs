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
