//! The run folder on disk.
//!
//! Documents are written atomically (temporary file in the same directory, synced, renamed). A run never overwrites another.
//! A document with a newer schema is refused before it is parsed; unknown fields are ignored. This module reads no clock:
//! the time in a run folder's name is an argument.

use std::fs;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::error::io_error;
use super::messages::{MESSAGES_FILE, Messages};
use super::{
    HUNT_FILE, History, HistoryReader, HistoryWriter, LineReader, LineWriter, Lines, Load, Manifest,
    RecordError, SCHEMA_VERSION, rfc3339,
};
use crate::Episodes;
use crate::cost::FaultCost;
use crate::effects::FaultEffect;
use crate::{Observation, OutputFile, Timeline, Verdict};

/// Default directory for runs, relative to the working directory.
pub const DEFAULT_RUNS_ROOT: &str = "target/runs";

/// Name of the manifest in a run folder.
pub const MANIFEST_FILE: &str = "manifest.json";
/// Name of the history in a run folder.
pub const HISTORY_FILE: &str = "history.jsonl";
/// Name of the observations in a run folder.
pub const OBSERVATIONS_FILE: &str = "observations.jsonl";
/// Name of the histogram log in a run folder.
pub const LATENCY_FILE: &str = "latency.hlog";
/// Name of the load numbers in a run folder.
pub const LOAD_FILE: &str = "load.json";
/// Name of the timeline in a run folder.
pub const TIMELINE_FILE: &str = "timeline.json";
/// Name of the verdict in a run folder.
pub const VERDICT_FILE: &str = "verdict.json";
/// Name of the page in a run folder.
pub const REPORT_FILE: &str = "report.html";

/// A directory with any of these files is a run.
pub(super) const RUN_FILES: [&str; 5] = [MANIFEST_FILE, HISTORY_FILE, LOAD_FILE, TIMELINE_FILE, VERDICT_FILE];

/// Maximum number of runs with the same name within one second.
const SAME_SECOND_MAX: u32 = 1000;

/// A run folder: the directory with the files of one run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunFolder {
    path: PathBuf,
    unpacked: Option<Arc<Unpacked>>,
}

/// The temporary directory with the files of an archive.
#[derive(Debug, PartialEq, Eq)]
struct Unpacked {
    archive: PathBuf,
    temporary: PathBuf,
}

impl Drop for Unpacked {
    fn drop(&mut self) {
        // The command has its result, whether or not this succeeds.
        let _ = fs::remove_dir_all(&self.temporary);
    }
}

impl RunFolder {
    /// Creates the directory (and its parents) for a new run. An existing directory must be empty.
    pub fn create(path: impl Into<PathBuf>) -> Result<RunFolder, RecordError> {
        let path = path.into();
        fs::create_dir_all(&path).map_err(io_error("create the folder", &path))?;
        let mut entries = fs::read_dir(&path).map_err(io_error("list", &path))?;
        if entries.next().is_some() {
            return Err(RecordError::NotEmpty { path });
        }
        Ok(RunFolder { path, unpacked: None })
    }

