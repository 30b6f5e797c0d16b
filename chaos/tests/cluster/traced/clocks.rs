//! Skewed clocks. A timeout that is not translated would last for hours here, so the deadline of an answer shows it.

use std::fs;
use std::process::{Command, Stdio};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use nix::sys::signal::Signal;
use tracer::{FastClock, Request, Skew, Watch};

use super::Probe;
use crate::runs::signal;

const CLOCKS: Watch =
    Watch { disks: false, reads: false, clocks: true, drift: true, fast_clock: None, crash_states: None };
const DAY: i64 = 24 * 3600;

/// A probe that has the functions of `clocks.py`.
fn with_raw_calls(watch: Watch) -> Probe {
    let probe = Probe::start(watch);
    probe.run(&format!("exec({:?}, globals())", include_str!("clocks.py")));
    probe
}

impl Probe {
    fn skew(&self, jump: i64, rate: f64) {
        self.ask(Request::AddSkew(0, Skew { jump_ms: jump * 1000, rate }));
    }

    fn number(&self, expression: &str) -> f64 {
        self.evaluate(expression).parse().unwrap()
    }

    fn assert_ahead(&self, seconds: i64) {
        // The first reading after a change comes from the tracer, and the others from the stub.
        for reading in [
            "time.time()",
            "time.time()",
            "time.mktime(time.localtime())",
            "int(os.popen('bash -c \"echo \\$EPOCHSECONDS\"').read())",
        ] {
            self.assert_shows(reading, seconds);
        }
    }

    /// The reading is this many seconds ahead of the machine's wall clock.
    fn assert_shows(&self, reading: &str, seconds: i64) {
        let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs_f64() + seconds as f64;
        let (before, shown) = (now(), self.number(reading));
        assert!((before - 1.1..now() + 0.1).contains(&shown), "{reading}: {shown} at {before}");
    }

    /// Returns when the probe sleeps in the kernel, or has answered already. A stop for the tracer has another state.
    fn await_sleep(&self) {
        testkit::eventually("a sleep", || {
            let status = fs::read_to_string(format!("/proc/{}/status", self.process.id())).unwrap();
            status.contains("State:\tS").then_some(()).ok_or(status)
        });
    }

    /// The answer of `wait_by`, which has to time out, unless this kernel is too old for the call.
    fn assert_timed_out(&self, call: &str) {
        let answer = self.answer();
        let is_missing = answer == "ENOSYS" && call.starts_with("futex_wait");
        assert!(answer == "True" || is_missing, "{call}: {answer}");
    }
}

#[test]
fn a_jump_moves_only_the_wall_clock_and_outlives_the_process() {
    let mut probe = Probe::start(CLOCKS);
    let (began, first) = (Instant::now(), probe.number("time.monotonic()"));
    for jump in [DAY, -DAY] {
        probe.skew(jump, 1.0);
        probe.assert_ahead(jump);
        probe.restart();
        probe.assert_ahead(jump);
        let passed = probe.number("time.monotonic()") - first;
        assert!((0.0..began.elapsed().as_secs_f64()).contains(&passed));
        let report = probe.ask(Request::RemoveSkew(0));
        assert!(report.readings.wall.contains("bash") && report.unskewed.is_empty(), "{report:?}");
        probe.assert_ahead(0);
    }
    probe.skew(DAY, 1.0);
    assert!(probe.ask(Request::RemoveSkew(0)).readings.wall.is_empty(), "nothing has read it");
}

#[test]
fn timeouts_follow_the_clock_of_the_node_even_if_it_changes_meanwhile() {
    let probe = Probe::start(CLOCKS);
    for (rate, seconds) in [(100_000.0, 10_000.0), (0.25, 0.05)] {
        probe.skew(DAY, rate);
        assert_eq!([probe.evaluate(&format!("waits_fully({seconds})")), probe.answer()], ["waiting", "True"]);
        probe.ask(Request::RemoveSkew(0));
    }
    probe.skew(0, 0.0001);
    assert_eq!(probe.evaluate("waits_fully(0.3)"), "waiting");
    probe.ask(Request::RemoveSkew(0));
    assert_eq!(probe.answer(), "True");
    probe.assert_ahead(0);
}

#[test]
fn the_monotonic_clock_never_goes_back() {
    let probe = Probe::start(CLOCKS);
    probe.run("time.monotonic()");
    probe.send("steps_back_until('end')");
    let (mut read, deadline) = (0, testkit::Deadline::start());
    for rate in [3.0, 0.1].into_iter().cycle() {
        probe.skew(-DAY, rate);
        std::thread::sleep(deadline.pause("readings", &read) / 10);
        read += probe.ask(Request::RemoveSkew(0)).readings.monotonic.len();
        if read >= 100 {
            break;
        }
    }
    fs::write(probe.data().join("end"), "").unwrap();
    assert_eq!(probe.answer(), "0");
}

#[test]
fn a_fast_clock_counts_from_its_origin_and_is_what_a_healed_skew_returns_to() {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
    let origin = now().floor() - 1000.0;
    let fast_clock = Some(FastClock { rate: 6, since_ms: origin as u64 * 1000 });
    let mut probe = Probe::start(Watch { fast_clock, ..CLOCKS });
    let assert_fast = |probe: &Probe| {
        let expected = || origin + 6.0 * (now() - origin);
        let (before, shown) = (expected(), probe.number("time.time()"));
        assert!((before - 5.0..expected() + 5.0).contains(&shown), "{shown} at {before}");
    };
    assert_fast(&probe);
    probe.skew(DAY, 2.0);
    probe.restart();
    probe.ask(Request::RemoveSkew(0));
    probe.run("time.sleep(12)");
    assert_fast(&probe);
}

