//! Metrics for Prometheus: text format 0.0.4 on `/metrics`, collected on request from the state of the node. Requests
//! only update counters.

use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use proto::raft::{GetClusterStatusResponse, Role};
use tokio::net::TcpListener;

use crate::counters::Counters;
use crate::node::{Failure, Handle};
use crate::problems::{Problems, Severity};
use crate::wal::WalStats;

/// The sources of the metrics.
#[derive(Clone)]
pub(crate) struct Sources {
    pub(crate) node: Handle,
    pub(crate) node_id: Arc<str>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) wal: Arc<WalStats>,
    pub(crate) problems: Arc<Problems>,
}

/// Serves `/metrics` until the future is dropped.
pub(crate) async fn serve(listener: TcpListener, sources: Sources) {
    let router = axum::Router::new().route("/metrics", get(metrics)).with_state(sources);
    if let Err(error) = axum::serve(listener, router).await {
        tracing::error!("the metrics server failed: {error}");
    }
}

async fn metrics(State(sources): State<Sources>) -> Response {
    match sources.node.status(None).await {
        Ok(status) => {
            let text = page(&sources, &status);
            ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
        }
        Err(failure) => {
            let why = match failure {
                Failure::Overloaded => "too many status requests are queued; retry shortly\n",
                _ => "this node is stopping\n",
            };
            (StatusCode::SERVICE_UNAVAILABLE, why).into_response()
        }
    }
}

/// A page of metrics, under construction.
struct Page(String);

