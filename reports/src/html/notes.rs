//! The notes of a page. A repeated note stands once, with its count.

use maud::{Html, html};
use record::format;

use super::verdict::with_code;
use crate::view::repeats;

/// A note: the name of the run with which it begins, if it is about one of several, and the rest of it.
pub(crate) type Note<'a> = (Option<&'a str>, &'a str);

/// The heading of warnings about the data below them.
pub(super) const CAVEATS: &str = "Read this first";

/// Notes that name no run.
pub(super) fn unnamed(notes: &[String]) -> Vec<Note<'_>> {
    notes.iter().map(|note| (None, note.as_str())).collect()
}

/// A box of notes; empty without any.
pub(super) fn section(heading: &str, notes: &[Note<'_>]) -> Html {
    html! {
        @if !notes.is_empty() {
            section.caveats aria-label=(heading) {
                h2 { (heading) }
                ul { @for note in merged(notes) { li { (note) } } }
            }
        }
    }
}

/// Each note with its count. Repeats that differ from it are folded below it.
pub(super) fn merged(notes: &[Note<'_>]) -> Vec<Html> {
    let text = |(run, rest): &Note<'_>| html! { (run.unwrap_or_default()) (with_code(rest)) };
    let groups = repeats::grouped(notes, |(run, rest)| (run.is_some(), repeats::pattern(rest)));
    let merged = groups.iter().map(|group| {
        let (first, count) = (group[0], format::plural(group.len() as u64, "time"));
        html! {
            (text(first))
            @if group.iter().any(|note| *note != first) {
                details {
                    summary.repeats {
                        (count)
                        @if group.iter().any(|note| note.0 != first.0) { ", for different runs" }
                        @if group.iter().any(|note| note.1 != first.1) { ", with different numbers" }
                    }
                    ul { @for note in &group[1..] { li { (text(note)) } } }
                }
            } @else if group.len() > 1 { " " span.repeats { "(" (count) ")" } }
        }
    });
    merged.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_note_stands_once_and_keeps_what_differs() {
        let notes =
            [(Some("a"), " waited 1.2 s"), (None, "no p99"), (Some("b"), " waited 900 ms"), (None, "no p99")];
        let expected = [
            "a waited 1.2 s<details><summary class=\"repeats\">2 times, for different runs, with different numbers</summary>\
             <ul><li>b waited 900 ms</li></ul></details>",
            "no p99 <span class=\"repeats\">(2 times)</span>",
        ];
        assert_eq!(Vec::from_iter(merged(&notes).into_iter().map(Html::into_string)), expected);
    }
}