    /// Opens the directory of an existing run, which may be incomplete.
    pub fn open(path: impl Into<PathBuf>) -> Result<RunFolder, RecordError> {
        let path = path.into();
        match fs::metadata(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(io_error("open", &path)(error));
            }
            _ => {}
        }
        if !RUN_FILES.iter().any(|name| path.join(name).is_file()) {
            return Err(if path.join(HUNT_FILE).is_file() {
                RecordError::IsAHunt { path }
            } else {
                RecordError::NotARun { path }
            });
        }
        let folder = RunFolder { path, unpacked: None };
        // The other files have no version of their own.
        folder.check_schema(MANIFEST_FILE)?;
        Ok(folder)
    }

    /// Path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Marks this folder as the content of an `archive`. The directory `temporary` is removed with the last clone.
    pub fn unpacked_from(self, archive: PathBuf, temporary: PathBuf) -> RunFolder {
        let unpacked = Some(Arc::new(Unpacked { archive, temporary }));
        RunFolder { unpacked, ..self }
    }

    /// Whether the directory is only the temporary content of an archive.
    pub fn is_temporary(&self) -> bool {
        self.unpacked.is_some()
    }

    /// Where the user has the run: its directory, or its archive.
    pub fn origin(&self) -> &Path {
        self.unpacked.as_ref().map_or(&self.path, |unpacked| &unpacked.archive)
    }

    /// The default path of an output: in the directory, or beside the archive.
    pub fn output(&self, name: &str) -> PathBuf {
        match &self.unpacked {
            Some(unpacked) => {
                unpacked.archive.with_file_name(format!("{}.{name}", self.name().trim_end_matches(".tar.gz")))
            }
            None => self.file(name),
        }
    }

    /// Name of the directory.
    pub fn name(&self) -> String {
        // `.` has no file name until it is resolved.
        let path = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        path.file_name().map_or_else(|| "run".into(), |name| name.to_string_lossy().into_owned())
    }

    /// Path of a file in the directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Directory for a node's data and log; not created here.
    pub fn node_dir(&self, id: &str) -> PathBuf {
        self.path.join("nodes").join(file_name(id))
    }

    /// Writes `manifest.json`.
    pub fn write_manifest(&self, manifest: &Manifest) -> Result<(), RecordError> {
        self.write_json(MANIFEST_FILE, manifest)
    }

    /// Reads `manifest.json`, if there is one.
    pub fn read_manifest(&self) -> Result<Option<Manifest>, RecordError> {
        self.read_json(MANIFEST_FILE)
    }

    /// Writes `load.json`.
    pub fn write_load(&self, load: &Load) -> Result<(), RecordError> {
        self.write_json(LOAD_FILE, load)
    }

    /// Reads `load.json`, if there is one.
    pub fn read_load(&self) -> Result<Option<Load>, RecordError> {
        self.read_json(LOAD_FILE)
    }

    /// Writes `timeline.json`.
    pub fn write_timeline(&self, timeline: &Timeline) -> Result<(), RecordError> {
        self.write_json(TIMELINE_FILE, timeline)
    }

    /// Writes `timeline.json` with the effects and the costs of its faults, and with the episodes of the run if it had any.
    pub fn write_timeline_with(
        &self,
        timeline: &Timeline,
        effects: &[FaultEffect],
        costs: &[FaultCost],
        episodes: &Episodes,
    ) -> Result<(), RecordError> {
        #[derive(Serialize)]
        struct Document<'a> {
            #[serde(skip_serializing_if = "Option::is_none")]
            episodes: Option<&'a Episodes>,
            effects: &'a [FaultEffect],
            phases: &'a [crate::Phase],
            faults: serde_json::Value,
            samples: &'a [crate::NodeSample],
            #[serde(skip_serializing_if = "Option::is_none")]
            final_reads_from: &'a Option<crate::Nanos>,
            #[serde(skip_serializing_if = "Option::is_none")]
            halt: &'a Option<crate::Halt>,
        }
        let Timeline { phases, faults, samples, final_reads_from, halt } = timeline;
        let document = Document {
            episodes: Some(episodes).filter(|episodes| !episodes.is_empty()),
            effects,
            phases,
            faults: crate::cost::faults_json(faults, costs),
            samples,
            final_reads_from,
            halt,
        };
        self.write_json(TIMELINE_FILE, &document)
    }

    /// What each fault in `timeline.json` has cost; empty in a run of a release before 1.0.0.
    pub fn read_costs(&self) -> Result<Vec<FaultCost>, RecordError> {
        #[derive(Deserialize)]
        struct Fault {
            recovery: FaultCost,
        }
        #[derive(Default, Deserialize)]
        struct Document {
            faults: Vec<Fault>,
        }
        let Document { faults } = self.read_json(TIMELINE_FILE)?.unwrap_or_default();
        let costs = faults.into_iter().map(|fault| fault.recovery);
        Ok(costs.take_while(|cost| !cost.planned_fault.is_empty()).collect())
    }

    /// What each fault in `timeline.json` did.
    pub fn read_effects(&self) -> Result<Vec<FaultEffect>, RecordError> {
        #[derive(Default, Deserialize)]
        struct Document {
            faults: Vec<crate::FaultWindow>,
            #[serde(default)]
            effects: Vec<FaultEffect>,
        }
        let Document { faults, effects } = self.read_json(TIMELINE_FILE)?.unwrap_or_default();
        if effects.len() == faults.len() {
            return Ok(effects);
        }
        Ok(faults.iter().map(FaultEffect::of_earlier_release).collect())
    }

    /// Reads the episodes in `timeline.json`.
    pub fn read_episodes(&self) -> Result<Episodes, RecordError> {
        #[derive(Deserialize)]
        struct Document {
            #[serde(default)]
            episodes: Episodes,
        }
        let read: Option<Document> = self.read_json(TIMELINE_FILE)?;
        Ok(read.map(|read| read.episodes).unwrap_or_default())
    }

    /// Reads `timeline.json`, if there is one.
    pub fn read_timeline(&self) -> Result<Option<Timeline>, RecordError> {
        self.read_json(TIMELINE_FILE)
    }

    /// Writes `verdict.json`.
    pub fn write_verdict(&self, verdict: &Verdict) -> Result<(), RecordError> {
        self.write_json(VERDICT_FILE, verdict)
    }

    /// Reads `verdict.json`, if there is one.
    pub fn read_verdict(&self) -> Result<Option<Verdict>, RecordError> {
        self.read_json(VERDICT_FILE)
    }

    /// Writes `messages.json`.
    pub fn write_messages(&self, messages: &Messages) -> Result<(), RecordError> {
        self.write_json(MESSAGES_FILE, messages)
    }

    /// Reads `messages.json`, if there is one.
    pub fn read_messages(&self) -> Result<Option<Messages>, RecordError> {
        self.read_json(MESSAGES_FILE)
    }

    /// Creates `history.jsonl`, which must not exist.
    pub fn history_writer(&self) -> Result<HistoryWriter, RecordError> {
        HistoryWriter::of_events(&self.file(HISTORY_FILE))
    }

    /// Reads `history.jsonl` event by event, if there is one.
    pub fn history_reader(&self) -> Result<Option<HistoryReader>, RecordError> {
        let path = self.file(HISTORY_FILE);
        if path.is_file() { HistoryReader::open(&path).map(Some) } else { Ok(None) }
    }

    /// Reads the whole of `history.jsonl`, if there is one.
    pub fn read_history(&self) -> Result<Option<History>, RecordError> {
        self.history_reader()?.map(HistoryReader::read_all).transpose()
    }

    /// Creates `observations.jsonl`, which must not exist.
    pub fn observation_writer(&self) -> Result<LineWriter<Observation>, RecordError> {
        LineWriter::create(&self.file(OBSERVATIONS_FILE))
    }

    /// Reads the whole of `observations.jsonl`, if there is one.
    pub fn read_observations(&self) -> Result<Option<Lines<Observation>>, RecordError> {
        let path = self.file(OBSERVATIONS_FILE);
        if path.is_file() { LineReader::open(&path)?.read_all().map(Some) } else { Ok(None) }
    }

    /// Writes a file atomically, even if the machine crashes.
    pub fn write_file(&self, name: &str, content: &[u8]) -> Result<PathBuf, RecordError> {
        let path = self.file(name);
        write_atomically(&path, content)?;
        Ok(path)
    }

    /// Opens a file for appending that only its owner can read, also after [`RunFolder::write_file`] has replaced it.
    pub fn private_file(&self, name: &str) -> Result<fs::File, RecordError> {
        let path = self.file(name);
        let file = fs::File::options().create(true).append(true).mode(0o600).open(&path);
        file.map_err(io_error("write", &path))
    }

    fn write_json<T: Serialize>(&self, name: &str, value: &T) -> Result<(), RecordError> {
        write_document(&self.file(name), value)
    }

    fn read_json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, RecordError> {
        read_document(&self.file(name))
    }

    fn check_schema(&self, name: &str) -> Result<(), RecordError> {
        let path = self.file(name);
        match read_optional(&path)? {
            Some(text) => check_schema_text(&path, &text),
            None => Ok(()),
        }
    }
}

