//! Selection of histograms by tag and time.

use std::time::Duration;

use clap::Args;
use edges::units::duration;
use record::hlog::{HlogError, HlogProblem, IntervalLog};
use record::{LATENCY_FILE, RunFolder, with_causes};

use super::FORMATS;

/// Filters for the histograms of a run; the default selects all.
#[derive(Debug, Clone, Default, Args)]
pub struct Selection {
    #[arg(long, help = format!(
        "Only histograms with this tag, such as put.ok.response ({}) [default: hgrm: the main series; others: all]",
        with_histograms().join(", ")
    ))]
    pub(super) tag: Option<String>,
    #[arg(long, value_parser = duration, value_name = "DURATION", help = format!(
        "Only intervals that start at or after this time since the start of the run ({})", with_histograms().join(", ")
    ))]
    from: Option<Duration>,
    #[arg(long, value_parser = duration, value_name = "DURATION", help = format!(
        "Only intervals that start before this time since the start of the run ({})", with_histograms().join(", ")
    ))]
    to: Option<Duration>,
}

/// Why no histograms are available.
#[derive(Debug, thiserror::Error)]
pub enum SelectionError {
    /// The run has no histograms.
    #[error("{0} has no {LATENCY_FILE}: histograms were not recorded")]
    Absent(String),
    /// The histograms are unreadable.
    #[error("{0}")]
    Unreadable(String),
    /// The run has no such tag.
    #[error("the run has no histograms with the tag `{tag}`; it has: {known}")]
    Tag {
        /// The given tag.
        tag: String,
        /// The existing tags.
        known: String,
    },
    /// The range is empty.
    #[error("no interval starts in the range of --from and --to")]
    Range,
}

impl SelectionError {
    /// Whether the arguments are wrong, as opposed to a damaged or incomplete record.
    pub fn is_usage(&self) -> bool {
        matches!(self, SelectionError::Tag { .. } | SelectionError::Range)
    }
}

impl Selection {
    /// Whether any filter is set.
    pub fn is_made(&self) -> bool {
        self.tag.is_some() || self.from.is_some() || self.to.is_some()
    }

    /// Reads the selected part of a run's log.
    pub(super) fn read(&self, folder: &RunFolder) -> Result<IntervalLog, SelectionError> {
        let path = folder.file(LATENCY_FILE);
        if !path.is_file() {
            return Err(SelectionError::Absent(folder.origin().display().to_string()));
        }
        let unreadable = |error: HlogError| {
            let advice = match error.problem {
                HlogProblem::Io(_) => "",
                _ => "; delete this line to use the rest",
            };
            let why = with_causes(&error.problem);
            SelectionError::Unreadable(format!("{}: {error}: {why}{advice}", path.display()))
        };
        self.filter(IntervalLog::open(&path).map_err(unreadable)?)
    }

    fn filter(&self, mut log: IntervalLog) -> Result<IntervalLog, SelectionError> {
        if let Some(tag) = &self.tag
            && !log.tags().contains(&Some(tag.as_str()))
        {
            let tags: Vec<&str> = log.tags().into_iter().flatten().collect();
            return Err(SelectionError::Tag {
                tag: tag.clone(),
                known: if tags.is_empty() { "none".into() } else { tags.join(", ") },
            });
        }
        let ns = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
        let (from, to) = (self.from.map_or(i64::MIN, ns), self.to.map_or(i64::MAX, ns));
        log.entries.retain(|entry| {
            let is_tagged = self.tag.is_none() || entry.tag == self.tag;
            is_tagged && (from..to).contains(&entry.start)
        });
        if log.entries.is_empty() && (self.from.is_some() || self.to.is_some()) {
            Err(SelectionError::Range)
        } else {
            Ok(log)
        }
    }
}

/// Names of the formats that use histograms.
pub(crate) fn with_histograms() -> Vec<&'static str> {
    let formats = FORMATS.iter().filter(|format| format.has_histograms());
    let mut names: Vec<&str> = formats.map(|format| format.name()).collect();
    names.sort_unstable();
    names
}
