//! `chaos up`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use hunt::scheduler::Interruptible;
use nodes::cluster::{Cluster, ClusterConfig};
use nodes::proxy::FaultProxy;
use record::{MANIFEST_FILE, Outcome};
use scenario::store::{Settings, Store};
use stores::declared;
use stores::endpoints::{Endpoints, InvalidEndpoints};
use stores::target::{LocalCluster, LocalOptions, Target, TemporaryFolder};
use tokio::sync::watch;

use super::store_args::parse_setting;
use super::usage_error;

/// Time between checks that the nodes of a foreign store still run.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(super) struct UpArgs {
    /// Store to start: `raft`, the reference store; another, such as `etcd`, which must be installed; a store file, such as
    /// my-store.yaml; or `echo`, a bare gRPC server.
    #[arg(long, value_name = "STORE", default_value = "raft", value_parser = parse_store)]
    target: Choice,

    /// A setting of the store, as under `with` in a scenario; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    with: Vec<(String, String)>,

    /// Number of nodes [default: 3, or the nearest that the store allows].
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,

    /// Directory for the data and logs of the nodes [default: a temporary directory, removed at the end].
    #[arg(short, long, alias = "output", value_name = "DIR")]
    out: Option<PathBuf>,

    /// Print the endpoints as one JSON document.
    #[arg(long)]
    json: bool,
}

/// The store to start.
#[derive(Debug, Clone)]
enum Choice {
    Scheme(Arc<dyn Target>),
    /// A store file that has not been read yet.
    File(Store),
}

/// Parses a store scheme without endpoints, or the path of a store file.
fn parse_store(text: &str) -> Result<Choice, String> {
    if let Some(store) = Store::named(text).ok().filter(Store::has_user_file) {
        return Ok(Choice::File(store));
    }
    let endpoints: Endpoints = text.parse().map_err(|error: InvalidEndpoints| error.to_string())?;
    if endpoints.wants_local_cluster() {
        Ok(Choice::Scheme(Arc::clone(endpoints.target())))
    } else {
        Err(format!("name a store that can be started, such as etcd, not {endpoints}"))
    }
}

pub(super) fn main(arguments: UpArgs) -> ExitCode {
    super::start_logging();
    let store = match arguments.store() {
        Ok(store) => store,
        Err(error) => return usage_error(format!("error: {error}")),
    };
    if let Some(error) = arguments.out.as_deref().and_then(hunt::directory::folder_error) {
        return usage_error(error);
    }
    if let Some(error) = store.as_deref().and_then(|store| arguments.local_options().settings_error(store)) {
        return usage_error(format!("error: {error}"));
    }
    let ended = super::interruptible(super::WINDING_UP)
        .and_then(|Interruptible { runtime, interrupt }| runtime.block_on(up(&arguments, store, interrupt)));
    super::exit_code(ended.map(|()| Outcome::Pass))
}

impl UpArgs {
    fn settings(&self) -> Settings {
        self.with.iter().cloned().collect()
    }

    fn local_options(&self) -> LocalOptions {
        LocalOptions { nodes: self.nodes.map(usize::from), dir: self.out.clone(), ..LocalOptions::default() }
    }

    /// The store with its settings; `None` for the reference store.
    fn store(&self) -> Result<Option<Arc<dyn Target>>, String> {
        let settings = self.settings();
        match &self.target {
            Choice::Scheme(target) if target.scheme() == "raft" => {
                Store::Raft.settings_error(&settings).map_or(Ok(None), Err)
            }
            Choice::Scheme(target) if settings.is_empty() => Ok(Some(Arc::clone(target))),
            Choice::Scheme(target) => target.with_settings(&settings).map(Some),
            Choice::File(store) => {
                let store = store.resolved(Path::new("")).map_err(|error| error.to_string())?;
                store.user_file().map(|file| declared::target(file, &settings)).transpose()
            }
        }
    }
}

