//! The requests and responses of one operation, without I/O: the first rule that matches a response ends the operation, or leads to the
//! next request.

use std::collections::BTreeMap;

use notation::yaml::{Location, Spanned};
use record::Role;
use storefile::model::{Exchange, Extraction, Meaning, Operation, Purpose, Requests, Rule};
use storefile::{Claim, StoreFile};

use super::request::{self, Common, Values};
use super::response::{Reader, Response};
use super::rules::{self, PartError};
use crate::call::Call;
use crate::declared::answer::{Executed, LEADER, NodeReport};
use crate::wire::RpcStatus;

/// What the last response of an exchange means.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interpretation {
    /// The rule that matched, if one did.
    pub rule: Option<Location>,
    /// The answer, or an error from [`Claim::error`].
    pub result: Result<Answered, RpcStatus>,
}

/// A definite answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answered {
    /// The answer to an operation on a key, `ready` or `setup`.
    Executed(Executed),
    /// The answer to `status`.
    Report(NodeReport),
}

/// The exchange for a call, if the file has one.
pub(super) fn exchange_of(
    requests: &'static Requests,
    call: &Call,
) -> Option<(Operation, &'static Exchange)> {
    Some(match call {
        Call::Put { .. } => (Operation::Write, &requests.write),
        Call::Get { .. } => (Operation::Read, &requests.read),
        Call::Cas { expected: Some(_), .. } => (Operation::Cas, requests.cas.as_deref()?),
        Call::Cas { expected: None, .. } => (Operation::Create, requests.create.as_deref()?),
        Call::Delete { .. } => (Operation::Delete, requests.delete.as_deref()?),
        Call::Scan { .. } => return None,
    })
}

/// The value of a placeholder in the exchange for a call.
pub(super) fn value_in_call(call: &Call, name: &str) -> Option<String> {
    match (name, call) {
        ("key", Call::Put { key, .. } | Call::Get { key } | Call::Cas { key, .. } | Call::Delete { key }) => {
            Some(key.to_string())
        }
        ("value", Call::Put { value, .. } | Call::Cas { value, .. }) => Some(value.clone()),
        ("expected", Call::Cas { expected, .. }) => expected.clone(),
        _ => None,
    }
}

/// An operation that has not ended.
#[derive(Debug)]
pub(super) struct Conversation {
    file: &'static StoreFile,
    pub(super) purpose: Purpose,
    /// The current request.
    pub(super) exchange: &'static Exchange,
    kept: BTreeMap<&'static str, String>,
    /// Whether the answer depends on a body that may be truncated.
    pub(super) may_be_truncated: bool,
    /// A status from a body that may be truncated. It counts when the node responds once more, and so has not died while sending it.
    unconfirmed: Option<Interpretation>,
}

impl Conversation {
    pub(super) fn new(
        file: &'static StoreFile,
        purpose: Purpose,
        exchange: &'static Exchange,
    ) -> Conversation {
        Conversation {
            file,
            purpose,
            exchange,
            kept: BTreeMap::new(),
            may_be_truncated: false,
            unconfirmed: None,
        }
    }

    /// Appends the current HTTP request to the node at `host`. Returns the reader of its response.
    pub(super) fn write(
        &self,
        host: &str,
        authorization: Option<&str>,
        values: Values<'_>,
        out: &mut Vec<u8>,
    ) -> Result<Reader, String> {
        let headers = self.file.client.http.as_ref().map(|http| &http.headers);
        let common = Common { host, authorization, headers };
        let closes = request::write(self.exchange, common, &|name| self.value(name, values), out);
        let closes = closes
            .map_err(|error| format!("{}: {error}", self.file.cite(self.exchange.request.location())))?;
        Ok(Reader::new(request::method_and_path(self.exchange).0, closes))
    }

