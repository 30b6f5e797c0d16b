//! The check `exactly_once` by values and real time: all responses to a write in a session are equal and true, and a session exists
//! from its opening to its closing.

use std::collections::{HashMap, HashSet};

use record::answers::{SessionAnswer, SessionReply};
use record::{Nanos, StampReply, StampedAnswer, Witness};

use super::finding::{node_at, witness};
use super::sources::Sources;
use super::timeline::Timeline;
use crate::history::History;
use crate::witness::display_value;

/// Checks that all responses to each write are equal, and returns how many were not the first.
pub(super) fn agree(history: &History, sources: &Sources<'_>) -> Result<usize, Box<Witness>> {
    let describe = |reply| match reply {
        StampReply::Done(index) => format!("was entry {index}"),
        StampReply::Mismatch(index) => format!("found another value, of entry {index}"),
        StampReply::Expired => "had an expired session".to_owned(),
    };
    let mut first: HashMap<(u64, u64), &StampedAnswer> = HashMap::new();
    let (mut evicted, mut retries) = (HashSet::new(), 0);
    for answer in &sources.stamped {
        let by = || node_at(&answer.node, answer.time);
        if answer.reply != StampReply::Expired && evicted.contains(&answer.session) {
            let sentence =
                format!("{} accepted a write in session {}, which had expired", by(), answer.session);
            return Err(witness(history, &answer.key, sentence, &[]));
        }
        if answer.reply == StampReply::Expired {
            if may_be_evicted(sources, answer.session, &answer.key, answer.time) {
                evicted.insert(answer.session);
                continue;
            }
            let sentence = format!("{} had expired session {}, which was in use", by(), answer.session);
            return Err(witness(history, &answer.key, sentence, &[]));
        }
        retries += usize::from(first.contains_key(&(answer.session, answer.sequence)));
        let before = first.entry((answer.session, answer.sequence)).or_insert(answer);
        if before.reply != answer.reply {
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
    Ok(retries)
}

/// Whether the session of the client with this `key` may have been the least recently used one of a full store by `time`.
fn may_be_evicted(sources: &Sources<'_>, session: u64, key: &str, time: Nanos) -> bool {
    let Some(sessions_max) = sources.sessions_max else {
        return false;
    };
    let opened = sources.sessions.iter().filter(|answer| answer.says == SessionReply::Opened);
    let used = sources.stamped.iter().filter(|answer| answer.reply != StampReply::Expired);
    let mut uses = Vec::from_iter(opened.map(|answer| (answer.time, answer.session, answer.key.as_str())));
    uses.extend(used.map(|answer| (answer.time, answer.session, answer.key.as_str())));
    uses.retain(|(at, ..)| *at <= time);
    uses.sort_unstable();
    // A client makes one request at a time, so the last use was requested after the response before it.
    let mut own =
        uses.iter().rev().filter(|(.., client)| *client == key).skip_while(|(_, used, _)| *used != session);
    let since = own.nth(1).map_or(0, |(at, ..)| *at);
    let later = uses.iter().filter(|(at, used, _)| *at >= since && *used != session);
    let others = HashSet::<u64>::from_iter(later.map(|(_, used, _)| *used));
    let in_doubt = sources
        .sessions
        .iter()
        .filter(|answer| answer.says == SessionReply::MaybeOpened && answer.time <= time);
    // Each client may also have used its session, or opened one, without a response.
    let clients = HashSet::<&str>::from_iter(uses.iter().map(|(.., client)| *client));
    (others.len() + in_doubt.count() + 2 * clients.len()) as u64 >= sessions_max
}

/// The first response that contradicts an earlier one, or the history.
pub(super) fn untrue_answer(timeline: &Timeline<'_>, sources: &Sources<'_>) -> Option<Box<Witness>> {
    let mut opened = HashSet::new();
    let mut first: HashMap<(u64, u64), &SessionAnswer> = HashMap::new();
    sources.sessions.iter().find_map(|answer| {
        let session = answer.session;
        let wrong = match answer.says {
            SessionReply::Opened if opened.insert(session) => return None,
            SessionReply::Opened => format!("opened session {session}, whose id had been given out before"),
            SessionReply::MaybeOpened | SessionReply::Closed { existed: true } => return None,
            SessionReply::Closed { existed: false } if may_be_evicted(sources, session, &answer.key, answer.time) => return None,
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
        SessionReply::Mismatch { current: Some(value), .. } => display_value(Some(value)),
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
