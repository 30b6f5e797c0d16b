//! The clocks of a node.
//!
//! A change takes three steps. All processes are told to ask the tracer for the time; the new [`NodeTime`] begins where the old one
//! ends; and each process computes it by itself again once it has asked. So no reading mixes the two, the monotonic clock never goes back,
//! and the question proves that the node has read the changed clock.

mod time;
mod timeouts;
mod vdso;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::offset_of;
use std::{fs, io};

use nix::errno::Errno;

use super::abi::{
    ADJ_OFFSET_SS_READ, CLOCK_REALTIME, STA_NANO, SYS_adjtimex, SYS_clock_adjtime, SYS_clock_gettime,
    SYS_clock_settime, SYS_gettimeofday, SYS_settimeofday, SYS_time, timex,
};
use super::filter::{Argument, Filter};
use super::thread::{Call, Thread, field};
use crate::{ClockReadings, FastClock, Skew, Watch};
use time::{Clock, NodeTime, SECOND};
use timeouts::Wait;
use vdso::Stub;

/// A node that runs as root must not pass its wrong time on to the machine.
const SETTERS: [i64; 4] = [SYS_clock_settime, SYS_settimeofday, SYS_adjtimex, SYS_clock_adjtime];
const READERS: [i64; 3] = [SYS_clock_gettime, SYS_gettimeofday, SYS_time];

pub(super) fn add_calls(filter: &mut Filter, watch: Watch) {
    if watch.clocks {
        filter.stop(&SETTERS);
        filter.stop(&[SYS_gettimeofday, SYS_time]);
        Clock::all().for_each(|Clock(id)| filter.stop_if(SYS_clock_gettime, &[Argument::Bits(0, !0, id)]));
        timeouts::add_calls(filter, watch.drift);
    }
}

pub(super) fn handles(number: i64) -> bool {
    READERS.contains(&number) || SETTERS.contains(&number) || timeouts::has_timeout(number)
}

/// The clock and the address of the `timex`, if one of the [`SETTERS`] only asks for the time and how well it is synchronised.
fn query(call: &Call) -> Option<(i32, u64)> {
    let (clock, address) = match (call.number(), call.arguments()) {
        (SYS_adjtimex, [address, ..]) => (CLOCK_REALTIME, address),
        (SYS_clock_adjtime, [id, address, ..]) => (id as i32, address),
        _ => return None,
    };
    let [modes] = call.thread.read(address)?;
    [0, ADJ_OFFSET_SS_READ].contains(&(modes as u32)).then_some((clock, address))
}

pub(super) struct Clocks {
    time: NodeTime,
    /// The clocks without any skew.
    base: FastClock,
    /// Each with the real time of its start.
    skews: BTreeMap<usize, (Skew, i64, ClockReadings)>,
    changes: u16,
    /// The process of each thread.
    processes: HashMap<Thread, Thread>,
    /// By process. One without a stub has the machine's clocks.
    stubs: HashMap<Thread, Stub>,
    waits: HashMap<Thread, Wait>,
    /// The waits that the kernel is about to repeat.
    interrupted: HashMap<Thread, Wait>,
    /// The address of the `timex` that the kernel is filling in for a thread.
    queries: HashMap<Thread, u64>,
    unskewed: BTreeSet<String>,
}

impl Clocks {
    pub(super) fn new() -> Clocks {
        Clocks {
            time: NodeTime::of_machine(),
            base: FastClock { rate: 1, since_ms: 0 },
            skews: BTreeMap::new(),
            changes: 0,
            processes: HashMap::new(),
            stubs: HashMap::new(),
            waits: HashMap::new(),
            interrupted: HashMap::new(),
            queries: HashMap::new(),
            unskewed: BTreeSet::new(),
        }
    }

    pub(super) fn unskewed(&self) -> BTreeSet<String> {
        self.unskewed.clone()
    }

    /// For a new thread or process, before it runs.
    pub(super) fn adopt(&mut self, thread: Thread) {
        match thread.process() {
            Some(process) if process == thread => self.add_process(process, Stub::inherited(process)),
            process => self.processes.extend(process.map(|process| (thread, process))),
        }
    }

    /// For a new program, before it runs.
    pub(super) fn install(&mut self, process: Thread) {
        self.add_process(process, Stub::install(process));
    }

    fn add_process(&mut self, process: Thread, stub: io::Result<Stub>) {
        match stub {
            Ok(stub) => {
                stub.divert(self.changes);
                stub.set(self.time);
                self.processes.insert(process, process);
                self.stubs.insert(process, stub);
            }
            // The process was killed.
            Err(_) if process.call().is_none() => {}
            Err(error) => drop(self.unskewed.insert(format!("{} ({error})", process.program()))),
        }
    }

    pub(super) fn forget(&mut self, thread: Thread) {
        self.processes.remove(&thread);
        self.stubs.remove(&thread);
        self.waits.remove(&thread);
        self.queries.remove(&thread);
        self.interrupted.remove(&thread);
    }

    /// If the signal has a handler, an interrupted wait is not repeated.
    pub(super) fn note_signal(&mut self, thread: Thread, signal: i32) {
        let handled = || {
            u64::from_str_radix(field(&fs::read_to_string(thread.proc("status")).ok()?, "SigCgt:")?, 16).ok()
        };
        if self.interrupted.contains_key(&thread)
            && handled().is_none_or(|signals| signals >> (signal - 1) & 1 == 1)
        {
            self.interrupted.remove(&thread);
        }
    }

