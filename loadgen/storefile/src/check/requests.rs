//! Requests over HTTP or gRPC, and the rules for their responses.

use std::collections::BTreeMap;

use notation::yaml::{Location, Spanned};
use serde_json::Value;

use super::source::unquoted;
use super::{Check, Scope};
use crate::model::{Exchange, Extraction, GRPC_CODES, Meaning, Operation, Purpose, Requests, Rule, Text};

/// The protocol of a request, by the field under which it stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Http,
    Grpc,
}

impl Transport {
    /// What stands under the fields `http` and `grpc`.
    pub(super) fn both<T, I: IntoIterator<Item = T>>(
        http: I,
        grpc: I,
    ) -> impl Iterator<Item = (T, Transport)> {
        let http = http.into_iter().map(|one| (one, Transport::Http));
        http.chain(grpc.into_iter().map(|one| (one, Transport::Grpc)))
    }

    fn success(self) -> &'static str {
        match self {
            Transport::Http => "200",
            Transport::Grpc => GRPC_CODES[0],
        }
    }
}

impl Purpose {
    fn scope(self) -> Scope {
        match self {
            Purpose::Start => Scope::Node,
            Purpose::Operation(Operation::Status) => Scope::Addresses,
            Purpose::Operation(_) => Scope::Settings,
        }
    }

    /// The placeholders that only a request with this purpose has.
    pub(super) fn operands(self) -> &'static [&'static str] {
        match self {
            Purpose::Operation(Operation::Read | Operation::Delete) => &["key"],
            Purpose::Operation(Operation::Write | Operation::Create) => &["key", "value"],
            Purpose::Operation(Operation::Cas) => &["key", "value", "expected"],
            Purpose::Operation(Operation::Status | Operation::Txn) | Purpose::Start => &[],
        }
    }
}

/// The requests of a client.
pub(super) fn operations(requests: &Requests) -> impl Iterator<Item = (Purpose, &Spanned<Exchange>)> {
    Operation::ALL
        .into_iter()
        .filter_map(|operation| Some((Purpose::Operation(operation), requests.exchange(operation)?)))
}

/// The name of an enum variant, as a store file spells it.
fn word(variant: impl std::fmt::Debug) -> String {
    format!("{variant:?}").to_lowercase()
}

