//! A recorded run, with everything needed to repeat it.
//!
//! The scenario comes from the run folder, where all defaults and random choices are written out, and so do the store file
//! and the file that says where the nodes ran. The flags come from the command in the manifest, which the caller parses.

use std::fs;
use std::path::{Path, PathBuf};

use analysis::timeline::Demands;
use edges::secrets::{MASK, mask_options, mask_setting};
use hosts::place::Inventory;
use judge::symptom::Symptom;
use record::format::printable;
use record::{
    EvidenceLevel, Manifest, OBSERVATIONS_FILE, RunFolder, RunKind, SUITE_FILE, Verdict, own_sha256,
};
use reports::cli::run_path;
use runner::{Changes, Engine, PLACE_FILE, SCENARIO_FILE, hazards, is_sealed};
use scenario::{Overrides, STORE_FILE, Scale, Scenario, admit_here, masked_url};

use crate::flags::RunFlags;
use crate::selection::{ScenarioSource, SelectedScenario, refusal_errors};
use crate::{OnNote, program};

/// Parses a command line of `chaos run` or `chaos drill`.
pub type ParseRun = fn(&[String]) -> Option<RunFlags>;

pub struct RecordedRun {
    pub folder: RunFolder,
    /// The original flags, without those that the scenario has taken in.
    pub flags: RunFlags,
    pub scenario: SelectedScenario,
    /// Where to run the nodes, if not on this machine.
    pub place: Option<Inventory>,
    /// Whether `place` comes from the run folder, and not from the user.
    pub names_place: bool,
    pub seed: u64,
    /// The passwords and tokens that come from the user, and not from the run folder.
    given_secrets: Vec<String>,
    /// How to plant the bugs of the run, unless they are planted.
    pub planting_advice: Option<String>,
    /// What the run found; absent if it was killed before its verdict.
    pub symptom: Option<Symptom>,
}

/// The settings and arguments of nodes from which a recorded run takes its passwords and tokens.
#[derive(Clone, Copy, Default)]
pub struct Secrets<'a> {
    pub(crate) settings: &'a [(String, String)],
    pub(crate) node_arguments: &'a [String],
}

impl<'a> Secrets<'a> {
    /// Returns an error message for a setting that is no secret, because that would make it another run.
    pub fn only(with: &'a [(String, String)], node_arguments: &'a [String]) -> Result<Secrets<'a>, String> {
        let settings = with.iter().map(|(name, value)| (format!("--with {name}"), value));
        let arguments = node_arguments.iter().map(|value| ("--node-arg".to_owned(), value));
        if let Some((option, _)) = settings.chain(arguments).find(|(_, value)| value.contains(MASK)) {
            return Err(format!(
                "error: `{option}` has {MASK} in it; put the password or token of the run in its place"
            ));
        }
        let mut given = with.iter();
        if let Some((name, _)) = given.find(|(name, value)| mask_setting(name, value) == *value) {
            return Err(format!(
                "error: `{name}` is no password or token, so the record has it; to change it, use `chaos run` with the {SCENARIO_FILE} of the run"
            ));
        }
        Ok(Secrets { settings: with, node_arguments })
    }

    /// The values and arguments that have a secret.
    fn values(self) -> Vec<String> {
        let settings = self.settings.iter().map(|(name, value)| (value, mask_setting(name, value)));
        let arguments = self.node_arguments.iter().zip(mask_options(self.node_arguments));
        let secret = settings.chain(arguments).filter(|(given, masked)| *given != masked);
        secret.map(|(given, _)| given.clone()).collect()
    }

    /// The arguments that the nodes of a run had, from those in its record. Returns the reason if these secrets do not complete them.
    fn unmasked(&self, recorded: &[String]) -> Result<Vec<String>, String> {
        if mask_options(self.node_arguments) == recorded {
            Ok(self.node_arguments.to_vec())
        } else if !self.node_arguments.is_empty() {
            let recorded = record::format::command(recorded);
            Err(printable(&format!("its nodes had other arguments than --node-arg gives: [{recorded}]")))
        } else if recorded.iter().any(|argument| argument.contains(MASK)) {
            Err("a password or token in --node-arg was not recorded; give each --node-arg of the run again"
                .to_owned())
        } else {
            Ok(recorded.to_vec())
        }
    }
}

