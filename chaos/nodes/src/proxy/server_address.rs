//! Resolves the address of a toxiproxy-server.

use std::net::{SocketAddr, ToSocketAddrs as _};

use super::ProxyError;

/// The default port of toxiproxy-server.
const DEFAULT_PORT: u16 = 8474;

/// Resolves `http://host:port`, `host:port` or `host`.
pub(super) fn resolve(url: &str) -> Result<SocketAddr, ProxyError> {
    let host_port = host_port(url)?;
    let found = host_port.to_socket_addrs().map_err(|error| ProxyError::Unreachable {
        server: host_port.clone(),
        why: format!("cannot resolve the name: {error}"),
    })?;
    // Prefer IPv4: by default the server listens on nothing else.
    let mut addrs: Vec<_> = found.collect();
    addrs.sort_by_key(SocketAddr::is_ipv6);
    addrs.first().copied().ok_or_else(|| ProxyError::Unreachable {
        server: host_port,
        why: "the name has no address".to_owned(),
    })
}

fn host_port(url: &str) -> Result<String, ProxyError> {
    let invalid = |why: &str| ProxyError::Invalid {
        what: format!(
            "`{url}` is not the address of a toxiproxy server: {why}; write it as http://host:port"
        ),
    };
    let trimmed = url.trim();
    let rest = match trimmed.split_once("://") {
        None => trimmed,
        Some(("http", rest)) => rest,
        Some((scheme, _)) => return Err(invalid(&format!("the scheme must be http, not {scheme}"))),
    };
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    if rest.is_empty() {
        return Err(invalid("there is no host"));
    }
    if rest.contains(['/', '?', '#', '@']) {
        return Err(invalid("nothing but a host and a port is allowed"));
    }
    // A colon inside brackets belongs to an IPv6 address.
    let after_host = rest.rfind(']').map_or(rest, |at| &rest[at..]);
    match after_host.split_once(':') {
        None => Ok(format!("{rest}:{DEFAULT_PORT}")),
        Some((_, port)) if port.parse::<u16>().is_ok_and(|port| port > 0) => Ok(rest.to_owned()),
        Some(_) => Err(invalid("the port must be a number from 1 to 65535")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_resolved_in_all_usual_forms() {
        for (url, expected) in [
            ("http://127.0.0.1:8474", "127.0.0.1:8474"),
            ("http://127.0.0.1:8474/", "127.0.0.1:8474"),
            ("127.0.0.1:1", "127.0.0.1:1"),
            ("127.0.0.1", "127.0.0.1:8474"),
            ("http://[::1]:99", "[::1]:99"),
            ("[::1]", "[::1]:8474"),
        ] {
            assert_eq!(resolve(url).unwrap().to_string(), expected, "{url}");
        }
    }

    #[test]
    fn invalid_addresses_are_rejected_with_the_reason() {
        for (url, reason) in [
            ("https://h:1", "not https"),
            ("http://h:1/api", "nothing but a host"),
            ("h:0", "1 to 65535"),
            ("h:port", "1 to 65535"),
            ("", "no host"),
        ] {
            let message = resolve(url).unwrap_err().to_string();
            assert!(message.contains(reason), "{url}: {message}");
        }
    }
}
