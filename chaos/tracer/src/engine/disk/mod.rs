//! The way of a call on a file: delays, breakpoints, errors, the journal, and then the kernel.

mod calls;
mod census;
mod paths;
mod rules;

use std::collections::{HashMap, HashSet};
use std::io;
use std::mem::offset_of;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;

use super::journal::{Journal, PAGE_BYTES};
use super::thread::{Call, Thread};
use crate::{Action, Hits, Moment, RuleId};
use calls::FileCall;
pub(super) use calls::add_calls;
use census::Census;
pub(super) use census::kind_of;
use paths::DataDirectory;
pub(super) use paths::{Target, mapped_range};
use rules::Rules;

const WRITEBACK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Disk {
    pub(super) journal: Journal,
    pub(super) rules: Rules,
    pub(super) census: Census,
    /// Whether the node has ever written or synced a file in its data directory.
    pub(super) has_written: bool,
    data: DataDirectory,
    /// In the order of their arrival.
    held: Vec<Held>,
    /// The calls in the kernel whose exit is awaited, as they were made.
    running: HashMap<Thread, (Call, FileCall)>,
    /// The thread that is changing a name or a length. Other calls wait for it, so that the journal has the order of the kernel.
    exclusive: Option<Thread>,
    /// The running processes that have seen a sync fail.
    witnesses: HashSet<Thread>,
    /// Whether one of them has ended, and no thread has started since.
    has_lost_witness: bool,
    /// When a disk with a limited throughput is idle again.
    busy_until: Instant,
    next_writeback: Instant,
}

/// How far a call has come.
#[derive(Clone, Copy)]
enum Stage {
    Entry,
    /// A synchronous write to this descriptor has reached the page cache. The rest of it is a sync: of these bytes, if they are known.
    Flush(u64, Option<(u64, u64)>),
    Return,
}

struct Held {
    call: Call,
    stage: Stage,
    since: Instant,
    /// The rules that hold the call, each until this time or its removal.
    delays: Vec<(RuleId, Option<Instant>)>,
}

impl Disk {
    pub(super) fn new(data: &Path) -> io::Result<Disk> {
        let data = DataDirectory::new(data)?;
        Ok(Disk {
            journal: Journal::new(data.real.clone()),
            rules: Rules::default(),
            census: Census::default(),
            has_written: false,
            data,
            held: Vec::new(),
            running: HashMap::new(),
            exclusive: None,
            witnesses: HashSet::new(),
            has_lost_witness: false,
            busy_until: Instant::now(),
            next_writeback: Instant::now(),
        })
    }

    /// The node gets a new process.
    pub(super) fn note_start(&mut self) {
        self.rules.note_start();
        self.census.note_start();
        self.journal.note_start();
        self.has_lost_witness = false;
    }

    /// The node has a new thread or process. A supervisor may have started it in the place of one that gave up after a failed sync.
    pub(super) fn note_thread(&mut self) {
        if std::mem::take(&mut self.has_lost_witness) {
            self.journal.inherit_failed_syncs();
        }
    }

    pub(super) fn holds(&self, thread: Thread) -> bool {
        self.held.iter().any(|held| held.call.thread == thread)
    }

    pub(super) fn remove_rule(&mut self, id: RuleId) -> Hits {
        self.end_delays(|_, rule, _| rule == id);
        self.busy_until = Instant::now();
        self.rules.remove(id)
    }

    pub(super) fn forget(&mut self, thread: Thread) {
        self.end_delays(|held, _, _| held == thread);
        self.held.retain(|held| held.call.thread != thread);
        self.finish(thread);
        self.has_lost_witness |= self.witnesses.remove(&thread);
    }

    /// Does what is due, and returns when to call it again at the latest.
    pub(super) fn advance(&mut self) -> Instant {
        let now = Instant::now();
        if now >= self.next_writeback {
            self.journal.write_back();
            self.rules.drop_unnoticed_breakpoints();
            self.next_writeback = now + WRITEBACK_INTERVAL;
        }
        self.end_delays(|_, _, until| until.is_some_and(|until| until <= now));
        while !self.is_blocked()
            && let Some(index) = self.held.iter().position(|held| held.delays.is_empty())
        {
            let Held { call, stage, .. } = self.held.remove(index);
            // The files may have changed meanwhile.
            if let Some(what) = self.decode_or_resume(call, stage) {
                self.execute(call, stage, what);
            }
        }
        let ends = self
            .held
            .iter()
            .flat_map(|held| &held.delays)
            .filter_map(|(_, until)| *until);
        ends.fold(self.next_writeback, Instant::min)
    }

