//! The files in `golden`.

use std::path::PathBuf;

/// Compares a page with its golden file, which lacks the style sheet and the script: the page must have those of `src/html`.
pub(crate) fn golden(name: &str, page: &str) {
    let script = match name {
        "index" => include_str!("../src/html/script/index.js"),
        _ => include_str!("../src/html/script/start.js"),
    };
    for part in [include_str!("../src/html/style.css"), script] {
        assert!(page.contains(part), "{name} lacks its style sheet or its script");
    }
    let page = &without_content(&without_content(page, "style"), "script");
    testkit::golden(golden_path(&format!("{name}.html")), page);
}

pub(crate) fn golden_path(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

/// The page without what these elements contain.
fn without_content(page: &str, element: &str) -> String {
    let (start, end) = (format!("<{element}>"), format!("</{element}>"));
    let mut parts = page.split(&start);
    let mut rest = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (_, after) = part.split_once(&end).expect("the element ends");
        rest.extend([&*start, &*end, after]);
    }
    rest
}
