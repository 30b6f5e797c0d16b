//! Generates `docs/explain.md` from the texts in `docs/explain.yaml`, and from what the program prints for their examples.
//! `UPDATE_GOLDEN=1` rewrites the page.

use std::collections::HashMap;
use std::fs;
use std::process::Command;

use record::{CheckName, Ending, Outcome};
use serde::Deserialize;
use server::mutants::Mutant;

use crate::records::Unpacked;
use crate::runs::{Scratch, chaos, text};

const DOCS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs");
const COLUMNS: usize = 140;
/// How many seeds an example with a planted bug may try.
const SEEDS_MAX: u64 = 20;
/// No store and no planted bug has failed these yet.
const WITHOUT_EXAMPLE: [&str; 2] = ["elections_end", "message_storm"];

const HEAD: &str = "# Every check

This page says what each verdict and each check means, shows a failure, and says what to do. `chaos explain NAME` prints one of its sections.
Each check's section begins with the property that the check verifies. `RUN` stands for a run folder, or `latest`.

Each example is what `chaos` prints for a recorded run, or for a [planted bug](../../.github/CONTRIBUTING.md#planted-bugs) in the simulator.
If no such run fails a check, a record was altered, and the example says so.

<!-- Generated from explain.yaml: edit that, and run `UPDATE_GOLDEN=1 cargo test -p chaos explain::`. -->
";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    heading: String,
    sections: Vec<Section>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Section {
    name: String,
    meaning: String,
    example: Option<Example>,
    advice: Vec<String>,
    #[serde(default)]
    limits: Vec<String>,
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum Example {
    Recorded {
        about: String,
        record: String,
        alter: Option<Replacement>,
        truncate: Option<String>,
    },
    /// `scenario` is the name of a built-in one, or a text in braces.
    Planted {
        bug: String,
        scenario: String,
        #[serde(default)]
        flags: String,
        seed: u64,
    },
    Simulated {
        about: String,
        simulated: String,
    },
    OnProcesses {
        about: String,
        process: String,
    },
}

/// Replaces the first occurrence of a text in a file of a record.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Replacement {
    file: String,
    from: String,
    to: String,
}

/// All that a command prints on standard output. A verdict that is no pass has to point to its explanation.
fn verdict(command: &mut Command) -> String {
    let printed = text(&command.output().unwrap().stdout);
    assert!(printed.starts_with("PASS") || printed.contains("chaos explain "), "{command:?}: {printed}");
    printed
}

/// The line of a verdict that a section is about: its headline, or a check that has not passed.
fn line_about(name: &str, verdict: &str) -> Option<String> {
    let headline = format!("{}  ", name.to_uppercase().replace('-', " "));
    if verdict.starts_with(&headline) {
        return verdict.lines().next().map(str::to_owned);
    }
    let is_about = |words: &Vec<&str>| match &words[..] {
        [status, ..]
            if !["violation", "liveness", "inconclusive", "allowed"].contains(&&*status.to_lowercase()) =>
        {
            false
        }
        [_, "online:", .., last] if name != "online" => *last == name,
        [_, check, ..] => check.trim_end_matches(':') == name,
        _ => false,
    };
    let verdict = verdict.replace("liveness violation ", "liveness ");
    // The list of all checks is the last part that names them.
    let lines = verdict.lines().rev().map(|line| Vec::from_iter(line.split_whitespace()));
    let words = lines.into_iter().find(is_about)?;
    Some(format!("{}  {}: {}", words[0].to_uppercase(), words[1].trim_end_matches(':'), words[2..].join(" ")))
}

/// The verdict of each unaltered record, since several examples have the same one.
type Judged = HashMap<String, String>;

impl Example {
    /// What has happened, and the line that the program prints about it.
    fn shown(&self, name: &str, judged: &mut Judged) -> (String, String) {
        let run = |scenario: &str, flags: &[&str]| {
            let scratch = Scratch::new();
            let mut command = chaos(&["run", &scratch.write(scenario), "--verbose", "--seed", "1"]);
            verdict(command.args(flags).current_dir(&scratch.folder))
        };
        let (about, printed) = match self {
            Example::Recorded { about, record, alter: None, truncate: None } => {
                let judge = || verdict(&mut Unpacked::of(record).check());
                (about, judged.entry(record.clone()).or_insert_with(judge).clone())
            }
            Example::Recorded { about, record, alter, truncate } => {
                let run = Unpacked::of(record);
                if let Some(Replacement { file, from, to }) = alter {
                    run.edit(file, |text| text.replacen(from, to, 1));
                }
                if let Some(file) = truncate {
                    run.edit(file, |text| text[..text.len() / 2].to_owned());
                }
                (about, verdict(&mut run.check()))
            }
            Example::Planted { bug, scenario, flags, seed } => {
                return planted(name, bug, scenario, flags, *seed);
            }
            Example::Simulated { about, simulated } => (about, run(simulated, &["--engine", "sim"])),
            Example::OnProcesses { about, process } => (about, run(process, &[])),
        };
        let line = line_about(name, &printed)
            .unwrap_or_else(|| panic!("the example of {name} shows no failure:\n{printed}"));
        (about.clone(), line)
    }
}

fn planted(name: &str, bug: &str, scenario: &str, flags: &str, first_seed: u64) -> (String, String) {
    let fails = |seed: u64| {
        let scratch = Scratch::new();
        let file = if scenario.starts_with('{') { scratch.write(scenario) } else { scenario.to_owned() };
        let mut command =
            scratch.command(format!("run --engine sim --verbose --seed {seed} {flags}").trim_end());
        let line = line_about(name, &verdict(command.arg(file).env("WHITEWATER_MUTANT", bug)))?;
        Some(line).filter(|line| !line.starts_with("INCONCLUSIVE"))
    };
    let line = (first_seed..first_seed + SEEDS_MAX).find_map(fails);
    let description = Mutant::named(bug).unwrap().description();
    (
        format!("The reference store ran with the planted bug {bug}. {description}."),
        line.unwrap_or_else(|| panic!("{bug} does not fail {name} in {scenario}; name another seed or bug")),
    )
}

/// A text in lines that fit, of which all but the first begin with `indent`.
fn wrapped(text: &str, indent: &str) -> String {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let line = lines.last_mut().unwrap();
        if line.is_empty() {
            *line += word;
        } else if line.chars().count() + word.chars().count() < COLUMNS {
            *line += &format!(" {word}");
        } else {
            lines.push(format!("{indent}{word}"));
        }
    }
    lines.join("\n") + "\n"
}

