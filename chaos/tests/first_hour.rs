//! The first command of the README prints what it shows.

use crate::runs::Scratch;

/// `.ci/readme` writes that output, from a run on real processes.
#[test]
fn the_first_command_of_the_readme_prints_what_it_shows() {
    let readme = include_str!("../../README.md");
    let shown = readme.split_once("```text\n").unwrap().1.split_once("```").unwrap().0;
    let printed = Scratch::new().says("run leader-kill --engine sim --seed 1", 0);
    // It reads thousands of writes back, and does not count that as load.
    let number_before = |words| -> u32 {
        let (before, _) = printed.split_once(words).expect(&printed);
        before.rsplit(' ').next().unwrap().replace(',', "").parse().unwrap()
    };
    assert!(number_before(" read back") >= 2000, "{printed}");
    assert!((380..450).contains(&number_before("/s ok")), "{printed}");
    let beginnings = |text: &str| {
        let lines = text
            .lines()
            .map(testkit::form_of)
            .filter(|line| line != "…" && !line.starts_with("most frequent error"));
        Vec::from_iter(lines.map(|line| line.split([':', ';']).next().unwrap().to_owned()))
    };
    let (shown, printed) = (beginnings(shown), beginnings(&printed));
    assert!(shown.len() > 4 && printed.starts_with(&shown), "{shown:?}\n{printed:?}");
}
