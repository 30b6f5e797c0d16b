//! Finds the Sentinels of a running cluster, and a way to ask each.
//!
//! Unless the URL names them, they are found as they find each other: each subscribes to a channel of the servers, and announces itself
//! there every two seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hosts::security::Secret;
use record::format::count;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::cluster;
use super::connection::Connection;
use super::following::{ANSWER_TIMEOUT, Following, Primary, Sentinel, Servers, is_same};
use super::resp::Value;
use crate::redis::observe::text;
use crate::redis::sentinel::fields;
use crate::target::{LeaderService, Remarks};
use crate::wire::Security;

/// The settings.
pub(super) const ASK: &str = "ask-sentinels";
pub(super) const ADDRESSES: &str = "sentinels";
pub(super) const USER: &str = "sentinel-user";
pub(super) const PASSWORD: &str = "sentinel-password";

const DEFAULT_PORT: u16 = 26379;
const HELLO_CHANNEL: &str = "__sentinel__:hello";
/// The time in which every Sentinel announces itself, with a reserve.
const HELLO_TIMEOUT: Duration = Duration::from_secs(4);
/// Most Sentinels that are found. Any more would say the same.
const FOUND_MAX: usize = 9;

/// What the settings say about Sentinels.
#[derive(Debug, Clone)]
pub(super) struct Sentinels {
    /// Whether they are asked. If nobody has said, those of a running cluster are, as far as that is possible.
    pub(super) are_asked: Option<bool>,
    addresses: Vec<String>,
    /// `user:password`.
    login: Option<Secret>,
}

impl Sentinels {
    pub(super) const UNSTATED: Sentinels = Sentinels { are_asked: None, addresses: Vec::new(), login: None };

    pub(super) fn of(settings: &BTreeMap<String, String>) -> Result<Sentinels, String> {
        let given = |name| settings.get(name).map(String::as_str);
        let is_described = [ADDRESSES, USER, PASSWORD].into_iter().find_map(given).is_some();
        let are_asked = match given(ASK) {
            None => is_described.then_some(true),
            Some("no" | "false") => Some(false),
            Some("yes" | "true") => Some(true),
            Some(other) => return Err(format!("`{ASK}={other}`: expected yes or no")),
        };
        let login = match (given(USER), given(PASSWORD)) {
            (None, None) => None,
            (Some(_), None) => return Err(format!("`{USER}` needs `{PASSWORD}`")),
            (user, Some(password)) => Some(Secret::new(format!("{}:{password}", user.unwrap_or_default()))),
        };
        let addresses = given(ADDRESSES).into_iter().flat_map(|list| list.split(','));
        Ok(Sentinels { are_asked, addresses: addresses.map(with_port).collect::<Result<_, _>>()?, login })
    }

    /// Finds the Sentinels of these servers. Fails if the settings demand some, and none can be asked.
    pub(super) async fn find(&self, servers: Servers) -> Result<LeaderService<Following>, String> {
        if self.are_asked == Some(false) {
            return Ok(LeaderService::default());
        }
        let addresses =
            if self.addresses.is_empty() { announced(&servers).await } else { Ok(self.addresses.clone()) };
        let asked = match addresses {
            Ok(addresses) if addresses.is_empty() && self.are_asked.is_none() => {
                return Ok(LeaderService::default());
            }
            Ok(addresses) => self.ask_all(addresses, &servers).await,
            Err(why) => Err(why),
        };
        let advice = format!("name them in the URL, as in ?{ADDRESSES}=HOST:PORT,HOST:PORT&{PASSWORD}=WORD");
        match asked {
            Ok((sentinels, others)) => Ok(followed(servers, sentinels, others)),
            Err(why) if self.are_asked.is_some() => Err(format!("no Sentinel can be asked: {why}; {advice}")),
            Err(why) => {
                let note = Some(format!(
                    "the cluster has Sentinels, but none can be asked, so a driver that follows them may lose fewer writes than this \
                     run: {why}; {advice}"
                ));
                let remarks = Remarks { news: None, note };
                Ok(LeaderService { remarks, ..LeaderService::default() })
            }
        }
    }