    /// Applies the rules to the response. `None` means that another request follows.
    pub(super) fn interpret(&mut self, response: &Response, values: Values<'_>) -> Option<Interpretation> {
        if let Some(confirmed) = self.unconfirmed.take() {
            return Some(confirmed);
        }
        let (rule, answered) = match self.matching_rule(response, values) {
            Ok(Some(rule)) => (rule, self.apply(rule, response, values)),
            Err((rule, error)) => (rule, Err(error)),
            Ok(None) => return self.without_rule(response),
        };
        let cited = || self.file.cite(rule.location());
        let result = match answered {
            Ok(Some(Answered::Executed(executed)))
                if (response.is_grpc() || matches!(executed, Executed::Done | Executed::Absent))
                    && self.purpose != Purpose::Start
                    && rules::overlooks_error(rule, self.owner(rule), response) =>
            {
                let missing = match response.message() {
                    Some(_) => "a `body` that names the field",
                    None => "a `status` and a `body`",
                };
                let advice =
                    format!("looks like an error; if it is none, give the rule at {} {missing}", cited());
                Err(RpcStatus::of_store(
                    Claim::NoRule.error(&format!("{:.120} ({advice})", response.words())),
                ))
            }
            Ok(Some(answered)) => Ok(answered),
            Ok(None) if *rule.is == Meaning::Next => return None,
            Ok(None) if *rule.is == Meaning::Fail => {
                let error = RpcStatus::of_store(Claim::Fail(&cited()).error(&response.words()));
                // During an election, no leader is named.
                let named = |at| rules::part(Some(at), response, &|name| self.value(name, values)).ok();
                Err(match rule.leader.as_deref().and_then(named) {
                    Some(leader) => error.with_field(LEADER, &leader),
                    None => error,
                })
            }
            Ok(None) => Err(RpcStatus::of_store(Claim::Unknown(&cited()).error(&response.words()))),
            Err(error) => {
                let words = format!("the rule cannot be applied: {error}; {}", response.words());
                Err(RpcStatus::of_store(Claim::Unknown(&cited()).error(&words)))
            }
        };
        // A role alone cannot cause a violation.
        let is_evidence = rule.term.is_some() || rule.index.is_some() || rule.digest.is_some();
        let interpretation = Interpretation { rule: rule.location(), result };
        if is_evidence && response.may_be_truncated && interpretation.result.is_ok() {
            self.unconfirmed = Some(interpretation);
            return None;
        }
        Some(interpretation)
    }

    pub(super) fn value(&self, name: &str, values: Values<'_>) -> Option<String> {
        match name.strip_prefix("kept.") {
            Some(name) => self.kept.get(name).cloned(),
            None => values(name),
        }
    }

