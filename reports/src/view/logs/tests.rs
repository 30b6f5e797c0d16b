use super::selection::LINES_MAX;
use super::*;
use crate::detail::Detail;
use crate::view::course::tests::{SECOND, lost_write};

/// A run folder in which n1 has printed 100 different lines in each of 90 seconds.
fn folder_in(root: &Path) -> (RunFolder, LogTimes) {
    folder_with(root, |number| format!("<b>term {number}.\n"))
}

fn folder_with(root: &Path, line: impl Fn(u64) -> String) -> (RunFolder, LogTimes) {
    let folder = RunFolder::create(root).unwrap();
    let (mut log, mut growth) = (String::new(), LogGrowth::default());
    for number in 0..9000 {
        log += &line(number);
        growth.lengths.push((log.len() as u64, number * SECOND / 100));
    }
    fs::create_dir_all(folder.node_dir("n1")).unwrap();
    fs::write(root.join(path_of("n1")), log).unwrap();
    let nodes = [("n1".to_owned(), growth)].into();
    (folder, LogTimes { nodes })
}

#[test]
fn the_page_begins_with_the_lines_around_the_proof_and_a_site_has_none() {
    let (root, run) = (tempfile::tempdir().unwrap(), lost_write());
    let (folder, times) = folder_in(root.path());
    times.write(&folder).unwrap();
    write_timed_logs(&folder).unwrap();
    assert!(fs::read_to_string(folder.file("logs/n1.txt")).unwrap().contains(" 20.000 s  <b>term 2000.\n"));
    let judged = JudgedRun::read(&folder, &run);
    let page = judged.page(&Detail::default());
    let order =
        ["href=\"./logs/n1.txt\"", "href=\"./nodes/n1/log\"", "term 1900.", "term 2300.", "What this means"];
    assert!(order.map(|text| page.find(text).expect(text)).is_sorted());
    assert_eq!(page.matches("&lt;b&gt;term").count(), LINES_MAX);
    assert!(page.contains("lines left out") && !page.contains("term 8700."));
    let in_site = judged.page_document(&Detail::default(), crate::html::RecordFiles::Unpublished).page();
    assert!(!in_site.contains("term 1900."));
}

#[test]
fn a_log_without_times_shows_its_end_and_a_link_is_not_followed() {
    let (root, run) = (tempfile::tempdir().unwrap(), lost_write());
    let (folder, _) = folder_in(root.path());
    fs::create_dir(folder.node_dir("n2")).unwrap();
    std::os::unix::fs::symlink("../n1/log", root.path().join(path_of("n2"))).unwrap();
    let page = JudgedRun::read(&folder, &run).page(&Detail::default());
    assert!(page.contains("No times were recorded for n1,"));
    assert_eq!(page.matches("term 8999.").count(), 1);
}

#[test]
fn a_page_outside_the_run_folder_has_no_dead_links() {
    let (root, run) = (tempfile::tempdir().unwrap(), lost_write());
    let (folder, _) = folder_in(&root.path().join("run"));
    let page = |place: Option<&Path>| {
        JudgedRun::read(&folder, &run).placed_at(place, &folder).page(&Detail::default())
    };
    for (place, link) in
        [("a.html", "./run/nodes"), ("b/c/a.html", "./../../run/nodes"), ("run/a.html", "./nodes")]
    {
        assert!(page(Some(&root.path().join(place))).contains(&format!("href=\"{link}/n1/log\"")), "{place}");
    }
    assert!(page(None).contains("<code>nodes/n1/log</code> in the run folder"));
}

#[test]
fn a_repeated_line_stands_once_and_displaces_no_other() {
    let (root, run) = (tempfile::tempdir().unwrap(), lost_write());
    let (folder, times) = folder_with(root.path(), |number| match number {
        1550 => "lost the lease\n".to_owned(),
        1600..1603 => "disk 1 is slow\n".to_owned(),
        _ => format!("apply took {number}ms of 100ms\n"),
    });
    times.write(&folder).unwrap();
    let page = JudgedRun::read(&folder, &run).page(&Detail::default());
    assert_eq!(page.matches("<samp>").count(), 3);
    for part in [
        "lost the lease",
        "disk 1 is slow",
        ">3 times, 16.000 s to 16.020 s<",
        "apply took <mark>1900ms</mark> of 100ms",
        ">897 times, 15.000 s to 24.000 s; the marked parts differ<",
    ] {
        assert!(page.contains(part), "{part}");
    }
    assert!(!page.contains("lines left out"));
}
