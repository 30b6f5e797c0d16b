//! The site that `reports index --site` writes.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Output;

use tempfile::TempDir;

use crate::several::{copied, reports_in};

const SITE: [&str; 3] = [".nojekyll", "index.html", "site.json"];
const ONE: &str = "runs/one/index.html";
const NESTED: &str = "runs/suite/kill it/1/index.html";

/// Two runs, one of them in a suite, and a directory that cannot be read.
fn recorded_runs() -> TempDir {
    let here = tempfile::tempdir().unwrap();
    copied(&here.path().join("recorded/one"), "load");
    copied(&here.path().join("recorded/suite/kill it/1"), "chaos-violation");
    let newer = here.path().join("recorded/newer");
    fs::create_dir(&newer).unwrap();
    fs::write(newer.join("manifest.json"), r#"{"schema": 99}"#).unwrap();
    here
}

fn write_site(here: &TempDir) -> Output {
    // An absolute path, which must not get into the pages.
    let runs = here.path().join("recorded");
    let arguments = ["index", runs.to_str().unwrap(), "--site", "site", "--criterion", "none"];
    reports_in(here.path(), &arguments)
}

/// All files of the site.
fn files(here: &TempDir) -> BTreeSet<String> {
    let root = here.path().join("site");
    let (mut found, mut folders) = (BTreeSet::new(), vec![root.clone()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                found.insert(path.strip_prefix(&root).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    found
}

fn expected(pages: &[&str]) -> BTreeSet<String> {
    SITE.iter().chain(pages).map(|file| (*file).to_owned()).collect()
}

/// The links to other pages.
fn links(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let links = text.split("<a href=\"").skip(1);
    let links = links.map(|rest| rest.split('"').next().unwrap().replace("%20", " "));
    links.filter(|link| !link.starts_with('#')).collect()
}

#[test]
fn a_site_has_the_reports_of_all_runs_and_nothing_else() {
    let here = recorded_runs();
    let output = write_site(&here);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8(output.stdout).unwrap(), "site/index.html\n");
    assert_eq!(files(&here), expected(&[ONE, NESTED]));

    let site = here.path().join("site");
    assert_eq!(links(&site.join("index.html")).len(), 2);
    for file in ["index.html", ONE, NESTED] {
        let page = site.join(file);
        for link in links(&page) {
            let target = page.parent().unwrap().join(&link);
            assert!(link.starts_with('.') && target.is_file(), "{file} links to {link}");
        }
        let text = fs::read_to_string(&page).unwrap();
        assert!(!text.contains(here.path().to_str().unwrap()), "{file} names a folder");
        assert!(!text.contains("in history.jsonl"), "{file} refers to a file that is not on the site");
    }
    assert_eq!(links(&site.join(NESTED)), ["../../../../index.html"]);
    let index = fs::read_to_string(site.join("index.html")).unwrap();
    assert!(index.contains("1 item could not be read"));
}

#[test]
fn a_site_is_brought_up_to_date() {
    let here = recorded_runs();
    assert!(write_site(&here).status.success());
    fs::remove_dir_all(here.path().join("recorded/suite")).unwrap();
    copied(&here.path().join("recorded/two"), "chaos-pass");
    // As if the first call had been killed.
    fs::write(here.path().join("site/.index.html.7.tmp"), "half").unwrap();
    let output = write_site(&here);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(files(&here), expected(&[ONE, "runs/two/index.html"]));
    assert!(!here.path().join("site/runs/suite").exists());
}

#[test]
fn a_checkout_for_github_pages_is_left_as_it_is() {
    let here = recorded_runs();
    let site = here.path().join("site");
    let others = [".git/HEAD", "CNAME"];
    fs::create_dir_all(site.join(".git")).unwrap();
    for file in others {
        fs::write(site.join(file), file).unwrap();
    }
    for _ in 0..2 {
        let output = write_site(&here);
        assert!(output.status.success(), "{output:?}");
        for file in others {
            assert_eq!(fs::read_to_string(site.join(file)).unwrap(), file);
        }
    }
    // Only the top level is a checkout.
    fs::write(site.join("runs/CNAME"), "mine").unwrap();
    assert_eq!(write_site(&here).status.code(), Some(2));
}

#[test]
fn a_folder_with_other_files_is_refused() {
    let here = recorded_runs();
    let refused = || {
        let before = files(&here);
        let output = write_site(&here);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(message.contains("site/notes.txt is not from"), "{message}");
        assert_eq!(files(&here), before);
    };
    let notes = here.path().join("site/notes.txt");
    fs::create_dir(here.path().join("site")).unwrap();
    fs::write(&notes, "mine").unwrap();
    refused();
    fs::remove_file(&notes).unwrap();
    assert!(write_site(&here).status.success());
    fs::write(&notes, "mine").unwrap();
    fs::remove_dir_all(here.path().join("recorded/suite")).unwrap();
    refused();
}
