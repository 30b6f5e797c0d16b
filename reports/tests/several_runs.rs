//! Pages of several runs: comparisons, and the index of a directory.

use std::fs;

use crate::golden_files::golden;
use crate::several::*;

#[test]
fn comparisons_and_indexes_match_their_golden_files() {
    for (name, broken) in [("comparison", false), ("comparison-broken", true)] {
        let folder = two_sides(broken);
        golden(name, &fs::read_to_string(comparison(folder.path())).unwrap());
    }
    let (_folder, page) = index();
    golden("index", &fs::read_to_string(page).unwrap());
}

#[test]
fn a_broken_comparison_begins_with_what_the_check_has_found() {
    let folder = two_sides(false);
    changed(&folder.path().join("b1"), "verdict.json", |verdict| {
        verdict["checks"][0]["status"] = "violation".into();
        verdict["checks"][0]["detail"] = "a read went back in time".into();
    });
    output_of(folder.path(), "compare a1 b1 --out page.html");
    let page = fs::read_to_string(folder.path().join("page.html")).unwrap();
    assert!(page.split_once("aria-label=\"Findings\"").unwrap().0.contains("a read went back in time"));
}

#[test]
fn a_comparison_shows_each_fault_and_no_median_over_unlike_ones() {
    let folder = two_sides(false);
    for run in ["a1", "a2"] {
        changed(&folder.path().join(run), "timeline.json", |timeline| {
            let fault = |name: &str| {
                let mut fault = timeline["faults"][0].clone();
                fault["recovery"]["planned_fault"] = name.into();
                fault["recovery"]["time_without_write"] = 1_000_000_000.into();
                fault
            };
            timeline["faults"] = vec![fault("the first fault"), fault("the second fault")].into();
        });
    }
    assert!(output_of(folder.path(), "compare a1 a2 --json --out page.html").contains("time to first write"));
    let page = fs::read_to_string(folder.path().join("page.html")).unwrap();
    assert!(page.contains("the first fault") && page.contains("the second fault"));
    assert!(!page.contains(">time to first write</td>") && page.contains(">longest write gap</td>"));
}

#[test]
fn an_index_keeps_stores_apart_and_has_the_outage_of_the_page() {
    let folder = tempfile::tempdir().unwrap();
    for (name, store) in [("a", "etcd"), ("b", "etcd"), ("c", "redis"), ("d", "redis")] {
        let run = folder.path().join(name);
        copied(&run, "chaos-pass");
        changed(&run, "manifest.json", |manifest| {
            manifest["configuration"]["cluster"]["target"] = store.into()
        });
        changed(&run, "timeline.json", |timeline| {
            let recovery = &mut timeline["faults"][0]["recovery"];
            recovery["planned_fault"] = "kill".into();
            recovery["time_without_write"] = 4_660_000_000_u64.into();
        });
    }
    output_of(folder.path(), "index .");
    let page = fs::read_to_string(folder.path().join("index.html")).unwrap();
    for store in ["etcd", "redis"] {
        assert!(page.contains(&format!(">{store}</td><td class=\"number\">2</td>")), "a trend of {store}");
        assert!(page.contains(&format!("data-words=\"leader-kill {store} seed=42 ")), "a filter for {store}");
    }
    assert!(page.contains(">4.66 s<") && output_of(folder.path(), "render a --out -").contains(">4.66 s<"));
    assert!(page.contains(&format!("<h1>{}</h1>", folder.path().file_name().unwrap().display())));
}

#[test]
fn an_index_links_to_the_pages_that_it_finds() {
    let folder = tempfile::tempdir().unwrap();
    copied(&folder.path().join("runs/rates/1"), "load");
    for file in ["sweep.json", "results.html", "1/comparison.html"] {
        fs::write(folder.path().join("runs/rates").join(file), "").unwrap();
    }
    output_of(folder.path(), "index runs");
    let page = fs::read_to_string(folder.path().join("runs/index.html")).unwrap();
    for (path, kind) in [("rates/results.html", "Sweep"), ("rates/1/comparison.html", "Comparison")] {
        let row =
            format!("href=\"./{path}\" rel=\"noreferrer\">{path}</a></td><td class=\"text\">{kind}</td>");
        assert!(page.contains(&row), "{path}");
    }
}

