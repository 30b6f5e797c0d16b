//! Step 7: finds writes that are reported as failed but were applied.
//!
//! A leader that can send but not receive replicates writes, and never learns that they were committed. Whatever it answers then, they
//! are applied. Each write has a key of its own, so a read afterwards shows what became of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use record::format::{aligned, count};
use scenario::syntax::Shape;
use storefile::model::Operation;
use stores::call::Call;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::attempt::{Attempt, Classification};
use super::caller::Caller;
use super::finding::Finding;
use super::session::{Backoff, Session};
use super::{Action, Examination, Halt, wrong};

/// The timeout of these operations. It is long, so that the store gives up first: etcd does after 7 s.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The minimum and maximum length of the window in which operations begin. The length depends on the failover time.
const WINDOW: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10));
/// The most operations of one client.
const OPERATIONS: u32 = 10;
/// Time for writes to show after the cluster has recovered.
const LATE_WITHIN: Duration = Duration::from_secs(1);
/// The most characters of an error in the table.
const WORDS_MAX: usize = 100;

/// How many writes with one kind of outcome were applied, and how many were not.
#[derive(Default)]
struct Counts {
    present: usize,
    absent: usize,
}

impl Examination<'_> {
    /// `failover` is the time that the replacement of a leader has taken.
    pub(super) async fn check_errors(&mut self, failover: Option<Duration>) -> Result<(), Halt> {
        self.set_timeout(TIMEOUT).await?;
        let known = self.session.write_visibly().await?;
        let window = (failover.unwrap_or_default() + Duration::from_secs(1)).clamp(WINDOW.0, WINDOW.1);
        let attempts = self.provoke(&known, window).await?;
        let (reads, changes): (Vec<Attempt>, Vec<Attempt>) =
            attempts.into_iter().partition(|one| !one.call.is_write());
        let caller = Arc::clone(&self.session.caller);
        if let Some(broken) = reads
            .iter()
            .chain(&changes)
            .find(|one| matches!(one.classification, Classification::BrokenClient(_)))
        {
            return Err(wrong::broken_client(&caller, broken).into());
        }
        let is_wrong = |read: &&Attempt| match read.found() {
            // Only these nodes have shown that they had the value.
            Some(None) => self.session.readers.contains(&read.node),
            found => found.is_some_and(|found| found != known.written()),
        };
        if let Some(read) = reads.iter().find(is_wrong) {
            return Err(wrong::other_value(&caller, &known, read).into());
        }
        self.recover().await?;
        sleep(LATE_WITHIN).await;
        let mut outcomes = Vec::new();
        for change in changes {
            outcomes.push((read_back(&mut self.session, &change).await?, change));
        }
        self.judge(&outcomes)
    }

    /// Sends operations to all nodes during the fault, and heals it.
    async fn provoke(&mut self, known: &Attempt, window: Duration) -> Result<Vec<Attempt>, Finding> {
        let swaps = self.prepare_swaps().await?;
        let (leader, _) = self.leader().await?;
        let caller = Arc::clone(&self.session.caller);
        let others: Vec<usize> = caller.nodes().into_iter().filter(|node| *node != leader).collect();
        let mut planned = vec![(leader, swaps), (leader, self.writes())];
        for node in caller.nodes() {
            let read = Call::Get { key: Arc::clone(known.key()) };
            planned.extend([(node, self.writes()), (node, vec![read; OPERATIONS as usize])]);
        }
        let fault = if self.has_peer_links {
            self.partition(Shape::Deaf, leader).await?;
            format!("{} can send, but not receive", caller.name(leader))
        } else {
            self.apply(Action::Pause, &others).await?;
            format!("all nodes but {} are paused", caller.name(leader))
        };
        self.tell.note(Finding::new(format!("{fault}; each write goes to a key of its own")));
        let (began, mut clients) = (Instant::now(), JoinSet::new());
        for (node, calls) in planned {
            clients.spawn(client(Arc::clone(&caller), node, calls, window));
        }
        let mut attempts = Vec::new();
        // Some errors only come when the fault ends, so one write is still open then.
        if !collect(&mut clients, &mut attempts, began + TIMEOUT / 2).await {
            let late = vec![self.session.new_write()];
            clients.spawn(client(Arc::clone(&caller), leader, late, window));
        }
        let end = began + window.max(TIMEOUT + Duration::from_secs(1));
        collect(&mut clients, &mut attempts, end).await;
        if self.has_peer_links {
            self.heal(Shape::Deaf, leader).await?;
        } else {
            self.apply(Action::Resume, &others).await?;
        }
        attempts.extend(clients.join_all().await.into_iter().flatten());
        Ok(attempts)
    }

    fn writes(&mut self) -> Vec<Call> {
        (0..OPERATIONS).map(|_| self.session.new_write()).collect()
    }

    /// Swaps that expect what their keys hold, so that a mismatch shows a retry. Plain writes if the client has no swaps.
    async fn prepare_swaps(&mut self) -> Result<Vec<Call>, Finding> {
        let offered = self.session.caller.file.operations();
        let mut calls = Vec::new();
        for number in 0..OPERATIONS {
            let (key, expected) =
                match (offered.contains(&Operation::Cas), offered.contains(&Operation::Create)) {
                    (false, false) => return Ok(self.writes()),
                    (true, has_create) if number % 2 == 0 || !has_create => {
                        let write = self.session.write_visibly().await?;
                        (Arc::clone(write.key()), write.written().map(str::to_owned))
                    }
                    _ => (self.session.new_key(), None),
                };
            let value = self.session.new_value(&key);
            calls.push(Call::Cas { key, expected, value });
        }
        Ok(calls)
    }

    /// `outcomes` has a pair for each change: the later read of its key, and the change.
    fn judge(&self, outcomes: &[(Attempt, Attempt)]) -> Result<(), Halt> {
        let caller = &self.session.caller;
        let is_present = |(read, change): &&(Attempt, Attempt)| read.found() == Some(change.written());
        let mut kinds: BTreeMap<(&str, String), Counts> = BTreeMap::new();
        for outcome in outcomes {
            let counts = kinds.entry(kind_of(&outcome.1)).or_default();
            *(if is_present(&outcome) { &mut counts.present } else { &mut counts.absent }) += 1;
        }
        let writes = count(outcomes.len(), "write");
        self.tell.note(Finding::new(format!("what became of {writes}:\n{}", table(&kinds))));
        if let Some((read, change)) =
            outcomes.iter().filter(is_present).find(|(_, change)| change.is_denied())
        {
            return Err(wrong::denied_but_applied(caller, change, read).into());
        }
        if let Some((read, change)) = outcomes.iter().find(|one| one.1.is_acknowledged() && !is_present(one))
        {
            let what = format!(
                "a {} was taken as ok during the fault, and is absent afterwards",
                change.operation()
            );
            let finding = wrong::showing(caller, what, &[change, read], change);
            if !self.may_lose_writes() {
                return Err(Halt::Undecided(finding.advice(
                    "if its response is an error, it must not be taken as `ok`. Otherwise the store has lost the write:\n\
                     if its manual allows that, say so in `guarantees`; if not, the scenario leader-isolated is the next step",
                )));
            }
            self.tell.note(
                finding.advice("nothing, unless that response is an error: `guarantees` allows lost writes"),
            );
        }
        let denied = outcomes.iter().filter(|(_, change)| change.is_denied()).count();
        if denied == 0 {
            self.tell.skipped("no write was taken as `fail` or as a mismatch, so no such rule was tested");
        } else {
            self.tell.passed(format!(
                "nothing that was taken as `fail` or as a mismatch is present ({})",
                count(denied, "write")
            ));
        }
        self.tell.note(Finding::new(
            "absence proves no rule right: another fault may apply the same error. Only the store's manual or code justifies `fail`",
        ));
        for ((_, words), counts) in kinds.iter().filter(|((meaning, _), _)| *meaning == "no rule") {
            let advice = if counts.present > 0 {
                "it was applied, so `unknown` is right; a rule with `is: unknown` says that you know"
            } else {
                "it counts as `unknown`, which is safe; add a rule with `is: fail` only if the store never applies a write after it"
            };
            self.tell.note(Finding::new(format!("no rule covers {words}")).advice(advice));
        }
        Ok(())
    }

    fn may_lose_writes(&self) -> bool {
        let allowances = self.guarantees().allowances;
        allowances.iter().any(|allowance| allowance.allows.is_loss())
    }
}

