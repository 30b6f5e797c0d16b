//! The pages in a real browser: they load without errors or requests, and their controls work.

mod chromium;
mod layout;

use std::fs;
use std::path::PathBuf;

use record::*;
use reports::detail::Detail;
use serde_json::json;
use tempfile::TempDir;

use crate::common::*;
use crate::several;
use chromium::Browser;

/// Renders a fixture.
fn rendered_fixture(name: &str) -> (TempDir, PathBuf) {
    let folder = fixture(name);
    let run = Run::read(&folder).unwrap();
    write_page(&reports::render(&run, &Detail::read(&folder, &run)))
}

fn write_page(page: &str) -> (TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("page.html");
    fs::write(&path, page).unwrap();
    (folder, path)
}

/// The page of a run with 100,000 operations in ten minutes, rendered from its directory.
fn ten_minute_page() -> (TempDir, PathBuf) {
    let folder = recorded_ten_minutes();
    let record = RunFolder::open(folder.path()).unwrap();
    let page = reports::render_folder(&record).unwrap();
    let size = fs::metadata(&page).unwrap().len();
    println!("a page of ten minutes and 100,000 operations: {size} bytes");
    assert!(size < 1_500_000, "{size} bytes");
    (folder, page)
}

/// One page of every kind.
fn every_kind() -> Vec<(&'static str, TempDir, PathBuf)> {
    let mut pages = Vec::new();
    for name in ["chaos-pass", "chaos-violation", "load", "partial"] {
        let (folder, page) = rendered_fixture(name);
        pages.push((name, folder, page));
    }
    let (folder, page) = layout::busy_violation();
    pages.push(("busy violation", folder, page));
    let runs = several::two_sides(true);
    let page = several::comparison(runs.path());
    pages.push(("comparison", runs, page));
    let runs = several::two_sides(false);
    assert!(several::reports_in(runs.path(), &["compare", "a1", "a2", "b1", "b2"]).status.success());
    let page = runs.path().join("comparison.html");
    pages.push(("side by side", runs, page));
    let (folder, page) = several::index();
    pages.push(("index", folder, page));
    pages
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn pages_load_without_errors_or_requests() {
    let mut browser = Browser::start();
    for (name, _folder, page) in every_kind() {
        browser.open(&page, "");
        let paint = "performance.getEntriesByName('first-contentful-paint')[0].startTime";
        browser.until("performance.getEntriesByName('first-contentful-paint').length > 0");
        println!("{name}: first paint after {} ms", browser.value(paint));
        assert_eq!(browser.problems, [""; 0], "{name}");
    }
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn charts_of_a_long_run_can_be_zoomed() {
    let mut browser = Browser::start();
    let (_folder, page) = ten_minute_page();
    browser.open(&page, "");
    browser.until("performance.getEntriesByName('first-contentful-paint').length > 0");
    let paint = "performance.getEntriesByName('first-contentful-paint')[0].startTime";
    println!("ten minutes: first paint after {} ms", browser.value(paint));
    browser.until("!document.querySelector('.filters').hidden");

    // A tenth of the run, in the middle of the chart.
    let (x, y) = browser.middle("#throughput svg.plot");
    browser.drag((x - 50.0, y), (x + 50.0, y));
    let part = browser.value("location.hash").as_str().unwrap().to_owned();
    assert!(part.starts_with("#t="), "{part}");
    browser.until("document.querySelectorAll('.measured tr').length > 1");
    let shown = browser.value("document.querySelector('.measured tr:nth-child(2)').textContent");
    assert!(shown.as_str().unwrap().contains("ms"), "{shown}");
    let curve = browser.value("document.querySelector('.of-window').getAttribute('d').length");
    assert!(curve.as_u64().unwrap() > 50, "the curve of the visible range is drawn");

    // The URL restores the same range.
    browser.open(&page, &part);
    browser.until("document.querySelectorAll('.measured tr').length > 1");
    assert_eq!(browser.value("location.hash"), json!(part));
    browser.click("[data-do=all]");
    assert_eq!(browser.value("document.querySelectorAll('.measured tr').length"), json!(0));

    // Exactly the operations that started in a very short range: one every 6 ms, of which the first failed.
    browser.open(&page, "#t=300-300.1");
    browser.until("document.querySelector('.measured')?.textContent.includes('started in this range')");
    let exact = browser.value(
        "[...document.querySelectorAll('.measured tr')].find((row) => row.textContent.startsWith('started')).cells[1].textContent",
    );
    assert_eq!(exact, json!("16"));
    browser.click("[data-do=all]");

    // Keyboard only.
    browser.value("document.querySelector('#throughput svg.plot').focus()");
    browser.key("+");
    assert!(browser.value("location.hash").as_str().unwrap().starts_with("#t="));
    browser.key("0");
    browser.key("ArrowRight");
    let tooltip = browser.value("document.querySelector('.reading').textContent");
    assert!(tooltip.as_str().unwrap().contains("ok"), "{tooltip}");
    assert_eq!(browser.problems, [""; 0]);
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn the_zoom_follows_the_url_and_the_lines_of_a_chart() {
    let mut browser = Browser::start();
    let (_folder, page) = ten_minute_page();
    let shows = |text: &str| format!("document.querySelector('#zoom .now').textContent.startsWith('{text}')");
    browser.open(&page, "");
    browser.value("location.hash = '#t=100-110'");
    browser.until(&shows("100.000 s to 110.000 s"));
    browser.until("document.querySelector('.measured details[open]')?.textContent.includes('/s')");

    // From just before the line at 105 s.
    let (_, y) = browser.middle("#throughput svg.plot");
    let line = "document.querySelectorAll('#throughput .ticks line')[5].getBoundingClientRect().left";
    let x = browser.value(line).as_f64().unwrap();
    browser.drag((x - 2.0, y), (x + 150.0, y));
    browser.until(&shows("105.000 s to"));

    let is_left_to_the_browser = "document.querySelector('#throughput svg.plot')\
        .dispatchEvent(new KeyboardEvent('keydown', { key: '+', ctrlKey: true, cancelable: true }))";
    assert_eq!(browser.value(is_left_to_the_browser), json!(true));
    browser.value("history.back(); true");
    browser.until(&shows("Drag over a chart"));

    browser.size(390, 800);
    browser.open(&page, "#t=100-110");
    browser.until("document.querySelector('.measured details')?.open === false");
    assert_eq!(browser.problems, [""; 0]);
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn lines_can_be_hidden() {
    let mut browser = Browser::start();
    let (_folder, page) = rendered_fixture("chaos-pass");
    browser.open(&page, "");
    browser.click("#latency .legend [role=switch]");
    assert_eq!(browser.value("document.querySelectorAll('#latency svg .off').length > 0"), json!(true));
    browser.click("#latency .legend [role=switch]");
    assert_eq!(browser.value("document.querySelectorAll('#latency svg .off').length"), json!(0));
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn the_page_verifies_a_witness() {
    let mut browser = Browser::start();
    let (_folder, page) = rendered_fixture("chaos-violation");
    browser.open(&page, "#witness");
    browser.click(".witness button");
    browser.until("document.querySelector('.answer').textContent !== ''");
    let answer = browser.value("document.querySelector('.answer').textContent");
    assert!(answer.as_str().unwrap().starts_with("No order explains them."), "{answer}");

    // If the read returned the latest value, an order exists, and the page must say so.
    let answer = browser.value(
        "(() => { const witness = document.querySelector('[data-proof]'); \
         const pieces = JSON.parse(witness.dataset.proof); \
         for (const piece of pieces) if (piece.sees.length && !piece.writes.length) piece.sees = ['c5-12']; \
         witness.dataset.proof = JSON.stringify(pieces); \
         witness.querySelector('button').click(); return document.querySelector('.answer').textContent; })()",
    );
    assert!(answer.as_str().unwrap().starts_with("There is an order"), "{answer}");
}

/// Takes the screenshot of the manual from the run in `WHITEWATER_PICTURES`: `WHITEWATER_PICTURES=RUN cargo test -p reports --test
/// integration pictures -- --ignored`.
#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn pictures_can_be_taken_in_light_in_the_dark_and_from_close_by() {
    let mut browser = Browser::start();
    let folder = std::env::var_os("WHITEWATER_PICTURES");
    let record =
        folder.as_ref().map_or_else(|| fixture("chaos-pass"), |folder| RunFolder::open(folder).unwrap());
    let run = Run::read(&record).unwrap();
    let (_folder, page) = write_page(&reports::render(&run, &Detail::read(&record, &run)));
    browser.open(&page, "");
    let light = browser.picture();
    browser.prefer_dark(true);
    let dark = browser.picture();
    assert!(light.starts_with(b"\x89PNG") && light != dark);
    browser.prefer_dark(false);
    let fault = run.timeline.unwrap().faults[0].injecting / SECOND;
    browser.open(&page, &format!("#t={}-{}", fault - 1, fault + 4));
    browser.until("document.querySelector('#zoom .now').textContent.includes('5.00 s')");
    browser.value("document.querySelector('#charts').scrollIntoView()");
    let close = browser.picture();
    assert!(close != light);
    if folder.is_some() {
        fs::write(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("report-closer.png"), close).unwrap();
    }
}

/// The filter of an index hides other rows, and is part of the URL.
#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn an_index_can_be_filtered() {
    let mut browser = Browser::start();
    let (_folder, page) = several::index();
    browser.open(&page, "");
    let rows = "[...document.querySelectorAll('[data-words]')].filter((row) => !row.hidden).length";
    assert_eq!(browser.value(rows), json!(5));
    browser.click("#filter");
    for letter in ["v", "i", "o", "l"] {
        browser.write(letter);
    }
    assert_eq!(browser.value(rows), json!(1));
    assert_eq!(browser.value("document.querySelector('#found').textContent"), json!("1 of 5"));
    browser.open(&page, "#filter=load%20valid");
    assert_eq!(browser.value(rows), json!(1));
    browser.open(&page, "#filter=seed=4");
    assert_eq!(browser.value(rows), json!(0));
    browser.open(&page, "#trends");
    assert_eq!((browser.value(rows), browser.value("location.hash")), (json!(5), json!("#trends")));
    assert_eq!(browser.problems, [""; 0]);
}

/// Accessibility: all rules of axe-core, whose path is in `AXE_CORE`.
#[test]
#[ignore = "needs a browser (Debian: chromium), and axe-core by AXE_CORE"]
fn pages_are_accessible() {
    let script =
        std::env::var_os("AXE_CORE").expect("AXE_CORE is the path of axe.min.js (npm install axe-core)");
    let mut browser = Browser::start();
    let (script, mut all) = (fs::read_to_string(script).unwrap(), Vec::new());
    for (name, _folder, page) in every_kind() {
        for (scheme, width) in [("light", 1200), ("dark", 1200), ("light", 390)] {
            browser.prefer_dark(scheme == "dark");
            browser.size(width, 900);
            browser.open(&page, "");
            browser.value("document.querySelectorAll('.fold').forEach((fold) => { fold.open = true; })");
            browser.value(&format!("{script}; true"));
            let found = browser.value(
                "axe.run(document, { resultTypes: ['violations'] }).then((result) => result.violations.map((rule) => \
                 `${rule.id}: ${rule.help}: ${rule.nodes.slice(0, 3).map((node) => node.html.slice(0, 200) + ' ' + \
                 node.any.map((one) => one.message)).join(' | ')}`))",
            );
            let found = found.as_array().unwrap();
            all.extend(found.iter().map(|found| format!("{name}, {scheme}, {width} wide: {found}")));
        }
    }
    assert!(all.is_empty(), "{}", all.join("\n"));
}
