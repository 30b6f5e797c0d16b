//! Starts the nodes of a store file.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use edges::secrets::mask_options;
use hosts::process::NODES_VARIABLE;
use notation::template;
use storefile::model::{self, Text};
use storefile::{ARGUMENTS, NodeValues, Placeholders, StoreFile};

use super::step::shown_words;
use super::{Step, addresses, programs};
use crate::store::{Settings, full_path};
use crate::target::{
    Addressing, BoxFuture, ClusterState, Installed, LocalError, Log, Plan, StartOrder, Started, Startup,
    aliases_of, create_private_folder, has_plain_characters, other_user,
};

/// The mode of a file that begins with `#!`.
const EXECUTABLE: u32 = 0o755;

/// The scripts for `node.user`.
const AS_USER: &str = include_str!("as_user.sh");
const MOUNT_ALIASES: &str = include_str!("mount_aliases.sh");

/// A store file with its settings, on the machine on which its commands run.
#[derive(Debug, Clone)]
pub struct Launcher {
    pub file: &'static StoreFile,
    /// The settings that were given.
    pub settings: Settings,
    /// Finds and starts programs.
    pub installed: Installed,
    /// Additional arguments for every node: at `{arguments}`, or at the end of its first command.
    pub arguments: Vec<String>,
    /// What the cluster's start has shown so far.
    pub state: ClusterState,
}

/// The commands of a node, at its very first start or at a later one.
pub fn start_commands(file: &StoreFile, node: usize, is_first: bool) -> Vec<&model::Command> {
    let special = if node == 0 { &file.node.first } else { &file.node.join };
    commands_with(file, node, special.as_ref().filter(|_| is_first))
}

/// The commands of a node, with `special` in place of the first.
pub(super) fn commands_with<'a>(
    file: &'a StoreFile,
    node: usize,
    special: Option<&'a model::Command>,
) -> Vec<&'a model::Command> {
    let usual = file.commands_of(node).into_iter();
    special.into_iter().chain(usual.skip(usize::from(special.is_some()))).collect()
}

/// The files of a node, with their paths.
pub(super) fn files(values: &Placeholders, node: usize) -> Vec<(PathBuf, String)> {
    let (folder, files) = (&values.nodes[node].folder, values.file.files_of(node).into_iter());
    files.map(|(name, text)| (folder.join(name), values.fill(node, text))).collect()
}

/// The `words` of each command. If none has a place for the `arguments`, they follow the first.
pub(super) fn filled(
    texts: &[&model::Command],
    arguments: &[String],
    words: impl Fn(&model::Command) -> Vec<String>,
) -> Vec<Vec<String>> {
    let mut commands: Vec<Vec<String>> = texts.iter().copied().map(words).collect();
    if texts.iter().flat_map(|command| command.iter()).all(|text| template::whole(text) != Some(ARGUMENTS)) {
        commands[0].extend(arguments.iter().cloned());
    }
    commands
}

impl Launcher {
    /// The values of the placeholders.
    pub fn values(&self, plan: &Plan) -> Placeholders {
        let state = self.state.lock();
        let mut values = addresses::placeholders_with(self.file, &self.settings, plan, &state.addressing);
        values.settings.extend(state.kept.clone());
        values
    }

    /// The commands of a node at its very first start or at a later one, to be shown: placeholders are replaced, and secrets masked.
    pub fn commands(&self, plan: &Plan, node: usize, is_first: bool) -> Vec<Vec<String>> {
        let (values, arguments) = (self.values(plan), mask_options(&self.arguments));
        filled(&start_commands(self.file, node, is_first), &arguments, |command| {
            shown_words(&values, node, command, &arguments)
        })
    }

    /// A command that runs to its end, with the placeholders, the environment and the directory of a node.
    pub fn step(&self, plan: &Plan, node: usize, command: &[Text]) -> Step {
        self.step_with(None, plan, &self.values(plan), node, command)
    }