/// Sends calls to a node one after the other, evenly over `window`, and none after it.
async fn client(caller: Arc<Caller>, node: usize, calls: Vec<Call>, window: Duration) -> Vec<Attempt> {
    let (began, mut attempts) = (Instant::now(), Vec::new());
    for call in calls {
        attempts.push(caller.attempt(node, call).await);
        if began.elapsed() > window {
            break;
        }
        sleep(window / OPERATIONS).await;
    }
    attempts
}

/// Returns whether all clients have ended by the deadline.
async fn collect(
    clients: &mut JoinSet<Vec<Attempt>>,
    attempts: &mut Vec<Attempt>,
    deadline: Instant,
) -> bool {
    while let Ok(Some(ended)) = timeout_at(deadline, clients.join_next()).await {
        attempts.extend(ended.expect("a client neither panics nor is cancelled"));
    }
    clients.is_empty()
}

/// A read that shows whether a change was applied.
async fn read_back(session: &mut Session, change: &Attempt) -> Result<Attempt, Finding> {
    let (mut backoff, limit) = (Backoff::new(), session.caller.file.starts_within());
    loop {
        let read = session.look_for(change).await?;
        if read.is_answered() {
            return Ok(read);
        }
        if !backoff.lasts(limit).await {
            return Err(wrong::unanswered(&session.caller, &read));
        }
        session.readers = session.caller.nodes();
    }
}

