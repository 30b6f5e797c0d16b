//! The way of a call on a file: delays, breakpoints, errors, the journal, and then the kernel.

mod calls;
mod census;
mod decode;
mod descriptors;
mod paths;
mod rules;

use std::collections::{HashMap, HashSet};
use std::io;
use std::mem::offset_of;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;

use super::crash::{Images, PAGE_BYTES, Point, Sequence, inode};
use super::journal::Journal;
use super::thread::{Call, Thread};
use crate::{Action, CrashStates, Hits, Moment, Operation, Rule, RuleId};
use calls::FileCall;
pub(super) use calls::{Sync, WHOLE_FILE, add_calls};
use census::Census;
pub(super) use census::kind_of;
use descriptors::Descriptors;
use paths::DataDirectory;
pub(super) use paths::{Target, mapped_range};
use rules::Rules;

const WRITEBACK_INTERVAL: Duration = Duration::from_secs(1);
/// At a crash point, the disk stands still for this long before it is copied. An acknowledgement that does not wait for it gets out meanwhile.
const HOLD_AT_POINT: Duration = Duration::from_millis(30);

pub(super) struct Disk {
    pub(super) journal: Journal,
    pub(super) rules: Rules,
    pub(super) census: Census,
    pub(super) images: Images,
    pub(super) descriptors: Descriptors,
    /// Whether the node has ever written or synced a file in its data directory.
    pub(super) has_written: bool,
    data: DataDirectory,
    /// In the order of their arrival.
    held: Vec<Held>,
    /// The calls in the kernel whose exit is awaited, as they were made.
    running: HashMap<Thread, Running>,
    /// The crash point at which all calls are held, until it has its image.
    point: Option<Point>,
    /// Whether `mprotect` could make a mapping of a file writable.
    has_read_only_mapping: bool,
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
    /// A synchronous write of these bytes to this descriptor has reached the page cache. The rest of it is a sync, which can still fail if
    /// the flag is set.
    Flush(u64, (u64, u64), bool),
    Return,
}

struct Running {
    call: Call,
    what: FileCall,
    kind: Option<String>,
    /// When a sync has begun.
    since: Sequence,
}

struct Held {
    call: Call,
    stage: Stage,
    /// Whether the call has been counted as a crash point.
    is_counted: bool,
    since: Instant,
    /// The rules that hold the call, each until this time or its removal.
    delays: Vec<(RuleId, Option<Instant>)>,
}

