//! Makes the runs of a session, several at a time if the scheduler allows it.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nodes::processes::wait_for_interrupt;
use record::{Outcome, RunFolder};
use runner::{Engine, Finished, SCENARIO_FILE};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::{Event, FolderLayout, Observer, Options, PlannedRuns, Session};
use crate::scheduler::{Doubt, Jobs, Scheduler, Slot};
use crate::selection::{ScenarioSource, SelectedScenario};

/// A run that has ended.
pub(super) struct Attempt {
    /// The run folder, relative to the directory of the suite.
    pub(super) subfolder: PathBuf,
    pub(super) seed: u64,
    /// The command that repeats the run.
    pub(super) command: Vec<String>,
    pub(super) took: Duration,
    pub(super) finished: Result<Finished, Box<dyn Error + Send + Sync>>,
    pub(super) abort_notice: Option<String>,
    /// What the run has given beside other clusters, if it was repeated alone.
    pub(super) note: Option<String>,
}

impl Attempt {
    fn outcome(&self) -> Outcome {
        self.finished.as_ref().map_or(Outcome::Error, |run| run.verdict().outcome)
    }

    /// Adds a note about the run beside other clusters. If the doubt about that one `remains`, this one is neither a pass nor a find.
    fn noting(mut self, note: String, remains: bool) -> Attempt {
        let verdict = self.finished.as_mut().ok().and_then(|finished| finished.run.verdict.as_mut());
        if let Some(verdict) =
            verdict.filter(|verdict| remains && matches!(verdict.outcome, Outcome::Pass | Outcome::Liveness))
        {
            verdict.outcome = Outcome::Inconclusive;
            verdict.reason.insert_str(
                0,
                "a deadline was missed beside other clusters, which no run alone has confirmed\n",
            );
        }
        Attempt { note: Some(note), ..self }
    }
}

pub(super) struct Runs<'a> {
    options: Options<'a>,
    observer: &'a dyn Observer,
    interrupt: watch::Receiver<bool>,
    layout: FolderLayout,
    entries: &'a [PlannedRuns],
    jobs: Jobs,
    /// The index of the scenario and of the seed of each run.
    plan: Vec<(usize, usize)>,
    results: Mutex<Results<'a>>,
}

