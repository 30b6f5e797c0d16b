//! The commands of the README and the tutorial print what those show.

use crate::runs::{Scratch, printed};

const TUTORIAL: &str = include_str!("../docs/first-hour.md");

/// The commands in blocks marked `console`, each with the lines of its output.
fn transcripts() -> Vec<(&'static str, Vec<&'static str>)> {
    let blocks = TUTORIAL.split("```console\n").skip(1);
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "```"));
    let mut transcripts: Vec<(_, Vec<_>)> = Vec::new();
    for line in lines.filter(|line| *line != "…") {
        match line.strip_prefix("$ ") {
            Some(command) => transcripts.push((command, Vec::new())),
            None => transcripts.last_mut().unwrap().1.push(line),
        }
    }
    transcripts
}

#[test]
fn the_commands_of_the_first_hour_print_what_it_shows() {
    let (scratch, transcripts) = (Scratch::new(), transcripts());
    assert!(transcripts.len() >= 4);
    for (line, shown) in transcripts {
        let (variables, arguments) = line.split_once("chaos ").unwrap();
        let mut command = scratch.command(arguments);
        command.envs(variables.split_whitespace().filter_map(|variable| variable.split_once('=')));
        let printed = printed(&command.output().unwrap(), i32::from(shown[0].starts_with("VIOLATION")));
        let printed_form = testkit::form_of(&printed);
        for shown in shown {
            assert!(printed_form.contains(&testkit::form_of(shown)), "{line}: no `{shown}` in\n{printed}");
        }
    }
}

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
