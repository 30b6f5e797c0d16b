//! Tells whether two hosts are the same machine, or the same container.

use std::fs;

/// The network in which this process runs: the same text for all processes that share a loopback interface, and for
/// no others.
pub(crate) fn own_network() -> String {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id");
    let namespace = fs::read_link("/proc/self/ns/net");
    match (boot, namespace) {
        // Namespace IDs are unique only within one machine.
        (Ok(boot), Ok(namespace)) => format!("{} {}", boot.trim(), namespace.display()),
        // Two unknown networks must not compare equal.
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
