//! Shared parts of `search` and `sweep`: running probes and printing them.

use std::fs;
use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use engine::run::{self, LoadConfig, LoadError};
use engine::workload::Workload;
use record::{Label, OutputFile, RunFolder, ThresholdUnit, drawn_seed, unix_time_ms};
use reports::document::{Depth, Fact, Place, Section};
use reports::{ColorMode, Probes, RESULTS_PAGE, SideBySide};
use serde_json::{Value, json};
use tokio::runtime::Builder;

use super::args::{TargetArgs, WorkArgs, check_limit};
use super::base36::base36;
use super::probe_records::{ProbeRecords, RecordedProber};
use super::tally::Tally;
use super::{CommandError, ENVIRONMENT, INVALID, session, summary, units};
use crate::preflight::Work;
use crate::search::{Limits, LoadProber, ProbeRecord, Purpose, SLICE, Step};
use crate::session::Session;
use crate::threshold::{Metric, PlanCheck, Threshold, quantity};

#[derive(Debug, Args)]
pub(super) struct ProbeArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,
    #[command(flatten)]
    pub(super) work: WorkArgs,
    /// Maximum share of failed operations.
    #[arg(long, value_parser = fraction, default_value = "0.1%", value_name = "PERCENT", help_heading = "Probes")]
    errors: f64,
    /// Warm-up of each probe.
    #[arg(long, value_parser = units::duration, default_value = "2s", value_name = "DURATION", help_heading = "Probes")]
    warmup: Duration,
    /// Unmeasured load of 32 clients in a closed loop before the first probe, for stores that are slow at first, such as those on a JVM.
    #[arg(long, value_parser = units::duration, default_value = "0s", value_name = "DURATION", help_heading = "Probes")]
    prewarm: Duration,
    /// Time limit of each operation, including redirects and retries.
    #[arg(long, value_parser = units::duration, default_value = "2s", value_name = "DURATION", help_heading = "Probes")]
    timeout: Duration,
    /// Maximum number of operations in flight; further arrivals wait and count as backlog.
    #[arg(long, value_parser = units::count, default_value = "4096", value_name = "N", help_heading = "Probes")]
    max_in_flight: u64,
    /// Random seed [default: drawn, and printed]
    #[arg(long, value_name = "N", help_heading = "Probes")]
    seed: Option<u64>,
    /// Directory for the record, new or empty: the result, and each probe as a run [default: none is kept]
    #[arg(short, long, alias = "output", value_name = "DIR", help_heading = "Output")]
    pub(super) out: Option<PathBuf>,
    /// Print the result as one JSON document.
    #[arg(long, help_heading = "Output")]
    pub(super) json: bool,
    /// Do not show progress.
    #[arg(short, long, help_heading = "Output")]
    quiet: bool,
}

/// A prober, its connection to the store, and the seed in use.
pub(super) struct Probing {
    pub(super) prober: RecordedProber,
    pub(super) session: Session,
    pub(super) seed: u64,
    store: Option<Label>,
}

impl ProbeArgs {
    pub(super) fn limits(&self, objectives: &[Threshold]) -> Limits {
        Limits { objectives: objectives.to_vec(), errors_max: self.errors }
    }

    /// Rejects objectives that no probe of up to this rate and length can evaluate.
    pub(super) fn check(
        &self,
        objectives: &[Threshold],
        rate_max: f64,
        length_max: Duration,
    ) -> Result<(), CommandError> {
        let plan_check = PlanCheck {
            open_loop: true,
            phases: vec!["steady".into()],
            interval: SLICE,
            mix: self.work.workload("").mix,
            planned: Some(rate_max * length_max.as_secs_f64()),
        };
        let mut objectives = objectives.iter();
        let objection = objectives.find_map(|objective| plan_check.rejection_reason(objective));
        objection.map_or(Ok(()), |objection| Err(CommandError::usage(objection)))
    }

