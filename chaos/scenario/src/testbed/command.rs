//! A command of the user, and the nodes that it names.

use std::time::Duration;

use edges::secrets::{mask_known, program_of};
use notation::template;
use serde::{Deserialize, Serialize};

/// The programs of a fault with their arguments, whose placeholders are not replaced yet.
#[derive(Debug, Clone, Copy)]
pub struct CommandCall<'a> {
    pub run: &'a [String],
    pub heal: Option<&'a [String]>,
    pub timeout: Duration,
}

/// What outputs and records call a command: its program, without the directory. Its other words may be secrets.
pub fn program_name(words: &[String]) -> Option<String> {
    let name = words[program_of(words)?].rsplit('/').next()?;
    Some(record::format::printable(&mask_known(name)))
}

/// A command whose fault may be in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unhealed {
    pub program: String,
    /// The whole command that is due, with its nodes and the names of its variables. Without one, the command has not run to its end.
    pub heal: Option<Vec<String>>,
}

/// Keeps what the commands of a run must not publish.
pub trait CommandLog: Send + Sync {
    /// Replaces the list of the faults that may be in force.
    fn set_unhealed(&self, commands: Vec<Unhealed>) -> Result<(), record::RecordError>;

    /// Keeps the output of a command that has failed, and returns the name of its file.
    fn keep_output(&self, text: &str) -> Result<&'static str, record::RecordError>;
}

/// A placeholder such as `{leader.port}`. Other braces in a command are text, as `awk` and `jq` need them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodePlaceholder {
    /// Otherwise it stands for a follower.
    pub is_of_leader: bool,
    pub part: NodePart,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodePart {
    Id,
    Number,
    Ordinal,
    Host,
    Port,
}

impl NodePlaceholder {
    pub const ALLOWED: &str = "allowed after `leader.` and `follower.`: host, port, id, number, ordinal";

    /// `None` if the name is about no node. The error is a name that begins like such a placeholder.
    pub fn parse(name: &str) -> Option<Result<NodePlaceholder, &str>> {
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
        Some(Ok(NodePlaceholder { is_of_leader: role == "leader", part }))
    }

    pub fn all_in(word: &str) -> impl Iterator<Item = Result<NodePlaceholder, &str>> {
        template::names(word).filter_map(NodePlaceholder::parse)
    }
}
