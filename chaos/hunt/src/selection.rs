//! The scenarios that a command line selects.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use analysis::timeline::Demands;
use hosts::place::Inventory;
use hosts::security::client::SecurityFiles;
use notation::yaml::{PROBLEMS_SHOWN_MAX, nearest, parse_yaml};
use record::EvidenceLevel;
use runner::Engine;
use scenario::{
    INCLUDED, Included, NewRelease, Overrides, Refusal, Scale, Scenario, ScenarioError, Severity, Store,
    admit_here,
};
use serde::de::IgnoredAny;

use crate::flags::RunFlags;
use crate::{OnNote, gallery, program};

/// What messages call a scenario that is made from flags.
const FLAGS: &str = "drill";

/// A scenario to run.
pub struct SelectedScenario {
    /// Unique name: the scenario's own, with a number if it is taken.
    pub label: String,
    pub source: ScenarioSource,
    pub scenario: Scenario,
}

/// Where a scenario comes from. It displays as the argument that selects it.
pub enum ScenarioSource {
    File(PathBuf),
    BuiltIn(&'static Included),
    /// The text that the flags of `chaos drill` stand for.
    Flags(String),
}

/// What the scenarios are to run on.
#[derive(Default)]
pub struct Conditions<'a> {
    /// Overrides the store that the scenarios name.
    pub store: Option<&'a Store>,
    /// Overrides their clusters with a running one.
    pub url: Option<&'a str>,
    /// The consent for a running cluster.
    pub allow_faults: bool,
    pub url_files: SecurityFiles,
    /// Settings of the store, by name, which override the settings in the scenarios.
    pub settings: &'a [(String, String)],
    pub scale: Scale,
    pub upgrade: NewRelease<'a>,
    pub engine: Engine,
    /// Where the nodes run, if not on this machine.
    pub place: Option<&'a Inventory>,
    /// Whether all checks are demanded.
    pub is_strict: bool,
    pub evidence: EvidenceLevel,
}

/// Loads scenario files, all scenarios in directories, and built-in scenarios by their names. Those in directories that are not
/// possible with this store, at this scale or in this place are skipped with a note. Returns the scenarios and the first error messages.
pub fn select_scenarios(
    paths: &[PathBuf],
    conditions: &Conditions<'_>,
    on_note: OnNote<'_>,
) -> (Vec<SelectedScenario>, Vec<String>) {
    let (mut selected, mut errors) = (Vec::<SelectedScenario>::new(), Vec::new());
    for path in paths {
        let in_folder = path.is_dir();
        let sources = find_sources(path, on_note).unwrap_or_else(|error| {
            errors.push(error);
            Vec::new()
        });
        for source in sources {
            match conditions.load(&source, in_folder) {
                Ok(scenario) => {
                    let label = label(&scenario.name, &selected);
                    selected.push(conditions.select(label, source, scenario));
                }
                Err(Obstacle::Skip(why)) => on_note(&format!("skipped: {source}: {why}")),
                Err(Obstacle::Error(error)) => errors.push(error),
            }
        }
    }
    if errors.len() > PROBLEMS_SHOWN_MAX {
        let others = errors.split_off(PROBLEMS_SHOWN_MAX).len();
        errors.push(format!("and errors in {}", record::format::count(others, "more scenario")));
    }
    let is_limited =
        conditions.place.is_some() || conditions.url.is_some() || conditions.scale != Scale::default();
    if is_limited && selected.is_empty() && errors.is_empty() {
        errors.push("error: no scenario is left to run; the notes above say why".to_owned());
    }
    (selected, errors)
}

/// Why a scenario does not run.
enum Obstacle {
    /// The scenario comes from a directory, and is not possible with the chosen store, scale or place.
    Skip(String),
    /// The scenario is invalid, or was named explicitly although it is not possible.
    Error(String),
}

