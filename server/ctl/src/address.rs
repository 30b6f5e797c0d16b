//! Names and addresses of nodes on a command line.

use std::net::Ipv6Addr;
use std::str::FromStr;

/// Checks the name of a node: up to 64 letters, digits, `.`, `_` and `-`.
pub fn node_name(text: &str) -> Result<String, String> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    match text {
        "" | "." | ".." => Err("a node needs a name, such as node1".to_owned()),
        _ if text.len() > 64 => Err(format!("a name has at most 64 characters, not {}", text.len())),
        _ if !text.chars().all(allowed) => {
            Err("a name has letters, digits, '.', '_' and '-' only".to_owned())
        }
        _ => Ok(text.to_owned()),
    }
}

/// `host:port` or `name=host:port`.
#[derive(Debug, Clone)]
pub struct PeerAddress {
    /// The name, if it was given.
    pub name: Option<String>,
    /// `host:port`.
    pub address: String,
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<PeerAddress, String> {
        let (name, address) = match text.split_once('=') {
            Some((name, address)) => (Some(node_name(name.trim())?), address.trim()),
            None => (None, text.trim()),
        };
        if address.is_empty() {
            return Err("an address is empty; remove the extra comma".to_owned());
        }
        if address.contains(char::is_whitespace) || address.contains(';') {
            return Err("separate addresses by commas".to_owned());
        }
        let expected = "expected host:port, such as localhost:50052";
        let (host, port) =
            address.rsplit_once(':').ok_or_else(|| format!("{expected}: the port is missing"))?;
        if host.parse::<Ipv6Addr>().is_ok() {
            return Err(format!("an IPv6 address needs brackets, as in [{host}]:{port}"));
        }
        if host.is_empty() || host.contains(['/', '@', '"', '\'']) || !host.is_ascii() {
            return Err(format!("{expected}: {host:?} is no host"));
        }
        match port.parse::<u16>() {
            Ok(port) if port > 0 => Ok(PeerAddress { name, address: address.to_owned() }),
            _ => Err(format!("{expected}: {port:?} is no port")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_around_an_address_do_not_count() {
        let parse = |text: &str| text.parse().map(|peer: PeerAddress| (peer.name, peer.address));
        assert_eq!(parse(" a:1\n"), Ok((None, "a:1".to_owned())));
        assert_eq!(parse(" n2 = [::1]:1"), Ok((Some("n2".to_owned()), "[::1]:1".to_owned())));
        for (text, advice) in [("a:1 b:2", "by commas"), (" ", "extra comma"), ("::1:5", "[::1]:5")] {
            assert!(parse(text).is_err_and(|error| error.contains(advice)), "{text}");
        }
    }
}
