//! Other machines for this program: the file given with `--on`, which names SSH hosts, containers or pods.
//!
//! [`connection`] is the way to an agent there, and [`stdio`] its other end.

pub use hosts::place::{
    AgentProgram, HostPipe, HostSystem, NodeTls, Place, PlaceError, Preview, Restart, RunningNodes, Tell,
    connection, parse_image, parse_label, stdio,
};