impl<'a> Conditions<'a> {
    /// The conditions that the flags of a run ask for, with the store and the place that they name.
    pub fn of(flags: &RunFlags, store: Option<&'a Store>, place: Option<&'a Inventory>) -> Conditions<'a> {
        Conditions {
            store,
            allow_faults: flags.allow_faults,
            url_files: flags.url_files.clone(),
            scale: flags.scale,
            engine: flags.engine,
            place,
            is_strict: flags.strict,
            evidence: flags.evidence.unwrap_or_default(),
            ..Conditions::default()
        }
    }

    /// A built-in scenario, whatever files there are. Returns an error message if it cannot run.
    pub(crate) fn select_built_in(&self, name: &str) -> Result<SelectedScenario, String> {
        let included = built_in().find(|included| included.name == name);
        self.select_one(
            name,
            ScenarioSource::BuiltIn(included.ok_or_else(|| unknown_scenario(Path::new(name)))?),
        )
    }

    /// Returns an error message if the scenario cannot run.
    pub fn select_one(&self, name: &str, source: ScenarioSource) -> Result<SelectedScenario, String> {
        match self.load(&source, false) {
            Ok(scenario) => Ok(self.select(name.to_owned(), source, scenario)),
            Err(Obstacle::Skip(error) | Obstacle::Error(error)) => Err(error),
        }
    }

    fn select(&self, label: String, source: ScenarioSource, mut scenario: Scenario) -> SelectedScenario {
        (scenario.has_consent, scenario.cluster.url_files) = (self.allow_faults, self.url_files.clone());
        let demands = source.demands().or_strict(self.is_strict);
        SelectedScenario { label, source, scenario: scenario.demanding(demands).judged_by(self.evidence) }
    }

    fn load(&self, source: &ScenarioSource, in_folder: bool) -> Result<Scenario, Obstacle> {
        let overrides = Overrides {
            store: self.store,
            url: self.url,
            settings: self.settings,
            scale: self.scale,
            upgrade: self.upgrade,
            ..Overrides::default()
        };
        let scenario = source.load(overrides).map_err(|error| match error.lack() {
            Some(unsupported) if in_folder && (self.store.is_some() || self.url.is_some()) => {
                Obstacle::Skip(unsupported.to_owned())
            }
            _ => match misfit(source, overrides, &error).filter(|_| in_folder) {
                Some(why) => Obstacle::Skip(why),
                None => Obstacle::Error(error.to_string()),
            },
        })?;
        let demanding = scenario.clone().demanding(source.demands().or_strict(self.is_strict));
        let refusals = admit_here(&demanding, self.place, self.engine, &program::executable());
        if in_folder && refusals.iter().any(|refusal| !refusal.is_of_engine()) {
            let reasons: Vec<String> = refusals.iter().map(Refusal::why).collect();
            return Err(Obstacle::Skip(reasons.join("; ")));
        }
        if refusals.is_empty() {
            Ok(scenario)
        } else {
            Err(Obstacle::Error(refusal_errors(source, &refusals)))
        }
    }
}

/// The first error of a scenario that would have none at its own scale.
fn misfit(source: &ScenarioSource, overrides: Overrides<'_>, error: &ScenarioError) -> Option<String> {
    let (scale, flags) = (Scale::default(), overrides.scale.words());
    let ScenarioError::Wrong { problems, .. } = error else {
        return None;
    };
    let first = problems.iter().find(|problem| problem.severity == Severity::Error)?;
    let is_valid = || {
        let loaded = source.load(Overrides { scale, ..overrides });
        loaded.err().is_none_or(|error| error.lack().is_some() && overrides.store.is_some())
    };
    (!flags.is_empty() && is_valid()).then(|| format!("with {}, {}", flags.join(" "), first.message))
}

/// An error message for each reason why a scenario cannot run.
pub(crate) fn refusal_errors(source: &ScenarioSource, refusals: &[Refusal]) -> String {
    let errors = refusals.iter().map(|refusal| format!("error: {source}: {refusal}"));
    errors.collect::<Vec<_>>().join("\n")
}