impl RecordedRun {
    /// The episode during which the run has failed, if its files show that.
    pub(crate) fn suspect(&self) -> Option<usize> {
        let (verdict, timeline) = (self.folder.read_verdict().ok()??, self.folder.read_timeline().ok()??);
        let episodes = self.folder.read_episodes().ok()?.runs;
        runner::exploration::suspect(&verdict, &episodes, timeline.halt.as_ref(), timeline.final_reads_from)
    }

    /// Reads a run by its directory or name. With the file `on`, the nodes run where it says, and not where they ran
    /// before. `secrets` has what the record leaves out. Returns an error message if the run cannot be repeated.
    pub fn read(
        path: &Path,
        on: Option<&Path>,
        secrets: Secrets<'_>,
        parse: ParseRun,
        on_note: OnNote<'_>,
    ) -> Result<RecordedRun, String> {
        let path = &run_of_find(lasting_path(path), on_note);
        if reports::is_archive(path) {
            let message = "is a packed run, from which nothing is started; judge it with `chaos check`";
            return Err(format!("error: {} {message}", path.display()));
        }
        if path.join(SUITE_FILE).is_file() {
            let message = "is a suite; name the directory of one of its runs";
            return Err(format!("error: {} {message}", path.display()));
        }
        let folder = RunFolder::open(path).map_err(|error| format!("error: {error}"))?;
        let refuse = |why: &str| format!("error: {} cannot be repeated: {why}", path.display());
        let damaged = |error| refuse(&format!("{error}"));
        let manifest = folder.read_manifest().map_err(damaged)?;
        let manifest = manifest
            .ok_or_else(|| refuse("it has no manifest.json, which holds the seed and the options"))?;
        if manifest.kind != RunKind::Chaos {
            return Err(refuse("it is a load test; `loadgen show` prints its command"));
        }
        let scenario_path = folder.file(SCENARIO_FILE);
        if !scenario_path.is_file() {
            return Err(refuse("it has no scenario.yaml"));
        }
        let is_secret = |(name, value): &&(String, String)| mask_setting(name, value) != *value;
        let settings = Vec::from_iter(secrets.settings.iter().filter(is_secret).cloned());
        let overrides = Overrides { settings: &settings, ..Overrides::default() };
        let mut scenario =
            Scenario::load_with(&scenario_path, overrides).map_err(|error| error.to_string())?;
        let verdict: Option<Verdict> = folder.read_verdict().map_err(damaged)?;
        let first = parse(program::split_planted_bugs(&manifest.command).1)
            .ok_or_else(|| refuse("this version cannot parse the command in its manifest.json"))?;
        scenario.max_memory = first.scale.max_memory;
        let mut flags = flags_to_repeat(first, &folder, on);
        flags.node_arguments = secrets.unmasked(&flags.node_arguments).map_err(|why| refuse(&why))?;
        // Earlier releases recorded the watches, scans and sessions that their simulator left out.
        if flags.engine == Engine::Sim && !folder.file(OBSERVATIONS_FILE).is_file() {
            let workload = &mut scenario.workload;
            (workload.watches, workload.scans, workload.sessions) = (0.into(), 0.into(), 0.into());
        }
        scenario.demands = Demands::recorded(&manifest);
        // The caller asks for it, with the `unchosen_actions`.
        (scenario.has_consent, scenario.cluster.url_files) = (true, flags.url_files.clone());
        if let Some(Err(why)) = scenario.cluster.masked_login() {
            return Err(refuse(&why));
        }
        let place = flags.load_place(&[])?;
        let scenario = SelectedScenario {
            label: scenario.name.value.clone(),
            source: ScenarioSource::File(scenario_path),
            scenario,
        };
        let refusals = admit_here(&scenario.scenario, place.as_ref(), flags.engine, &program::executable());
        if !refusals.is_empty() {
            return Err(refusal_errors(&scenario.source, &refusals));
        }
        check_store_files(&manifest, &scenario.scenario, &folder, on_note).map_err(|why| refuse(&why))?;
        warn_about_other_build(&manifest, on_note);
        Ok(RecordedRun {
            flags,
            scenario,
            names_place: place.is_some() && on.is_none(),
            place,
            seed: manifest.seed,
            given_secrets: secrets.values(),
            planting_advice: program::planting_advice(&manifest.command),
            symptom: verdict.as_ref().map(Symptom::of),
            folder,
        })
    }