const WRITE_BUFFER_BYTES: usize = 64 << 10;

/// Writes a JSON document atomically.
pub(super) fn write_document<T: Serialize>(path: &Path, value: &T) -> Result<(), RecordError> {
    let file = OutputFile::create(path).map_err(io_error("write", path))?;
    // A timeline may have hundreds of megabytes, so the text is never in memory as a whole.
    let mut writer = BufWriter::with_capacity(WRITE_BUFFER_BYTES, file);
    serde_json::to_writer_pretty(&mut writer, value).map_err(|source| {
        if source.is_io() {
            io_error("write", path)(source.into())
        } else {
            RecordError::Malformed { path: path.to_owned(), source }
        }
    })?;
    let written = writer.write_all(b"\n").and_then(|()| writer.into_inner()?.finish());
    written.map_err(io_error("write", path))
}

/// Reads a JSON document; `None` if it does not exist. A newer schema is an error.
pub fn read_document<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, RecordError> {
    let Some(text) = read_optional(path)? else {
        return Ok(None);
    };
    check_schema_text(path, &text)?;
    serde_json::from_slice(&text)
        .map(Some)
        .map_err(|source| RecordError::Malformed { path: path.to_owned(), source })
}

fn read_optional(path: &Path) -> Result<Option<Vec<u8>>, RecordError> {
    match edges::input::read_document(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_error("read", path)(error)),
    }
}

