//! The command line of `server`. Other executables of this project start themselves as nodes with the same flags, so
//! that they need not find `server` on the path.

use std::fmt::Display;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use ctl::CtlArgs;
use ctl::causes::causes;
use edges::say;

use crate::config::{Args, LogFormat};
use crate::ctl_support::NodeFiles;
use crate::restore::{self, RestoreArgs};
use crate::run::{Machine, NodeError, run};
use crate::signals;

#[derive(Debug, Parser)]
#[command(name = "server", version, subcommand_negates_reqs = true, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,

    #[command(flatten)]
    node: Option<Args>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Inspect or manage a running cluster.
    Ctl(Box<CtlArgs>),
    /// Create the data directory of a new cluster, from a backup or from a node of a cluster that has lost its majority
    /// for good.
    ///
    /// The new cluster has one node, to be started with --single-node; add others as usual. Keys, their revisions,
    /// deletions and sessions are kept, members are not.
    ///
    /// From a node's directory everything readable is used: the newest snapshot and the log after it, whether committed
    /// or not. Warnings name what may be missing and what may never have been committed. If several nodes are left,
    /// name all their directories: the best one is chosen.
    ///
    /// Exit codes: 0 done, 2 bad flags, a directory that is not empty, or sources that need your decision, 5 environment
    /// error (disk, or the node is running), 6 the source is damaged and unusable.
    Restore(RestoreArgs),
    /// Print shell completions: `source <(server completions bash)`.
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Write the manual pages, one for each command.
    Man {
        /// The folder to write to. `man -l FOLDER/server.1` shows a page.
        folder: PathBuf,
    },
}

/// Runs `server` with the arguments of this process.
pub fn main() -> ExitCode {
    edges::arguments::main(dispatch)
}

fn dispatch(cli: Cli) -> ExitCode {
    match cli {
        Cli { command: Some(Command::Ctl(args)), .. } => ctl::run(*args, &NodeFiles),
        Cli { command: Some(Command::Restore(args)), .. } => restore::run(&args),
        Cli { command: Some(Command::Completions { shell }), .. } => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "server", &mut text);
            exit_code(edges::streams::write(&text), "standard output")
        }
        Cli { command: Some(Command::Man { folder }), .. } => exit_code(
            std::fs::create_dir_all(&folder).and_then(|()| clap_mangen::generate_to(Cli::command(), &folder)),
            folder.display(),
        ),
        Cli { node: Some(args), .. } => node(args),
        // Unreachable: clap reports the missing flags.
        Cli { .. } => node(Args::parse()),
    }
}

fn exit_code(written: io::Result<()>, place: impl Display) -> ExitCode {
    match written {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            say!("error: cannot write to {place}: {error}");
            ExitCode::from(5)
        }
    }
}

/// Runs a node until SIGINT or SIGTERM, and returns its exit code. A second signal ends the process at once.
pub fn node(args: Args) -> ExitCode {
    node_on(Machine::default(), args)
}

/// Runs a node on the given disk and clock.
pub(crate) fn node_on(machine: Machine, args: Args) -> ExitCode {
    let log = tracing_subscriber::fmt()
        .with_max_level(args.log)
        .with_writer(io::stderr)
        // Printing the logger's own errors panics if standard error is closed or full.
        .log_internal_errors(false)
        .with_target(false);
    match args.log_format {
        LogFormat::Json => log.json().init(),
        LogFormat::Text => {
            let colours =
                io::IsTerminal::is_terminal(&io::stderr()) && std::env::var_os("NO_COLOR").is_none();
            log.with_ansi(colours).init();
        }
    }
    if args.exit_with_stdin {
        std::thread::spawn(exit_with_stdin);
    }
    match serve(machine, args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            say!("error: {error}{}", causes(&error));
            ExitCode::from(error.exit_code())
        }
    }
}

fn serve(machine: Machine, args: Args) -> Result<(), NodeError> {
    let stop = signals::listen()
        .map_err(|error| NodeError::Members(format!("cannot listen for signals: {error}")))?;
    // One thread for everything but the disk: on small machines that is twice as fast as spreading requests over two.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| NodeError::Members(format!("cannot start the runtime: {error}")))?;
    let listening = |address: String| {
        // For the process that started this node with `--port 0`. A closed pipe is no reason to stop.
        let _ = writeln!(io::stdout(), "{address}").and_then(|()| io::stdout().flush());
    };
    let result = runtime.block_on(run(args, machine, listening, stop));
    // The disk can block other threads forever. What they write is either complete or ignored at the next start.
    runtime.shutdown_background();
    result
}

/// Waits until standard input is closed, then ends the process as abruptly as a power failure. The log recovers from
/// that.
pub fn exit_with_stdin() {
    let mut buffer = [0; 64];
    while !matches!(io::stdin().read(&mut buffer), Ok(0) | Err(_)) {}
    std::process::exit(0);
}