    /// Overrides the level of evidence of the run, if `--evidence` is given.
    pub fn judged_by(mut self, evidence: Option<EvidenceLevel>) -> RecordedRun {
        if let Some(level) = evidence {
            self.flags.evidence = evidence;
            self.scenario.scenario = self.scenario.scenario.judged_by(level);
        }
        self
    }

    /// Whether all runs of the scenario are the same: simulated, with one seed. Repeating them would measure nothing.
    pub fn is_deterministic(&self) -> bool {
        self.flags.engine == Engine::Sim && self.scenario.scenario.episodes.is_empty()
    }

    /// Lists the actions that come from the run folder, and that the user has not chosen. Other machines are listed even if the folder is
    /// sealed: their users may have agreed to one run, and not to the next.
    pub fn unchosen_actions(&self) -> Vec<String> {
        let (flags, scenario) = (&self.flags, &self.scenario.scenario);
        let mut actions = hazards(scenario, &flags.node_arguments, flags.toxiproxy.as_deref());
        // The simulator starts nothing.
        if flags.engine == Engine::Sim || is_sealed(&self.folder, &actions) {
            actions.clear();
        } else if scenario.cluster.target.user_file().is_some() {
            let copy = self.folder.file(STORE_FILE);
            actions.push(format!("replace the placeholders as its store file says: read {}", copy.display()));
        }
        // A seal shows who has written a command, and not that it may run again.
        for command in scenario.commands().map(|words| format!("run the command `{words}`")) {
            if !actions.contains(&command) {
                actions.push(command);
            }
        }
        if let Some(url) = &scenario.cluster.url {
            let files = record::format::command(&flags.words_of_url_files());
            actions.push(
                format!("write to the running cluster at {} {files}", masked_url(url)).trim_end().to_owned(),
            );
        }
        if let Some(place) = self.place.as_ref().filter(|_| self.names_place) {
            let preview = place.preview(scenario.cluster.nodes.value as usize);
            actions.extend(
                place.running().map(|_| "inject faults into a cluster that others may use".to_owned()),
            );
            actions.push(format!("use {}", preview.hosts.join(", ")));
            actions.extend(preview.steps);
        }
        for action in &mut actions {
            for secret in &self.given_secrets {
                *action = action.replace(secret, MASK);
            }
        }
        actions
    }
}

/// The flags with which a run is repeated, from those that it had.
fn flags_to_repeat(first: RunFlags, folder: &RunFolder, on: Option<&Path>) -> RunFlags {
    // The file that the user names now, or else the copy in the directory, or else the one that was named for the run.
    let copy = Some(folder.file(PLACE_FILE)).filter(|copy| copy.is_file());
    let on = on.map(Path::to_owned).or(copy).or(first.on);
    RunFlags {
        // Other hosts cannot reach the toxiproxy-server.
        toxiproxy: first.toxiproxy.filter(|_| on.is_none()),
        on,
        // The scenario in the run folder has these, and a store file may have changed since.
        store_words: Vec::new(),
        scale: Scale::default(),
        // A directory from elsewhere must not choose a port to open.
        proxy_api: None,
        ..first
    }
}

/// The path of a run, without the link `latest`: that leads to another run as soon as this one is repeated.
fn lasting_path(given: &Path) -> PathBuf {
    // A shell completes a directory with a slash, which follows the link.
    let path: PathBuf = run_path(given).components().collect();
    match fs::read_link(&path) {
        Ok(target) => path.with_file_name(target),
        Err(_) => path,
    }
}

/// A hunt stands for the run of its most severe find.
fn run_of_find(path: PathBuf, on_note: OnNote<'_>) -> PathBuf {
    let hunt = record::Hunt::read(&path).ok().flatten();
    let Some(find) = hunt.as_ref().and_then(|hunt| hunt.finds.first()) else {
        return path;
    };
    let run = path.join(&find.folder);
    on_note(&printable(&format!("note: using {}, the first find of the hunt", run.display())));
    run
}