    /// The Sentinels that know these servers, and the further servers that one of them knows. An error is that of one Sentinel.
    async fn ask_all(
        &self,
        addresses: Vec<String>,
        servers: &Servers,
    ) -> Result<(Vec<Sentinel>, Vec<String>), String> {
        let mut anonymous = servers.security.clone();
        (anonymous.credential, anonymous.renewal) = (None, None);
        let logins = match &self.login {
            Some(login) => vec![anonymous.with_credential("auth", login.expose().to_owned())],
            None if servers.security.credential().is_none() => vec![anonymous],
            // A Sentinel without a password refuses every one.
            None => vec![anonymous, servers.security.clone()],
        };
        let mut asked = JoinSet::new();
        for address in addresses {
            asked.spawn(ask(address, logins.clone(), servers.clone()));
        }
        let (mut sentinels, mut said) = (Vec::new(), Err("none has announced itself".to_owned()));
        for answer in asked.join_all().await {
            match answer {
                Ok((sentinel, others)) => {
                    sentinels.push(sentinel);
                    said = Ok(others);
                }
                Err(why) => said = said.or(Err(why)),
            }
        }
        sentinels.sort_by(|one, other| one.address.cmp(&other.address));
        Ok((sentinels, said?))
    }
}

fn with_port(address: &str) -> Result<String, String> {
    match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
        None if !address.is_empty() => Ok(format!("{address}:{DEFAULT_PORT}")),
        Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => Ok(address.to_owned()),
        _ => Err(format!("`{address}` in `{ADDRESSES}`: expected HOST or HOST:PORT")),
    }
}

fn followed(servers: Servers, sentinels: Vec<Sentinel>, announced: Vec<String>) -> LeaderService<Following> {
    let addresses = Vec::from_iter(sentinels.iter().map(|sentinel| sentinel.address.as_str()));
    let remarks = Remarks {
        news: Some(format!(
            "following the primary of `{}` as drivers do, by {} at {}",
            sentinels[0].cluster.escape_debug(),
            count(addresses.len(), "Sentinel"),
            addresses.join(", ")
        )),
        note: None,
    };
    let client = Some(Following::new(servers, sentinels));
    LeaderService { client, announced, remarks }
}

/// The addresses of the Sentinels that watch these servers. Fails if there are some, and the servers do not say where.
async fn announced(servers: &Servers) -> Result<Vec<String>, String> {
    for address in &servers.addresses {
        let Ok(Some((server, subscribers @ 1..))) =
            timeout(ANSWER_TIMEOUT, subscribers(address, &servers.security)).await
        else {
            continue;
        };
        let mut heard = BTreeSet::new();
        let listening = listen(server, address, subscribers.min(FOUND_MAX), &mut heard);
        if let Ok(Err(why)) = timeout(HELLO_TIMEOUT, listening).await {
            return Err(format!("{address} does not say where they are: {why}"));
        }
        let mut addresses = Vec::new();
        for sentinel in heard {
            let named = timeout(ANSWER_TIMEOUT, with_host_of_server(&sentinel, servers)).await;
            addresses.push(named.ok().flatten().unwrap_or(sentinel));
        }
        return if addresses.is_empty() {
            Err(format!("none has announced itself at {address}"))
        } else {
            Ok(addresses)
        };
    }
    Ok(Vec::new())
}

/// A connection to a server, and how many Sentinels watch it. `None` if it does not say.
async fn subscribers(address: &str, security: &Security) -> Option<(Connection, usize)> {
    let mut server = Connection::open(address, security).await.ok()?;
    let number = server.ask(&["PUBSUB", "NUMSUB", HELLO_CHANNEL], |answer| match last(answer) {
        Some(Value::Integer(number)) => usize::try_from(number).ok(),
        _ => None,
    });
    let number = number.await.ok()??;
    Some((server, number))
}

/// Collects the addresses of so many Sentinels. An announcement begins with `host,port,`.
async fn listen(
    mut server: Connection,
    address: &str,
    sentinels: usize,
    heard: &mut BTreeSet<String>,
) -> Result<(), String> {
    server.ask(&["SUBSCRIBE", HELLO_CHANNEL], |_| ()).await?;
    while heard.len() < sentinels {
        let hello = server.message(|message| last(message).and_then(text)).await?;
        heard.extend(hello.and_then(|hello| {
            let mut parts = hello.split(',');
            let host = parts.next().filter(|host| !host.contains(char::is_control))?;
            cluster::address(host, parts.next()?.parse().ok()?, address)
        }));
    }
    Ok(())
}

