//! The values of placeholders for the nodes of a cluster.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use notation::{encoding, template, variables};

use crate::model::{Choice, List, Members, Text};
use crate::{Settings, StoreFile};

/// `{key}` in `status` and `leader` of a store with shards: the first key of a load.
const FOLLOWED_KEY: &str = "k0";
/// The place of the arguments of `--node-arg`, as a whole argument of a command.
pub const ARGUMENTS: &str = "arguments";

/// The values of the placeholders for one cluster. Nodes are counted from 0.
#[derive(Debug, Clone)]
pub struct Placeholders {
    /// The file with the ports and lists.
    pub file: &'static StoreFile,
    /// All settings, with the defaults of those that were not given.
    pub settings: Settings,
    /// `{here}`.
    pub here: PathBuf,
    /// `{token}`.
    pub token: String,
    /// The nodes. Without any, only `{here}`, `{with.NAME}` and `{token}` have a value.
    pub nodes: Vec<NodeValues>,
    /// The nodes that lists leave out, because they are not members.
    pub absent: Vec<usize>,
    /// The node that an operator's request is about, and `{target.member}`.
    pub target: Option<(usize, String)>,
}

/// The values of the placeholders that differ between nodes.
#[derive(Debug, Clone, Default)]
pub struct NodeValues {
    /// `{id}`.
    pub name: String,
    /// `{folder}`; absolute.
    pub folder: PathBuf,
    /// `{data}`; absolute.
    pub data: PathBuf,
    /// The node's address, if it does not share 127.0.0.1 with the others.
    pub own_address: Option<Ipv4Addr>,
    /// The node's ports, in the order of the file.
    pub ports: Vec<u16>,
    /// For each port, the address (host:port) at which other nodes reach it.
    pub advertised: Vec<String>,
    /// For each port, the address at which the suite itself reaches it, without a proxy.
    pub direct: Vec<String>,
}

impl NodeValues {
    /// `{host}`.
    pub fn host(&self) -> Ipv4Addr {
        self.own_address.unwrap_or(Ipv4Addr::LOCALHOST)
    }
}

impl Placeholders {
    /// The placeholders for a text that belongs to no cluster, such as the command `version`.
    pub fn without_nodes(file: &'static StoreFile, settings: &Settings) -> Placeholders {
        Placeholders {
            file,
            settings: file.resolve(settings),
            here: file.here().to_owned(),
            token: String::new(),
            nodes: Vec::new(),
            absent: Vec::new(),
            target: None,
        }
    }

    /// The value of the placeholder with this name, which may end with encodings.
    pub fn value(&self, node: usize, name: &str) -> Option<String> {
        self.plain_value(node, name).or_else(|| {
            let (name, encodings) = encoding::split(name);
            let plain = self.plain_value(node, name)?;
            Some(encoding::encode(plain, &encodings))
        })
    }

    fn plain_value(&self, node: usize, name: &str) -> Option<String> {
        match (&self.target, name.strip_prefix("target.")) {
            (Some((_, member)), Some("member")) => return Some(member.clone()),
            (Some((target, _)), Some(name)) => return self.plain_value(*target, name),
            _ => {}
        }
        if let Some(value) = variables::value(name) {
            return Some(value);
        }
        if let Some(options) = self.file.options.get(name) {
            let (each, passed) = (options.each.as_ref()?, self.file.passed(options, &self.settings));
            let lines: Vec<String> = passed.map(|setting| setting.line(each, options)).collect();
            return Some(lines.join("\n"));
        }
        if let Some(choice) = self.file.choices.get(name) {
            let lines: Vec<String> =
                self.chosen(node, choice)?.iter().map(|text| self.fill(node, text)).collect();
            return Some(lines.join("\n"));
        }
        if let Some(setting) = name.strip_prefix("with.") {
            return self.settings.get(setting).cloned();
        }
        match name {
            "here" => return Some(self.here.display().to_string()),
            "key" if self.file.shards.is_some() => return Some(FOLLOWED_KEY.to_owned()),
            "token" => return Some(self.token.clone()),
            _ => {}
        }
        let values = self.nodes.get(node)?;
        if let Some(list) = self.file.lists.get(name) {
            let each = list.each.as_ref()?;
            let texts: Vec<String> = self.members(node, list).map(|member| self.fill(member, each)).collect();
            return Some(texts.join(list.join.as_deref().unwrap_or(",")));
        }
        match (name, self.file.kinds.of(node)) {
            ("kind", Some(kind)) => return Some(kind.name.clone()),
            ("kind.number", Some(kind)) => return Some((node - kind.members().start + 1).to_string()),
            _ => {}
        }
        let (head, rest) = name.split_once('.').unwrap_or((name, ""));
        Some(match (head, rest) {
            ("first", _) => return self.plain_value(0, rest),
            ("id", "") => values.name.clone(),
            ("number", "") => (node + 1).to_string(),
            ("ordinal", "") => node.to_string(),
            ("nodes", "") => self.nodes.len().to_string(),
            ("majority", "") => (self.nodes.len() / 2 + 1).to_string(),
            ("host", "") => values.host().to_string(),
            ("data", "") => values.data.display().to_string(),
            ("folder", "") => values.folder.display().to_string(),
            (port, part) => {
                let number = self.file.port_number(port)?;
                match part {
                    "" => format!("{}:{}", values.host(), values.ports.get(number)?),
                    "port" => values.ports.get(number)?.to_string(),
                    "advertised" => values.advertised.get(number)?.clone(),
                    "advertised.port" => values.advertised.get(number)?.rsplit(':').next()?.to_owned(),
                    _ => return None,
                }
            }
        })
    }

