//! Adds toxics through `toxiproxy_rust`, in builds with the feature `toxiproxy`.
//!
//! The crate blocks, must not be created or dropped in async code, ignores HTTP statuses and panics on network errors.

use std::any::Any;
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};

use proxy::default_name;
use toxiproxy_rust::client::Client;
use toxiproxy_rust::proxy::Proxy;

use super::{ProxyError, Toxic, ToxicKind};

pub(super) struct ClientCrate {
    server: SocketAddr,
    client: Client,
}

impl ClientCrate {
    pub(super) fn new(server: SocketAddr) -> Self {
        let client = Client::new(server);
        Self { server, client }
    }

    /// Sends the toxic; `false` if the crate does not support it. `true` does not mean that the server took it.
    pub(super) fn add_toxic(&mut self, proxy: &str, toxic: &Toxic, action: &str) -> Result<bool, ProxyError> {
        if toxic.name != default_name(toxic.kind.type_name(), toxic.stream) {
            return Ok(false);
        }
        let add = || {
            self.client
                .find_proxy(proxy)
                .is_ok_and(|proxy| add_to(&proxy, toxic))
        };
        catch_unwind(AssertUnwindSafe(add)).map_err(|panic| {
            // The panic may have poisoned the client's lock.
            *self = Self::new(self.server);
            ProxyError::ClientPanicked {
                server: self.server.to_string(),
                action: action.to_owned(),
                why: panic_message(&*panic),
            }
        })
    }
}

fn add_to(proxy: &Proxy, toxic: &Toxic) -> bool {
    let Toxic {
        stream,
        toxicity,
        kind,
        ..
    } = toxic;
    let values: Option<Vec<u32>> = kind
        .attributes()
        .into_iter()
        .map(|(_, value)| u32::try_from(value).ok())
        .collect();
    let (Some(values), stream, toxicity) = (values, stream.to_string(), *toxicity) else {
        return false;
    };
    match (kind, values.as_slice()) {
        (ToxicKind::Latency { .. }, &[latency, jitter]) => {
            proxy.with_latency(stream, latency, jitter, toxicity)
        }
        (ToxicKind::Bandwidth { .. }, &[rate]) => proxy.with_bandwidth(stream, rate, toxicity),
        (ToxicKind::SlowClose { .. }, &[delay]) => proxy.with_slow_close(stream, delay, toxicity),
        (ToxicKind::Timeout { .. }, &[timeout]) => proxy.with_timeout(stream, timeout, toxicity),
        (ToxicKind::Slicer { .. }, &[average, variation, delay]) => {
            proxy.with_slicer(stream, average, variation, delay, toxicity)
        }
        (ToxicKind::LimitData { .. }, &[bytes]) => proxy.with_limit_data(stream, bytes, toxicity),
        _ => return false,
    };
    true
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no panic message".to_owned())
}

/// Fails if the environment would send the client's calls to an HTTP proxy.
///
/// `toxiproxy_rust` follows these variables even for loopback addresses and has no option to ignore them, and changing
/// the environment of a running process is unsafe. It connects to the resolved address, which its HTTP library compares
/// only with addresses and networks in `NO_PROXY`, never with host names or `*`.
pub(super) fn check_environment(ip: IpAddr, var: impl Fn(&str) -> Option<String>) -> Result<(), ProxyError> {
    let set = |name: &&&str| var(name).is_some_and(|value| !value.trim().is_empty());
    let Some(variable) = ["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"]
        .iter()
        .find(set)
    else {
        return Ok(());
    };
    // The lower-case variable counts only if the upper-case one does not exist.
    let exempt = var("NO_PROXY").or_else(|| var("no_proxy")).unwrap_or_default();
    if exempt.split(',').any(|entry| no_proxy_matches(entry.trim(), ip)) {
        return Ok(());
    }
    Err(ProxyError::EnvironmentProxy {
        variable: (*variable).to_owned(),
        ip: ip.to_string(),
    })
}

fn no_proxy_matches(entry: &str, ip: IpAddr) -> bool {
    let Some((net, prefix)) = entry.split_once('/') else {
        return entry.parse() == Ok(ip);
    };
    let (Ok(net), Ok(prefix)) = (net.parse::<IpAddr>(), prefix.parse::<u32>()) else {
        return false;
    };
    match (net, ip) {
        (IpAddr::V4(net), IpAddr::V4(ip)) if prefix <= 32 => {
            (net.to_bits() ^ ip.to_bits())
                .checked_shr(32 - prefix)
                .unwrap_or(0)
                == 0
        }
        (IpAddr::V6(net), IpAddr::V6(ip)) if prefix <= 128 => {
            (net.to_bits() ^ ip.to_bits())
                .checked_shr(128 - prefix)
                .unwrap_or(0)
                == 0
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn an_http_proxy_is_an_error_unless_no_proxy_exempts_the_address() {
        let check = |pairs: &[(&str, &str)]| {
            let pairs: Vec<_> = pairs
                .iter()
                .map(|(name, value)| (name.to_string(), value.to_string()))
                .collect();
            let var = |name: &str| {
                pairs
                    .iter()
                    .find(|(there, _)| there == name)
                    .map(|(_, value)| value.clone())
            };
            check_environment("127.0.0.1".parse().unwrap(), var)
        };
        check(&[]).unwrap();
        check(&[("http_proxy", "")]).unwrap();
        check(&[("https_proxy", "http://p:1")]).unwrap();
        let message = check(&[("http_proxy", "http://p:1")]).unwrap_err().to_string();
        assert!(
            message.contains("http_proxy") && message.contains("NO_PROXY"),
            "{message}"
        );
        check(&[("ALL_PROXY", "http://p:1")]).unwrap_err();
        // Host names have no effect: the client connects to the address.
        for (exempt, ok) in [
            ("localhost", false),
            ("*", false),
            ("a, 127.0.0.1", true),
            ("127.0.0.0/8", true),
            ("128.0.0.0/8", false),
        ] {
            let result = check(&[("HTTP_PROXY", "http://p:1"), ("NO_PROXY", exempt)]);
            assert_eq!(result.is_ok(), ok, "{exempt}");
            let result = check(&[("all_proxy", "http://p:1"), ("no_proxy", exempt)]);
            assert_eq!(result.is_ok(), ok, "{exempt}");
        }
        // The upper-case variable takes precedence.
        check(&[
            ("http_proxy", "http://p:1"),
            ("NO_PROXY", ""),
            ("no_proxy", "127.0.0.1"),
        ])
        .unwrap_err();
    }
}
