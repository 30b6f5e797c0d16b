//! The findings about answers. Each shows its attempts, quotes the rule, and says what to change for this kind of client.

use std::time::Duration;

use stores::call::Call;

use super::attempt::{Attempt, Classification};
use super::caller::Caller;
use super::finding::Finding;
use super::session::most_informative_error;

/// Advice for a finding that a bug of the store would explain as well.
const OR_THE_STORE: &str = "if the client is right, the store does this wrong without any fault";

pub(super) const ANSWER_EACH_REQUEST: &str = "answer each request with one line of JSON within `timeout_ms`, and flush it;\n\
                                              catch errors and answer `unknown`; print everything else to standard error";

/// A finding that shows these attempts, and quotes the rule of `blamed`.
pub(super) fn showing(caller: &Caller, what: String, attempts: &[&Attempt], blamed: &Attempt) -> Finding {
    let rows = attempts.iter().flat_map(|attempt| attempt.rows());
    Finding::new(what).rows(rows).at(caller.file, blamed.location)
}

pub(super) fn broken_client(caller: &Caller, attempt: &Attempt) -> Finding {
    let what = format!("the client program broke during a {}", attempt.operation());
    showing(caller, what, &[attempt], attempt).advice(ANSWER_EACH_REQUEST)
}

/// No write was acknowledged. `errors` has the last attempt at each node.
pub(super) fn no_write(caller: &Caller, errors: &[Attempt], limit: Duration) -> Finding {
    let shown = most_informative_error(errors);
    let others = errors.iter().filter(|error| error.node != shown.node);
    let others = others.map(|error| {
        let (meaning, words) = error.classification.error().unwrap_or_default();
        (format!("write at {}", error.name), format!("{meaning}: {words}"))
    });
    Finding::new(format!("no node has acknowledged a write within {limit:?}"))
        .rows(shown.rows())
        .rows(others)
        .at(caller.file, shown.location)
        .advice(match shown.classification {
            Classification::NoRule(_) => "if this response means success, add a rule with `is: ok`; if it rejects the request, correct that",
            _ => "if the request is right, the nodes have formed no cluster: see their logs, and check the addresses of the peers and `setup`",
        })
}

/// An operation gets nothing but errors, although the cluster takes writes.
pub(super) fn unanswered(caller: &Caller, attempt: &Attempt) -> Finding {
    let operation = attempt.operation();
    let what = format!("the cluster takes writes, but this {operation} gets no answer");
    let meanings = match attempt.call {
        Call::Get { .. } => "`ok` or `absent`",
        Call::Cas { .. } => "`ok` or `mismatch`",
        _ => "`ok`",
    };
    let mut finding = showing(caller, what, &[attempt], attempt);
    if attempt.is_denied() && caller.file.shards.is_none() {
        finding = finding.advice("if the key belongs to another node, add `shards: {}` to the file");
    }
    finding.advice(caller.advice(
        &format!(
            "correct the request, or add a rule to `{operation}` that takes this response as {meanings}"
        ),
        &format!("make the program handle this `{operation}`, or take it out of `client.operations`"),
    ))
}

pub(super) fn value_from_nowhere(caller: &Caller, read: &Attempt) -> Finding {
    let what = format!("{} returns a value for a key that was never written", read.name);
    showing(caller, what, &[read], read).advice(caller.advice(
        "put a rule for this response before the one with `is: ok`: `is: absent` if it means that the key has no value,\n\
         and `is: unknown` if it is an error",
        "answer with `\"value\": null` if the key has no value, and with `unknown` after an error",
    ))
}

/// A read returns what was never written to its key.
pub(super) fn other_value(caller: &Caller, change: &Attempt, read: &Attempt) -> Finding {
    let what = format!("{} returns another value than the one that was written", read.name);
    let (written, found) = (change.written().unwrap_or_default(), read.found().flatten());
    let advice = match found {
        None => caller.advice(
            "the key had a value, so this response is an error: put a rule with `is: unknown` before the one with `is: absent`",
            "the key had a value: answer `unknown` after an error, and `null` only if the store says that there is no value",
        ),
        Some(found) if found.trim() == written => caller.advice(
            "the response has a newline or blanks around the value: cut them off with `value: { match: '(.*)' }`",
            "cut off the newline or the blanks around the value",
        ),
        Some(found) if !written.is_empty() && found.contains(written) => caller.advice(
            "the value is only a part of the response: select it with `value: { json: /POINTER }` or `value: { match: '…(.*)…' }`",
            "answer with the value alone, as a JSON string",
        ),
        Some(found) if !found.is_empty() && written.starts_with(found) => {
            "the value is cut short: check the width of its column, its quoting, and how it is taken from the response".to_owned()
        }
        Some(_) => caller.advice(
            "if this is an error, put a rule with `is: unknown` before this one; if it is the value in another form,\n\
             use `value: { json: …, decode: … }`, or an encoding in the request, such as `{value.url}` or `{value.base64}`",
            "answer `unknown` after an error, and pass values through unchanged: use parameters instead of quoting, and decode bytes as UTF-8",
        ),
    };
    showing(caller, what, &[change, read], read).advice(advice)
}

