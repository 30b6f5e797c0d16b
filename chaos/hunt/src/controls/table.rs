//! The table of the controls: the stores with their safest settings, the cells that are refused, and the known bugs.
//!
//! A table of format 1 lists instead every verdict that is not a pass.

use std::collections::BTreeMap;
use std::path::Path;

use notation::yaml::{
    Problem, Spanned, Variables, misplaced_variables, nearest, parse_yaml, read_yaml, show_problems,
};
use runner::Engine;
use scenario::{Included, Overrides, Refusal, Scenario, ScenarioError, Store, admit};
use serde::Deserialize;

use super::expectation::KnownBug;
use super::signature::is_accusation;
use super::{Expectation, Pattern, Versions};

/// The latest format.
const FORMAT: u32 = 2;

/// A valid table.
#[derive(Debug)]
pub struct Table {
    /// The seed of every run.
    pub seed: u64,
    pub rows: Vec<Row>,
}

/// A store of the table.
#[derive(Debug)]
pub struct Row {
    /// Unique in its table, and fit to be the name of a directory.
    pub name: String,
    pub store: Store,
    pub settings: BTreeMap<String, String>,
    /// The versions of the store that have the settings, if not all do.
    pub versions: Option<Versions>,
    /// The built-in scenarios that the store admits.
    pub scenarios: Vec<(&'static Included, Scenario)>,
    format: u32,
    entries: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenTable {
    format: Option<Spanned<u32>>,
    seed: Option<u64>,
    stores: Spanned<Vec<WrittenRow>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenRow {
    target: Spanned<String>,
    name: Option<String>,
    #[serde(default)]
    with: BTreeMap<String, String>,
    versions: Option<Spanned<String>>,
    #[serde(default)]
    refuse: Vec<WrittenRefusal>,
    #[serde(default)]
    known_bugs: Vec<WrittenBug>,
    #[serde(default)]
    except: Vec<WrittenException>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenRefusal {
    scenarios: Vec<Spanned<String>>,
    versions: Option<Spanned<String>>,
    reason: Spanned<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenBug {
    finding: Spanned<String>,
    scenarios: Vec<Spanned<String>>,
    versions: Option<Spanned<String>>,
    explains: Vec<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenException {
    scenarios: Vec<Spanned<String>>,
    versions: Option<Spanned<String>>,
    verdicts: Vec<Spanned<String>>,
    reason: Spanned<String>,
}

/// What the table says about some cells of a store.
#[derive(Debug)]
struct Entry {
    scenarios: Vec<&'static str>,
    versions: Option<Versions>,
    says: Says,
}

#[derive(Debug)]
enum Says {
    /// With the reason.
    Refused(String),
    Bug(KnownBug),
    /// With the reason.
    Verdicts(Vec<Pattern>, String),
}

impl Table {
    /// Reads a table and its store files. Returns an error message.
    pub fn read(path: &Path) -> Result<Table, String> {
        let file = path.display().to_string();
        let parse = |text: &str| {
            Table::parse(text, path.parent().unwrap_or(path))
                .map_err(|problems| show_problems(&problems, "\n", |problem| problem.render(&file, text)))
        };
        read_yaml(path, parse).map_err(|error| {
            format!("error: cannot read {file}: {error}; name a table of controls with --table")
        })?
    }

    /// The paths of store files start at `directory`.
    pub(super) fn parse(text: &str, directory: &Path) -> Result<Table, Vec<Problem>> {
        let WrittenTable { format, seed, stores } = parse_yaml(text).map_err(|problem| vec![problem])?;
        if let Some(other) = format.filter(|format| !(1..=FORMAT).contains(&format.value)) {
            let message =
                format!("this version of `chaos` reads the formats 1 and {FORMAT}, and not {}", other.value);
            return Err(vec![Problem::error(other.location(), message)]);
        }
        let format = format.map_or(1, |format| format.value);
        let rule = |path: &[&str], _| {
            if path.contains(&"with") { Variables::Allowed } else { Variables::Refused }
        };
        let (mut rows, mut problems) =
            (Vec::new(), misplaced_variables(text, &rule, "a table takes variables only under `with`"));
        if stores.is_empty() {
            problems.push(
                Problem::error(stores.location(), "the table has no store")
                    .note("add one, such as `- target: raft`"),
            );
        }
        for written in stores.value {
            match Row::new(written, format, directory, &rows) {
                Ok(row) => rows.push(row),
                Err(problem) => problems.push(problem),
            }
        }
        let seed = seed.unwrap_or(1);
        problems.is_empty().then_some(Table { seed, rows }).ok_or(problems)
    }
}

impl Row {
    /// What the table expects of a scenario with this version of the store.
    pub(crate) fn expectation(&self, scenario: &str, version: Option<&str>) -> Expectation<'_> {
        let is_installed = |versions: &Versions| version.is_some_and(|version| versions.contains(version));
        let entries = self.entries.iter().filter(|entry| {
            entry.scenarios.contains(&scenario) && entry.versions.as_ref().is_none_or(is_installed)
        });
        let own = self.scenarios.iter().filter(|(included, _)| included.name == scenario);
        let mut refusals = own.flat_map(|(_, scenario)| admit(scenario, None, Engine::Process));
        let refusal = refusals.find_map(|refusal| match refusal {
            Refusal::Unsuited { reason, .. } => Some(reason),
            _ => None,
        });
        let mut expected = Expectation { refusal, ..Expectation::default() };
        for entry in entries {
            match &entry.says {
                Says::Refused(reason) => expected.refusal = Some(reason),
                Says::Bug(bug) => expected.bugs.push(bug),
                Says::Verdicts(verdicts, reason) => {
                    expected.verdicts.extend(verdicts.iter().cloned());
                    expected.reasons.push(reason);
                }
            }
        }
        if self.format == 1 && expected.verdicts.is_empty() {
            expected.verdicts.push(Pattern::pass());
        }
        expected
    }

    fn new(written: WrittenRow, format: u32, directory: &Path, others: &[Row]) -> Result<Row, Problem> {
        let wrong = |message: String| Problem::error(written.target.location(), message);
        let store = Store::named(&written.target).map_err(wrong)?;
        let store = store.resolved(directory).map_err(|error| wrong(error.to_string()))?;
        let name = written.name.unwrap_or_else(|| store.to_string());
        if !Scenario::is_valid_name(&name) || others.iter().any(|other| other.name == name) {
            let problem = wrong(format!("this store cannot be called `{name}` in the table"));
            return Err(problem.note("give it a `name` of its own, of lower-case letters, digits and dashes"));
        }
        if let Some(error) = store.settings_error(&written.with) {
            return Err(wrong(error));
        }
        if format == 1 && !(written.refuse.is_empty() && written.known_bugs.is_empty()) {
            let problem = wrong("`refuse` and `known_bugs` belong to format 2".to_owned());
            return Err(problem.note("write `format: 2` beside `stores`"));
        }
        if format > 1 && !written.except.is_empty() {
            let problem = wrong("`except` belongs to format 1".to_owned());
            return Err(
                problem.note("list its cells under `refuse` or `known_bugs`, unless they give exit code 0")
            );
        }
        let mut row = Row {
            scenarios: admitted(&store, &written.with, format).map_err(wrong)?,
            versions: written.versions.as_ref().map(parsed).transpose()?,
            settings: written.with,
            format,
            entries: Vec::new(),
            name,
            store,
        };
        for one in &written.refuse {
            let says = Says::Refused(one.reason.trim().to_owned());
            row.add(&one.scenarios, one.versions.as_ref(), &one.reason, says)?;
        }
        for one in &written.known_bugs {
            row.add(&one.scenarios, one.versions.as_ref(), &one.finding, Says::Bug(known_bug(one)?))?;
        }
        for one in &written.except {
            if one.verdicts.is_empty() {
                return Err(Problem::error(one.reason.location(), "an entry needs a verdict"));
            }
            let verdicts = one.verdicts.iter().map(parsed).collect::<Result<_, _>>()?;
            let says = Says::Verdicts(verdicts, one.reason.trim().to_owned());
            row.add(&one.scenarios, one.versions.as_ref(), &one.reason, says)?;
        }
        Ok(row)
    }

    /// Adds an entry. `why` is its reason, or its finding.
    fn add(
        &mut self,
        scenarios: &[Spanned<String>],
        versions: Option<&Spanned<String>>,
        why: &Spanned<String>,
        says: Says,
    ) -> Result<(), Problem> {
        if why.trim().is_empty() || scenarios.is_empty() {
            let message = "an entry needs a scenario, and a reason or a finding";
            return Err(Problem::error(why.location(), message));
        }
        let scenario = |name: &Spanned<String>| {
            let names = || self.scenarios.iter().map(|(included, _)| included.name);
            names().find(|known| *known == name.value).ok_or_else(|| {
                let message = format!("{} admits no built-in scenario `{}`", self.name, name.value);
                Problem::error(name.location(), message).note(match nearest(name, names()) {
                    Some(meant) => format!("did you mean `{meant}`?"),
                    None => "take it out of this entry".to_owned(),
                })
            })
        };
        let entry = Entry {
            scenarios: scenarios.iter().map(scenario).collect::<Result<_, _>>()?,
            versions: versions.map(parsed).transpose()?,
            says,
        };
        self.entries.push(entry);
        Ok(())
    }
}

fn known_bug(written: &WrittenBug) -> Result<KnownBug, Problem> {
    let wrong = written.explains.iter().find(|term| !is_accusation(term));
    if wrong.is_some() || written.explains.is_empty() {
        let message = "`explains` takes accusations, such as `linearizable=violation`, `catches_up=liveness` and `forbidden(stale-reads)`";
        let problem = Problem::error(wrong.unwrap_or(&written.finding).location(), message);
        return Err(problem.note("copy them from the line of the cell"));
    }
    Ok(KnownBug {
        finding: written.finding.trim().to_owned(),
        explains: written.explains.iter().map(|term| term.value.clone()).collect(),
    })
}

fn parsed<T: std::str::FromStr<Err = String>>(text: &Spanned<String>) -> Result<T, Problem> {
    text.parse().map_err(|message: String| Problem::error(text.location(), message))
}

/// The built-in scenarios without those that need what the store lacks, or whose number of nodes does not suit it.
fn admitted(
    store: &Store,
    settings: &BTreeMap<String, String>,
    format: u32,
) -> Result<Vec<(&'static Included, Scenario)>, String> {
    let pairs: Vec<(String, String)> = settings.clone().into_iter().collect();
    let overrides = Overrides { store: Some(store), settings: &pairs, ..Overrides::default() };
    let is_misfit = |included: &Included, error: &ScenarioError| {
        let size_error = |own: Scenario| store.size_error(settings, own.cluster.nodes.value);
        error.lack().is_some() || included.load(None).ok().and_then(size_error).is_some()
    };
    let mut scenarios = Vec::new();
    // A table of format 1 could not list the verdicts of `locks`, which is newer.
    for included in Included::controls().filter(|included| format > 1 || included.name != "locks") {
        match included.load_with(overrides) {
            Ok(scenario) if format == 1 => scenarios.push((included, scenario)),
            Ok(scenario) => scenarios.push((included, scenario.showing_losses())),
            Err(error) if is_misfit(included, &error) => {}
            Err(error) => return Err(format!("`{}` cannot run on this store: {error}", included.name)),
        }
    }
    if scenarios.is_empty() {
        return Err("with these settings, the store admits no scenario; `chaos validate` says why".to_owned());
    }
    Ok(scenarios)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// `Table::read` refuses any entry for a scenario that its store does not admit.
    #[test]
    fn the_table_has_every_store_example_and_scenario() {
        let package = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let table = Table::read(&package.join("controls.yaml")).unwrap_or_else(|error| panic!("{error}"));
        let examples = std::fs::read_dir(package.join("examples/stores")).unwrap();
        let examples = examples.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let built_in = stores::builtin::names().into_iter().chain(["raft"]).map(str::to_owned);
        let listed: BTreeSet<String> = table.rows.iter().map(|row| row.store.to_string()).collect();
        assert_eq!(listed, built_in.chain(examples).collect());
        let raft = table.rows.iter().find(|row| row.name == "raft").unwrap();
        assert_eq!(raft.scenarios.len(), scenario::INCLUDED.len());
        // The store file of dqlite has `max_voters`.
        let dqlite = table.rows.iter().find(|row| row.name == "dqlite").unwrap();
        let sizes = dqlite.scenarios.iter().map(|(_, scenario)| scenario.cluster.nodes.value);
        assert_eq!(sizes.max(), Some(3));
        // `chaos run` knows only the refusals of store files.
        let mut entries = table.rows.iter().flat_map(|row| &row.entries);
        assert!(!entries.any(|entry| matches!(entry.says, Says::Refused(_))));
        assert!(dqlite.expectation("disk-full", None).refusal.is_some_and(|why| why.contains("AIO")));
        let findings = std::fs::read_to_string(package.join("docs/results.md")).unwrap();
        for entry in table.rows.iter().flat_map(|row| &row.entries) {
            if let Says::Bug(KnownBug { finding, .. }) = &entry.says {
                assert!(findings.contains(&format!("`{finding}`")), "{finding} is not described");
            }
        }
    }

    fn with_row(fields: &str) -> Result<Table, Vec<Problem>> {
        Table::parse(&format!("format: 2\nstores: [{{ target: etcd, {fields} }}]"), Path::new(""))
    }

    #[test]
    fn a_cell_has_to_give_exit_code_0_or_only_the_accusations_of_a_known_bug() {
        let table = with_row(
            "known_bugs: [{ finding: old-reads, scenarios: [alone], explains: [linearizable=violation, forbidden(stale-reads)] }]",
        )
        .unwrap();
        for (verdict, is_accepted, is_known) in [
            ("pass", true, false),
            ("allowed-anomaly allowed(lost-writes) lost_writes=not-promised", true, false),
            ("inconclusive traffic=inconclusive", false, false),
            ("error", false, false),
            ("violation forbidden(stale-reads) linearizable=violation traffic=inconclusive", true, true),
            ("violation forbidden(lost-writes) linearizable=violation", false, false),
            ("violation forbidden(stale-reads) linearizable=violation converges=liveness", false, false),
        ] {
            let words: Vec<&str> = verdict.split(' ').collect();
            let seen = serde_json::json!({ "outcome": words[0], "terms": words[1..] });
            let seen = serde_json::from_value(seen).unwrap();
            let [listed, other] = ["alone", "leader-kill"].map(|name| table.rows[0].expectation(name, None));
            assert_eq!(listed.accepts(&seen), is_accepted, "{verdict}");
            assert_eq!(listed.known_bug(&seen), is_known.then_some("old-reads"), "{verdict}");
            assert_eq!(other.accepts(&seen), is_accepted && !is_known, "{verdict}");
        }
    }

    fn with_entry(entry: &str) -> Result<Table, Vec<Problem>> {
        Table::parse(&format!("stores: [{{ target: etcd, except: [{{ {entry} }}] }}]"), Path::new(""))
    }

    #[test]
    fn a_store_with_stale_reads_gets_keys_that_can_show_a_loss() {
        let package = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let table = Table::read(&package.join("controls.yaml")).unwrap();
        for (store, expected) in [("dqlite", true), ("raft", false)] {
            let row = table.rows.iter().find(|row| row.name == store).unwrap();
            let (_, scenario) = row.scenarios.iter().find(|(one, _)| one.name == "random-mix").unwrap();
            assert_eq!(scenario.workload.fresh_keys.is_some(), expected, "{store}");
        }
    }

    #[test]
    fn a_table_of_format_1_has_no_cells_of_locks() {
        let has_locks = |table: Table| table.rows[0].scenarios.iter().any(|(one, _)| one.name == "locks");
        assert!(has_locks(with_row("name: a").unwrap()));
        assert!(!has_locks(with_entry("scenarios: [alone], verdicts: [pass], reason: a").unwrap()));
    }

    #[test]
    fn an_entry_holds_for_its_scenarios_and_versions_only() {
        let table = with_entry(
            "scenarios: [alone, bit-flip], versions: 3.10, verdicts: [liveness, violation], reason: known",
        )
        .unwrap();
        for (scenario, version, expected) in [
            ("alone", Some("3.10.1"), "liveness, or violation"),
            ("bit-flip", Some("3.10.1"), "liveness, or violation"),
            ("leader-kill", Some("3.10.1"), "pass"),
            ("alone", Some("3.1.0"), "pass"),
            ("alone", None, "pass"),
        ] {
            assert_eq!(table.rows[0].expectation(scenario, version).to_string(), expected);
        }
    }

    #[test]
    fn mistakes_are_refused_with_their_place() {
        let stores = |list: &str| Table::parse(&format!("stores: [{list}]"), Path::new(""));
        for (table, said) in [
            (with_entry("scenarios: [alone], verdicts: [liveness]"), "missing field `reason`"),
            (with_entry("scenarios: [alone], verdicts: [liveness], reason: ' '"), "needs a scenario"),
            (with_entry("scenarios: [alone], verdicts: [slow], reason: a"), "no outcome"),
            (with_entry("scenarios: [new-address], verdicts: [liveness], reason: a"), "admits no"),
            (stores(""), "no store"),
            (Table::parse("format: 3\nstores: []", Path::new("")), "and not 3"),
            (stores("{ target: etcd, refuse: [{ scenarios: [alone], reason: a }] }"), "belong to format 2"),
            (
                with_row("except: [{ scenarios: [alone], verdicts: [pass], reason: a }]"),
                "belongs to format 1",
            ),
            (
                with_row(
                    "known_bugs: [{ finding: a, scenarios: [alone], explains: [traffic=inconclusive] }]",
                ),
                "takes accusations",
            ),
            (stores("{ target: raft }, { target: raft }"), "cannot be called"),
            (stores("{ target: raft, name: ../up }"), "cannot be called"),
            (stores("{ target: redis, with: { wait: 8 } }"), "admits no scenario"),
        ] {
            let problem = table.unwrap_err().remove(0);
            assert!(problem.message.contains(said) && problem.place.is_some(), "{problem:?}");
        }
    }
}
