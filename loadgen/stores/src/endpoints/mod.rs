//! Parses targets: the URLs that the stores' own tools take, such as `postgres://me:word@db/shop?sslmode=require`, and store files.
//!
//! A valid address can be dialled as it is, and an error says what to write instead. Neither an error nor a target that is printed has a
//! password. Parsing reads a store file, but does not resolve names or connect. What is particular to a store is in its `Dialect`.

mod access;
mod address;
pub mod client;
mod parameters;
mod scheme;
#[cfg(test)]
mod tests;
mod tls;
mod url;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use storefile::StoreFile;
use thiserror::Error;

use crate::declared;
use crate::store::Settings;
use crate::store::dialect::{Dialect, HOST, Login, PORT, Rule, USER};
use crate::target::Target;
use parameters::{Parameters, invalid};
use scheme::Scheme;
pub use scheme::schemes;
use url::Url;
pub use url::{mask, mask_text, split_file};

/// The error for a target that is valid as soon as its secrets are masked.
pub(crate) const INVALID_SECRET: &str = "a password or token in the target has a control character, is not UTF-8 after percent-decoding, or \
     differs from another one in it; write a percent sign as %25, or use --token-file";

/// Most endpoints; a longer list is probably a mistake.
pub const ENDPOINTS_MAX: usize = 64;

/// A kind of store and the addresses of its nodes.
///
/// Written as `SCHEME://HOST:PORT,HOST:PORT`. Without a scheme it is the reference store. A scheme without nodes
/// (`etcd://`, or just `etcd`) means a new local cluster; `null://` never has nodes. Settings of the store may follow, as
/// in `redis://?wait=1&appendonly=yes`. The path of a store file stands for a scheme: `my-store.yaml?sync=never` for a new local
/// cluster, and `my-store.yaml@HOST:PORT,HOST:PORT` for nodes that are running.
///
/// Running nodes may also be named as the store's own tools do it: `redis://:password@host/2`, `nats://a,nats://b`. The login and TLS of
/// such a URL reach a client through [`Endpoints::security`]. `Display` and `Debug` leave the password out.
#[derive(Clone)]
pub struct Endpoints {
    target: Arc<dyn Target>,
    addresses: Vec<String>,
    parameters: Parameters,
    dialect: &'static Dialect,
    /// The target's store file, and the path as it was given.
    file: Option<(String, &'static StoreFile)>,
    /// Whether a client program makes the connections.
    has_client_program: bool,
}

/// Why a target could not be parsed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InvalidEndpoints {
    /// There is neither a known scheme nor an address.
    #[error(
        "`{given}` is not a target: write host:port, or begin with one of {}, or name a store file that ends with .yaml",
        schemes()
    )]
    UnknownScheme {
        /// The whole text.
        given: String,
    },
    /// One of the addresses is invalid.
    #[error("`{address}` is not a valid node address: {reason}")]
    InvalidAddress {
        address: String,
        /// What is wrong.
        reason: &'static str,
    },
    /// An address is repeated.
    #[error("`{address}` is listed twice; list each node once")]
    Twice { address: String },
    /// There are more than [`ENDPOINTS_MAX`] addresses.
    #[error("{given} nodes are too many; the limit is {ENDPOINTS_MAX}")]
    TooMany {
        /// Number of addresses.
        given: usize,
    },
    /// A setting is unknown, invalid or out of place.
    #[error("`{given}`: {reason}")]
    InvalidSetting {
        /// The settings, or one of them.
        given: String,
        /// What is wrong.
        reason: String,
    },
    /// An in-process target has no nodes.
    #[error("{scheme}:// runs inside this process and has no nodes; write only `{scheme}://`")]
    NoNodes {
        /// Scheme of the target.
        scheme: &'static str,
    },
}

impl Endpoints {
    /// The settings that are not the defaults of the store's maker, as `name=value` and without secrets.
    pub fn non_default_settings(&self) -> Vec<String> {
        let given = edges::secrets::mask_settings(self.parameters.settings.clone());
        let file = self.file.as_ref().map(|(_, file)| *file).or(crate::builtin::file(self.target.scheme()));
        match file.filter(|_| self.wants_local_cluster()) {
            Some(file) => file.for_load().non_default_settings(&given),
            None => given.iter().map(|(name, value)| format!("{name}={value}")).collect(),
        }
    }

    /// The kind of store.
    pub fn target(&self) -> &Arc<dyn Target> {
        &self.target
    }

    /// Addresses of the nodes, as host:port; empty for a local cluster, and for an in-process target.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Whether a local cluster must be started first: see [`crate::target::LocalCluster`].
    pub fn wants_local_cluster(&self) -> bool {
        self.addresses.is_empty() && !self.target.is_in_process()
    }

