//! `chaos new`.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use clap::Args;
use clap::builder::PossibleValuesParser;

use super::{EXIT_FAILED, print_stdout, usage_error};
use crate::scenario::{INCLUDED, Included, Scenario};

#[derive(Debug, Args)]
pub(super) struct NewArgs {
    /// Name of the new scenario. Its file is NAME.yaml in the current directory.
    #[arg(value_parser = parse_name)]
    name: String,

    /// Built-in scenario to start from.
    #[arg(long, value_name = "SCENARIO", default_value = "leader-kill", value_parser = built_in_names())]
    from: String,
}

fn parse_name(text: &str) -> Result<String, String> {
    if Scenario::is_valid_name(text) {
        Ok(text.to_owned())
    } else {
        Err(format!("allowed: {}", Scenario::NAME_RULE))
    }
}

fn built_in_names() -> PossibleValuesParser {
    PossibleValuesParser::new(INCLUDED.iter().map(|one| one.name))
}

pub(super) fn main(arguments: &NewArgs) -> ExitCode {
    let NewArgs { name, from } = arguments;
    let original = Included::find(from).expect("the command line accepts no other names");
    let file = format!("{name}.yaml");
    match create(Path::new(&file), &renamed(original, name)) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            return usage_error(format!("error: {file} already exists; choose another name"));
        }
        Err(error) => {
            eprintln!("error: cannot write {file}: {error}");
            return ExitCode::from(EXIT_FAILED);
        }
    }
    let command = [super::program(), "run".to_owned(), file.clone()];
    let command = reports::shell_command(&command);
    // The file exists, whether or not anybody reads this.
    let _ = print_stdout(format!(
        "wrote {file}, a copy of the built-in scenario {from}\nrun it with: {command}\n"
    ));
    ExitCode::SUCCESS
}

/// The text of a built-in scenario, with another name.
fn renamed(original: &Included, name: &str) -> String {
    let mut scenario = original.load(None).expect("a test parses all built-in scenarios");
    scenario.name = name.to_owned().into();
    // The YAML writer quotes a name such as `null`.
    let yaml = scenario.to_yaml();
    let new_line = yaml.lines().next().unwrap_or_default();
    let old_line = format!("name: {}", original.name);
    let lines = original.text.lines();
    let lines = lines.map(|line| if line == old_line { new_line } else { line });
    lines.map(|line| format!("{line}\n")).collect()
}

/// Writes a new file, but never over an existing one.
fn create(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(text.as_bytes()).inspect_err(|_| {
        // Half a file would block the next attempt.
        let _ = fs::remove_file(path);
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn only_the_name_changes() {
        for original in INCLUDED {
            for name in ["my-first", "007", "null"] {
                let text = renamed(original, name);
                let mut expected = original.load(None).unwrap();
                expected.name = name.to_owned().into();
                assert_eq!(Scenario::parse("new.yaml", &text).unwrap(), expected, "{text}");
                let pairs = text.lines().zip(original.text.lines());
                let changed: Vec<&str> = pairs
                    .filter(|(new, old)| new != old)
                    .map(|(new, _)| new)
                    .collect();
                assert!(
                    changed.len() == 1 && changed[0].starts_with("name: "),
                    "{changed:?}"
                );
            }
        }
    }

    #[test]
    fn a_name_consists_of_lower_case_letters_digits_and_hyphens() {
        assert_eq!(parse_name("my-first-1").as_deref(), Ok("my-first-1"));
        for name in ["", "My-First", "my first", "../first", "first.yaml"] {
            let error = parse_name(name).unwrap_err();
            assert_eq!(error, "allowed: lower-case letters, digits and hyphens");
        }
    }
}