/// What an argument stands for. Anything that exists takes precedence over a built-in scenario of the same name.
fn find_sources(path: &Path, on_note: OnNote<'_>) -> Result<Vec<ScenarioSource>, String> {
    let included = built_in().find(|included| path.to_str() == Some(included.name));
    // If it is unknown whether the path exists, reading the file reports why.
    if path.try_exists().unwrap_or(true) {
        if path.is_file() && is_store_file(path) {
            let file = path.display();
            return Err(format!(
                "error: {file} is a store file, not a scenario; run one on it, as in `chaos run leader-kill --target {file}`"
            ));
        }
        let (what, sources) = if path.is_dir() {
            ("directory", sources_in(path))
        } else {
            ("file", Ok(vec![ScenarioSource::File(path.to_owned())]))
        };
        if let Some(Included { name, .. }) = included {
            on_note(&format!(
                "note: `{name}` is a {what} here, which is used instead of the built-in scenario; rename it to run that one"
            ));
        }
        return sources;
    }
    match (checkout_file(path), included) {
        (Some(file), _) => Ok(vec![ScenarioSource::File(file)]),
        (None, Some(included)) => Ok(vec![ScenarioSource::BuiltIn(included)]),
        (None, None) => Err(unknown_scenario(path)),
    }
}

const CHECKOUT_FOLDER: &str = "chaos/scenarios";

/// All scenarios that commands know by name.
pub fn built_in() -> impl Iterator<Item = &'static Included> {
    INCLUDED.iter().chain(gallery::scenarios())
}

/// All scenarios in a directory.
fn sources_in(folder: &Path) -> Result<Vec<ScenarioSource>, String> {
    match scenario_files(folder) {
        Ok(files) if files.is_empty() => Err(format!(
            "error: no scenario in {}; name a directory with files that end in .yaml",
            folder.display()
        )),
        Ok(files) => Ok(files.into_iter().map(ScenarioSource::File).collect()),
        Err(error) => Err(format!("error: cannot list {}: {error}", folder.display())),
    }
}

/// The file of the scenario with this name in a checkout. `chaos list` shows it, and it may differ from the built-in one.
fn checkout_file(name: &Path) -> Option<PathBuf> {
    let name = name.to_str().filter(|name| Scenario::is_valid_name(name))?;
    let file = checkout_folder()?.join(format!("{name}.yaml"));
    file.is_file().then_some(file)
}

/// The built-in scenario of this name, which may also be given as `chaos list` prints it in a checkout.
pub fn built_in_named(text: &str) -> Result<&'static Included, String> {
    let file = text.strip_prefix(CHECKOUT_FOLDER).and_then(|file| file.strip_prefix('/'));
    let name = file.and_then(|file| file.strip_suffix(".yaml")).unwrap_or(text);
    built_in().find(|one| one.name == name).ok_or_else(|| {
        let meant = nearest(name, built_in().map(|one| one.name));
        let question = meant.map(|meant| format!("did you mean `{meant}`? "));
        format!("no built-in scenario has this name; {}`chaos list` shows all", question.unwrap_or_default())
    })
}

/// The error for an argument that stands for nothing.
fn unknown_scenario(path: &Path) -> String {
    let file = path.with_extension("yaml");
    let name = path.file_stem().and_then(OsStr::to_str).unwrap_or_default();
    let meant = if file.is_file() {
        Some(file.display().to_string())
    } else {
        nearest(name, built_in().map(|included| included.name)).map(str::to_owned)
    };
    let question = meant.map(|meant| format!("did you mean `{meant}`? "));
    format!(
        "error: there is neither a file nor a built-in scenario `{}`; {}`chaos list` shows all scenarios",
        path.display(),
        question.unwrap_or_default()
    )
}

