//! Arrivals read from a file, one per line: nanoseconds since the start as a decimal number, or as `{"at":…}`, where
//! other members are ignored.
//!
//! A plan is never empty and always in order; an invalid line is an error with its number, and empty ones do not count.
//! [`Schedule::write_to`](super::Schedule::write_to) writes the same format. Memory: eight bytes per arrival, shared by
//! all cursors, and twice that while reading.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use record::Nanos;
use record::text_file;
use serde::{Deserialize, Serialize, Serializer};

use super::{PlanError, Rate};

/// Most arrivals in a plan file; a longer one is an error.
pub const ARRIVALS_MAX: u64 = 100_000_000;

/// Longest line in a plan file; a longer one is an error.
const LINE_BYTES_MAX: u64 = 4096;

/// A plan from a file.
///
/// It is serialized as the file's name and the number of arrivals. Deserializing reads the file again and checks that
/// number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "SerializedReplay")]
pub struct Replay {
    file: PathBuf,
    #[serde(rename = "arrivals", serialize_with = "count")]
    offsets: Arc<[Nanos]>,
}

#[derive(Deserialize)]
struct SerializedReplay {
    file: PathBuf,
    arrivals: u64,
}

impl TryFrom<SerializedReplay> for Replay {
    type Error = PlanError;

    fn try_from(serialized: SerializedReplay) -> Result<Replay, PlanError> {
        let replay = Replay::read(&serialized.file)?;
        let count = replay.offsets.len() as u64;
        if count == serialized.arrivals {
            Ok(replay)
        } else {
            Err(PlanError::text(
                &serialized.file.display().to_string(),
                format!(
                    "has {} here and {} elsewhere; use the same file",
                    record::format::count(count, "arrival"),
                    serialized.arrivals
                ),
            ))
        }
    }
}

#[derive(Deserialize)]
struct JsonLine {
    at: i64,
}

impl Replay {
    /// Reads a plan. Fails if the file is unreadable, empty, unsorted or longer than [`ARRIVALS_MAX`], or if an offset
    /// is negative or beyond 292 years.
    pub fn read(file: &Path) -> Result<Replay, PlanError> {
        let opened =
            File::open(file).map_err(|source| PlanError::Read { file: file.into(), line: 1, source })?;
        let text = text_file::reader(opened);
        Replay::read_from(BufReader::with_capacity(1 << 16, text), file, ARRIVALS_MAX)
    }

    /// The arrivals in order, in nanoseconds since the start.
    pub fn offsets(&self) -> &Arc<[Nanos]> {
        &self.offsets
    }

    /// Length of the plan, up to just after the last arrival.
    pub fn length(&self) -> Duration {
        Duration::from_nanos(self.offsets.last().map_or(0, |last| last + 1))
    }

    /// Mean rate, rounded down to a thousandth.
    pub fn mean_rate(&self) -> Rate {
        let length = self.length().as_nanos().max(1);
        let thousandths = self.offsets.len() as u128 * 1_000_000_000_000 / length;
        Rate::per_1000_seconds(u64::try_from(thousandths).unwrap_or(u64::MAX))
    }

    fn read_from(mut input: impl BufRead, file: &Path, limit: u64) -> Result<Replay, PlanError> {
        let mut offsets: Vec<Nanos> = Vec::new();
        let mut bytes = Vec::new();
        for line in 1.. {
            let refuse = |reason: String| PlanError::line(file, line, reason);
            bytes.clear();
            let read = input.by_ref().take(LINE_BYTES_MAX + 1).read_until(b'\n', &mut bytes);
            let read = read.map_err(|source| PlanError::Read { file: file.into(), line, source })?;
            if read == 0 {
                break;
            }
            if read as u64 > LINE_BYTES_MAX {
                return Err(refuse(format!(
                    "longer than {LINE_BYTES_MAX} bytes; write one arrival per line"
                )));
            }
            if bytes.trim_ascii().is_empty() {
                continue;
            }
            if offsets.len() as u64 >= limit {
                return Err(refuse(format!("more than {limit} arrivals; split the plan into several runs")));
            }
            let at = offset(&bytes).map_err(refuse)?;
            if let Some(last) = offsets.last().filter(|last| at < **last) {
                return Err(refuse(format!("{at} is before {last} above; sort the arrivals")));
            }
            offsets.push(at);
        }
        if offsets.is_empty() {
            return Err(PlanError::line(file, 1, "no arrivals; write one offset in nanoseconds per line"));
        }
        Ok(Replay { file: file.into(), offsets: offsets.into() })
    }
}

