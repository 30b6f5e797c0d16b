//! Which placeholders a text may have.

use notation::yaml::{Location, Problem, nearest};
use notation::{encoding, template};

use super::Check;
use crate::model::Text;
use crate::options::VALUE_WORDS;
use crate::{ARGUMENTS, PassedSetting};

/// What is known where a text is used. Each scope has the placeholders of the scopes before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    /// The settings and the environment: for operations on keys, which go to any node.
    Settings,
    /// What is the same for every cluster: for `version` and the client.
    Machine,
    /// The names and ports of the nodes: for `status`.
    Addresses,
    /// Everything about a node.
    Node,
}

/// The placeholders that no file declares.
const FIXED: [(&str, Scope); 10] = [
    ("id", Scope::Addresses),
    ("number", Scope::Addresses),
    ("ordinal", Scope::Addresses),
    ("host", Scope::Addresses),
    ("data", Scope::Node),
    ("folder", Scope::Node),
    ("nodes", Scope::Addresses),
    ("majority", Scope::Addresses),
    ("token", Scope::Node),
    ("here", Scope::Machine),
];

/// What may follow the name of a port.
const PORT_PARTS: [(&str, Scope); 4] = [
    ("", Scope::Addresses),
    (".port", Scope::Addresses),
    (".advertised", Scope::Node),
    (".advertised.port", Scope::Node),
];

/// What may follow `kind`.
const KIND_PARTS: [(&str, Scope); 2] = [("", Scope::Addresses), (".number", Scope::Addresses)];

/// The names that ports, lists, choices and options cannot have.
pub(super) const RESERVED: [&str; 18] = [
    "id", "number", "ordinal", "host", "data", "folder", "nodes", "majority", "token", "here", "first",
    "with", "env", ARGUMENTS, "key", "value", "expected", "kept",
];

impl<'a> Check<'a> {
    /// Checks the lists, choices and options.
    pub(super) fn definitions(&mut self) {
        let file = self.file;
        for (name, list) in &file.lists {
            let place = self.source.key(list, name);
            if list.each.is_some() != list.arguments.is_empty() {
                let advice = "`each` gives one text, as in '{id}={peer}'; `arguments` gives several, as in [--peer, '{peer}']";
                self.refuse(place, "a list has either `each` or `arguments`", advice);
            } else if list.each.is_none() && list.join.is_some() {
                self.refuse(place, "`arguments` are not joined", "leave out `join`, or use `each`");
            }
            list.each.iter().for_each(|text| self.text(text, Scope::Node));
            self.inner_words(&list.arguments);
            self.refuse_cycle(name, place);
        }
        for (name, choice) in &file.choices {
            self.text(&choice.condition, Scope::Node);
            self.inner_words(&choice.then);
            self.inner_words(&choice.otherwise);
            self.refuse_cycle(name, self.source.key(choice, name));
        }
        for (name, options) in &file.options {
            if let Some(pattern) = &options.ignored {
                self.pattern(pattern);
            }
            if options.each.is_none() && options.arguments.is_empty() {
                let advice = "as in `each: '{name} = {value}'` or `arguments: ['--{name}={value}']`";
                self.refuse(self.source.key(options, name), "options need `each` or `arguments`", advice);
            }
            let arguments =
                options.arguments.iter().filter(|text| template::whole(text) != Some(VALUE_WORDS));
            for text in options.each.iter().chain(arguments) {
                for name in
                    template::names(text).filter(|name| PassedSetting::default().placeholder(name).is_none())
                {
                    let place = self.source.find(text.location(), &format!("{{{name}}}"));
                    self.one_of(
                        place.or(text.location()),
                        name,
                        "placeholder of an option",
                        &["name", "value", "value.typed"],
                    );
                }
            }
        }
    }