    fn parse(given: &str) -> Result<Endpoints, InvalidEndpoints> {
        if let Some((path, nodes)) = split_file(given) {
            let query = given.split_once('?').map_or("", |(_, query)| query);
            return Endpoints::of_file(path, nodes, query);
        }
        let mut urls = url::split(given);
        if let [url] = &mut urls[..]
            && (url.scheme, url.login, url.path) == (None, None, "")
            && !url.nodes.contains(':')
        {
            // The name of a store alone.
            url.scheme = Some(std::mem::take(&mut url.nodes));
        }
        let schemes = urls.iter().map(|url| scheme_of(url, given));
        let schemes: Vec<Scheme> = schemes.collect::<Result<_, _>>()?;
        let (target, dialect) = (Arc::clone(&schemes[0].target), schemes[0].dialect);
        if schemes.iter().any(|other| other.target.scheme() != target.scheme()) {
            return Err(invalid(
                given,
                "these are URLs of different stores; write the scheme once, before all nodes",
            ));
        }
        let mut endpoints = Endpoints {
            target,
            addresses: Vec::new(),
            parameters: Parameters::default(),
            dialect,
            file: None,
            has_client_program: false,
        };
        match &urls[..] {
            [url] if endpoints.means_no_nodes(url) => endpoints.parameters.add_plain(url.query)?,
            _ if endpoints.target.is_in_process() => {
                let scheme = endpoints.target.scheme();
                return Err(InvalidEndpoints::NoNodes { scheme });
            }
            _ => endpoints.add_nodes(&urls, &schemes, given)?,
        }
        endpoints.target = endpoints.configured_target()?;
        Ok(endpoints)
    }

    /// Whether a URL has only our own scheme and settings. Any other URL without nodes is incomplete, and must not start a cluster.
    fn means_no_nodes(&self, url: &Url<'_>) -> bool {
        let is_own = |scheme: &str| scheme.eq_ignore_ascii_case(self.target.scheme());
        let names_host = |parameter: &&str| {
            let name = parameter.split('=').next().unwrap_or_default();
            matches!(self.dialect.rule(name), Some(Rule::Is(HOST)))
        };
        url.scheme.is_some_and(is_own)
            && (url.login, url.nodes, url.path) == (None, "", "")
            && !url::parameters(url.query).iter().any(names_host)
    }