/// Creates a new directory `<root>/<name>-<YYYYMMDDTHHMMSS>` (UTC) for [`RunFolder::create`]. Further ones within the same
/// second get `-2` and so on, which is safe with concurrent processes.
pub fn default_run_path(root: &Path, name: &str, unix_time_ms: u64) -> Result<PathBuf, RecordError> {
    fs::create_dir_all(root).map_err(io_error("create the folder", root))?;
    let timestamp: String =
        rfc3339(unix_time_ms).chars().take_while(|c| *c != 'Z').filter(|c| !matches!(c, '-' | ':')).collect();
    let base = format!("{}-{timestamp}", file_name(name));
    for n in 1..=SAME_SECOND_MAX {
        let path = root.join(if n == 1 { base.clone() } else { format!("{base}-{n}") });
        match fs::create_dir(&path) {
            Ok(()) => return Ok(path),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(io_error("create the folder", &path)(error)),
        }
    }
    Err(RecordError::NotEmpty { path: root.join(base) })
}

/// Serializes a path as text; invalid UTF-8 is replaced.
pub(super) fn as_text<S: serde::Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&path.to_string_lossy())
}

/// A safe file name: no path separators, and nothing that a shell would need quoted.
fn file_name(name: &str) -> String {
    let clean: String = name
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.') { c } else { '-' })
        .collect();
    let clean = clean.trim_start_matches(['.', '-']);
    if clean.is_empty() { "run".into() } else { clean.chars().take(100).collect() }
}

#[derive(Deserialize)]
struct Header {
    schema: Option<u64>,
    tool_version: Option<String>,
}

/// Apart from the header, because a later schema may have another form of it.
#[derive(Deserialize)]
struct Kind {
    kind: String,
}

fn check_schema_text(path: &Path, text: &[u8]) -> Result<(), RecordError> {
    // Other content fails later, with a better message.
    let Ok(header) = serde_json::from_slice::<Header>(text) else {
        return Ok(());
    };
    match header.schema {
        Some(found) if found > u64::from(SCHEMA_VERSION) => Err(RecordError::FutureSchema {
            path: path.to_owned(),
            found,
            tool: match serde_json::from_slice::<Kind>(text).as_ref().ok().map(|of| &*of.kind) {
                Some("chaos" | "suite" | "hunt") => "chaos` and `reports".into(),
                Some("load") => "loadgen` and `reports".into(),
                _ => "reports".into(),
            },
            writer_version: header.tool_version,
        }),
        _ => Ok(()),
    }
}

fn write_atomically(path: &Path, content: &[u8]) -> Result<(), RecordError> {
    OutputFile::write(path, content).map_err(io_error("write", path))
}
