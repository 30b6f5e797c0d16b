//! Keeps a run from filling the quota of an external cluster.
//!
//! A run that is known not to fit is refused. Any other one is aborted before a database reaches the share of its quota that runs may use:
//! others write too, and the volume of a closed loop is unknown. The sizes that members report lag behind, so the latest writes of the load
//! are added to them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use judge::facts::Abort;
use record::{Event, EventKind, Function, format};
use scenario::store::{QuotaGauge, QuotaUsage};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::footprint::WriteVolume;

/// The percentage of a quota up to which a run may fill a database. The rest is for the other users of the cluster.
pub const QUOTA_PERCENT_MAX: u64 = 90;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A reported size includes the writes that began at least this long before the request.
const SIZE_LAG: Duration = Duration::from_millis(600);
/// Pages may be half empty, so a write may take so many times its size.
const AMPLIFICATION: u64 = 2;
/// How often a member is asked for its size before the run is refused.
const ATTEMPTS_MAX: usize = 3;

/// Watches the databases of all members until it is dropped.
pub(super) struct QuotaGuard {
    meter: QuotaMeter,
    _polls: JoinSet<()>,
}

/// Adds up what members report and what the load writes, and aborts the run if that is too much. Clones share their state.
#[derive(Clone)]
pub(super) struct QuotaMeter {
    state: Arc<Mutex<State>>,
    abort: Abort,
}

struct State {
    /// The name of the member with the least room, and its usage before the run.
    tightest: (String, QuotaUsage),
    /// The largest growth of any member's database, in bytes. Members that lag behind will grow as much.
    growth: u64,
    bytes_each: u64,
    /// The writes that the load has begun, and how many of them `growth` includes.
    writes: (u64, u64),
    /// The remedy from the latest usage report.
    remedy: String,
    /// Whether there is still something to abort.
    is_armed: bool,
    alarm: Option<Alarm>,
}

/// An alarm that a member has reported during the run.
enum Alarm {
    /// The alarm has aborted the run.
    Aborted,
    /// The alarm came when the run was over, or had been aborted for another reason. The text includes the remedy.
    Late(String),
}

impl QuotaGuard {
    /// Asks all members, each given with its name, and watches them from then on. `None` if none reports a quota or keeps a history. An error says why the run must not
    /// begin.
    pub(super) async fn start(
        gauges: Vec<(String, Box<dyn QuotaGauge>)>,
        volume: WriteVolume,
        abort: &Abort,
    ) -> Result<Option<QuotaGuard>, String> {
        let mut members = Vec::new();
        for (number, (name, mut gauge)) in gauges.into_iter().enumerate() {
            let usage = read_patiently(&mut *gauge).await.map_err(|error| {
                format!("{name} does not report the size of its database, which a run must not fill; check that it is healthy: {error}")
            })?;
            if let Some(alarm) = describe_alarms(&usage) {
                return Err(alarm);
            }
            let bytes = volume.bytes().unwrap_or(volume.bytes_each);
            if number == 0 && room(&usage) > bytes {
                let tried = gauge.try_room(bytes, QUOTA_PERCENT_MAX).await;
                tried.map_err(|why| format!("the cluster has no room for {volume}: {why}"))?;
            }
            members.extend((usage.quota.is_some() || usage.keeps_history).then_some((name, usage, gauge)));
        }
        let Some((name, usage, _)) = members.iter().min_by_key(|(_, usage, _)| room(usage)) else {
            return Ok(None);
        };
        if room(usage) <= volume.bytes().unwrap_or(volume.bytes_each) {
            let history = if usage.keeps_history { ", and deleting its keys frees nothing" } else { "" };
            let shrink = if room(usage) > 0 { "lower the duration or the rate, or, " } else { "" };
            return Err(format!(
                "there is room for only {}, and the load would write {volume}: {}, of which a run may fill {QUOTA_PERCENT_MAX} %{history}; \
                 {shrink}{}",
                format::bytes(room(usage)),
                describe(name, usage),
                usage.remedy
            ));
        }
        let state = State {
            tightest: (name.clone(), usage.clone()),
            growth: 0,
            bytes_each: volume.bytes_each,
            writes: (0, 0),
            remedy: usage.remedy.clone(),
            is_armed: true,
            alarm: None,
        };
        let meter = QuotaMeter { state: Arc::new(Mutex::new(state)), abort: abort.clone() };
        let mut polls = JoinSet::new();
        for (_, usage, gauge) in members {
            polls.spawn(meter.clone().poll(gauge, usage.size));
        }
        Ok(Some(QuotaGuard { meter, _polls: polls }))
    }

