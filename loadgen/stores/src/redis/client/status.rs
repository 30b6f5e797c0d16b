//! The status of a node: the text of `INFO`, with further lines of the same form for what other commands have told.
//!
//! `INFO` is `@dangerous`, so many users may not send it, and proxies do not know it. `HELLO` or `PING` then take its place.

use super::cluster;
use super::resp::{Value, command};
use crate::target::{Malformed, NodeStatus, Shard, ShardNode};
use crate::wire::RpcStatus;

/// How much of a node's random identifier is shown.
const NODE_CHARS: usize = 8;

/// The further lines: the name of a node without a replication ID or in a cluster, and a [`Shard`] as in `0-99 id@host:port id@host:port`.
const NAME: &str = "whitewater_name";
const SHARD: &str = "whitewater_shard";

/// Errors that are about the state of the node or the login, whatever the command.
const NOT_SERVING: [&str; 4] = ["NOAUTH", "BUSY", "LOADING", "MASTERDOWN"];

/// The error with its remedy, if it says that the server needs a password.
pub(crate) fn lacks_password(error: &str) -> Option<String> {
    let remedy = "put the password into the URL, as in redis://:PASSWORD@HOST, or pass --token-file";
    error.starts_with("NOAUTH").then(|| format!("{}; {remedy}", error.trim_end_matches('.')))
}

/// A request for the status, whose last command has no answer yet.
#[derive(Debug)]
pub(super) struct StatusQuery {
    asked: StatusCommand,
    text: String,
}

#[derive(Debug, Clone, Copy)]
enum StatusCommand {
    Info,
    Hello,
    Ping,
    Slots,
    Id,
}

impl StatusQuery {
    pub(super) fn begin(out: &mut Vec<u8>) -> StatusQuery {
        command(&["INFO"], out);
        StatusQuery { asked: StatusCommand::Info, text: String::new() }
    }

    /// Takes an answer of the node at `address`. Returns the result, or appends another command.
    pub(super) fn take(
        &mut self,
        answer: &Value<'_>,
        address: &str,
        out: &mut Vec<u8>,
    ) -> Option<Result<Vec<u8>, RpcStatus>> {
        if let Value::Error(error) = answer {
            let error = String::from_utf8_lossy(error);
            if matches!(self.asked, StatusCommand::Ping)
                || NOT_SERVING.iter().any(|code| error.starts_with(code))
            {
                return Some(Err(RpcStatus::of_store(lacks_password(&error).unwrap_or(error.into()))));
            }
        }
        let (next, words): (_, &[&str]) = match (self.asked, answer) {
            (StatusCommand::Info, Value::Error(_)) => (StatusCommand::Hello, &["HELLO", "2"]),
            (StatusCommand::Hello, Value::Error(_)) => (StatusCommand::Ping, &["PING"]),
            (StatusCommand::Info | StatusCommand::Hello | StatusCommand::Ping, about) => {
                self.text = match about {
                    Value::Array(fields) => from_hello(fields, address),
                    _ => text(about),
                };
                // Other stores than Redis tell their role without a replication ID.
                let has = |name| !field(&self.text, name).is_empty();
                if has("role") && !has("master_replid") && !has(NAME) {
                    self.text = format!("{NAME}:{address}\n{}", self.text);
                }
                match mode(&self.text) {
                    "cluster" => (StatusCommand::Slots, &["CLUSTER", "SLOTS"]),
                    "sentinel" => return Some(Err(sentinel(&self.text))),
                    _ => return Some(Ok(self.body())),
                }
            }
            (StatusCommand::Slots, slots) => {
                for shard in list(slots).iter().filter_map(|range| shard_line(range, address)) {
                    self.text += &shard;
                }
                (StatusCommand::Id, &["CLUSTER", "MYID"])
            }
            (StatusCommand::Id, id) => {
                let id = short(&text(id));
                let name = if id.is_empty() { address } else { &id };
                // If a field occurs twice, the first line counts.
                self.text = format!("{NAME}:{name}\n{}", self.text);
                return Some(Ok(self.body()));
            }
        };
        self.asked = next;
        command(words, out);
        None
    }

    fn body(&self) -> Vec<u8> {
        format!("${}\r\n{}\r\n", self.text.len(), self.text).into_bytes()
    }
}

