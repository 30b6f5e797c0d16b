//! Mentions of the files in the run folder. They only help readers who have the folder.

use maud::{Html, html};
use record::format;

/// Whether the readers of a page have the files of its run.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RecordFiles {
    /// The page is in the run folder.
    Beside,
    /// The page is on a site, which has no other files of the run.
    Unpublished,
}

impl RecordFiles {
    /// The part of a text that refers to a file; empty if the readers do not have it.
    pub(super) fn mention(self, text: &str) -> &str {
        match self {
            RecordFiles::Beside => text,
            RecordFiles::Unpublished => "",
        }
    }

    /// A note on rows that the page omits, with the file that has them; empty if it omits none.
    pub(super) fn omitted(self, rows: usize, name: &str, place: &str) -> Html {
        html! { @if rows > 0 { p.muted { (format::plural(rows as u64, name)) (self.mention(place)) "." } } }
    }
}