#[test]
fn each_way_to_read_the_wall_clock_is_skewed_and_counts_as_a_reading() {
    let probe = with_raw_calls(CLOCKS);
    for reading in [
        "time_by('adjtimex')",
        "time_by('clock_adjtime', time.CLOCK_REALTIME)",
        "time_of_day(by_kernel=True)",
        "time_of_day(by_kernel=False)",
        // CLOCK_REALTIME_COARSE and CLOCK_REALTIME_ALARM.
        "time.clock_gettime(5)",
        "time.clock_gettime(8)",
    ] {
        probe.skew(DAY, 1.0);
        probe.assert_shows(reading, DAY);
        probe.assert_shows(reading, DAY);
        let readers = probe.ask(Request::RemoveSkew(0)).readings.wall;
        assert_eq!(Vec::from_iter(readers), ["python3"], "{reading}");
        probe.assert_shows(reading, 0);
    }
    assert_eq!(probe.evaluate("time_by('clock_adjtime', time.CLOCK_MONOTONIC)"), "ENOTSUP");
}

#[test]
fn each_absolute_wait_follows_a_jump() {
    let probe = with_raw_calls(Watch { drift: false, ..CLOCKS });
    for jump in [DAY, -DAY] {
        probe.skew(jump, 1.0);
        for call in ["clock_nanosleep", "futex", "futex_wait", "futex_waitv", "timerfd"] {
            assert_eq!(probe.evaluate(&format!("wait_by('{call}', 0.05, time.CLOCK_REALTIME)")), "waiting");
            probe.assert_timed_out(call);
        }
        probe.ask(Request::RemoveSkew(0));
    }
}

/// The kernel repeats the call after each change. On aarch64, its result has by then replaced its first argument, which for `nanosleep` is
/// the timeout.
#[test]
fn a_wait_goes_on_with_its_arguments_after_each_change_of_the_clock() {
    let probe = with_raw_calls(CLOCKS);
    for call in [
        "nanosleep",
        "clock_nanosleep",
        "ppoll",
        "epoll_pwait",
        "io_pgetevents",
        "futex",
        "futex_wait",
        "futex_waitv",
    ] {
        // If the repeated call had the translated timeout, it would outlast the test.
        probe.skew(0, 0.0001);
        assert_eq!(probe.evaluate(&format!("wait_by('{call}', 10_000)")), "waiting");
        for rate in [2.0, 1.0, 100_000.0] {
            probe.await_sleep();
            probe.skew(0, rate);
        }
        probe.assert_timed_out(call);
        probe.ask(Request::RemoveSkew(0));
    }
}

#[test]
fn a_handler_ends_a_repeated_sleep_which_tells_the_time_left_on_the_clock_of_the_node() {
    let probe = with_raw_calls(CLOCKS);
    probe.skew(0, 0.5);
    assert_eq!(probe.evaluate("left_after_signal(1_000_000)"), "waiting");
    probe.await_sleep();
    probe.skew(0, 0.1);
    // Only a signal that arrives in the repeated call ends it.
    let left = testkit::eventually("the end of the sleep", || {
        signal(&probe.process, Signal::SIGUSR1);
        probe.answers.try_recv()
    });
    assert!((900_000..1_000_000).contains(&left.parse().unwrap()), "{left}");
}

#[test]
fn a_timer_that_is_made_to_fire_early_is_reported() {
    let probe = with_raw_calls(CLOCKS);
    let absolute = "set_timer(time.CLOCK_REALTIME, ABSOLUTE, time.time_ns() + 10_000 * SECOND)";
    let relative = "set_timer(time.CLOCK_MONOTONIC, 0, 10_000 * SECOND)";
    for (jump, rate, timer, is_early) in [
        (-100, 1.0, absolute, true),
        (100, 1.0, absolute, false),
        (-100, 1.0, relative, false),
        (0, 0.5, relative, true),
        (0, 2.0, relative, false),
    ] {
        probe.skew(jump, rate);
        probe.run(timer);
        let programs = probe.ask(Request::RemoveSkew(0)).readings.early_timers;
        assert_eq!(programs.contains("python3"), is_early, "{jump} s, {rate}: {timer}");
    }
}

#[test]
fn the_leak_check_of_address_sanitizer_is_off_and_its_other_options_stay() {
    let probe = Probe::start(CLOCKS);
    for (given, expected) in [
        (None, "detect_leaks=0\n"),
        (Some("verbosity=1:detect_leaks=1"), "verbosity=1:detect_leaks=1:detect_leaks=0\n"),
    ] {
        let mut command = Command::new("printenv");
        command.arg("ASAN_OPTIONS").env_remove("ASAN_OPTIONS");
        command.envs(given.map(|options| ("ASAN_OPTIONS", options)));
        let process = probe.tracer.enclose(&command).stdout(Stdio::piped()).spawn().unwrap();
        probe.ask(Request::Attach(process.id().cast_signed()));
        let output = process.wait_with_output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    }
}
