//! Wakes the driver when an arrival is due.
//!
//! Tokio's timer rounds to a millisecond, longer than many operations take. So the pacer arms a kernel `timerfd` for an
//! absolute time and waits for it in the reactor of the driver's own current-thread runtime, without a second thread.
//! If `timerfd` is unavailable, tokio's timer is used, and the recorded lateness shows it.
//!
//! Wakes are exact up to 4,000 a second. Above that, once a short burst allowance is used up, they are rounded up to
//! the next quantum of 250 µs, so that a higher rate costs no more wakes. A wait allocates nothing, can be cancelled
//! and repeated, and never ends early. The pacer does not spin: on a shared machine the scheduler would take the core
//! away exactly when it matters. It does not decide what starts; the driver measures its own lateness against the plan.

use std::time::{Duration, Instant};

/// Interval between bundled wakes: 4,000 a second.
const QUANTUM: Duration = Duration::from_micros(250);

/// Wakes that may be closer together than a quantum before bundling starts, as random arrivals well below the limit
/// are. The allowance refills by one per quantum.
const BURST_ALLOWANCE: u32 = 64;

/// Waits for one planned instant at a time.
#[derive(Debug)]
pub struct Pacer {
    /// Start of the first quantum.
    origin: Instant,
    /// A wake before this instant exceeds the allowance (virtual scheduling algorithm of ITU-T I.371, annex A, with a
    /// quantum as increment).
    exact_from: Instant,
    #[cfg(target_os = "linux")]
    timer: Option<linux::Timer>,
    #[cfg(target_os = "linux")]
    _slack: Option<linux::Slack>,
}

impl Pacer {
    /// A pacer whose quanta start at `origin`. It uses the reactor and timer of the current tokio runtime, and lowers
    /// the timer slack of the current thread until it is dropped.
    pub fn new(origin: Instant) -> Pacer {
        Pacer {
            origin,
            exact_from: origin,
            #[cfg(target_os = "linux")]
            timer: linux::Timer::new().ok(),
            #[cfg(target_os = "linux")]
            _slack: linux::Slack::lower(),
        }
    }

    /// Whether waits are exact to microseconds; if not, tokio's millisecond timer is in use.
    pub fn is_precise(&self) -> bool {
        #[cfg(target_os = "linux")]
        return self.timer.is_some();
        #[cfg(not(target_os = "linux"))]
        return false;
    }

    /// Waits until `due`, or until the end of its quantum if the allowance is used up. Returns at once if `due` has
    /// passed, and never if it is `None`.
    ///
    /// Cancel safe: a dropped wait leaves only an armed timer, which the next wait reuses or rearms.
    pub async fn wait_until(&mut self, due: Option<Instant>) {
        let Some(due) = due else {
            return std::future::pending().await;
        };
        if Instant::now() >= due {
            return;
        }
        let due = self.rounded(due);
        self.sleep_until(due).await;
        self.count_wake(Instant::now());
    }

    async fn sleep_until(&mut self, due: Instant) {
        #[cfg(target_os = "linux")]
        if let Some(timer) = &mut self.timer {
            match timer.wait_until(due).await {
                Ok(()) => return,
                // The kernel timer failed: use tokio's from now on.
                Err(_) => self.timer = None,
            }
        }
        tokio::time::sleep_until(due.into()).await;
    }

    /// `due` itself while the allowance lasts, then the end of its quantum.
    fn rounded(&self, due: Instant) -> Instant {
        if due >= self.exact_from {
            return due;
        }
        let since = due.saturating_duration_since(self.origin);
        let quantum = QUANTUM.as_nanos();
        let missing = (quantum - since.as_nanos() % quantum) % quantum;
        // Less than a quantum, so the cast cannot truncate.
        due + Duration::from_nanos(missing as u64)
    }

    fn count_wake(&mut self, now: Instant) {
        let full = now.checked_sub(QUANTUM * BURST_ALLOWANCE).unwrap_or(self.origin);
        self.exact_from = self.exact_from.max(full) + QUANTUM;
    }
}

#[cfg(target_os = "linux")]
mod linux {
    //! The kernel's timer in tokio's reactor.

    use std::io;
    use std::os::fd::{AsFd, AsRawFd, RawFd};
    use std::path::PathBuf;
    use std::time::{Duration, Instant};

    use nix::sys::time::TimeSpec;
    use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
    use nix::time::clock_gettime;
    use tokio::io::unix::AsyncFd;

    /// Pairs of clock readings taken; the closest pair is used.
    const CLOCK_SAMPLES: usize = 8;

    #[derive(Debug)]
    pub(super) struct Timer {
        fd: AsyncFd<Descriptor>,
        same_moment: (Instant, Duration),
        armed_for: Option<Instant>,
    }

    /// Adapts a [`TimerFd`] to [`AsyncFd`], which needs a raw descriptor.
    #[derive(Debug)]
    struct Descriptor(TimerFd);

    impl AsRawFd for Descriptor {
        fn as_raw_fd(&self) -> RawFd {
            self.0.as_fd().as_raw_fd()
        }
    }