fn last(list: Value<'_>) -> Option<Value<'_>> {
    match list {
        Value::Array(mut values) => values.pop(),
        _ => None,
    }
}

/// An address on the machine of a server, with the host as the URL has it. Sentinels announce IP addresses, and certificates have names.
async fn with_host_of_server(sentinel: &str, servers: &Servers) -> Option<String> {
    let (_, port) = sentinel.rsplit_once(':')?;
    for server in &servers.addresses {
        let named = format!("{}:{port}", server.rsplit_once(':')?.0);
        if is_same(&named, sentinel).await {
            return Some(named);
        }
    }
    None
}

/// Asks a Sentinel for the cluster of these servers, with the first of the logins that it takes. Returns the addresses of the other servers
/// that are or may become its primary.
async fn ask(
    address: String,
    logins: Vec<Security>,
    servers: Servers,
) -> Result<(Sentinel, Vec<String>), String> {
    let mut why = String::new();
    for security in logins {
        let clusters = timeout(ANSWER_TIMEOUT, clusters(&address, &security)).await;
        let clusters = match clusters.map_err(|_| format!("{address} does not answer"))? {
            Ok(clusters) => clusters,
            Err(error) => {
                // The advice of a refused login is for the servers.
                why = error.split("; ").next().unwrap_or_default().to_owned();
                continue;
            }
        };
        for (name, members) in clusters {
            let (mut is_named, mut others) = (false, Vec::new());
            for member in members {
                if servers.position(&member).await.is_some() {
                    is_named = true;
                } else if let Some(other) = address_of_candidate(&member, &address) {
                    others.push(with_host_of_server(&other, &servers).await.unwrap_or(other));
                }
            }
            if is_named {
                return Ok((Sentinel { cluster: name, address, security }, others));
            }
        }
        return Err(format!("{address} knows no server at an address of the URL"));
    }
    Err(format!("{address}: {why}"))
}

/// The address of a server that a Sentinel describes, unless it is down or is never promoted.
fn address_of_candidate(server: &Primary, sentinel: &str) -> Option<String> {
    let field = |name| server.get(name).map_or("", String::as_str);
    let is_down = field("flags").split(',').any(|flag| ["s_down", "disconnected"].contains(&flag));
    let host = Some(field("ip")).filter(|host| !host.contains(char::is_control))?;
    cluster::address(host, field("port").parse().ok()?, sentinel)
        .filter(|_| !is_down && field("slave-priority") != "0")
}

/// The name of each cluster that a Sentinel watches, with its primary and its replicas.
async fn clusters(address: &str, security: &Security) -> Result<Vec<(String, Vec<Primary>)>, String> {
    let servers = |answer: Value<'_>| match answer {
        Value::Array(servers) => servers.into_iter().map(fields).collect(),
        _ => Vec::new(),
    };
    let (mut sentinel, mut all) = (Connection::open(address, security).await?, Vec::new());
    for primary in sentinel.ask(&["SENTINEL", "MASTERS"], servers).await? {
        let name = primary.get("name").cloned().unwrap_or_default();
        // A user may have only the rights that drivers need.
        let replicas = sentinel.ask(&["SENTINEL", "REPLICAS", &name], servers).await.unwrap_or_default();
        all.push((name, [primary].into_iter().chain(replicas).collect()));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::settings::of;

    #[test]
    fn to_name_sentinels_is_to_demand_them() {
        let named = Sentinels::of(&of(&[(ADDRESSES, "a,b:1,[::1]"), (PASSWORD, "x:y")])).unwrap();
        assert_eq!(named.addresses, ["a:26379", "b:1", "[::1]:26379"]);
        assert_eq!(named.login.unwrap().expose(), ":x:y");
        assert_eq!(named.are_asked, Some(true));
        assert_eq!(Sentinels::of(&of(&[])).unwrap().are_asked, None);
        for wrong in [(ADDRESSES, "a,"), (ADDRESSES, "a:b"), (USER, "me"), (ASK, "often")] {
            assert!(Sentinels::of(&of(&[wrong])).unwrap_err().contains(wrong.0));
        }
    }
}
