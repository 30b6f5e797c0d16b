//! The processes to sample.

use std::fmt::Debug;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use hosts::sockets::is_local;
use record::ProcessRole;
use stores::target::Target;

/// Knows the process of a server that is started and ended on purpose.
pub trait CurrentPid: Debug + Send + Sync {
    /// `None` while the server has no process on this machine.
    fn current_pid(&self) -> Option<u32>;
}

/// A process to sample. It is identified by `owner`, `pid` or `listens`.
#[derive(Debug, Clone)]
pub struct Watched {
    /// Name in the record.
    pub name: String,
    /// Process ID. Without one, the process is searched by `listens`.
    pub pid: Option<u32>,
    /// Names the process, also after a restart, so that it needs no search.
    pub owner: Option<Arc<dyn CurrentPid>>,
    /// Client or server.
    pub role: ProcessRole,
    /// Local address at which the process accepts clients. The address serves to find the process, also after a restart.
    pub listens: Option<SocketAddr>,
    /// Address of the process's Prometheus page. By default, it is derived from the command line: `--metrics-port` of our server, or the
    /// client address of etcd.
    pub metrics: Option<SocketAddr>,
}

impl Watched {
    /// This process, as the client.
    pub fn this_process() -> Watched {
        Watched {
            name: "loadgen".into(),
            pid: Some(std::process::id()),
            owner: None,
            role: ProcessRole::Client,
            listens: None,
            metrics: None,
        }
    }

    /// All that generates a load: this process first, and then those of the target's client program.
    pub fn clients(target: &dyn Target) -> Vec<Watched> {
        let programs = (1..).zip(target.client_processes()).map(|(number, pid)| Watched {
            name: format!("client program {number}"),
            pid: Some(pid),
            ..Watched::this_process()
        });
        std::iter::once(Watched::this_process()).chain(programs).collect()
    }

    /// The server at an endpoint such as `127.0.0.1:50051`, with or without `http://` or `https://`. Servers on other
    /// machines cannot be sampled; the record contains a note about them.
    ///
    /// Resolves the host name, which may block.
    pub fn server(name: impl Into<String>, endpoint: &str) -> Watched {
        let address = endpoint.split_once("://").map_or(endpoint, |(_, rest)| rest).trim_end_matches('/');
        let addresses = address.to_socket_addrs().ok().into_iter().flatten();
        Watched {
            name: name.into(),
            pid: None,
            owner: None,
            role: ProcessRole::Server,
            listens: addresses.into_iter().find(|address| is_local(address.ip())),
            metrics: None,
        }
    }

    /// The server whose process `owner` knows.
    pub fn owned(name: impl Into<String>, owner: Arc<dyn CurrentPid>) -> Watched {
        Watched {
            name: name.into(),
            pid: None,
            owner: Some(owner),
            role: ProcessRole::Server,
            listens: None,
            metrics: None,
        }
    }

    /// Whether the process is on this machine, as far as that is known.
    pub(super) fn is_on_this_machine(&self) -> bool {
        self.owner.is_some() || self.pid.is_some() || self.listens.is_some()
    }
}

/// Derives the address of the Prometheus page from the command line of a server.
pub(super) fn metrics_address(command_line: &[&str], listens: Option<SocketAddr>) -> Option<SocketAddr> {
    let listens = listens?;
    let program = command_line.first()?.rsplit('/').next()?;
    if program == "etcd" {
        return Some(listens);
    }
    let mut arguments = command_line.iter().skip(1);
    let port = loop {
        let argument = arguments.next()?;
        match argument.strip_prefix("--metrics-port") {
            Some("") => break arguments.next()?.parse().ok()?,
            Some(rest) => break rest.strip_prefix('=')?.parse().ok()?,
            None => {}
        }
    };
    Some(SocketAddr::new(listens.ip(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_may_have_a_scheme() {
        let expected = Some("127.0.0.1:50051".parse().unwrap());
        for endpoint in ["127.0.0.1:50051", "http://127.0.0.1:50051", "https://127.0.0.1:50051/"] {
            assert_eq!(Watched::server("n1", endpoint).listens, expected, "{endpoint}");
        }
        // Reserved for documentation (RFC 5737), so not local.
        assert_eq!(Watched::server("n1", "192.0.2.1:50051").listens, None);
        assert_eq!(Watched::server("n1", "no port").listens, None);
    }

    #[test]
    fn the_page_address_comes_from_the_command_line() {
        let listens = Some("127.0.0.1:50051".parse().unwrap());
        let at = |arguments: &[&str]| metrics_address(arguments, listens).map(|address| address.to_string());
        assert_eq!(
            at(&["/x/server", "--port", "50051", "--metrics-port", "9100"]).as_deref(),
            Some("127.0.0.1:9100")
        );
        assert_eq!(at(&["server", "--metrics-port=9100"]).as_deref(), Some("127.0.0.1:9100"));
        assert_eq!(at(&["/usr/bin/etcd", "--name", "a"]).as_deref(), Some("127.0.0.1:50051"));
        for without in
            [&["server"][..], &["server", "--metrics-port"], &["server", "--metrics-port", "x"], &[]]
        {
            assert_eq!(at(without), None, "{without:?}");
        }
        assert_eq!(metrics_address(&["etcd"], None), None);
    }
}
