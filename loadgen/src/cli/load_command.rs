//! `loadgen load`: fills a store before runs that need existing records.

use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use engine::client::Reads;
use engine::clock::RunClock;
use engine::history::HistoryLog;
use engine::preload::{Verified, preload, read_back};
use engine::workload::Workload;
use record::{Operation, drawn_seed};
use serde_json::json;

use super::args::{LOADED_PREFIX, TargetArgs, WorkArgs};
use super::interrupt::until_interrupted;
use super::probing::block_on;
use super::{CORRUPTION, CommandError, session, units};
use crate::preflight::Work;
use crate::session::Session;

const AFTER_HELP: &str = "\
To use the records in a run, pass --no-preload and the same --key-prefix (if any), --key-space, --key-size and --preset. \
`loadgen cleanup` deletes them.

Exit codes:
  0    all records were written and read back
  1    a record is missing or has a wrong value
  2    wrong usage
  5    a record could not be written, or not be read
  130  interrupted";

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct RecordsArgs {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    work: WorkArgs,
    /// Time limit of each attempt to write a record.
    #[arg(long, value_parser = units::duration, default_value = "2s", value_name = "DURATION")]
    timeout: Duration,
    /// Random seed [default: drawn, and printed]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Print the result as one JSON document.
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &RecordsArgs) -> Result<u8, CommandError> {
    if args.target.reads == Reads::Serializable {
        let why =
            "records are read back to verify them, and serializable reads may be stale; leave out --reads";
        return Err(CommandError::usage(why));
    }
    let seed = args.seed.unwrap_or_else(drawn_seed);
    let mut config = args.work.workload(LOADED_PREFIX);
    if args.work.key_prefix.is_none() {
        config.key_prefix = LOADED_PREFIX.into();
    }
    let workload = Arc::new(Workload::new(config, seed).map_err(CommandError::usage)?);
    let (took, verified) = block_on(async {
        let work = Work { workload: workload.config(), operations: vec![Operation::Put, Operation::Get] };
        let session = session::open(&args.target, args.timeout, &work).await?;
        let loaded = until_interrupted(fill(&session, &workload)).await;
        session.close().await?;
        loaded?
    })?;
    let text = if args.json {
        format!(
            "{:#}\n",
            json!({
                "records": workload.key_count(),
                "intact": verified.intact,
                "missing": verified.missing,
                "wrong": verified.wrong,
                "seconds": took.as_secs_f64(),
                "seed": seed,
            })
        )
    } else {
        result_text(&workload, &verified, took)
    };
    edges::streams::print_wrapped(text);
    Ok(if is_whole(&verified) { 0 } else { CORRUPTION })
}

async fn fill(session: &Session, workload: &Arc<Workload>) -> Result<(Duration, Verified), CommandError> {
    let log = Arc::new(HistoryLog::new(RunClock::start(), false));
    let began = Instant::now();
    preload(&session.client, workload, &log, 0).await.map_err(CommandError::environment)?;
    let took = began.elapsed();
    let (verified, unread) = read_back(&session.client, workload).await;
    let Some((key, failure)) = unread.first() else {
        return Ok((took, verified));
    };
    let text = record::format::printable(&format!(
        "all records were written, but `{key}` cannot be read: {failure}"
    ));
    if is_whole(&verified) {
        return Err(CommandError::environment(text));
    }
    // Missing or wrong records matter more than this error.
    edges::say!("error: {text}");
    Ok((took, verified))
}

fn is_whole(verified: &Verified) -> bool {
    verified.missing.is_empty() && verified.wrong.is_empty()
}

fn result_text(workload: &Workload, verified: &Verified, took: Duration) -> String {
    let records = record::format::count(workload.key_count(), "record");
    let mut text = format!(
        "{records} written in {:.1} s, {} verified; keys begin with `{}`, and a run uses them with --no-preload\n",
        took.as_secs_f64(),
        verified.intact,
        workload.config().key_prefix
    );
    for (what, keys) in [("missing", &verified.missing), ("wrong value", &verified.wrong)] {
        if !keys.is_empty() {
            text += &format!("{what}: {} …\n", keys.join(", "));
        }
    }
    text
}
