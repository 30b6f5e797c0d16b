//! Asks the cluster at a URL what it is, before anything is changed there. Its answers, and not the scheme of the URL, decide which store
//! a run tests, on which nodes, and with how many connections.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use record::format::plural;
use stores::builtin::variants;
use stores::store::{Contact, Survey, Topology};
use stores::target::{ClusterView, Installed, NodeStatus, Remarks, Shard, Target};
use tokio::time::timeout;

use super::{Access, NodeOptions, Settings, Store, StoreKind};

/// The time for the first answer at each address.
const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// So many connections show a load balancer that draws among two nodes, in all but one of 256 cases.
const BALANCER_TRIES: usize = 8;

/// The connections of the load to one node, at most and at least.
const LOAD_CONNECTIONS_MAX: u64 = 8;
const LOAD_CONNECTIONS_MIN: u64 = 2;
/// Those of the gauges for room and for evictions, the probes and the reads at single nodes.
const PROBE_CONNECTIONS: u64 = 6;
/// That of the observer, and the one that replaces it.
const OBSERVER_CONNECTIONS: u64 = 2;

/// A running cluster, as it has described itself.
#[derive(Debug, Clone)]
pub struct Surveyed {
    pub store: Store,
    pub access: Access,
    /// The client of the load, which has been started.
    pub client: Arc<dyn Target>,
    /// Those of the URL, and then those that the cluster has announced.
    pub addresses: Vec<String>,
    /// What the nodes call their software, such as `etcd 3.5.16`.
    pub software: Vec<String>,
    /// Whether the nodes were not asked for their status, since that would have changed them.
    pub lacks_status: bool,
    /// The leader's settings that decide the guarantees.
    pub settings: Settings,
    /// How many connections the load may open to each node; 0 if its protocol needs no more than two.
    pub connections: usize,
    /// Whether the client follows a service that names the leader, such as Sentinel.
    pub following: Remarks,
}

/// What a run brings to the cluster.
pub struct Visitor<'a> {
    /// The program that starts the programs of a store file.
    pub executable: &'a Path,
    /// The timeout of an operation.
    pub timeout: Duration,
    /// The clients beside the load, each of which has a connection to each node.
    pub other_clients: u64,
}

/// A client that has been started, and what the service that names its leader has said.
struct Connected {
    client: Arc<dyn Target>,
    announced: Vec<String>,
    remarks: Remarks,
}

/// The answers at one address.
struct Node {
    address: String,
    survey: Survey,
    status: NodeStatus,
    shards: Vec<Shard>,
}