impl ScenarioSource {
    pub fn load(&self, overrides: Overrides<'_>) -> Result<Scenario, ScenarioError> {
        match self {
            ScenarioSource::File(path) => Scenario::load_with(path, overrides),
            ScenarioSource::BuiltIn(included) => included.load_with(overrides),
            ScenarioSource::Flags(text) => {
                Scenario::parse_with(Path::new(FLAGS), text, overrides).map_err(|mut error| {
                    // The user has never seen that text, so its lines would only confuse them.
                    if let ScenarioError::Wrong { problems, .. } = &mut error {
                        problems.iter_mut().for_each(|problem| problem.place = None);
                    }
                    error
                })
            }
        }
    }

    /// The checks that the scenario names.
    pub fn demands(&self) -> Demands {
        match self {
            ScenarioSource::File(path) => Scenario::demands_of_file(path, &self.text()),
            ScenarioSource::BuiltIn(included) => Scenario::demands_in(included.text),
            ScenarioSource::Flags(text) => Scenario::demands_in(text),
        }
    }

    /// The text of the scenario, for messages that quote it. Empty if the file is gone.
    pub fn text(&self) -> Cow<'static, str> {
        match self {
            ScenarioSource::File(path) => record::text_file::read(path).unwrap_or_default().into(),
            ScenarioSource::BuiltIn(included) => included.text.into(),
            ScenarioSource::Flags(text) => text.clone().into(),
        }
    }
}

impl fmt::Display for ScenarioSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ScenarioSource::File(path) => write!(f, "{}", path.display()),
            ScenarioSource::BuiltIn(included) => f.write_str(included.name),
            ScenarioSource::Flags(_) => f.write_str(FLAGS),
        }
    }
}

/// A name that no other scenario has.
fn label(name: &str, others: &[SelectedScenario]) -> String {
    let taken = |label: &String| others.iter().any(|other| other.label == *label);
    let mut labels = (2..).map(|number| format!("{name}-{number}"));
    let plain = name.to_owned();
    if taken(&plain) { labels.find(|label| !taken(label)).unwrap_or(plain) } else { plain }
}

/// The directory of the scenarios in a checkout, where somebody may be changing them. Commands use the built-in scenarios
/// where it is absent.
pub fn checkout_folder() -> Option<PathBuf> {
    let folder = PathBuf::from(CHECKOUT_FOLDER);
    folder.is_dir().then_some(folder)
}

/// The scenario files in a directory, sorted.
pub fn scenario_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let is_yaml = path
            .extension()
            .is_some_and(|extension| ["yaml", "yml"].iter().any(|one| extension.eq_ignore_ascii_case(one)));
        files.extend((is_yaml && !is_store_file(&path)).then_some(path));
    }
    files.sort();
    Ok(files)
}

/// Whether a file describes a store, as one may beside the scenarios that name it. A scenario has neither of these fields.
fn is_store_file(path: &Path) -> bool {
    let text = record::text_file::read(path).unwrap_or_default();
    let fields: BTreeMap<String, IgnoredAny> = parse_yaml(&text).unwrap_or_default();
    (fields.contains_key("node") || fields.contains_key("kinds")) && fields.contains_key("client")
}

