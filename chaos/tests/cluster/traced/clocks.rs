//! Skewed clocks. A timeout that is not translated would last for hours here, so the deadline of an answer shows it.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use tracer::{FastClock, Request, Skew, Watch};

use super::Probe;

const CLOCKS: Watch = Watch {
    disks: false,
    reads: false,
    clocks: true,
    drift: true,
    fast_clock: None,
};
const DAY: i64 = 24 * 3600;

impl Probe {
    fn skew(&self, jump: i64, rate: f64) {
        self.ask(Request::AddSkew(
            0,
            Skew {
                jump_ms: jump * 1000,
                rate,
            },
        ));
    }

    fn number(&self, expression: &str) -> f64 {
        self.evaluate(expression).parse().unwrap()
    }

    fn assert_ahead(&self, seconds: i64) {
        let now = || {
            SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .unwrap()
                .as_secs_f64()
                + seconds as f64
        };
        // The first reading after a change comes from the tracer, and the others from the stub.
        for reading in [
            "time.time()",
            "time.time()",
            "time.mktime(time.localtime())",
            "int(os.popen('bash -c \"echo \\$EPOCHSECONDS\"').read())",
        ] {
            let (before, shown) = (now(), self.number(reading));
            assert!(
                (before - 1.1..now() + 0.1).contains(&shown),
                "{reading}: {shown} at {before}"
            );
        }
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
        assert!(
            report.readings.wall.contains("bash") && report.unskewed.is_empty(),
            "{report:?}"
        );
        probe.assert_ahead(0);
    }
    probe.skew(DAY, 1.0);
    assert!(
        probe.ask(Request::RemoveSkew(0)).readings.wall.is_empty(),
        "nothing has read it"
    );
}

#[test]
fn timeouts_follow_the_clock_of_the_node_even_if_it_changes_meanwhile() {
    let probe = Probe::start(CLOCKS);
    for (rate, seconds) in [(100_000.0, 10_000.0), (0.25, 0.05)] {
        probe.skew(DAY, rate);
        assert_eq!(
            [probe.evaluate(&format!("waits_fully({seconds})")), probe.answer()],
            ["waiting", "True"]
        );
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
    std::fs::write(probe.data().join("end"), "").unwrap();
    assert_eq!(probe.answer(), "0");
}

#[test]
fn a_fast_clock_counts_from_its_origin_and_is_what_a_healed_skew_returns_to() {
    let now = || {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap()
            .as_secs_f64()
    };
    let origin = now().floor() - 1000.0;
    let fast_clock = Some(FastClock {
        rate: 6,
        since_ms: origin as u64 * 1000,
    });
    let mut probe = Probe::start(Watch { fast_clock, ..CLOCKS });
    let assert_fast = |probe: &Probe| {
        let expected = || origin + 6.0 * (now() - origin);
        let (before, shown) = (expected(), probe.number("time.time()"));
        assert!(
            (before - 5.0..expected() + 5.0).contains(&shown),
            "{shown} at {before}"
        );
    };
    assert_fast(&probe);
    probe.skew(DAY, 2.0);
    probe.restart();
    probe.ask(Request::RemoveSkew(0));
    probe.run("time.sleep(12)");
    assert_fast(&probe);
}