#[test]
fn an_index_has_the_store_and_the_result_of_any_page() {
    use reports::document::{Document, Headline, Tone};

    let folder = two_sides(false);
    let mut gate = Document::new("gate", Headline::new(Tone::Bad, "Worse", "it is slower"));
    gate.store = Some("<a> & b".to_owned());
    let comparison = Document::new("c vs. d", Headline::new(Tone::Good, "Improved", "it is faster"));
    for (file, text) in
        [("gate.json", String::new()), ("results.html", gate.page()), ("comparison.html", comparison.page())]
    {
        fs::write(folder.path().join(file), text).unwrap();
    }
    output_of(folder.path(), "index .");
    let page = fs::read_to_string(folder.path().join("index.html")).unwrap();
    for (subject, badge, word) in
        [(">&lt;a&gt; &amp; b<", "badge bad", " Worse<"), (">c vs. d<", "badge good", " Improved<")]
    {
        let row = page.split("</tr>").find(|row| row.contains(subject)).expect(subject);
        assert!(row.contains(badge) && row.contains(word), "{row}");
    }
}

#[test]
fn an_index_finds_a_comparison_by_any_name_and_no_other_page() {
    let folder = two_sides(false);
    let read = |file: &str| fs::read_to_string(folder.path().join(file)).unwrap();
    fs::write(folder.path().join("mine.html"), "<main>comparison</main>").unwrap();
    for command in [
        "compare a1 b1 --out two.html",
        "compare a1 a2 b1 --out all.html",
        "render a1 --out one.html",
        "index .",
    ] {
        output_of(folder.path(), command);
    }
    let index = read("index.html");
    for (file, is_listed) in
        [("two.html", true), ("all.html", true), ("one.html", false), ("mine.html", false)]
    {
        assert_eq!(index.contains(&format!("href=\"./{file}\"")), is_listed, "{file}");
    }
    assert!(read("two.html").contains("<nav><a href=\"./index.html\">"));
}

#[test]
fn a_page_leads_back_to_the_pages_that_exist() {
    let folder = tempfile::tempdir().unwrap();
    let runs = folder.path().join("runs");
    copied(&runs.join("rates/1"), "load");
    let links_after = |command: &str| {
        output_of(folder.path(), command);
        let page = fs::read_to_string(runs.join("rates/1/report.html")).unwrap();
        let links = page.split_once("<nav>").and_then(|(_, rest)| rest.split_once("</nav>"));
        let urls = links.unwrap_or_default().0.split('"').skip(1).step_by(2);
        Vec::from_iter(urls).join(" ")
    };
    fs::write(runs.join("rates/sweep.json"), "").unwrap();
    fs::write(runs.join("index.html"), "<title>Runs: not ours</title>").unwrap();
    assert_eq!(links_after("render runs/rates/1"), "");
    assert_eq!(links_after("index runs"), "./../../index.html");
    fs::write(runs.join("rates/results.html"), "<main>not ours</main>").unwrap();
    for command in ["index runs", "render runs/rates/1"] {
        assert_eq!(links_after(command), "./../../index.html ./../results.html");
    }
    assert_eq!(fs::read_to_string(runs.join("rates/results.html")).unwrap(), "<main>not ours</main>");
    fs::remove_file(runs.join("rates/results.html")).unwrap();
    assert_eq!(links_after("index runs"), "./../../index.html");
}

#[test]
fn benchmarks_have_an_index_before_the_first_run() {
    let folder = tempfile::tempdir().unwrap();
    let estimates =
        r#"{"mean":{"confidence_interval":{"lower_bound":4.8,"upper_bound":4.9},"point_estimate":4.86}}"#;
    for (file, text) in [("decode/new/estimates.json", estimates), ("report/index.html", "")] {
        let path = folder.path().join("target/criterion").join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    output_of(folder.path(), "index");
    let page = fs::read_to_string(folder.path().join("target/runs/index.html")).unwrap();
    for part in [">4.86 ns<", ">4.80 ns to 4.90 ns<", "href=\"./../criterion/report/index.html\""] {
        assert!(page.contains(part), "{part}");
    }
    assert_eq!(reports_in(folder.path(), &["index", "mistyped"]).status.code(), Some(2));
}
