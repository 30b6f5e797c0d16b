//! Parses and writes scenarios.
//!
//! Parsing stops at the first syntax error. If the syntax is valid, [`super::lint`] reports all other problems
//! together.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use notation::yaml::{Variables, misplaced_variables, parse_yaml, read_yaml};
use record::{RecordError, RunFolder};
use schemars::generate::SchemaSettings;
use serde::Deserialize;
use serde_json::Value;
use storefile::FileError;

use super::{
    Checks, Included, LostWrites, Problem, SCENARIO_FILE, STORE_FILE, Scale, Scenario, ScenarioError,
    Setting, Severity, Spanned, Store, Within, Workload, lint,
};

/// What a command line changes in a scenario.
#[derive(Debug, Clone, Copy, Default)]
pub struct Overrides<'a> {
    /// Replaces the scenario's store.
    pub store: Option<&'a Store>,
    /// Replaces the scenario's cluster with a running one.
    pub url: Option<&'a str>,
    /// Settings by name, which take precedence over the scenario's own.
    pub settings: &'a [(String, String)],
    pub scale: Scale,
    pub upgrade: super::NewRelease<'a>,
    /// Whether the scenario is one of [`INCLUDED`](super::INCLUDED), whose limits are only for the reference store.
    pub is_built_in: bool,
}

impl Overrides<'_> {
    /// For a scenario that is listed or copied: it may depend on flags of the run.
    pub fn without_run() -> Self {
        let mut overrides = Overrides::default();
        overrides.upgrade.is_optional = true;
        overrides
    }
}

impl Scenario {
    /// Reads and validates a scenario file.
    pub fn load(path: &Path) -> Result<Scenario, ScenarioError> {
        Self::load_for(path, None)
    }

    /// Like [`Scenario::load`], but replaces the store if one is given.
    pub fn load_for(path: &Path, store: Option<&Store>) -> Result<Scenario, ScenarioError> {
        Self::load_with(path, Overrides { store, ..Overrides::default() })
    }

    pub fn load_with(path: &Path, overrides: Overrides<'_>) -> Result<Scenario, ScenarioError> {
        let file = path.display().to_string();
        let overrides = Overrides { is_built_in: Included::is_at(path), ..overrides };
        match read_yaml(path, |text| Self::parse_with(path, text, overrides)) {
            Ok(parsed) => parsed,
            Err(source) => Err(ScenarioError::Unreadable { file, source }),
        }
    }

    /// Parses and validates a scenario; `file` is its name in messages, and the path of a store file starts at its directory.
    pub fn parse(file: &str, text: &str) -> Result<Scenario, ScenarioError> {
        Self::parse_for(file, text, None)
    }

    /// Like [`Scenario::parse`], but replaces the store if one is given.
    pub fn parse_for(file: &str, text: &str, store: Option<&Store>) -> Result<Scenario, ScenarioError> {
        Self::parse_with(Path::new(file), text, Overrides { store, ..Overrides::default() })
    }

    pub fn parse_with(path: &Path, text: &str, overrides: Overrides<'_>) -> Result<Scenario, ScenarioError> {
        let invalid = |problems| wrong(path, text, problems);
        let mut scenario = Scenario::unchecked(text).map_err(|problem| invalid(vec![problem]))?;
        let misplaced = misplaced_variables(text, &|path, _| variables_in(path, overrides), VARIABLES_ADVICE);
        if !misplaced.is_empty() {
            return Err(invalid(misplaced));
        }
        let cluster = &mut scenario.cluster;
        if let Some(store) = overrides.store {
            (cluster.target, cluster.url) = (store.clone().into(), None);
        }
        if let Some(url) = overrides.url {
            cluster.url = Some(url.to_owned().into());
        }
        cluster.follow_url().map_err(|problem| invalid(vec![problem]))?;
        cluster.target.value = resolved_store(&cluster.target, path, text)?;
        for (name, value) in overrides.settings {
            cluster.with.insert(name.clone(), Setting::written(value.clone()).into());
        }
        // A size that was written for this very store is not replaced, but checked.
        if cluster.url.is_none() && (overrides.store.is_some() || cluster.nodes.location().is_none()) {
            cluster.nodes.value = cluster.target.nearest_size(cluster.nodes.value);
        }
        scenario.resolve_kinds();
        scenario.resolve_releases(path, overrides.upgrade).map_err(|problem| invalid(vec![problem]))?;
        let written = scenario;
        let mut scenario = overrides.scale.applied_to(&written);
        if scenario.is_drill() && scenario.cluster.nodes != written.cluster.nodes {
            return Err(invalid(vec![
                Problem::error(None, "the URL decides the number of nodes").note("leave --nodes out"),
            ]));
        }
        let mut problems = lint::problems(&scenario);
        if problems.iter().any(|problem| problem.severity == Severity::Error) {
            overrides.scale.blame(&written, &mut problems);
            return Err(invalid(problems));
        }
        if scenario.measures_deadlines() {
            scenario.checks.measure_deadlines(text, overrides.is_built_in);
        } else if scenario.has_episodes() {
            scenario.checks.leave_to_the_failover_time(text);
        }
        let workload = &mut scenario.workload;
        if workload.rate.is_none() && !workload.closed.value && workload.groups.is_empty() {
            workload.rate = Some(Spanned::from(Workload::DEFAULT_RATE));
        }
        let store = &scenario.cluster.target;
        scenario.workload.retain_clients(&|capability| store.offers(capability));
        Ok(scenario)
    }

