//! Translates timeouts from the clocks of a node to those of the machine, on which the kernel waits.
//!
//! Otherwise a clock that is an hour ahead would make each absolute timeout an hour longer, which no real clock does.

use std::fs;

use super::time::{Clock, NodeTime, SECOND};
use super::vdso::Stub;
use crate::engine::abi::*;
use crate::engine::filter::{Argument, Filter};
use crate::engine::thread::{Call, field};

/// Results by which the kernel repeats an interrupted call, unless a signal handler runs: from its start, or with its real deadline.
const ERESTARTNOHAND: i64 = -514;
const ERESTART_RESTARTBLOCK: i64 = -516;
const INTERRUPTED: i64 = -(EINTR as i64);
/// The bits of a futex's operation, without its flags.
const FUTEX_OPERATION: i32 = 0x7f;
const MILLISECOND: i64 = 1_000_000;
/// A time of more seconds means "never", and is left as it is.
const SECONDS_MAX: i64 = 1 << 32;

/// How a timeout is passed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Milliseconds,
    Timeval,
    Timespec,
    /// An `itimerspec`, for a timer that outlives the call.
    Timer,
}

/// Each call with a timeout, the index of that argument, and its form. `recvmmsg` is left out: it never waits for its timeout,
/// and only looks at it after each message.
const CALLS: [(i64, u8, Form); 20] = [
    (SYS_futex, 3, Form::Timespec),
    (SYS_futex_wait, 4, Form::Timespec),
    (SYS_futex_waitv, 3, Form::Timespec),
    (SYS_clock_nanosleep, 2, Form::Timespec),
    (SYS_mq_timedsend, 4, Form::Timespec),
    (SYS_mq_timedreceive, 4, Form::Timespec),
    (SYS_timerfd_settime, 2, Form::Timer),
    (SYS_timer_settime, 2, Form::Timer),
    (SYS_nanosleep, 0, Form::Timespec),
    (SYS_select, 4, Form::Timeval),
    (SYS_pselect6, 4, Form::Timespec),
    (SYS_poll, 2, Form::Milliseconds),
    (SYS_ppoll, 2, Form::Timespec),
    (SYS_epoll_wait, 3, Form::Milliseconds),
    (SYS_epoll_pwait, 3, Form::Milliseconds),
    (SYS_epoll_pwait2, 3, Form::Timespec),
    (SYS_semtimedop, 3, Form::Timespec),
    (SYS_rt_sigtimedwait, 2, Form::Timespec),
    (SYS_io_getevents, 4, Form::Timespec),
    (SYS_io_pgetevents, 4, Form::Timespec),
];

pub(super) fn has_timeout(number: i64) -> bool {
    CALLS.iter().any(|(call, ..)| *call == number)
}

/// Relative timeouts are stopped only `with_relative`.
pub(super) fn add_calls(filter: &mut Filter, with_relative: bool) {
    for (call, index, form) in CALLS {
        let is_given =
            if form == Form::Milliseconds { Argument::Positive(index) } else { Argument::NotNull(index) };
        match call {
            SYS_futex => {
                let absolute = [FUTEX_WAIT_BITSET, FUTEX_WAIT_REQUEUE_PI, FUTEX_LOCK_PI, FUTEX_LOCK_PI2];
                for operation in absolute.into_iter().chain(with_relative.then_some(FUTEX_WAIT)) {
                    filter.stop_if(call, &[Argument::Bits(1, FUTEX_OPERATION, operation), is_given]);
                }
            }
            _ if with_relative => filter.stop_if(call, &[is_given]),
            SYS_futex_wait | SYS_futex_waitv | SYS_mq_timedsend | SYS_mq_timedreceive => {
                filter.stop_if(call, &[is_given])
            }
            SYS_clock_nanosleep | SYS_timerfd_settime | SYS_timer_settime => {
                filter.stop_if(call, &[Argument::Bits(1, TIMER_ABSTIME, TIMER_ABSTIME)]);
            }
            _ => {}
        }
    }
}

/// What a timeout counts from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Now,
    Epoch(Clock),
}

/// `None` for a clock that is not skewed.
fn origin(call: &Call) -> Option<Origin> {
    let [first, flags, _, _, fifth, sixth] = call.arguments().map(|argument| argument as i32);
    let by_flag = |id| {
        Clock::of(id).map(|clock| if flags & TIMER_ABSTIME == 0 { Origin::Now } else { Origin::Epoch(clock) })
    };
    let proc = |name: &str| fs::read_to_string(call.thread.proc(name)).ok();
    match call.number() {
        SYS_futex => Some(match flags & FUTEX_OPERATION {
            FUTEX_WAIT => Origin::Now,
            operation if operation == FUTEX_LOCK_PI || flags & FUTEX_CLOCK_REALTIME != 0 => {
                Origin::Epoch(Clock::WALL)
            }
            _ => Origin::Epoch(Clock::MONOTONIC),
        }),
        SYS_futex_wait => Clock::of(sixth).map(Origin::Epoch),
        SYS_futex_waitv => Clock::of(fifth).map(Origin::Epoch),
        SYS_mq_timedsend | SYS_mq_timedreceive => Some(Origin::Epoch(Clock::WALL)),
        SYS_clock_nanosleep => by_flag(first),
        SYS_timerfd_settime => by_flag(field(&proc(&format!("fdinfo/{first}"))?, "clockid:")?.parse().ok()?),
        SYS_timer_settime => {
            let timers = format!("\n{}", proc("timers")?);
            by_flag(field(timers.split_once(&format!("\nID: {first}\n"))?.1, "ClockID:")?.parse().ok()?)
        }
        _ => Some(Origin::Now),
    }
}