    fn matching_rule(
        &mut self,
        response: &Response,
        values: Values<'_>,
    ) -> Result<Option<&'static Spanned<Rule>>, (&'static Spanned<Rule>, PartError)> {
        let client = self.file.client.requests().filter(|_| self.purpose != Purpose::Start);
        let shared = client.into_iter().flat_map(|client| &client.answers);
        let candidates = self.exchange.answers.iter().chain(shared).filter(|rule| {
            let leads_nowhere =
                *rule.is == Meaning::Next && rule.next.is_none() && self.exchange.next.is_none();
            self.purpose.admits(*rule.is) && !leads_nowhere && rules::has_status(rule, response)
        });
        // A server that dies between its headers and its body produces an empty body. So an empty body only counts if a rule asks for it.
        let may_lack_body = response.may_be_truncated && response.body.is_empty();
        let (mut depends_on_body, mut overlooking) = (false, None);
        for rule in candidates {
            let owner = self.owner(rule);
            let tests_body = rules::tests_body(rule, owner);
            if !rules::holds(rule, owner, response, &|name| self.value(name, values))
                .map_err(|error| (rule, error))?
            {
                depends_on_body |= tests_body;
                continue;
            }
            // A message that reports an error has the status `OK`, so the rule that names the error may come after the one for success.
            if response.message().is_some() && self.purpose != Purpose::Start {
                if matches!(*rule.is, Meaning::Ok | Meaning::Absent | Meaning::Mismatch)
                    && rules::overlooks_error(rule, owner, response)
                {
                    overlooking.get_or_insert(rule);
                    continue;
                }
                if overlooking.is_some() && !tests_body {
                    continue;
                }
            }
            let returns_body = self.returns_value(rule) && rules::has_value_in_body(rule);
            if may_lack_body && (returns_body || (depends_on_body && !tests_body)) {
                let cause = "the connection ended before any body, and there is no Content-Length";
                return Err((rule, PartError::Missing(cause.to_owned())));
            }
            // The body of a success is also searched for an error.
            let uses_body = depends_on_body || tests_body || returns_body || response.is_success();
            if uses_body && response.ends_within_json() {
                let cause = "the connection ended within the JSON, and there is no Content-Length";
                return Err((rule, PartError::Missing(cause.to_owned())));
            }
            self.may_be_truncated |= uses_body && response.may_be_truncated;
            return Ok(Some(rule));
        }
        Ok(overlooking)
    }

    /// The purpose of the request that has this rule; `None` for a shared one.
    fn owner(&self, rule: &Spanned<Rule>) -> Option<Purpose> {
        self.exchange.answers.iter().any(|own| std::ptr::eq(own, rule)).then_some(self.purpose)
    }

    fn returns_value(&self, rule: &Rule) -> bool {
        *rule.is == Meaning::Ok && self.purpose == Purpose::Operation(Operation::Read)
    }

    /// The answer that a matching rule gives, if it gives one. After `next`, the next exchange is the current one.
    fn apply(
        &mut self,
        rule: &'static Rule,
        response: &Response,
        values: Values<'_>,
    ) -> Result<Option<Answered>, PartError> {
        let part = |extraction: Option<&Extraction>| {
            rules::part(extraction, response, &|name| self.value(name, values))
        };
        let executed = match *rule.is {
            Meaning::Ok if self.returns_value(rule) => Executed::Value(part(rule.value.as_deref())?),
            Meaning::Ok => Executed::Done,
            Meaning::Absent => Executed::Absent,
            Meaning::Mismatch => Executed::Mismatch,
            Meaning::Fail | Meaning::Unknown => return Ok(None),
            Meaning::Leader | Meaning::Follower => return report(rule, &|at| part(Some(at))).map(Some),
            Meaning::Next => {
                let kept = rule.keep.iter().map(|(name, at)| Ok((name.as_str(), part(Some(at))?)));
                let kept: Vec<_> = kept.collect::<Result<_, PartError>>()?;
                self.kept.extend(kept);
                match &rule.next {
                    Some(branch) => self.exchange = &branch.value,
                    None => drop(self.advance()),
                }
                return Ok(None);
            }
        };
        Ok(Some(Answered::Executed(executed)))
    }

    /// Goes on to the next exchange. Returns whether there is one.
    fn advance(&mut self) -> bool {
        let next = self.exchange.next.as_deref();
        next.inspect(|next| self.exchange = &next.value).is_some()
    }

    fn without_rule(&mut self, response: &Response) -> Option<Interpretation> {
        let needs_no_rule = self.purpose == Purpose::Start && self.exchange.answers.is_empty();
        let result = if !needs_no_rule || !response.is_success() {
            Err(RpcStatus::of_store(Claim::NoRule.error(&response.words())))
        } else if self.advance() {
            return None;
        } else {
            Ok(Answered::Executed(Executed::Done))
        };
        Some(Interpretation { rule: None, result })
    }
}

fn report(
    rule: &Rule,
    part: &dyn Fn(&Extraction) -> Result<String, PartError>,
) -> Result<Answered, PartError> {
    let number = |at: &Extraction| {
        let text = part(at)?;
        let number = text.trim().parse();
        number.map_err(|_| PartError::Missing(format!("`{text}` is not a whole number")))
    };
    Ok(Answered::Report(NodeReport {
        role: Some(if *rule.is == Meaning::Leader { Role::Leader } else { Role::Follower }),
        term: rule.term.as_deref().map(number).transpose()?,
        index: rule.index.as_deref().map(number).transpose()?,
        digest: rule.digest.as_deref().map(part).transpose()?,
    }))
}
