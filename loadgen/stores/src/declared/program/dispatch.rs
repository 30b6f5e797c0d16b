//! Which process gets which request, and what its lines mean for the callers. No I/O, and no clock.
//!
//! Each node has its own queue, and its own processes or its own share of the only process. So requests that wait for a node that is cut
//! off hold up no others. A request that leaves its queue in any other way than to a process is *not sent*.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use storefile::Claim;
use tokio::sync::Notify;

use super::protocol::{ProgramAnswer, RequestKind, Response, time_to_answer};
use super::transactions::lists;
use crate::declared::answer::NodeReport;
use crate::target::ClientBreak;
use crate::wire::{Answer, CallError, Cancelled, Reply, RpcStatus};

/// The most open requests for one node in a concurrent process. Further ones wait in the queue.
const CONCURRENT_PER_NODE_MAX: usize = 64;
/// A process hangs if a request is open for so many timeouts and [`HANG_GRACE`]: a driver may need one timeout each to connect, to log in
/// and to ask.
const HANG_TIMEOUTS: u32 = 3;
const HANG_GRACE: Duration = Duration::from_secs(4);
/// A request that is open for so much longer than its timeout is reported as a break, although its process is still waited for.
const OVERDUE_GRACE: Duration = Duration::from_secs(2);
/// How long the answer to a probe that was given up serves as the answer to the next one.
const LATE_PROBE_VALIDITY: Duration = Duration::from_secs(1);
/// The most breaks that are recorded separately. Further breaks extend the last one.
const BREAKS_MAX: usize = 1000;

/// The configuration that all processes of a pool share.
#[derive(Debug)]
pub(super) struct PoolConfig {
    pub(super) nodes: usize,
    /// The number of processes for each node, if a process takes only one request at a time.
    pub(super) processes_per_node: usize,
    /// The timeout of operations.
    pub(super) timeout: Duration,
    /// The place of the command in the store file.
    pub(super) cite: String,
}

/// The request line of one request, and its response line.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) request: String,
    pub(super) response: OnceLock<String>,
}

impl Exchange {
    pub(super) fn new(request: String) -> Exchange {
        let response = OnceLock::new();
        Exchange { request, response }
    }
}

/// A request that has no answer yet.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) id: u64,
    pub(super) node: usize,
    pub(super) request_kind: RequestKind,
    pub(super) exchange: Arc<Exchange>,
    /// `None` once the caller has given up. The process is busy all the same.
    pub(super) reply: Option<Reply>,
    /// The deadline after which the request is not sent.
    pub(super) expires: Instant,
}

impl Job {
    fn end(self, result: Result<Vec<u8>, CallError>, now: Instant) {
        if let Some(reply) = self.reply {
            reply.send(result.map(Answer::of), now);
        }
    }
}

/// A slot for one process of the pool. A restarted process takes the same slot.
#[derive(Debug, Default)]
struct Slot {
    /// The process has answered `open`, and has not broken since.
    is_open: bool,
    /// The open requests by id, with the time at which each was sent.
    sent: BTreeMap<u64, (Job, Instant)>,
    /// What has to be written to the process.
    outgoing: Vec<u8>,
    wake: Arc<Notify>,
    /// The index of the slot's current break in `breaks`, until a new process has answered `open`.
    broken: Option<usize>,
}

#[derive(Debug)]
pub(super) struct Dispatch {
    config: PoolConfig,
    /// There is one slot until it is known that the program is not concurrent. Then slot `i` serves node `i % nodes`.
    slots: Vec<Slot>,
    /// Whether the program takes several requests at a time, according to the first answer to `open`.
    is_concurrent: Option<bool>,
    /// The queued requests of each node.
    queues: Vec<VecDeque<Job>>,
    /// For each node, when it answered a probe that was given up. Otherwise a node whose reads are slow would never count as alive.
    late_probes: Vec<Option<Instant>>,
    breaks: Vec<ClientBreak>,
}