    /// Connects to the store, and fails unless it executes the operations of the workload.
    pub(super) async fn prober(&self, objectives: &[Threshold]) -> Result<Probing, CommandError> {
        let now_ms = unix_time_ms();
        let seed = self.seed.unwrap_or_else(drawn_seed);
        let max_in_flight = check_limit(self.max_in_flight, "operations in flight");
        let config = LoadConfig {
            // Unique keys, so that none holds a value of an earlier run.
            workload: self.work.workload(&base36(now_ms)),
            preload: self.work.preload(),
            warmup: self.warmup,
            timeout: self.timeout,
            max_in_flight: max_in_flight.map_err(CommandError::usage)?,
            seed,
            client_cores: Some(1),
            ..LoadConfig::default()
        };
        run::check(&config).map_err(CommandError::usage)?;
        Workload::new(config.workload.clone(), seed).map_err(CommandError::usage)?;
        let folder = self.out.clone().map(RunFolder::create).transpose()?;
        let session = match session::open(&self.target, self.timeout, &Work::of(&config)).await {
            Ok(session) => session,
            Err(error) => {
                // Nothing was measured. This removes the directory only if it is empty.
                let _ = folder.map(|folder| fs::remove_dir(folder.path()));
                return Err(error);
            }
        };
        let records = folder.map(|folder| ProbeRecords::new(folder, &self.target, &config, &session));
        let configuration = json!({ "store": session.label(&self.target.node_arguments) });
        let name = configuration["store"]["name"].as_str();
        Ok(Probing {
            store: name.map(|name| Label::with_settings(name.to_owned(), &configuration)),
            prober: RecordedProber {
                prober: LoadProber::new(session.client.clone(), config).with_objectives(objectives.to_vec()),
                prewarm: Some(self.prewarm).filter(|length| !length.is_zero()),
                records,
                tally: Tally::default(),
            },
            session,
            seed,
        })
    }

    /// Adds each probe to `measured`, and prints it on standard error.
    pub(super) fn watch<'a>(&self, measured: &'a mut Vec<ProbeRecord>) -> impl FnMut(Step<'_>) + use<'a> {
        let quiet = self.quiet;
        move |step| {
            if let Step::Ended(record) = &step {
                measured.push(ProbeRecord::clone(record));
            }
            if quiet {
                return;
            }
            let line = match step {
                Step::Begins { purpose, rate, length } => {
                    format!(
                        "{}: {}/s for {:.0} s …",
                        purpose_name(purpose),
                        format_rate(rate),
                        length.as_secs_f64()
                    )
                }
                Step::Ended(record) => format!("  {}", probe_line(record)),
            };
            edges::say!("{line}");
        }
    }
}

/// A completed search or sweep.
pub(super) struct Probed<T> {
    pub(super) result: T,
    seed: u64,
    /// The successes and errors of all probes.
    tally: Tally,
    store: Option<Label>,
    command: &'static str,
    records: Option<ProbeRecords>,
    /// The local cluster could not be stopped.
    left_cluster: bool,
}

impl Probing {
    /// Stops the local cluster, if there is one. If a probe has failed, writes the earlier probes to the record.
    pub(super) async fn end<T>(
        self,
        command: &'static str,
        result: Result<T, LoadError>,
        measured: &[ProbeRecord],
    ) -> Result<Probed<T>, CommandError> {
        let closed = self.session.close().await;
        if let Err(error) = &closed {
            // A failure to stop the cluster must not lose the results.
            edges::say!("error: {error}");
        }
        let (seed, records) = (self.seed, self.prober.records);
        let error = match result {
            Ok(result) => {
                return Ok(Probed {
                    result,
                    seed,
                    tally: self.prober.tally,
                    store: self.store,
                    command,
                    records,
                    left_cluster: closed.is_err(),
                });
            }
            Err(error) => prober_error(error),
        };
        if let Some(records) = records {
            let document = json!({"seed": seed, "error": error.text, command: {"probes": measured}});
            records.finish(&result_file(command), &format!("{document:#}\n"), error.code);
        }
        Err(error)
    }
}

