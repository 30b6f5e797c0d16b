//! What an operator can ask of a store other than the reference store.

use std::path::Path;
use std::process::Command;

use super::Attempt;
use crate::target::Plan;

/// A request about a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// It is to lead.
    Transfer,
    /// It is to write a snapshot.
    Snapshot,
    /// It is to be no member.
    Remove,
    /// It is to be a member again.
    Add,
}

/// The `operators` of a store file. Nodes are counted from 0. An error has the request, its place in the file, and the response.
pub trait Operators: Send + Sync {
    /// Sends one request about `target` to the node `via`. A success is only what the store says.
    fn ask<'a>(&'a self, plan: &'a Plan, order: Order, via: usize, target: usize) -> Attempt<'a, ()>;

    /// The nodes that are no members according to `via`, which has to be one.
    fn absent<'a>(&'a self, plan: &'a Plan, via: usize) -> Attempt<'a, Vec<usize>>;

    /// The process of a node that joins with empty data.
    fn rejoin(&self, plan: &Plan, node: usize, absent: &[usize]) -> Command;

    /// Whether this path below the data directory is that of a snapshot.
    fn is_snapshot(&self, path: &Path) -> bool;

    /// Whether the nodes report who leads.
    fn shows_leader(&self) -> bool;
}
