//! Other machines for this program: the file given with `--on`, which names SSH hosts, containers or pods.
//!
//! [`connection`] connects to an agent on such a machine, and [`stdio`] is the agent's end of that connection.

pub use hosts::place::{
    AgentProgram, ExternalNodes, HostPipe, HostSystem, Inventory, NodeTls, PlaceError, Preview, Restart,
    Tell, connection, parse_image, parse_label, stdio,
};
