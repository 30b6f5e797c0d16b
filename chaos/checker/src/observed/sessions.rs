//! The check `exactly_once` by values and real time: all responses to a write in a session are equal and true, and a session exists
//! from its opening to its closing.

use std::collections::{HashMap, HashSet};

use record::answers::{SessionAnswer, SessionReply};
use record::{StampReply, StampedAnswer, Witness};

use super::Indexes;
use super::finding::{node_at, witness};
use super::timeline::Timeline;
use crate::history::History;
use crate::witness::display_value;

/// Checks that all responses to each write are equal, and returns how many were not the first.
pub(super) fn agree(
    history: &History,
    answers: &[&StampedAnswer],
    indexes: Indexes,
) -> Result<usize, Box<Witness>> {
    let describe = |reply| match (reply, indexes == Indexes::Unused) {
        (StampReply::Done(_), true) => "was executed".to_owned(),
        (StampReply::Done(index), false) => format!("was entry {index}"),
        (StampReply::Mismatch(_), true) => "found another value".to_owned(),
        (StampReply::Mismatch(index), false) => format!("found another value, of entry {index}"),
        (StampReply::Expired, _) => "had an expired session".to_owned(),
    };
    let mut first: HashMap<(u64, u64), &StampedAnswer> = HashMap::new();
    for answer in answers {
        let by = || node_at(&answer.node, answer.time);
        if answer.reply == StampReply::Expired {
            let sentence = format!(
                "{} had expired session {}, which was in use",
                by(),
                answer.session
            );
            return Err(witness(history, &answer.key, sentence, &[]));
        }
        let before = first.entry((answer.session, answer.sequence)).or_insert(answer);
        if before.reply != answer.reply && describe(before.reply) != describe(answer.reply) {
            let sentence = format!(
                "write {} of session {} {} by {}, and {} by {}",
                answer.sequence,
                answer.session,
                describe(before.reply),
                node_at(&before.node, before.time),
                describe(answer.reply),
                by(),
            );
            return Err(witness(history, &answer.key, sentence, &[]));
        }
    }
    Ok(answers.len() - first.len())
}

/// The first response that contradicts an earlier one, or the history.
pub(super) fn untrue_answer(timeline: &Timeline<'_>, answers: &[&SessionAnswer]) -> Option<Box<Witness>> {
    let mut opened = HashSet::new();
    let mut first: HashMap<(u64, u64), &SessionAnswer> = HashMap::new();
    answers.iter().find_map(|answer| {
        let session = answer.session;
        let wrong = match answer.says {
            SessionReply::Opened if opened.insert(session) => return None,
            SessionReply::Opened => format!("opened session {session}, whose id had been given out before"),
            SessionReply::Closed { existed: true } => return None,
            SessionReply::Closed { existed: false } => format!("did not know session {session}, which was in use"),
            SessionReply::AcceptedAfterClose => format!("accepted a write in session {session}, which was closed"),
            SessionReply::Deleted { sequence, .. } | SessionReply::Mismatch { sequence, .. } => {
                let Some(before) = first.insert((session, sequence), answer) else {
                    return untrue_delete(timeline, answer);
                };
                if before.says == answer.says {
                    return None;
                }
                format!(
                    "answered that write {sequence} of session {session} found {}, but {} had answered that it found {}",
                    found(answer),
                    node_at(&before.node, before.time),
                    found(before)
                )
            }
        };
        let sentence = format!("{} {wrong}", node_at(&answer.node, answer.time));
        Some(witness(timeline.history, &answer.key, sentence, &[]))
    })
}

/// What a delete or a compare-and-swap has found.
fn found(answer: &SessionAnswer) -> String {
    match &answer.says {
        SessionReply::Deleted { existed: true, .. } => "a value".to_owned(),
        SessionReply::Mismatch {
            current: Some(value), ..
        } => display_value(Some(value)),
        _ => "no value".to_owned(),
    }
}

/// A delete says whether its key had a value.
fn untrue_delete(timeline: &Timeline<'_>, answer: &SessionAnswer) -> Option<Box<Witness>> {
    let SessionReply::Deleted { begun, existed, .. } = answer.says else {
        return None;
    };
    let key = timeline.key_number(&answer.key)?;
    let deletes = timeline.deletes(key);
    let own = deletes.get(deletes.partition_point(|delete| delete.from < begun))?;
    let period = (own.from, answer.time);
    let (but, proof) = if existed {
        if timeline.may_have_value(key, period) {
            return None;
        }
        ("every value of the key was gone by then".to_owned(), None)
    } else {
        let proof = timeline.may_be_absent(key, period, Some(own.operation)).err()?;
        let but = format!("{}, and was not deleted since", timeline.describe(proof));
        (but, Some(proof.operation))
    };
    let by = node_at(&answer.node, answer.time);
    let sentence = format!("{by} answered that a delete found {}, but {but}", found(answer));
    let operations: Vec<u32> = proof.into_iter().chain([own.operation]).collect();
    Some(witness(timeline.history, &answer.key, sentence, &operations))
}
