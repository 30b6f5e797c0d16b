//! Names and addresses of nodes on a command line.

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
            Some((name, address)) => (Some(node_name(name)?), address),
            None => (None, text),
        };
        let expected = "expected host:port, such as localhost:50052";
        let (host, port) = address
            .rsplit_once(':')
            .ok_or_else(|| format!("{expected}: the port is missing"))?;
        if host.is_empty() || host.contains("//") || !host.is_ascii() {
            return Err(format!("{expected}: {host:?} is no host"));
        }
        match port.parse::<u16>() {
            Ok(port) if port > 0 => Ok(PeerAddress {
                name,
                address: address.to_owned(),
            }),
            _ => Err(format!("{expected}: {port:?} is no port")),
        }
    }
}
