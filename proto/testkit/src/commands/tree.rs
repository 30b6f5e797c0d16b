//! The commands and flags of a program, as its `--help` lists them.

use std::process::Command;

/// The width of the terminal that every help has to fit.
const COLUMNS: usize = 80;

/// A command, or the program itself.
#[derive(Debug)]
pub(super) struct Node {
    /// The words of the command, such as `ctl member add`.
    pub(super) words: Vec<String>,
    pub(super) is_leaf: bool,
    pub(super) values: Vec<Value>,
}

/// A flag that takes a value, or the last argument.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Value {
    /// The flag; `None` for the last argument.
    pub(super) flag: Option<String>,
    /// The name of the value, such as `FILE`.
    pub(super) name: String,
    /// Its line of the help and the next, which are the same in all commands that share the flag.
    pub(super) about: String,
}

/// The command with these words, and all its subcommands.
pub(super) fn walk(program: &str, words: Vec<String>) -> Vec<Node> {
    let [_, help] = ["-h", "--help"].map(|flag| {
        let output =
            Command::new(program).args(&words).arg(flag).env("COLUMNS", COLUMNS.to_string()).output();
        let help = String::from_utf8(output.expect("the program starts").stdout).expect("the help is text");
        let too_wide = help.lines().find(|line| line.trim_end().chars().count() > COLUMNS);
        assert_eq!(too_wide, None, "{words:?} {flag} does not fit a terminal");
        help
    });
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let listed = listed.take_while(|line| !line.is_empty());
    let names = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let names: Vec<&str> = names.filter(|name| !["", "help"].contains(name)).collect();
    let mut nodes = vec![Node {
        words: words.clone(),
        is_leaf: names.is_empty(),
        values: help
            .lines()
            .zip(help.lines().skip(1).chain([""]))
            .filter_map(|(line, next)| value(line, next))
            .collect(),
    }];
    for name in names {
        nodes.extend(walk(program, [&words[..], &[name.to_owned()]].concat()));
    }
    nodes
}

fn value(line: &str, next: &str) -> Option<Value> {
    let about = format!("{line}\n{next}");
    let name = |text: &str| Some(text.strip_prefix('<')?.split_once('>')?.0.to_owned());
    if line.starts_with("Usage: ") {
        let name = name(line.rsplit(' ').next()?)?;
        return Some(Value { flag: None, name, about });
    }
    // Descriptions are indented further.
    let line = line.strip_prefix("      ").or_else(|| line.strip_prefix("  -")?.get(3..))?;
    let (flag, rest) = line.split_once(' ').filter(|(flag, _)| flag.starts_with("--"))?;
    Some(Value { flag: Some(flag.to_owned()), name: name(rest)?, about })
}
