//! Decides whether the results of a load run can be trusted. `set_verdict` does so once, when all data is complete, for
//! every kind of run (single runs, probes of a search, runs of several agents, `chaos`).
//!
//! The rules, in order; the first that applies is the verdict:
//!
//! 1. **too thin**: fewer than [`OK_MIN`] operations completed, or the load lasted less than [`MEASURED_MIN`].
//! 2. **generator-bound**, in an open loop: more than [`LATE_SHARE_MAX`] of the operations started late. Late means a
//!    start delay above both the configured limit ([`LATENESS_LIMIT`] unless [`crate::LoadConfig::lateness_limit`] is
//!    set) and a tenth of the median service time, which excludes the delay. The generator then distorts the results.
//!    If many arrivals waited for a free slot, which is the store's fault, only the scheduler delay counts. With fewer
//!    than 1,000 arrivals, the share of late ones must be statistically significant.
//! 3. **generator-bound**: the process used more than [`CPU_SHARE_MAX`] of the cores given to the client. Does not
//!    apply if the process does other work too ([`crate::LoadConfig::client_cores`] is absent).
//! 4. **overloaded**, in an open loop: operations were never sent although the run was not stopped early, or more than
//!    [`WAITED_SHARE_MAX`] of the arrivals had to wait because --max-in-flight was reached. (If more operations were
//!    never sent than had to wait, the generator is the cause, and rule 2 applies.) By rules 2 and 3 the generator was
//!    on time and had spare CPU, so the store did not keep up: the results are valid for an overloaded store. Does not
//!    apply if outages are part of the plan ([`crate::LoadConfig::waits_are_expected`]).
//! 5. **unsteady**, in an open loop at a constant rate without planned outages: the backlog grew until the end.
//! 6. **noisy**, in every loop without planned outages: no operation completed for longer than both [`STALL_MIN`] and
//!    [`STALL_SHARE_MAX`] of the run, although some were waiting.
//! 7. **noisy**, in an open loop at a constant rate and in a closed loop, without planned outages: steal time exceeded
//!    [`STEAL_MAX`], the throughput of the intervals varied by more than [`VARIATION_MAX`], or the confidence interval
//!    of the median was wider than [`MEDIAN_WIDTH_MAX`] or did not exist, unless almost all latencies were
//!    that similar.
//! 8. **noisy**, if the whole machine was sampled: processes other than the generator and its servers used more than
//!    [`OTHERS_SHARE_MAX`] of the machine's cores. For an overloaded store, this is added to the reason.
//! 9. **generator-bound** instead of overloaded or unsteady, and in a closed loop or with planned outages also instead
//!    of valid or noisy: other processes were busy, and the generator's thread ran or waited for a core for more than
//!    [`CPU_SHARE_MAX`] of the time. Like rule 3, not if the process does other work too. Not if a server on this
//!    machine could not be sampled either: it may be the busy process.
//! 10. **generator-bound** instead of all verdicts of the rules 4 to 8, and instead of valid: the CPU limit of the
//!     generator's container throttled it in more than [`CPU_LIMIT_SHARE`]
//!     of the periods. Like rule 3, not if the process does other work too. Not if a server was throttled as well: they
//!     may share the limit.
//! 11. **generator-bound** like rule 10, but in any process: a client program had [no time to spare](busy_client_program).
//!
//! Rules 9 to 11 also apply to runs that are not sampled: CPU times at the start and the end are enough for them.
//!
//! If several generators made the run, the worst of their verdicts and of the combined verdict counts.
//!
//! The verdict does not depend on whether the store's responses were correct.

mod background_load;
mod client_program;
pub(crate) mod decision;
mod evidence;
mod parts;
pub(crate) mod steadiness;

use std::time::Duration;

use record::format::duration;
use record::statistics::share_interval;
use record::{LoadVerdict, Nanos, Percentiles};

use crate::clock::nanos;

pub use crate::run_data::Stall;
pub use background_load::OTHERS_SHARE_MAX;
pub use client_program::busy_client_program;
pub use steadiness::{
    GROWTH_SECONDS_MIN, MEDIAN_WIDTH_MAX, SLICES_MIN, STEAL_MAX, Steadiness, VARIATION_MAX,
};