    pub(super) fn meter(&self) -> QuotaMeter {
        self.meter.clone()
    }

    /// The state of the member with the least room, before the run.
    pub(super) fn describe_start(&self) -> String {
        let state = self.meter.lock();
        describe(&state.tightest.0, &state.tightest.1)
    }

    /// An alarm that is not the reason for which the run was aborted, with its remedy.
    pub(super) fn late_alarm(&self) -> Option<String> {
        match &self.meter.lock().alarm {
            Some(Alarm::Late(alarm)) => Some(alarm.clone()),
            Some(Alarm::Aborted) | None => None,
        }
    }

    /// Called after the load and the final checks: from now on, the guard keeps polling but aborts nothing.
    pub(super) fn disarm(&self) {
        self.meter.lock().is_armed = false;
    }

    /// What the run has left in the databases, if they keep a history.
    pub(super) fn describe_end(&self) -> Option<String> {
        let state = self.meter.lock();
        let (growth, remedy) = (format::bytes(state.growth), &state.remedy);
        state.tightest.1.keeps_history.then(|| {
            format!("the database has grown by {growth}, and keeps the history of the deleted keys; {remedy}")
        })
    }
}

impl QuotaMeter {
    /// Counts an event of the load. Returns whether the load may go on.
    pub(super) fn count(&self, event: &Event) -> bool {
        if event.kind != EventKind::Invoke || event.f == Function::Read {
            return true;
        }
        let mut state = self.lock();
        state.writes.0 += 1;
        self.check(&state)
    }

    async fn poll(self, mut gauge: Box<dyn QuotaGauge>, size_before: u64) {
        // The number of writes at earlier moments.
        let mut history = VecDeque::new();
        let mut included = 0;
        loop {
            sleep(POLL_INTERVAL).await;
            history.push_back((Instant::now(), self.lock().writes.0));
            while let Some(&(_, writes)) = history.front().filter(|(at, _)| at.elapsed() >= SIZE_LAG) {
                included = writes;
                history.pop_front();
            }
            // A fault may keep the member from responding.
            let Ok(usage) = gauge.read().await else { continue };
            let mut state = self.lock();
            if let Some(alarm) = describe_alarms(&usage)
                && !matches!(state.alarm, Some(Alarm::Aborted))
            {
                state.alarm = Some(if state.is_armed && self.abort.request(alarm.clone()) {
                    Alarm::Aborted
                } else {
                    Alarm::Late(alarm)
                });
            }
            // The room was measured with the buffers, so what they have taken since is no growth.
            state.growth = state.growth.max((usage.size - usage.buffers).saturating_sub(size_before));
            state.writes.1 = state.writes.1.max(included);
            state.remedy = usage.remedy;
            self.check(&state);
        }
    }