/// A primary and its replicas share a replication ID, which stands for the leader. A cluster with several shards has no leader.
pub(super) fn node_status(body: &[u8]) -> Result<NodeStatus, Malformed> {
    let Value::Bulk(Some(info)) = Value::parse(body)? else {
        return Err(Malformed("INFO returned no text".into()));
    };
    let info = String::from_utf8_lossy(info);
    let of = |name: &str| field(&info, name);
    let is_primary = matches!(of("role"), "master" | "primary" | "leader");
    let history = short(of("master_replid"));
    let (node, leader) = match of(NAME) {
        "" if is_primary => (history.clone(), history),
        "" if of("master_link_status") == "up" => (short(of("run_id")), history),
        "" => (short(of("run_id")), String::new()),
        name => {
            let has_all_keys = is_primary && shards(body).iter().all(|shard| shard.nodes[0].id == name);
            (name.to_owned(), if has_all_keys { name } else { "" }.to_owned())
        }
    };
    let software = match (of("valkey_version"), of("redis_version")) {
        ("", "") => String::new(),
        ("", version) => format!("Redis {version}"),
        (version, _) => format!("Valkey {version}"),
    };
    Ok(NodeStatus { node, leader, software })
}

/// The identifier of a node changes with its role, and this only with a restart.
pub(super) fn run_id(body: &[u8]) -> Option<String> {
    Some(short(field(&String::from_utf8_lossy(body), "run_id"))).filter(|id| !id.is_empty())
}

/// The shards in a node's status. Each has at least one node.
pub(super) fn shards(body: &[u8]) -> Vec<Shard> {
    let shard = |line: &str| {
        let (slots, nodes) = line.strip_prefix(SHARD)?.strip_prefix(':')?.split_once(' ')?;
        let (first, last) = slots.split_once('-')?;
        let nodes = nodes.split(' ').map(|node| {
            let (id, address) = node.split_once('@')?;
            let (id, address) = (id.to_owned(), address.to_owned());
            Some(ShardNode { id, address })
        });
        Some(Shard { slots: first.parse().ok()?..=last.parse().ok()?, nodes: nodes.collect::<Option<_>>()? })
    };
    String::from_utf8_lossy(body).lines().filter_map(shard).collect()
}

/// The line for an element of `CLUSTER SLOTS`: two slots, the primary, and its replicas.
fn shard_line(range: &Value<'_>, asked: &str) -> Option<String> {
    let [Value::Integer(first), Value::Integer(last), primary, replicas @ ..] = list(range) else {
        return None;
    };
    let node = |node: &Value<'_>| {
        let [host, Value::Integer(port), id, ..] = list(node) else {
            return None;
        };
        let address = cluster::address(&text(host), u16::try_from(*port).ok()?, asked)?;
        Some(format!(" {}@{address}", short(&text(id))))
    };
    let replicas: String = replicas.iter().filter_map(node).collect();
    Some(format!("\n{SHARD}:{first}-{last}{}{replicas}", node(primary)?))
}

/// The answer to `HELLO`, in the format of `INFO`.
fn from_hello(fields: &[Value<'_>], address: &str) -> String {
    let of = |name: &str| {
        let pair = fields.as_chunks().0.iter().find(|[field, _]| text(field) == name);
        pair.map(|pair| text(&pair[1])).unwrap_or_default()
    };
    let [server, version, mode, role] = ["server", "version", "mode", "role"].map(of);
    format!("{NAME}:{address}\n{server}_version:{version}\nredis_mode:{mode}\nrole:{role}")
}

fn mode(info: &str) -> &str {
    match field(info, "redis_mode") {
        // Valkey's name for the field.
        "" => field(info, "server_mode"),
        mode => mode,
    }
}

/// The error for a Sentinel, whose lines such as `master0:name=db,status=ok,address=10.0.0.1:6379` name the primaries.
fn sentinel(info: &str) -> RpcStatus {
    let address = field(info, "master0").split(',').find_map(|part| part.strip_prefix("address="));
    let primary = address.map(|address| format!(" ({address})")).unwrap_or_default();
    RpcStatus::of_store(format!(
        "it is a Sentinel, which holds no data; name the primary{primary} and its replicas instead"
    ))
}

fn field<'a>(info: &'a str, name: &str) -> &'a str {
    let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.unwrap_or_default()
}

pub(super) fn short(id: &str) -> String {
    id.chars().take(NODE_CHARS).collect()
}

/// The text of a bulk string; empty for any other value.
fn text(value: &Value<'_>) -> String {
    match value {
        Value::Bulk(Some(text)) => String::from_utf8_lossy(text).into_owned(),
        _ => String::new(),
    }
}

