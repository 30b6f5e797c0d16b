//! Tells whether two hosts are the same machine, or the same container.

use std::fs;

/// The network in which this process runs: the same text for all processes that share a loopback interface, and for
/// no others.
pub(crate) fn own_network() -> String {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id");
    let namespace = fs::read_link("/proc/self/ns/net");
    match (boot, namespace) {
        // The numbers of namespaces begin anew on each machine.
        (Ok(boot), Ok(namespace)) => format!("{} {}", boot.trim(), namespace.display()),
        // What is not known must not look the same.
        _ => format!("unknown {:032x}", hosts::random()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_processes_here_are_in_the_same_network() {
        let network = own_network();
        assert_eq!(network, own_network());
        assert!(network.contains("net:["), "{network}");
    }
}