impl Dispatch {
    pub(super) fn new(config: PoolConfig) -> Dispatch {
        Dispatch {
            slots: vec![Slot::default()],
            is_concurrent: None,
            queues: (0..config.nodes).map(|_| VecDeque::new()).collect(),
            late_probes: vec![None; config.nodes],
            breaks: Vec::new(),
            config,
        }
    }

    /// The number of processes that should run.
    pub(super) fn slots(&self) -> usize {
        self.slots.len()
    }

    /// The signal that is notified when there is something to write to this process.
    pub(super) fn wake(&self, slot: usize) -> Arc<Notify> {
        Arc::clone(&self.slots[slot].wake)
    }

    pub(super) fn take_outgoing(&mut self, slot: usize) -> Vec<u8> {
        std::mem::take(&mut self.slots[slot].outgoing)
    }

    /// Whether all processes are open, or what has happened to one that is not.
    pub(super) fn are_all_open(&self) -> Result<bool, String> {
        match self.slots.iter().find_map(|slot| slot.broken) {
            Some(broken) => Err(self.breaks[broken].what.clone()),
            None => Ok(self.slots.iter().all(|slot| slot.is_open)),
        }
    }

    pub(super) fn opened(&mut self, slot: usize, is_concurrent: bool, now: Instant) {
        if !*self.is_concurrent.get_or_insert(is_concurrent) {
            let count = self.config.nodes * self.config.processes_per_node;
            self.slots.resize_with(count.max(1), Slot::default);
        }
        self.slots[slot].is_open = true;
        if let Some(broken) = self.slots[slot].broken.take() {
            self.breaks[broken].until = Some(now);
        }
        for node in 0..self.config.nodes {
            self.send_queued(node, now);
        }
    }

    pub(super) fn submit(&mut self, job: Job, now: Instant) {
        let node = job.node;
        let is_recent = |at: Instant| now < at + LATE_PROBE_VALIDITY;
        if job.request_kind == RequestKind::Probe && self.late_probes[node].take().is_some_and(is_recent) {
            return job.end(Ok(NodeReport::default().encode()), now);
        }
        self.queues[node].push_back(job);
        self.send_queued(node, now);
    }

    fn send_queued(&mut self, node: usize, now: Instant) {
        while let Some(slot) = self.free_slot(node)
            && let Some(job) = self.queues[node].pop_front()
        {
            let slot = &mut self.slots[slot];
            slot.outgoing.extend_from_slice(job.exchange.request.as_bytes());
            slot.outgoing.push(b'\n');
            slot.sent.insert(job.id, (job, now));
            slot.wake.notify_one();
        }
    }

    /// The numbers of the slots that serve a node.
    fn slots_of(&self, node: usize) -> impl Iterator<Item = usize> + use<> {
        (node % self.slots.len()..self.slots.len()).step_by(self.config.nodes)
    }

    fn free_slot(&self, node: usize) -> Option<usize> {
        let most = if self.is_concurrent? { CONCURRENT_PER_NODE_MAX } else { 1 };
        self.slots_of(node).find(|slot| {
            let Slot { is_open, sent, .. } = &self.slots[*slot];
            *is_open
                && (sent.len() < most || sent.values().filter(|(job, _)| job.node == node).count() < most)
        })
    }

    pub(super) fn cancel(&mut self, id: u64) -> Cancelled {
        if let Some((job, _)) = self.slots.iter_mut().find_map(|slot| slot.sent.get_mut(&id)) {
            return job.reply.take().map_or(Cancelled::AlreadyDone, |_| Cancelled::MaybeSent);
        }
        let mut queues = self.queues.iter_mut();
        let queued = queues.find_map(|queue| queue.remove(queue.iter().position(|job| job.id == id)?));
        queued.map_or(Cancelled::AlreadyDone, |_| Cancelled::NotSent)
    }