pub(super) fn no_effect(caller: &Caller, change: &Attempt, read: &Attempt, limit: Duration) -> Finding {
    let (operation, name) = (change.operation(), &change.name);
    let what = format!("a {operation} at {name} was taken as ok, but no node shows it after {limit:?}");
    let advice = caller.advice(
        "if its response is an error, narrow the rule with `is: ok`, for example with `body:`;\n\
         if the response to the read has the value, correct the rules of `read`",
        "answer `ok` only if the store has acknowledged the operation, and commit it; check that `read` uses the same key",
    );
    showing(caller, what, &[change, read], change).advice(format!("{advice};\n{OR_THE_STORE}"))
}

pub(super) fn not_replicated(caller: &Caller, change: &Attempt, read: &Attempt, limit: Duration) -> Finding {
    let (operation, name) = (change.operation(), &change.name);
    let what = format!(
        "{} does not show a {operation} at {name} after {limit:?}, although another node does",
        read.name
    );
    showing(caller, what, &[change, read], read).advice(
        "if the response to the read is an error, it must not be taken as an answer; otherwise the nodes are not one cluster:\n\
         see their logs, and check the addresses of the peers, `node.join` and `setup`",
    )
}

pub(super) fn false_mismatch(caller: &Caller, swap: &Attempt) -> Finding {
    let what = match swap.call {
        Call::Cas { expected: None, .. } => "a create was taken as a mismatch, although the key had no value",
        _ => "a cas was taken as a mismatch, although the key held what it expected",
    };
    let advice = caller.advice(
        "if the response means success or an error, correct the rules; otherwise check how the request passes the expected value",
        "check how the program compares with `expected`, and answer `mismatch` only if the store says so",
    );
    showing(caller, what.to_owned(), &[swap], swap).advice(format!("{advice};\n{OR_THE_STORE}"))
}

/// A swap was taken as ok, although its condition was false. The key was as `write` left it, or absent.
pub(super) fn blind_swap(caller: &Caller, write: Option<&Attempt>, swap: &Attempt) -> Finding {
    let held = match write {
        Some(_) => "held another value",
        None => "had no value",
    };
    let what = format!("a {} was taken as ok, although the key {held}", swap.operation());
    let advice = caller.advice(
        "if the response says that nothing was changed, put a rule with `is: mismatch` first; otherwise the request lacks its condition",
        "make the store compare with `expected` in the same operation, and answer `mismatch` if it has changed nothing",
    );
    let attempts: Vec<&Attempt> = write.into_iter().chain([swap]).collect();
    showing(caller, what, &attempts, swap).advice(format!("{advice};\n{OR_THE_STORE}"))
}

/// A change was applied, although the client has denied it.
pub(super) fn denied_but_applied(caller: &Caller, change: &Attempt, read: &Attempt) -> Finding {
    let operation = change.operation();
    let (meaning, advice) = if change.is_mismatch() {
        let advice = caller.advice(
            "narrow the rule with `is: mismatch` to the response that says that nothing was changed",
            "turn off the retries of the client library: a second try finds the value of the first; answer `unknown` after an error",
        );
        ("a mismatch", advice)
    } else {
        let advice = caller.advice(
            "take this response as `unknown`: remove the rule, or narrow it to errors after which the store never applies a write",
            "answer `unknown` for this error, as for every timeout and lost connection; `fail` means that the write is never applied",
        );
        ("`fail`", advice)
    };
    let what = format!("a {operation} was taken as {meaning}, and yet it was applied");
    showing(caller, what, &[change, read], change).advice(format!(
        "{advice};\nif the manual of the store guarantees that this response changes nothing, this is a bug of the store"
    ))
}
