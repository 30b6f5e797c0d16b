//! HTTP requests, and the rules for their responses.

use std::collections::BTreeMap;

use notation::yaml::{Location, Spanned};
use serde_json::Value;

use super::source::unquoted;
use super::{Check, Scope};
use crate::model::{Exchange, Extraction, Http, Meaning, Operation, Purpose, Rule, Text};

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
pub(super) fn operations(http: &Http) -> impl Iterator<Item = (Purpose, &Spanned<Exchange>)> {
    Operation::ALL
        .into_iter()
        .filter_map(|operation| Some((Purpose::Operation(operation), http.exchange(operation)?)))
}

/// The name of an enum variant, as a store file spells it.
fn word(variant: impl std::fmt::Debug) -> String {
    format!("{variant:?}").to_lowercase()
}

impl Check<'_> {
    pub(super) fn http(&mut self, http: &Http) {
        self.headers(&http.headers, Scope::Settings, &[]);
        self.rules(&http.answers, None, &[]);
        for (purpose, exchange) in operations(http) {
            self.exchange(exchange, purpose);
        }
    }

    /// Checks a request, and those that follow it.
    pub(super) fn exchange(&mut self, first: &Spanned<Exchange>, purpose: Purpose) {
        let mut further: Vec<String> = purpose.operands().iter().map(|name| (*name).to_owned()).collect();
        if purpose == Purpose::Operation(Operation::Status) {
            further.extend(self.shard_placeholders());
        }
        if !self.step(first, purpose, &further) {
            let advice = format!(
                "add a rule, as in `answers: [{{ status: 200, is: {} }}]`",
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
    fn step(&mut self, exchange: &Exchange, purpose: Purpose, further: &[String]) -> bool {
        self.request(exchange, purpose, further);
        self.rules(&exchange.answers, Some(purpose), further);
        let http = self.file.client.http.as_ref().filter(|_| purpose != Purpose::Start);
        let rules = || exchange.answers.iter().chain(http.into_iter().flat_map(|http| &http.answers));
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
                Some(branch) => can_succeed |= self.step(branch, purpose, &after(&[rule])),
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
            can_succeed |= self.step(next, purpose, &after(&leading));
        }
        can_succeed
    }

    fn request(&mut self, exchange: &Exchange, purpose: Purpose, further: &[String]) {
        let (scope, line) = (purpose.scope(), &exchange.request);
        let (method, path) = line.trim().split_once(' ').unwrap_or_default();
        let is_method = !method.is_empty() && method.bytes().all(|letter| letter.is_ascii_uppercase());
        if !is_method || !path.trim_start().starts_with('/') {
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
                self.refuse(name.location(), "this port carries no TCP", "name the port that serves HTTP");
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
        self.headers(&exchange.headers, scope, further);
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

    fn headers(&mut self, headers: &BTreeMap<String, Text>, scope: Scope, further: &[String]) {
        for (name, value) in headers {
            self.template(value, value.location(), scope, further);
            let is_token =
                |letter: char| letter.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(letter);
            let is_ours = ["content-length", "transfer-encoding"].contains(&name.to_lowercase().as_str());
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
    fn rules(&mut self, rules: &[Spanned<Rule>], purpose: Option<Purpose>, further: &[String]) {
        let scope = purpose.map_or(Scope::Settings, Purpose::scope);
        for rule in rules.iter().map(|rule| &rule.value) {
            self.meaning(rule, purpose);
            rule.body.iter().for_each(|pattern| self.pattern(pattern));
            rule.equals.iter().for_each(|text| self.template(text, text.location(), scope, further));
            let parts = [&rule.value, &rule.term, &rule.index, &rule.digest].into_iter().flatten();
            parts.chain(rule.keep.values()).for_each(|part| self.extraction(part, scope, further));
        }
        let has_condition =
            |rule: &Rule| rule.status.is_some() || rule.body.is_some() || rule.equals.is_some();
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
        let may_read = purpose.is_none_or(|purpose| purpose == Purpose::Operation(Operation::Read));
        if let Some(value) =
            rule.value.as_ref().filter(|_| rule.equals.is_none() && !(may_read && is == Meaning::Ok))
        {
            let advice = "it is for a read that is `ok`, and for `equals`";
            self.refuse(self.source.key(value, "value"), "nothing uses this `value`", advice);
        }
        for (name, part) in [("term", &rule.term), ("index", &rule.index), ("digest", &rule.digest)] {
            if let Some(part) = part.as_ref().filter(|_| ![Meaning::Leader, Meaning::Follower].contains(&is))
            {
                let advice = "it is for the answers `leader` and `follower` to `status`";
                self.refuse(self.source.key(part, name), format!("nothing uses this `{name}`"), advice);
            }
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
