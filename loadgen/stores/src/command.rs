//! `target: { command: […] }`: any program that implements `KeyValueService`.
//!
//! This target is short for a store file with one port, the client and the observer `raft`, and the network of the machine.
//! `chaos/docs/store-reference.md` says what the program has to do.

use std::path::Path;
use std::sync::Arc;

use hosts::process::why_not_runnable;
use serde_json::json;
use storefile::{FileError, StoreFile};

use crate::declared;
use crate::store::{NodeOptions, Placeholder, StoreError, StoreInfo, StoreKind};
use crate::target::Installed;

/// What is known of such a program before anything is started.
pub const INFO: StoreInfo = StoreInfo::new("command", |_, installed, options| configure(installed, options));

fn configure(installed: Installed, mut options: NodeOptions) -> Result<Arc<dyn StoreKind>, StoreError> {
    // Additional arguments may have placeholders too.
    options.command.append(&mut options.arguments);
    let name = options.command.first().cloned().unwrap_or_default();
    // `{peers}` has addresses for one node only. They work for callers that the router cannot find, such as containers.
    let shares_addresses = options.command.iter().any(|word| Placeholder::Members.is_in(word));
    let file = file(&options.command)
        .map_err(|error| StoreError::NotInstalled { name: name.clone(), advice: error.to_string() })?;
    declared::store_kind(file, installed, options, shares_addresses).map_err(|error| match error {
        StoreError::NotInstalled { .. } => {
            let obstacle = why_not_runnable(name.as_ref(), std::env::var_os("PATH").as_deref());
            let advice = obstacle.unwrap_or_else(|| {
                "build or install it, or correct `command` in the scenario; relative paths start at the working directory"
                    .to_owned()
            });
            StoreError::NotInstalled { name, advice }
        }
        StoreError::Setting(_) => error,
    })
}

/// The store file of a command, as if it lay in the working directory.
fn file(command: &[String]) -> Result<&'static StoreFile, FileError> {
    let program = command.iter().take(1).map(|program| literal(program));
    let arguments = command.iter().skip(1).map(|argument| translated(argument));
    let words: Vec<String> = program.chain(arguments).chain(["{arguments}".to_owned()]).collect();
    let address = "{id}={api.advertised}";
    let definition = json!({
        "name": "command",
        "ports": ["api"],
        "settings": { "brace": "{", "dollar": "$", "backslash": "\\" },
        "lists": { "peers": { "each": address, "of": "others" }, "members": { "each": address } },
        "node": { "command": words, "directory": ".", "creates_data": true, "network": "host", "starts_within": "20s", "stop_code": 0 },
        "client": { "builtin": "raft" },
        "observer": "raft",
    });
    StoreFile::parse(Path::new("command"), &definition.to_string())
}

/// An argument with the placeholders of a store file.
fn translated(argument: &str) -> String {
    // No argument has a NUL.
    let marked = Placeholder::fill(argument, |placeholder| match placeholder {
        Placeholder::Port => "\0{api.port}\0".to_owned(),
        same => format!("\0{same}\0"),
    });
    let pieces = marked.split('\0').zip([true, false].into_iter().cycle());
    pieces.map(|(piece, is_text)| if is_text { literal(piece) } else { piece.to_owned() }).collect()
}

/// Escapes a text so that it stays literal. In a store file, more names are placeholders, and these characters decide where one begins.
fn literal(text: &str) -> String {
    text.replace('{', "{with.brace}").replace('$', "{with.dollar}").replace('\\', "{with.backslash}")
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;
    use crate::store::Settings;
    use crate::target::Plan;

    fn kind(command: &[&str], is_elsewhere: bool) -> Result<Arc<dyn StoreKind>, StoreError> {
        let options = NodeOptions {
            command: command.iter().map(ToString::to_string).collect(),
            is_elsewhere,
            ..NodeOptions::default()
        };
        INFO.kind(Installed::new(PathBuf::new(), None), options)
    }

    #[test]
    fn only_nodes_on_this_machine_need_their_program_here() {
        let error = kind(&["/no/such/store"], false).unwrap_err().to_string();
        assert!(error.contains("`/no/such/store`") && error.ends_with("working directory"), "{error}");
        kind(&["/no/such/store"], true).unwrap();
    }

    #[test]
    fn only_members_share_their_addresses() {
        let shares = |list| kind(&["sh", list], false).unwrap().shares_addresses();
        assert!(shares("{members}") && !shares("{peers}"));
    }

    #[test]
    fn additional_arguments_have_placeholders() {
        let options = NodeOptions {
            command: vec!["sh".to_owned()],
            arguments: vec!["--log={id}.log".to_owned()],
            ..NodeOptions::default()
        };
        let kind = INFO.kind(Installed::new(PathBuf::new(), None), options).unwrap();
        let process = kind.command(&Plan::new(Path::new("/run"), 2, &[7001, 7002]), 1);
        let last = process.get_args().last().unwrap().to_string_lossy();
        assert!(last.ends_with(r#","--log=n2.log"]"#), "{last}");
    }

    #[test]
    fn arguments_keep_their_meaning_in_the_store_file() {
        let text = r#"{"a":{b1}} {api.port} ${HOME} \{x.y} 'q'"#;
        let command =
            ["{id}", "{id}:{port}", "{data}", "{peers}", "{members}", r"${port}\{id}", text, "", "a\nb"];
        let file = file(&command.map(str::to_owned)).unwrap();
        let values =
            declared::placeholders(file, &Settings::new(), &Plan::new(Path::new("/run"), 2, &[7001, 7002]));
        let (own, other) = ("n1=127.0.0.1:7001", "n2=127.0.0.1:7002");
        let all = format!("{own},{other}");
        let expected = ["{id}", "n1:7001", "/run/n1/data", other, &all, r"$7001\n1", text, "", "a\nb"];
        assert_eq!(values.words(0, file.node.command.as_ref().unwrap()), expected);
    }
}
