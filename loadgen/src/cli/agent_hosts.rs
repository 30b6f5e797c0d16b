//! `--on`: the hosts on which `coordinate` starts its agents.

use std::net::IpAddr;
use std::path::Path;

use hosts::place::{AgentProgram, HostPipe, Inventory, without_severity};
use record::format::count;

use super::CommandError;
use crate::agents::{AGENTS_MAX, SharedRun};

/// How a copy of this program is started on a host.
const PROGRAM: AgentProgram = AgentProgram {
    name: "loadgen",
    arguments: &["agent", "--stdio"],
    // Agents write no files.
    takes_folder: false,
    // Agents test nothing that runs on their host.
    consent: None,
};

/// The file given with `--on`, and how many of its hosts are used.
#[derive(Debug)]
pub(super) struct AgentHosts {
    inventory: Inventory,
    count: usize,
}

impl AgentHosts {
    /// Reads the file. `wanted` is the number given with `--hosts`.
    pub(super) fn load(file: &Path, wanted: Option<usize>) -> Result<AgentHosts, CommandError> {
        let inventory =
            Inventory::load(file).map_err(|error| CommandError::usage(without_severity(&error)))?;
        if inventory.running().is_some() {
            return Err(CommandError::usage(format!(
                "{} has `running`, so it names the machines of a store, for `chaos run --on`: give --on a file without \
                 `running` that says where the load comes from, and name the store with --endpoints",
                file.display()
            )));
        }
        let count = agent_count(wanted, inventory.hosts()).map_err(CommandError::usage)?;
        Ok(AgentHosts { inventory, count })
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Prepares the hosts, and reports slow steps, unless `quiet`. Dropping the future leaves nothing running.
    pub(super) async fn prepare(&self, quiet: bool) -> Result<Vec<HostPipe>, CommandError> {
        let tell = |what: String| {
            if !quiet {
                edges::say!("{what}");
            }
        };
        let prepared = self.inventory.prepare(PROGRAM, self.count, &tell).await;
        prepared.map_err(CommandError::environment)
    }
}

/// The number of agents. `named` is the number of hosts in the file; containers and pods are not limited.
fn agent_count(wanted: Option<usize>, named: Option<usize>) -> Result<usize, String> {
    let agents = match (wanted, named) {
        (Some(wanted), Some(named)) if wanted > named => {
            return Err(format!(
                "--hosts {wanted} needs {} more than --on names: add them to that file, or use --hosts {named}",
                count(wanted - named, "host")
            ));
        }
        (Some(agents), _) | (None, Some(agents)) => agents,
        (None, None) => {
            return Err(
                "--on starts as many containers or pods as you want: add their number, as in --hosts 3"
                    .to_owned(),
            );
        }
    };
    match agents {
        ..=AGENTS_MAX => Ok(agents),
        _ => Err(format!("{agents} agents are too many for one run: use --hosts {AGENTS_MAX} or less")),
    }
}

/// Refuses a store with a loopback address, which would be a different store on each host.
pub(super) fn check_target(run: &SharedRun) -> Result<(), CommandError> {
    let endpoints = run.endpoints().map_err(CommandError::usage)?;
    let mut addresses = endpoints.addresses().iter();
    match addresses.find(|address| is_own_address(address)) {
        Some(address) => Err(CommandError::usage(format!(
            "the hosts of --on send the requests, and on each of them, {address} is that host itself: name the nodes by \
             addresses at which all hosts reach them"
        ))),
        None => Ok(()),
    }
}

/// Whether an address, as host:port, is a loopback or unspecified address.
pub(super) fn is_own_address(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_matches(['[', ']']);
    match host.parse::<IpAddr>().map(|ip| ip.to_canonical()) {
        Ok(ip) => ip.is_loopback() || ip.is_unspecified(),
        Err(_) => {
            let name = host.trim_end_matches('.').to_ascii_lowercase();
            name == "localhost" || name.ends_with(".localhost")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_ssh_host_has_an_agent_unless_fewer_are_wanted() {
        assert_eq!(agent_count(None, Some(3)), Ok(3));
        assert_eq!(agent_count(Some(2), Some(3)), Ok(2));
        assert_eq!(agent_count(Some(2), None), Ok(2));
        for (wanted, named, expected) in [
            (Some(5), Some(3), "--hosts 5 needs 2 hosts more than --on names"),
            (None, None, "as in --hosts 3"),
            (None, Some(AGENTS_MAX + 1), "65 agents are too many"),
            (Some(AGENTS_MAX + 1), None, "use --hosts 64 or less"),
        ] {
            let error = agent_count(wanted, named).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn some_addresses_are_another_machine_on_every_host() {
        for (address, own) in [
            ("127.0.0.1:50051", true),
            ("127.8.8.8:50051", true),
            ("0.0.0.0:50051", true),
            ("[::1]:50051", true),
            ("[::ffff:127.0.0.1]:50051", true),
            ("localhost:50051", true),
            ("n1.LOCALHOST.:50051", true),
            ("10.0.0.1:50051", false),
            ("[fd00::1]:50051", false),
            ("localhost.example.org:50051", false),
            ("db1:50051", false),
        ] {
            assert_eq!(is_own_address(address), own, "{address}");
        }
    }
}