impl Check<'_> {
    pub(super) fn requests(&mut self, requests: &Requests, transport: Transport) {
        self.headers(&requests.headers, Scope::Settings, &[], transport);
        self.rules(&requests.answers, None, &[], transport);
        for (purpose, exchange) in operations(requests) {
            self.exchange(exchange, purpose, transport);
        }
        let places =
            requests.proto.iter().map(Spanned::location).chain(requests.tls.iter().map(Spanned::location));
        for place in places.filter(|_| transport == Transport::Http) {
            self.refuse(place, "`proto` and `tls` are for a client with gRPC", "leave it out");
        }
        if let Some(tls) = requests.tls.as_ref().filter(|tls| tls.cert.is_some() != tls.key.is_some()) {
            self.refuse(tls.location(), "`cert` and `key` belong together", "give both, or neither");
        }
    }

    /// Checks a request, and those that follow it.
    pub(super) fn exchange(&mut self, first: &Spanned<Exchange>, purpose: Purpose, transport: Transport) {
        let mut further: Vec<String> = purpose.operands().iter().map(|name| (*name).to_owned()).collect();
        if purpose == Purpose::Operation(Operation::Status) {
            further.extend(self.shard_placeholders());
        }
        if !self.step(first, purpose, &further, transport) {
            let advice = format!(
                "add a rule, as in `answers: [{{ status: {}, is: {} }}]`",
                transport.success(),
                word(purpose.answers()[0])
            );
            self.refuse(
                first.request.location(),
                "no response to this request would count as a success",
                advice,
            );
        }
    }

    /// Checks a request and its branches. Returns whether any of them can succeed.
    fn step(
        &mut self,
        exchange: &Exchange,
        purpose: Purpose,
        further: &[String],
        transport: Transport,
    ) -> bool {
        self.request(exchange, purpose, further, transport);
        self.rules(&exchange.answers, Some(purpose), further, transport);
        let client = self.file.client.requests().filter(|_| purpose != Purpose::Start);
        let rules = || exchange.answers.iter().chain(client.into_iter().flat_map(|client| &client.answers));
        let returned = rules().filter(|rule| *rule.is == Meaning::Ok);
        if transport == Transport::Grpc && purpose == Purpose::Operation(Operation::Read) {
            for rule in returned.take(1).filter(|rule| rule.value.value.is_none()) {
                let advice = "name its field, as in `value: { json: /value }`";
                self.refuse(rule.location(), "this rule does not say where the value of a read is", advice);
            }
        }
        let needs_no_rule = purpose == Purpose::Start && exchange.answers.is_empty();
        let succeeds = |rule: &Spanned<Rule>| {
            purpose.answers().contains(&rule.is) && ![Meaning::Absent, Meaning::Mismatch].contains(&rule.is)
        };
        let mut can_succeed = rules().any(succeeds) || (needs_no_rule && exchange.next.is_none());
        let after = |leading: &[&Spanned<Rule>]| -> Vec<String> {
            let kept = leading.iter().flat_map(|rule| rule.keep.keys());
            let always_kept = kept.filter(|name| leading.iter().all(|rule| rule.keep.contains_key(*name)));
            further.iter().cloned().chain(always_kept.map(|name| format!("kept.{name}"))).collect()
        };
        for rule in &exchange.answers {
            match &rule.next {
                Some(branch) => can_succeed |= self.step(branch, purpose, &after(&[rule]), transport),
                None if *rule.is == Meaning::Next && exchange.next.is_none() => {
                    self.refuse(
                        rule.is.location(),
                        "no request follows",
                        "add it under `next`, beside `answers` or in this rule",
                    );
                }
                None => {}
            }
        }
        if let Some(next) = &exchange.next {
            let leading: Vec<_> =
                rules().filter(|rule| *rule.is == Meaning::Next && rule.next.is_none()).collect();
            if leading.is_empty() && !needs_no_rule {
                self.refuse(
                    self.source.key(next, "next"),
                    "no rule leads to this request",
                    "add one with `is: next`",
                );
            }
            can_succeed |= self.step(next, purpose, &after(&leading), transport);
        }
        can_succeed
    }

    /// Checks what only a call of gRPC has. Its fields are checked once its types are known.
    fn call(&mut self, exchange: &Exchange) {
        let (line, (service, method)) = (&exchange.request, exchange.service_and_method());
        let is_name = |name: &str| {
            !name.is_empty()
                && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._".contains(letter))
        };
        if !is_name(service) || !is_name(method) {
            let advice = "write the service with its package, and the method, as in kv.Store/Put";
            self.refuse(line.location(), format!("`{}` is not a method of gRPC", line.trim()), advice);
        }
        if exchange.body.is_some() || !exchange.form.is_empty() {
            self.refuse(
                line.location(),
                "a call of gRPC has no `body` and no `form`",
                "put its fields under `json`",
            );
        }
    }

    fn request(&mut self, exchange: &Exchange, purpose: Purpose, further: &[String], transport: Transport) {
        let (scope, line) = (purpose.scope(), &exchange.request);
        let (method, path) = line.trim().split_once(' ').unwrap_or_default();
        let is_method = !method.is_empty() && method.bytes().all(|letter| letter.is_ascii_uppercase());
        if transport == Transport::Grpc {
            self.call(exchange);
        } else if !is_method || !path.trim_start().starts_with('/') {
            let advice = "write the method in capitals and the path, without the host, as in 'PUT /kv/{key}'";
            self.refuse(line.location(), format!("`{}` is not a request", line.trim()), advice);
        }
        if let Some(name) = &exchange.port {
            self.one_of(name.location(), name, "port", &self.port_names());
            let number = self.file.port_number(name);
            if scope == Scope::Settings && number.is_some_and(|number| number > 0) {
                self.refuse(
                    name.location(),
                    "operations on keys go to the first port",
                    "put this one first in `ports`",
                );
            } else if number.is_some_and(|number| !self.file.port_list()[number].tcp) {
                self.refuse(
                    name.location(),
                    "this port carries no TCP",
                    "name the port that serves this request",
                );
            }
        }
        let bodies = [exchange.body.is_some(), exchange.json.is_some(), !exchange.form.is_empty()];
        if bodies.iter().filter(|is_given| **is_given).count() > 1 {
            self.refuse(
                line.location(),
                "this request has several bodies",
                "keep one of `body`, `json` and `form`",
            );
        }
        match transport {
            Transport::Http => self.headers(&exchange.headers, scope, further, transport),
            // Metadata is encoded once, for all calls and nodes.
            Transport::Grpc => self.headers(&exchange.headers, Scope::Settings, &[], transport),
        }
        for text in [line].into_iter().chain(&exchange.body).chain(exchange.form.values()) {
            self.template(text, text.location(), scope, further);
        }
        for (name, value) in &exchange.form {
            self.template(name, self.source.key(value, name), scope, further);
        }
        if let Some(json) = &exchange.json {
            self.json(json, json.location(), scope, further);
        }
    }

    fn headers(
        &mut self,
        headers: &BTreeMap<String, Text>,
        scope: Scope,
        further: &[String],
        transport: Transport,
    ) {
        for (name, value) in headers {
            self.template(value, value.location(), scope, further);
            let is_token =
                |letter: char| letter.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(letter);
            let lower = name.to_lowercase();
            let is_ours = ["content-length", "transfer-encoding"].contains(&lower.as_str());
            let is_reserved = lower.starts_with("grpc-")
                || ["content-type", "te", "user-agent", "host", "connection"].contains(&lower.as_str());
            if name.is_empty() || !name.chars().all(is_token) {
                self.refuse(
                    self.source.key(value, name),
                    format!("`{name}` is not the name of a header"),
                    "write `Name: value`",
                );
            } else if is_ours {
                self.refuse(
                    self.source.key(value, name),
                    format!("`{name}` follows from the body"),
                    "leave it out",
                );
            } else if is_reserved && transport == Transport::Grpc {
                self.refuse(
                    self.source.key(value, name),
                    format!("`{name}` belongs to gRPC itself"),
                    "leave it out",
                );
            }
        }
    }

    fn json(&mut self, json: &Value, start: Option<Location>, scope: Scope, further: &[String]) {
        match json {
            Value::String(text) => self.template(text, start, scope, further),
            Value::Array(items) => items.iter().for_each(|item| self.json(item, start, scope, further)),
            Value::Object(fields) => {
                for (name, value) in fields {
                    self.template(name, start, scope, further);
                    self.json(value, start, scope, further);
                    let is_bare = fields.len() == 1 && value.is_null();
                    let is_spelt_out = || self.source.find(start, &format!("{name}: null")).is_some();
                    if let Some(place) =
                        self.source.find(start, &format!("{{{name}}}")).filter(|_| is_bare && !is_spelt_out())
                    {
                        self.problems.push(unquoted(Some(place), name));
                    }
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Checks the rules of a request; without a purpose, the shared rules for all operations.
    fn rules(
        &mut self,
        rules: &[Spanned<Rule>],
        purpose: Option<Purpose>,
        further: &[String],
        transport: Transport,
    ) {
        let scope = purpose.map_or(Scope::Settings, Purpose::scope);
        for (place, rule) in rules.iter().map(|rule| (rule.location(), &rule.value)) {
            let is_foreign =
                |code: &&u16| (usize::from(**code) < GRPC_CODES.len()) != (transport == Transport::Grpc);
            if let Some(code) = rule.status.iter().flat_map(|codes| &codes.0).find(is_foreign) {
                let advice = match transport {
                    Transport::Http => "those of HTTP are from 200 to 599".to_owned(),
                    Transport::Grpc => format!("those of gRPC are {}", GRPC_CODES.join(", ")),
                };
                self.refuse(place, format!("no response has the status {code}"), advice);
            }
            self.meaning(rule, purpose);
            rule.body.iter().for_each(|pattern| self.pattern(pattern));
            rule.equals.iter().for_each(|text| self.template(text, text.location(), scope, further));
            rule.parts().for_each(|part| self.extraction(part, scope, further));
        }
        let has_condition =
            |rule: &Rule| rule.status.is_some() || rule.body.is_some() || rule.tests_value(purpose);
        // A rule for all operations is passed over where its meaning makes no sense.
        if let Some([_, next]) = rules.windows(2).find(|pair| purpose.is_some() && !has_condition(&pair[0])) {
            let advice = "the rule before it has no condition, and the first one that matches counts";
            self.refuse(next.location(), "this rule is never reached", advice);
        }
    }

    /// Checks that the meaning of a rule fits its request, and that its fields fit the meaning.
    fn meaning(&mut self, rule: &Rule, purpose: Option<Purpose>) {
        let is = *rule.is;
        if let Some(purpose) = purpose {
            let allowed = [purpose.answers(), &[Meaning::Fail, Meaning::Unknown, Meaning::Next]].concat();
            if !allowed.contains(&is) {
                let request = match purpose {
                    Purpose::Operation(operation) => word(operation),
                    Purpose::Start => "ready` and `setup".to_owned(),
                };
                let allowed: Vec<String> = allowed.into_iter().map(word).collect();
                let message = format!("`{}` is no answer to `{request}`", word(is));
                self.refuse(rule.is.location(), message, format!("allowed: {}", allowed.join(", ")));
            }
        }
        for (name, part) in [("term", &rule.term), ("index", &rule.index), ("digest", &rule.digest)] {
            if let Some(part) = part.as_ref().filter(|_| ![Meaning::Leader, Meaning::Follower].contains(&is))
            {
                let advice = "it is for the answers `leader` and `follower` to `status`";
                self.refuse(self.source.key(part, name), format!("nothing uses this `{name}`"), advice);
            }
        }
        if let Some(leader) = rule.leader.as_ref().filter(|_| is != Meaning::Fail) {
            let advice = "it is for a rule with `is: fail`";
            self.refuse(self.source.key(leader, "leader"), "nothing uses this `leader`", advice);
        }
        if let Some(next) = rule.next.as_ref().filter(|_| is != Meaning::Next || purpose.is_none()) {
            let advice = "`next` is for a rule with `is: next`, in the `answers` of one request";
            self.refuse(self.source.key(next, "next"), "this request is never sent", advice);
        }
        for (name, part) in rule.keep.iter().filter(|_| is != Meaning::Next) {
            self.refuse(
                self.source.key(part, name),
                "nothing uses what this rule keeps",
                "`keep` is for a rule with `is: next`",
            );
        }
    }

    pub(super) fn extraction(&mut self, part: &Extraction, scope: Scope, further: &[String]) {
        if let Some(text) = &part.text {
            self.template(text, text.location(), scope, further);
            if part.header.is_some() {
                self.refuse(text.location(), "`text` and `header` both replace the body", "keep one of them");
            }
        }
        if let Some(pointer) = &part.json {
            self.template(pointer, pointer.location(), scope, further);
            let has_stray_tilde = pointer.split('~').skip(1).any(|rest| !rest.starts_with(['0', '1']));
            if has_stray_tilde || !(pointer.is_empty() || pointer.starts_with('/')) {
                let advice = "put a slash before each step, as in /kvs/0/value; '' is the whole document, ~1 a slash in a name, and ~0 a tilde";
                self.refuse(pointer.location(), format!("`{}` is not a JSON pointer", **pointer), advice);
            }
        }
        if let Some(pattern) = &part.pattern {
            self.pattern(pattern);
            if pattern.compiled.as_ref().is_ok_and(|regex| regex.captures_len() < 2) {
                let advice = "put the part that is taken in parentheses, as in 'value=(.*)'";
                self.refuse(pattern.text.location(), "this expression has no group", advice);
            }
        }
    }
}
