//! Checks that the last tables of `chaos/docs/scenario-reference.md` say what the declarations say. `UPDATE_GOLDEN=1` rewrites them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use storefile::StoreFile;

use super::site::{Control, Site};
use crate::fault::tests::samples;
use crate::store::{Capability, Store};
use crate::testbed::Engine;
use crate::workloads::KINDS;

/// The line of the page after which this test generates everything. `chaos/tests/scenario_reference.rs` generates the rest.
const MARKER: &str =
    "<!-- Generated from the declarations: UPDATE_GOLDEN=1 cargo test -p scenario matrix -->\n";

/// A title, and whether a capability is offered under it to a fault or field.
type Column<'a> = (&'a str, Box<dyn Fn(Capability, &str) -> bool + 'a>);

/// Each kind of fault with what its faults may need, and then what is no fault.
fn rows() -> Vec<(String, BTreeSet<Vec<Capability>>)> {
    let mut faults = BTreeMap::<String, BTreeSet<_>>::new();
    for fault in samples() {
        faults.entry(format!("`{}`", fault.kind.name())).or_default().insert(fault.kind.capabilities());
    }
    let others = [
        ("`target: leader`, `follower` …", Capability::Leader),
        ("operations on files", Capability::FileOperations),
        ("`watches`", Capability::Watches),
        ("`scans`", Capability::Scans),
        ("`sessions`", Capability::Sessions),
        ("`chores`", Capability::Chores),
    ];
    let others = others.map(|(name, capability)| (name.to_owned(), capability));
    let workloads = KINDS.iter().map(|kind| (format!("`{}`", kind.name()), Capability::Workloads));
    let others = others
        .into_iter()
        .chain(workloads)
        .map(|(name, capability)| (name, BTreeSet::from([vec![capability]])));
    faults.into_iter().chain(others).collect()
}

fn line(first: &str, cells: impl Iterator<Item = String>) -> String {
    format!("| {first} | {} |\n", cells.collect::<Vec<_>>().join(" | "))
}

fn head(titles: &[&str]) -> String {
    line("", titles.iter().map(ToString::to_string)) + &"|---".repeat(titles.len() + 1) + "|\n"
}

fn table(columns: &[Column<'_>]) -> String {
    let mut text = head(&columns.iter().map(|(title, _)| *title).collect::<Vec<_>>());
    for (name, variants) in rows() {
        let cell = |(_, offers): &Column<'_>| {
            let possible = variants
                .iter()
                .filter(|needs| needs.iter().all(|need| offers(*need, name.trim_matches('`'))));
            match possible.count() {
                0 => "–".to_owned(),
                count if count == variants.len() => "yes".to_owned(),
                _ => panic!("the legend has no word for a part of {name}"),
            }
        };
        text += &line(&name, columns.iter().map(cell));
    }
    text
}

fn tables() -> String {
    // Only tests know the example.
    let names = Store::names().into_iter().filter(|name| *name != "lines");
    let mut stores: Vec<(&str, Store)> = names.map(|name| (name, name.parse().unwrap())).collect();
    let command = serde_json::json!({ "command": ["my-store", "{data}"] });
    stores.push(("command", serde_json::from_value(command).unwrap()));
    let text = concat!(
        include_str!("../../../../tests/cluster/own_store/tiny.yaml"),
        include_str!("../../../../tests/cluster/own_store/operators.fragment")
    );
    let file = StoreFile::parse(Path::new("/tiny.yaml"), text).unwrap();
    stores.push(("store file", Store::File(file)));
    let with_programs = [
        include_str!("../../../../tests/cluster/locks/store.yaml"),
        include_str!("../../../../tests/cluster/transactions/store.yaml"),
    ]
    .map(|text| Store::File(StoreFile::parse(Path::new("/store.yaml"), text).unwrap()));
    let offers = |store: &Store, need, subject: &str| {
        super::offers(store, need, subject)
            || (store.user_file().is_some()
                && with_programs.iter().any(|file| super::offers(file, need, subject)))
    };
    let by_store = stores.iter().map(|(name, store)| -> Column<'_> {
        (name, Box::new(|need, subject| offers(store, need, subject)))
    });
    let by_store = table(&by_store.collect::<Vec<_>>());

    let sites = [
        ("this machine", Site::ThisMachine),
        ("other hosts", Site::OtherHosts),
        ("external, `restart`", Site::External(Control::Restart)),
        ("external, no `restart`", Site::External(Control::NoCommand)),
        ("external containers", Site::External(Control::Container)),
        ("external pods", Site::External(Control::Pod)),
        ("a URL", Site::Url),
    ];
    let by_site = sites.map(|(title, site)| -> Column<'_> {
        (title, Box::new(move |need, _| site.offers(need, &Store::Raft)))
    });
    let simulator: Column<'_> = (
        "simulator",
        Box::new(|need, _| {
            Store::Raft.offers(need)
                && ![Capability::FileOperations, Capability::Commands, Capability::Upgrades].contains(&need)
        }),
    );
    let by_site = table(&by_site.into_iter().chain([simulator]).collect::<Vec<_>>());

    let mut places = head(&stores.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    let mut row = |title: &str, is_possible: fn(&Store) -> bool| {
        let cells = stores.iter().map(|(_, store)| if is_possible(store) { "yes" } else { "–" });
        places += &line(title, cells.map(str::to_owned));
    };
    row("this machine", |store| Engine::Process.runs(store));
    row("other hosts", |store| store.info().needs_this_machine.is_none());
    row("external", |store| Site::External(Control::Restart).offers(Capability::PeerLinks, store));

    row("simulator", |store| Engine::Sim.runs(store));
    format!(
        "\n### Faults by store\n\n{by_store}\n### Faults by place and engine\n\n{by_site}\n### Places and engines by store\n\n{places}"
    )
}

#[test]
fn the_page_has_the_tables_of_the_declarations() {
    let tables = tables();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/scenario-reference.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (head, _) = page.split_once(MARKER).unwrap();
    testkit::golden(path, &[head, MARKER, &tables].concat());
}