    fn end_delays(&mut self, has_ended: impl Fn(Thread, RuleId, Option<Instant>) -> bool) {
        for Held {
            call, since, delays, ..
        } in &mut self.held
        {
            for (rule, _) in delays.extract_if(.., |(rule, until)| has_ended(call.thread, *rule, *until)) {
                self.rules.update_hits(rule, |hits| hits.held += since.elapsed());
            }
        }
    }

    fn is_blocked(&self) -> bool {
        self.exclusive.is_some() || self.rules.is_at_breakpoint()
    }

    fn hold(&mut self, call: Call, stage: Stage, delays: Vec<(RuleId, Option<Instant>)>) {
        self.held.push(Held {
            call,
            stage,
            since: Instant::now(),
            delays,
        });
    }

    pub(super) fn enter(&mut self, call: Call) {
        self.begin(call, Stage::Entry);
    }

    fn begin(&mut self, call: Call, stage: Stage) {
        let Some(what) = self.decode_or_resume(call, stage) else {
            return;
        };
        if let Some((operation, [name, _])) = what.operation() {
            self.census.add(operation, name);
            self.has_written |=
                name.is_relative() && matches!(operation, crate::Operation::Write | crate::Operation::Sync);
        }
        let delays = self.delays(&what);
        if delays.is_empty() && !self.is_blocked() {
            self.execute(call, stage, what);
        } else {
            self.hold(call, stage, delays);
        }
    }

    fn decode_or_resume(&mut self, call: Call, stage: Stage) -> Option<FileCall> {
        let decoded = match stage {
            Stage::Entry => calls::decode(&call, &self.data),
            // Another thread may have closed the descriptor.
            Stage::Flush(descriptor, _) => Ok(self
                .data
                .descriptor(call.thread, descriptor)
                .map_or(FileCall::SyncAll, FileCall::Sync)),
            Stage::Return => Err(io::ErrorKind::NotFound.into()),
        };
        if let Err(error) = &decoded {
            // The files of a thread that was killed cannot be inspected either.
            if error.kind() != io::ErrorKind::NotFound && call.thread.call().is_some() {
                self.journal.sync_all();
                self.journal
                    .note_unseen(format!("the calls of {} ({error})", call.thread.program()));
            }
            call.thread.resume();
        }
        decoded.ok()
    }

    fn delays(&mut self, what: &FileCall) -> Vec<(RuleId, Option<Instant>)> {
        let bytes = match what {
            FileCall::Sync(target) => self.journal.unsynced_bytes(target),
            FileCall::Write(write) => write.len(),
            _ => PAGE_BYTES,
        };
        let mut until = Instant::now();
        let rules = self.rules.hit(what, |action| {
            matches!(action, Action::Stall | Action::Slow { .. })
        });
        let delays = rules.map(|(id, action)| {
            let Action::Slow {
                delay,
                bytes_per_second,
            } = action
            else {
                return (id, None);
            };
            if let Some(rate) = bytes_per_second {
                until =
                    until.max(self.busy_until) + Duration::from_secs_f64(bytes as f64 / rate.max(1) as f64);
                self.busy_until = until;
            }
            until += delay;
            (id, Some(until))
        });
        delays.collect()
    }

    fn execute(&mut self, call: Call, stage: Stage, mut what: FileCall) {
        self.rules.reach(Moment::Before, &what);
        if self.is_blocked() {
            return self.hold(call, stage, Vec::new());
        }
        let disturbed = match (&what, stage) {
            // Its sync has to fail before the position of its descriptor moves.
            (FileCall::Write(write), _) if write.is_synchronous && !write.is_positioned => self
                .disturb(call, &FileCall::Sync(write.target.clone()))
                .and_then(|_| self.disturb(call, &what)),
            (_, Stage::Flush(_, None)) => Ok(None),
            _ => self.disturb(call, &what),
        };
        let shortened = match disturbed {
            Ok(shortened) => shortened,
            Err(error) => return call.fail(error),
        };
        if let (Some(shortened), FileCall::Write(write)) = (shortened, &mut what) {
            write.bytes.end = write.bytes.start + shortened.arguments()[2];
            shortened.store();
        }
        self.record(&what, stage);
        if matches!(stage, Stage::Flush(..)) {
            self.rules.reach(Moment::After, &what);
            return self.hold(call, Stage::Return, Vec::new());
        }
        self.exclusive = self.journal.is_changing().then_some(call.thread);
        let needs_exit = match &what {
            FileCall::Write(write) => write.is_synchronous || shortened.is_some(),
            FileCall::Space => self.rules.shows_full_disk(),
            _ => self.exclusive.is_some(),
        };
        if needs_exit || self.rules.may_break_after(&what) {
            self.running.insert(call.thread, (call, what));
            call.thread.resume_until_exit();
        } else {
            call.thread.resume();
        }
    }

