//! What a reader sees first, what is folded, and how a page fits a phone.

use std::fs;
use std::path::{Path, PathBuf};

use record::{LogGrowth, LogTimes, RunFolder};
use serde_json::json;
use tempfile::TempDir;

use super::chromium::Browser;
use super::every_kind;
use crate::common::{SECOND, fault, fixture};

/// The page of a violation with 40 faults, whose nodes have printed thousands of long lines.
pub(super) fn busy_violation() -> (TempDir, PathBuf) {
    let (root, original) = (tempfile::tempdir().unwrap(), fixture("chaos-violation"));
    let folder = RunFolder::create(root.path()).unwrap();
    for name in ["history.jsonl", "load.json", "verdict.json"] {
        fs::copy(original.file(name), folder.file(name)).unwrap();
    }
    let mut manifest = original.read_manifest().unwrap().unwrap();
    manifest.configuration["cluster"] = json!({ "store": { "name": "etcd", "version": "3.4.23" } });
    folder.write_manifest(&manifest).unwrap();
    let mut timeline = original.read_timeline().unwrap().unwrap();
    timeline.faults =
        Vec::from_iter((1..=40).map(|n| fault("pause", n * SECOND / 4, Some((n + 3) * SECOND / 4))));
    folder.write_timeline(&timeline).unwrap();
    let mut times = LogTimes::default();
    for node in ["n1", "n2", "n3"] {
        let (mut log, mut growth) = (String::new(), LogGrowth::default());
        for n in 0..1500 {
            log += &format!("{}\n", json!({ "term": n / 10, "took": n, "request": "x".repeat(300) }));
            growth.lengths.push((log.len() as u64, n * SECOND / 100));
        }
        fs::create_dir_all(folder.node_dir(node)).unwrap();
        fs::write(folder.node_dir(node).join("log"), log).unwrap();
        times.nodes.insert(node.to_owned(), growth);
    }
    times.write(&folder).unwrap();
    (root, reports::render_folder(&folder).unwrap())
}

fn is_visible(browser: &mut Browser, selector: &str) -> bool {
    browser.value(&format!("document.querySelector({selector:?}).checkVisibility()")) == true
}

/// The position of one side of a visible element in the window.
fn edge(browser: &mut Browser, selector: &str, side: &str) -> f64 {
    assert!(is_visible(browser, selector), "{selector} is hidden");
    let position =
        browser.value(&format!("document.querySelector({selector:?}).getBoundingClientRect().{side}"));
    position.as_f64().unwrap()
}

/// `.ci/readme` names a real run in `WHITEWATER_README_RUN`. Its page is opened as `chaos` has written it, and becomes the picture.
#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn a_violation_begins_like_the_picture_of_the_readme() {
    let mut browser = Browser::start();
    let real = std::env::var_os("WHITEWATER_README_RUN").map(|run| Path::new(&run).join("report.html"));
    let (_folder, artificial) = busy_violation();
    browser.size(1280, 800);
    browser.open(real.as_ref().unwrap_or(&artificial), "");
    assert_eq!(browser.value("document.querySelector('h1 .store').textContent"), "on etcd 3.4.23");
    let parts =
        ["h1 .store", ".banner.bad", "#finding .telling", "#charts", "#findings-lane .finding-moment"];
    let tops = parts.map(|part| edge(&mut browser, part, "top"));
    println!("{parts:?} begin at {tops:?} px");
    assert!(tops.is_sorted() && tops.iter().all(|top| *top < 1000.0), "{tops:?}");
    let [lane, chart] = ["#findings-lane", "#throughput"]
        .map(|chart| edge(&mut browser, &format!("{chart} .finding-moment"), "left"));
    assert!((lane - chart).abs() < 3.0, "{lane} and {chart}");
    for folded in ["#events", "#logs", "#witness", "#evidence", "#passed-checks"] {
        assert!(!is_visible(&mut browser, folded), "{folded}");
    }
    if real.is_some() {
        let bottom = edge(&mut browser, "#throughput", "bottom");
        browser.size(1280, bottom as u32);
        fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("report.png"), browser.picture()).unwrap();
    }
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn a_url_leads_into_folded_parts() {
    let mut browser = Browser::start();
    let (_folder, page) = busy_violation();
    browser.open(&page, "#logs");
    assert!(is_visible(&mut browser, "#logs samp"));
    for target in ["#evidence", "#witness"] {
        browser.value("document.querySelectorAll('details').forEach((fold) => { fold.open = false; })");
        browser.value(&format!("location.hash = '{target}'"));
        browser.until(&format!("document.querySelector('{target}').checkVisibility()"));
        assert!((-1.0..900.0).contains(&edge(&mut browser, target, "top")), "{target}");
    }
    assert_eq!(browser.problems, [""; 0]);
}

#[test]
#[ignore = "needs a browser (Debian: chromium)"]
fn neither_a_page_nor_its_timeline_or_tables_scroll_sideways_on_a_phone() {
    let mut browser = Browser::start();
    browser.size(360, 800);
    for (name, _folder, page) in every_kind() {
        browser.open(&page, "");
        for is_open in [false, true] {
            let wide = browser.value(&format!(
                "document.querySelectorAll('details').forEach((fold) => {{ fold.open = {is_open}; }}); \
                 document.dispatchEvent(new Event('toggle')); \
                 [...document.querySelectorAll('html, #charts .timeline, .scroll')] \
                 .filter((box) => box.checkVisibility() && box.scrollWidth > Math.min(box.clientWidth, 360)) \
                 .map((box) => box.outerHTML.slice(0, 100))"
            ));
            assert_eq!(wide, json!([]), "{name}, folds open: {is_open}");
        }
    }
}
