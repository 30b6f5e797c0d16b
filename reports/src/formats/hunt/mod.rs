//! A hunt in the formats that can hold one.

mod junit;
mod markdown;

use std::io::{self, Write};
use std::path::Path;

use edges::text::{Colours, for_terminal};
use record::Hunt;

pub(crate) use self::junit::junit;
pub(crate) use self::markdown::markdown_within;
use super::suite::SUMMARY_BYTES_MAX;
use super::{Format, FormatError, hunt_summary};
use crate::ColorMode;
use crate::html::{Links, hunt_page};

/// The names of the formats that [`write()`] knows.
pub(crate) const NAMES: [&str; 6] = ["text", "summary", "json", "markdown", "junit", "html"];

/// Writes the hunt in `folder` in a format that is among [`NAMES`].
pub(crate) fn write(
    format: &dyn Format,
    hunt: &Hunt,
    folder: &Path,
    out: &mut dyn Write,
) -> Result<(), FormatError> {
    let text = match format.name() {
        "text" => for_terminal(&hunt_summary(hunt, folder, ColorMode::Never), Colours::Escaped).to_string(),
        "summary" | "json" => serde_json::to_string_pretty(hunt).map_err(io::Error::from)? + "\n",
        "markdown" => markdown_within(hunt, folder, SUMMARY_BYTES_MAX).trim_end().to_owned() + "\n",
        "junit" => junit(hunt, folder).map_err(io::Error::other)?,
        "html" => hunt_page(hunt, Some(folder), &Links::None),
        other => return Err(FormatError::Missing(format!("`{other}` cannot hold a hunt"))),
    };
    Ok(out.write_all(text.as_bytes())?)
}
