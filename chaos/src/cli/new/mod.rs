//! `chaos new`.

mod store;

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use clap::Args;
use clap::builder::PossibleValuesParser;
use edges::say;
use hunt::selection::built_in_named;
use scenario::{Included, Scenario};

use super::{EXIT_FAILED, usage_error};
use store::{ClientKind, Draft};

#[derive(Debug, Args)]
pub(super) struct NewArgs {
    /// Name of the new scenario. Its file is NAME.yaml in the current directory.
    #[arg(value_parser = parse_name, required_unless_present_any = ["store", "store_from", "client", "grpc"], conflicts_with_all = STORE_OPTIONS)]
    name: Option<String>,

    /// Built-in scenario to start from: any that `chaos list` shows.
    #[arg(long, value_name = "SCENARIO", default_value = "leader-kill", value_parser = built_in_named)]
    #[arg(conflicts_with_all = STORE_OPTIONS)]
    from: &'static Included,

    /// Write a store file instead, NAME.yaml, with comments.
    #[arg(long, value_name = "NAME", value_parser = parse_name, help_heading = "Store file")]
    store: Option<String>,

    /// Client of that store [default: http]. A program goes to the directory NAME-client.
    #[arg(long, value_name = "KIND", requires = "store", conflicts_with_all = ["name", "store_from"])]
    #[arg(help_heading = "Store file")]
    client: Option<ClientKind>,

    /// Guess a gRPC client for that store, from a .proto file or from a running node with reflection.
    #[arg(long, value_name = "FILE|HOST:PORT", requires = "store", conflicts_with_all = ["name", "store_from", "client"])]
    #[arg(help_heading = "Store file")]
    grpc: Option<String>,

    /// Copy the file of a built-in store. Without --store, its name is my-STORE.
    #[arg(long, value_name = "STORE", value_parser = PossibleValuesParser::new(stores::builtin::names()))]
    #[arg(help_heading = "Store file")]
    store_from: Option<String>,
}

const STORE_OPTIONS: [&str; 2] = ["store", "store_from"];

fn parse_name(text: &str) -> Result<String, String> {
    if Scenario::is_valid_name(text) {
        Ok(text.to_owned())
    } else {
        Err(format!("allowed: {}", Scenario::NAME_RULE))
    }
}

pub(super) fn main(arguments: &NewArgs) -> ExitCode {
    let command = |verb: &str, file: &str| {
        record::format::command(&[hunt::program::name(), verb.to_owned(), file.to_owned()])
    };
    let Draft { files, build } = match (&arguments.name, &arguments.store, &arguments.store_from) {
        (Some(name), ..) => {
            let (original, file) = (arguments.from, format!("{name}.yaml"));
            let from = original.name;
            let run = command("run", &file);
            let done = format!("wrote {file}, a copy of the built-in scenario {from}\nrun it with: {run}\n");
            return write_all(&[(file, renamed(original, name))], &done);
        }
        (None, name, Some(original)) => {
            store::copy(original, &name.clone().unwrap_or_else(|| format!("my-{original}")))
        }
        (None, Some(name), None) => match &arguments.grpc {
            None => store::blank(name, arguments.client.unwrap_or_default()),
            Some(source) => match store::with_grpc(name, source) {
                Ok(draft) => draft,
                Err(error) => return usage_error(format!("error: --grpc {source}: {error}")),
            },
        },
        (None, None, None) => unreachable!("the command line demands one of them"),
    };
    let paths: Vec<&str> = files.iter().map(|(path, _)| path.as_str()).collect();
    let build = build.map(|build| format!("build the client with: {build}\n"));
    let done = format!(
        "wrote {}\n{}adapt it to your store, and try it with: {}\n",
        paths.join(", "),
        build.unwrap_or_default(),
        command("doctor", paths[0])
    );
    write_all(&files, &done)
}

/// Writes files, given by path and content, unless any of them exists. Then prints `done`.
fn write_all(files: &[(String, String)], done: &str) -> ExitCode {
    if let Some((file, _)) = files.iter().find(|(file, _)| fs::symlink_metadata(file).is_ok()) {
        return usage_error(format!("error: {file} already exists; choose another name"));
    }
    for (file, text) in files {
        if let Err(error) = create(Path::new(file), text) {
            say!("error: cannot write {file}: {error}");
            return ExitCode::from(EXIT_FAILED);
        }
    }
    // Not wrapped: its lines end with commands to copy.
    edges::streams::print(done);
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
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let mut file = File::create_new(path)?;
    file.write_all(text.as_bytes()).inspect_err(|_| {
        // Half a file would block the next attempt.
        let _ = fs::remove_file(path);
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_name_changes() {
        for original in hunt::selection::built_in() {
            for name in ["my-first", "007", "null"] {
                let text = renamed(original, name);
                let mut expected = original.load(None).unwrap();
                expected.name = name.to_owned().into();
                let copy =
                    Scenario::parse_with("new.yaml".as_ref(), &text, scenario::Overrides::without_run());
                assert_eq!(copy.unwrap(), expected, "{text}");
                let pairs = text.lines().zip(original.text.lines());
                let changed: Vec<&str> = pairs.filter(|(new, old)| new != old).map(|(new, _)| new).collect();
                assert!(changed.len() == 1 && changed[0].starts_with("name: "), "{changed:?}");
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
