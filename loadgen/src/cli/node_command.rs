//! The hidden command `node-echo`: this executable as the echo server of a local cluster. It does not outlive the process that started
//! it. Other executables of this project that start local clusters provide it under the same name.

use std::io::{self, Write};
use std::process::ExitCode;

use clap::Args;
use edges::signals::{Signal, Signals};
use stores::echo::server::serve_echo;

use super::{CommandError, ENVIRONMENT};

/// Run the echo server.
#[derive(Debug, Args)]
pub struct EchoArgs {
    /// Port on 127.0.0.1; 0 picks a free one. The first line on standard output is the actual port.
    #[arg(long)]
    port: u16,
}

/// Runs the echo server until SIGTERM or the end of standard input.
pub fn echo(args: &EchoArgs) -> ExitCode {
    match serve(args.port) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            edges::say!("error: {failure}");
            ExitCode::from(ENVIRONMENT)
        }
    }
}

fn serve(port: u16) -> Result<(), CommandError> {
    std::thread::spawn(server::cli::exit_with_stdin);
    // One thread, like the client side of a node of the reference store.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(CommandError::environment)?;
    runtime.block_on(async {
        let mut terminate = Signals::listen(&[Signal::SIGTERM]).map_err(CommandError::environment)?;
        let listening = |port| {
            // Ignore write errors: the server works without a reader.
            let mut out = io::stdout();
            let _ = writeln!(out, "listening on 127.0.0.1:{port}").and_then(|()| out.flush());
        };
        let served = serve_echo(port, listening, async move {
            terminate.recv().await;
        });
        served.await.map_err(CommandError::environment)
    })
}