impl Disk {
    pub(super) fn new(data: &Path) -> io::Result<Disk> {
        let (own, data) = (crate::client::own_directory(data), DataDirectory::new(data)?);
        Ok(Disk {
            journal: Journal::new(data.real.clone(), own.join("links")),
            images: Images::new(own.join("images"), data.real.clone()),
            descriptors: Descriptors::default(),
            point: None,
            has_read_only_mapping: false,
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
    pub(super) fn note_start(&mut self, process: Thread) {
        let outputs =
            ["fd/1", "fd/2"].into_iter().filter_map(|stream| std::fs::metadata(process.proc(stream)).ok());
        self.data.outputs = outputs.map(|about| inode(&about)).collect();
        self.descriptors.add(process);
        self.rules.note_start();
        self.journal.note_start();
        self.has_lost_witness = false;
    }

    /// The node has a new thread or process. A supervisor may have started it in the place of one that gave up after a failed sync.
    pub(super) fn note_thread(&mut self, thread: Thread) {
        self.descriptors.add(thread);
        if std::mem::take(&mut self.has_lost_witness) {
            self.journal.inherit_failed_syncs();
        }
    }

    pub(super) fn holds(&self, thread: Thread) -> bool {
        self.held.iter().any(|held| held.call.thread == thread)
    }

    pub(super) fn add_rule(&mut self, id: RuleId, rule: Rule) {
        // So that the files have the kinds that they had in earlier runs.
        for point in rule.first_sight.iter().flat_map(|sight| &sight.known) {
            self.census.kind(&point.files, false);
        }
        self.rules.add(id, rule);
    }

    pub(super) fn sync_all(&mut self) {
        let at = self.journal.before_sync(None);
        self.journal.make_durable(at);
        self.images.end_first_start();
    }

    pub(super) fn list_states(&mut self, seed: u64) -> io::Result<CrashStates> {
        self.point = None;
        self.images.list(seed, &mut self.journal)
    }

    fn note_closed(&mut self) {
        self.descriptors.forget_closed();
        self.journal.note_closed(|file| self.descriptors.of(file).next().is_some());
    }

    pub(super) fn remove_rule(&mut self, id: RuleId) -> Hits {
        self.end_delays(|_, rule, _| rule == id);
        self.busy_until = Instant::now();
        self.rules.remove(id)
    }

    pub(super) fn forget(&mut self, thread: Thread) {
        self.end_delays(|held, _, _| held == thread);
        self.held.retain(|held| held.call.thread != thread);
        self.finish(thread, false);
        self.descriptors.forget(thread);
        self.has_lost_witness |= self.witnesses.remove(&thread);
    }

    /// Does what is due, and returns when to call it again at the latest.
    pub(super) fn advance(&mut self) -> Instant {
        let now = Instant::now();
        if now >= self.next_writeback {
            self.note_closed();
            self.journal.note_unmapped(|file| self.descriptors.is_mapped(file));
            self.journal.write_back();
            if !self.is_blocked() {
                self.point = self
                    .journal
                    .mapped_file()
                    .and_then(|name| self.images.point_of_mapping(kind_of(&name.to_string_lossy())));
            }
            self.rules.drop_unnoticed_breakpoints();
            self.next_writeback = now + WRITEBACK_INTERVAL;
        }
        self.end_delays(|_, _, until| until.is_some_and(|until| until <= now));
        if let Some(point) =
            self.point.take_if(|point| self.exclusive.is_none() && point.since + HOLD_AT_POINT <= now)
        {
            self.images.capture(point, &mut self.journal);
        }
        while !self.is_blocked()
            && let Some(index) = self.held.iter().position(|held| held.delays.is_empty())
        {
            let Held { call, stage, is_counted, .. } = self.held.remove(index);
            // The files may have changed meanwhile.
            if let Some(what) = self.decode_or_resume(call, stage) {
                self.execute(call, stage, what, is_counted);
            }
        }
        let ends = self.held.iter().flat_map(|held| &held.delays).filter_map(|(_, until)| *until);
        let point =
            self.point.as_ref().filter(|_| self.exclusive.is_none()).map(|point| point.since + HOLD_AT_POINT);
        ends.chain(point).fold(self.next_writeback, Instant::min)
    }

    fn end_delays(&mut self, has_ended: impl Fn(Thread, RuleId, Option<Instant>) -> bool) {
        for Held { call, since, delays, .. } in &mut self.held {
            for (rule, _) in delays.extract_if(.., |(rule, until)| has_ended(call.thread, *rule, *until)) {
                self.rules.update_hits(rule, |hits| hits.held += since.elapsed());
            }
        }
    }

    fn is_blocked(&self) -> bool {
        self.exclusive.is_some() || self.point.is_some() || self.rules.is_at_breakpoint()
    }

    fn hold(&mut self, call: Call, stage: Stage, delays: Vec<(RuleId, Option<Instant>)>) {
        self.held.push(Held { call, stage, is_counted: false, since: Instant::now(), delays });
    }

    pub(super) fn enter(&mut self, call: Call) {
        if call.number() == libc::SYS_mprotect && !self.has_read_only_mapping {
            return call.thread.resume();
        }
        self.begin(call, Stage::Entry);
    }

    fn begin(&mut self, call: Call, stage: Stage) {
        let Some(what) = self.decode_or_resume(call, stage) else {
            return;
        };
        // No rule and no crash point concerns these, so they need not wait.
        if matches!(what, FileCall::WriteOutside(..) | FileCall::MapReadOnly) {
            self.record(&what);
            return call.thread.resume();
        }
        if let Some((operation, [name, _])) = what.operation() {
            self.has_written |= name.is_relative() && matches!(operation, Operation::Write | Operation::Sync);
        }
        let delays = self.delays(&what);
        if delays.is_empty() && !self.is_blocked() {
            self.execute(call, stage, what, false);
        } else {
            self.hold(call, stage, delays);
        }
    }

    fn decode_or_resume(&mut self, call: Call, stage: Stage) -> Option<FileCall> {
        let decoded = match stage {
            Stage::Entry => decode::decode(&call, &self.data),
            // Another thread may have closed the descriptor.
            Stage::Flush(descriptor, (start, end), _) => Ok(self
                .data
                .descriptor(call.thread, descriptor)
                .map_or(FileCall::SyncAll, |target| Sync::of(target, start..end, true))),
            Stage::Return => Err(io::ErrorKind::NotFound.into()),
        };
        if let Err(error) = &decoded {
            // The files of a thread that was killed cannot be inspected either.
            if error.kind() != io::ErrorKind::NotFound && call.thread.call().is_some() {
                self.journal.give_up(Some(format!("the calls of {} ({error})", call.thread.program())));
            }
            call.thread.resume();
        }
        decoded.ok()
    }

    fn delays(&mut self, what: &FileCall) -> Vec<(RuleId, Option<Instant>)> {
        let bytes = match what {
            FileCall::Sync(syncs) => self.journal.unsynced_bytes(&syncs[0].target),
            FileCall::Write(write) => write.len(),
            _ => PAGE_BYTES,
        };
        let mut until = Instant::now();
        let rules = self.rules.hit(what, |action| matches!(action, Action::Stall | Action::Slow { .. }));
        let delays = rules.map(|(id, action)| {
            let Action::Slow { delay, bytes_per_second } = action else {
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

    fn execute(&mut self, call: Call, stage: Stage, mut what: FileCall, is_counted: bool) {
        let operation = what.operation();
        let kind = operation.and_then(|(operation, [name, _])| self.census.add(operation, name));
        if let Some(((operation, [name, _]), kind)) = operation.zip(kind.as_ref()).filter(|_| !is_counted) {
            self.point = self.images.point(operation, kind, name);
        }
        if self.point.is_none() {
            self.rules.reach(Moment::Before, &what, kind.as_deref());
        }
        if self.is_blocked() {
            let (since, delays) = (Instant::now(), Vec::new());
            return self.held.insert(0, Held { call, stage, is_counted: true, since, delays });
        }
        // `msync` has none.
        let descriptor = (call.number() != libc::SYS_msync).then(|| match (&what, stage) {
            (FileCall::Write(write), _) => write.descriptor,
            (_, Stage::Flush(descriptor, ..)) => descriptor,
            _ => call.arguments()[0],
        });
        let disturbed = match (&what, stage) {
            // Its sync has to fail before the position of its descriptor moves.
            (FileCall::Write(write), _) if write.is_synchronous && !write.is_positioned => self
                .disturb(call, &Sync::of(write.target.clone(), WHOLE_FILE, true), descriptor)
                .and_then(|_| self.disturb(call, &what, descriptor)),
            (_, Stage::Flush(.., false)) => Ok(None),
            _ => self.disturb(call, &what, descriptor),
        };
        let shortened = match disturbed {
            Ok(shortened) => shortened,
            Err(error) => return call.fail(error),
        };
        if let (Some(shortened), FileCall::Write(write)) = (shortened, &mut what) {
            write.bytes.end = write.bytes.start + shortened.arguments()[2];
            shortened.store();
        }
        let (may_break, since) = (self.rules.pass(&what, kind.as_deref()), self.record(&what));
        if matches!(stage, Stage::Flush(..)) {
            self.succeed(&what, kind.as_deref(), since);
            return self.hold(call, Stage::Return, Vec::new());
        }
        self.exclusive = self.journal.is_changing().then_some(call.thread);
        let needs_exit = match &what {
            FileCall::Write(write) => write.is_synchronous || shortened.is_some(),
            FileCall::Sync(_) | FileCall::SyncAll => true,
            FileCall::Space => self.rules.shows_full_disk(),
            _ => self.exclusive.is_some(),
        };
        if needs_exit || may_break {
            self.running.insert(call.thread, Running { call, what, kind, since });
            call.thread.resume_until_exit();
        } else {
            call.thread.resume();
        }
    }

    /// Applies the first rule that fails or shortens the call. Returns the shorter call, if there is one.
    fn disturb(
        &mut self,
        call: Call,
        what: &FileCall,
        descriptor: Option<u64>,
    ) -> Result<Option<Call>, Errno> {
        if let (FileCall::Sync(syncs), Some(number)) = (what, descriptor)
            && self.descriptors.pay_error(inode(&syncs[0].target.about), call.thread, number)
        {
            self.witnesses.extend(call.thread.process());
            return Err(Errno::EIO);
        }
        let write = if let FileCall::Write(write) = what { Some(write) } else { None };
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
            (Action::IoError { seed }, FileCall::Sync(syncs)) => {
                let target = &syncs[0].target;
                if target.about.is_file() {
                    self.descriptors.owe_error(inode(&target.about), call.thread, descriptor);
                }
                self.rules.update_hits(id, |hits| {
                    hits.bytes_dropped += self.journal.fail_sync(target, seed.wrapping_add(hits.calls))
                });
                self.witnesses.extend(call.thread.process());
                Err(Errno::EIO)
            }
            (Action::IoError { .. }, _) => Err(Errno::EIO),
            (Action::Full { .. }, _) => {
                write.and_then(|write| write.shortened(call, write.room())).map(Some).ok_or(Errno::ENOSPC)
            }
            _ => Ok(half()),
        }
    }

    /// Tells the journal what a call is about to do. Returns the point at which a sync begins.
    fn record(&mut self, what: &FileCall) -> Sequence {
        let journal = &mut self.journal;
        match what {
            FileCall::Write(write) => journal.before_write(&write.target, &write.bytes, write.is_direct),
            FileCall::WriteOutside(target, is_synchronous) => journal.write_outside(target, *is_synchronous),
            FileCall::Submit(calls) => calls.iter().for_each(|call| self.record_submitted(call)),
            FileCall::Map(targets) => targets.iter().for_each(|target| journal.before_mapping(target)),
            FileCall::MapReadOnly => self.has_read_only_mapping = true,
            FileCall::Sync(syncs) => {
                self.note_closed();
                return self.journal.before_sync(Some(syncs));
            }
            FileCall::SyncAll => return journal.before_sync(None),
            FileCall::WriteOut(target, reserved) => journal.before_write_out(target, *reserved),
            FileCall::Resize(resize) if resize.is_visible => {
                journal.before_resize(&resize.target, resize.cleared.clone(), resize.is_rewrite)
            }
            FileCall::Resize(resize) if resize.reserved.is_some() => {
                journal.before_write_out(&resize.target, resize.reserved)
            }
            FileCall::Name(_, change) => journal.before_naming(change),
            FileCall::Resize(_) | FileCall::Read(_) | FileCall::Space => {}
        }
        0
    }

    fn record_submitted(&mut self, call: &FileCall) {
        let since = self.record(call);
        match call {
            FileCall::Sync(syncs) => self.journal.after_sync(&syncs[0], since),
            FileCall::Write(write) if write.is_synchronous => {
                self.record_submitted(&Sync::of(write.target.clone(), write.bytes.clone(), true))
            }
            _ => {}
        }
    }

    /// A call has succeeded. A sync covers the changes before it began.
    fn succeed(&mut self, what: &FileCall, kind: Option<&str>, since: Sequence) {
        match what {
            FileCall::Sync(syncs) => syncs.iter().for_each(|sync| self.journal.after_sync(sync, since)),
            FileCall::SyncAll => self.journal.after_sync_all(since),
            _ => {}
        }
        self.rules.reach(Moment::After, what, kind);
    }

    /// The thread is no longer in the kernel. Returns its call, if that was one on a file.
    fn finish(&mut self, thread: Thread, has_failed: bool) -> Option<Running> {
        if self.exclusive.take_if(|changing| *changing == thread).is_some() {
            self.journal.after_change(has_failed);
        }
        self.running.remove(&thread)
    }

    /// Handles the exit of any call, and lets its thread go on in its turn.
    pub(super) fn exit(&mut self, thread: Thread) {
        // Most exits are those of waits, whose registers need not be read again.
        let is_on_file = self.running.contains_key(&thread);
        let result = is_on_file.then(|| thread.call()).flatten().map(|ended| ended.result());
        let Some(Running { call, what, kind, since }) =
            self.finish(thread, result.is_some_and(|result| result < 0))
        else {
            return thread.resume();
        };
        let Some(result) = result else { return };
        let call = call.with_result(result);
        call.store();
        if result < 0 {
            return thread.resume();
        }
        self.succeed(&what, kind.as_deref(), since);
        match what {
            FileCall::Write(write) if write.is_synchronous => {
                self.begin(
                    call,
                    Stage::Flush(
                        write.descriptor,
                        write.written(thread, result.cast_unsigned()),
                        write.is_positioned,
                    ),
                );
            }
            FileCall::Space => {
                // The free blocks, and those of them that are available to users.
                thread.write(call.arguments()[1] + offset_of!(libc::statfs, f_bfree) as u64, &[0, 0]);
                thread.resume();
            }
            _ if self.rules.is_at_breakpoint() => self.hold(call, Stage::Return, Vec::new()),
            _ => thread.resume(),
        }
    }
}
