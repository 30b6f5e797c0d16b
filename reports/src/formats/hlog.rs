//! Interval log of HdrHistogram, complete or filtered.

use std::io::Write;

use super::{FinishedRun, Format, FormatError};

/// Interval log of HdrHistogram.
pub(super) struct Hlog;

impl Format for Hlog {
    fn name(&self) -> &'static str {
        "hlog"
    }

    fn about(&self) -> &'static str {
        "Interval log of HdrHistogram, for its Java tools"
    }

    fn has_histograms(&self) -> bool {
        true
    }

    fn write(&self, run: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        run.histograms()?.write(&mut *out)?;
        Ok(out.write_all(run.comments().as_bytes())?)
    }
}