/// The store file comes from the run folder, but what it names below `{here}` is used as it is today, for example after a fix.
fn check_store_files(
    manifest: &Manifest,
    scenario: &Scenario,
    folder: &RunFolder,
    on_note: OnNote<'_>,
) -> Result<(), String> {
    let Some(file) = scenario.cluster.target.user_file() else {
        return Ok(());
    };
    let (changes, recorded) = (Changes::since(manifest, scenario), folder.file(SCENARIO_FILE));
    if let Some(gone) = changes.gone.first() {
        return Err(printable(&format!(
            "its store file needs {}, which is gone; put it back, or correct `path` in {}: `{{here}}` is the directory of that path",
            gone.display(),
            recorded.display()
        )));
    }
    let note = |text: String| on_note(&printable(&format!("note: {text}")));
    for path in changes.changed {
        note(format!("{} has changed since the run, and is used as it is now", path.display()));
    }
    if file.path.is_file() && record::text_file::read(&file.path).is_ok_and(|text| text != file.text) {
        let words =
            [recorded.as_path(), Path::new("--target"), &file.path].map(|word| word.display().to_string());
        note(format!(
            "{} differs from its copy {}, which is used; to use the file as it is now: {} run {}",
            file.path.display(),
            folder.file(STORE_FILE).display(),
            record::format::command(&[program::name()]),
            record::format::command(&words)
        ));
    }
    Ok(())
}

/// Warns if the build or its planted bugs differ from the recorded ones: intended after a fix, but surprising otherwise.
fn warn_about_other_build(manifest: &Manifest, on_note: OnNote<'_>) {
    if let Some(advice) = program::planting_advice(&manifest.command) {
        on_note(&format!("note: {advice}"));
    }
    if let (Some(theirs), Some(ours)) = (&manifest.binary_sha256, own_sha256())
        && *theirs != ours
    {
        let commit = manifest.commit.as_deref().unwrap_or("an unknown commit");
        on_note(&format!("note: the run was recorded by another build, from {commit}"));
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use record::{MANIFEST_FILE, SCHEMA_VERSION};
    use serde_json::json;

    use super::*;

    /// Writes the record of a run on two hosts, whose original file is gone.
    fn write_record(folder: &Path) {
        let manifest = json!({
            "schema": SCHEMA_VERSION,
            "kind": "chaos",
            "name": "small",
            "about": "",
            "started_at": "2026-01-01T00:00:00Z",
            "duration": 5_000_000_000_u64,
            "seed": 7,
            "command": ["chaos", "run", "small.yaml", "--seed", "7", "--on", "/gone/lab.yaml"],
            "tool_version": "0.1.0",
            "machine": {},
            "nodes": [],
            "configuration": {},
            "partial": false,
        });
        fs::write(folder.join(MANIFEST_FILE), manifest.to_string()).unwrap();
        let scenario = "name: small\nduration: 5s\ncluster: { nodes: 2 }\n";
        fs::write(folder.join(SCENARIO_FILE), scenario).unwrap();
        fs::write(folder.join(PLACE_FILE), "ssh: { hosts: [db1, db2] }\n").unwrap();
    }

    fn read(run: &Path, on: Option<&Path>) -> Result<RecordedRun, String> {
        let parse: ParseRun =
            |command| Some(RunFlags { on: command.last().map(PathBuf::from), ..RunFlags::default() });
        RecordedRun::read(run, on, Secrets::default(), parse, &|_| {})
    }

    #[test]
    fn the_latest_run_is_read_from_its_own_folder() {
        let root = tempfile::tempdir().unwrap();
        let run = root.path().join("small-1");
        fs::create_dir(&run).unwrap();
        write_record(&run);
        let latest = root.path().join("latest");
        symlink("small-1", &latest).unwrap();
        for given in [latest.join(""), latest, run.clone()] {
            let recorded = read(&given, None).unwrap();
            assert_eq!(recorded.folder.path(), run, "{}", given.display());
        }
    }

    #[test]
    fn a_run_is_repeated_where_its_folder_or_the_user_says() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        write_record(folder);
        let on = |file: Option<&Path>| read(folder, file).map(|run| run.flags.on.unwrap());
        assert_eq!(on(None).unwrap(), folder.join(PLACE_FILE));

        let other = folder.join("other.yaml");
        fs::write(&other, "containers: { image: debian:12 }").unwrap();
        assert_eq!(on(Some(&other)).unwrap(), other);
        fs::write(&other, "ssh: { hosts: [db1] }").unwrap();
        let error = on(Some(&other)).unwrap_err();
        assert!(error.contains("name 1 more host"), "{error}");

        // As in older records.
        fs::remove_file(folder.join(PLACE_FILE)).unwrap();
        let error = on(None).unwrap_err();
        assert!(error.contains("cannot read /gone/lab.yaml"), "{error}");
    }
}
