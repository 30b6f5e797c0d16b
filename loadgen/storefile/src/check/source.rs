//! Finds words in the text of a file. The parser only tells where values begin.

use notation::template::{self, Piece};
use notation::yaml::{Location, Problem, Spanned, parse_yaml};

use crate::model::Definition;

/// The text of a file.
#[derive(Clone, Copy)]
pub(super) struct Source<'a>(pub(super) &'a str);

impl Source<'_> {
    /// The next place of `word` from `start` on.
    pub(super) fn find(self, start: Option<Location>, word: &str) -> Option<Location> {
        let from = self.offset(start?);
        Some(self.location(from + self.0[from..].find(word)?, word))
    }

    /// The place of the key that has this value.
    pub(super) fn key<T>(self, value: &Spanned<T>, key: &str) -> Option<Location> {
        let found = self.0[..self.offset(value.location()?)].rfind(key);
        found.map(|at| self.location(at, key)).or(value.location())
    }

    fn offset(self, location: Location) -> usize {
        let lines = self.0.split_inclusive('\n').take(location.line.saturating_sub(1));
        let start: usize = lines.map(str::len).sum();
        let column = self.0[start..].char_indices().nth(location.column.saturating_sub(1));
        column.map_or(self.0.len(), |(at, _)| start + at)
    }

    fn location(self, offset: usize, word: &str) -> Location {
        let before = &self.0[..offset];
        Location {
            line: before.matches('\n').count() + 1,
            column: before.rsplit('\n').next().unwrap_or_default().chars().count() + 1,
            length: word.chars().count(),
        }
    }
}

/// Explains an error of the parser that is due to a placeholder outside of quotes: the error goes away without that pair of braces.
pub(crate) fn with_advice_on_quotes(problem: Problem, text: &str) -> Problem {
    let (source, Some(place)) = (Source(text), problem.place) else {
        return problem;
    };
    let mut from = source.offset(Location { column: 1, ..place });
    let line = text[from..].lines().next().unwrap_or_default();
    for piece in template::pieces(line) {
        let Piece::Placeholder(name) = piece else { continue };
        let written = format!("{{{name}}}");
        let at = from + text[from..].find(&written).unwrap_or_default();
        from = at + written.len();
        let without = format!("{}_{name}_{}", &text[..at], &text[from..]);
        if parse_yaml::<Definition>(&without).err().is_none_or(|other| other.place != problem.place) {
            return unquoted(Some(source.location(at, &written)), name);
        }
    }
    problem
}

/// The error for a placeholder that YAML has taken for a map.
pub(super) fn unquoted(place: Option<Location>, name: &str) -> Problem {
    Problem::error(place, format!("YAML takes the braces of `{{{name}}}` for a map"))
        .hint("put the whole text in quotes")
        .note(format!("as in '{{{name}}}' or '--flag={{{name}}}'"))
}
