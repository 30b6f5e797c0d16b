//! One document for every result, and one writer for each output.
//!
//! A [`Document`] begins with its ending, its store and its findings. What follows is facts and tables, each with the [`Depth`] from
//! which on it is shown. It holds plain text: each writer escapes all of it, so a record cannot write markup or control a terminal.

mod junit;
mod markdown;
mod parts;
mod place;
mod text;

use maud::Html;
use record::{Ending, EndingKind};

pub use self::junit::{Case, Cases, NotWritten};
pub use self::markdown::SUMMARY_BYTES_MAX;
pub(crate) use self::parts::{Block, Style, with_code};
pub use self::parts::{Cell, Column, Fact, Row, Section, Table};
pub use self::place::Place;
pub(crate) use self::place::way_from;

/// How much an output shows. Each shows all that the ones before it do.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// What a command prints at its end.
    #[default]
    Brief,
    /// `--verbose`, `show`, and Markdown.
    Full,
    /// The page.
    Page,
}

/// The colour of a result. An icon and a word always say the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    Good,
    /// An anomaly that the manual of the store allows.
    Allowed,
    Warning,
    Bad,
    Neutral,
}

/// A result in a word, and its reason in one sentence.
#[derive(Debug, Clone)]
pub struct Headline {
    pub tone: Tone,
    pub word: &'static str,
    pub reason: String,
}

impl Headline {
    pub fn new(tone: Tone, word: &'static str, reason: impl Into<String>) -> Headline {
        Headline { tone, word, reason: reason.into() }
    }
}

impl std::fmt::Display for Headline {
    /// One printable line, such as `BROKEN: …`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.word.to_uppercase(), record::format::printable(&self.reason))
    }
}

impl From<&Ending> for Headline {
    fn from(ending: &Ending) -> Headline {
        use EndingKind as Kind;
        let tone = match ending.kind {
            Kind::Pass | Kind::Valid => Tone::Good,
            Kind::AllowedAnomaly => Tone::Allowed,
            Kind::Violation
            | Kind::Liveness
            | Kind::ImpossibleValues
            | Kind::Failures
            | Kind::Aborted
            | Kind::ThresholdFailed
            | Kind::Worse => Tone::Bad,
            Kind::Inconclusive
            | Kind::Undecided
            | Kind::Error
            | Kind::Overloaded
            | Kind::GeneratorBound
            | Kind::Noisy
            | Kind::Unsteady
            | Kind::TooThin => Tone::Warning,
            Kind::Interrupted | Kind::NoVerdict => Tone::Neutral,
        };
        Headline::new(tone, ending.kind.word(), ending.headline())
    }
}

/// One thing that was found, with its evidence, its cause and its command as facts.
#[derive(Clone)]
pub struct Finding {
    pub headline: Headline,
    pub facts: Vec<Fact>,
    /// Whether it takes one line, until the reader asks for more.
    pub is_folded: bool,
}

/// A result of any kind.
pub struct Document {
    pub(crate) headline: Headline,
    /// The name of what ran.
    pub title: String,
    /// What kind of result it is, and when it was made: `Chaos run`, a date, a seed.
    pub kind: Vec<String>,
    /// What was tested: the store with its version, and the settings that are not its maker's defaults.
    pub store: Option<String>,
    /// What the test is for.
    pub about: String,
    /// The sentences that follow the headline.
    pub statements: Vec<String>,
    /// The table that answers the reader's question, if the headline cannot.
    pub(crate) answer: Section,
    /// The facts of the finding that the headline states.
    pub evidence: Vec<Fact>,
    /// The further findings, the most severe first.
    pub findings: Vec<Finding>,
    /// What to type or to open next.
    pub next: Vec<Fact>,
    pub sections: Vec<Section>,
    /// The result as tests.
    pub tests: Vec<Cases>,
    /// The pages that this one is a part of, each with its relative URL.
    pub(crate) above: Vec<(&'static str, String)>,
    /// The script that the drawings need.
    pub(crate) script: &'static str,
}

impl Document {
    pub fn new(title: impl Into<String>, headline: Headline) -> Document {
        Document {
            headline,
            title: title.into(),
            kind: Vec::new(),
            store: None,
            about: String::new(),
            statements: Vec::new(),
            answer: Section::default(),
            evidence: Vec::new(),
            findings: Vec::new(),
            next: Vec::new(),
            sections: Vec::new(),
            tests: Vec::new(),
            above: Vec::new(),
            script: "",
        }
    }

    /// A document whose headline is the first line of a reason, and whose statements are the others.
    pub fn of_ending(title: impl Into<String>, ending: &Ending) -> Document {
        let statements = ending.reason.lines().skip(1).map(str::to_owned).collect();
        Document { statements, ..Document::new(title, ending.into()) }
    }

    pub fn headline(&self) -> &Headline {
        &self.headline
    }

    /// Adds a section at the end.
    pub fn add(&mut self, section: Section) {
        self.sections.push(section);
    }

    /// Adds a drawing to the page, before the section with this id, or else at the end.
    pub(crate) fn draw_before(&mut self, id: &str, drawing: Html) {
        let place = self.sections.iter().position(|section| section.id == id);
        self.sections.insert(place.unwrap_or(self.sections.len()), Section::drawn(drawing));
    }
}

#[cfg(test)]
mod tests;