    /// Ends the requests that have waited too long for a process.
    pub(super) fn expire(&mut self, now: Instant) {
        for node in 0..self.config.nodes {
            let queue = std::mem::take(&mut self.queues[node]).into_iter();
            let (expired, waiting): (VecDeque<Job>, _) = queue.partition(|job| job.expires <= now);
            self.queues[node] = waiting;
            for job in expired {
                let reason = match self.slots_of(node).find_map(|slot| self.slots[slot].broken) {
                    Some(broken) => Claim::BrokenClient.error(&self.breaks[broken].what),
                    None => "no process of the client program was free for this node".to_owned(),
                };
                job.end(Err(CallError::NotSent { reason }), now);
            }
        }
    }

    /// Handles a line from an open process. An error says why the line is not a valid answer.
    pub(super) fn received(&mut self, slot: usize, line: &str, now: Instant) -> Result<(), String> {
        let response = Response::parse(line)?;
        let sent = &mut self.slots[slot].sent;
        let Some((job, since)) = sent.remove(&response.id) else {
            return Err("no request with this id is open; answer each exactly once".to_owned());
        };
        job.exchange.response.get_or_init(|| line.to_owned());
        let answer = response.to(job.request_kind).and_then(|answer| match answer {
            ProgramAnswer::Steps(steps) => {
                Ok(ProgramAnswer::Steps(lists(&job.exchange.request, &steps)?.into()))
            }
            other => Ok(other),
        });
        let answer = match answer {
            Ok(answer) => answer,
            Err(mistake) => {
                sent.insert(job.id, (job, since));
                return Err(mistake);
            }
        };
        let (node, cite) = (job.node, self.config.cite.as_str());
        let result = match answer {
            // A refusal shows that the node does not hold up its clients.
            ProgramAnswer::Executed(_) | ProgramAnswer::Fail(_) if job.request_kind == RequestKind::Probe => {
                self.late_probes[node] = job.reply.is_none().then_some(now);
                Ok(NodeReport::default().encode())
            }
            ProgramAnswer::Executed(executed) => Ok(executed.encode()),
            ProgramAnswer::Lock(lock) => Ok(serde_json::to_vec(&lock).expect("it is plain data")),
            ProgramAnswer::Steps(lists) => Ok(lists.to_string().into_bytes()),
            ProgramAnswer::Report(report) => Ok(report.encode()),
            ProgramAnswer::Fail(error) => Err(RpcStatus::of_store(Claim::Fail(cite).error(&error))),
            ProgramAnswer::Unknown(error) => Err(RpcStatus::of_store(Claim::Unknown(cite).error(&error))),
        };
        job.end(result.map_err(|status| CallError::Status(Box::new(status))), now);
        self.send_queued(node, now);
        Ok(())
    }

    /// What this process has left unanswered, if it hangs. Completes "the client program …".
    pub(super) fn hang(&self, slot: usize, now: Instant) -> Option<String> {
        let limit = self.config.timeout.saturating_mul(HANG_TIMEOUTS).saturating_add(HANG_GRACE);
        self.overdue_request(&self.slots[slot], limit, now).map(|(_, what)| what)
    }

    /// The oldest request of a process, if it has been open for `limit`: when it was sent, and a description.
    fn overdue_request(&self, slot: &Slot, limit: Duration, now: Instant) -> Option<(Instant, String)> {
        let (job, since) = slot.sent.values().min_by_key(|(_, since)| *since)?;
        let open_for = now.saturating_duration_since(*since);
        (open_for >= limit).then(|| {
            let (request, given) = (quoted(&job.exchange.request), time_to_answer(self.config.timeout));
            let what = format!(
                "did not answer {request} within {open_for:.1?}; if it waits for a node, it has to give up after the {given:?} of \
                 `timeout_ms`, and answer `unknown`"
            );
            (*since, what)
        })
    }

