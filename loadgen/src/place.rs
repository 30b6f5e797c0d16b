//! Other machines for this program: the file given with `--on`, which names SSH hosts, containers or pods.
//!
//! [`connection`] is the way to an agent there, and [`stdio`] its other end.

pub use hosts::place::{
    AgentProgram, ExternalNodes, HostPipe, HostSystem, Inventory, NodeTls, PlaceError, Preview, Restart,
    Tell, connection, parse_image, parse_label, stdio,
};

#[doc(hidden)]
pub use crate::compat::place::*;
