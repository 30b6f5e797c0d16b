//! Errors of the agents that run nodes on other hosts.

pub use hosts::place::AgentError;