    pub(super) fn step_with(
        &self,
        user: Option<&str>,
        plan: &Plan,
        values: &Placeholders,
        node: usize,
        command: &[Text],
    ) -> Step {
        let words = values.words_with(node, command, &self.arguments);
        let located = self.located(values, node, words);
        let mut whole = match &self.state.lock().addressing {
            Addressing::InNamespaces(prefixes) => prefixes[node].clone(),
            Addressing::Shared | Addressing::OnMachine => Vec::new(),
        };
        whole.extend(as_user(user, plan, values, node, located));
        let mut process = self.installed.run_task(&whole);
        self.set_environment(&mut process, plan, values, node);
        Step {
            words: shown_words(values, node, command, &self.arguments),
            place: self.file.cite(command.first().and_then(Text::location)),
            command: process,
        }
    }

    /// The process of a node that runs these commands.
    pub(super) fn process_of(
        &self,
        plan: &Plan,
        values: &Placeholders,
        node: usize,
        texts: &[&model::Command],
    ) -> Command {
        let commands =
            filled(texts, &self.arguments, |command| values.words_with(node, command, &self.arguments))
                .into_iter();
        let mut commands: Vec<Vec<String>> =
            commands.map(|words| self.located(values, node, words)).collect();
        commands[0] = as_user(other_user(self.file), plan, values, node, commands[0].clone());
        let mut process = match commands[0].split_first() {
            Some((program, arguments)) if self.file.node.single_process => {
                let mut process = self.installed.run(Path::new(program));
                process.args(arguments);
                process
            }
            _ => self.installed.run_group(&commands),
        };
        self.set_environment(&mut process, plan, values, node);
        process
    }

    /// Replaces the program's name in a command with its path. A program that is missing fails when it is started, and says so in its
    /// output.
    fn located(&self, values: &Placeholders, node: usize, mut words: Vec<String>) -> Vec<String> {
        if let Some(program) = words.first_mut()
            && let Some(path) = programs::find(&self.installed, values, node, program)
        {
            *program = path;
        }
        words
    }

    /// Gives a process the environment and the working directory of a node.
    fn set_environment(&self, process: &mut Command, plan: &Plan, values: &Placeholders, node: usize) {
        let inherited = std::env::vars_os().map(|(name, _)| name);
        for name in inherited.filter(|name| self.file.withholds(&name.to_string_lossy())) {
            process.env_remove(name);
        }
        // Scripts find the same programs as commands.
        process.envs(self.installed.search_path().map(|path| ("PATH", path)));
        let temporary = std::env::temp_dir();
        if !temporary.is_absolute() || !has_plain_characters(&temporary) {
            process.env_remove("TMPDIR");
        }
        let nodes = fs::canonicalize(&plan.folder).ok();
        // A process learns the real path of its working directory. Without a locale, Java cannot decode accents in it.
        let mut real =
            nodes.iter().cloned().chain(std::env::current_dir()).chain([self.file.here().to_owned()]);
        if real.any(|path| !path.as_os_str().is_ascii()) {
            process.env("LC_ALL", "C.UTF-8");
        }
        let variables = self.file.variables_of(node).into_iter();
        let variables = variables.map(|(name, value)| (name, values.fill(node, value)));
        process.envs(variables.filter(|(name, value)| !(value.is_empty() && self.file.withholds(name))));
        process.envs(nodes.map(|nodes| (NODES_VARIABLE, nodes)));
        process.current_dir(directory(values, node));
    }
}

