//! `chaos check` for a file of transactions.

use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

use checker::transactions::History;
use checker::transactions::judge;
use edges::output::Destination;
use judge::Judgement;
use record::CheckStatus;

use super::super::usage_error;
use super::{CheckArgs, exit_code, show_history, times, truncated};

/// The refusal of `--isolation` for operations on single keys.
pub(super) const NO_TRANSACTIONS: &str =
    "--isolation is for transactions, and this history has none; leave it out to check linearizability";

/// Checks the transactions in the file at `path`, whose reading began at `started`.
pub(super) fn check_file(
    arguments: &CheckArgs,
    path: &Path,
    mut history: History,
    is_truncated: bool,
    started: Instant,
    report: Option<Destination>,
) -> ExitCode {
    let for_keys = [
        ("--model", arguments.model.is_some()),
        ("--final-reads-from", arguments.final_reads_from.is_some()),
        ("--export", arguments.export.is_some()),
    ];
    if let Some((flag, _)) = for_keys.into_iter().find(|(_, is_given)| *is_given) {
        return usage_error(format!(
            "error: {}: {flag} is for operations on single keys, and this history has transactions; leave it out",
            path.display()
        ));
    }
    if let Some(initial) = &arguments.initial
        && let Err(problem) = history.set_initial(initial)
    {
        return usage_error(format!("error: {}: --initial {initial}: {problem}", path.display()));
    }
    let read = started.elapsed();
    let judged = judge(&history, arguments.isolation.unwrap_or_default());
    let took = times(history.len(), "transaction", read, started);
    let is_violation = judged.check.status == CheckStatus::Violation;
    let anomalies = Vec::from_iter(judged.to_anomaly().filter(|_| is_violation));
    let verdict = checker::verdict([judged.check].into_iter().chain(is_truncated.then(truncated)).collect());
    let judgement = Judgement { verdict, anomalies };
    exit_code(&judgement.verdict, show_history(arguments, path, &judgement, &took, report))
}
