//! Finds all mistakes in a store file that its types do not rule out.

mod kinds;
mod locks;
mod names;
mod node;
mod operators;
mod placeholders;
mod plausibility;
mod requests;
mod source;
#[cfg(test)]
mod tests;
mod topology;
mod transactions;
mod variables;

use std::collections::BTreeMap;
use std::time::Duration;

use crate::model::{Anomaly, Assumption, BUILTIN_CLIENTS, Definition, Operation, Pattern};
use notation::yaml::{Location, Problem, Spanned, nearest, parse_yaml};
use placeholders::Scope;
pub(crate) use plausibility::implausibilities;
use requests::Transport;
use source::Source;
pub(crate) use source::with_advice_on_quotes;
pub(crate) use variables::{misplaced_variables, unexpanded_variables};

/// A longer time is a mistake, and may be beyond the range of a clock.
const DURATION_MAX: Duration = Duration::from_secs(86_400);

/// The only version of the format so far.
const FORMAT: u32 = 1;

/// The refusal of a file in another format. It comes before all other checks, which would only report unknown fields.
pub(crate) fn unknown_format(text: &str) -> Option<Problem> {
    #[derive(serde::Deserialize)]
    struct Head {
        format: Spanned<u32>,
    }
    let Head { format } = parse_yaml(text).ok()?;
    let advice = match *format {
        FORMAT => return None,
        0 => "versions begin at 1",
        _ => "use a newer release of Whitewater",
    };
    let message =
        format!("this store file has format {}, and this release reads only format {FORMAT}", *format);
    Some(Problem::error(format.location(), message).note(advice))
}

/// The mistakes in a file, in the order of its text.
pub(crate) fn problems(file: &Definition, text: &str) -> Vec<Problem> {
    check_all(file, text).finish()
}

fn check_all<'a>(file: &'a Definition, text: &'a str) -> Check<'a> {
    let mut check = Check::of(file, text);
    check.names();
    check.definitions();
    check.topology();
    check.kinds();
    check.node();
    check.client();
    check.locks();
    check.transactions();
    check.operators();
    check.guarantees();
    file.refuse.iter().for_each(|entry| check.conditions(&entry.when));
    check.duration(file.recovers_within.as_ref());
    check.duration(file.episodes.settle_time.as_ref());
    if let Some(rate) = file.episodes.clock_rate
        && let Some((message, note)) = crate::model::Episodes::clock_rate_error(rate.value)
    {
        check.problems.push(Problem::error(rate.location(), message).note(note));
    }
    for command in file.version.iter().chain(&file.client.command) {
        check.command(command, command.location(), Scope::Machine);
    }
    if let Some(leader) = &file.leader {
        check.further = check.shard_placeholders();
        check.command(leader, leader.location(), Scope::Node);
    }
    check
}

struct Check<'a> {
    file: &'a Definition,
    source: Source<'a>,
    /// Placeholders that only the field being checked has, such as those of the target in `operators`.
    further: Vec<String>,
    /// Where the texts with placeholders begin.
    templates: Vec<Option<Location>>,
    problems: Vec<Problem>,
}

