//! TLS of an external cluster: which ports speak it, and whether clients and members can connect through proxies.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use engine::client::Security;
use hosts::place::NodeTls;
use rustls::pki_types::ServerName;
use scenario::store::ShownCertificate;
use scenario::testbed::ClusterError;
use tokio::time::timeout;

use super::Cluster;

/// Time for a node to show its certificate. It has responded before.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Where the connections of proxies come from. etcd looks for the address of a member that connects, or its name, in its certificate.
const PROXIES: [&str; 2] = ["127.0.0.1", "localhost"];

/// How the connections to the nodes are encrypted. By default, they are not.
#[derive(Debug, Clone, Default)]
pub(super) struct Encryption {
    /// The TLS settings and login for clients and observers of all nodes.
    pub(super) security: Security,
    /// The ports of nodes that speak TLS.
    pub(super) ports: BTreeSet<u16>,
}

impl Cluster {
    /// Checks the certificates of external nodes, before anything happens to them. An error if a client or a peer could not connect to
    /// a node through a proxy.
    pub(super) async fn find_encryption(&self) -> Result<Encryption, ClusterError> {
        let external = self.hosts().and_then(|hosts| Some((hosts, hosts.external.as_ref()?)));
        let Some((hosts, external)) = external else {
            return Ok(Encryption::default());
        };
        let tls = external.tls.as_ref();
        let mut security = external.security.clone();
        if !external.store.installation.survives_handshakes {
            for node in (0..self.nodes.len()).filter(|_| tls.is_some()) {
                let own = names_of(hosts.agents()[node].host(), external.addresses(node));
                let given = tls.and_then(|tls| tls.server_name.clone());
                let names = given.map_or_else(|| valid_names(&own).collect(), |name| vec![name]);
                security = self.with_accepted_name(security, node, names).await?;
            }
            return Ok(Encryption { security, ports: BTreeSet::new() });
        }
        let (mut ports, mut for_members) = (BTreeSet::new(), Vec::new());
        for (node, node_spec) in self.plan.seats.iter().enumerate() {
            let refusal = |what: String| ClusterError::Process { node: node_spec.name.clone(), what };
            let mut shown = Vec::new();
            for port in &node_spec.ports {
                let certificate = certificate_at(*port).await.map_err(refusal)?;
                if certificate.is_some() {
                    ports.insert(*port);
                }
                shown.push(certificate);
            }
            let mut shown = shown.into_iter();
            let for_clients = shown.next().flatten();
            for_members.extend(shown.flatten().map(|certificate| (&*node_spec.name, certificate)));
            let own = names_of(hosts.agents()[node].host(), external.addresses(node));
            if let Some(name) = name_for_clients(tls, for_clients.as_ref(), &own).map_err(refusal)? {
                security = self.with_name(security, node, &name);
            }
        }
        check_members(&for_members)?;
        Ok(Encryption { security, ports })
    }

    /// Expects this name in the certificate of a node, at all addresses that lead to its port for clients.
    fn with_name(&self, security: Security, node: usize, name: &ServerName<'static>) -> Security {
        let port = self.plan.seats[node].ports[0];
        let proxies = self.links.iter().filter(|link| link.port == port).map(|link| link.address.to_string());
        let addresses = proxies.chain([self.address_for_clients(node)]);
        addresses.fold(security, |security, address| security.with_server_name(&address, name.clone()))
    }

    /// For a store whose protocol asks for TLS itself: the first of `names` with which its client gets an answer from a node.
    async fn with_accepted_name(
        &self,
        security: Security,
        node: usize,
        names: Vec<ServerName<'static>>,
    ) -> Result<Security, ClusterError> {
        let mut errors = Vec::new();
        for name in names {
            let named = self.with_name(security.clone(), node, &name);
            match self
                .contact(&self.address_for_clients(node), &named)
                .connect(ANSWER_TIMEOUT)
                .status(ANSWER_TIMEOUT)
                .await
            {
                Ok(_) => return Ok(named),
                Err(error) => errors.push(format!("as {}: {error}", name.to_str())),
            }
        }
        Err(ClusterError::Process {
            node: self.plan.seats[node].name.clone(),
            what: format!(
                "does not answer a client with TLS ({}); check `tls`, its `server_name`, and `token_file` in the file given with --on",
                errors.join("; ")
            ),
        })
    }
}

/// The certificate of the node at this port; `None` if it does not speak TLS.
async fn certificate_at(port: u16) -> Result<Option<ShownCertificate>, String> {
    let address = format!("127.0.0.1:{port}");
    match timeout(ANSWER_TIMEOUT, ShownCertificate::of(&address)).await {
        Ok(shown) => Ok(shown.ok()),
        Err(_) => Err(format!("has not shown within {ANSWER_TIMEOUT:?} whether it speaks TLS; try again")),
    }
}