    /// Checks a command that is at `place`.
    pub(super) fn command(&mut self, words: &[Text], place: Option<Location>, scope: Scope) {
        match words {
            [] => self.refuse(place, "a command needs a program", "as in [my-store, '--port={api.port}']"),
            [program, ..] if program.trim().is_empty() => {
                self.refuse(place, "a command needs a program", "its first text is empty")
            }
            [only] if only.contains(" -") || only.contains(" {") || only.contains(" '") => {
                let advice = "separate the arguments by commas, as in [my-store, --port, '{api.port}'], or write [sh, -c, '…']";
                self.refuse(only.location(), "no shell splits a command at its blanks", advice);
            }
            [program, ..] if template::whole(program).is_some_and(|name| self.is_arguments(name)) => {
                self.refuse(
                    program.location(),
                    "this may stand for no argument, so it cannot be the program",
                    "put the program before it",
                );
            }
            _ => {}
        }
        self.words(words, scope);
    }

    /// Checks the arguments of a list or a choice.
    fn inner_words(&mut self, words: &[Text]) {
        self.words(words, Scope::Node);
        for word in words {
            if template::whole(word) == Some(ARGUMENTS) {
                let message = format!("`{{{ARGUMENTS}}}` has no value in a list or a choice");
                self.refuse(word.location(), message, "write it in the command itself");
            }
        }
    }

    fn words(&mut self, words: &[Text], scope: Scope) {
        for word in words {
            let is_whole = template::whole(word).is_some();
            self.check_placeholders(word, word.location(), scope, &[], is_whole);
        }
    }

    pub(super) fn text(&mut self, text: &Text, scope: Scope) {
        self.template(text, text.location(), scope, &[]);
    }

    /// Checks a text that begins at `place`, and may have the placeholders of `scope` and the `further` ones.
    pub(super) fn template(&mut self, text: &str, place: Option<Location>, scope: Scope, further: &[String]) {
        self.check_placeholders(text, place, scope, further, false);
    }

    fn check_placeholders(
        &mut self,
        text: &str,
        start: Option<Location>,
        scope: Scope,
        further: &[String],
        is_whole: bool,
    ) {
        let further = &[further, &self.further].concat();
        self.templates.push(start);
        if text.contains('\0') {
            self.refuse(start, "a text cannot have a NUL character", "remove it");
        }
        for written in template::names(text) {
            let place = self.source.find(start, &format!("{{{written}}}")).or(start);
            let name = self.without_encodings(written);
            if self.is_only_arguments(name) && !(is_whole && name == written) {
                let advice = format!("write it as a whole argument of a command: [my-store, '{{{name}}}']");
                self.refuse(place, format!("`{{{name}}}` stands for several arguments"), advice);
            }
            let needed = self.scope_of(name);
            if further.iter().any(|one| one == name) || needed.is_some_and(|needed| needed <= scope) {
                continue;
            }
            let problem = if needed.is_some() || ["key", "value", "expected"].contains(&name) {
                Problem::error(place, format!("`{{{name}}}` has no value here"))
            } else {
                self.unknown(place, name, scope, further)
            };
            self.problems.push(problem.note(format!("allowed here: {}", self.summary(scope, further))));
        }
    }

    fn unknown(&self, place: Option<Location>, name: &str, scope: Scope, further: &[String]) -> Problem {
        let mut known = self.known(scope);
        let of_first: Vec<String> = known.iter().map(|name| format!("first.{name}")).collect();
        known.extend(of_first.into_iter().filter(|_| scope >= Scope::Addresses && name.contains('.')));
        known.extend(further.iter().cloned());
        let as_setting = format!("with.{name}");
        let meant = known.iter().find(|one| **one == as_setting).map(String::as_str);
        let problem = Problem::error(place, format!("`{{{name}}}` is not a placeholder"));
        let problem = match meant.or_else(|| nearest(name, known.iter().map(String::as_str))) {
            Some(meant) => problem.hint(format!("did you mean `{{{meant}}}`?")),
            None => problem,
        };
        problem.note(match name.split_once('.') {
            Some(("with", _)) => "declare it with its default under `settings`".to_owned(),
            Some(("target", "member")) => {
                "it is the first group of `operators.member`, in `transfer` and `remove`".to_owned()
            }
            Some(("kept", _)) => "each rule that leads to this request has to `keep` it".to_owned(),
            _ => format!("for the text itself, write \\{{{name}}}"),
        })
    }

