//! Validates the requests under `operators` and `chores`.

use notation::template;
use notation::yaml::Spanned;
use regex::Regex;

use super::{Check, Scope, Transport};
use crate::model::{Purpose, Request};

impl Check<'_> {
    pub(super) fn operators(&mut self) {
        let file = self.file;
        let operators = &file.operators;
        self.missing_operators();
        file.chores.values().for_each(|chore| self.operator(Some(chore)));
        self.operator(operators.snapshot.as_ref());
        self.operator(operators.members.as_ref());
        if let Some(pattern) = &operators.snapshot_file {
            self.pattern(pattern);
        }
        if let Some(command) = &operators.rejoin {
            self.command(command, command.location(), Scope::Node);
        }
        let mut names = ["id", "number", "ordinal", "host", "data", "folder"].map(str::to_owned).to_vec();
        for port in self.port_names() {
            names
                .extend(["", ".port", ".advertised", ".advertised.port"].map(|part| format!("{port}{part}")));
        }
        self.further = names.iter().map(|name| format!("target.{name}")).collect();
        self.operator(operators.add.as_ref());
        if self.member_pattern() {
            self.further.push("target.member".to_owned());
        }
        self.operator(operators.transfer.as_ref());
        self.operator(operators.remove.as_ref());
        self.further.clear();
    }

    /// Refuses what cannot be used or proven without another field.
    fn missing_operators(&mut self) {
        let file = self.file;
        let operators = &file.operators;
        let place = |request: &Option<Spanned<Request>>, name: &str| {
            request.as_ref().map(|request| self.source.key(request, name))
        };
        let (remove, add) = (place(&operators.remove, "remove"), place(&operators.add, "add"));
        let has_data = file.uses(|name| name == "data");
        let needs = [
            (
                place(&operators.transfer, "transfer"),
                file.shows_leader() || file.observer.is_some(),
                "`transfer` needs to know who leads",
                "add `status` to the client, or `leader`",
            ),
            (
                place(&operators.snapshot, "snapshot"),
                operators.snapshot_file.is_some() && has_data,
                "`snapshot` needs `snapshot_file`, and nodes that use `{data}`",
                r"the file proves the snapshot; write its path below `{data}`, as in `snapshot_file: 'snap/.*\.snap'`",
            ),
            (
                operators.snapshot_file.as_ref().map(|pattern| pattern.text.location()),
                operators.snapshot.is_some(),
                "`snapshot_file` needs `snapshot`",
                "add that request, or leave this out",
            ),
            (
                remove,
                add.is_some() && operators.members.is_some() && has_data,
                "`remove` needs `add`, `members`, and nodes that use `{data}`",
                "`members` proves the removal, and `add` gives the cluster its size back, with a node whose `{data}` is empty",
            ),
            (
                add,
                remove.is_some(),
                "`add` needs `remove`",
                "a node is added in the place of one that was removed",
            ),
            (
                operators.rejoin.as_ref().map(Spanned::location),
                add.is_some(),
                "`rejoin` needs `add`",
                "add that request, or leave this out",
            ),
            (
                operators.member.as_ref().map(Spanned::location),
                operators.members.is_some(),
                "`member` needs `members`",
                "it is searched for in the output of that request",
            ),
        ];
        for (place, is_met, message, advice) in needs {
            if let Some(place) = place.filter(|_| !is_met) {
                self.refuse(place, message, advice);
            }
        }
    }

    fn operator(&mut self, request: Option<&Spanned<Request>>) {
        let Some(request) = request else { return };
        match (&request.command, &request.http, &request.grpc, &request.tcp) {
            (Some(command), None, None, None) => self.command(command, command.location(), Scope::Node),
            (None, Some(exchange), None, None) => self.exchange(exchange, Purpose::Start, Transport::Http),
            (None, None, Some(exchange), None) => self.exchange(exchange, Purpose::Start, Transport::Grpc),
            (None, None, None, Some(tcp)) => {
                self.text(&tcp.send, Scope::Node);
                self.pattern(&tcp.expect);
            }
            _ => self.refuse(
                request.location(),
                "a request has either `command`, `http`, `grpc` or `tcp`",
                "as in `{ command: [my-ctl, remove, '{target.id}'] }` or `{ http: { request: 'POST /remove/{target.id}' } }`",
            ),
        }
    }

    /// Checks `member`, and returns whether it has a group.
    fn member_pattern(&mut self) -> bool {
        let Some(text) = &self.file.operators.member else {
            return false;
        };
        self.text(text, Scope::Node);
        if !template::names(text).any(|name| name.starts_with("target.")) {
            let advice = "name the member in it, as `{target.id}` or `{target.PORT.advertised}`";
            self.refuse(text.location(), "this matches the same for every node", advice);
        }
        match Regex::new(&template::fill(text, &|_| Some("x".to_owned()))) {
            Ok(regex) => regex.captures_len() > 1,
            Err(error) => {
                let advice =
                    r"put a backslash before any of ( ) [ ] { } . * + ? | ^ $ \ that stands for itself";
                self.refuse(text.location(), super::invalid_regex(&error), advice);
                true
            }
        }
    }
}
