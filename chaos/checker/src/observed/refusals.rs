//! Errors make claims too: about the request, which was valid, and about what the client has done before.

use record::answers::{Cause, Refusal, Refused};
use record::format::count;
use record::{CheckName, Witness};

use super::finding::{node_at, witness};
use super::scans::key_or_all;
use crate::history::History;

/// The first error with an untrue claim, of those that belong to a check.
pub(super) fn untrue(history: &History, refusals: &[&Refusal], check: CheckName) -> Option<Box<Witness>> {
    refusals.iter().find_map(|refusal| {
        let (name, request) = subject(refusal);
        let why = why_untrue(refusal).filter(|_| name == check)?;
        let sentence = format!("{} refused {request} {why}", node_at(&refusal.node, refusal.time));
        Some(witness(history, key_or_all(&refusal.key), sentence, &[]))
    })
}

/// What the detail of a check says about its errors that claim nothing: a request that always fails would pass unnoticed otherwise.
pub(super) fn unjudged(refusals: &[&Refusal], check: &str) -> Option<String> {
    let is_meant =
        |refusal: &&&Refusal| refusal.cause == Cause::Other && subject(refusal).0.as_str() == check;
    let first = refusals.iter().find(is_meant)?;
    let errors = count(refusals.iter().filter(is_meant).count(), "error");
    Some(format!("; not judged: {errors}, first {:?}", first.message))
}

/// The check that an error belongs to, and the words for its request.
fn subject(refusal: &Refusal) -> (CheckName, &'static str) {
    match refusal.request {
        Refused::Watch { .. } => (CheckName::Watches, "a watch"),
        Refused::Scan => (CheckName::Scans, "a scan"),
        Refused::Write { .. } | Refused::Session => (CheckName::ExactlyOnce, "a request in a session"),
    }
}

fn why_untrue(refusal: &Refusal) -> Option<String> {
    Some(match (refusal.cause, refusal.request) {
        (Cause::Invalid, _) => {
            format!("as invalid, although it is within the limits of the API: {:?}", refusal.message)
        }
        (Cause::Compacted(first), Refused::Watch { start_index }) if first <= start_index => {
            format!(
                "whose next index was {start_index} as compacted, and named {first} as the first index that it has"
            )
        }
        (Cause::ReplyForgotten, Refused::Write { sequence, acknowledged }) if sequence > acknowledged => {
            format!(
                "because it had forgotten the reply to write {sequence}, although the client had only acknowledged those up to {acknowledged}"
            )
        }
        (Cause::StampReused, Refused::Write { sequence, .. }) => {
            format!("as if another command had had the sequence number {sequence}: {:?}", refusal.message)
        }
        _ => return None,
    })
}
