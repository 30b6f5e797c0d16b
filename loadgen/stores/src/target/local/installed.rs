//! Builds the commands of nodes: this project's executable, and installed programs.
//!
//! A node does not outlive the thread that started it: the system then kills it, even if it is suspended
//! (`PR_SET_PDEATHSIG`). So start it on a thread that lives as long as the node should. A node of several programs ends only
//! with this process.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;

use hosts::process::{Supervised, exec_command, group_command};

/// Finds programs and builds their commands.
#[derive(Debug, Clone)]
pub struct Installed {
    executable: PathBuf,
    search_path: Option<OsString>,
}

impl Installed {
    /// `executable` is this project's binary, which acts as a node and as the launcher of other programs (`node-exec`). These programs are
    /// looked up in `search_path`, in the format of `PATH`, which is the default.
    pub fn new(executable: PathBuf, search_path: Option<OsString>) -> Installed {
        Installed { executable, search_path: search_path.or_else(|| std::env::var_os("PATH")) }
    }

    /// The command that starts this project's binary as a node, without arguments.
    pub(super) fn run_own(&self) -> Command {
        self.run(&self.executable)
    }

    /// The command that starts a program, without arguments.
    pub fn run(&self, program: &Path) -> Command {
        exec_command(&self.executable, program)
    }

    /// The command that starts several programs as one node, each given with its arguments. It ends with the first of them.
    pub fn run_group(&self, programs: &[Vec<String>]) -> Command {
        group_command(&self.executable, programs)
    }

    /// The command that runs a program with its arguments. What it has started ends with it.
    pub fn run_task(&self, words: &[String]) -> Command {
        Supervised::Task.command(&self.executable, words)
    }

    /// The same, with a directory that is searched first.
    pub(crate) fn preferring(&self, directory: Option<&Path>) -> Installed {
        let others = self.search_path.iter().flat_map(std::env::split_paths);
        let joined = std::env::join_paths(directory.map(Path::to_owned).into_iter().chain(others));
        Installed { search_path: joined.ok().or_else(|| self.search_path.clone()), ..self.clone() }
    }

    /// The search path for programs, in the format of `PATH`.
    pub(crate) fn search_path(&self) -> Option<&OsStr> {
        self.search_path.as_deref()
    }
}
