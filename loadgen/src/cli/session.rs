//! Opens a session from the command-line arguments.

use std::time::Duration;

use engine::client::{Reads, Route};

use super::CommandError;
use super::args::TargetArgs;
use crate::preflight::{self, Work};
use crate::session::{Session, SessionError, SessionOptions};

/// Starts the cluster if necessary, connects, and fails unless the store executes the operations of `work`. `timeout` is the time limit
/// of each operation.
pub(super) async fn open(
    args: &TargetArgs,
    timeout: Duration,
    work: &Work<'_>,
) -> Result<Session, CommandError> {
    Ok(preflight::open(options(args, timeout)?, work).await?)
}

/// A session with fresh reads, and without the limits on routes and retries that a measurement may have.
pub(super) async fn open_for_cleanup(args: &TargetArgs, timeout: Duration) -> Result<Session, CommandError> {
    let mut options = options(args, timeout)?;
    let client = &mut options.client;
    (client.reads, client.read_route) = (Reads::Linearizable, None);
    (client.route, client.retries, client.follow_redirects) = (Route::Leader, None, true);
    Ok(Session::open(options).await?)
}

fn options(args: &TargetArgs, timeout: Duration) -> Result<SessionOptions, CommandError> {
    let endpoints = args.endpoints().map_err(CommandError::usage)?;
    if let Some(flag) = args.flag_of_local_cluster().filter(|_| !endpoints.wants_local_cluster()) {
        return Err(CommandError::usage(format!(
            "{flag} is for nodes that are started here, and {endpoints} starts none"
        )));
    }
    let client = args.client_options(&endpoints, timeout);
    Ok(SessionOptions {
        client: client.map_err(CommandError::usage)?,
        endpoints,
        nodes: args.nodes.map(usize::from),
        has_dedicated_cores: args.dedicated_cores,
        node_arguments: args.node_arguments.clone(),
        allow_unreachable: args.allow_unreachable,
    })
}

impl From<SessionError> for CommandError {
    fn from(error: SessionError) -> CommandError {
        match &error {
            SessionError::Usage(_) => CommandError::usage(error),
            SessionError::Environment(_) | SessionError::Full(_) => CommandError::environment(error),
        }
    }
}