    pub(super) fn speed_up(&mut self, base: FastClock) {
        self.base = base;
        self.change(0);
    }

    /// How far the wall clock is ahead of one without a skew.
    fn ahead(&self) -> i64 {
        let elapsed = Clock::WALL.real() - self.base.since_ms.cast_signed() * 1_000_000;
        self.time.ahead() - elapsed * (i64::from(self.base.rate) - 1)
    }

    pub(super) fn add(&mut self, id: usize, skew: Skew) {
        self.skews.insert(id, (skew, Clock::MONOTONIC.real(), ClockReadings::default()));
        self.change(skew.jump_ms);
    }

    pub(super) fn remove(&mut self, id: usize) -> ClockReadings {
        let Some((skew, since, readings)) = self.skews.remove(&id) else {
            return ClockReadings::default();
        };
        let ahead_ns = self.ahead();
        let drifted_ms =
            (skew.rate - 1.0) * f64::from(self.base.rate) * (Clock::MONOTONIC.real() - since) as f64 / 1e6;
        self.change(-skew.jump_ms - drifted_ms as i64);
        ClockReadings { ahead_ns, ..readings }
    }

    fn change(&mut self, jump_ms: i64) {
        self.changes = self.changes.wrapping_add(1);
        self.stubs.values().for_each(|stub| stub.divert(self.changes));
        self.time.set_rate(
            self.skews.values().map(|(skew, ..)| skew.rate).product::<f64>() * f64::from(self.base.rate),
        );
        self.time.jump(if self.skews.is_empty() { -self.ahead() } else { jump_ms * 1_000_000 });
        self.stubs.values().for_each(|stub| stub.set(self.time));
        self.waits.values_mut().for_each(Wait::interrupt);
    }

    pub(super) fn enter(&mut self, call: Call) {
        let thread = call.thread;
        if SETTERS.contains(&call.number()) {
            return match query(&call) {
                Some((CLOCK_REALTIME, address)) => {
                    self.queries.insert(thread, address);
                    thread.resume_until_exit();
                }
                // The clock of a device.
                Some(_) => thread.resume(),
                None => call.fail(Errno::EPERM),
            };
        }
        let stub = self.stub(thread);
        // With some clock sources, the kernel's code makes a call to get the real time for the stub.
        let Some(stub) = stub.filter(|stub| !stub.is_kernel_code(call.caller())) else {
            return thread.resume();
        };
        if READERS.contains(&call.number()) {
            let clock = if call.number() == SYS_clock_gettime {
                Clock(call.arguments()[0] as i32)
            } else {
                Clock::WALL
            };
            stub.release(clock);
            let result = self.store_reading(call, stub, clock);
            self.note_reading(thread, clock);
            call.answer(result);
        } else if let Some(wait) = Wait::begin(call, stub, &self.time, self.interrupted.get(&thread)) {
            if wait.is_early {
                for (.., readings) in self.skews.values_mut() {
                    readings.early_timers.insert(thread.program());
                }
            }
            self.interrupted.remove(&thread);
            self.waits.insert(thread, wait);
            thread.resume_until_exit();
        } else {
            self.interrupted.remove(&thread);
            thread.resume();
        }
    }

    fn stub(&self, thread: Thread) -> Option<&Stub> {
        self.stubs.get(self.processes.get(&thread)?)
    }

    fn note_reading(&mut self, thread: Thread, clock: Clock) {
        for (.., readings) in self.skews.values_mut() {
            let readers = if clock.is_wall() { &mut readings.wall } else { &mut readings.monotonic };
            readers.insert(thread.program());
        }
    }

    /// Puts the node's time into the `timex` that the kernel has filled in. Its estimates of errors stay.
    fn answer_query(&self, thread: Thread, address: u64) -> Option<()> {
        let stub = self.stub(thread)?;
        thread.call().filter(|call| call.result() >= 0)?;
        let [status, _] = stub.load(address + offset_of!(timex, status) as u64)?;
        let unit = if status as i32 & STA_NANO == 0 { 1000 } else { 1 };
        let now = self.time.now(Clock::WALL);
        stub.store(address + offset_of!(timex, time) as u64, &[now / SECOND, now % SECOND / unit])
    }

    /// Does what one of the [`READERS`] asks for, and returns its result.
    fn store_reading(&self, call: Call, stub: &Stub, clock: Clock) -> i64 {
        let (now, [first, second, ..]) = (self.time.now(clock), call.arguments());
        let (seconds, nanoseconds) = (now / SECOND, now % SECOND);
        let optional = |address, words: &[i64]| {
            if address == 0 { Some(()) } else { stub.store(address, words) }
        };
        let result = match call.number() {
            SYS_time => optional(first, &[seconds]).map(|()| seconds),
            SYS_gettimeofday => {
                optional(first, &[seconds, nanoseconds / 1000]).and(optional(second, &[0])).map(|()| 0)
            }
            _ => stub.store(second, &[seconds, nanoseconds]).map(|()| 0),
        };
        result.unwrap_or(-(Errno::EFAULT as i64))
    }

    /// At the exit of any call. The thread stays stopped.
    pub(super) fn exit(&mut self, thread: Thread) {
        if let Some(address) = self.queries.remove(&thread)
            && self.answer_query(thread, address).is_some()
        {
            self.note_reading(thread, Clock::WALL);
        }
        let repeated = self.waits.remove(&thread).and_then(|wait| wait.end(self.stub(thread)?, &self.time));
        self.interrupted.extend(repeated.map(|wait| (thread, wait)));
    }
}
