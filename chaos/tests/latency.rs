//! Limits on latency among the checks of a scenario.

use record::CheckStatus;
use scenario::Scenario;

use crate::runs::{Scratch, chaos, printed};

const SLOW_LINKS: &str = "faults: [latency: { target: all, delay: 40ms, at: 2s, for: 3s }]";

fn scenario(limits: &str, rest: &str) -> String {
    format!("name: a\nduration: 8s\nchecks: {{ recovers_within: 3s, latency: {{ {limits} }} }}\n{rest}\n")
}

/// Simulates a scenario, and returns what was printed.
fn simulate(scratch: &Scratch, text: &str, code: i32) -> String {
    printed(&scratch.run(&scratch.write(text), &["--engine", "sim", "--seed", "1"]), code)
}

#[test]
fn slow_links_break_a_limit_that_every_kind_of_load_meets_without_them() {
    for workload in [
        "workload: { rate: 100/s, clients: 32 }",
        "workload: { groups: [{ at: leader, mix: { put: 1, get: 1 }, clients: 32 }] }",
    ] {
        let scratch = Scratch::new();
        simulate(&scratch, &scenario("p90: 70ms", workload), 0);
        assert_eq!(scratch.status_of("latency"), CheckStatus::Pass);

        let (scratch, slow) = (Scratch::new(), format!("{workload}\n{SLOW_LINKS}"));
        let summary = simulate(&scratch, &scenario("p50: 70ms, p90: 70ms", &slow), 3);
        assert!(summary.contains("latency: p90 is") && !summary.contains("p50 is"), "{summary}");
        let out = scratch.out().display().to_string();
        printed(&chaos(&["check", &out]).output().unwrap(), 3);
        let mut replay = chaos(&["replay", &out, "--out", &format!("{out}-again")]);
        assert!(printed(&replay.output().unwrap(), 3).contains("(latency); reproduced"));
    }
}

/// One client needs less than 200 ms for each operation, but cannot keep up.
#[test]
fn the_wait_for_a_free_client_counts() {
    let rest = format!("workload: {{ rate: 30/s, clients: 1 }}\n{SLOW_LINKS}");
    let scratch = Scratch::new();
    simulate(&scratch, &scenario("p90: 500ms", &rest), 3);
    assert_eq!(scratch.status_of("latency"), CheckStatus::Liveness);
}

#[test]
fn a_percentile_of_too_few_operations_is_no_pass() {
    let summary = simulate(&Scratch::new(), &scenario("p99.9: 1s", "workload: { rate: 50/s }"), 4);
    assert!(summary.contains("p99.9 needs 10,000 operations"), "{summary}");
}

#[test]
fn wrong_limits_are_refused() {
    for (limits, expected) in [
        ("", "allowed: p50, p90, p95, p99, p99.9, max"),
        ("p98: 1s", "allowed: p50, p90, p95, p99, p99.9, max"),
        ("p99: 0s", "a limit of no length"),
        ("p99: 50", "has no unit"),
    ] {
        let error = Scenario::parse("a.yaml", &scenario(limits, "")).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}