impl Page {
    fn family(&mut self, name: &str, kind: &str, help: &str) {
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    /// Label values need no escaping: node names cannot contain special characters.
    fn sample(&mut self, name: &str, labels: &[(&str, &str)], value: f64) {
        let labels: Vec<String> =
            labels.iter().map(|(label, value)| format!("{label}=\"{value}\"")).collect();
        let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        let _ = writeln!(self.0, "{name}{labels} {value}");
    }

    fn one(&mut self, name: &str, kind: &str, help: &str, value: impl Into<Number>) {
        self.family(name, kind, help);
        self.sample(name, &[], value.into().0);
    }

    /// `within` maps upper bounds in seconds, in ascending order, to the number of values within each.
    fn histogram(
        &mut self,
        name: &str,
        help: &str,
        within: impl IntoIterator<Item = (f64, u64)>,
        sum: f64,
        count: u64,
    ) {
        self.family(name, "histogram", help);
        let bucket = format!("{name}_bucket");
        for (bound, within) in within {
            self.sample(&bucket, &[("le", &bound.to_string())], within as f64);
        }
        self.sample(&bucket, &[("le", "+Inf")], count as f64);
        self.sample(&format!("{name}_sum"), &[], sum);
        self.sample(&format!("{name}_count"), &[], count as f64);
    }
}

/// Prometheus stores all numbers as floating point, exact up to 2⁵³.
struct Number(f64);

impl From<u64> for Number {
    fn from(number: u64) -> Number {
        Number(number as f64)
    }
}

impl From<f64> for Number {
    fn from(number: f64) -> Number {
        Number(number)
    }
}

impl From<bool> for Number {
    fn from(holds: bool) -> Number {
        Number(f64::from(u8::from(holds)))
    }
}

fn page(sources: &Sources, status: &GetClusterStatusResponse) -> String {
    let mut page = Page(String::with_capacity(4096));
    page.family("whitewater_build_info", "gauge", "Always 1; the labels hold the version and the node ID.");
    let labels = [("version", env!("CARGO_PKG_VERSION")), ("node_id", &*sources.node_id)];
    page.sample("whitewater_build_info", &labels, 1.0);
    raft(&mut page, status);
    peers(&mut page, status);
    problems(&mut page, sources);
    disk(&mut page, sources);
    counters(&mut page, &sources.counters);
    process(&mut page);
    page.0
}

fn raft(page: &mut Page, status: &GetClusterStatusResponse) {
    let term = status.header.as_ref().map_or(0, |header| header.term);
    page.one("raft_term", "gauge", "The current term.", term);
    page.family("raft_role", "gauge", "1 for the current role of the node.");
    for (name, role) in [
        ("follower", Role::Follower),
        ("pre_candidate", Role::PreCandidate),
        ("candidate", Role::Candidate),
        ("leader", Role::Leader),
    ] {
        page.sample("raft_role", &[("role", name)], f64::from(u8::from(status.role() == role)));
    }
    page.one("raft_has_leader", "gauge", "Whether the node knows a leader.", !status.leader_id.is_empty());
    for (name, help, value) in [
        ("raft_commit_index", "Highest index known to be committed.", status.commit_index),
        ("raft_applied_index", "Highest index applied to the state.", status.applied_index),
        ("raft_last_index", "Last index of the log.", status.last_index),
        ("raft_durable_index", "Highest index on this node's disk.", status.durable_index),
        ("raft_log_start_index", "Index right before the first entry of the log.", status.log_start_index),
        ("raft_snapshot_index", "Last index of the newest snapshot.", status.snapshot_index),
        (
            "raft_suspect_index",
            "Entries up to this index may be missing because of damage; 0 if none are.",
            status.suspect_index,
        ),
    ] {
        page.one(name, "gauge", help, value);
    }
    page.one("raft_voters", "gauge", "Number of voters.", u64::from(status.voters));
    page.one(
        "raft_unfit",
        "gauge",
        "Whether a disk problem or a quarantine makes this node ineligible as leader.",
        !status.unfit.is_empty(),
    );
}

fn peers(page: &mut Page, status: &GetClusterStatusResponse) {
    let named = || status.peers.iter().filter(|peer| !peer.node_id.is_empty());
    page.family("raft_peer_connected", "gauge", "Whether the links to the peer are up.");
    for peer in named() {
        page.sample("raft_peer_connected", &[("peer", &peer.node_id)], f64::from(u8::from(peer.connected)));
    }
    page.family("raft_peer_match_index", "gauge", "Leader only: highest index on the peer's disk.");
    for peer in named() {
        page.sample("raft_peer_match_index", &[("peer", &peer.node_id)], peer.match_index as f64);
    }
}

fn problems(page: &mut Page, sources: &Sources) {
    page.one(
        "raft_contradiction",
        "gauge",
        "Whether this node knows that nodes contradict each other; acknowledged writes may be missing.",
        sources.problems.has(Severity::Contradiction),
    );
    let expiry = sources.counters.certificate_expiry.load(Relaxed);
    if expiry > 0 {
        page.one(
            "tls_certificate_expiry_timestamp_seconds",
            "gauge",
            "When the certificate in force, or its authority, expires, in Unix time.",
            expiry,
        );
    }
}

fn disk(page: &mut Page, sources: &Sources) {
    let wal = sources.wal.snapshot();
    let seconds = |nanoseconds: u64| nanoseconds as f64 / 1e9;
    let bounds = WalStats::SYNC_BOUNDS.map(|bound| bound.as_secs_f64());
    page.histogram(
        "wal_fsync_duration_seconds",
        "Duration of the log's syncs, one per group commit.",
        bounds.into_iter().zip(wal.syncs_within),
        seconds(wal.sync_ns_total),
        wal.syncs,
    );
    page.one("wal_fsync_seconds_max", "gauge", "Longest sync of the log.", seconds(wal.sync_ns_max));
    page.one("wal_written_bytes_total", "counter", "Bytes written to the log, padding included.", wal.bytes);
    page.one("wal_segments", "gauge", "Segments on disk.", wal.segments);
    page.one("wal_full", "gauge", "Whether there is no space for the next segment.", wal.full);
}

fn counters(page: &mut Page, counters: &Counters) {
    page.family("kv_requests_total", "counter", "Client operations by outcome.");
    for (operation, outcomes) in ["read", "write"].into_iter().zip(&counters.requests) {
        for (outcome, count) in ["ok", "not_executed", "unknown"].into_iter().zip(outcomes) {
            let labels = [("operation", operation), ("outcome", outcome)];
            page.sample("kv_requests_total", &labels, count.load(Relaxed) as f64);
        }
    }
    page.family("snapshots_total", "counter", "Snapshots by outcome.");
    for (outcome, count) in [
        ("taken", &counters.snapshots_taken),
        ("failed", &counters.snapshots_failed),
        ("installed", &counters.snapshots_installed),
        ("sent", &counters.snapshots_sent),
        ("not_sent", &counters.snapshots_not_sent),
    ] {
        page.sample("snapshots_total", &[("outcome", outcome)], count.load(Relaxed) as f64);
    }
    let taken = counters.elections_won.load(Relaxed);
    page.one("raft_offices_taken_total", "counter", "Number of elections won by this node.", taken);
}

/// The standard process metrics, where `/proc` has them.
fn process(page: &mut Page) {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // The name of the program may contain anything and ends at the last parenthesis; the fields follow it.
    let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or_default().split(' ').collect();
    let field = |number: usize| fields.get(number).and_then(|text| text.parse::<f64>().ok());
    if let Some((user, system)) = field(11).zip(field(12)) {
        // Clock ticks of 10 ms, as on all Linux systems this runs on.
        page.one("process_cpu_seconds_total", "counter", "Processor time used.", (user + system) / 100.0);
    }
    // The file gives kibibytes, whatever the size of a page.
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let resident = resident.and_then(|text| text.trim().strip_suffix(" kB")?.parse::<f64>().ok());
    if let Some(kibibytes) = resident {
        page.one("process_resident_memory_bytes", "gauge", "Memory in use.", kibibytes * 1024.0);
    }
    if let Ok(open) = std::fs::read_dir("/proc/self/fd") {
        page.one("process_open_fds", "gauge", "Open files and sockets.", open.count() as u64);
    }
}
