//! The record of a search or a sweep: its result, and every probe as a run of its own.

use std::path::PathBuf;
use std::time::Duration;

use engine::run::{LoadConfig, LoadError};
use engine::run_data::RunData;
use record::{Manifest, RunFolder, rfc3339, unix_time_ms};
use serde_json::json;

use super::ENVIRONMENT;
use super::args::TargetArgs;
use super::probing::format_rate;
use super::recording::{configuration, manifest, nodes, write_documents, write_streams};
use super::tally::Tally;
use super::write_errors::WriteErrors;
use crate::search::{LoadProber, Probe, Prober};
use crate::session::Session;

/// Runs probes, and records them if there is a record.
pub(super) struct RecordedProber {
    pub(super) prober: LoadProber,
    /// The length of the load before the first probe, until that has begun.
    pub(super) prewarm: Option<Duration>,
    pub(super) records: Option<ProbeRecords>,
    /// The successes and errors of all probes so far.
    pub(super) tally: Tally,
}

impl Prober for RecordedProber {
    type Error = LoadError;

    async fn probe(&mut self, rate: f64, length: Duration) -> Result<Probe, LoadError> {
        if let Some(length) = self.prewarm.take() {
            self.prober.prewarm(length).await?;
        }
        let began_ms = unix_time_ms();
        let (mut probe, config, data) = self.prober.measure(rate, length).await?;
        self.tally.add(&data.load);
        if let Some(records) = &mut self.records {
            probe.folder = records.add(&config, data, began_ms);
        }
        Ok(probe)
    }
}

/// The directory of the record, with a subdirectory for each probe.
pub(super) struct ProbeRecords {
    folder: RunFolder,
    /// What the manifests of all probes have in common.
    manifest: Manifest,
    count: usize,
    write_errors: WriteErrors,
}

impl ProbeRecords {
    pub(super) fn new(
        folder: RunFolder,
        args: &TargetArgs,
        config: &LoadConfig,
        session: &Session,
    ) -> ProbeRecords {
        let (target, unreachable) = (session.description(), Some(session.unreachable));
        let mut configuration = configuration(args, &target, config, false, unreachable);
        configuration["store"] = session.label(&args.node_arguments);
        let disk = session.data_dir().unwrap_or(folder.path());
        let nodes = nodes(&session.client);
        ProbeRecords {
            manifest: manifest("probe", config, configuration, nodes, disk, unix_time_ms()),
            folder,
            count: 0,
            write_errors: WriteErrors::default(),
        }
    }

    /// Records a probe. Returns its directory, unless it could not be created.
    fn add(&mut self, config: &LoadConfig, mut data: RunData, began_ms: u64) -> Option<PathBuf> {
        self.count += 1;
        let rate = config.arrivals.rate().map_or(0.0, |rate| rate.as_f64());
        let name = format!("{:02}-{}", self.count, format_rate(rate));
        let folder = RunFolder::create(self.folder.file(&name));
        let folder = self.write_errors.ok_or_note(folder)?;
        let mut manifest = Manifest {
            started_at: rfc3339(began_ms),
            duration: data.last_operation_end,
            seed: config.seed,
            partial: data.stopped,
            ..self.manifest.clone()
        };
        manifest.configuration["load"] = json!(config);
        data.manifest = Some(manifest);
        write_documents(&folder, &data, &self.write_errors);
        write_streams(&folder, &data, false, &self.write_errors);
        Some(folder.path().to_owned())
    }

    /// Writes the result of the command to the file `name`. Returns the exit code: `code`, unless that is 0 and the record
    /// is incomplete.
    pub(super) fn finish(&self, name: &str, result: &str, code: u8) -> u8 {
        let written = self.folder.write_file(name, result.as_bytes());
        self.write_errors.ok_or_note(written);
        let Some(write_errors) = self.write_errors.summary() else {
            return code;
        };
        let folder = self.folder.path().display();
        edges::say!("error: the record in {folder} is incomplete: {write_errors}");
        match code {
            0 => ENVIRONMENT,
            code => code,
        }
    }
}