impl Startup for Launcher {
    fn file(&self) -> &'static StoreFile {
        self.file
    }

    fn state(&self) -> &ClusterState {
        &self.state
    }

    fn placeholders(&self, plan: &Plan) -> Placeholders {
        self.values(plan)
    }

    fn check_log(&self, log: &Log) -> Result<(), String> {
        let ignored = log.lines().find(|line| self.file.ignores_setting(&self.settings, line));
        ignored.map_or(Ok(()), |line| {
            Err(format!(
                "a setting is not in force; correct it, or leave it out. From the log: {}",
                Log::new(line).cause()
            ))
        })
    }

    fn order(&self, nodes: usize) -> StartOrder {
        StartOrder {
            nodes,
            prepares: (0..nodes).any(|node| self.file.prepare_of(node).is_some()),
            groups: match &self.file.kinds[..] {
                [] if self.file.node.join.is_some() => vec![1; nodes],
                [] => vec![nodes],
                kinds => kinds.iter().map(|kind| kind.members().len()).collect(),
            },
            setup: self.setup_order(nodes),
            limit: self.file.starts_within(),
        }
    }

    fn write_files(&self, plan: &Plan, node: usize) -> Result<(), LocalError> {
        let values = self.values(plan);
        let NodeValues { folder, data, .. } = &values.nodes[node];
        if self.state.lock().addressing == Addressing::OnMachine {
            addresses::check_fixed_ports(self.file, &values.nodes[node])?;
        }
        let failed = |path: &PathBuf| {
            let path = path.clone();
            |source| LocalError::Folder { path, source }
        };
        // What a store creates itself may be open to all, so the directory around it is not.
        create_private_folder(if self.file.node.creates_data { folder } else { data })?;
        fs::create_dir_all(folder).map_err(failed(folder))?;
        for (path, text) in files(&values, node) {
            write_file(&path, &text).map_err(failed(&path))?;
        }
        if other_user(self.file).is_some() {
            let (nodes, written) = (full_path(&plan.folder), files(&values, node));
            let written = written.iter().map(|(path, _)| path).chain([folder]);
            let parts = written.flat_map(|path| path.ancestors().take_while(|part| part.starts_with(&nodes)));
            // The data belongs to `node.user`, and some stores refuse it if it is open to others.
            for path in parts.filter(|part| part != data) {
                open_to_all(path).map_err(failed(&path.to_owned()))?;
            }
        }
        Ok(())
    }

    fn prepare<'a>(&'a self, plan: &'a Plan, node: usize) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let Some(command) = self.file.prepare_of(node) else {
                return Ok(());
            };
            let ran = self
                .step_with(other_user(self.file), plan, &self.values(plan), node, command)
                .succeed(self.file.starts_within())
                .await;
            ran.map(drop).map_err(|what| format!("`prepare` of {}: {what}", plan.seats[node].name))
        })
    }

    fn process(&self, plan: &Plan, node: usize, is_first: bool) -> Command {
        let texts = start_commands(self.file, node, is_first);
        self.process_of(plan, &self.values(plan), node, &texts)
    }

    fn check_ready<'a>(
        &'a self,
        plan: &'a Plan,
        node: usize,
        started: &'a Started,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let checked = self.check_readiness(plan, node, started).await;
            self.state.lock().unready = checked.clone().err().map(|why| (node, why));
            checked?;
            self.run_after_start(plan, node).await
        })
    }

    fn set_up<'a>(&'a self, plan: &'a Plan, node: usize, part: usize) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.try_setup(plan, node, part))
    }
}

/// The working directory of the commands of a node.
fn directory(values: &Placeholders, node: usize) -> String {
    values.fill(node, values.file.node.directory.as_ref().map_or("{folder}", |directory| directory.as_str()))
}

/// The command that runs these words as `user`.
fn as_user(
    user: Option<&str>,
    plan: &Plan,
    values: &Placeholders,
    node: usize,
    words: Vec<String>,
) -> Vec<String> {
    let Some(user) = user else {
        return words;
    };
    let mount = aliases_of(&plan.folder).map(|aliases| {
        let (aliases, directory) = (aliases.display().to_string(), directory(values, node));
        ["sh", "-c", MOUNT_ALIASES, "mount-aliases", &aliases, &directory].map(str::to_owned)
    });
    let data = values.nodes[node].data.display().to_string();
    let wrapper = ["sh", "-c", AS_USER, "as-user", user, &data].map(str::to_owned);
    mount.into_iter().flatten().chain(wrapper).chain(words).collect()
}

/// Lets every user read a file or enter a directory, whatever the umask is.
fn open_to_all(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    let of_owner = (mode >> 6) & 0o5;
    fs::set_permissions(path, Permissions::from_mode(mode | (of_owner << 3) | of_owner))
}

fn write_file(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(path, text)?;
    if text.starts_with("#!") {
        fs::set_permissions(path, Permissions::from_mode(EXECUTABLE))?;
    }
    Ok(())
}
