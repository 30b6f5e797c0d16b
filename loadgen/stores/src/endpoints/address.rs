//! Lists of nodes.

use std::net::Ipv6Addr;

use super::{ENDPOINTS_MAX, InvalidEndpoints};

/// Each node as host:port. `default_ports` has one port for all nodes, one for each, or none.
pub(super) fn list(nodes: &str, default_ports: &[String]) -> Result<Vec<String>, InvalidEndpoints> {
    let mut addresses: Vec<String> = Vec::new();
    for (number, given) in nodes.split(',').map(str::trim).enumerate() {
        let default_port = default_ports.get(number).or(default_ports.first());
        let address = complete(given, default_port.map(String::as_str)).map_err(|reason| {
            let address = given.to_owned();
            InvalidEndpoints::InvalidAddress { address, reason }
        })?;
        if addresses.contains(&address) {
            return Err(InvalidEndpoints::Twice { address });
        }
        addresses.push(address);
    }
    match addresses.len() {
        ..=ENDPOINTS_MAX => Ok(addresses),
        given => Err(InvalidEndpoints::TooMany { given }),
    }
}

fn complete(address: &str, default_port: Option<&str>) -> Result<String, &'static str> {
    if address.contains('$') {
        return Err(
            "nothing has replaced this variable; in a shell, put the URL in double quotes, and in a file, write {env.NAME}",
        );
    }
    if address.is_empty() {
        return Err("it is empty; remove the extra comma");
    }
    if address.contains(char::is_whitespace) || address.contains(';') {
        return Err("separate nodes by commas only");
    }
    if address.starts_with('/') || address.to_ascii_lowercase().starts_with("%2f") {
        return Err("Unix sockets are not supported; name the host and its TCP port");
    }
    let (host, port) = match address.rsplit_once(':') {
        Some(parts) if !address.ends_with(']') => parts,
        _ => (address, default_port.ok_or("the port is missing, as in localhost:50051")?),
    };
    check_host(host)?;
    match port.parse::<u16>() {
        Ok(1..) if port.bytes().all(|digit| digit.is_ascii_digit()) => Ok(format!("{host}:{port}")),
        _ => Err("the port must be a number from 1 to 65535"),
    }
}

fn check_host(host: &str) -> Result<(), &'static str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(inner) if inner.parse::<Ipv6Addr>().is_ok() => Ok(()),
        Some(_) => Err("only an IPv6 address may be in brackets, without a zone"),
        None if host.contains([':', '[', ']']) => Err("an IPv6 address needs brackets, as in [::1]:50051"),
        None if host.is_empty() => Err("the host is missing, as in localhost:50051"),
        None if host.chars().all(is_plain) => Ok(()),
        None => Err("a host may contain only letters, digits, '.', '-' and '_'"),
    }
}
