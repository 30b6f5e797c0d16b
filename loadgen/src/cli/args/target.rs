//! The store under test, and how the client talks to it.

use std::fmt;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use clap::{ArgGroup, Args};
use edges::say;
use engine::client::{ClientOptions, Reads, Route, Security, SecurityFiles};
use stores::endpoints::{Endpoints, InvalidEndpoints, schemes};

use super::super::units;

/// The node that an operation tries first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) struct RouteArg(pub(in super::super) Route);

#[derive(Debug, Args)]
#[command(next_help_heading = "Target")]
#[command(group(ArgGroup::new("store").required(true).args(["endpoints", "target"])))]
pub(in super::super) struct TargetArgs {
    /// Nodes of a reference-store cluster, as comma-separated host:port.
    #[arg(long, value_delimiter = ',', value_name = "HOST:PORT,…")]
    endpoints: Vec<String>,
    /// URL such as etcd://HOST:PORT,…; raft:// starts a local cluster.
    #[arg(long, value_name = "URL", long_help = target_help())]
    target: Option<Endpoints>,
    /// Number of nodes of a local cluster [default: 3].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=9), hide_short_help = true)]
    pub(in super::super) nodes: Option<u8>,
    /// Keep a quarter of the cores, and at least one, for the generator, and run a local cluster on the others.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) dedicated_cores: bool,
    /// Extra argument for every node of a local cluster; repeatable.
    #[arg(long = "node-arg", value_name = "ARG", allow_hyphen_values = true, hide_short_help = true)]
    pub(in super::super) node_arguments: Vec<String>,
    /// Most connections per node [default: 2 for gRPC, and as many as needed up to 48 for other protocols]
    #[arg(short = 'C', long, value_parser = connections, value_name = "N", hide_short_help = true)]
    pub(in super::super) connections: Option<u64>,
    /// Where to send an operation first: to the `leader`, to all endpoints in turn (`round-robin`), or to `endpoint=N`,
    /// counted from zero.
    #[arg(long, value_parser = route, default_value = "leader", value_name = "ROUTE", hide_short_help = true)]
    pub(in super::super) route: RouteArg,
    /// Consistency of reads. Serializable ones go to all nodes in turn, unless --route names one.
    #[arg(long, value_enum, default_value = "linearizable", hide_short_help = true)]
    pub(in super::super) reads: Reads,
    /// Maximum number of retries, not counting redirects [default: as many as fit within the timeout]
    #[arg(long, value_name = "N", hide_short_help = true)]
    pub(in super::super) retries: Option<u32>,
    /// Backoff before a retry: a random delay up to MIN, doubling with each retry up to MAX.
    #[arg(long, value_parser = backoff_range, default_value = "10ms,200ms", value_name = "MIN,MAX", hide_short_help = true)]
    pub(in super::super) retry_delay: BackoffRange,
    /// Ignore leader hints: retry at the next node after a delay.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) no_redirects: bool,
    /// Follow leader hints to addresses that are not among the endpoints. Only the reference store gives such hints; the
    /// nodes of a Redis Cluster are always followed.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) dial_hints: bool,
    /// CA certificate (PEM) that signed the node certificates, or `system` for the authorities of this system; enables TLS.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    tls_ca: Option<PathBuf>,
    /// Client certificate (PEM), for nodes that require one.
    #[arg(long, value_name = "FILE", requires = "tls_key", hide_short_help = true)]
    tls_cert: Option<PathBuf>,
    /// Private key of the client certificate (PEM).
    #[arg(long, value_name = "FILE", requires = "tls_cert", hide_short_help = true)]
    tls_key: Option<PathBuf>,
    /// File with a token, a password or `user:password`. If the URL names the user, the file holds only the password. The file is read
    /// again for each new connection, and when a token is refused.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    token_file: Option<PathBuf>,
    /// Start even if some nodes are unreachable, as long as one answers. A node that answers and refuses, for example the
    /// password, is an error nevertheless.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) allow_unreachable: bool,
    /// The security settings, built only once because a file may be a pipe.
    #[arg(skip)]
    security: OnceLock<Result<Security, String>>,
}

/// Backoff range between attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) struct BackoffRange {
    first: Duration,
    max: Duration,
}

impl fmt::Display for RouteArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Route::Leader => f.write_str("leader"),
            Route::RoundRobin => f.write_str("round-robin"),
            Route::Endpoint(number) => write!(f, "endpoint={number}"),
        }
    }
}

