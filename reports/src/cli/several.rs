//! A directory of several runs: a hunt, a suite, a sweep, a search or a benchmark.

use std::io;
use std::path::Path;

use record::{HUNT_PAGE, Hunt, RecordError, Suite};

use super::{CommandError, note};
use crate::document::{Document, Place};
use crate::formats::{Format, FormatError, Writer};
use crate::side_by_side::Figures;
use crate::{Probes, RESULTS_PAGE, SideBySide, SuiteResults, hunt_document};

pub(crate) enum Several {
    Hunt(Box<Hunt>),
    /// Its index may have been copied without its runs.
    Suite(Suite, Option<SideBySide>),
    /// With the result of the sweep or search that has made the runs.
    Columns(SideBySide, Option<Box<Probes>>),
}

impl Several {
    /// `None` for any other path.
    pub(crate) fn read(directory: &Path) -> Result<Option<Several>, RecordError> {
        if let Some(hunt) = Hunt::read(directory)? {
            return Ok(Some(Several::Hunt(Box::new(hunt))));
        }
        let columns = SideBySide::of_directory(directory);
        Ok(match if directory.is_dir() { Suite::read(directory)? } else { None } {
            Some(suite) => Some(Several::Suite(suite, columns.ok().flatten())),
            None => match columns? {
                Some(columns) => Some(Several::Columns(columns, Probes::read(directory)?.map(Box::new))),
                None => None,
            },
        })
    }

    pub(crate) fn columns(&self) -> Option<&SideBySide> {
        match self {
            Several::Hunt(_) | Several::Suite(_, None) => None,
            Several::Suite(_, Some(columns)) | Several::Columns(columns, _) => Some(columns),
        }
    }

    pub(crate) fn page_name(&self) -> &'static str {
        if matches!(self, Several::Hunt(_)) { HUNT_PAGE } else { RESULTS_PAGE }
    }

    pub(crate) fn document(&self, directory: &Path, place: Place<'_>) -> Document {
        match self {
            Several::Hunt(hunt) => hunt_document(hunt, directory, place),
            Several::Suite(suite, runs) => {
                SuiteResults { suite, directory, runs: runs.as_ref() }.document(place)
            }
            Several::Columns(runs, Some(probes)) => probes.document(Some((directory, runs)), place),
            Several::Columns(columns, None) => columns.document(place),
        }
    }

    /// The results in a format that can hold them.
    pub(super) fn export(&self, directory: &Path, format: &dyn Format) -> Result<Vec<u8>, CommandError> {
        let text = match (self, format.name(), self.columns()) {
            _ if let Some(writer) = Writer::of(format) => {
                writer.text(&self.document(directory, Place::Nowhere))?
            }
            (_, "csv", Some(columns)) => {
                Figures::of(columns).notes().iter().for_each(|text| note(text));
                columns.csv()
            }
            (Several::Suite(suite, _), ..) => {
                let mut text = Vec::new();
                format.write_suite(suite, &mut text)?;
                return Ok(text);
            }
            (Several::Hunt(hunt), "summary" | "json", _) => {
                serde_json::to_string_pretty(hunt)
                    .map_err(|error| FormatError::from(io::Error::from(error)))?
                    + "\n"
            }
            (Several::Columns(columns, _), "summary" | "json", _) => format!("{:#}\n", columns.json()),
            _ => return Err(self.refusal(directory, format)),
        };
        Ok(text.into_bytes())
    }

    fn refusal(&self, directory: &Path, format: &dyn Format) -> CommandError {
        let (runs, own) = if self.columns().is_some() {
            (directory.to_owned(), "csv, junit")
        } else {
            (directory.join("runs"), "junit")
        };
        CommandError::usage(format!(
            "`{}` is a format of single runs; choose one in {}, or one of these formats: {own}, html, json, markdown, text",
            format.name(),
            runs.display()
        ))
    }
}