/// Parses one line.
fn offset(bytes: &[u8]) -> Result<Nanos, String> {
    let text = std::str::from_utf8(bytes).map_err(|_| "not text".to_string())?.trim();
    let at = if text.starts_with('{') {
        serde_json::from_str::<JsonLine>(text)
            .map_err(|error| format!("{error}; write {{\"at\":1500000}}, whole nanoseconds after the start"))?
            .at
    } else {
        text.parse().map_err(|_| {
            format!("`{text}` is not an offset; write whole nanoseconds after the start, as in 1500000")
        })?
    };
    u64::try_from(at).map_err(|_| format!("{at} is negative; offsets count from the start of the plan"))
}

fn count<S: Serializer>(offsets: &Arc<[Nanos]>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(offsets.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, limit: u64) -> Result<Vec<Nanos>, String> {
        Replay::read_from(text.as_bytes(), Path::new("plan.txt"), limit)
            .map(|replay| replay.offsets.to_vec())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn both_notations_are_parsed_and_may_be_mixed() {
        let expected = Ok(vec![0, 5, 5, 1_000]);
        assert_eq!(read("0\n5\n{\"at\":5}\r\n{\"key\":\"k\",\"at\": 1000}", 10), expected);
        assert_eq!(read("0\n5\n5\n1000\n", 4), expected);
        assert_eq!(read("\n0\n 5\t\n5\n\n1000\n\n", 4), expected, "empty lines");
    }

    #[test]
    fn errors_name_file_and_line() {
        let long = "1".repeat(5000);
        for (text, limit, message) in [
            ("", 9, "plan.txt:1: no arrivals"),
            (" \n\n", 9, "plan.txt:1: no arrivals"),
            ("1\n-3\n", 9, "plan.txt:2: -3 is negative"),
            ("{\"at\":-3}\n", 9, "plan.txt:1: -3 is negative"),
            ("1\n2\n1\n", 9, "plan.txt:3: 1 is before 2"),
            ("1.5\n", 9, "plan.txt:1: `1.5` is not an offset"),
            ("{\"at\":1.5}\n", 9, "plan.txt:1: invalid type"),
            ("{\"to\":1}\n", 9, "plan.txt:1: missing field `at`"),
            ("99999999999999999999\n", 9, "plan.txt:1: `99999999999999999999` is not"),
            ("1\n2\n3\n", 2, "plan.txt:3: more than 2 arrivals"),
            (long.as_str(), 9, "plan.txt:1: longer than 4096 bytes"),
        ] {
            let got = read(text, limit).unwrap_err();
            assert!(got.starts_with(message), "{got:?} should begin with {message:?}");
        }
    }

    #[test]
    fn a_plan_may_come_from_powershell() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("plan.txt");
        let saved: Vec<u8> = "\u{feff}0\r\n5\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&path, saved).unwrap();
        assert_eq!(Replay::read(&path).unwrap().offsets.to_vec(), [0, 5]);
    }

    #[test]
    fn a_missing_file_is_named() {
        let error = Replay::read(Path::new("/nowhere/plan.txt")).unwrap_err().to_string();
        assert!(error.starts_with("cannot read the plan /nowhere/plan.txt:1: "), "{error}");
    }
}
