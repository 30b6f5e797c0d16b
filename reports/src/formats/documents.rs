//! The formats that write the [`Document`] of a result, of whatever kind.

use std::io::{self, Write};

use edges::text::{Colours, for_terminal};

use super::{FinishedRun, Format, FormatError};
use crate::ColorMode;
use crate::detail::Detail;
use crate::document::{Depth, Document};

#[derive(Clone, Copy)]
pub(crate) enum Writer {
    Text,
    Markdown,
    Junit,
    Html,
}

impl Writer {
    /// The writer that a format is, if it is one.
    pub(crate) fn of(format: &dyn Format) -> Option<Writer> {
        [Writer::Text, Writer::Markdown, Writer::Junit, Writer::Html]
            .into_iter()
            .find(|one| one.name() == format.name())
    }

    pub(crate) fn text(self, document: &Document) -> Result<String, FormatError> {
        Ok(match self {
            Writer::Text => {
                for_terminal(&document.text(Depth::Full, ColorMode::Never), Colours::Escaped).to_string()
            }
            Writer::Markdown => document.markdown().trim_end().to_owned() + "\n",
            Writer::Junit => document.junit().map_err(io::Error::other)?,
            Writer::Html => document.page(),
        })
    }
}

impl Format for Writer {
    fn name(&self) -> &'static str {
        match self {
            Writer::Text => "text",
            Writer::Markdown => "markdown",
            Writer::Junit => "junit",
            Writer::Html => "html",
        }
    }

    fn about(&self) -> &'static str {
        match self {
            Writer::Text => "Summary, as printed by `show`",
            Writer::Markdown => "Summary for a CI job or a review comment",
            Writer::Junit => {
                "The run, its checks and its thresholds as test cases in JUnit's XML, for GitLab, Jenkins and GitHub Actions"
            }
            Writer::Html => "HTML report in one file that works offline",
        }
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let text = match self {
            Writer::Html => {
                let detail = Detail::read(&finished.folder, &finished.run);
                finished.judged().placed_at(None, &finished.folder).page(&detail)
            }
            _ => self.text(&finished.judged().document())?,
        };
        Ok(out.write_all(text.as_bytes())?)
    }
}