/// Minimum number of completed operations.
pub const OK_MIN: u64 = 100;
/// Minimum duration of the load: in a shorter one, ramp-up and shutdown dominate.
pub const MEASURED_MIN: Duration = Duration::from_millis(100);
/// Default limit of the start delay, for a generator that has the process to itself.
pub const LATENESS_LIMIT: Duration = Duration::from_millis(1);
/// Maximum share of operations that start late.
pub const LATE_SHARE_MAX: f64 = 0.01;
/// Shorter stalls are ignored.
pub const STALL_MIN: Duration = Duration::from_secs(1);
/// Stalls below this share of the run are ignored.
pub const STALL_SHARE_MAX: f64 = 0.1;
/// Maximum share of the client's cores that the generator may use.
pub const CPU_SHARE_MAX: f64 = 0.8;
/// Accepted share of throttled periods of a container; the Kubernetes monitoring mixin warns at the same value.
pub const CPU_LIMIT_SHARE: f64 = 0.25;
/// Maximum share of arrivals that may wait for a free slot.
pub const WAITED_SHARE_MAX: f64 = 0.01;

/// The data that decides the verdict.
#[derive(Debug, Clone)]
pub struct Evidence {
    /// Operations that completed ok.
    pub ok: u64,
    /// Duration of the load without the warm-up, if known.
    pub measured: Option<Duration>,
    /// Start delay of arrivals, as far as the generator caused it; absent in a closed loop.
    pub lateness: Option<Percentiles>,
    /// Arrivals with a delay above [`lateness_allowed`]; absent in a closed loop.
    pub late: Option<u64>,
    /// Delays up to this are always accepted.
    pub lateness_limit: Duration,
    /// Median service time of ok operations.
    pub service_p50: Option<Nanos>,
    /// CPU time used and wall time elapsed, both in nanoseconds, and the cores given to the client.
    pub cpu: Option<(Nanos, Nanos, u32)>,
    /// Waits for a free slot; absent in a closed loop and if outages are expected.
    pub waits: Option<Waits>,
    /// The longest time without a completed operation while some were waiting; absent if outages are expected.
    pub stall: Option<Stall>,
    /// Data for the steadiness rules; absent if the rate changes by plan or outages are expected.
    pub steadiness: Option<Steadiness>,
}

/// The accepted start delay for a configured limit and a median service time.
pub fn lateness_allowed(limit: Duration, service_p50: Option<Nanos>) -> Nanos {
    nanos(limit).max(service_p50.unwrap_or(0) / 10)
}

/// How often an open loop reached the limit of operations in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Waits {
    /// Arrivals without the warm-up.
    pub planned: u64,
    /// Arrivals that found the limit reached.
    pub waited: u64,
    /// Arrivals that were never sent.
    pub unsent: u64,
    /// The run was stopped early, which leaves operations unsent.
    pub stopped: bool,
    /// The limit of operations in flight.
    pub max_in_flight: usize,
}

impl Waits {
    /// Whether more than [`WAITED_SHARE_MAX`] of the arrivals had to wait.
    pub fn exceed_limit(&self) -> bool {
        self.waited as f64 > self.planned as f64 * WAITED_SHARE_MAX
    }
}

/// Applies the rules.
pub fn judge(evidence: &Evidence) -> LoadVerdict {
    if evidence.ok < OK_MIN {
        return LoadVerdict::TooThin(format!(
            "only {} completed; at least {OK_MIN} are needed",
            record::format::count(evidence.ok, "operation")
        ));
    }
    if let Some(measured) = evidence.measured.filter(|measured| *measured < MEASURED_MIN) {
        return LoadVerdict::TooThin(format!(
            "the load lasted {}; at least {} ms are needed",
            duration(nanos(measured)),
            MEASURED_MIN.as_millis()
        ));
    }
    if let Some(reason) =
        too_late(evidence).or_else(|| too_busy(evidence)).or_else(|| never_sent(evidence.waits.as_ref()?))
    {
        return LoadVerdict::GeneratorBound(reason);
    }
    let stall = evidence.stall.as_ref().and_then(stalled);
    if let Some(reason) = evidence.waits.as_ref().and_then(overloaded) {
        let stall = stall.map_or_else(String::new, |stall| format!("; {stall}"));
        return LoadVerdict::Overloaded(reason + &stall);
    }
    let steadiness = evidence.steadiness.as_ref();
    steadiness
        .and_then(steadiness::growing_backlog)
        .map(LoadVerdict::Unsteady)
        .or_else(|| stall.map(LoadVerdict::Noisy))
        .or_else(|| steadiness.and_then(steadiness::noise).map(LoadVerdict::Noisy))
        .unwrap_or(LoadVerdict::Valid)
}

