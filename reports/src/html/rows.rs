//! Dimensions and names of rows of bars.

use maud::{Html, html};

use super::axis::{LEFT, px};

/// Space above the first row.
pub(super) const TOP: f64 = 6.0;
/// Height of a row.
pub(super) const ROW: f64 = 24.0;
/// Height of a bar.
pub(super) const BAR: f64 = 17.0;

/// The name left of a row, truncated to the margin.
pub(super) fn row_name(name: &str, top: f64) -> Html {
    const CHARS_MAX: usize = 12;
    let truncated: String = if name.chars().count() > CHARS_MAX {
        // Keep the end, which distinguishes nodes: a port, a number.
        let skip = name.chars().count() - (CHARS_MAX - 1);
        std::iter::once('…').chain(name.chars().skip(skip)).collect()
    } else {
        name.to_owned()
    };
    html! {
        text.row-name x=(px(LEFT - 8.0)) y=(px(top + 12.5)) text-anchor="end" {
            (truncated)
            @if truncated != name { title { (name) } }
        }
    }
}

/// Upper estimate of a label's width.
pub(super) fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * 6.0
}

/// The text of a bar, and its position.
pub(super) struct Label<'a> {
    pub(super) text: &'a str,
    pub(super) x: f64,
    pub(super) anchor: &'static str,
    pub(super) class: &'static str,
}

/// Places the label inside the bar if it fits, or else after or before it. Falls back to the short text, then to none.
pub(super) fn place_label<'a>(
    long: &'a str,
    short: &'a str,
    start: f64,
    end: f64,
    room_before: f64,
    room_behind: f64,
) -> Option<Label<'a>> {
    [long, short].into_iter().find_map(|text| {
        let needed = text_width(text) + 8.0;
        if needed < end - start {
            Some(Label { text, x: start + 4.0, anchor: "start", class: "on-bar" })
        } else if needed < room_behind {
            Some(Label { text, x: end + 4.0, anchor: "start", class: "beside" })
        } else if needed < room_before {
            Some(Label { text, x: start - 4.0, anchor: "end", class: "beside" })
        } else {
            None
        }
    })
}
