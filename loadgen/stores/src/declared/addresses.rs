//! The addresses and port numbers that the nodes of a store file are given.

use std::io;
use std::net::{Ipv4Addr, TcpListener};

use storefile::{NodeValues, Placeholders, StoreFile};

use crate::store::{Settings, full_path};
use crate::target::{Addressing, LocalError, Plan, plain_here, subnet};

/// The values of the placeholders for the nodes of a plan, in the network of the machine.
pub fn placeholders(file: &'static StoreFile, settings: &Settings, plan: &Plan) -> Placeholders {
    placeholders_with(file, settings, plan, &on_machine(file))
}

/// Where the nodes of a file listen if they have no namespaces.
pub(super) fn on_machine(file: &StoreFile) -> Addressing {
    if file.has_own_addresses() { Addressing::OnMachine } else { Addressing::Shared }
}

pub(super) fn placeholders_with(
    file: &'static StoreFile,
    settings: &Settings,
    plan: &Plan,
    addressing: &Addressing,
) -> Placeholders {
    let nodes = (0..plan.seats.len()).map(|node| node_values(file, plan, node, addressing));
    Placeholders {
        token: plan.token.clone(),
        here: plain_here(file, Some(&plan.folder)),
        nodes: nodes.collect(),
        ..Placeholders::without_nodes(file, settings)
    }
}

fn node_values(file: &StoreFile, plan: &Plan, node: usize, addressing: &Addressing) -> NodeValues {
    let node_spec = &plan.seats[node];
    let planned = || node_spec.ports.iter();
    let mut values = NodeValues {
        name: node_spec.name.clone(),
        folder: full_path(&plan.folder.join(&node_spec.name)),
        data: full_path(&node_spec.data),
        own_address: None,
        ports: node_spec.ports.clone(),
        advertised: planned().map(|port| node_spec.address_for_peers(*port)).collect(),
        direct: planned().map(|port| format!("127.0.0.1:{port}")).collect(),
    };
    if *addressing != Addressing::Shared {
        let host = Ipv4Addr::from_bits(subnet(plan).to_bits() + node as u32 + 1);
        values.own_address = Some(host);
        values.ports = common_ports(file, &plan.seats[0].ports);
        values.advertised = values.ports.iter().map(|port| format!("{host}:{port}")).collect();
    }
    if *addressing == Addressing::OnMachine {
        values.direct.clone_from(&values.advertised);
    }
    values
}

/// The port numbers of every node: the fixed ones, and `free` ones for the rest. There is a free one for each port.
fn common_ports(file: &StoreFile, free: &[u16]) -> Vec<u16> {
    let mut free = free.iter().filter(|port| file.fixed_ports.values().all(|fixed| fixed.value != **port));
    let numbers = file
        .port_list()
        .into_iter()
        .filter_map(|port| file.fixed_ports.get(port.name).map(|fixed| &fixed.value).or_else(|| free.next()));
    numbers.copied().collect()
}

/// Fails if a program of this machine listens on a fixed port at all addresses, and so would get the requests for this node.
pub(super) fn check_fixed_ports(file: &StoreFile, node: &NodeValues) -> Result<(), LocalError> {
    file.fixed_ports.iter().try_for_each(|(name, number)| {
        TcpListener::bind((node.host(), number.value)).map(drop).map_err(|error| LocalError::Spawn {
            node: node.name.clone(),
            source: io::Error::other(format!(
                "port {} (`{name}`, {}) is not free: {error}; stop the program that listens there",
                number.value,
                file.cite(number.location())
            )),
        })
    })
}