/// The class of an outcome, and its message without what differs between operations.
fn kind_of(change: &Attempt) -> (&'static str, String) {
    match change.classification.error() {
        Some((meaning, words)) => {
            let words = words.replace(change.written().unwrap_or_default(), "VALUE");
            (meaning, without_long_numbers(&words.replace(&**change.key(), "KEY")))
        }
        None if change.is_mismatch() => ("mismatch", String::new()),
        None => ("ok", String::new()),
    }
}

/// Masks long numbers, also with letters: they are ports, times and identifiers. Short numbers are error codes, and stay.
fn without_long_numbers(words: &str) -> String {
    let characters: Vec<char> = words.chars().collect();
    let runs = characters.chunk_by(|one, next| one.is_alphanumeric() == next.is_alphanumeric());
    let runs =
        runs.map(|run| if run.len() > 3 && run.iter().any(char::is_ascii_digit) { &['#'][..] } else { run });
    runs.flatten().take(WORDS_MAX).collect()
}

fn table(kinds: &BTreeMap<(&str, String), Counts>) -> String {
    let head = ["taken as", "present", "absent", "error"].map(str::to_owned).to_vec();
    let rows = kinds.iter().map(|((meaning, words), counts)| {
        vec![(*meaning).to_owned(), counts.present.to_string(), counts.absent.to_string(), words.clone()]
    });
    let rows: Vec<Vec<String>> = std::iter::once(head).chain(rows).collect();
    let lines = aligned(&rows, |column| matches!(column, 1 | 2));
    let lines: Vec<String> = lines.iter().map(|line| format!("  {line}")).collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_one_kind_differ_only_in_long_numbers() {
        let words = without_long_numbers("503: n2 at 127.0.0.1:24001 timed out, id 6b2fbb, code 14");
        assert_eq!(words, "503: n2 at 127.0.0.1:# timed out, id #, code 14");
    }
}