    fn add_nodes(
        &mut self,
        urls: &[Url<'_>],
        schemes: &[Scheme],
        given: &str,
    ) -> Result<(), InvalidEndpoints> {
        let (parameters, dialect) = (&mut self.parameters, self.dialect);
        let of_client = self.target.client_settings();
        let mut nodes = Vec::new();
        for url in urls {
            if let Some(login) = url.login {
                // The tools of NATS repeat the login, also without the scheme: `nats://login@a,login@b`.
                let (first, later) = login.split_once('@').unwrap_or((login, ""));
                let between = later.strip_suffix(first).map(str::trim_end);
                match between.and_then(|between| between.strip_suffix(',')) {
                    Some(between) => {
                        nodes.push(between.replace(&format!("{first}@"), ""));
                        parameters.add_login(first, dialect)?;
                    }
                    None => parameters.add_login(login, dialect)?,
                }
            }
            nodes.extend((!url.nodes.is_empty()).then(|| url.nodes.to_owned()));
            parameters.add_path(url, dialect)?;
            parameters.add_query(url.query, dialect, |name| of_client.contains(&name))?;
        }
        let with_nodes = || urls.iter().zip(schemes).filter(|(url, _)| !url.nodes.is_empty());
        if with_nodes().any(|(_, scheme)| scheme.has_tls) && with_nodes().any(|(_, scheme)| !scheme.has_tls) {
            return Err(invalid(
                given,
                "some of these URLs have TLS and some not; use the same scheme for all",
            ));
        }
        parameters.settle_tls(schemes.iter().any(|scheme| scheme.has_tls))?;
        let mut take = |name| dialect.rule(name).and_then(|_| parameters.settings.remove(name));
        match take(HOST) {
            Some(hosts) if nodes.is_empty() => nodes.extend(hosts.split(',').map(in_brackets)),
            Some(_) => {
                return Err(invalid(HOST, "the URL has nodes already; leave out one of the two"));
            }
            None if nodes.is_empty() => {
                let scheme = self.target.scheme();
                let advice = format!(
                    "the host is missing; write it after `//`, or only `{scheme}://` for a new local cluster"
                );
                return Err(invalid(given, advice));
            }
            None => {}
        }
        let ports = take(PORT).or_else(|| dialect.default_port.map(|port| port.to_string()));
        let ports = ports.iter().flat_map(|ports| ports.split(','));
        let ports: Vec<String> = ports.map(|port| port.trim().to_owned()).collect();
        self.addresses = address::list(&nodes.join(","), &ports)?;
        self.check_user()
    }

    fn check_user(&self) -> Result<(), InvalidEndpoints> {
        match self.parameters.settings.get(USER) {
            Some(user) if user.contains(".yaml@") || user.contains(".yml@") => {
                Err(invalid(user, "the nodes of a store file take no login; use --token-file"))
            }
            Some(_) if self.dialect.login == Login::Token => Err(invalid(
                USER,
                format!(
                    "{}:// has no user names; for another store, begin with its scheme: {}",
                    self.target.scheme(),
                    schemes()
                ),
            )),
            Some(user) if user.contains(':') && !self.target.client_settings().contains(&USER) => {
                Err(invalid(USER, "a name with a colon is not supported; log in as another user"))
            }
            _ => Ok(()),
        }
    }

    fn configured_target(&self) -> Result<Arc<dyn Target>, InvalidEndpoints> {
        let (mut settings, of_client) = (self.parameters.settings.clone(), self.target.client_settings());
        if !self.addresses.is_empty() {
            let is_of_client = |name: &String| of_client.contains(&name.as_str());
            settings.retain(|name, _| is_of_client(name) || !access::SETTINGS.contains(&name.as_str()));
            if let Some(name) = settings.keys().find(|name| !is_of_client(name)) {
                let others = access::SETTINGS.iter().filter(|name| !of_client.contains(name));
                let known: Vec<&str> = of_client.iter().chain(others).copied().collect();
                let reason = format!(
                    "this is a setting of the servers, which only applies to a local cluster, or of another client; remove it. \
                     For running nodes, there are {}",
                    known.join(", ")
                );
                return Err(invalid(name, reason));
            }
        }
        if settings.is_empty() {
            return Ok(Arc::clone(&self.target));
        }
        self.target.with_settings(&settings).map_err(|reason| {
            let names: Vec<&str> = settings.keys().map(String::as_str).collect();
            invalid(&names.join(", "), reason)
        })
    }

    fn of_file(path: &str, nodes: &str, query: &str) -> Result<Endpoints, InvalidEndpoints> {
        let file = StoreFile::read(path.as_ref()).map_err(|error| invalid(path, error.to_string()))?;
        let has_client_program = file.client.command.is_some();
        let takes_access = !nodes.is_empty() && !has_client_program;
        let is_own = |name: &str| {
            !takes_access || file.settings.contains_key(name) || !access::SETTINGS.contains(&name)
        };
        let mut parameters = Parameters::default();
        parameters.add_query(query, &Dialect::PLAIN, is_own)?;
        parameters.settle_tls(false)?;
        let addresses = match nodes {
            "" => Vec::new(),
            nodes => address::list(nodes.trim_end_matches('/'), &[])?,
        };
        let mut settings: Settings = parameters.settings.clone();
        settings.retain(|name, _| is_own(name));
        let target = declared::target(file, &settings).map_err(|reason| invalid(path, reason))?;
        let is_for_servers = |name: &&String| {
            !file.settings.contains_key(*name) || file.uses(|used| used.strip_prefix("with.") == Some(name))
        };
        if let Some(name) = settings.keys().find(is_for_servers).filter(|_| !addresses.is_empty()) {
            let reason = format!("`{name}` is a setting of the servers, and only applies to a local cluster");
            return Err(invalid(path, reason));
        }
        Ok(Endpoints {
            target,
            addresses,
            parameters,
            dialect: &Dialect::PLAIN,
            file: Some((path.to_owned(), file)),
            has_client_program,
        })
    }
}

fn scheme_of(url: &Url<'_>, given: &str) -> Result<Scheme, InvalidEndpoints> {
    let name = url.scheme.unwrap_or(scheme::DEFAULT);
    let has_pairs = url.login.is_some_and(|login| login.contains('=') && login.contains([' ', ';']));
    if !given.contains("://") && (has_pairs || name.contains('=') || url.nodes.contains('=')) {
        let advice =
            "write a connection string as a URL, such as postgres://user:password@host:5432/database";
        return Err(invalid(given, advice));
    }
    scheme::find(name).ok_or_else(|| match scheme::advice(name).filter(|_| given.contains("://")) {
        Some(advice) => invalid(given, advice),
        None => InvalidEndpoints::UnknownScheme { given: given.to_owned() },
    })
}

/// Puts an IPv6 address in brackets, which the parameter `host` omits.
fn in_brackets(host: &str) -> String {
    match host.trim().parse::<std::net::Ipv6Addr>() {
        Ok(address) => format!("[{address}]"),
        Err(_) => host.to_owned(),
    }
}

impl FromStr for Endpoints {
    type Err = InvalidEndpoints;

    /// An error comes from parsing the masked text, so no part of the parser can repeat a secret.
    fn from_str(given: &str) -> Result<Endpoints, InvalidEndpoints> {
        let given = given.trim();
        Endpoints::parse(given).map_err(|_| {
            let masked = mask(given);
            let error = Endpoints::parse(&masked).err();
            error.unwrap_or_else(|| invalid(&masked, INVALID_SECRET))
        })
    }
}

impl fmt::Display for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = self.addresses.join(",");
        let mut text = match &self.file {
            Some((path, _)) if nodes.is_empty() => path.clone(),
            Some((path, _)) => format!("{path}@{nodes}"),
            None => format!("{}://{nodes}", self.target.scheme()),
        };
        for (number, (name, value)) in self.parameters.settings.iter().enumerate() {
            let before = if number == 0 { '?' } else { '&' };
            text += &format!("{before}{name}={}", value.replace('%', "%25").replace('&', "%26"));
        }
        f.write_str(&mask(&text))
    }
}

impl fmt::Debug for Endpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Endpoints({self})")
    }
}
