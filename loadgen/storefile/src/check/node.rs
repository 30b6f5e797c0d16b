//! How nodes start: their commands, files, readiness and set-up.

use std::path::{Component, Path};

use notation::template;

use super::{Check, Scope, Transport};
use crate::model::{Command, Purpose, Ready, Setup};

impl Check<'_> {
    pub(super) fn node(&mut self) {
        let (file, node) = (self.file, &self.file.node);
        let has_none = node.command.is_none() && node.commands.is_empty();
        if has_none && file.kinds.is_empty() && node.location().is_none() {
            self.refuse(
                file.name.location(),
                "missing field `node`",
                "say how a node starts, as in `node: { command: [my-store] }`",
            );
        } else if (has_none && file.kinds.is_empty()) || (node.command.is_some() && !node.commands.is_empty())
        {
            let advice = "`command` starts a node and restarts it, also if there is `first` or `join`; `commands` is for several programs";
            self.refuse(self.source.key(node, "node"), "a node has either `command` or `commands`", advice);
        }
        for command in file.node_commands() {
            self.command(command, command.location(), Scope::Node);
        }
        if node.single_process && node.commands.len() > 1 {
            self.refuse(
                node.commands[1].location(),
                "a node with `single_process` has one command",
                "leave out `single_process`",
            );
        }
        for (name, value) in file.all_variables() {
            self.text(value, Scope::Node);
            if name.is_empty() || name.contains(['=', '\0']) {
                let message = format!("`{name}` cannot be the name of an environment variable");
                self.refuse(self.source.key(value, name), message, "write `NAME: value`");
            }
        }
        node.needs.iter().for_each(|program| self.text(program, Scope::Machine));
        self.directory();
        self.files();
        self.created_data();
        self.duration(node.starts_within.as_ref());
        file.all_ready().for_each(|ready| self.ready(ready));
        if let Some(setup) = &file.setup {
            match setup.command() {
                Some(command) => self.command(command, setup.location(), Scope::Node),
                None if setup.requests().is_empty() => {
                    self.refuse(
                        setup.location(),
                        "this set-up does nothing",
                        "give it `command`, `http` or `grpc`, or leave it out",
                    );
                }
                None => {}
            }
            if let Setup::Steps(steps) = &**setup {
                for (request, transport) in Transport::both(&steps.http, &steps.grpc) {
                    self.exchange(request, Purpose::Start, transport);
                }
            }
            self.kept_settings(setup);
        }
    }

    fn kept_settings(&mut self, setup: &Setup) {
        let file = self.file;
        for (name, part) in setup.kept() {
            let place = self.source.key(part, name);
            self.extraction(part, Scope::Node, &[]);
            if !file.settings.contains_key(name) {
                let advice = format!(
                    "declare it, as in `settings: {{ {name}: '' }}`, and use it as `{{with.{name}}}`"
                );
                self.refuse(place, format!("there is no setting `{name}`"), advice);
            } else if part.header.is_some() {
                self.refuse(place, "a set-up keeps nothing from headers", "print the header with `command`");
            }
        }
        let follows_start = |command: &&Command| {
            (0..=file.kinds.nodes().unwrap_or_default() as usize)
                .any(|node| file.after_start_of(node).is_some_and(|own| std::ptr::eq(own, *command)))
        };
        let commands =
            file.node_commands().filter(|command| !follows_start(command)).chain(file.ready_commands());
        let others = file.all_files().chain(file.all_variables()).map(|(_, text)| text);
        for text in commands.flat_map(|command| command.iter()).chain(others) {
            if let Some(name) = template::names(text).find(|name| file.is_kept(name)) {
                let message =
                    format!("`{{{name}}}` comes from `setup`, which runs after the nodes have started");
                self.refuse(text.location(), message, "give it to the node with `node.after_start`");
            }
        }
    }

    fn directory(&mut self) {
        let file = self.file;
        let Some(path) = &file.node.directory else { return };
        self.text(path, Scope::Node);
        if path.as_str() != "." && !path.starts_with(['/', '{']) {
            let advice = "begin it with `{here}` or `{folder}`; `.` alone is the working directory of `chaos` or `loadgen`";
            self.refuse(path.location(), "`directory` cannot be a relative path", advice);
        }
    }

    /// Refuses what needs `{data}` before the store has created it.
    fn created_data(&mut self) {
        let file = self.file;
        let node = &file.node;
        if !node.creates_data {
            return;
        }
        let place = self.source.find(node.location(), "creates_data").or(node.location());
        let is_data = |path: &str| path == "{data}" || path.starts_with("{data}/");
        let needs = [
            (node.user.is_some(), "`user` cannot be given it"),
            (
                file.all_files().any(|(name, _)| Path::new(name).starts_with("data")),
                "`files` cannot be below data/",
            ),
            (
                node.directory.as_ref().is_some_and(|path| is_data(path.as_str())),
                "`directory` cannot be in it",
            ),
        ];
        for (_, what) in needs.into_iter().filter(|(is_needed, _)| *is_needed) {
            let message =
                format!("with `creates_data`, `{{data}}` is missing before the first start, so {what}");
            let advice = "leave out `creates_data`, and let the store create a path below `{data}`, such as `{data}/db`";
            self.refuse(place, message, advice);
        }
    }

    fn files(&mut self) {
        let file = self.file;
        for (name, text) in file.all_files() {
            self.text(text, Scope::Node);
            let path = Path::new(name);
            let is_below = |other: &String| other != name && Path::new(other).starts_with(path);
            let advice = if name.contains('{') {
                "a path has no placeholders: it starts at `{folder}`, and at `{data}` if it begins with data/"
            } else if name.is_empty() || !path.components().all(|part| matches!(part, Component::Normal(_))) {
                "give a path below `{folder}`, without `.` and `..`, such as conf/store.ini or data/myid"
            } else if path.starts_with("log") {
                "`{folder}/log` has the output of the node"
            } else if path == Path::new("data")
                || name.ends_with('/')
                || file.all_files().map(|(other, _)| other).any(is_below)
            {
                "that is a directory; name a file in it"
            } else {
                continue;
            };
            self.refuse(
                self.source.key(text, name),
                format!("`{name}` cannot be the path of a file"),
                advice,
            );
        }
    }

    fn ready(&mut self, ready: &Ready) {
        if let Some(port) = &ready.port {
            self.one_of(port.location(), port, "port", &self.port_names());
        }
        for (exchange, transport) in Transport::both(&ready.http, &ready.grpc) {
            self.exchange(exchange, Purpose::Start, transport);
        }
        if let Some(pattern) = &ready.log {
            self.pattern(pattern);
        }
        if let Some(command) = &ready.command {
            self.command(command, command.location(), Scope::Node);
        }
    }
}
