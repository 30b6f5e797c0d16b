//! Clients that compete for locks beside the load, and their history. `verdict::locks` judges it.

mod clients;
mod history;

pub(crate) use clients::LockClients;
pub(crate) use history::{LOCKS_FILE, LockOperation, LockOutcome, read_history, write_history};