    /// The scenario in a run folder with its copy of the store file, and the checks that it names. It is not validated: that would ask this
    /// machine, and the release that has recorded it may have accepted what is refused now.
    pub fn of_run(folder: &RunFolder) -> Result<(Scenario, NamedChecks), ScenarioError> {
        let path = &folder.file(SCENARIO_FILE);
        let text = &record::text_file::read(path)
            .map_err(|source| ScenarioError::Unreadable { file: path.display().to_string(), source })?;
        let mut scenario = Scenario::unchecked(text).map_err(|problem| wrong(path, text, vec![problem]))?;
        let store = &scenario.cluster.target;
        if folder.is_temporary() && store.needs_other_file_than(STORE_FILE) {
            let problem = Problem::error(store.location(), "a packed run may not name a file outside itself");
            return Err(wrong(path, text, vec![problem]));
        }
        scenario.cluster.target.value = resolved_store(store, path, text)?;
        Ok((scenario, Written::parse(text).unwrap_or_default().checks))
    }

    /// Parses a scenario without validating it, as for a run that has happened already. A store file that it names is not read.
    pub fn unchecked(text: &str) -> Result<Scenario, Problem> {
        let mut scenario: Scenario = parse_yaml(text)?;
        scenario.demands = Scenario::demands_in(text);
        if !scenario.cluster.with.is_empty() {
            for (name, text) in Written::parse(text)?.cluster.with {
                let setting = scenario.cluster.with.entry(name);
                setting.and_modify(|setting| setting.value = Setting::written(text));
            }
        }
        Ok(scenario)
    }

    /// The JSON Schema of scenario files, for completion and checks in editors. It is derived from the types. Rules
    /// that involve the whole scenario, such as a fault that ends after the run, are not part of it.
    pub fn schema() -> Value {
        let schema = SchemaSettings::draft07().into_generator().into_root_schema_for::<Scenario>();
        let mut schema = schema.to_value();
        notation::yaml::allow_extensions(&mut schema);
        schema
    }

    /// The warnings about this scenario; show them with [`Problem::render`].
    pub fn warnings(&self) -> Vec<Problem> {
        lint::problems(self).into_iter().filter(|problem| problem.severity == Severity::Warning).collect()
    }

    /// The scenario for a record: without the passwords and tokens in its settings and its URL. Variables stay as they are.
    pub fn without_secrets(&self) -> Scenario {
        let mut scenario = self.clone();
        let shown = self.cluster.shown_settings().into_values();
        for (setting, text) in scenario.cluster.with.values_mut().zip(shown) {
            let written = setting.value.to_string();
            let is_variable =
                notation::template::whole(&written).and_then(notation::variables::named_by).is_some();
            if text != notation::variables::fill(&written) && !is_variable {
                setting.value = Setting::Text(text);
            }
        }
        if let Some(url) = &mut scenario.cluster.url {
            url.value = super::masked_url(url);
        }
        scenario
    }

    /// The scenario with only the programs of its commands.
    pub fn without_arguments(mut self) -> Scenario {
        if let super::Faults::Listed(faults) = &mut self.faults {
            faults.iter_mut().for_each(|fault| fault.value.kind.hide_arguments());
        }
        self
    }