/// A list with its title, or nothing if it has no items.
fn list(title: &str, items: &[String]) -> String {
    if items.is_empty() {
        return String::new();
    }
    let items = items.iter().map(|item| wrapped(&format!("* {item}"), "  "));
    format!("\n**{title}**\n\n{}", String::from_iter(items))
}

impl Section {
    /// The sentence that pages show too.
    fn summary(&self) -> String {
        let mut outcomes = [
            Outcome::Pass,
            Outcome::Violation,
            Outcome::Liveness,
            Outcome::Inconclusive,
            Outcome::Error,
            Outcome::Interrupted,
        ]
        .into_iter()
        .map(|outcome| (Ending::of_outcome(outcome, true, "").kind, outcome.exit_code()));
        match outcomes.find(|(kind, _)| kind.word().to_lowercase().replace(' ', "-") == self.name) {
            Some((kind, code)) => format!("{} The exit code is {code}.", kind.meaning()),
            None => CheckName::parse(&self.name).unwrap().property().to_owned(),
        }
    }

    fn markdown(&self, judged: &mut Judged) -> String {
        assert_eq!(self.example.is_none(), WITHOUT_EXAMPLE.contains(&&*self.name), "{}", self.name);
        let example = match self.example.as_ref().map(|example| example.shown(&self.name, judged)) {
            Some((about, line)) => {
                format!(
                    "{}\n```\n{}```\n",
                    wrapped(&format!("**Example.** {about}"), ""),
                    wrapped(&line, "  ")
                )
            }
            None => {
                "**Example.** No run of a store or of a planted bug is known to have failed this check.\n"
                    .to_owned()
            }
        };
        format!(
            "\n### {}\n\n{}\n{}\n{example}{}{}",
            self.name,
            wrapped(&self.summary(), ""),
            wrapped(&self.meaning, ""),
            list("What to do", &self.advice),
            list("Limits", &self.limits)
        )
    }
}

#[test]
fn the_page_shows_what_the_program_prints_for_each_example() {
    let groups: Vec<Group> =
        serde_yaml::from_slice(&fs::read(format!("{DOCS}/explain.yaml")).unwrap()).unwrap();
    let (mut page, mut judged) = (HEAD.to_owned(), Judged::new());
    for group in groups {
        page += &format!("\n## {}\n", group.heading);
        page.extend(group.sections.iter().map(|section| section.markdown(&mut judged)));
    }
    testkit::golden(format!("{DOCS}/explain.md"), &page);
}
