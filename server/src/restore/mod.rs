//! `server restore`: creates a new single-node cluster from a backup, or from the data directory of a node whose
//! cluster is lost.
//!
//! The result is a data directory that contains only a snapshot, without members or cluster ID. So the node that starts
//! with it forms a new cluster, and continues after the last index. Sources are read through a read-only disk, and no
//! node starts with the directory before it is complete.

mod choice;
mod source;
mod target;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use ctl::causes::causes;
use ctl::plural::plural;

use crate::config::NodeName;
use crate::raft::Position;
use source::RestoredState;
use target::Target;
pub(crate) use target::{RESTORED_FILE, UNFINISHED_FILE};

/// Arguments of `server restore`.
#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// Backup file written by `server ctl backup`, or data directory of a stopped node. It is not modified. Of several,
    /// the one with the most recent acknowledged writes is used.
    #[arg(required = true)]
    source: Vec<PathBuf>,

    /// Name of the node that will use the new data directory.
    #[arg(long, value_name = "NAME")]
    node_id: NodeName,

    /// Data directory to create. If it exists, it must be empty, or left by an interrupted restore [default: data/NODE-ID].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,

    /// Skip N indexes after the last one. Needed if clients of the old cluster will use the new one: they may know
    /// changes and sessions that the source lacks, whose indexes must not be reused. Choose more than the old cluster
    /// has written since; 1000000 is usually safe. Watches must then start again.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1 << 40))]
    bump_index: u64,

    /// If there is no other source, use a directory whose node knows that it has lost acknowledged writes, such as an
    /// older copy.
    #[arg(long)]
    accept_data_loss: bool,
}

/// Why the restore failed.
#[derive(Debug, thiserror::Error)]
enum RestoreError {
    /// The arguments are invalid.
    #[error("{0}")]
    Usage(String),
    /// The source is the directory of a node without data.
    #[error("{0}")]
    Empty(String),
    /// The disk failed, the source is in use, or another version wrote it.
    #[error("{0}")]
    Environment(String),
    /// The source is too damaged to use.
    #[error("{0}")]
    Damaged(String),
}

impl RestoreError {
    fn exit_code(&self) -> u8 {
        match self {
            RestoreError::Usage(_) | RestoreError::Empty(_) => 2,
            RestoreError::Environment(_) => 5,
            RestoreError::Damaged(_) => 6,
        }
    }

    fn environment(error: &dyn std::error::Error) -> RestoreError {
        RestoreError::Environment(format!("{error}{}", causes(error)))
    }
}

/// Restores, and prints the result.
pub(crate) fn run(args: &RestoreArgs) -> ExitCode {
    match restore(args) {
        Ok(report) => {
            edges::streams::print(report + "\n");
            ExitCode::SUCCESS
        }
        Err(error) => {
            edges::say!("error: {error}; nothing was restored");
            ExitCode::from(error.exit_code())
        }
    }
}

fn restore(args: &RestoreArgs) -> Result<String, RestoreError> {
    let name = &args.node_id.0;
    let default = || PathBuf::from("data").join(name);
    let data_dir = args.data_dir.clone().unwrap_or_else(default);
    let target = Target::claim(&args.source, &data_dir)?;
    let (source, RestoredState { store, history, warnings }) =
        choice::choose(&args.source, args.accept_data_loss, source::read)?;
    let last = history.last;
    // Zero: the new cluster gets its own ID.
    let mut store = store.with_cluster_id(0);
    for warning in warnings {
        edges::say!("warning: {warning}");
    }
    let snapshot_position = Position { index: last.index + args.bump_index, ..last };
    target.finish(&mut store, snapshot_position)?;
    let chosen = match args.source.len() {
        1 => String::new(),
        _ => format!("used {}\n", source.display()),
    };
    let dir = data_dir.display();
    let hint = match args.bump_index {
        0 => {
            "\nif clients of the old cluster will use the new one, restore with --bump-index instead: see --help"
        }
        _ => "",
    };
    Ok(format!(
        "{chosen}{dir} holds the state up to index {} (term {}): {}, {}\n\
         start the new cluster with `server --single-node --node-id {name} --data-dir {dir} --port PORT`, then start \
         further nodes with --join and add them with `server ctl member add`{hint}",
        last.index,
        last.term,
        plural(store.live_keys(), "key"),
        plural(store.sessions(), "session"),
    ))
}
