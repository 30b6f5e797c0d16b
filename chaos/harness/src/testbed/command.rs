//! A command of the user, and the nodes that it names.

use std::time::Duration;

use hosts::template;

/// A program with its arguments, whose placeholders are not replaced yet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CommandCall<'a> {
    pub(crate) words: &'a [String],
    pub(crate) timeout: Duration,
}

/// A placeholder such as `{leader.port}`. Other braces in a command are text, as `awk` and `jq` need them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodePlaceholder {
    /// Otherwise it stands for a follower.
    pub(super) is_of_leader: bool,
    pub(super) part: NodePart,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NodePart {
    Id,
    Number,
    Ordinal,
    Host,
    Port,
}

impl NodePlaceholder {
    pub(crate) const ALLOWED: &str =
        "allowed after `leader.` and `follower.`: host, port, id, number, ordinal";

    /// `None` if the name is about no node. The error is a name that begins like such a placeholder.
    pub(super) fn parse(name: &str) -> Option<Result<NodePlaceholder, &str>> {
        let (role, part) = name.split_once('.').unwrap_or((name, ""));
        let part = match part {
            _ if !["leader", "follower"].contains(&role) => return None,
            "id" => NodePart::Id,
            "number" => NodePart::Number,
            "ordinal" => NodePart::Ordinal,
            "host" => NodePart::Host,
            "port" => NodePart::Port,
            _ => return Some(Err(name)),
        };
        Some(Ok(NodePlaceholder {
            is_of_leader: role == "leader",
            part,
        }))
    }

    pub(crate) fn all_in(word: &str) -> impl Iterator<Item = Result<NodePlaceholder, &str>> {
        template::names(word).filter_map(NodePlaceholder::parse)
    }
}