    /// Writes the scenario into a run folder, with a copy of its store file. Returns its path.
    pub fn write_to(&self, folder: &RunFolder) -> Result<PathBuf, RecordError> {
        let (mut scenario, store) = (self.without_secrets(), &self.cluster.target);
        if let Some(file) = store.user_file() {
            folder.write_file(STORE_FILE, file.text.as_bytes())?;
        }
        scenario.cluster.target = store.with_copy(STORE_FILE).into();
        if self.has_private_commands {
            scenario = scenario.without_arguments();
        } else if self.commands().next().is_some() {
            // A replay needs their arguments.
            folder.private_file(SCENARIO_FILE)?;
        }
        folder.write_file(SCENARIO_FILE, scenario.to_yaml().as_bytes())
    }

    /// Writes the scenario with every default, except for the checks that would become `Demands` by being named.
    pub fn to_yaml(&self) -> String {
        // Write a fault as a map with one entry. By default the library would use a YAML tag, `!kill {…}`.
        let mut document =
            serde_yaml::with::singleton_map_recursive::serialize(self, serde_yaml::value::Serializer)
                .expect("all keys are strings");
        let checks = document["checks"].as_mapping_mut().expect("the checks are a struct");
        for check in self.implied_checks() {
            checks.shift_remove(check.as_str());
        }
        serde_yaml::to_string(&document).expect("writing to memory cannot fail")
    }
}

const VARIABLES_ADVICE: &str =
    "write the value here; `url`, settings, `programs` and the words of a `command` take variables";

/// What the field with these keys does with `{env.NAME}`.
fn variables_in(path: &[&str], overrides: Overrides<'_>) -> Variables {
    match path {
        ["cluster", "with", name] if overrides.settings.iter().any(|(given, _)| given == name) => {
            Variables::Allowed
        }
        ["cluster", "with", _] | [.., "command", "run" | "heal"] | [.., "settings", _] | [.., "programs"] => {
            Variables::Required
        }
        // The URL is checked once it is known to be used.
        ["cluster", "url"] => Variables::Allowed,
        _ => Variables::Refused,
    }
}

fn wrong(path: &Path, text: &str, problems: Vec<Problem>) -> ScenarioError {
    ScenarioError::Wrong { file: path.display().to_string(), text: text.to_owned(), problems }
}

/// The store of the scenario with this path and text, after its store file has been read.
fn resolved_store(store: &Spanned<Store>, path: &Path, text: &str) -> Result<Store, ScenarioError> {
    let place = store.location();
    Ok(match store.resolved(path.parent().unwrap_or(path)) {
        Ok(store) => store,
        Err(FileError::Invalid { path: file, text, mut problems }) => {
            let line = place.map_or_else(String::new, |place| format!(":{}", place.line));
            let note = format!("this is the store file that {}{line} names", path.display());
            problems.iter_mut().for_each(|problem| problem.notes.push(note.clone()));
            let file = file.display().to_string();
            return Err(ScenarioError::Wrong { file, text, problems });
        }
        Err(error) => {
            let problem = Problem::error(place, error.to_string());
            return Err(wrong(
                path,
                text,
                vec![problem.note("its path starts at the directory of the scenario")],
            ));
        }
    })
}

/// What a [`Scenario`] does not keep of its file: the spelling of settings, and which checks are named.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Written {
    cluster: WrittenCluster,
    pub(super) checks: NamedChecks,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WrittenCluster {
    with: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
pub struct NamedChecks {
    pub(super) linearizable: Option<bool>,
    pub(super) lost_writes: Option<LostWrites>,
    pub(super) one_leader_per_term: Option<bool>,
    pub converges: Option<Within>,
    pub recovers_within: Option<Within>,
}

impl Checks {
    /// For a scenario with episodes: marks the deadlines that its text does not name.
    fn leave_to_the_failover_time(&mut self, text: &str) {
        let named = Written::parse(text).unwrap_or_default().checks;
        self.converges = named.converges.unwrap_or(Within::Measured);
        self.recovers_within = named.recovers_within.unwrap_or(Within::Measured);
    }

    /// For a run that measures its deadlines: replaces the limits that suit the reference store. These are the defaults, and the limits of
    /// a built-in scenario. `text` is the scenario's YAML.
    fn measure_deadlines(&mut self, text: &str, is_built_in: bool) {
        let named = Written::parse(text).unwrap_or_default().checks;
        let recovery = if is_built_in { Within::Adaptive } else { Within::Measured };
        for (within, named, measured) in [
            (&mut self.converges, named.converges, Within::Measured),
            (&mut self.recovers_within, named.recovers_within, recovery),
        ] {
            if *within != Within::Off && (is_built_in || named.is_none()) {
                *within = measured;
            }
        }
    }
}

impl Written {
    pub(super) fn parse(text: &str) -> Result<Written, Problem> {
        parse_yaml(text)
    }
}
