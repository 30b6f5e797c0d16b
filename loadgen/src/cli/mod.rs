//! The command line of `loadgen`.
//!
//! Guarantees: results go to standard output, everything else to standard error; the exit code tells how the command
//! ended (see `--help`); an interrupted run keeps a partial record.

mod agent_command;
mod agent_hosts;
mod args;
mod base36;
mod cleanup_command;
mod compare_command;
mod compare_gates;
mod coordinate_command;
mod interrupt;
mod live_compare;
mod load_command;
mod monitor;
mod node_command;
mod option_files;
mod probe_records;
mod probing;
mod ratio_file;
mod recorded;
mod recording;
mod run_command;
mod schema_command;
mod search_command;
mod session;
mod summary;
mod sweep_command;
mod tally;
mod turns;
mod units;
mod write_errors;

use std::error::Error;
use std::process::ExitCode;

use clap::CommandFactory;
use edges::say;
use record::{Ending, with_causes};

use args::{Cli, Command};

pub use hosts::process::{ExecArgs, GroupArgs, exec as node_exec, group as node_group};
pub use node_command::{EchoArgs, echo as node_echo};

const CORRUPTION: u8 = Ending::CORRUPTION;
const USAGE: u8 = 2;
const ENVIRONMENT: u8 = 5;
const ABORTED: u8 = Ending::ABORTED;
const INVALID: u8 = Ending::INVALID;
const THRESHOLD: u8 = Ending::THRESHOLD;
const INTERRUPTED: u8 = 130;

/// Runs the command line and returns its exit code.
pub fn main() -> ExitCode {
    stores::arguments::main_expanding(option_files::expand, run)
}

fn run(cli: Cli) -> ExitCode {
    let name: &'static str = (&cli.command).into();
    let result = match cli.command {
        Command::Run(args) => run_command::run(&args),
        Command::Load(args) => load_command::run(&args),
        Command::Cleanup(args) => cleanup_command::run(&args),
        Command::Show(args) => args.run().map(|()| 0).map_err(Into::into),
        Command::List(args) => args.run().map(|()| 0).map_err(CommandError::from),
        Command::Export(args) => args.run().map(|()| 0).map_err(CommandError::from),
        Command::Schema(args) => {
            schema_command::print(&args);
            Ok(0)
        }
        Command::Compare(args) => compare_command::run(&args),
        Command::Search(args) => search_command::run(&args),
        Command::Sweep(args) => sweep_command::run(&args),
        Command::Agent(args) => agent_command::run(&args),
        Command::Coordinate(args) => coordinate_command::run(&args),
        Command::Manual(manual) => {
            manual.write(Cli::command()).map(|()| 0).map_err(CommandError::environment)
        }
        Command::Node(args) => return server::cli::node(*args),
        Command::NodeEcho(args) => return node_command::echo(&args),
        Command::NodeExec(args) => return node_exec(&args),
        Command::NodeGroup(args) => return node_group(&args),
    };
    match result {
        Ok(code) => ExitCode::from(code),
        Err(failure) => {
            say!("error: {failure}");
            if failure.code == USAGE {
                let mut command = Cli::command();
                // `build` adds `loadgen` to the name of each subcommand.
                command.build();
                let usage = command.find_subcommand_mut(name).map(|command| command.render_usage());
                let usage = usage.map(|usage| usage.to_string()).unwrap_or_default();
                say!("\n{usage}\n\nFor more information, try `loadgen {name} --help`.");
            }
            ExitCode::from(failure.code)
        }
    }
}

/// An error and its exit code.
#[derive(Debug)]
struct CommandError {
    code: u8,
    text: String,
}

impl CommandError {
    fn new(code: u8, error: impl Into<Box<dyn Error>>) -> CommandError {
        let text = with_causes(error.into().as_ref());
        CommandError { code, text }
    }

    fn usage(error: impl Into<Box<dyn Error>>) -> CommandError {
        CommandError::new(USAGE, error)
    }

    fn environment(error: impl Into<Box<dyn Error>>) -> CommandError {
        CommandError::new(ENVIRONMENT, error)
    }
}

impl Error for CommandError {}

impl std::fmt::Display for CommandError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}