impl<T> Probed<T> {
    /// Completes the result, records and prints it. Returns the exit code: `code`, unless that is 0 and no operation has
    /// succeeded, the record is incomplete or the cluster still runs.
    pub(super) fn finish(&self, args: &ProbeArgs, mut result: Value, code: u8) -> Result<u8, CommandError> {
        let subject = format!("the {}", self.command);
        let code = match self.tally.exit_code(&subject, code) {
            0 if self.left_cluster => ENVIRONMENT,
            code => code,
        };
        result["seed"] = json!(self.seed);
        result["store"] = json!(self.store.as_ref().map(Label::to_string));
        result["errors"] = json!(self.tally.errors.texts());
        if let Some(failure) = self.tally.failure(&subject).filter(|_| code == INVALID) {
            result["failure"] = failure.into();
        }
        let text = format!("{result:#}\n");
        let records = self.records.as_ref();
        let code = records.map_or(code, |records| records.finish(&result_file(self.command), &text, code));
        let probes: Probes = serde_json::from_value(result).map_err(CommandError::environment)?;
        let page = args.out.as_deref().and_then(|record| write_page(&probes, record));
        if args.json {
            edges::streams::print_wrapped(text);
        } else {
            let mut document = probes.document(None, Place::Nowhere);
            document.add(Section::default().facts(page.map(|page| Fact::code("page", page.display()))));
            edges::streams::print_coloured(document.text(Depth::Full, ColorMode::Auto));
        }
        Ok(code)
    }
}

/// Returns the path of the page. The record stands without it.
fn write_page(probes: &Probes, record: &Path) -> Option<PathBuf> {
    let page = record.join(RESULTS_PAGE);
    let written = SideBySide::read(&[record.to_owned()]).and_then(|runs| {
        runs.render_runs()?;
        let text = probes.document(Some((record, &runs)), Place::File(&page)).page();
        OutputFile::write(&page, text.as_bytes()).map_err(record::io_error("write", &page))
    });
    written
        .inspect_err(|error| edges::say!("warning: the record has no page: {}", record::with_causes(error)))
        .ok()?;
    reports::index::link_back(record);
    Some(page)
}

fn result_file(command: &str) -> String {
    format!("{command}.json")
}

/// Runs `work` on one thread: on small machines, the other cores belong to the store.
pub(super) fn block_on<T>(work: impl Future<Output = Result<T, CommandError>>) -> Result<T, CommandError> {
    let runtime = Builder::new_current_thread().enable_all().build().map_err(CommandError::environment)?;
    let result = runtime.block_on(work);
    // Connections may still be closing; the result does not depend on them.
    runtime.shutdown_timeout(Duration::from_secs(1));
    result
}

fn prober_error(error: LoadError) -> CommandError {
    match error {
        LoadError::Workload(_) | LoadError::Zero { .. } | LoadError::Unsupported { .. } => {
            CommandError::usage(error)
        }
        _ => CommandError::environment(error),
    }
}

/// The metric defaults to the response time.
pub(super) fn objective(text: &str) -> Result<Threshold, String> {
    Threshold::parse_with_default(text, Metric::Response).map_err(|error| error.to_string())
}

/// A percentage as a fraction of one.
pub(super) fn fraction(text: &str) -> Result<f64, String> {
    match text.strip_suffix('%').map(str::parse::<f64>) {
        Some(Ok(number)) if (0.0..=100.0).contains(&number) => Ok(number / 100.0),
        _ => Err(format!("`{text}` is not a percentage from 0% to 100%, such as 5% or 0.1%")),
    }
}