    /// Records that a process is gone. The outcomes of its open requests are unknown.
    pub(super) fn broke(&mut self, slot: usize, what: String, now: Instant) {
        let slot = &mut self.slots[slot];
        slot.is_open = false;
        slot.outgoing.clear();
        let mut from = now;
        for (job, since) in std::mem::take(&mut slot.sent).into_values() {
            from = from.min(since);
            job.end(
                Err(CallError::Status(Box::new(RpcStatus::of_store(Claim::BrokenClient.error(&what))))),
                now,
            );
        }
        if slot.broken.is_none() {
            let until = None;
            if self.breaks.len() < BREAKS_MAX {
                self.breaks.push(ClientBreak { from, until, what });
            }
            let last = self.breaks.len() - 1;
            (slot.broken, self.breaks[last].until) = (Some(last), until);
        }
    }

    /// All breaks so far, and the requests that are overdue.
    pub(super) fn breaks(&self, now: Instant) -> Vec<ClientBreak> {
        let limit = self.config.timeout.saturating_add(OVERDUE_GRACE);
        let overdue = self.slots.iter().filter_map(|slot| self.overdue_request(slot, limit, now));
        let overdue = overdue.map(|(from, what)| ClientBreak {
            from,
            until: None,
            what: format!("the client program {what}"),
        });
        self.breaks.iter().cloned().chain(overdue).collect()
    }

    /// Ends all requests, because no process will run again.
    pub(super) fn close(&mut self, now: Instant) {
        const REASON: &str = "the client program was stopped";
        for job in self.queues.iter_mut().flat_map(std::mem::take) {
            job.end(Err(CallError::not_sent(REASON)), now);
        }
        for slot in &mut self.slots {
            for (job, _) in std::mem::take(&mut slot.sent).into_values() {
                job.end(Err(CallError::lost(REASON)), now);
            }
        }
    }
}

