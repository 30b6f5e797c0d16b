//! `chaos check` for a file of transactions.

use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

use checker::transactions::History;
use checker::transactions::judge;
use edges::output::Destination;
use record::{Anomaly, CheckStatus, Verdict};
use reports::{proof_lines, render_check};

use super::super::{print_stdout, usage_error};
use super::{CheckArgs, exit_code, format_verdict, help_line, truncated, write_report};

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
    let checked = started.elapsed() - read;
    let is_violation = judged.check.status == CheckStatus::Violation;
    let anomalies = Vec::from_iter(judged.to_anomaly().filter(|_| is_violation));
    let verdict = checker::verdict([judged.check].into_iter().chain(is_truncated.then(truncated)).collect());
    print_stdout(if arguments.json {
        serde_json::to_string(&verdict.document(&anomalies)).expect("a verdict is plain data") + "\n"
    } else {
        let all = record::format::count(history.len(), "transaction");
        format!("{}{all} read in {read:.2?}, checked in {checked:.2?}\n", text(&verdict, &anomalies))
    });
    let page = || render_check(&path.display().to_string(), &verdict, anomalies);
    exit_code(&verdict, write_report(arguments, report, page))
}

/// The verdict, and the transactions of its proof.
fn text(verdict: &Verdict, anomalies: &[Anomaly]) -> String {
    let proof = anomalies.iter().filter_map(|anomaly| anomaly.proofs.first());
    let lines = proof.flat_map(proof_lines).map(|line| format!("  {line}\n"));
    format_verdict(verdict) + &lines.collect::<String>() + &help_line(verdict)
}