/// The result of a probe in one line.
fn probe_line(record: &ProbeRecord) -> String {
    let time = |value: Option<u64>| format_nanos(value.map(|value| value as f64));
    let mut line = format!(
        "{:.0}/s achieved, {}, {}",
        record.achieved_rate,
        summary::headline(&record.latency, time),
        record.verdict.name(record.objectives.is_empty())
    );
    if let Some(reason) = record.reasons.first() {
        line += &format!(": {reason}");
    }
    line
}

fn format_nanos(value: Option<f64>) -> String {
    value.map_or_else(|| "n/a".into(), |value| quantity(value, ThresholdUnit::Nanoseconds))
}

/// Formats a rate with four significant digits, as the measurement is not more precise.
pub(super) fn format_rate(rate: f64) -> String {
    let digits = (3.0 - rate.max(1e-6).log10().floor()).clamp(0.0, 9.0) as usize;
    let text = format!("{rate:.digits$}");
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text }
}

pub(super) fn purpose_name(purpose: Purpose) -> &'static str {
    match purpose {
        Purpose::Baseline => "baseline",
        Purpose::Climb => "climb",
        Purpose::Descend => "descend",
        Purpose::Bisect => "bisect",
        Purpose::Repeat => "repeat",
        Purpose::Recovery => "recovery",
        Purpose::Confirm => "confirm",
        Purpose::ConfirmLimit => "confirm the limit",
        Purpose::Sustained => "sustained",
        Purpose::Sweep => "sweep",
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::search::sweep_while;

    #[derive(Parser)]
    struct TestArgs {
        #[command(flatten)]
        probes: ProbeArgs,
    }

    #[tokio::test]
    async fn probes_before_a_failed_one_are_recorded() {
        let out = tempfile::tempdir().unwrap();
        let path = out.path().to_str().unwrap();
        let arguments = ["loadgen", "--target", "null://", "--warmup", "10ms", "--quiet", "--out", path];
        let args = TestArgs::try_parse_from(arguments).unwrap().probes;
        let mut probing = args.prober(&[]).await.unwrap();
        let mut measured = Vec::new();
        let (length, limits) = (Duration::from_millis(100), args.limits(&[]));
        let (watch, stop) = (args.watch(&mut measured), std::future::pending());
        let swept = sweep_while(&mut probing.prober, &[1000.0], length, &limits, watch, stop, |_| true);
        swept.await.unwrap();

        let failed: Result<(), LoadError> = Err(LoadError::StoppedEarly);
        let ended = probing.end("sweep", failed, &measured).await;
        assert_eq!(ended.err().unwrap().code, ENVIRONMENT);
        let written = fs::read(out.path().join("sweep.json")).unwrap();
        let written: serde_json::Value = serde_json::from_slice(&written).unwrap();
        assert_eq!(written["sweep"]["probes"][0]["rate"], 1000.0);
        assert_eq!(written["error"], LoadError::StoppedEarly.to_string());
    }

    #[test]
    fn rates_have_four_digits() {
        for (rate, text) in [
            (632.455_532_033_675_9, "632.5"),
            (12_345.678, "12346"),
            (100_000.0, "100000"),
            (500.0, "500"),
            (0.123_456, "0.1235"),
        ] {
            assert_eq!(format_rate(rate), text);
        }
    }

    #[test]
    fn shares_parse_from_percentages() {
        assert_eq!((fraction("5%"), fraction("100%")), (Ok(0.05), Ok(1.0)));
        for wrong in ["5", "-1%", "101%", "%", "NaN%"] {
            assert!(fraction(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn objectives_default_to_the_response_time() {
        assert_eq!(objective("p99<20ms").map(|o| o.to_string()), Ok("response:p99<20ms".into()));
        assert_eq!(objective("service:p99<20ms").map(|o| o.to_string()), Ok("service:p99<20ms".into()));
        assert!(objective("p99<20").is_err_and(|error| error.contains("no unit") && error.contains('^')));
    }
}