    /// The name of a placeholder without its encodings. The full name is tried first, because a setting's name may end like an encoding.
    fn without_encodings<'n>(&self, written: &'n str) -> &'n str {
        match self.scope_of(written) {
            Some(_) => written,
            None => encoding::split(written).0,
        }
    }

    /// The first scope that has a placeholder; `None` if none has.
    pub(super) fn scope_of(&self, name: &str) -> Option<Scope> {
        let inner = self.file.reached_from(name).into_iter().filter_map(|inner| self.own_scope(inner));
        inner.chain([self.own_scope(name)?]).max()
    }

    /// Like `scope_of`, but without regard to the placeholders within a list or a choice.
    fn own_scope(&self, name: &str) -> Option<Scope> {
        let file = self.file;
        let (head, rest) = name.split_once('.').unwrap_or((name, ""));
        let among = |table: &[(&str, Scope)], name: &str| {
            table.iter().find(|(one, _)| *one == name).map(|(_, scope)| *scope)
        };
        match head {
            "with" => file.settings.contains_key(rest).then_some(Scope::Settings),
            "env" => (!rest.is_empty() && !rest.contains('.')).then_some(Scope::Settings),
            "first" if self.is_only_arguments(rest) => None,
            "first" => Some(self.own_scope(rest)?.max(Scope::Addresses)),
            _ if name == ARGUMENTS => Some(Scope::Node),
            _ if file.lists.contains_key(name) => Some(Scope::Addresses),
            _ if file.choices.contains_key(name) || file.options.contains_key(name) => Some(Scope::Machine),
            "kind" if !file.kinds.is_empty() => among(&KIND_PARTS, &name[head.len()..]),
            _ if file.port_number(head).is_some() => among(&PORT_PARTS, &name[head.len()..]),
            _ => among(&FIXED, name),
        }
    }

    fn refuse_cycle(&mut self, name: &str, place: Option<Location>) {
        if self.file.reached_from(name).iter().any(|inner| inner.trim_start_matches("first.") == name) {
            let advice = "remove it from its own texts, and from those of the lists and choices in them";
            self.refuse(place, format!("`{{{name}}}` refers to itself"), advice);
        }
    }

    /// Whether a placeholder may stand for several arguments, or for none.
    fn is_arguments(&self, name: &str) -> bool {
        self.is_only_arguments(name)
            || self.file.options.get(name).is_some_and(|options| !options.arguments.is_empty())
    }

    /// Whether a placeholder stands only for arguments, and cannot be used inside a text.
    fn is_only_arguments(&self, name: &str) -> bool {
        name == ARGUMENTS
            || self.file.lists.get(name).is_some_and(|list| list.each.is_none())
            || self.file.options.get(name).is_some_and(|options| options.each.is_none())
    }

    /// The placeholders of a scope, without those of the first node and of the environment.
    fn known(&self, scope: Scope) -> Vec<String> {
        let file = self.file;
        let mut all: Vec<String> = FIXED.iter().map(|(name, _)| (*name).to_owned()).collect();
        for port in self.port_names() {
            all.extend(PORT_PARTS.iter().map(|(part, _)| format!("{port}{part}")));
        }
        all.extend(file.lists.keys().chain(file.choices.keys()).chain(file.options.keys()).cloned());
        all.extend(
            KIND_PARTS.iter().filter(|_| !file.kinds.is_empty()).map(|(part, _)| format!("kind{part}")),
        );
        all.extend(file.settings.keys().map(|name| format!("with.{name}")));
        all.retain(|name| self.scope_of(name).is_some_and(|needed| needed <= scope));
        all
    }

    fn summary(&self, scope: Scope, further: &[String]) -> String {
        let mut names = [further, &self.known(scope)].concat();
        names.retain(|name| !name.contains(".advertised"));
        let forms =
            [("PORT.advertised", Scope::Node), ("first.…", Scope::Addresses), ("env.NAME", Scope::Settings)];
        names.extend(forms.iter().filter(|(_, needed)| *needed <= scope).map(|(form, _)| (*form).to_owned()));
        names.iter().map(|name| format!("{{{name}}}")).collect::<Vec<_>>().join(" ")
    }
}