/// The names of a host: the one in the file given with --on, which may begin with a user, and its addresses.
fn names_of(host: &str, addresses: &[Ipv4Addr]) -> Vec<String> {
    let name = host.rsplit_once('@').map_or(host, |(_, name)| name);
    let addresses = addresses.iter().map(Ipv4Addr::to_string);
    [name.to_owned()].into_iter().chain(addresses).collect()
}

fn valid_names(texts: &[String]) -> impl Iterator<Item = ServerName<'static>> {
    texts.iter().filter_map(|name| ServerName::try_from(name.clone()).ok())
}

/// The name for which the certificate of a node has to be valid: the user's `server_name`, or else one of its `own`. `None` without TLS.
fn name_for_clients(
    tls: Option<&NodeTls>,
    shown: Option<&ShownCertificate>,
    own: &[String],
) -> Result<Option<ServerName<'static>>, String> {
    let (tls, shown) = match (tls, shown) {
        (Some(tls), Some(shown)) => (tls, shown),
        (None, None) => return Ok(None),
        (None, Some(_)) => {
            return Err("accepts only TLS from clients: name the authority that has signed its \
                        certificate with `tls: { ca: FILE }` in the file given with --on"
                .to_owned());
        }
        (Some(_), None) => {
            return Err(
                "does not speak TLS with clients; leave out `tls` in the file given with --on".to_owned()
            );
        }
    };
    if tls.server_name.is_some() {
        return Ok(tls.server_name.clone());
    }
    match valid_names(own).find(|name| shown.names(name)) {
        Some(name) => Ok(Some(name)),
        None => Err(format!(
            "has a certificate that is valid for none of {}; name one that is in the certificates of all nodes with \
             `server_name` in `tls`, in the file given with --on",
            own.join(", ")
        )),
    }
}

/// An error if members would refuse each other as soon as they connect through proxies. Each certificate is given with the name of its
/// node.
fn check_members(certificates: &[(&str, ShownCertificate)]) -> Result<(), ClusterError> {
    if !certificates.iter().any(|(_, shown)| shown.is_mutual) {
        // Nobody looks at the certificate of a member that connects.
        return Ok(());
    }
    let names_proxies = |shown: &ShownCertificate| {
        let mut names = PROXIES.iter().filter_map(|name| ServerName::try_from(*name).ok());
        names.any(|name| shown.names(&name))
    };
    match certificates.iter().find(|(_, shown)| !names_proxies(shown)) {
        None => Ok(()),
        Some((node, _)) => Err(ClusterError::Process {
            node: (*node).to_owned(),
            what: format!(
                "would be refused by the other members: during a run, its connections to them come from {}, and its \
                 certificate for members does not name that address; add it to the certificates of all members",
                PROXIES[0]
            ),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_names(names: &[&str]) -> ShownCertificate {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let issued = rcgen::generate_simple_self_signed(names).expect("the names are valid");
        ShownCertificate::new("", issued.cert.der().clone(), true)
    }

    /// The name with which clients check a certificate for these names, on the host `db1`.
    fn chosen(names: &[&str], server_name: Option<&str>) -> Result<ServerName<'static>, String> {
        let tls = NodeTls {
            security: Security::default(),
            server_name: server_name.map(|name| name.to_owned().try_into().unwrap()),
        };
        let own = names_of("root@db1", &[Ipv4Addr::new(10, 0, 0, 1)]);
        let shown = with_names(names);
        name_for_clients(Some(&tls), Some(&shown), &own).map(Option::unwrap)
    }

    #[test]
    fn a_certificate_has_to_name_its_host_or_what_the_user_says() {
        let name = |name: &'static str| Ok(ServerName::try_from(name).unwrap());
        assert_eq!(chosen(&["db1", "10.0.0.1"], None), name("db1"));
        assert_eq!(chosen(&["localhost", "10.0.0.1"], None), name("10.0.0.1"));
        assert_eq!(chosen(&["db2"], Some("etcd.internal")), name("etcd.internal"));
        let error = chosen(&["db2", "127.0.0.1"], None).unwrap_err();
        assert!(error.contains("none of db1, 10.0.0.1; "), "{error}");
    }

    /// The members would not reach each other any more, and the cluster would be down.
    #[test]
    fn members_that_would_refuse_each_other_behind_proxies_are_not_tested() {
        let first = || ("n1", with_names(&["10.0.0.1", "127.0.0.1"]));
        let second = |names: &[&str]| ("n2", with_names(names));
        check_members(&[first(), second(&["db2", "localhost"])]).unwrap();
        let mut members = [first(), second(&["db2", "10.0.0.2"])];
        // One member that asks for certificates is enough.
        members[1].1.is_mutual = false;
        let error = check_members(&members).unwrap_err().to_string();
        assert!(
            error.starts_with("node n2: would be refused") && error.contains("come from 127.0.0.1"),
            "{error}"
        );
        members[0].1.is_mutual = false;
        check_members(&members).unwrap();
    }
}