impl<'a> Check<'a> {
    fn of(file: &'a Definition, text: &'a str) -> Check<'a> {
        Check { file, source: Source(text), further: Vec::new(), templates: Vec::new(), problems: Vec::new() }
    }

    fn finish(mut self) -> Vec<Problem> {
        self.problems.sort_by_key(|problem| problem.place);
        self.problems.dedup();
        self.problems
    }

    /// Reports a mistake, and what to do.
    fn refuse(&mut self, place: Option<Location>, message: impl Into<String>, advice: impl Into<String>) {
        self.problems.push(Problem::error(place, message).note(advice));
    }

    /// Reports a `word` that is no `what`, unless it is among the `known` ones.
    fn one_of(&mut self, place: Option<Location>, word: &str, what: &str, known: &[&str]) {
        if known.contains(&word) {
            return;
        }
        let mut problem = Problem::error(place, format!("there is no {what} `{word}`"));
        if let Some(meant) = nearest(word, known.iter().copied()) {
            problem = problem.hint(format!("did you mean `{meant}`?"));
        }
        self.problems.push(problem.note(match known {
            [] => "the file declares none".to_owned(),
            _ => format!("allowed: {}", known.join(", ")),
        }));
    }

    fn duration(&mut self, text: Option<&Spanned<String>>) {
        let Some(text) = text else { return };
        let time = edges::units::duration(text).unwrap_or_default();
        if time.is_zero() {
            let advice = "write a number above 0 with its unit, such as 500ms, 30s or 2m";
            self.refuse(text.location(), format!("`{}` is not a duration", **text), advice);
        } else if time > DURATION_MAX {
            self.refuse(text.location(), format!("`{}` is too long", **text), "write at most 24h");
        }
    }

    fn pattern(&mut self, pattern: &Pattern) {
        let Err(error) = &pattern.compiled else { return };
        let advice = if notation::template::names(&pattern.text).next().is_some() {
            "it cannot have placeholders; a rule compares with one by `equals`"
        } else {
            r"put a backslash before any of ( ) [ ] { } . * + ? | ^ $ \ that stands for itself; there is no look-around"
        };
        self.refuse(pattern.text.location(), invalid_regex(error), advice);
    }

    fn client(&mut self) {
        let (file, client) = (self.file, &self.file.client);
        let kinds = [
            client.http.is_some(),
            client.grpc.is_some(),
            client.command.is_some(),
            client.builtin.is_some(),
        ];
        if kinds.iter().filter(|is_given| **is_given).count() != 1 {
            let advice = "`http` and `grpc` declare requests, `command` runs a program, and `builtin` names a store with the same protocol";
            self.refuse(
                self.source.key(client, "client"),
                "a client has exactly one of `http`, `grpc`, `command` and `builtin`",
                advice,
            );
        }
        for name in [&client.builtin, &file.observer, &file.guarantees_of].into_iter().flatten() {
            self.one_of(name.location(), name, "built-in store", BUILTIN_CLIENTS);
        }
        let may_diverge =
            file.guarantees.iter().any(|guarantee| guarantee.allows.contains(&Anomaly::Divergence));
        for assumption in &file.assume {
            let missing = match assumption.value {
                Assumption::LocalReads | Assumption::ExactSamples if client.builtin.is_none() => {
                    "`client.builtin`"
                }
                Assumption::ExactSamples if file.observer.is_none() => "`observer`",
                Assumption::ExactSamples | Assumption::ComparableIndexes if may_diverge => {
                    "nodes that converge, but a guarantee allows `divergence`"
                }
                _ => continue,
            };
            self.refuse(
                assumption.location(),
                format!("this assumption needs {missing}"),
                "leave the assumption out",
            );
        }
        if let Some(observer) = file
            .observer
            .as_ref()
            .filter(|name| ***name == "postgres" && file.port_number("patroni").is_none())
        {
            let advice = "add that name to `ports`, for Patroni's REST interface; without Patroni, leave out `observer`";
            self.refuse(observer.location(), "this observer needs a port `patroni`", advice);
        }
        for (name, value) in &client.with {
            self.text(value, Scope::Machine);
            if client.builtin.is_none() {
                let advice = "declare it under `settings`: requests use it as `{with.NAME}`, and a program gets it with `open`";
                self.refuse(
                    self.source.key(value, name),
                    "`client.with` is only for a built-in client",
                    advice,
                );
            }
        }
        if let Some(operations) = &client.operations {
            if client.requests().is_some() {
                let advice = "leave it out: the requests are the operations";
                self.refuse(
                    operations.location(),
                    "`operations` is not for an HTTP client, nor for one with gRPC",
                    advice,
                );
            } else if !operations.contains(&Operation::Read) || !operations.contains(&Operation::Write) {
                self.refuse(
                    operations.location(),
                    "every store needs `read` and `write`",
                    "add them to the list",
                );
            }
        }
        for (requests, transport) in Transport::both(&client.http, &client.grpc) {
            self.requests(requests, transport);
        }
    }

    fn guarantees(&mut self) {
        let file = self.file;
        for guarantee in &file.guarantees {
            self.conditions(&guarantee.when);
            if guarantee.allows.is_empty() {
                let advice = "name an anomaly, such as `stale-reads`, or remove the entry: a store is held to linearizability by default";
                self.refuse(guarantee.allows.location(), "this entry allows nothing", advice);
            }
            self.cause(guarantee);
            self.citation(&guarantee.source);
        }
    }

    /// Checks the settings under `when`.
    fn conditions(&mut self, when: &BTreeMap<String, Spanned<String>>) {
        let file = self.file;
        for (name, value) in when {
            if !file.takes(name) {
                self.one_of(self.source.key(value, name), name, "setting", &self.settings());
            }
            if let Some(allowed) = file.allowed.get(name) {
                let allowed: Vec<&str> = allowed.iter().map(String::as_str).collect();
                self.one_of(value.location(), value, "value", &allowed);
            }
        }
    }

    fn citation(&mut self, source: &Spanned<String>) {
        if source.trim().is_empty() {
            let advice = "give the address of the page that allows this: reports cite it";
            self.refuse(source.location(), "the source is empty", advice);
        }
    }

    fn settings(&self) -> Vec<&'a str> {
        self.file.settings.keys().map(String::as_str).collect()
    }

    fn port_names(&self) -> Vec<&'a str> {
        self.file.port_list().iter().map(|port| port.name).collect()
    }
}

/// The library draws the pattern above the reason, and a problem shows its line anyway.
fn invalid_regex(error: &regex::Error) -> String {
    let text = error.to_string();
    format!("invalid regular expression: {}", text.rsplit("error: ").next().unwrap_or(&text))
}