    impl Timer {
        pub(super) fn new() -> io::Result<Timer> {
            let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
            let fd = TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?;
            #[expect(
                deprecated,
                reason = "its successor is unsafe, which is forbidden here; a TimerFd owns its descriptor and keeps it open"
            )]
            let fd = AsyncFd::with_interest(Descriptor(fd), tokio::io::Interest::READABLE)?;
            Ok(Timer { fd, same_moment: read_both_clocks()?, armed_for: None })
        }

        pub(super) async fn wait_until(&mut self, due: Instant) -> io::Result<()> {
            if self.armed_for != Some(due) {
                let (instant, monotonic) = self.same_moment;
                let at = monotonic + due.saturating_duration_since(instant);
                // Rearming discards an unread expiry. The reactor may still report it, so the clock decides.
                self.fd.get_ref().0.set(
                    Expiration::OneShot(TimeSpec::from_duration(at)),
                    TimerSetTimeFlags::TFD_TIMER_ABSTIME,
                )?;
                self.armed_for = Some(due);
            }
            while Instant::now() < due {
                self.fd.readable().await?.clear_ready();
            }
            Ok(())
        }
    }

    /// One moment on both clocks. `Instant` is `CLOCK_MONOTONIC` on Linux but does not reveal its value, so the offset
    /// is measured. The system clock is read after the `Instant`, hence the timer can only be late, by at most the time
    /// between the two readings: a fraction of a microsecond for the closest pair. Both clocks run at the same speed,
    /// so one measurement is enough.
    fn read_both_clocks() -> io::Result<(Instant, Duration)> {
        let mut closest: Option<(Duration, Instant, Duration)> = None;
        for _ in 0..CLOCK_SAMPLES {
            let before = Instant::now();
            let monotonic = clock_gettime(nix::time::ClockId::CLOCK_MONOTONIC)?;
            let distance = before.elapsed();
            if closest.is_none_or(|(least, ..)| distance < least) {
                closest = Some((distance, before, Duration::from(monotonic)));
            }
        }
        closest
            .map(|(_, instant, monotonic)| (instant, monotonic))
            .ok_or_else(|| io::Error::other("no clock was read"))
    }

    /// Lowers the timer slack of a thread, because by default the kernel rounds its sleeps up by 50 µs. Restored on
    /// drop, because child processes inherit it.
    #[derive(Debug)]
    pub(super) struct Slack {
        file: PathBuf,
        before: String,
    }

    impl Slack {
        /// `None` if the slack cannot be changed; the recorded lateness shows it.
        pub(super) fn lower() -> Option<Slack> {
            let file = PathBuf::from(format!("/proc/{}/timerslack_ns", nix::unistd::gettid()));
            let before = std::fs::read_to_string(&file).ok()?;
            std::fs::write(&file, "1").ok()?;
            Some(Slack { file, before })
        }
    }

    impl Drop for Slack {
        fn drop(&mut self) {
            // This fails only if the thread is gone, and its slack with it.
            let _ = std::fs::write(&self.file, self.before.trim());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::Future;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    #[tokio::test]
    async fn no_wait_ends_before_its_instant() {
        let mut pacer = Pacer::new(Instant::now());
        for micros in [0, 10, 300, 1_000, 5_000, 20] {
            let due = Instant::now() + Duration::from_micros(micros);
            pacer.wait_until(Some(due)).await;
            assert!(Instant::now() >= due);
        }
    }

    #[tokio::test]
    async fn a_dropped_wait_does_not_disturb_the_next() {
        let mut pacer = Pacer::new(Instant::now());
        let mut context = Context::from_waker(Waker::noop());
        for far in [1, 3_600_000] {
            let due = Instant::now() + Duration::from_millis(far);
            // Polled once, so that the timer is armed, then dropped.
            let _ = pin!(pacer.wait_until(Some(due))).as_mut().poll(&mut context);
            // Neither an unread expiry nor a distant one may end or delay the next wait.
            let due = Instant::now() + Duration::from_millis(20);
            pacer.wait_until(Some(due)).await;
            assert!(Instant::now() >= due);
        }
    }

    #[tokio::test]
    async fn a_wait_for_the_past_ends_without_waiting() {
        let mut pacer = Pacer::new(Instant::now());
        let due = Instant::now();
        let mut context = Context::from_waker(Waker::noop());
        assert_eq!(pin!(pacer.wait_until(Some(due))).as_mut().poll(&mut context), Poll::Ready(()));
    }

    #[tokio::test]
    async fn without_a_kernel_timer_it_still_waits() {
        let mut pacer = Pacer::new(Instant::now());
        #[cfg(target_os = "linux")]
        {
            pacer.timer = None;
        }
        assert!(!pacer.is_precise());
        let due = Instant::now() + Duration::from_millis(3);
        pacer.wait_until(Some(due)).await;
        assert!(Instant::now() >= due);
    }

    /// Simulates arrivals `gap` apart with perfect wakes. Returns the number of wakes, and how many of them were exact.
    async fn wakes(gap: Duration, arrivals: u32) -> (u32, u32) {
        let origin = Instant::now();
        let mut pacer = Pacer::new(origin);
        let (mut wakes, mut exact, mut now) = (0, 0, origin);
        for number in 1..=arrivals {
            let due = origin + gap * number;
            if due > now {
                now = pacer.rounded(due);
                pacer.count_wake(now);
                wakes += 1;
                exact += u32::from(now == due);
            }
        }
        (wakes, exact)
    }

    #[tokio::test]
    async fn below_the_limit_every_wake_is_exact_and_above_it_they_are_bundled() {
        assert_eq!(wakes(Duration::from_micros(500), 2_000).await, (2_000, 2_000));
        assert_eq!(wakes(Duration::from_micros(251), 2_000).await, (2_000, 2_000));
        // 20,000 arrivals in one second: 4,000 quanta, plus the allowance.
        let (count, _) = wakes(Duration::from_micros(50), 20_000).await;
        assert!((3_900..=4_000 + BURST_ALLOWANCE).contains(&count), "{count}");
    }
}
