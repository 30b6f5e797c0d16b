//! The file of recorded ratios: small, and readable without this program.
//!
//! The file is replaced atomically, and only a file of recorded ratios is ever overwritten.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use edges::output::{Destination, check_directory};
use record::text_file;
use reports::compare::Metric;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use thiserror::Error;

use super::{Quantity, Ratio, Ratios};

/// Identifies the file format.
pub(super) const SCHEMA: &str = "whitewater-ratios";

/// The version written, and the only one that can be read.
pub(super) const VERSION: u64 = 1;

pub(super) const ABOUT: &str = "Each ratio is the first target's number divided by the second's. For throughput more is better, \
     for everything else less. Written by `loadgen compare --record`.";

/// Significant digits in the file, in line with the precision of the ratios.
const SIGNIFICANT_DIGITS: usize = 4;

/// Most bytes read of an existing file to identify it; files of ratios are far smaller.
const SNIFF_BYTES_MAX: u64 = 1 << 20;

/// Why ratios could not be read or written.
#[derive(Debug, Error)]
pub(crate) enum RatiosError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    Write {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file does not contain valid ratios.
    #[error("{} does not contain recorded ratios: {reason}; record them with `loadgen compare --record`", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The file exists and does not contain ratios, so it is not overwritten.
    #[error("{} is not overwritten: {reason}; choose a new file, or one written by `loadgen compare --record`", path.display())]
    Occupied {
        /// The file.
        path: PathBuf,
        /// A description of what is at the path.
        reason: String,
    },
}

impl Ratios {
    /// Reads recorded ratios. Unknown versions and fields are errors.
    pub(crate) fn read(path: &Path) -> Result<Ratios, RatiosError> {
        let text =
            text_file::read(path).map_err(|source| RatiosError::Read { path: path.to_owned(), source })?;
        parse(text.as_bytes()).map_err(|reason| RatiosError::Malformed { path: path.to_owned(), reason })
    }

    /// Checks that [`Ratios::write`] could write to `path`, without leaving anything behind. Fails if another kind of
    /// file is there, or if the directory is not writable.
    pub(crate) fn check_writable(path: &Path) -> Result<(), RatiosError> {
        check_replaceable(path)?;
        if !Destination::of(path).map_err(write_error(path))?.is_file() {
            return Ok(());
        }
        // Missing directories are created when there is something to write.
        check_directory(&folder(path)).map_err(write_error(path))
    }

    /// Writes the ratios atomically, replacing older ones. Creates the directory if it is missing. A pipe or a device is written
    /// into, and `-` is standard output.
    pub(crate) fn write(&self, path: &Path) -> Result<(), RatiosError> {
        check_replaceable(path)?;
        let written = || {
            let destination = Destination::of(path)?;
            if destination.is_file() {
                fs::create_dir_all(folder(path))?;
            }
            destination.write(self.text()?.as_bytes())
        };
        written().map_err(write_error(path))
    }

    /// The contents of the file.
    pub(super) fn text(&self) -> io::Result<String> {
        let mut rounded = self.clone();
        for ratio in &mut rounded.ratios {
            let numbers = [&mut ratio.ratio, &mut ratio.low, &mut ratio.high, &mut ratio.confidence];
            numbers.into_iter().for_each(|number| *number = round(*number));
        }
        Ok(serde_json::to_string_pretty(&rounded)? + "\n")
    }
}

fn write_error(path: &Path) -> impl FnOnce(io::Error) -> RatiosError {
    let path = path.to_owned();
    |source| RatiosError::Write { path, source }
}

/// The directory of the file, which may not exist yet.
fn folder(path: &Path) -> PathBuf {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    or_current_dir(path.parent().unwrap_or(&path)).to_owned()
}

fn or_current_dir(folder: &Path) -> &Path {
    if folder.as_os_str().is_empty() { Path::new(".") } else { folder }
}

/// Fails if something other than a file of ratios, of any version, is there.
fn check_replaceable(path: &Path) -> Result<(), RatiosError> {
    let occupied =
        |reason: &str| Err(RatiosError::Occupied { path: path.to_owned(), reason: reason.to_owned() });
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => return occupied("it is a directory"),
        Ok(_) if Destination::of(path).is_ok_and(|there| !there.is_file()) => return Ok(()),
        Ok(_) => {}
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return if path.as_os_str().as_encoded_bytes().ends_with(b"/") {
                occupied("a path that ends with / is a directory")
            } else {
                Ok(())
            };
        }
        Err(error) => return Err(write_error(path)(error)),
    }
    let mut text = Vec::new();
    let read = File::open(path)
        .and_then(|file| text_file::reader(file.take(SNIFF_BYTES_MAX)).read_to_end(&mut text));
    read.map_err(|source| RatiosError::Read { path: path.to_owned(), source })?;
    let document: Value = serde_json::from_slice(&text).unwrap_or_default();
    match document.get("schema").and_then(Value::as_str) {
        Some(SCHEMA) => Ok(()),
        _ => occupied("it does not contain recorded ratios"),
    }
}

fn round(number: f64) -> f64 {
    format!("{number:.*e}", SIGNIFICANT_DIGITS - 1).parse().unwrap_or(number)
}

pub(super) fn parse(text: &[u8]) -> Result<Ratios, String> {
    let document: Value = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    // Checked first, so that another kind or version of file gets a clear error.
    match document.get("schema").and_then(Value::as_str) {
        Some(SCHEMA) => {}
        Some(other) => return Err(format!("its schema is `{other}`, not `{SCHEMA}`")),
        None => return Err(format!("it has no schema; `{SCHEMA}` is expected")),
    }
    match document.get("version").and_then(Value::as_u64) {
        Some(VERSION) => {}
        Some(other) => {
            return Err(format!("its version is {other}, and only {VERSION} is supported"));
        }
        None => return Err("it has no version".into()),
    }
    let ratios: Ratios = serde_json::from_value(document).map_err(|error| error.to_string())?;
    if ratios.ratios.is_empty() {
        return Err("it contains no ratio".into());
    }
    for (at, ratio) in ratios.ratios.iter().enumerate() {
        check(ratio)?;
        let before = &ratios.ratios[..at];
        if before.iter().any(|other| other.quantity == ratio.quantity) {
            return Err(format!("it contains {} twice", ratio.quantity));
        }
    }
    Ok(ratios)
}

fn check(ratio: &Ratio) -> Result<(), String> {
    let Ratio { quantity, ratio, low, high, confidence } = *ratio;
    if !(low > 0.0 && high.is_finite() && low <= ratio && ratio <= high) {
        return Err(format!(
            "{quantity} is {ratio} within {low} to {high}: a ratio must be above zero and within its interval"
        ));
    }
    if !(0.0..1.0).contains(&confidence) {
        return Err(format!("the confidence of {quantity} is {confidence}, not between 0 and 1"));
    }
    Ok(())
}

/// Parses the name of a quantity that ratios can have.
pub(super) fn quantity<'de, D: Deserializer<'de>>(from: D) -> Result<Metric, D::Error> {
    let name = String::deserialize(from)?;
    let known = || Quantity::ALL.into_iter().flat_map(Quantity::metrics).copied();
    let found = known().find(|metric| metric.to_string() == name);
    found.ok_or_else(|| {
        let known: Vec<String> = known().map(|metric| metric.to_string()).collect();
        serde::de::Error::custom(format!("`{name}` is not a quantity; use one of {}", known.join(", ")))
    })
}