/// The elements of an array; empty for any other value.
fn list<'a, 'b>(value: &'a Value<'b>) -> &'a [Value<'b>] {
    match value {
        Value::Array(values) => values,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOPERM: Value<'static> = Value::Error(b"NOPERM no permissions");

    fn bulk(text: &str) -> Value<'_> {
        Value::Bulk(Some(text.as_bytes()))
    }

    /// The result after these answers, of which the last one must end the status query.
    fn after(answers: &[Value<'_>]) -> Result<Vec<u8>, String> {
        let mut query = StatusQuery::begin(&mut Vec::new());
        let (last, earlier) = answers.split_last().unwrap();
        for answer in earlier {
            assert_eq!(query.take(answer, "seed:1", &mut Vec::new()), None);
        }
        let result = query.take(last, "seed:1", &mut Vec::new()).unwrap();
        result.map_err(|error| error.message)
    }

    #[test]
    fn a_user_without_info_still_finds_the_primary() {
        for (role, leader) in [("master", "seed:1"), ("replica", "")] {
            let hello = ["server", "valkey", "version", "9.1.0", "mode", "standalone", "role", role];
            let body = after(&[NOPERM, Value::Array(hello.map(bulk).into())]).unwrap();
            let status = node_status(&body).unwrap();
            assert_eq!(
                (&*status.node, &*status.leader, &*status.software),
                ("seed:1", leader, "Valkey 9.1.0")
            );
        }
        let of_proxy = after(&[NOPERM, NOPERM, Value::Simple(b"PONG")]).unwrap();
        assert_eq!(node_status(&of_proxy), Ok(NodeStatus::default()));
        assert_eq!(after(&[NOPERM, NOPERM, NOPERM]).unwrap_err(), "NOPERM no permissions");
        let error = after(&[Value::Error(b"NOAUTH no.")]).unwrap_err();
        assert!(error.starts_with("NOAUTH no; put the password into the URL"), "{error}");
    }

    #[test]
    fn a_store_with_only_ping_responds_however_it_words_its_errors() {
        for error in ["ERR no such thing", "ERR", "Error: unsupported", ""] {
            let refused = || Value::Error(error.as_bytes());
            let body = after(&[refused(), refused(), Value::Simple(b"PONG")]).unwrap();
            assert_eq!(node_status(&body), Ok(NodeStatus::default()), "{error}");
        }
    }

    #[test]
    fn a_role_is_believed_without_a_replication_id() {
        for (role, leader) in [("master", "seed:1"), ("leader", "seed:1"), ("slave", "")] {
            let body = after(&[bulk(&format!("# Replication\r\nrole:{role}\r\n"))]).unwrap();
            let status = node_status(&body).unwrap();
            assert_eq!((&*status.node, &*status.leader), ("seed:1", leader));
        }
    }

    #[test]
    fn a_node_of_a_cluster_tells_the_shards() {
        let node = |host, port, id| Value::Array(vec![bulk(host), Value::Integer(port), bulk(id)]);
        let range = |first, last, nodes: Vec<_>| {
            let bounds = [Value::Integer(first), Value::Integer(last)];
            Value::Array(bounds.into_iter().chain(nodes).collect())
        };
        let slots = Value::Array(vec![
            range(0, 9, vec![node("", 1, "aaaaaaaaaa"), node("?", 3, "c")]),
            range(10, 16_383, vec![node("::1", 2, "b"), node("db4", 4, "d")]),
        ]);
        let info = || bulk("redis_mode:cluster\r\nrole:master\r\n");
        let body = after(&[info(), slots, bulk("aaaaaaaaaa")]).unwrap();
        let found: Vec<_> = shards(&body)
            .into_iter()
            .map(|shard| {
                let nodes = shard.nodes.iter().map(|node| format!(" {} {}", node.id, node.address));
                format!("{:?}{}", shard.slots, nodes.collect::<Vec<_>>().concat())
            })
            .collect();
        assert_eq!(found, ["0..=9 aaaaaaaa seed:1", "10..=16383 b [::1]:2 d db4:4"]);
        let status = node_status(&body).unwrap();
        assert_eq!((&*status.node, &*status.leader), ("aaaaaaaa", ""));
        // In Redis 6, all of CLUSTER is `@dangerous`.
        assert_eq!(shards(&after(&[info(), NOPERM, NOPERM]).unwrap()), []);
    }

    #[test]
    fn a_sentinel_is_named_with_its_primary() {
        let info = "server_mode:sentinel\r\nmaster0:name=db,status=ok,address=10.0.0.1:6379,slaves=2\r\n";
        let refused = after(&[bulk(info)]).unwrap_err();
        assert!(refused.contains("Sentinel") && refused.contains("(10.0.0.1:6379)"), "{refused}");
    }
}