/// A line for a message: in backticks, shortened, and without control characters.
pub(super) fn quoted(line: &str) -> String {
    const CHARS_MAX: usize = 160;
    let line = edges::secrets::mask_line(line);
    let shown = line.trim().chars().take(CHARS_MAX);
    let shown: String = shown.map(|one| if one.is_control() { ' ' } else { one }).collect();
    let more = if line.trim().chars().nth(CHARS_MAX).is_some() { "…" } else { "" };
    format!("`{shown}{more}`")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Completions;

    const SECOND: Duration = Duration::from_secs(1);

    /// Two nodes, and processes that are open.
    struct Bench {
        dispatch: Dispatch,
        completions: Arc<Completions>,
        start: Instant,
    }

    impl Bench {
        fn new(is_concurrent: bool) -> Bench {
            let (cite, start) = ("a.yaml:3".to_owned(), Instant::now());
            let mut dispatch =
                Dispatch::new(PoolConfig { nodes: 2, processes_per_node: 1, timeout: 2 * SECOND, cite });
            dispatch.opened(0, is_concurrent, start);
            dispatch.opened(dispatch.slots() - 1, is_concurrent, start);
            assert_eq!(dispatch.are_all_open(), Ok(true));
            let completions = Completions::new();
            Bench { dispatch, completions, start }
        }

        fn submit(&mut self, id: u64, node: usize, request_kind: RequestKind) {
            let job = Job {
                id,
                node,
                request_kind,
                exchange: Arc::new(Exchange::new(id.to_string())),
                reply: Some(Reply::Queue(id, Arc::clone(&self.completions))),
                expires: self.start + SECOND,
            };
            self.dispatch.submit(job, self.start);
        }

        fn written(&mut self, slot: usize) -> String {
            String::from_utf8(self.dispatch.take_outgoing(slot)).unwrap()
        }

        fn answer(&mut self, slot: usize, id: u64, kind: &str) -> Result<(), String> {
            let line = format!(r#"{{"id":{id},"type":"{kind}","error":"no"}}"#);
            self.dispatch.received(slot, &line, self.start)
        }

        fn ended(&self) -> Vec<String> {
            let mut ended = Vec::new();
            self.completions.take_into(&mut ended);
            let described = ended.into_iter().map(|one| match one.result {
                Ok(_) => format!("{} ok", one.token),
                Err(CallError::NotSent { reason }) => format!("{} not sent: {reason}", one.token),
                Err(error) => format!("{} {error}", one.token),
            });
            described.collect()
        }
    }

    #[test]
    fn a_node_that_does_not_answer_holds_up_only_its_own_requests() {
        let mut bench = Bench::new(false);
        for (id, node) in [(2, 0), (3, 0), (4, 0), (5, 1), (6, 1)] {
            bench.submit(id, node, RequestKind::Change);
        }
        assert_eq!([bench.written(0), bench.written(1)], ["2\n", "5\n"]);
        bench.answer(1, 5, "fail").unwrap();
        assert_eq!(bench.written(1), "6\n");
        assert_eq!(bench.dispatch.cancel(2), Cancelled::MaybeSent);
        assert_eq!(bench.dispatch.cancel(3), Cancelled::NotSent);
        assert_eq!(bench.dispatch.cancel(5), Cancelled::AlreadyDone);
        bench.dispatch.expire(bench.start + SECOND);
        // The answer that nobody waits for frees the process.
        bench.answer(0, 2, "ok").unwrap();
        bench.submit(7, 0, RequestKind::Change);
        assert_eq!(bench.written(0), "7\n");
        let not_sent = "4 not sent: no process of the client program was free for this node";
        assert_eq!(bench.ended(), ["5 no [fail by a.yaml:3]", not_sent]);
    }

    #[test]
    fn a_concurrent_process_keeps_room_for_each_node_and_answers_in_any_order() {
        let mut bench = Bench::new(true);
        (100..200).for_each(|id| bench.submit(id, 0, RequestKind::Change));
        assert_eq!(bench.written(0).lines().count(), CONCURRENT_PER_NODE_MAX);
        bench.submit(200, 1, RequestKind::Change);
        assert_eq!(bench.written(0), "200\n");
        bench.answer(0, 200, "ok").unwrap();
        bench.answer(0, 101, "unknown").unwrap();
        assert_eq!(bench.written(0), "164\n");
        assert_eq!(bench.ended(), ["200 ok", "101 no [unknown by a.yaml:3]"]);
        assert!(bench.answer(0, 200, "ok").unwrap_err().contains("exactly once"));
    }

    #[test]
    fn a_break_makes_open_requests_unknown_and_lasts_until_the_next_open() {
        let mut bench = Bench::new(false);
        let start = bench.start;
        (2..4).for_each(|id| bench.submit(id, 0, RequestKind::Change));
        bench.answer(0, 2, "mismatch").unwrap_err();
        bench.dispatch.broke(0, "nonsense".to_owned(), start + SECOND);
        bench.dispatch.expire(start + SECOND);
        assert_eq!(bench.ended(), ["2 nonsense [broken client]", "3 not sent: nonsense [broken client]"]);
        bench.dispatch.opened(0, false, start + 2 * SECOND);
        assert_eq!(bench.written(0), "", "a successor never gets the requests of the broken process");
        let breaks = bench.dispatch.breaks(start);
        let periods: Vec<_> = breaks.iter().map(|one| (one.from, one.until)).collect();
        assert_eq!(periods, [(start, Some(start + 2 * SECOND))]);
    }

    #[test]
    fn a_late_answer_is_no_hang() {
        let mut bench = Bench::new(true);
        let start = bench.start;
        bench.submit(2, 0, RequestKind::Probe);
        bench.dispatch.cancel(2);
        assert_eq!(bench.dispatch.hang(0, start + 9 * SECOND), None);
        assert!(bench.dispatch.hang(0, start + 10 * SECOND).is_some());
        assert_eq!(bench.dispatch.breaks(start + 5 * SECOND).len(), 1);
        bench.answer(0, 2, "fail").unwrap();
        assert!(bench.dispatch.breaks(start + 10 * SECOND).is_empty());
        bench.submit(3, 0, RequestKind::Probe);
        assert_eq!(bench.ended(), ["3 ok"]);
    }
}