/// Asks each address of the URL, which is that of the store `presumed`. An error says why the cluster cannot be tested.
pub async fn survey(presumed: &Store, mut access: Access, visitor: &Visitor<'_>) -> Result<Surveyed, String> {
    let (kind, service) = connect(presumed, &access, access.url.addresses(), visitor).await?;
    let (client, following) = (service.client, service.remarks);
    let settings = access.all_settings();
    let contact = Contact {
        address: "",
        security: &access.security,
        client: &client,
        settings: &settings,
        at_url: true,
    };
    let mut nodes = Vec::new();
    for address in access.url.addresses() {
        nodes.push(
            ask(&*kind, Contact { address, ..contact }, "correct the URL, or leave that node out of it")
                .await?,
        );
    }
    // Each of them gets keys, or may get them after a failover.
    let advice =
        "the cluster announces this address; name all its nodes in the URL, by addresses that can be reached";
    for address in &service.announced {
        nodes.push(ask(&*kind, Contact { address, ..contact }, advice).await?);
    }
    let of_shards = nodes[0].shards.clone().into_iter().flat_map(|shard| shard.nodes);
    for (id, address) in of_shards.map(|node| (node.id, node.address)).chain(nodes[0].survey.members.clone())
    {
        if nodes.iter().all(|known| known.status.node != id && known.address != address) {
            nodes.push(ask(&*kind, Contact { address: &address, ..contact }, advice).await?);
        }
    }

    let variant = variant(presumed, &nodes)?;
    let store = variant.map_or_else(|| presumed.clone(), Store::File);
    let only_leaders_write = variant.is_some() || store.has_shards() || !kind.serves_anywhere();
    for node in nodes.iter().filter(|_| only_leaders_write) {
        if leads_elsewhere_too(Contact { address: &node.address, ..contact }, &node.status.node).await {
            return Err(format!(
                "{}: connections reach several nodes in turn, although not all of them take a write; name each node, or an address that \
                 leads to the leader",
                node.address
            ));
        }
    }
    let mut connections = LOAD_CONNECTIONS_MAX;
    for node in &nodes {
        let fitting = load_connections(node.survey.free_connections, visitor.other_clients);
        connections = connections.min(fitting.map_err(|why| format!("{}: {why}", node.address))?);
    }

    let addresses = Vec::from_iter(nodes.iter().map(|node| node.address.clone()));
    access.variant = variant;
    if client.overlooks_closes() {
        access.security = access
            .security
            .with_connection_limit((connections + PROBE_CONNECTIONS + visitor.other_clients) as usize);
    }
    let is_as_named = variant.is_none() && service.announced.is_empty();
    let client =
        if is_as_named { client } else { connect(&store, &access, &addresses, visitor).await?.1.client };
    let mut software =
        Vec::from_iter(nodes.iter().map(|node| node.status.software.clone()).filter(|name| !name.is_empty()));
    software.sort();
    software.dedup();
    let leader =
        nodes.iter().find(|node| !node.status.node.is_empty() && node.status.node == node.status.leader);
    Ok(Surveyed {
        settings: leader.unwrap_or(&nodes[0]).survey.settings.clone(),
        lacks_status: nodes[0].survey.software.is_some(),
        connections: if client.codec(None).is_some() { connections as usize } else { 0 },
        store,
        access,
        client,
        addresses,
        software,
        following,
    })
}

/// The store's way to ask nodes, and its client for these addresses.
async fn connect(
    store: &Store,
    access: &Access,
    addresses: &[String],
    visitor: &Visitor<'_>,
) -> Result<(Arc<dyn StoreKind>, Connected), String> {
    let command = vec![visitor.executable.to_string_lossy().into_owned()];
    let options = NodeOptions {
        command,
        settings: access.settings.clone(),
        is_elsewhere: true,
        ..NodeOptions::default()
    };
    let kind = store.kind(options).map_err(|error| error.to_string())?;
    let client = access.client(Settings::new())?;
    let view = ClusterView::of_endpoints(addresses, Installed::new(visitor.executable.to_owned(), None));
    let client = client.for_cluster(&view).unwrap_or(client);
    let service = client.find_leader_service(addresses, &access.security).await?;
    let client = service.client.unwrap_or(client);
    client.start_client(visitor.timeout).await?;
    Ok((kind, Connected { client, announced: service.announced, remarks: service.remarks }))
}

async fn ask(kind: &dyn StoreKind, contact: Contact<'_>, advice: &str) -> Result<Node, String> {
    let address = contact.address;
    let silent = |error: String| {
        let advice =
            if error.contains("CertificateRequired") { "add --tls-cert and --tls-key" } else { advice };
        format!("{address}: no node answers: {error}; {advice}")
    };
    let survey = timeout(FIRST_ANSWER_TIMEOUT, kind.survey(contact)).await;
    let doubt = if contact.security.uses_tls() { " with TLS, which it may not speak" } else { "" };
    let survey = survey
        .unwrap_or_else(|_| Err(format!("no answer within {FIRST_ANSWER_TIMEOUT:?}{doubt}")))
        .map_err(silent)?;
    if let Some(harm) = &survey.harm {
        return Err(format!("{address}: {harm}"));
    }
    if let Some(software) = survey.software.clone() {
        let status = NodeStatus { software, ..NodeStatus::default() };
        return Ok(Node { address: address.to_owned(), survey, status, shards: Vec::new() });
    }
    let answer = contact.connect(FIRST_ANSWER_TIMEOUT).survey(FIRST_ANSWER_TIMEOUT).await;
    let (status, shards) = answer.map_err(|error| silent(error.to_string()))?;
    Ok(Node { address: address.to_owned(), survey, status, shards })
}