struct Results<'a> {
    session: Session<'a>,
    /// The number of planned runs that the session has got.
    reported: usize,
    /// The tries of the planned runs that have ended before an earlier one.
    early: BTreeMap<usize, Vec<Attempt>>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(session: Session<'a>, entries: &'a [PlannedRuns]) -> Runs<'a> {
        let options = session.options;
        let seeds = |scenario: usize| (0..entries[scenario].seeds.len()).map(move |seed| (scenario, seed));
        let plan = Vec::from_iter((0..entries.len()).flat_map(seeds));
        let sharing = plan.iter().filter(|(scenario, _)| !entries[*scenario].needs_to_be_alone(options.jobs));
        Runs {
            options,
            observer: session.observer,
            interrupt: session.interrupt.clone(),
            layout: session.layout.clone(),
            entries,
            jobs: if sharing.count() > 1 { jobs(options, entries) } else { Jobs::ONE },
            plan,
            results: Mutex::new(Results { session, reported: 0, early: BTreeMap::new() }),
        }
    }

    /// Returns the session with the results.
    pub(super) fn make_all(self, runtime: &Runtime) -> io::Result<Session<'a>> {
        let next = AtomicUsize::new(0);
        Scheduler::new(self.jobs).run(runtime, async |slot: &mut Slot<'_>| {
            if self.is_over() {
                return ControlFlow::Break(());
            }
            let position = next.fetch_add(1, Ordering::Relaxed);
            if position >= self.plan.len() {
                return ControlFlow::Break(());
            }
            let tries = self.tries(position, slot).await;
            self.report(position, tries);
            ControlFlow::Continue(())
        })?;
        // A job that has panicked has reported nothing.
        while !self.results().early.is_empty() {
            let missing = self.results().reported;
            self.report(missing, Vec::new());
        }
        Ok(self.results.into_inner().unwrap_or_else(PoisonError::into_inner).session)
    }

    fn results(&self) -> MutexGuard<'_, Results<'a>> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether no further run may start.
    fn is_over(&self) -> bool {
        let results = self.results();
        let mut early = results.early.values().flatten();
        results.session.is_over()
            || (self.options.fail_fast && early.any(|run| run.outcome() >= Outcome::Error))
    }

    /// Gives the session all results whose turn has come.
    fn report(&self, position: usize, tries: Vec<Attempt>) {
        let results = &mut *self.results();
        results.early.insert(position, tries);
        while let Some(tries) = results.early.remove(&results.reported) {
            let (scenario, _) = self.plan[results.reported];
            let selected = &self.entries[scenario].selected;
            (1..tries.len()).for_each(|_| results.session.collection.plan_another());
            for attempt in tries {
                if self.jobs != Jobs::ONE {
                    self.observer
                        .event(Event::RunEnded { name: &self.name(results.reported, &selected.label) });
                }
                results.session.add(scenario, selected, attempt);
            }
            results.reported += 1;
        }
    }

    /// `leader-kill, run 3 of 20` in a suite.
    fn name(&self, position: usize, label: &str) -> String {
        match self.plan.len() {
            1 => label.to_owned(),
            planned => format!("{label}, run {} of {planned}", position + 1),
        }
    }

    /// Makes the run at this position of the plan, and its retries.
    async fn tries(&self, position: usize, slot: &mut Slot<'_>) -> Vec<Attempt> {
        let (scenario, number) = self.plan[position];
        let planned @ PlannedRuns { selected, seeds, .. } = &self.entries[scenario];
        if number == 0 {
            self.observer.event(Event::ScenarioBegins(selected));
        }
        if planned.needs_to_be_alone(self.options.jobs) {
            slot.be_alone().await;
            if self.is_over() {
                return Vec::new();
            }
        }
        let (mut tries, mut label) = (Vec::new(), selected.label.clone());
        loop {
            let (name, seed) = (self.name(position, &label), seeds[number].wrapping_add(tries.len() as u64));
            let first = self.execute(selected, &name, self.layout.folder(&label, number), seed, slot).await;
            let attempt = self.confirmed(first, selected, &name, slot).await;
            let made = tries.len() as u64 + 1;
            let is_tried_again =
                attempt.finished.as_ref().is_ok_and(|last| planned.is_tried_again(made, last));
            tries.push(attempt);
            if is_tried_again {
                // The other clusters may have spoilt the timing that the problem needs.
                slot.be_alone().await;
            }
            if !is_tried_again || self.is_over() {
                return tries;
            }
            label = format!("{}-try-{}", selected.label, made + 1);
        }
    }

    /// The run, or its repetition alone if its verdict may be due to the other clusters. Both keep their folders.
    async fn confirmed(
        &self,
        first: Attempt,
        selected: &SelectedScenario,
        name: &str,
        slot: &mut Slot<'_>,
    ) -> Attempt {
        let Some((finished, doubt)) =
            first.finished.as_ref().ok().and_then(|run| Some((run, Doubt::of(run)?)))
        else {
            return first;
        };
        let (verdict, folder) = (finished.verdict(), finished.folder.path());
        let mut kept = folder.as_os_str().to_owned();
        kept.push(".beside-others");
        slot.be_alone().await;
        if self.is_over() || std::fs::rename(folder, &kept).is_err() {
            let note = "other clusters ran beside it, and it was not repeated alone".to_owned();
            return first.noting(note, doubt.remains(None));
        }
        let note = format!(
            "repeated alone; beside other clusters, {} gave {}: {}",
            Path::new(&kept).display(),
            verdict.outcome.name(),
            verdict.reason.lines().next().unwrap_or_default(),
        );
        let name = format!("{name}, again and alone");
        let alone = self.execute(selected, &name, first.subfolder, first.seed, slot).await;
        let remains = doubt.remains(Some(alone.outcome()));
        alone.noting(note, remains)
    }

    async fn execute(
        &self,
        selected: &SelectedScenario,
        name: &str,
        subfolder: PathBuf,
        seed: u64,
        slot: &Slot<'_>,
    ) -> Attempt {
        // Joining an empty path leaves a trailing slash.
        let folder: PathBuf = self.layout.root().join(&subfolder).components().collect();
        self.observer.event(Event::RunBegins { name, folder: &folder, seed });
        let started = Instant::now();
        let source = match &selected.source {
            ScenarioSource::Flags(_) => folder.join(SCENARIO_FILE).display().to_string(),
            source => source.to_string(),
        };
        let (command, finished, abort_notice) = match self.options.flags.options(source, folder.clone(), seed)
        {
            Err(error) => (Vec::new(), Err(error.into()), None),
            Ok(options) => {
                // At the start, because the run may be killed. If the directory is not free, the run says so.
                if RunFolder::create(&folder).is_ok() {
                    reports::cli::mark_latest(&folder, self.layout.root());
                }
                let follower = (self.jobs == Jobs::ONE).then(|| self.observer.follow(selected, name, seed));
                let on_event = follower.as_deref().unwrap_or(&|_| {});
                let interrupted = async |_: &_| wait_for_interrupt(&mut self.interrupt.clone()).await;
                let executed =
                    slot.run(self.options.place, &selected.scenario, &options, interrupted, on_event).await;
                (options.command, executed.result.map_err(Into::into), executed.abort_notice)
            }
        };
        Attempt { subfolder, seed, command, took: started.elapsed(), finished, abort_notice, note: None }
    }
}

/// The jobs of a suite with several runs that need not be alone.
fn jobs(options: Options<'_>, entries: &[PlannedRuns]) -> Jobs {
    // Two drills would disturb each other.
    if entries.iter().any(|entry| entry.selected.scenario.is_drill()) {
        return Jobs::ONE;
    }
    let may_overlap = options.flags.is_local()
        && options.flags.engine == Engine::Process
        && !options.prefers_one_job
        && !options.fail_fast;
    options.jobs.unwrap_or(if may_overlap { Jobs::Auto } else { Jobs::ONE })
}

#[cfg(test)]
mod tests {
    use scenario::Scenario;

    use super::*;
    use crate::flags::RunFlags;

    /// The flags of a replay name no URL: only its scenario shows that it is a drill.
    #[test]
    fn drills_never_overlap() {
        let flags = &RunFlags::default();
        let options =
            Options { flags, place: None, out: None, jobs: None, prefers_one_job: false, fail_fast: false };
        for (cluster, expected) in [("nodes: 3", Jobs::Auto), ("url: 'redis://cache'", Jobs::ONE)] {
            let text = format!("{{ name: a, duration: 5s, cluster: {{ {cluster} }} }}");
            let scenario = Scenario::unchecked(&text).unwrap();
            let selected =
                SelectedScenario { label: "a".to_owned(), source: ScenarioSource::Flags(text), scenario };
            assert_eq!(jobs(options, &[PlannedRuns::with_seeds(selected, vec![1, 1])]), expected);
        }
    }
}
