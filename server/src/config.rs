//! Command-line flags of a node, and the checks that concern several of them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::{ArgAction, Parser};

/// A node of a replicated key-value store.
///
/// Three nodes on one machine, each in its own terminal:
///   server --node-id node1 --port 50051 --peers localhost:50052,localhost:50053
///   server --node-id node2 --port 50052 --peers localhost:50051,localhost:50053
///   server --node-id node3 --port 50053 --peers localhost:50051,localhost:50052
///
/// Signals: SIGTERM and SIGINT shut the node down, a second one exits at once;
/// SIGHUP reloads the certificates.
///
/// Exit codes: 0 stopped on request, 2 bad flags or the data directory of another
/// node, 5 environment error (port, disk, lock), 6 the data is damaged, 130 or 143
/// exited on a second SIGINT or SIGTERM.
#[derive(Debug, Clone, Parser)]
#[command(name = "server", version, verbatim_doc_comment)]
pub struct Args {
    /// Name of this node.
    ///
    /// Must be unique in the cluster, and the same at every start.
    #[arg(long, value_name = "NAME")]
    pub node_id: NodeName,

    /// Port for clients and peers.
    ///
    /// 0 picks a free port; the first line on standard output names it.
    #[arg(long)]
    pub port: u16,

    /// Addresses of all other nodes, separated by commas.
    ///
    /// They may have names: `node2=localhost:50052`.
    #[arg(
        long,
        value_name = "[NAME=]HOST:PORT",
        value_delimiter = ',',
        required_unless_present = "single_node"
    )]
    pub peers: Vec<PeerAddress>,

    /// Join a running cluster with an empty data directory.
    ///
    /// `--peers` names some of its nodes. `server ctl member add` then adds a new node; a member that has lost its data
    /// gets it back. Later starts do not need this.
    #[arg(long, conflicts_with = "single_node", requires = "peers")]
    pub join: bool,

    /// Run as a cluster of one node.
    ///
    /// An explicit flag, so that a forgotten `--peers` does not create a second cluster.
    #[arg(long, conflicts_with = "peers")]
    pub single_node: bool,

    /// IP address to listen on. The default accepts connections from this machine only.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1", help_heading = "Network")]
    pub listen: IpAddr,

    /// Address at which others reach this node, if it differs from the listening address.
    ///
    /// Required with `--listen 0.0.0.0`, except for a single node.
    #[arg(long, value_name = "HOST:PORT", help_heading = "Network")]
    pub advertise: Option<PeerAddress>,

    /// Directory of the log and the snapshots [default: data/NODE-ID].
    #[arg(long, value_name = "DIR", help_heading = "Storage")]
    pub data_dir: Option<PathBuf>,

    /// Minimum election timeout.
    ///
    /// Each timeout is random between this and twice as long; heartbeats are sent five times per minimum timeout.
    #[arg(long, value_name = "DURATION", default_value = "150ms", value_parser = edges::units::duration)]
    #[arg(help_heading = "Network", hide_short_help = true)]
    pub election_timeout: Duration,

    /// Take a snapshot after this many applied entries. auto (0): after 100,000, once they are as large as the data.
    #[arg(long, value_name = "N", default_value = "auto", value_parser = snapshot_entries)]
    #[arg(help_heading = "Storage", hide_short_help = true)]
    pub snapshot_entries: u64,

    /// Take a snapshot after this many bytes of applied entries, too: the log is kept in memory. auto (0): after 256MiB,
    /// or the size of the data if that is more.
    #[arg(long, value_name = "BYTES", default_value = "auto", value_parser = snapshot_bytes)]
    #[arg(help_heading = "Storage", hide_short_help = true)]
    pub snapshot_bytes: u64,

    /// Entries to keep in the log before a snapshot, for followers that lag a little; at most a quarter of
    /// --snapshot-bytes. While a follower receives a snapshot, up to twice --snapshot-bytes are kept after it.
    #[arg(
        long,
        value_name = "N",
        default_value_t = 10_000,
        help_heading = "Storage",
        hide_short_help = true
    )]
    pub snapshot_trailing: u64,

    /// Maximum bytes per second for sending a snapshot to a follower, or a backup: 65536 or more, or 0 for no limit.
    #[arg(long, value_name = "BYTES", default_value = "64MiB", value_parser = edges::units::bytes)]
    #[arg(help_heading = "Storage", hide_short_help = true)]
    pub snapshot_rate: u64,

    /// Maximum number of open connections, including connections from peers. Further ones are closed at once. The limit on open files
    /// (`ulimit -n`) can lower this.
    #[arg(long, value_name = "N", default_value_t = 8192, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(16..))]
    #[arg(help_heading = "Network", hide_short_help = true)]
    pub max_connections: usize,

    /// Serve linearizable reads by leader lease, without a round to a majority, where clients ask for it.
    ///
    /// Safe as long as no node's clock runs 10 % faster than another's. Set it on all nodes or on none, with the same
    /// --election-timeout: a leader uses its lease only if all voters have leases too, and election timeouts no shorter
    /// than its own.
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1, require_equals = true)]
    #[arg(default_value_t = false, default_missing_value = "true")]
    #[arg(help_heading = "Network", hide_short_help = true)]
    pub lease_reads: bool,

    /// Require the token in this file for calls that change the cluster.
    ///
    /// Backups and all calls between nodes need it too, so all nodes of a cluster need the same token. Without it, such
    /// calls of clients are accepted only on loopback addresses, and calls of other nodes always, unless there are
    /// certificates.
    #[arg(long, value_name = "FILE", help_heading = "Security")]
    pub admin_token_file: Option<PathBuf>,

    /// Serve Prometheus metrics on this port, at `/metrics`.
    ///
    /// 0 picks a free port; the second line on standard output names it.
    #[arg(long, value_name = "PORT", help_heading = "Monitoring")]
    pub metrics_port: Option<u16>,

    /// Log format: text for people, or one JSON object per line.
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = LogFormat::Text, help_heading = "Monitoring")]
    pub log_format: LogFormat,

    /// The TLS flags.
    #[command(flatten)]
    pub tls: crate::tls::TlsArgs,

    /// Log level on standard error: error, warn, info, debug or trace.
    #[arg(long, value_name = "LEVEL", default_value = "info", help_heading = "Monitoring")]
    pub log: tracing::level_filters::LevelFilter,

    /// Exit when standard input is closed, so that a dying parent process leaves no nodes behind.
    #[arg(long, hide_short_help = true)]
    pub exit_with_stdin: bool,

    /// Plant bugs, in debug builds and those with the feature `mutants`.
    #[cfg(any(debug_assertions, feature = "mutants"))]
    #[arg(long, value_name = "BUG", value_enum, value_delimiter = ',', hide_short_help = true)]
    pub mutant: Vec<crate::mutants::Mutant>,
}