fn too_late(evidence: &Evidence) -> Option<String> {
    let lateness = evidence.lateness.as_ref()?;
    let limit = lateness_allowed(evidence.lateness_limit, evidence.service_p50);
    let advice = "lower the rate, or give the load generator a dedicated core";
    let Some(p99) = lateness.p99 else {
        let late = evidence.late?;
        let share = share_interval(late as f64, lateness.count as f64)?;
        return (share.low > LATE_SHARE_MAX).then(|| {
            format!(
                "the load generator fell behind: {late} of {} operations were started more than {} ms late (limit {:.0} %): {advice}",
                lateness.count,
                ms(limit),
                LATE_SHARE_MAX * 100.0
            )
        });
    };
    (p99 > limit).then(|| {
        format!(
            "the load generator fell behind: 1 % of the operations were started more than {} ms late (limit {} ms): {advice}",
            ms(p99),
            ms(limit)
        )
    })
}

/// The reason if operations were never sent although slots were free.
fn never_sent(waits: &Waits) -> Option<String> {
    let Waits { planned, unsent, waited, stopped, .. } = *waits;
    (unsent > waited && !stopped).then(|| {
        format!(
            "{unsent} of {planned} operations were never sent, although slots were free: lower the rate, or give the \
             generator a dedicated core"
        )
    })
}

/// The reason if the stall exceeds the limits.
fn stalled(stall: &Stall) -> Option<String> {
    let limit = nanos(STALL_MIN).max((stall.measured as f64 * STALL_SHARE_MAX) as Nanos);
    (stall.length > limit).then(|| {
        format!(
            "stall: no response for {}, starting {} into the measured time (limit {})",
            duration(stall.length),
            duration(stall.from),
            duration(limit)
        )
    })
}

fn too_busy(evidence: &Evidence) -> Option<String> {
    let (used, wall, cores) = evidence.cpu?;
    let share = used as f64 / (wall.max(1) as f64 * f64::from(cores.max(1)));
    (share > CPU_SHARE_MAX).then(|| {
        format!(
            "the load generator used {:.0} % of its {} (limit {:.0} %): \
             lower the rate, or spread the load over several generators",
            share * 100.0,
            record::format::count(cores, "core"),
            CPU_SHARE_MAX * 100.0
        )
    })
}

fn overloaded(waits: &Waits) -> Option<String> {
    let Waits { planned, waited, unsent, stopped, max_in_flight } = *waits;
    let what = if unsent > 0 && !stopped {
        format!("{unsent} of {planned} operations were never sent, and {waited} arrivals")
    } else if waits.exceed_limit() {
        format!("{waited} of {planned} arrivals")
    } else {
        return None;
    };
    Some(format!(
        "the store could not keep up: {what} had to wait because of {} in flight (limit {:.0} %); \
         these results are valid for an overloaded store: lower the rate, or raise --max-in-flight",
        record::format::count(max_in_flight, "operation"),
        WAITED_SHARE_MAX * 100.0
    ))
}

