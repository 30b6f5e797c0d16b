//! Placeholders in the command of a scenario.

use std::fmt;

/// A part of a command that is different for each node or run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placeholder {
    /// The node's name.
    Id,
    /// The port on which the node must listen.
    Port,
    /// The path for the node's data.
    Data,
    /// The other nodes, with addresses for this node only.
    Peers,
    /// All nodes, with addresses that are the same for all nodes.
    Members,
}

/// A part of an argument.
enum Piece<'a> {
    Text(&'a str),
    /// A name in braces; it may be unknown.
    Named(&'a str),
}

impl Placeholder {
    pub const ALL: [Placeholder; 5] =
        [Placeholder::Id, Placeholder::Port, Placeholder::Data, Placeholder::Peers, Placeholder::Members];

    fn name(self) -> &'static str {
        match self {
            Placeholder::Id => "id",
            Placeholder::Port => "port",
            Placeholder::Data => "data",
            Placeholder::Peers => "peers",
            Placeholder::Members => "members",
        }
    }

    fn of(name: &str) -> Option<Placeholder> {
        Placeholder::ALL.into_iter().find(|placeholder| placeholder.name() == name)
    }

    /// Replaces all placeholders in an argument.
    pub fn fill(argument: &str, value: impl Fn(Placeholder) -> String) -> String {
        let filled = pieces(argument).into_iter().map(|piece| match piece {
            Piece::Text(text) => text.to_owned(),
            Piece::Named(name) => Placeholder::of(name).map_or_else(|| format!("{{{name}}}"), &value),
        });
        filled.collect()
    }

    /// Whether the argument contains this placeholder.
    pub fn is_in(self, argument: &str) -> bool {
        let is_this = |piece: &Piece<'_>| matches!(piece, Piece::Named(name) if *name == self.name());
        pieces(argument).iter().any(is_this)
    }

    /// The first name in braces that is not a placeholder.
    pub fn unknown_in(argument: &str) -> Option<&str> {
        pieces(argument).into_iter().find_map(|piece| match piece {
            Piece::Named(name) if Placeholder::of(name).is_none() => Some(name),
            _ => None,
        })
    }
}

impl fmt::Display for Placeholder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.name())
    }
}

/// Splits an argument into text and names. Only lower-case letters in braces are a name, so JSON can be an argument.
fn pieces(argument: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let (mut text_from, mut from) = (0, 0);
    while let Some(open) = argument[from..].find('{').map(|at| from + at) {
        from = open + 1;
        let length = argument[from..].bytes().take_while(u8::is_ascii_lowercase).count();
        let end = from + length;
        if length > 0 && argument[end..].starts_with('}') {
            pieces.push(Piece::Text(&argument[text_from..open]));
            pieces.push(Piece::Named(&argument[from..end]));
            (text_from, from) = (end + 1, end + 1);
        }
    }
    pieces.push(Piece::Text(&argument[text_from..]));
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_replaced_once_and_other_text_is_kept() {
        let value = |placeholder: Placeholder| match placeholder {
            Placeholder::Id => "{port}".to_owned(),
            other => other.name().to_uppercase(),
        };
        for (argument, filled) in [
            ("", ""),
            ("--port={port}", "--port=PORT"),
            ("{data}{peers}", "DATAPEERS"),
            ("{id}", "{port}"),
            (r#"{"port":{port}}"#, r#"{"port":PORT}"#),
            ("{", "{"),
            ("{}", "{}"),
            ("{port", "{port"),
            ("{{port}}", "{PORT}"),
            ("naïve {unknown}", "naïve {unknown}"),
        ] {
            assert_eq!(Placeholder::fill(argument, value), filled, "{argument}");
        }
        assert_eq!(Placeholder::unknown_in("{port} {prot} {x}"), Some("prot"));
        assert_eq!(Placeholder::unknown_in(r#"{port} {"x"} {X}"#), None);
        assert!(Placeholder::Members.is_in("--all={members}") && !Placeholder::Members.is_in("members"));
    }
}