    /// Applies the first rule that fails or shortens the call. Returns the shorter call, if there is one.
    fn disturb(&mut self, call: Call, what: &FileCall) -> Result<Option<Call>, Errno> {
        let write = if let FileCall::Write(write) = what {
            Some(write)
        } else {
            None
        };
        let half = || write.and_then(|write| write.shortened(call, write.len() / 2));
        let applies = |action| match action {
            Action::IoError { .. } => true,
            Action::Full { always } => always || what.needs_space(),
            Action::ShortWrite => half().is_some(),
            Action::Stall | Action::Slow { .. } | Action::Break(_) => false,
        };
        let Some((id, action)) = self.rules.hit(what, applies).next() else {
            return Ok(None);
        };
        match (action, what) {
            (Action::IoError { seed }, FileCall::Sync(target)) => {
                self.rules.update_hits(id, |hits| {
                    hits.bytes_dropped += self.journal.fail_sync(target, seed.wrapping_add(hits.calls))
                });
                self.witnesses.extend(call.thread.process());
                Err(Errno::EIO)
            }
            (Action::IoError { .. }, _) => Err(Errno::EIO),
            (Action::Full { .. }, _) => write
                .and_then(|write| write.shortened(call, write.room()))
                .map(Some)
                .ok_or(Errno::ENOSPC),
            _ => Ok(half()),
        }
    }

    /// A sync counts from its entry on: it covers all writes that have returned by then.
    fn record(&mut self, what: &FileCall, stage: Stage) {
        let journal = &mut self.journal;
        match what {
            FileCall::Write(write) => {
                journal.before_write(&write.target, write.bytes.clone(), write.is_direct)
            }
            FileCall::Submit(targets) => targets
                .iter()
                .for_each(|target| journal.before_asynchronous_write(target)),
            FileCall::Map(target) => journal.before_mapping(target),
            FileCall::Sync(target) => match stage {
                Stage::Flush(_, Some((start, end))) => journal.sync_range(target, start..end),
                _ => journal.sync(target),
            },
            FileCall::SyncAll => journal.sync_all(),
            FileCall::Resize(target, len) | FileCall::Reserve(target, len) => {
                journal.before_resize(target, *len, false)
            }
            FileCall::Rewrite(target) => journal.before_resize(target, 0, true),
            FileCall::Punch(target) => journal.before_punch(target),
            FileCall::Create(name) | FileCall::Remove(name) => journal.before_naming(None, name),
            FileCall::Rename { exchanges: true, .. } => journal.sync_all(),
            FileCall::Rename { from, to, .. } => journal.before_naming(Some(from), to),
            FileCall::Read(_) | FileCall::Space => {}
        }
    }

    /// The thread is no longer in the kernel. Returns its call, if that was one on a file.
    fn finish(&mut self, thread: Thread) -> Option<(Call, FileCall)> {
        if self.exclusive.take_if(|changing| *changing == thread).is_some() {
            self.journal.after_change();
        }
        self.running.remove(&thread)
    }

    /// Handles the exit of any call, and lets its thread go on in its turn.
    pub(super) fn exit(&mut self, thread: Thread) {
        let Some((call, what)) = self.finish(thread) else {
            return thread.resume();
        };
        let Some(result) = thread.call().map(|ended| ended.result()) else {
            return;
        };
        let call = call.with_result(result);
        call.store();
        if result < 0 {
            return thread.resume();
        }
        self.rules.reach(Moment::After, &what);
        match what {
            FileCall::Write(write) if write.is_synchronous => self.begin(
                call,
                Stage::Flush(
                    write.descriptor,
                    write
                        .is_positioned
                        .then_some((write.bytes.start, write.bytes.end)),
                ),
            ),
            FileCall::Space => {
                // The free blocks, and those of them that are available to users.
                thread.write(
                    call.arguments()[1] + offset_of!(libc::statfs, f_bfree) as u64,
                    &[0, 0],
                );
                thread.resume();
            }
            _ if self.rules.is_at_breakpoint() => self.hold(call, Stage::Return, Vec::new()),
            _ => thread.resume(),
        }
    }
}