    /// Aborts the run unless there is room for all writes so far. Returns whether there is.
    fn check(&self, state: &State) -> bool {
        let (name, usage) = &state.tightest;
        debug_assert!(state.writes.1 <= state.writes.0, "more writes are included than have begun");
        let latest = (state.writes.0 - state.writes.1).saturating_mul(state.bytes_each * AMPLIFICATION);
        let has_room = state.growth.saturating_add(latest) < room(usage);
        if !has_room && state.is_armed {
            self.abort.request(format!(
                "the database of {name} was about to fill {QUOTA_PERCENT_MAX} % of its quota of {}; {}",
                format::bytes(usage.quota.unwrap_or_default()),
                state.remedy
            ));
        }
        has_room
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn read_patiently(gauge: &mut dyn QuotaGauge) -> Result<QuotaUsage, String> {
    for _ in 1..ATTEMPTS_MAX {
        if let Ok(usage) = gauge.read().await {
            return Ok(usage);
        }
        sleep(POLL_INTERVAL).await;
    }
    gauge.read().await
}

/// How many bytes a run may add to a database.
fn room(usage: &QuotaUsage) -> u64 {
    let limit = |quota: u64| (quota / 100 * QUOTA_PERCENT_MAX).saturating_sub(usage.size);
    usage.quota.map_or(u64::MAX, limit)
}

fn describe(name: &str, usage: &QuotaUsage) -> String {
    let quota = match usage.quota {
        Some(quota) => format!("of a quota of {}", format::bytes(quota)),
        None => "and no quota that it reports".to_owned(),
    };
    let buffers =
        (usage.buffers > 0).then(|| format!(" and {} for the run's buffers", format::bytes(usage.buffers)));
    let size = format::bytes(usage.size - usage.buffers);
    format!("the database of {name} has {size}{} {quota}", buffers.unwrap_or_default())
}

fn describe_alarms(usage: &QuotaUsage) -> Option<String> {
    let alarms = record::format::printable(&usage.alarms.join(", "));
    (!alarms.is_empty())
        .then(|| format!("the cluster refuses writes, because it has an alarm ({alarms}); {}", usage.remedy))
}

#[cfg(test)]
mod tests {
    use record::Value;
    use stores::store::Attempt;

    use super::*;

    const MB: u64 = 1_000_000;

    /// A member that reports what the test says, or nothing. Clones share this.
    #[derive(Clone)]
    struct Member(Arc<Mutex<Option<QuotaUsage>>>);

    impl Member {
        fn new(size: u64, quota: u64) -> Member {
            Member(Arc::new(Mutex::new(Some(QuotaUsage {
                size,
                quota: Some(quota),
                keeps_history: true,
                remedy: "compact".to_owned(),
                ..QuotaUsage::default()
            }))))
        }

        fn change(&self, change: impl FnOnce(&mut QuotaUsage)) {
            change(self.0.lock().unwrap().as_mut().unwrap());
        }
    }

    impl QuotaGauge for Member {
        fn read(&mut self) -> Attempt<'_, QuotaUsage> {
            let usage = self.0.lock().unwrap().clone();
            Box::pin(std::future::ready(usage.ok_or_else(|| "timed out".to_owned())))
        }
    }

    /// Starts a guard for this many writes of 10 kB.
    async fn start(members: &[Member], writes: Option<u64>, abort: &Abort) -> Result<QuotaGuard, String> {
        let gauges = members.iter().enumerate().map(|(node, member)| {
            let gauge: Box<dyn QuotaGauge> = Box::new(member.clone());
            (format!("n{}", node + 1), gauge)
        });
        let volume = WriteVolume { writes, bytes_each: 10_000 };
        QuotaGuard::start(gauges.collect(), volume, abort).await.map(Option::unwrap)
    }

    fn invocation(function: Function) -> Event {
        Event::bare(0, EventKind::Invoke, function, "k".to_owned(), Value::Absent, 0)
    }

    #[tokio::test(start_paused = true)]
    async fn one_member_is_asked_for_room_that_none_reports() {
        struct Silent(Arc<Mutex<u32>>);
        impl QuotaGauge for Silent {
            fn read(&mut self) -> Attempt<'_, QuotaUsage> {
                Box::pin(async { Ok(QuotaUsage::default()) })
            }

            fn try_room(&mut self, _: u64, _: u64) -> Attempt<'_, ()> {
                *self.0.lock().unwrap() += 1;
                Box::pin(async { Ok(()) })
            }
        }
        let tries = Arc::default();
        let gauges =
            ["n1", "n2", "n3"].map(|name| (name.to_owned(), Box::new(Silent(Arc::clone(&tries))) as _));
        let volume = WriteVolume { writes: Some(1), bytes_each: 1 };
        assert!(QuotaGuard::start(gauges.into(), volume, &Abort::default()).await.unwrap().is_none());
        assert_eq!(*tries.lock().unwrap(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn buffers_count_once() {
        let (members, abort) = ([Member::new(8 * MB, 10 * MB)], Abort::default());
        members[0].change(|usage| usage.buffers = 2 * MB);
        let guard = start(&members, Some(1), &abort).await.unwrap();
        for (size, has_room) in [(10 * MB, true), (11 * MB + 1, false)] {
            members[0].change(|usage| usage.size = size);
            sleep(2 * POLL_INTERVAL).await;
            assert_eq!(guard.meter().count(&invocation(Function::Write)), has_room, "{size}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_run_is_refused_unless_it_fits_into_every_member() {
        let members = [Member::new(MB, 100 * MB), Member::new(2 * MB, 10 * MB)];
        let refusal = async |writes| start(&members, writes, &Abort::default()).await.err();
        assert_eq!(refusal(Some(699)).await, None);
        let error = refusal(Some(701)).await.unwrap();
        assert!(error.starts_with("there is room for only 6.68 MiB"), "{error}");
        let expected = "the database of n2 has 1.91 MiB of a quota of 9.54 MiB";
        assert!(error.contains(expected) && error.ends_with("compact"), "{error}");
        assert_eq!(refusal(None).await, None);

        members[0].change(|usage| usage.alarms.push("alarm:NOSPACE".to_owned()));
        assert!(refusal(Some(1)).await.unwrap().ends_with("(alarm:NOSPACE); compact"));
        *members[0].0.lock().unwrap() = None;
        assert!(refusal(Some(1)).await.unwrap().starts_with("n1 does not report"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_load_that_is_faster_than_the_reports_is_stopped_in_time() {
        let abort = Abort::default();
        let guard = start(&[Member::new(0, 10 * MB)], None, &abort).await.unwrap();
        let meter = guard.meter();
        // Writes that the reports include do not count twice, and reads never count.
        assert!((0..400).all(|_| meter.count(&invocation(Function::Write))));
        sleep(2 * SIZE_LAG).await;
        assert!((0..1000).all(|_| meter.count(&invocation(Function::Read))));
        let admitted = (0..1000).take_while(|_| meter.count(&invocation(Function::Cas)));
        assert_eq!(admitted.count(), 449);
        assert!(abort.reason().unwrap().contains("90 % of its quota of 9.54 MiB"));
    }

    #[tokio::test(start_paused = true)]
    async fn an_alarm_after_the_run_is_reported_and_aborts_nothing() {
        let (members, abort) = ([Member::new(0, 10 * MB)], Abort::default());
        let guard = start(&members, Some(1), &abort).await.unwrap();
        guard.disarm();
        members[0].change(|usage| {
            usage.size = 10 * MB;
            usage.alarms.push("alarm:NOSPACE".to_owned());
        });
        sleep(2 * POLL_INTERVAL).await;
        assert_eq!(abort.reason(), None);
        assert!(guard.late_alarm().unwrap().contains("NOSPACE"));
    }

    /// The member with the small quota is cut off, and will catch up.
    #[tokio::test(start_paused = true)]
    async fn the_growth_of_any_member_and_an_alarm_abort_the_run() {
        let grow: fn(&mut QuotaUsage) = |usage| usage.size = 9 * MB;
        let alarm: fn(&mut QuotaUsage) = |usage| usage.alarms.push("alarm:NOSPACE".to_owned());
        for (change, expected) in [(grow, "the database of n2 was about to"), (alarm, "NOSPACE")] {
            let (members, abort) = ([Member::new(0, 100 * MB), Member::new(0, 10 * MB)], Abort::default());
            let guard = start(&members, Some(1), &abort).await.unwrap();
            sleep(2 * POLL_INTERVAL).await;
            assert_eq!(abort.reason(), None);
            members[0].change(change);
            sleep(2 * POLL_INTERVAL).await;
            assert!(abort.reason().unwrap().contains(expected), "{abort:?}");
            members[1].change(alarm);
            sleep(2 * POLL_INTERVAL).await;
            assert_eq!(guard.late_alarm().is_some(), expected != "NOSPACE");
        }
    }
}
