//! `chaos up`.

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use loadgen::target::{Endpoints, InvalidEndpoints, LocalCluster, LocalOptions, TemporaryFolder};
use reports::record::{MANIFEST_FILE, Outcome};
use tokio::sync::watch;

use crate::cluster::{Cluster, ClusterSpec};
use crate::proxy::FaultProxy;
use crate::scenario::Store;

/// Time between checks that the nodes of a foreign store still run.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(super) struct UpArgs {
    /// Store to start: `raft`, the reference store; `etcd`, which must be installed; or `echo`, a bare gRPC server.
    #[arg(long, value_name = "STORE", default_value = "raft", value_parser = parse_store)]
    target: Endpoints,

    /// Number of nodes [default: 3, or 1 for a store with a single node].
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,

    /// Directory for the data and logs of the nodes [default: a temporary directory, removed at the end].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,

    /// Print the endpoints as one JSON document.
    #[arg(long)]
    json: bool,
}

/// Parses a store scheme without endpoints.
fn parse_store(text: &str) -> Result<Endpoints, String> {
    let endpoints: Endpoints = text
        .parse()
        .map_err(|error: InvalidEndpoints| error.to_string())?;
    if endpoints.wants_local_cluster() {
        Ok(endpoints)
    } else {
        Err(format!(
            "name a store that can be started, such as etcd, not {text}"
        ))
    }
}

pub(super) fn main(arguments: UpArgs) -> ExitCode {
    super::start_logging();
    let runtime = super::runtime().map_err(Into::into);
    let ended = runtime.and_then(|runtime| engine::block_on(&runtime, up(&arguments)));
    super::exit_code(ended.map(|()| Outcome::Pass))
}

async fn up(arguments: &UpArgs) -> Result<(), Box<dyn Error>> {
    let interrupt = super::watch_for_interrupt()?;
    match arguments.target.target().scheme() {
        "raft" => up_raft(arguments, interrupt).await,
        _ => up_local(arguments, interrupt).await,
    }
}

/// Starts the reference store behind the same proxies that scenarios use.
async fn up_raft(arguments: &UpArgs, mut interrupt: watch::Receiver<bool>) -> Result<(), Box<dyn Error>> {
    if let Some(out) = arguments
        .out
        .as_ref()
        .filter(|out| out.join(MANIFEST_FILE).exists())
    {
        return Err(format!(
            "{} contains a recorded run; choose another directory",
            out.display()
        )
        .into());
    }
    let temporary = match &arguments.out {
        Some(_) => None,
        None => Some(TemporaryFolder::new()?),
    };
    let folder = arguments
        .out
        .clone()
        .or(temporary.as_ref().map(|folder| folder.path().to_owned()));
    let spec = ClusterSpec {
        nodes: usize::from(arguments.nodes.unwrap_or(3)),
        folder: folder.unwrap_or_default(),
        store: Store::Raft,
        command: super::node_command()?,
        node_arguments: Vec::new(),
        obedient: false,
        own_disks: false,
        link_prefix: String::new(),
        settings: std::collections::BTreeMap::new(),
        hosts: None,
    };
    let mut cluster = Cluster::start(&spec, FaultProxy::embedded(0)).await?;
    let nodes = cluster.nodes().iter();
    let nodes: Vec<_> = nodes
        .map(|node| (node.name().to_owned(), node.address()))
        .collect();
    print_endpoints(arguments, &nodes);
    let _ = interrupt.wait_for(|wanted| *wanted).await;
    cluster.shutdown().await;
    Ok(())
}

/// Starts any other store, in the same way as `loadgen`.
async fn up_local(arguments: &UpArgs, mut interrupt: watch::Receiver<bool>) -> Result<(), Box<dyn Error>> {
    let options = LocalOptions {
        nodes: arguments.nodes.map(usize::from),
        dir: arguments.out.clone(),
        ..LocalOptions::default()
    };
    let start = LocalCluster::start(arguments.target.target().clone(), &options);
    let cluster = tokio::select! {
        cluster = start => cluster?,
        _ = interrupt.wait_for(|wanted| *wanted) => return Ok(()),
    };
    let nodes = cluster.nodes().iter();
    let nodes: Vec<_> = nodes
        .map(|node| (node.name.clone(), node.address.clone()))
        .collect();
    print_endpoints(arguments, &nodes);
    let mut poll = tokio::time::interval(POLL_INTERVAL);
    let ended = loop {
        tokio::select! {
            _ = interrupt.wait_for(|wanted| *wanted) => break Ok(()),
            _ = poll.tick() => if let Err(error) = cluster.check().await {
                break Err(error);
            }
        }
    };
    // If a node has exited, `stop` reports that too, so the first error wins.
    let stopped = cluster.stop().await;
    Ok(ended.and(stopped)?)
}

fn print_endpoints(arguments: &UpArgs, nodes: &[(String, String)]) {
    let endpoints: Vec<&str> = nodes.iter().map(|(_, address)| address.as_str()).collect();
    let text = if arguments.json {
        format!("{}\n", serde_json::json!({ "endpoints": endpoints }))
    } else {
        let nodes = nodes.iter().map(|(name, address)| format!("{name}  {address}\n"));
        let endpoints = endpoints.join(",");
        let target = match arguments.target.target().scheme() {
            "raft" => format!("--endpoints {endpoints}"),
            scheme => format!("--target {scheme}://{endpoints}"),
        };
        nodes.collect::<String>()
            + &format!(
                "generate load:  loadgen run {target} --rate 500 --duration 10s\npress Ctrl-C to stop the cluster\n"
            )
    };
    // The cluster keeps running even if standard output is closed.
    let _ = super::print_stdout(&text);
}
