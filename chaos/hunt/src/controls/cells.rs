//! The cells that a command line selects, and whether this machine can run them.

use std::path::{Path, PathBuf};

use edges::secrets::{mask_setting, mask_settings};
use runner::Engine;
use scenario::store::NodeOptions;
use scenario::{Included, Refusal, Scenario, admit_here};
use sha2::{Digest, Sha256};

use super::{Expectation, Inputs, Row, Table};
use crate::program;

/// Which cells of a table are meant. An empty list of names means all.
pub struct Part<'a> {
    pub stores: &'a [String],
    pub scenarios: &'a [String],
    /// The I-th of N equal parts, from 1.
    pub shard: Option<(usize, usize)>,
    /// So many cells, drawn by a text among those whose faults are possible on this machine.
    pub sample: Option<(u32, &'a str)>,
}

/// A scenario on a store.
pub struct Cell<'a> {
    pub row: &'a Row,
    pub included: &'static Included,
    pub(super) scenario: &'a Scenario,
    pub inputs: Inputs,
    pub expected: Expectation<'a>,
    /// Why the store cannot start on this machine.
    pub(super) missing: Option<String>,
}

impl Part<'_> {
    /// Returns at least one cell, or an error message.
    pub fn select<'a>(
        &self,
        table: &'a Table,
        cells_of: fn(&Row, u64) -> Vec<Cell<'_>>,
    ) -> Result<Vec<Cell<'a>>, String> {
        check_names("store", self.stores, table.rows.iter().map(|row| row.name.as_str()))?;
        check_names("scenario", self.scenarios, Included::controls().map(|included| included.name))?;
        let is_among = |names: &[String], name: &str| names.is_empty() || names.iter().any(|one| one == name);
        let rows = table.rows.iter().filter(|row| is_among(self.stores, &row.name));
        let cells = rows
            .flat_map(|row| cells_of(row, table.seed))
            .filter(|cell| is_among(self.scenarios, cell.included.name));
        let (shard, shards) = self.shard.unwrap_or((1, 1));
        let mut cells: Vec<Cell<'a>> = cells.skip(shard - 1).step_by(shards).collect();
        if let Some((size, seed)) = self.sample {
            cells.sort_by_cached_key(|cell| {
                sha256(&format!("{seed} {} {}", cell.row.name, cell.included.name))
            });
            cells = cells
                .into_iter()
                .filter(|cell| cell.expected.refusal.is_none() && cell.refusal().is_none())
                .take(size as usize)
                .collect();
        }
        if cells.is_empty() {
            return Err("error: this part has no cell; `chaos controls --list` shows which scenarios each store admits".to_owned());
        }
        Ok(cells)
    }
}

impl Cell<'_> {
    /// Sets the version of the store, and what the table expects of it.
    pub(super) fn set_version(&mut self, version: Option<String>) {
        self.expected = self.row.expectation(self.included.name, version.as_deref());
        self.inputs.version = version;
    }

    /// Why the faults of the cell are not possible on this machine.
    pub(super) fn refusal(&self) -> Option<String> {
        let refusal = refusals(self.scenario).into_iter().next();
        refusal.map(|refusal| refusal.why())
    }

    pub fn folder(&self, out: &Path) -> PathBuf {
        out.join(&self.row.name).join(self.included.name)
    }

    /// The command that runs the cell without the table.
    pub(super) fn command(&self) -> Vec<String> {
        let store = &self.row.store;
        let target =
            store.user_file().map_or_else(|| store.to_string(), |file| file.path.display().to_string());
        let (name, seed) = (program::name(), self.inputs.seed.to_string());
        let words =
            [&name, "run", self.included.name, "--seed", &seed, "--target", &target].map(str::to_owned);
        let settings =
            self.row.settings.iter().flat_map(|(name, value)| {
                ["--with".to_owned(), format!("{name}={}", mask_setting(name, value))]
            });
        words.into_iter().chain(settings).collect()
    }
}

/// The cells of a store, without its version. This starts no program.
pub fn in_table(row: &Row, seed: u64) -> Vec<Cell<'_>> {
    let store = row.store.user_file();
    let inputs = Inputs {
        store: store.map_or_else(|| row.store.to_string(), |file| sha256(&file.text)),
        version: None,
        with: mask_settings(row.settings.clone()),
        seed,
    };
    let cells = row.scenarios.iter().map(|(included, scenario)| Cell {
        row,
        included,
        scenario,
        expected: row.expectation(included.name, None),
        inputs: inputs.clone(),
        missing: None,
    });
    cells.collect()
}

/// The cells of a store in the version that is installed.
pub fn on_this_machine(row: &Row, seed: u64) -> Vec<Cell<'_>> {
    let version = match row.store.user_file() {
        Some(_) => row.store.declared_version(crate::program::executable(), &row.settings),
        None => row.store.version(),
    };
    let missing = missing(row, version.as_deref());
    let mut cells = in_table(row, seed);
    // A store file may rule out link faults on every machine.
    cells.retain(|cell| {
        row.store.user_file().is_none()
            || !matches!(refusals(cell.scenario)[..], [Refusal::NoProxies(_, _, None), ..])
    });
    for cell in &mut cells {
        cell.set_version(version.clone());
        cell.missing.clone_from(&missing);
    }
    cells
}

fn refusals(scenario: &Scenario) -> Vec<Refusal> {
    admit_here(scenario, None, Engine::Process, &program::executable())
}

/// Why the store cannot start here.
fn missing(row: &Row, version: Option<&str>) -> Option<String> {
    let options = NodeOptions { settings: row.settings.clone(), ..NodeOptions::default() };
    if let Err(error) = row.store.kind(options) {
        return Some(error.to_string());
    }
    if version.is_none() && row.store.file().is_some_and(|file| file.version.is_some()) {
        return Some("the command `version` of its store file fails: install the store".to_owned());
    }
    row.versions.as_ref()?.obstacle(version.unwrap_or("an unknown one"))
}

fn check_names<'a>(what: &str, given: &[String], known: impl Iterator<Item = &'a str>) -> Result<(), String> {
    let known: Vec<&str> = known.collect();
    match given.iter().find(|name| !known.contains(&name.as_str())) {
        Some(name) => Err(format!("error: the controls have no {what} `{name}`; use {}", known.join(", "))),
        None => Ok(()),
    }
}

fn sha256(text: &str) -> String {
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}
