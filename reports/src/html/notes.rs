//! The notes of a page. A repeated note stands once, with its count.

use maud::{Html, html};
use record::format;

use crate::document::with_code;
use crate::view::repeats;

/// Each note with its count. Repeats that differ from it are folded below it.
pub(super) fn merged(notes: &[String]) -> Vec<Html> {
    let merged = repeats::grouped(notes, |note| repeats::pattern(note)).into_iter().map(|group| {
        let (first, count) = (group[0], format::count(group.len(), "time"));
        html! {
            (with_code(first))
            @if group.iter().any(|note| *note != first) {
                details {
                    summary.repeats { (count) ", with different numbers" }
                    ul { @for note in &group[1..] { li { (with_code(note)) } } }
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
        let notes = ["a waited 1.2 s", "no p99", "a waited 900 ms", "no p99"].map(str::to_owned);
        let expected = [
            "a waited 1.2 s<details><summary class=\"repeats\">2 times, with different numbers</summary>\
             <ul><li>a waited 900 ms</li></ul></details>",
            "no p99 <span class=\"repeats\">(2 times)</span>",
        ];
        assert_eq!(Vec::from_iter(merged(&notes).into_iter().map(Html::into_string)), expected);
    }
}