/// Format of the log on standard error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// Text for people.
    Text,
    /// One JSON object per line.
    Json,
}

impl Args {
    /// The data directory, by default `data/` and the name of the node.
    pub fn data_dir(&self) -> PathBuf {
        self.data_dir.clone().unwrap_or_else(|| PathBuf::from("data").join(&self.node_id.0))
    }

    /// Checks that involve several flags.
    pub fn check(&self) -> Result<(), String> {
        let mut own = vec![SocketAddr::new(self.listen, self.port).to_string()];
        // If this node does not listen on the loopback address, `localhost` can be another node.
        if self.listen.is_unspecified() || self.listen == IpAddr::V4(Ipv4Addr::LOCALHOST) {
            own.extend(["localhost", "127.0.0.1"].map(|host| format!("{host}:{}", self.port)));
        }
        let mut seen = std::collections::BTreeSet::new();
        for peer in &self.peers {
            if own.contains(&peer.address) {
                return Err(format!(
                    "--peers lists {}, which is this node's own address; list only the other nodes",
                    peer.address
                ));
            }
            if peer.name.as_deref() == Some(&self.node_id.0) {
                return Err(format!(
                    "--peers calls {} {}, which is this node's own name",
                    peer.address, self.node_id.0
                ));
            }
            if !seen.insert(&peer.address) {
                return Err(format!("--peers lists {} twice", peer.address));
            }
        }
        if self.listen.is_unspecified() && self.advertise.is_none() && !self.single_node {
            return Err(format!(
                "--listen {} accepts connections on all addresses, so the others need to know which one to use; name that with \
                 --advertise HOST:{}",
                self.listen, self.port
            ));
        }
        if (1..64 << 10).contains(&self.snapshot_rate) {
            return Err("--snapshot-rate must be 0 or at least 65536 bytes a second".to_owned());
        }
        let (least, most) = (Duration::from_millis(50), Duration::from_secs(60));
        if self.election_timeout < least || self.election_timeout > most {
            return Err(format!("--election-timeout must lie between {least:?} and {most:?}"));
        }
        Ok(())
    }

    /// A warning if anyone on the network could act as a node of this cluster.
    pub fn exposure(&self) -> Option<String> {
        let protected = self.admin_token_file.is_some() || self.tls.tls_cert.is_some();
        (!protected && !self.listen.is_loopback()).then(|| {
            format!(
                "this node listens on {} without --tls-cert or --admin-token-file: anyone who can connect to the port \
                 can act as a node of its cluster, and read and change everything",
                self.listen
            )
        })
    }
}

/// Name of a node: up to 64 letters, digits, `.`, `_` and `-`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeName(pub String);

fn snapshot_entries(text: &str) -> Result<u64, String> {
    match text {
        "auto" => Ok(0),
        _ => text.parse().map_err(|_| "expected a number of entries, or auto".to_owned()),
    }
}

fn snapshot_bytes(text: &str) -> Result<u64, String> {
    match text {
        "auto" => Ok(0),
        _ => edges::units::bytes(text),
    }
}

impl FromStr for NodeName {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeName, String> {
        ctl::address::node_name(text).map(NodeName)
    }
}