/// The store file that describes these nodes, if that is not the one of `presumed`.
fn variant(presumed: &Store, nodes: &[Node]) -> Result<Option<&'static storefile::StoreFile>, String> {
    let topology = |node: &Node| {
        let has_shards = node.shards.iter().any(|shard| shard.nodes[0].id != node.shards[0].nodes[0].id);
        has_shards.then_some(Topology::Shards).or(node.survey.topology)
    };
    let first = &nodes[0];
    if let Some(other) = nodes.iter().find(|node| topology(node) != topology(first)) {
        return Err(format!(
            "{} and {} are not members of the same kind of cluster; leave one of them out of the URL",
            first.address, other.address
        ));
    }
    match (topology(first), presumed.user_file()) {
        (Some(topology), None) => Ok(variants::of(presumed.info().name, topology, &first.status.software)),
        (Some(Topology::Shards), Some(file)) if file.shards.is_none() => Err(format!(
            "{}: the cluster has several shards; add `shards` to {}",
            first.address,
            file.cite(None)
        )),
        _ => Ok(None),
    }
}

/// Whether new connections to an address also reach another node than this one.
async fn leads_elsewhere_too(contact: Contact<'_>, node: &str) -> bool {
    for _ in 0..BALANCER_TRIES {
        let status = contact.connect(FIRST_ANSWER_TIMEOUT).status(FIRST_ANSWER_TIMEOUT).await;
        if status.is_ok_and(|status| status.node != node) {
            return true;
        }
    }
    false
}

/// The connections of the load to a server that has so many free. A quarter of those stay free for its owner.
fn load_connections(free: Option<u64>, other_clients: u64) -> Result<u64, String> {
    let Some(free) = free else {
        return Ok(LOAD_CONNECTIONS_MAX);
    };
    let others = PROBE_CONNECTIONS + OBSERVER_CONNECTIONS + other_clients;
    match (free - free.div_ceil(4)).saturating_sub(others) {
        left @ LOAD_CONNECTIONS_MIN.. => Ok(left.min(LOAD_CONNECTIONS_MAX)),
        _ => Err(format!(
            "it has room for only {}, of which a quarter has to stay free for others, and this run needs {}; raise the limit of the \
             server or of the user",
            plural(free, "more connection"),
            others + LOAD_CONNECTIONS_MIN
        )),
    }
}

#[cfg(test)]
mod tests {
    use stores::target::ShardNode;

    use super::*;

    #[test]
    fn a_quarter_of_the_free_connections_is_left_to_the_owner() {
        let of = |free, other_clients| load_connections(free, other_clients).ok();
        assert_eq!(
            [of(None, 0), of(Some(97), 0), of(Some(16), 0), of(Some(14), 0)],
            [Some(8), Some(8), Some(4), Some(2)]
        );
        assert_eq!([of(Some(13), 0), of(Some(16), 4), of(Some(0), 0)], [None; 3]);
    }

    #[test]
    fn the_answers_decide_which_store_is_tested() {
        let node = |software: &str, topology, primaries: &[&str]| Node {
            address: "db:1".to_owned(),
            survey: Survey { topology, ..Survey::default() },
            status: NodeStatus { software: software.to_owned(), ..NodeStatus::default() },
            shards: Vec::from_iter(primaries.iter().map(|id| Shard {
                slots: 0..=0,
                nodes: vec![ShardNode { id: (*id).to_owned(), address: String::new() }],
            })),
        };
        let tested = |store: &str, nodes: &[Node]| {
            Ok::<_, String>(variant(&store.parse()?, nodes)?.map(|file| file.name.as_str()))
        };
        let primary = Some(Topology::SinglePrimary);
        assert_eq!(tested("redis", &[node("Redis 7", None, &["a", "a"])]), Ok(None));
        assert_eq!(tested("redis", &[node("Redis 7", None, &["a", "b"])]), Ok(Some("redis-cluster")));
        assert_eq!(tested("galera", &[node("MariaDB 11", None, &[])]), Ok(None));
        assert_eq!(tested("galera", &[node("MariaDB 11", primary, &[])]), Ok(Some("mariadb")));
        assert_eq!(tested("galera", &[node("MySQL 9", primary, &[])]), Ok(Some("mysql")));
        assert!(
            tested("galera", &[node("MariaDB 11", None, &[]), node("MariaDB 11", primary, &[])]).is_err()
        );
    }
}