/// The name of the suite, which is named after its only scenario, or else its only directory.
pub fn suite_name(paths: &[PathBuf], selected: &[SelectedScenario]) -> String {
    let folder = match paths {
        [folder] => folder.canonicalize().ok(),
        _ => None,
    };
    match (selected, folder.as_deref().and_then(Path::file_name).and_then(OsStr::to_str)) {
        ([only], _) => only.label.clone(),
        (_, Some(folder)) => folder.to_owned(),
        _ => "suite".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(folder: &Path, file: &str, name: &str) -> PathBuf {
        let path = folder.join(file);
        std::fs::write(&path, format!("name: {name}\nduration: 5s\n")).unwrap();
        path
    }

    #[test]
    fn a_folder_selects_its_scenarios_in_order_with_unique_labels() {
        let folder = tempfile::Builder::new().prefix("nightly").tempdir().unwrap();
        let folder = folder.path();
        write(folder, "b.YAML", "twin");
        write(folder, "a.yaml", "twin");
        std::fs::write(folder.join("notes.txt"), "not a scenario").unwrap();
        let paths = [folder.to_owned(), folder.join("a.yaml")];
        let (selected, errors) = select_scenarios(&paths, &Conditions::default(), &|_| {});
        assert!(errors.is_empty(), "{errors:?}");
        let found: Vec<(&str, &str)> = selected
            .iter()
            .map(|one| {
                let ScenarioSource::File(path) = &one.source else { panic!("{} is no file", one.source) };
                (path.file_name().unwrap().to_str().unwrap(), one.label.as_str())
            })
            .collect();
        assert_eq!(found, [("a.yaml", "twin"), ("b.YAML", "twin-2"), ("a.yaml", "twin-3")]);
        assert_eq!(suite_name(&paths, &selected), "suite");
        assert!(suite_name(&paths[..1], &selected).starts_with("nightly"));
        assert_eq!(suite_name(&paths[..1], &selected[..1]), "twin");
    }

    #[test]
    fn all_errors_are_reported_at_once() {
        let folder = tempfile::tempdir().unwrap();
        let empty = folder.path().join("empty");
        std::fs::create_dir(&empty).unwrap();
        let wrong = write(folder.path(), "wrong.yaml", "NOT A NAME");
        let (selected, errors) = select_scenarios(
            &[empty, wrong, folder.path().join("missing.yaml")],
            &Conditions::default(),
            &|_| {},
        );
        assert!(selected.is_empty());
        assert_eq!(errors.len(), 3, "{errors:?}");
        assert!(errors[0].contains("no scenario in"), "{errors:?}");
        assert!(errors[1].contains("wrong.yaml:1:7"), "{errors:?}");
    }

    #[test]
    fn files_and_built_in_scenarios_are_selected_together() {
        let folder = tempfile::tempdir().unwrap();
        let file = write(folder.path(), "own.yaml", "leader-kill");
        let file = file.display().to_string();
        let paths = ["leader-kill", &file, "postgres-lock"].map(PathBuf::from);
        let (selected, errors) = select_scenarios(&paths, &Conditions::default(), &|_| {});
        assert!(errors.is_empty(), "{errors:?}");
        let found = selected.iter().map(|one| (one.source.to_string(), &*one.label));
        let found: Vec<(String, &str)> = found.collect();
        let expected = [
            ("leader-kill".to_owned(), "leader-kill"),
            (file, "leader-kill-2"),
            ("postgres-lock".to_owned(), "postgres-lock"),
        ];
        assert_eq!(found, expected);
        assert!(selected[0].source.text().contains("name: leader-kill"));
        assert_eq!(selected[1].source.text(), "name: leader-kill\nduration: 5s\n");
    }

    #[test]
    fn each_scenario_of_the_gallery_can_be_repeated_by_its_name() {
        // This executable has no tracer to admit the others with.
        for entry in gallery::ENTRIES.iter().filter(|entry| !entry.scenario().unwrap().needs_tracer()) {
            let argument = ScenarioSource::BuiltIn(&entry.included).to_string();
            let (selected, errors) = select_scenarios(&[argument.into()], &Conditions::default(), &|_| {});
            assert!(errors.is_empty(), "{errors:?}");
            assert_eq!(selected[0].source.text(), entry.included.text);
        }
    }

    #[test]
    fn an_unknown_scenario_is_an_error_with_the_nearest_one() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "own.yaml", "own");
        let path = |name: &str| folder.path().join(name).display().to_string();
        let error = |argument: &str| {
            let (selected, errors) =
                select_scenarios(&[PathBuf::from(argument)], &Conditions::default(), &|_| {});
            assert!(selected.is_empty());
            errors.concat()
        };
        assert_eq!(
            error("leader-kil"),
            "error: there is neither a file nor a built-in scenario `leader-kil`; did you mean `leader-kill`? \
             `chaos list` shows all scenarios"
        );
        assert!(error("nowhere.yaml").contains("`nowhere.yaml`; `chaos list` shows"));
        assert!(error(&path("leader-kill.yaml")).contains("did you mean `leader-kill`?"));
        let own_file = format!("did you mean `{}`?", path("own.yaml"));
        assert!(error(&path("own")).contains(&own_file));
    }

    /// On two hosts, only the first of these is possible.
    fn write_three(folder: &Path) {
        let scenario = |file: &str, rest: &str| {
            let name = file.trim_end_matches(".yaml");
            let text = format!("name: {name}\nduration: 20s\ncluster: {{ nodes: 2 }}\n{rest}\n");
            std::fs::write(folder.join(file), text).unwrap();
        };
        scenario("fits.yaml", "");
        scenario("moves.yaml", "faults: [{ move: { target: n1, at: 5s, for: 1s } }]");
        write(folder, "needs-three.yaml", "needs-three");
    }

    #[test]
    fn what_is_not_possible_is_skipped_in_folders_and_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let (lab, scenarios) = (folder.path().join("lab.yaml"), folder.path().join("scenarios"));
        std::fs::write(&lab, "ssh: { hosts: [db1, db2] }").unwrap();
        std::fs::create_dir(&scenarios).unwrap();
        write_three(&scenarios);
        let place = Inventory::load(&lab).unwrap();
        let conditions = Conditions { place: Some(&place), ..Conditions::default() };
        let select = |path: &Path| select_scenarios(&[path.to_owned()], &conditions, &|_| {});

        let (selected, errors) = select(&scenarios);
        assert!(errors.is_empty(), "{errors:?}");
        let labels: Vec<&str> = selected.iter().map(|one| &*one.label).collect();
        assert_eq!(labels, ["fits"]);

        let (_, errors) = select(&scenarios.join("moves.yaml"));
        assert!(errors[0].contains("moves.yaml: `move` is not possible here"), "{errors:?}");
        let (_, errors) = select(&scenarios.join("needs-three.yaml"));
        assert!(errors[0].ends_with("name 1 more host in that file"), "{errors:?}");

        std::fs::remove_file(scenarios.join("fits.yaml")).unwrap();
        let (_, errors) = select(&scenarios);
        assert!(errors[0].contains("no scenario is left to run"), "{errors:?}");
    }

    #[test]
    fn what_the_simulator_lacks_is_refused_even_in_folders() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), "own.yaml", "own");
        let etcd = folder.path().join("etcd.yaml");
        std::fs::write(&etcd, "name: other\nduration: 5s\ncluster: { target: etcd }\n").unwrap();
        let conditions = Conditions { engine: Engine::Sim, ..Conditions::default() };
        for path in [folder.path().to_owned(), etcd] {
            let (_, errors) = select_scenarios(&[path], &conditions, &|_| {});
            let [error] = &errors[..] else { panic!("{errors:?}") };
            assert!(error.ends_with("; run it with --engine process"), "{error}");
        }
    }

    #[test]
    fn a_folder_in_which_the_store_can_do_nothing_is_no_error() {
        let folder = tempfile::tempdir().unwrap();
        let text = "name: moves\nduration: 20s\nfaults: [{ move: { target: n1, at: 5s, for: 1s } }]\n";
        std::fs::write(folder.path().join("moves.yaml"), text).unwrap();
        let store = Store::built_in("etcd").unwrap();
        let conditions = Conditions { store: Some(&store), ..Conditions::default() };
        let (selected, errors) = select_scenarios(&[folder.path().to_owned()], &conditions, &|_| {});
        assert!(selected.is_empty() && errors.is_empty(), "{errors:?}");
    }
}