async fn up(
    arguments: &UpArgs,
    store: Option<Arc<dyn Target>>,
    interrupt: watch::Receiver<bool>,
) -> Result<(), Box<dyn Error>> {
    match store {
        None => up_raft(arguments, interrupt).await,
        Some(store) => {
            let ended = up_local(arguments, store, interrupt).await;
            // The rest of the directory may be the user's.
            let names = (0..).map(stores::target::node_name);
            let nodes =
                names.map_while(|name| Some(arguments.out.as_ref()?.join(name)).filter(|node| node.is_dir()));
            nodes.for_each(|node| nodes::cluster::mask_files(&node));
            ended
        }
    }
}

/// Starts the reference store behind the same proxies that scenarios use.
async fn up_raft(arguments: &UpArgs, mut interrupt: watch::Receiver<bool>) -> Result<(), Box<dyn Error>> {
    if let Some(out) = arguments.out.as_ref().filter(|out| out.join(MANIFEST_FILE).exists()) {
        return Err(format!("{} contains a recorded run; choose another directory", out.display()).into());
    }
    let temporary = match &arguments.out {
        Some(_) => None,
        None => Some(TemporaryFolder::new()?),
    };
    let folder = arguments.out.clone().or(temporary.as_ref().map(|folder| folder.path().to_owned()));
    let spec = ClusterConfig {
        nodes: usize::from(arguments.nodes.unwrap_or(3)),
        folder: folder.unwrap_or_default(),
        store: Store::Raft,
        command: hunt::program::node_command()?,
        node_arguments: Vec::new(),
        obedient: false,
        watch: Default::default(),
        link_prefix: String::new(),
        settings: arguments.settings(),
        hosts: None,
    };
    let mut cluster = Cluster::start(&spec, FaultProxy::embedded(0)).await?;
    let nodes = cluster.nodes().iter();
    let nodes: Vec<_> = nodes.map(|node| (node.name().to_owned(), node.address())).collect();
    print_endpoints(arguments, &nodes);
    let _ = interrupt.wait_for(|wanted| *wanted).await;
    cluster.shutdown().await;
    Ok(())
}

/// Starts any other store, in the same way as `loadgen`.
async fn up_local(
    arguments: &UpArgs,
    store: Arc<dyn Target>,
    mut interrupt: watch::Receiver<bool>,
) -> Result<(), Box<dyn Error>> {
    let options = arguments.local_options();
    let start = LocalCluster::start(store, &options);
    let cluster = tokio::select! {
        cluster = start => cluster?,
        _ = interrupt.wait_for(|wanted| *wanted) => return Ok(()),
    };
    let endpoints = cluster.endpoints();
    let nodes = cluster.nodes().iter().filter(|node| endpoints.contains(&node.address));
    let nodes: Vec<_> = nodes.map(|node| (node.name.clone(), node.address.clone())).collect();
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
        let target = match &arguments.target {
            Choice::Scheme(target) if target.scheme() == "raft" => format!("--endpoints {endpoints}"),
            Choice::Scheme(target) => format!("--target {}://{endpoints}", target.scheme()),
            Choice::File(store) => {
                let nodes = format!("{store}@{endpoints}");
                let settings = arguments.with.iter().map(|(name, value)| format!("{name}={value}"));
                // Server settings are refused for nodes that are already running.
                let is_for_clients =
                    |setting: &String| format!("{nodes}?{setting}").parse::<Endpoints>().is_ok();
                let settings =
                    settings.filter(is_for_clients).map(|setting| edges::secrets::mask_option(&setting));
                let settings = Vec::from_iter(settings).join("&");
                let target = if settings.is_empty() { nodes } else { format!("{nodes}?{settings}") };
                record::format::command(&["--target".to_owned(), target])
            }
        };
        nodes.collect::<String>()
            + &format!(
                "generate load:  loadgen run {target} --rate 500 --duration 10s\npress Ctrl-C to stop the cluster\n"
            )
    };
    // The cluster keeps running even if standard output is closed.
    super::print_stdout(text);
}
