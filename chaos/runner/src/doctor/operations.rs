//! Step 3: without any fault, and with one client, every operation gives the right answer.

use std::sync::Arc;
use std::time::Duration;

use storefile::model::Operation;
use stores::call::Call;
use stores::outcome::Answer;
use tokio::time::sleep;

use super::attempt::{Attempt, Classification, name_of};
use super::finding::Finding;
use super::session::{Session, most_informative_error};
use super::{ProgressSink, wrong};

/// How often a trial begins anew, on another key, after an error. Some stores have errors without faults.
const TRIES: usize = 6;
/// How often a node is asked if the outcome is unknown.
const NODE_TRIES: usize = 3;
/// The pause after a trial in which no node has answered, as during an election.
const ELECTION_PAUSE: Duration = Duration::from_secs(1);
/// Values that break a request that is put together without quoting.
const AWKWARD_VALUES: [&str; 3] =
    ["two words & a=b+c%20/?#", r#"it's "quoted" \n {key} $HOME"#, "größer 水 🌊"];

/// A few operations on a new key, whose answers are known.
#[derive(Debug, Clone, Copy)]
enum Trial {
    Absent,
    Overwrite,
    Swap,
    SwapOfAbsent,
    Create,
    Delete,
    Value(&'static str),
}

/// Why a trial did not complete.
enum TrialError {
    /// An operation had an error, which is inconclusive.
    Error(Box<Attempt>),
    Wrong(Finding),
}

impl From<Finding> for TrialError {
    fn from(finding: Finding) -> TrialError {
        TrialError::Wrong(finding)
    }
}

/// Checks all that a load relies on.
pub(super) async fn check(session: &mut Session, tell: &ProgressSink) -> Result<(), Finding> {
    require(session, Trial::Absent).await?;
    let readers = if session.has_shards() {
        "the nodes of its shard".to_owned()
    } else {
        session.caller.names(&session.readers)
    };
    tell.passed(format!("a key that was never written is absent; reads are answered by {readers}"));
    write_at_each_node(session, tell).await?;
    require(session, Trial::Overwrite).await?;
    let offered = session.caller.file.operations();
    let optional = [
        (Operation::Cas, Trial::Swap, "cas replaces the expected value, and is a mismatch with another one"),
        (Operation::Create, Trial::Create, "create sets an absent key, and is a mismatch the second time"),
        (Operation::Delete, Trial::Delete, "delete makes a key absent"),
    ];
    for (operation, trial, what) in optional {
        if offered.contains(&operation) {
            require(session, trial).await?;
            tell.passed(what);
        } else {
            tell.skipped(format!("the client has no `{}`; runs leave it out", name_of(operation)));
        }
    }
    if offered.contains(&Operation::Cas)
        && let Some(error) = repeat(session, Trial::SwapOfAbsent).await?
    {
        let what = "a cas of an absent key is an error".to_owned();
        tell.warning(
            wrong::showing(&session.caller, what, &[&error], &error).advice("take it as `mismatch`"),
        );
    }
    // A node that shows this write has applied the earlier ones too.
    session.write_visibly().await?;
    for change in std::mem::take(&mut session.denied) {
        let read = session.look_for(&change).await?;
        if read.found() == Some(change.written()) {
            return Err(wrong::denied_but_applied(&session.caller, &change, &read));
        }
    }
    Ok(())
}

/// Checks values that no load writes. A store may refuse them, but they must not come back changed.
pub(super) async fn check_awkward_values(session: &mut Session, tell: &ProgressSink) -> Result<(), Finding> {
    for value in AWKWARD_VALUES {
        if let Some(error) = repeat(session, Trial::Value(value)).await? {
            let what = "a value with blanks, quotes or non-ASCII characters is an error".to_owned();
            let finding = wrong::showing(&session.caller, what, &[&error], &error);
            tell.warning(
                finding.advice("check how the value is quoted or encoded; runs write no such values"),
            );
            return Ok(());
        }
    }
    tell.passed("values with blanks, quotes and non-ASCII characters come back unchanged");
    Ok(())
}

/// Writes at every node, because an error that is taken for success often comes only from followers.
async fn write_at_each_node(session: &mut Session, tell: &ProgressSink) -> Result<(), Finding> {
    let (writers, errors) = ask_each_node(session, Operation::Write).await?;
    if !writers.is_empty() {
        let writers = session.caller.names(&writers);
        tell.passed(format!("a write is read back unchanged; writes are taken by {writers}"));
    }
    tell_errors(session, errors, tell);
    Ok(())
}

/// Tries the operations other than `write` at every node. The trials need only one node that answers, but a run asks them all.
pub(super) async fn check_each_node(session: &mut Session, tell: &ProgressSink) -> Result<(), Finding> {
    let offered = session.caller.file.operations();
    for operation in [Operation::Read, Operation::Cas, Operation::Create, Operation::Delete] {
        if offered.contains(&operation) {
            let (_, errors) = ask_each_node(session, operation).await?;
            tell_errors(session, errors, tell);
        }
    }
    Ok(())
}

/// Returns the nodes that answer an operation, and the last error of each other one.
async fn ask_each_node(
    session: &mut Session,
    operation: Operation,
) -> Result<(Vec<usize>, Vec<Attempt>), Finding> {
    let (mut answering, mut errors) = (Vec::new(), Vec::new());
    for node in session.caller.nodes() {
        for tries in 1.. {
            let attempt = ask(session, node, operation).await?;
            let is_answered =
                if operation == Operation::Write { attempt.is_acknowledged() } else { attempt.is_answered() };
            if is_answered {
                answering.push(node);
                break;
            }
            let is_unknown =
                matches!(attempt.classification, Classification::Unknown(_) | Classification::NoRule(_));
            if !is_unknown || tries >= NODE_TRIES {
                errors.push(attempt);
                break;
            }
        }
    }
    Ok((answering, errors))
}

/// Sends an operation to a node, on a new key that holds what the operation needs.
async fn ask(session: &mut Session, node: usize, operation: Operation) -> Result<Attempt, Finding> {
    if operation == Operation::Write {
        let write = session.write_at(node).await?;
        if write.is_acknowledged() {
            session.await_effect(&write, &[None]).await?;
        }
        return Ok(write);
    }
    let (key, expected) = if operation == Operation::Create {
        (session.new_key(), None)
    } else {
        let write = session.write_visibly().await?;
        (Arc::clone(write.key()), write.written().map(str::to_owned))
    };
    let call = match operation {
        Operation::Read => {
            let read = session.read(node, &key).await?;
            if !read.is_answered() {
                return Ok(read);
            }
            // An absent key has another response.
            Call::Get { key: session.new_key() }
        }
        Operation::Delete => Call::Delete { key },
        _ => Call::Cas { value: session.new_value(&key), key, expected },
    };
    session.send(node, call).await
}

/// Says which nodes refuse an operation, and warns of its other errors, once for each rule.
fn tell_errors(session: &Session, errors: Vec<Attempt>, tell: &ProgressSink) {
    let (refusals, mut others): (Vec<Attempt>, Vec<Attempt>) =
        errors.into_iter().partition(Attempt::is_denied);
    if let Some(refusal) = refusals.first() {
        let nodes: Vec<usize> = refusals.iter().map(|refusal| refusal.node).collect();
        let nodes = session.caller.names(&nodes);
        let operations = plural(refusal.operation());
        tell.passed(format!("{operations} are refused by {nodes} ({})", refusal.classification.describe()));
    }
    others.dedup_by_key(|error| error.location);
    for error in &others {
        let operation = error.operation();
        let what = format!("{} neither takes nor refuses a {operation}", error.name);
        let mut finding = wrong::showing(&session.caller, what, &[error], error).advice(format!(
            "if the store never executes a {operation} after this response, take it as `fail`: clients then try the next node.\n\
             Otherwise, runs have many {} with an unknown outcome",
            plural(operation)
        ));
        if session.caller.file.client.requests().is_some_and(|requests| !requests.answers.is_empty()) {
            finding = finding.advice(format!(
                "the first rule that matches counts, and those of `{operation}` come before the shared ones"
            ));
        }
        tell.warning(finding);
    }
}

fn plural(operation: &str) -> String {
    if operation == "cas" { "swaps".to_owned() } else { format!("{operation}s") }
}

async fn require(session: &mut Session, trial: Trial) -> Result<(), Finding> {
    match repeat(session, trial).await? {
        Some(error) => Err(wrong::unanswered(&session.caller, &error)),
        None => Ok(()),
    }
}

/// Repeats a trial until it completes. If it never does, returns one of the errors.
async fn repeat(session: &mut Session, trial: Trial) -> Result<Option<Attempt>, Finding> {
    let mut errors = Vec::new();
    while errors.len() < TRIES {
        match try_once(session, trial).await {
            Ok(()) => return Ok(None),
            Err(TrialError::Wrong(finding)) => return Err(finding),
            Err(TrialError::Error(error)) => errors.push(*error),
        }
    }
    Ok(Some(most_informative_error(&errors).clone()))
}

async fn try_once(session: &mut Session, trial: Trial) -> Result<(), TrialError> {
    // This also finds a node that takes changes now.
    let write = session.write().await?;
    match trial {
        Trial::Absent => absent(session).await,
        Trial::Overwrite => {
            let value = session.new_value(write.key());
            overwrite(session, &write, value).await
        }
        Trial::Value(value) => overwrite(session, &write, value.to_owned()).await,
        Trial::Swap => {
            session.await_effect(&write, &[None]).await?;
            let swapped = swap(session, write.key(), write.written()).await?;
            confirm_swap(session, &swapped, write.written()).await?;
            let again = swap(session, write.key(), write.written()).await?;
            confirm_mismatch(session, Some(&swapped), &again)
        }
        Trial::SwapOfAbsent => {
            let key = session.new_key();
            let swapped = swap(session, &key, write.written()).await?;
            confirm_mismatch(session, None, &swapped)
        }
        Trial::Create => {
            let key = session.new_key();
            let created = swap(session, &key, None).await?;
            confirm_swap(session, &created, None).await?;
            let again = swap(session, &key, None).await?;
            confirm_mismatch(session, Some(&created), &again)
        }
        Trial::Delete => {
            session.await_effect(&write, &[None]).await?;
            let key = Arc::clone(write.key());
            let deletion = change(session, Call::Delete { key }).await?;
            Ok(session.await_effect(&deletion, &[write.written()]).await?)
        }
    }
}

async fn absent(session: &mut Session) -> Result<(), TrialError> {
    let key = session.new_key();
    let (mut readers, mut errors) = (Vec::new(), Vec::new());
    for node in session.caller.nodes() {
        let read = session.read(node, &key).await?;
        match read.found() {
            Some(None) => readers.push(node),
            Some(Some(_)) => return Err(wrong::value_from_nowhere(&session.caller, &read).into()),
            None => errors.push(read),
        }
    }
    if readers.is_empty() {
        sleep(ELECTION_PAUSE).await;
        let at_writer = errors.swap_remove(session.writer);
        return Err(TrialError::Error(Box::new(at_writer)));
    }
    if !session.has_shards() {
        session.readers = readers;
    }
    Ok(())
}

async fn overwrite(session: &mut Session, write: &Attempt, value: String) -> Result<(), TrialError> {
    session.await_effect(write, &[None]).await?;
    let key = Arc::clone(write.key());
    let second = change(session, Call::Put { key, value }).await?;
    Ok(session.await_effect(&second, &[None, write.written()]).await?)
}

async fn swap(session: &mut Session, key: &Arc<str>, expected: Option<&str>) -> Result<Attempt, TrialError> {
    let call = Call::Cas {
        key: Arc::clone(key),
        expected: expected.map(str::to_owned),
        value: session.new_value(key),
    };
    change(session, call).await
}

async fn confirm_swap(session: &mut Session, swap: &Attempt, before: Option<&str>) -> Result<(), TrialError> {
    if swap.is_mismatch() {
        return Err(wrong::false_mismatch(&session.caller, swap).into());
    }
    Ok(session.await_effect(swap, &[None, before]).await?)
}

/// Checks that the swap was a mismatch. `check` verifies at the end that no denied write has changed anything.
fn confirm_mismatch(session: &Session, write: Option<&Attempt>, swap: &Attempt) -> Result<(), TrialError> {
    match swap.classification {
        Classification::Answer(Answer::Mismatch { .. }) => Ok(()),
        _ => Err(wrong::blind_swap(&session.caller, write, swap).into()),
    }
}

/// Sends a change to the node that took the last one.
async fn change(session: &mut Session, call: Call) -> Result<Attempt, TrialError> {
    let attempt = session.send_change(call).await?;
    if attempt.is_answered() { Ok(attempt) } else { Err(TrialError::Error(Box::new(attempt))) }
}
