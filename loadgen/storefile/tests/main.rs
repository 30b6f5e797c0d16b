//! Store files as their authors and their readers see them.

#![allow(clippy::unwrap_used)]

mod manual;

use std::path::{Path, PathBuf};

use storefile::model::Operation;
use storefile::{NodeValues, Placeholders, Settings, StoreFile};

/// Files for real stores, in the forms that people write.
fn files() -> Vec<PathBuf> {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files")).unwrap();
    files.map(|entry| entry.unwrap().path()).collect()
}

/// Three nodes; port P of node N is 10 N + P, and is advertised as 100 more.
fn cluster(file: &'static StoreFile) -> Placeholders {
    let node = |number: u16| {
        let ports: Vec<u16> = (0..file.ports.len() as u16).map(|port| 10 * number + port).collect();
        NodeValues {
            name: format!("n{number}"),
            folder: format!("/run/n{number}").into(),
            data: format!("/run/n{number}/data").into(),
            advertised: ports.iter().map(|port| format!("127.0.0.1:{}", port + 100)).collect(),
            ports,
            ..NodeValues::default()
        }
    };
    Placeholders {
        token: "t".to_owned(),
        nodes: (1..=3).map(node).collect(),
        ..Placeholders::without_nodes(file, &Settings::new())
    }
}

#[test]
fn files_for_real_stores_are_valid() {
    assert_eq!(files().len(), 5);
    for path in files() {
        let file = StoreFile::read(&path).unwrap_or_else(|error| panic!("{error}"));
        assert!(file.operations().starts_with(&[Operation::Read, Operation::Write]));
        let command = cluster(file).words(1, file.node.command.as_ref().unwrap());
        assert!(!command.concat().contains('{'), "{command:?}");
    }
}

#[test]
fn placeholders_have_their_values_and_scalars_keep_their_text() {
    let text = "name: a
ports: [api, db]
settings: { a: 1, b: no, c: 0600, d: 1.50, e: '{id}' }
lists:
  all: { each: '{id}={db.advertised}' }
  before: { of: earlier, each: '{number}', join: ' ' }
  peers: { of: others, arguments: [--peer, '{db}'] }
node: { command: [a, '{peers}', '{before}', 0600, no] }
setup: [a, 010, '{api}']
client: { command: [a] }
";
    let file = StoreFile::parse(Path::new("/here/a.yaml"), text).unwrap();
    let values = cluster(file);
    for (template, filled) in [
        ("{id} {number} {ordinal} {nodes} {majority} {token}", "n2 2 1 3 2 t"),
        ("{data} {folder} {here}", "/run/n2/data /run/n2 /here"),
        ("{host} {api} {db.port} {db.advertised.port}", "127.0.0.1 127.0.0.1:20 21 121"),
        ("{first.id} {first.db} {first.db.advertised}", "n1 127.0.0.1:11 127.0.0.1:111"),
        ("{all}", "n1=127.0.0.1:111,n2=127.0.0.1:121,n3=127.0.0.1:131"),
        ("{with.a} {with.b} {with.c} {with.d} {with.e}", "1 no 0600 1.50 {id}"),
    ] {
        assert_eq!(values.fill(1, template), filled);
    }
    let command = |node| values.words(node, file.node.command.as_ref().unwrap()).join("|");
    assert_eq!(command(0), "a|--peer|127.0.0.1:21|--peer|127.0.0.1:31||0600|no");
    assert_eq!(command(2), "a|--peer|127.0.0.1:11|--peer|127.0.0.1:21|1 2|0600|no");
    let setup = file.setup.as_ref().unwrap().command().unwrap();
    assert_eq!(values.words(0, setup), ["a", "010", "127.0.0.1:10"]);
    assert!(file.uses(|name| name == "db") && !file.advertises(), "no command has `{{all}}`");
}

#[test]
fn a_placeholder_is_used_also_through_a_list_of_the_first_node() {
    let text = "name: a\nports: [db]\nlists: { all: { each: '{db.advertised}' } }\n\
                node: { command: [a, '{db}', '{first.all}'] }\nclient: { command: [b] }\n";
    assert!(StoreFile::parse(Path::new("/a.yaml"), text).unwrap().advertises());
}
