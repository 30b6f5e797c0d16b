//! `loadgen agent`: generates load for a coordinator. Also parses the arguments of a run that several agents share.
//!
//! These arguments mean the same as in `loadgen run`, because the same parser reads them. Output options are errors,
//! because the coordinator writes the record.

use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};

use clap::parser::ValueSource;
use clap::{Args, FromArgMatches};
use engine::clock::RunClock;
use engine::run::stop_signal;
use hosts::place::connection::AGENT_LINE;
use hosts::place::stdio;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;

use super::CommandError;
use super::args::{OutputArgs, RunArgs};
use super::interrupt::first_interrupt;
use super::probing::block_on;
use super::run_command::load_config;
use crate::agents::{self, SharedRun};

/// Generate load for `loadgen coordinate`.
#[derive(Debug, Args)]
pub(super) struct AgentArgs {
    /// Address to listen on, as IP:PORT; port 0 picks a free port. The first line on standard output is the actual
    /// address.
    #[arg(long, default_value = "127.0.0.1:7070", value_name = "IP:PORT")]
    listen: SocketAddr,
    /// Listen on an address that other machines can reach. Anyone who reaches it can make this machine send load
    /// anywhere: use it only in a private network.
    #[arg(long)]
    allow_remote: bool,
    /// Serve one coordinator on standard input and output, instead of a port: for `coordinate --on`.
    #[arg(long, hide = true, conflicts_with_all = ["listen", "allow_remote"])]
    stdio: bool,
}

pub(super) fn run(args: &AgentArgs) -> Result<u8, CommandError> {
    if args.stdio {
        return block_on(serve_pipes());
    }
    if !is_local(args.listen.ip()) && !args.allow_remote {
        return Err(CommandError::usage(format!(
            "other machines can reach {}, and anyone who reaches an agent can make it send load; \
             pass --allow-remote if the network is private",
            args.listen
        )));
    }
    block_on(async {
        let listener = TcpListener::bind(args.listen).await.map_err(|error| {
            CommandError::environment(format!(
                "cannot listen on {}: {error}; choose another --listen address",
                args.listen
            ))
        })?;
        let address = listener.local_addr().map_err(CommandError::environment)?;
        let mut out = io::stdout();
        writeln!(out, "agent on {address}").and_then(|()| out.flush()).map_err(CommandError::environment)?;
        until_stopped(agents::serve(listener, RunClock::start())).await
    })
}

/// Serves the coordinator that has started this process. Standard output belongs to the connection.
async fn serve_pipes() -> Result<u8, CommandError> {
    let mut connection = stdio::open().map_err(|error| {
        CommandError::usage(format!(
            "--stdio needs pipes as standard input and output ({error}); `loadgen coordinate --on` provides them"
        ))
    })?;
    let written = connection.write_all(AGENT_LINE.as_bytes()).await;
    written.map_err(CommandError::environment)?;
    until_stopped(agents::serve_connection(connection, RunClock::start())).await
}

async fn until_stopped(
    serving: impl Future<Output = Result<(), tonic::transport::Error>>,
) -> Result<u8, CommandError> {
    let stop = first_interrupt()?;
    tokio::select! {
        served = serving => served.map_err(CommandError::environment)?,
        () = stop_signal(stop) => {}
    }
    Ok(0)
}

fn is_local(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

/// Parses the arguments of a run that several agents share.
pub(super) fn shared_arguments(arguments: &[String]) -> Result<RunArgs, String> {
    let mut command = RunArgs::augment_args(clap::Command::new("run").no_binary_name(true));
    let parsed = stores::arguments::matches(&mut command, arguments);
    let matches = parsed.map_err(|error| error.to_string().trim_end().to_owned())?;
    let output = OutputArgs::augment_args(clap::Command::new("output"));
    for argument in output.get_arguments() {
        let id = argument.get_id().as_str();
        if matches.value_source(id) == Some(ValueSource::CommandLine) {
            let name = argument.get_long().unwrap_or(id);
            return Err(format!(
                "--{name} is not an agent option: the coordinator writes the record, so pass it before the `--`"
            ));
        }
    }
    RunArgs::from_arg_matches(&matches).map_err(|error| error.to_string())
}

/// The run that agents share. Only the coordinator parses its arguments. `name` is unique to the run and becomes part
/// of its keys and values.
pub(super) fn shared_run(args: &RunArgs, name: &str, seed: u64) -> Result<SharedRun, CommandError> {
    if args.load.until_stopped {
        return Err(CommandError::usage("agents need a --duration, instead of --until-stopped"));
    }
    if let Some(flag) = args.target.flag_of_local_cluster() {
        return Err(CommandError::usage(format!(
            "{flag} needs a local cluster, and agents do not start one"
        )));
    }
    if args.cleanup {
        return Err(CommandError::usage(
            "agents do not clean up: leave out --cleanup, and run `loadgen cleanup latest --target …` afterwards",
        ));
    }
    if args.load.operations.is_some() {
        return Err(CommandError::usage(
            "--operations needs a single generator, because agents end together at a fixed time: use --duration",
        ));
    }
    let endpoints = args.target.endpoints().map_err(CommandError::usage)?;
    let client = args.target.client_options(&endpoints, args.load.timeout);
    Ok(SharedRun {
        target: endpoints.to_string(),
        client: client.map_err(CommandError::usage)?,
        allow_unreachable: args.target.allow_unreachable,
        load: load_config(args, name, seed)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn output_arguments_are_refused_by_name() {
        let run = "--endpoints 127.0.0.1:1 --rate 50";
        assert!(shared_arguments(&split(run)).is_ok());
        for (wrong, name) in [
            ("--out x", "--out"),
            ("-o x", "--out"),
            ("--json", "--json"),
            ("--name n", "--name"),
            ("--no-history", "--no-history"),
            ("--no-report", "--no-report"),
            ("-q", "--quiet"),
            ("-v", "--verbose"),
            ("--fail-on noisy", "--fail-on"),
        ] {
            let error = shared_arguments(&split(&format!("{run} {wrong}"))).unwrap_err();
            assert!(error.contains(name) && error.contains("coordinator"), "{wrong}: {error}");
        }
        let error = shared_arguments(&split("--endpoints 127.0.0.1:1 --speed 5")).unwrap_err();
        assert!(error.contains("--speed"), "{error}");
    }

    #[test]
    fn only_the_loopback_is_local() {
        for (address, local) in [
            ("127.0.0.1", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("0.0.0.0", false),
            ("10.0.0.1", false),
            ("::", false),
        ] {
            assert_eq!(is_local(address.parse().unwrap()), local, "{address}");
        }
    }
}