fn ms(nanos: Nanos) -> f64 {
    (nanos as f64 / 1e4).round() / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    const WAITS: Waits = Waits { planned: 5000, waited: 50, unsent: 0, stopped: false, max_in_flight: 64 };

    fn evidence() -> Evidence {
        Evidence {
            ok: 5000,
            measured: Some(Duration::from_secs(5)),
            lateness: Some(Percentiles { p99: Some(MS / 2), ..Percentiles::default() }),
            late: Some(0),
            lateness_limit: LATENESS_LIMIT,
            service_p50: Some(2 * MS),
            cpu: Some((MS, 10 * MS, 1)),
            waits: Some(WAITS),
            stall: None,
            steadiness: None,
        }
    }

    fn late(p99: Nanos, service_p50: Option<Nanos>) -> Evidence {
        Evidence {
            lateness: Some(Percentiles { p99: Some(p99), ..Percentiles::default() }),
            service_p50,
            ..evidence()
        }
    }

    #[test]
    fn each_rule_applies_beyond_its_limit_only() {
        let bound = |evidence: &Evidence| matches!(judge(evidence), LoadVerdict::GeneratorBound(_));
        assert_eq!(judge(&evidence()), LoadVerdict::Valid);
        assert!(!bound(&late(MS, Some(2 * MS))) && bound(&late(MS + 1, Some(2 * MS))));
        assert!(!bound(&late(4 * MS, Some(40 * MS))) && bound(&late(4 * MS + 1, Some(40 * MS))));
        assert!(bound(&late(MS + 1, None)));
        let cpu = |used| Evidence { cpu: Some((used, 10 * MS, 2)), ..evidence() };
        assert!(!bound(&cpu(16 * MS)) && bound(&cpu(16 * MS + 1)));
    }

    #[test]
    fn the_lateness_limit_is_configurable() {
        let generous = |p99| Evidence { lateness_limit: Duration::from_millis(20), ..late(p99, None) };
        assert_eq!(judge(&generous(20 * MS)), LoadVerdict::Valid);
        assert!(matches!(
            judge(&generous(20 * MS + 1)),
            LoadVerdict::GeneratorBound(reason) if reason.contains("limit 20 ms")
        ));
    }

    #[test]
    fn waiting_and_unsent_operations_are_reported_with_their_numbers() {
        let verdict = |waits| judge(&Evidence { waits: Some(waits), ..evidence() });
        let says = |waits, words: &[&str]| match verdict(waits) {
            LoadVerdict::Overloaded(reason) => {
                assert!(words.iter().all(|word| reason.contains(word)), "{reason}");
            }
            other => panic!("{waits:?}: {other:?}"),
        };
        let advice = "valid for an overloaded store";
        says(
            Waits { waited: 51, ..WAITS },
            &["51 of 5000 arrivals had to wait", "because of 64 operations in flight", advice],
        );
        let never_sent = Waits { unsent: 51, ..WAITS };
        assert!(matches!(
            verdict(never_sent),
            LoadVerdict::GeneratorBound(reason) if reason.contains("although slots were free")
        ));
        let unsent = Waits { unsent: 1, ..WAITS };
        says(unsent, &["1 of 5000 operations were never sent", "50 arrivals", advice]);
        let stopped = Waits { stopped: true, ..unsent };
        assert_eq!(verdict(stopped), LoadVerdict::Valid);
        says(Waits { waited: 51, ..stopped }, &["51 of 5000 arrivals"]);
    }

    #[test]
    fn a_very_short_load_is_too_thin() {
        let short = Evidence { measured: Some(Duration::from_millis(1)), ..evidence() };
        assert!(matches!(judge(&short), LoadVerdict::TooThin(reason) if reason.contains("lasted 1.00 ms")));
    }

    #[test]
    fn a_busy_generator_is_generator_bound_even_if_operations_were_never_sent() {
        let busy = Evidence {
            cpu: Some((9 * MS, 10 * MS, 1)),
            waits: Some(Waits { unsent: 20, ..WAITS }),
            ..evidence()
        };
        assert!(matches!(
            judge(&busy),
            LoadVerdict::GeneratorBound(reason) if reason.contains("of its 1 core (")
        ));
    }

    #[test]
    fn too_few_operations_take_precedence() {
        let thin = Evidence { ok: OK_MIN - 1, ..late(100 * MS, None) };
        assert!(matches!(judge(&thin), LoadVerdict::TooThin(_)));
        let enough = Evidence { ok: OK_MIN, ..evidence() };
        assert_eq!(judge(&enough), LoadVerdict::Valid);
    }

    #[test]
    fn missing_measurements_do_not_affect_the_verdict() {
        let bare =
            Evidence { lateness: None, late: None, service_p50: None, cpu: None, waits: None, ..evidence() };
        assert_eq!(judge(&bare), LoadVerdict::Valid);
        let few = Evidence { lateness: Some(Percentiles::default()), ..evidence() };
        assert_eq!(judge(&few), LoadVerdict::Valid);
    }

    #[test]
    fn a_stalled_generator_is_detected_with_few_arrivals() {
        let few = |late| Evidence {
            lateness: Some(Percentiles { count: 500, ..Percentiles::default() }),
            late: Some(late),
            ..evidence()
        };
        assert!(matches!(
            judge(&few(25)),
            LoadVerdict::GeneratorBound(reason) if reason.contains("25 of 500 operations were started more than 1 ms late")
        ));
        // Within the random variation of a true share of 1 %.
        assert_eq!(judge(&few(8)), LoadVerdict::Valid);
    }

    #[test]
    fn a_long_stall_is_reported_in_every_loop() {
        let stalled = |length, measured| Evidence {
            stall: Some(Stall { length, from: 1500 * MS, measured }),
            waits: None,
            lateness: None,
            ..evidence()
        };
        assert_eq!(judge(&stalled(1000 * MS, 5000 * MS)), LoadVerdict::Valid);
        assert!(matches!(
            judge(&stalled(1001 * MS, 5000 * MS)),
            LoadVerdict::Noisy(reason) if reason.contains("stall: no response for")
        ));
        assert_eq!(judge(&stalled(3000 * MS, 30_000 * MS)), LoadVerdict::Valid);
        assert!(matches!(judge(&stalled(3001 * MS, 30_000 * MS)), LoadVerdict::Noisy(_)));
        let overloaded =
            Evidence { waits: Some(Waits { waited: 500, ..WAITS }), ..stalled(2000 * MS, 5000 * MS) };
        assert!(matches!(
            judge(&overloaded),
            LoadVerdict::Overloaded(reason) if reason.contains("overloaded store") && reason.contains("no response for")
        ));
    }
}
