//! `chaos replay`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hunt::directory::new_folder_error;
use hunt::recorded_run::RecordedRun;
use hunt::suite::PlannedRuns;
use judge::symptom::{Rate, Symptom};
use runner::outcome_of_kept_state;
use serde_json::json;

use super::display::DisplayArgs;
use super::evidence::EvidenceArgs;
use super::run::{RunArgs, parse_flags};
use super::store_args::SecretArgs;
use super::trust::TrustArgs;
use super::{print_stderr, print_stdout, session, usage_error};

#[derive(Debug, Args)]
pub(super) struct ReplayArgs {
    /// Directory of the run, its name in target/runs, or `latest`; or the directory of a crash state that a run has kept.
    run: PathBuf,

    /// Repeat the run N times and report how often it fails in the same way. The seed stays the same, but the timing
    /// of processes, disks and networks varies.
    #[arg(long = "repeat", alias = "times", value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    times: u32,

    /// Run the nodes where this file says [default: where they ran before, after a question or with --trust].
    #[arg(long, value_name = "FILE")]
    on: Option<PathBuf>,

    #[command(flatten)]
    secrets: SecretArgs,

    #[command(flatten)]
    evidence: EvidenceArgs,

    #[command(flatten)]
    trust: TrustArgs,

    /// Directory of the new run [default: target/runs/NAME-replay-TIME].
    #[arg(short, long, alias = "output", value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,

    /// Print one JSON document per run, and a last one with the number of reproductions.
    #[arg(long, help_heading = "Output")]
    json: bool,

    #[command(flatten)]
    show: DisplayArgs,
}

pub(super) fn main(arguments: ReplayArgs) -> ExitCode {
    super::start_logging();
    if let Some(error) = arguments.out.as_deref().and_then(new_folder_error) {
        return usage_error(error);
    }
    let secrets = arguments.secrets.secrets();
    let state = outcome_of_kept_state(&arguments.run);
    let run = state.map_or_else(
        || arguments.run.clone(),
        |_| arguments.run.join("../..").canonicalize().unwrap_or_default(),
    );
    let mut recorded = secrets.and_then(|secrets| {
        RecordedRun::read(&run, arguments.on.as_deref(), secrets, parse_flags, &print_stderr)
    });
    if let (Some(outcome), Ok(recorded)) = (state, &mut recorded) {
        recorded.scenario.scenario.try_only(arguments.run.clone());
        recorded.symptom =
            Some(Symptom { outcome, checks: vec![record::CheckName::CrashStates.to_string()] });
    }
    let recorded = recorded.map(|recorded| recorded.judged_by(arguments.evidence.level));
    match recorded.and_then(|recorded| arguments.trust.confirm(recorded)) {
        Ok(recorded) => replay(arguments, recorded),
        Err(error) => usage_error(error),
    }
}

fn replay(arguments: ReplayArgs, recorded: RecordedRun) -> ExitCode {
    let ReplayArgs { times, out, json, show, .. } = arguments;
    let name = format!("{}-replay", recorded.scenario.label);
    let entry = PlannedRuns::with_seeds(recorded.scenario, vec![recorded.seed; times as usize]);
    let run = RunArgs { out, json, show, ..RunArgs::plain() };
    let symptom = recorded.symptom;
    let result = session::run(&run, &recorded.flags, recorded.place.as_ref(), name, &[entry]);
    super::exit_code(result.map(|result| {
        let rate = symptom.as_ref().map(|symptom| {
            let mut rate = Rate::default();
            for verdict in &result.verdicts {
                rate.add(symptom, verdict);
            }
            rate
        });
        print_stdout(if json {
            // Lossy, because JSON strings are Unicode, but file names may not be.
            let run = recorded.folder.path().to_string_lossy();
            format!(
                "{}\n",
                json!({ "schema": 1, "kind": "replay", "of": run, "found": symptom, "again": rate })
            )
        } else {
            match symptom.as_ref().zip(rate) {
                Some((symptom, rate)) => format_result(symptom, rate),
                None => {
                    "recorded: no verdict, because the run was killed; nothing to compare with\n".to_owned()
                }
            }
        });
        result.outcome
    }))
}

/// Whether the runs reproduced the recorded result.
fn format_result(symptom: &Symptom, rate: Rate) -> String {
    match (rate.shown, rate.runs) {
        (_, 0) => format!("recorded: {symptom}; no run got far enough to compare\n"),
        (1, 1) => format!("recorded: {symptom}; reproduced\n"),
        (0, 1) => format!("recorded: {symptom}; not reproduced\n"),
        _ => format!("recorded: {symptom}; reproduced in {rate}\n"),
    }
}