impl Form {
    /// The nanoseconds in the unit of the second word.
    fn unit(self) -> i64 {
        if self == Form::Timeval { 1000 } else { 1 }
    }

    fn words(self, time: i64) -> [i64; 2] {
        let time = time + self.unit() - 1;
        [time / SECOND, time % SECOND / self.unit()]
    }

    /// `None` for a timeout that is zero, endless or invalid.
    fn read(self, stub: &Stub, argument: u64) -> Option<i64> {
        let [seconds, part] = match self {
            Form::Milliseconds => return Some(i64::from(argument as i32) * MILLISECOND),
            Form::Timer => stub.load(argument.wrapping_add(16))?,
            Form::Timeval | Form::Timespec => stub.load(argument)?,
        };
        let is_valid = (0..SECONDS_MAX).contains(&seconds) && (0..SECOND).contains(&part);
        is_valid.then(|| seconds * SECOND + part * self.unit()).filter(|time| *time > 0)
    }

    /// The argument for another time. The program's own memory is not changed, since other threads may use it.
    fn replace(self, stub: &Stub, call: &Call, argument: u64, time: i64) -> Option<u64> {
        let mut words = match self {
            Form::Milliseconds => {
                return Some(((time + MILLISECOND - 1) / MILLISECOND).min(i32::MAX.into()) as u64);
            }
            Form::Timer => stub.load(argument)?.to_vec(),
            Form::Timeval | Form::Timespec => Vec::new(),
        };
        words.extend(self.words(time));
        stub.store(call.scratch(), &words).map(|()| call.scratch())
    }
}

/// The call with another timeout, in its argument with this index.
fn with_timeout(call: Call, index: u8, timeout: u64) -> Call {
    if cfg!(target_arch = "aarch64") && call.number() == SYS_nanosleep {
        // The first argument has to stay. `ppoll` without descriptors ignores it, and sleeps as well.
        let poll = call.with_number(SYS_ppoll).with_argument(1, 0);
        return poll.with_argument(2, timeout).with_argument(3, 0);
    }
    call.with_argument(index.into(), timeout)
}

/// A call whose timeout was translated.
pub(super) struct Wait {
    /// As the program has made it.
    call: Call,
    form: Form,
    /// For a relative timeout: its end on the node's monotonic clock.
    deadline: Option<i64>,
    is_interrupted: bool,
    /// Whether it sets a timer that is due before the node's clock shows its time, as long as that clock stays as it is.
    pub(super) is_early: bool,
}

impl Wait {
    /// Translates the timeout of a call at its entry, if it needs that. `earlier` is the interrupted wait that the call may repeat.
    pub(super) fn begin(call: Call, stub: &Stub, time: &NodeTime, earlier: Option<&Wait>) -> Option<Wait> {
        let (_, index, form) = CALLS.into_iter().find(|(number, ..)| *number == call.number())?;
        let is_repeated = |earlier: &&Wait| {
            (earlier.call.number(), earlier.call.arguments()) == (call.number(), call.arguments())
        };
        let earlier = earlier.filter(is_repeated).and_then(|earlier| earlier.deadline);
        let origin =
            origin(&call).filter(|origin| *origin != Origin::Now || time.drifts() || earlier.is_some())?;
        let argument = call.arguments()[usize::from(index)];
        let given = form.read(stub, argument)?;
        // Any timeout may end this much late, and a translation stops the call a second time. Go makes hundreds of these in a second.
        if origin == Origin::Now && given <= MILLISECOND && time.real_span(given) < given {
            return None;
        }
        let (span, start, deadline) = match origin {
            Origin::Epoch(clock) => (given - time.now(clock), clock.real(), None),
            Origin::Now => {
                let now = time.now(Clock::MONOTONIC);
                let deadline = earlier.unwrap_or(now + given);
                (deadline - now, 0, Some(deadline))
            }
        };
        let exact = start + time.real_span(span);
        let mut real = exact;
        if form == Form::Timer {
            // A timer cannot be set again when a slow clock is healed, so it must not be prolonged.
            real = real.min(start + span).max(start + 1);
            // Nor must it be later than it would be once the wall clock is right again.
            if matches!(origin, Origin::Epoch(clock) if clock.is_wall()) && given > start {
                real = real.min(given);
            }
        }
        with_timeout(call, index, form.replace(stub, &call, argument, real)?).store();
        Some(Wait { call, form, deadline, is_interrupted: false, is_early: exact - real > MILLISECOND })
    }

    /// Makes the kernel repeat the call, so that it is translated for a clock that has changed.
    pub(super) fn interrupt(&mut self) {
        self.is_interrupted = true;
        self.call.thread.interrupt();
    }

    /// Gives the program its arguments back, at the exit of the call. Returns the wait if the kernel may repeat it.
    pub(super) fn end(self, stub: &Stub, time: &NodeTime) -> Option<Wait> {
        let result = match self.call.thread.call()?.result() {
            ERESTART_RESTARTBLOCK => ERESTARTNOHAND,
            INTERRUPTED if self.is_interrupted => ERESTARTNOHAND,
            result => result,
        };
        self.call.with_result(result).store();
        // These calls tell how much of their time is left.
        let remainder = match self.call.number() {
            SYS_select | SYS_pselect6 => Some(4),
            SYS_ppoll => Some(2),
            SYS_nanosleep if result == ERESTARTNOHAND => Some(1),
            SYS_clock_nanosleep if result == ERESTARTNOHAND => Some(3),
            _ => None,
        };
        if let Some((index, deadline)) = remainder.zip(self.deadline) {
            let left = (deadline - time.now(Clock::MONOTONIC)).max(0);
            stub.store(self.call.arguments()[index], &self.form.words(left));
        }
        (result == ERESTARTNOHAND).then_some(self)
    }
}
