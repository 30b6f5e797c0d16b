//! Stores as their owners install them: what a run has to know of a cluster that it has not started.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::StoreInfo;

/// How the members of an external cluster differ from store to store. Ports are counted from 0, in the order of a node's ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installation {
    /// The number of ports of a member, with that of a status page.
    pub ports: usize,
    /// Every member listens on so many of the first ports. Others may be closed, like the one that only a leader of ZooKeeper opens.
    needed_ports: usize,
    /// At so many of the first ports, connections of other members may seem to come from 127.0.0.1. At the others, they have to keep
    /// their source address: Redis announces a replica by it, and PostgreSQL admits one by it.
    pub relayed_ports: usize,
    /// The port of the process whose end is a crash. Patroni, for example, restarts its server whenever it likes.
    pub main_port: usize,
    /// Whether a member consists of all processes at its ports, and their descendants.
    pub has_several_processes: bool,
    /// Whether a member's last port serves a status page, which its observer expects at [`Installation::STATUS_PAGE_HOST`].
    pub has_status_page: bool,
    /// Whether each member that has joined names its leader.
    pub names_leader: bool,
    /// Whether a TLS handshake ends at once at a port without TLS, and does no harm there.
    pub survives_handshakes: bool,
    /// Whether a member listens only once a majority runs, so that a majority cannot be started one after the other.
    pub needs_majority_to_start: bool,
    /// Whether a member that demands a login refuses a probe without one.
    pub probes_need_login: bool,
    /// Whether the probes of the port for clients use their TLS and login.
    pub probes_as_client: bool,
    /// Whether the `transfer` of the store file works with the names that the members report.
    pub takes_transfers: bool,
    /// For how long members may still name a leader that they have lost with their connections. NATS 2.9 damages a bucket that is created
    /// meanwhile.
    pub reconnect_time: Duration,
}

/// What is known of the stores with one observer.
struct Known {
    /// The default ports, by their names in a store file. The first may have any name.
    ports: &'static [(&'static str, u16)],
    /// Settings that decide the guarantees, and that no member reports.
    declared_settings: &'static [&'static str],
    installation: Installation,
}

const ANY: Installation = Installation {
    ports: 1,
    needed_ports: 1,
    relayed_ports: 0,
    main_port: 0,
    has_several_processes: false,
    has_status_page: false,
    names_leader: false,
    survives_handshakes: false,
    needs_majority_to_start: false,
    probes_need_login: false,
    probes_as_client: false,
    takes_transfers: false,
    reconnect_time: Duration::ZERO,
};
const WITH_RAFT: Installation =
    Installation { needed_ports: 2, relayed_ports: 2, names_leader: true, survives_handshakes: true, ..ANY };
const STATUS_PAGE: (&str, u16) = ("monitoring", 8222);

fn known(info: &StoreInfo) -> Known {
    let observer = match info.file {
        Some(file) => file.observer.as_ref().map_or("", |name| name.as_str()),
        None => info.name,
    };
    let has_several_processes = info.file.is_some_and(|file| !file.node.single_process);
    let any = Installation { has_several_processes, ..ANY };
    let known = |ports, installation| Known { ports, declared_settings: &[], installation };
    match observer {
        "raft" => known(&[("", 50051)], WITH_RAFT),
        "etcd" => known(&[("", 2379), ("peer", 2380)], WITH_RAFT),
        "redis" | "valkey" => known(
            &[("", 6379), ("sentinel", 26379)],
            Installation { probes_need_login: true, probes_as_client: true, ..any },
        ),
        "nats" => known(
            &[("", 4222), ("route", 6222), STATUS_PAGE],
            Installation {
                relayed_ports: 1,
                has_status_page: true,
                probes_need_login: true,
                reconnect_time: Duration::from_secs(5),
                ..ANY
            },
        ),
        "zookeeper" => known(
            &[("", 2181), ("quorum", 2888), ("election", 3888)],
            Installation { relayed_ports: 1, probes_as_client: true, ..ANY },
        ),
        "galera" => known(
            &[("", 3306), ("group", 4567), ("ist", 4568), ("sst", 4444)],
            Installation {
                needed_ports: 2,
                relayed_ports: 1,
                needs_majority_to_start: true,
                probes_need_login: true,
                probes_as_client: true,
                ..ANY
            },
        ),
        "postgres" => Known {
            ports: &[("", 5432), ("patroni", 8008), ("etcd", 2379), ("etcd-peer", 2380)],
            declared_settings: &["synchronous_mode", "synchronous_mode_strict", "synchronous_node_count"],
            installation: Installation {
                main_port: info.file.and_then(|file| file.port_number("patroni")).unwrap_or_default(),
                needs_majority_to_start: true,
                takes_transfers: true,
                ..any
            },
        },
        _ => known(&[], any),
    }
}

impl Installation {
    /// The observer of NATS asks this address, at the number of the port for clients.
    pub const STATUS_PAGE_HOST: [u8; 4] = [127, 0, 0, 2];

    /// The same store without the program that manages its server, such as PostgreSQL without Patroni; `None` if it has no such program.
    pub fn unmanaged(self) -> Option<Installation> {
        (self.main_port != 0).then_some(Installation { main_port: 0, needs_majority_to_start: false, ..self })
    }

    /// Whether every member listens on this port.
    pub fn needs(&self, port: usize) -> bool {
        port < self.needed_ports || port == self.main_port || (self.has_status_page && port + 1 == self.ports)
    }
}

impl StoreInfo {
    /// What the members of an external cluster are like.
    pub fn installation(&self) -> Installation {
        Installation { ports: self.external_ports().len(), ..known(self).installation }
    }

    /// The names of the ports of a member of an external cluster.
    pub fn external_ports(&self) -> Vec<&'static str> {
        let mut names = match self.file {
            Some(file) => file.port_list().iter().map(|port| port.name).collect(),
            None => vec!["client"],
        };
        names.extend(known(self).installation.has_status_page.then_some(STATUS_PAGE.0));
        names
    }

    /// The default numbers of a member's ports. Empty unless all are known.
    pub fn usual_ports(&self) -> Vec<u16> {
        let usual = known(self).ports;
        let names = self.external_ports().into_iter().enumerate();
        let ports = names.map(|(number, name)| match number {
            0 => usual.first(),
            _ => usual.iter().find(|(known, _)| *known == name),
        });
        let ports: Option<Vec<u16>> = ports.map(|port| Some(port?.1)).collect();
        ports.unwrap_or_default()
    }

    /// Whether a setting means something for a cluster that runs already: to its client, or for its guarantees.
    pub fn takes_if_external(&self, setting: &str) -> bool {
        let Some(file) = self.file else { return false };
        let is_of_client = if file.client.builtin.is_some()
            && file.assumes(storefile::model::Assumption::SuitableScenarios)
        {
            file.client.with.contains_key(setting)
        } else {
            file.settings.contains_key(setting)
        };
        is_of_client || known(self).declared_settings.contains(&setting)
    }
}
