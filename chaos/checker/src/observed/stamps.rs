//! The check `exactly_once`: a write in a session takes effect once, and all responses to it are equal.

use std::collections::HashMap;

use record::format::count;
use record::{Check, CheckName, CheckStatus, Observation, StampReply, StampedAnswer, Witness};

use super::known::KnownChanges;
use super::{node_at, to_check};
use crate::witness::display_value;

/// The result of the check `exactly_once`; `None` if there was no write in a session and no write took effect twice.
pub(super) fn check(known: &KnownChanges<'_>, observations: &[Observation]) -> Option<Check> {
    let answers: Vec<&StampedAnswer> = observations
        .iter()
        .filter_map(|observation| match observation {
            Observation::Stamped(answer) => Some(answer),
            _ => None,
        })
        .collect();
    if let Some(witness) = duplicates(known) {
        return Some(to_check(CheckName::ExactlyOnce, Err(witness)));
    }
    if answers.is_empty() {
        return None;
    }
    let retries = match agree(known, &answers) {
        Err(witness) => return Some(to_check(CheckName::ExactlyOnce, Err(witness))),
        Ok(0) => {
            let detail = "no write got more than one response";
            return Some(CheckName::ExactlyOnce.check(CheckStatus::Inconclusive, detail.to_owned()));
        }
        Ok(retries) => retries,
    };
    let detail = format!(
        "{} to retried writes, all equal to the first one; no write took effect twice",
        count(retries, "response")
    );
    Some(to_check(CheckName::ExactlyOnce, Ok(detail)))
}

/// A value that watches or scans show at two indexes, although only one operation wrote it.
fn duplicates(known: &KnownChanges<'_>) -> Option<Box<Witness>> {
    let (number, first, second) = *known.duplicates.first()?;
    let (began, _) = known.history.both_ends(number as usize);
    let value = match &began.value {
        record::Value::One(text) | record::Value::Pair(_, Some(text)) => Some(text.as_str()),
        _ => None,
    };
    let sentence = format!(
        "the write of {} took effect twice: as entry {first} and as entry {second}",
        display_value(value)
    );
    Some(known.witness(&began.key, sentence, &[number]))
}

/// Checks that all responses to each write are equal, and returns how many were not the first.
fn agree(known: &KnownChanges<'_>, answers: &[&StampedAnswer]) -> Result<usize, Box<Witness>> {
    let mut first: HashMap<(u64, u64), &StampedAnswer> = HashMap::new();
    let mut retries = 0;
    for answer in answers {
        if answer.reply == StampReply::Expired {
            let sentence = format!(
                "{} had expired session {}, which was in use",
                node_at(&answer.node, answer.time),
                answer.session
            );
            return Err(known.witness(&answer.key, sentence, &[]));
        }
        let before = first.entry((answer.session, answer.sequence)).or_insert(answer);
        if std::ptr::eq(*before, *answer) {
            continue;
        }
        if before.reply != answer.reply {
            let sentence = format!(
                "write {} of session {} {} by {}, and {} by {}",
                answer.sequence,
                answer.session,
                describe(before.reply),
                node_at(&before.node, before.time),
                describe(answer.reply),
                node_at(&answer.node, answer.time),
            );
            return Err(known.witness(&answer.key, sentence, &[]));
        }
        retries += 1;
    }
    Ok(retries)
}

fn describe(reply: StampReply) -> String {
    match reply {
        StampReply::Done(index) => format!("was entry {index}"),
        StampReply::Mismatch(index) => format!("found another value, of entry {index}"),
        StampReply::Expired => "had an expired session".into(),
    }
}