/// The address of a peer, and optionally its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    /// The name. If absent, it is learned on the first connection.
    pub name: Option<String>,
    /// `host:port`.
    pub address: String,
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<PeerAddress, String> {
        let ctl::address::PeerAddress { name, address } = text.parse()?;
        Ok(PeerAddress { name, address })
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn parse(line: &str) -> Result<Args, String> {
        let args = Args::try_parse_from(line.split_whitespace()).map_err(|error| error.to_string())?;
        args.check().map(|()| args)
    }

    #[test]
    fn the_short_help_has_the_usual_flags_and_the_long_one_all() {
        let mut command = Args::command();
        let short = command.render_help().to_string();
        let long = command.render_long_help().to_string();
        for text in ["--peers", "--listen", "Storage:", "Security:", "Monitoring:"] {
            assert!(short.contains(text) && long.contains(text), "{text}: {short}");
        }
        for text in ["--snapshot-trailing", "node2=localhost:50052"] {
            assert!(!short.contains(text) && long.contains(text), "{text}: {short}");
        }
    }

    #[test]
    fn three_flags_are_enough() {
        let args =
            parse("server --node-id node1 --port 50051 --peers localhost:50052,localhost:50053").unwrap();
        assert_eq!(args.peers.len(), 2);
        assert_eq!(args.data_dir(), PathBuf::from("data/node1"));
    }

    /// A scenario gives every setting a value.
    #[test]
    fn leases_are_a_switch_that_may_have_a_value() {
        for (flag, is_on) in [
            ("", false),
            ("--lease-reads", true),
            ("--lease-reads=true", true),
            ("--lease-reads=false", false),
        ] {
            let args = parse(&format!("server {flag} --node-id n1 --port 1 --single-node")).unwrap();
            assert_eq!(args.lease_reads, is_on, "{flag}");
        }
    }

    #[test]
    fn peers_may_have_names() {
        let args = parse("server --node-id n1 --port 1 --peers n2=localhost:2").unwrap();
        assert_eq!(args.peers[0].name.as_deref(), Some("n2"));
    }

    #[test]
    fn the_same_port_on_another_address_is_another_node() {
        parse("server --node-id n1 --port 1 --listen 127.0.0.2 --peers localhost:1,127.0.0.3:1").unwrap();
    }

    #[test]
    fn a_cluster_node_that_listens_everywhere_needs_an_advertised_address() {
        parse("server --node-id n1 --port 1 --listen 0.0.0.0 --advertise me:1 --peers host:2").unwrap();
        parse("server --node-id n1 --port 1 --listen 0.0.0.0 --single-node").unwrap();
    }

    #[test]
    fn an_unprotected_public_port_is_warned_about() {
        let exposed = |flags: &str| {
            let line = format!("server --node-id n1 --port 1 --single-node {flags}");
            parse(&line).unwrap().exposure()
        };
        for listen in ["0.0.0.0", "::", "192.0.2.1"] {
            let warning = exposed(&format!("--listen {listen}")).unwrap();
            assert!(warning.contains(listen) && warning.contains("act as a node"), "{warning}");
            let token = format!("--listen {listen} --admin-token-file token");
            let tls = format!("--listen {listen} --tls-cert c --tls-key k --tls-ca a");
            assert_eq!((exposed(&token), exposed(&tls)), (None, None));
        }
        for loopback in ["", "--listen 127.0.0.2", "--listen ::1"] {
            assert_eq!(exposed(loopback), None);
        }
    }

    #[test]
    fn errors_name_the_mistake() {
        for (line, expected) in [
            ("--node-id n1 --port 1", "--peers"),
            ("--node-id n1 --port 1 --peers localhost", "the port is missing"),
            ("--node-id n1 --port 1 --peers localhost:0", "is no port"),
            ("--node-id n1 --port 1 --peers http://localhost:2", "is no host"),
            ("--node-id n/1 --port 1 --peers localhost:2", "letters, digits"),
            ("--node-id n1 --port 1 --peers localhost:1,localhost:2", "own address"),
            ("--node-id n1 --port 1 --peers 127.0.0.1:1", "own address"),
            ("--node-id n1 --port 1 --listen 0.0.0.0 --peers localhost:1", "own address"),
            ("--node-id n1 --port 1 --listen 0.0.0.0 --peers host:2", "name that with --advertise HOST:1"),
            ("--node-id n1 --port 1 --listen :: --peers host:2 --join", "--advertise"),
            ("--node-id n1 --port 1 --peers localhost:2,localhost:2", "twice"),
            ("--node-id n1 --port 1 --peers n1=localhost:2", "own name"),
            ("--node-id n1 --port 1 --peers localhost:2 --single-node", "cannot be used with"),
            ("--node-id n1 --port 1 --single-node --election-timeout 1ms", "--election-timeout"),
            ("--node-id n1 --port 70000 --single-node", "70000"),
            ("--node-id n1 --port 1 --single-node --snapshot-rate 5", "--snapshot-rate"),
            ("--node-id n1 --port 1 --join", "--peers"),
        ] {
            let error = parse(&format!("server {line}")).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
