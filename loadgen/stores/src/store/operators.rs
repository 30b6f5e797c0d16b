//! What an operator can ask of a store other than the reference store.

use std::path::Path;
use std::process::Command;

use super::Attempt;
use crate::target::Plan;

/// A request about a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Transfer leadership to the node.
    Transfer,
    /// Make the node write a snapshot.
    Snapshot,
    /// Remove the node from the cluster.
    Remove,
    /// Add the node to the cluster again.
    Add,
}

/// The `operators` of a store file. Nodes are counted from 0. An error has the request, its place in the file, and the response.
pub trait Operators: Send + Sync {
    /// Sends one request about `target` to the node `via`. A success means only that the store has reported one.
    fn ask<'a>(&'a self, plan: &'a Plan, order: Order, via: usize, target: usize) -> Attempt<'a, ()>;

    /// The names of the store's chores.
    fn chores(&self) -> Vec<&'static str>;

    /// Sends one of them to a node.
    fn do_chore<'a>(&'a self, plan: &'a Plan, name: &'a str, node: usize) -> Attempt<'a, ()>;

    /// The nodes that are not members according to `via`, which has to be a member.
    fn absent<'a>(&'a self, plan: &'a Plan, via: usize) -> Attempt<'a, Vec<usize>>;

    /// The process of a node that joins with empty data.
    fn rejoin(&self, plan: &Plan, node: usize, absent: &[usize]) -> Command;

    /// Whether this path below the data directory is a snapshot file.
    fn is_snapshot(&self, path: &Path) -> bool;

    /// Whether the nodes report who leads.
    fn shows_leader(&self) -> bool;
}