    /// A text with its placeholders replaced.
    pub fn fill(&self, node: usize, text: &str) -> String {
        template::fill(text, &|name| self.value(node, name))
    }

    /// `{target.member}`, if the `output` of `operators.members` at `node` shows the target.
    pub fn member_in(&self, node: usize, output: &str) -> Option<String> {
        let literal = |name: &str| Some(regex::escape(&self.value(node, name)?));
        let pattern = template::fill(self.file.operators.member_template(), &literal);
        let found = regex::Regex::new(&pattern).ok()?.captures(output)?;
        Some(found.get(1).or(found.get(0))?.as_str().to_owned())
    }

    /// A command with its placeholders replaced. Each text stays one argument, unless it is a placeholder for arguments.
    pub fn words(&self, node: usize, command: &[Text]) -> Vec<String> {
        self.words_with(node, command, &[])
    }

    /// Like [`Placeholders::words`], with these words for `{arguments}`.
    pub fn words_with(&self, node: usize, command: &[Text], additional: &[String]) -> Vec<String> {
        let words = command.iter().flat_map(|text| match template::whole(text) {
            Some(ARGUMENTS) => additional.to_vec(),
            name => {
                let several = name.and_then(|name| self.arguments(node, name));
                several.unwrap_or_else(|| vec![self.fill(node, text)])
            }
        });
        words.collect()
    }

    /// What a placeholder stands for as a whole argument, if that is not just its value.
    fn arguments(&self, node: usize, name: &str) -> Option<Vec<String>> {
        let file = self.file;
        if let Some(list) = file.lists.get(name).filter(|list| list.each.is_none()) {
            let members = self.members(node, list);
            return Some(members.flat_map(|member| self.words(member, &list.arguments)).collect());
        }
        if let Some(options) = file.options.get(name).filter(|options| !options.arguments.is_empty()) {
            let passed = file.passed(options, &self.settings);
            return Some(passed.flat_map(|setting| setting.arguments(options)).collect());
        }
        Some(self.words(node, self.chosen(node, file.choices.get(name)?)?))
    }

    /// The texts of a choice; `None` if its condition has a placeholder without a value.
    fn chosen<'a>(&self, node: usize, choice: &'a Choice) -> Option<&'a [Text]> {
        template::names(&choice.condition).try_for_each(|name| self.value(node, name).map(drop))?;
        let text = self.fill(node, &choice.condition);
        let holds = choice.is.as_ref().map_or(!text.is_empty(), |wanted| **wanted == text);
        Some(if holds { &choice.then } else { &choice.otherwise })
    }

    fn members(&self, node: usize, list: &List) -> impl Iterator<Item = usize> {
        let of_kind = list.kind.as_ref().and_then(|name| self.file.kinds.named(name));
        let all = of_kind.map_or(0..self.nodes.len(), |kind| kind.members());
        let present = all.filter(|member| !self.absent.contains(member));
        present.filter(move |member| match list.of {
            Members::All => true,
            Members::Others => *member != node,
            Members::Earlier => *member < node,
        })
    }
}
