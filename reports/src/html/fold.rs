//! Parts of a page that take one line until the reader opens them.

use maud::{Html, html};

use crate::document::with_code;

/// A folded part; `hint` says what it holds. The `id` is inside, because a browser opens only the folds around the target of a link.
pub(super) fn section(id: &str, title: &str, hint: &str, content: &Html) -> Html {
    html! {
        details.fold {
            summary { strong { (with_code(title)) } " " span { (with_code(hint)) } }
            div id=(id) { (content) }
        }
    }
}