impl TargetArgs {
    /// A flag that was given, and that only a local cluster can obey.
    pub(in super::super) fn flag_of_local_cluster(&self) -> Option<&'static str> {
        let flags = [
            ("--node-arg", !self.node_arguments.is_empty()),
            ("--nodes", self.nodes.is_some()),
            ("--dedicated-cores", self.dedicated_cores),
        ];
        flags.into_iter().find_map(|(flag, is_given)| is_given.then_some(flag))
    }

    pub(in super::super) fn endpoints(&self) -> Result<Endpoints, InvalidEndpoints> {
        match &self.target {
            Some(target) => Ok(target.clone()),
            None => self.endpoints.join(",").parse(),
        }
    }

    /// `timeout` is the time limit of each operation.
    pub(in super::super) fn client_options(
        &self,
        endpoints: &Endpoints,
        timeout: Duration,
    ) -> Result<ClientOptions, String> {
        let security = self.security.get_or_init(|| self.security(endpoints)).clone()?;
        Ok(ClientOptions {
            connections: usize::try_from(self.connections.unwrap_or(0)).unwrap_or(usize::MAX),
            timeout,
            route: self.route.0,
            // The leader never returns stale data, so serializable reads go to all nodes.
            read_route: (self.reads == Reads::Serializable && self.route.0 == Route::Leader)
                .then_some(Route::RoundRobin),
            reads: self.reads,
            names: Vec::new(),
            retries: self.retries,
            pause_first: self.retry_delay.first,
            pause_max: self.retry_delay.max,
            follow_redirects: !self.no_redirects,
            dial_hints: self.dial_hints,
            security,
            ..ClientOptions::default()
        })
    }

    /// The TLS and token settings of the client.
    fn security(&self, endpoints: &Endpoints) -> Result<Security, String> {
        let files = SecurityFiles {
            ca: self.tls_ca.clone(),
            certificate: self.tls_cert.clone(),
            key: self.tls_key.clone(),
            token: self.token_file.clone(),
        };
        let security = endpoints.security(files)?;
        for warning in endpoints.warnings(&security) {
            say!("warning: {warning}");
        }
        Ok(security)
    }
}

/// The upper limit depends on the number of nodes and is checked later.
fn connections(text: &str) -> Result<u64, String> {
    match units::count(text)? {
        0 => Err("--connections must be at least 1".into()),
        count => Ok(count),
    }
}

fn route(text: &str) -> Result<RouteArg, String> {
    let route = match text {
        "leader" => Route::Leader,
        "round-robin" => Route::RoundRobin,
        _ => match text.strip_prefix("endpoint=").map(str::parse) {
            Some(Ok(number)) => Route::Endpoint(number),
            _ => {
                return Err(format!("`{text}` is not a route: use leader, round-robin or endpoint=N"));
            }
        },
    };
    Ok(RouteArg(route))
}

fn backoff_range(text: &str) -> Result<BackoffRange, String> {
    let (first, max) = text.split_once(',').unwrap_or((text, text));
    let (first, max) = (units::duration(first)?, units::duration(max)?);
    if first > max || max.is_zero() {
        return Err(format!(
            "`{text}` is not a backoff range: write the shorter delay first, as in 10ms,200ms"
        ));
    }
    Ok(BackoffRange { first, max })
}

fn target_help() -> String {
    format!(
        "URL such as etcd://HOST:PORT,…; raft:// starts a local cluster.\n\nOne of {}. echo:// is a bare gRPC echo, and null:// a no-op \
         in this process. Without nodes, as in etcd://, a fresh local cluster is started, and stopped at the end. \
         A store file does the same for any other store: my-store.yaml, my-store.yaml?NAME=VALUE, or my-store.yaml@HOST:PORT,… for \
         nodes that are running.\n\nRunning nodes may be named as the store's own tools do it: \
         postgres://user:password@host/database?sslmode=verify-full, rediss://:password@host/2, nats://a,nats://b, https://host:2379 for etcd. \
         A password is shown as *** everywhere, but your shell knows it: prefer --token-file.",
        schemes()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_and_delays_parse_or_fail_with_an_example() {
        assert_eq!(route("endpoint=2"), Ok(RouteArg(Route::Endpoint(2))));
        assert!(route("nearest").is_err_and(|why| why.contains("round-robin")));
        assert!(route("endpoint=x").is_err());
        let both = |first, max| BackoffRange {
            first: Duration::from_millis(first),
            max: Duration::from_millis(max),
        };
        assert_eq!(backoff_range("10ms,200ms"), Ok(both(10, 200)));
        assert_eq!(backoff_range("50ms"), Ok(both(50, 50)));
        assert!(backoff_range("200ms,10ms").is_err_and(|why| why.contains("shorter delay first")));
    }
}
