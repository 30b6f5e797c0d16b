//! After the final checks: starts each node alone on what a power cut could have left of its data.
//!
//! A failure counts only if the node has passed a control, which is its data without any loss, and if it fails a second time.

mod acknowledged;
mod reduction;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use engine::ReadBack;
use engine::workload::Workload;
use judge::RunRecord;
use judge::crash_states::{Demand, FailedState, KEPT, LostKey, Origin, Purpose, StateSymptom, TriedStates};
use judge::facts::Stall;
use nodes::processes::Processes;
use record::nanos::to_nanos;
use record::{Nanos, Outcome, Value};
use scenario::testbed::{ClusterError, Testbed};
use scenario::{AskedBy, CrashStates, Reads};
use serde::{Deserialize, Serialize};
use tracer::{ChangeId, CrashState, Request};

use self::acknowledged::{Expected, Writes};
use super::settle::FinalReadInput;
use super::{Driver, Failure, RunEvent, client_options, connect_with};
use crate::folder::states::{CRASH_STATE_FILE, restore_modes};

/// The least time that a node gets to start and to answer. It is also several times what the cluster has taken at first.
const START_LIMIT_MIN: Duration = Duration::from_secs(20);
/// A node that is not asked for its writes has to run for this long after it is ready.
const SURVIVAL: Duration = Duration::from_millis(500);
/// A key that lacks its write is read again for this long, since the node may still be recovering.
const RECOVERY: Duration = Duration::from_secs(2);
/// So many states are tried even if the time is over.
const STATES_MIN: u64 = 10;
const FAILURES_MAX: usize = 5;
/// A longer hold of a node counts like a stall of the machine.
const HARMLESS_HOLD: Duration = Duration::from_millis(200);

/// [`CRASH_STATE_FILE`].
#[derive(Serialize, Deserialize)]
struct KeptState {
    format: u32,
    #[serde(flatten)]
    origin: Origin,
    /// Whether the node has lost a write on it, or else has not started.
    is_loss: bool,
    expected: Vec<Expected>,
}

const FORMAT: u32 = 1;

/// The outcome of the state that is kept in a directory, if one is.
pub fn outcome_of_kept_state(directory: &Path) -> Option<Outcome> {
    let state: Option<KeptState> =
        serde_json::from_slice(&edges::input::read_document(&directory.join(CRASH_STATE_FILE)).ok()?).ok();
    // The run says what is wrong with a file that cannot be read.
    Some(if state.is_some_and(|state| state.is_loss) { Outcome::Violation } else { Outcome::Liveness })
}

/// The tries on one node.
struct Trials<'a> {
    driver: &'a Driver<'a>,
    testbed: &'a mut Processes,
    workload: &'a Arc<Workload>,
    node: usize,
    result: &'a mut TriedStates,
}

impl Driver<'_> {
    pub(super) async fn try_crash_states(
        &self,
        testbed: &mut Processes,
        input: &FinalReadInput,
        record: &mut RunRecord,
    ) -> Result<(), Failure> {
        let scenario = self.run.scenario;
        let Some(wanted) =
            scenario.crash_states.as_ref().filter(|_| record.halt.is_none() && !record.interrupted)
        else {
            return Ok(());
        };
        let (began, nodes) = (Instant::now(), testbed.running().len());
        let mut result = TriedStates {
            demand: self.demand(nodes, record),
            purpose: match wanted.asked_by {
                AskedBy::Scenario => Purpose::Scenario,
                AskedBy::Hunt(_) => Purpose::Hunt,
                AskedBy::Replay(_) => Purpose::Replay,
            },
            is_store_down: record.final_write_acknowledged != Some(true),
            ..TriedStates::default()
        };
        testbed.end_for_crash_states().await;
        let numbers = self
            .keys
            .written()
            .into_iter()
            .map(|number| (input.workload.key(number).to_string(), number))
            .collect();
        let writes = Writes::of(if result.demand.has_reads() { &record.events } else { &[] }, &numbers);
        let harmed_at = first_harm(record);
        result.skipped.extend(
            (harmed_at < Nanos::MAX).then(|| "all after a fault that may take synced data".to_owned()),
        );
        for node in 0..nodes {
            let mut trials =
                Trials { driver: self, testbed, workload: &input.workload, node, result: &mut result };
            let Some(states) = trials.list(harmed_at, &mut record.stalls).await? else {
                continue;
            };
            let share = wanted.time.0.saturating_sub(began.elapsed()) / (nodes - node) as u32;
            trials.try_wanted(wanted, states, &writes, share).await?;
            testbed.ask_tracer(node, Request::state(0)).await?;
        }
        result.time = to_nanos(began.elapsed());
        record.interrupted |= *self.run.interrupt.borrow();
        record.crash_states = Some(result);
        Ok(())
    }

    fn demand(&self, nodes: usize, record: &RunRecord) -> Demand {
        if nodes > 1 {
            Demand::StartAlone
        } else if record.evictions.is_some() {
            Demand::Start
        } else {
            Demand::of_single_node(&self.run.scenario.demands.tighten(&self.guarantees).allowances)
        }
    }

    /// The keys that lack their writes; `None` if the node does not answer within `limit`.
    async fn lost_keys(
        &self,
        workload: &Arc<Workload>,
        expected: &[Expected],
        limit: Duration,
    ) -> Result<Option<Vec<LostKey>>, Failure> {
        if expected.is_empty() {
            tokio::time::sleep(SURVIVAL).await;
            return Ok(Some(Vec::new()));
        }
        let target = self.strongest_target.clone().unwrap_or_else(|| self.service.target.clone());
        let client = connect_with(
            target,
            &self.service,
            client_options(self.run.scenario, &self.service, Reads::Linearizable),
        )?;
        let reader =
            ReadBack::new(client, Arc::clone(workload), self.keys.written(), self.clock, 0, self.read_pace());
        let (mut open, mut first_answer) = (Vec::from_iter(expected), None);
        loop {
            let numbers = Vec::from_iter(open.iter().map(|key| key.number));
            let Some(reads) = reader.keys(&numbers, Instant::now() + limit).await else {
                return Ok(None);
            };
            let found = reads
                .into_iter()
                .map(|read| (read.key, if let Value::One(value) = read.value { Some(value) } else { None }));
            let lost = open.into_iter().zip(found).filter(|(key, (_, found))| !key.allowed.contains(found));
            let lost_pairs = lost.map(|(one, (key, found))| {
                (
                    one,
                    LostKey {
                        key,
                        acknowledged: one.acknowledged.clone(),
                        acknowledged_at: one.acknowledged_at,
                        found,
                    },
                )
            });
            let lost: Vec<LostKey>;
            (open, lost) = lost_pairs.unzip();
            if lost.is_empty() || first_answer.get_or_insert_with(Instant::now).elapsed() > RECOVERY {
                return Ok(Some(lost));
            }
            tokio::time::sleep(RECOVERY / 10).await;
        }
    }
}

/// The start of the first fault after which a node may lack data for other reasons than a power cut.
fn first_harm(record: &RunRecord) -> Nanos {
    let harm = record.windows.iter().zip(&record.plan).filter(|(_, fault)| fault.kind.effects.harms_data());
    harm.map(|(window, _)| window.injecting).min().unwrap_or(Nanos::MAX)
}

fn long_holds(
    ages: &[(Duration, Duration)],
    time_of: impl Fn(Duration) -> Nanos,
) -> impl Iterator<Item = Stall> {
    let long = ages.iter().filter(|(from, to)| from.saturating_sub(*to) > HARMLESS_HOLD);
    long.map(move |(from, to)| Stall { from: time_of(*from), to: time_of(*to) }).filter(|stall| stall.to > 0)
}

/// A state with its index in the tracer's list, and its time.
type Listed = (usize, (Nanos, CrashState));

impl Trials<'_> {
    /// The states of the node from before `harmed_at`; `None` if none can be tried. Long holds for their copies are added to `stalls`.
    async fn list(
        &mut self,
        harmed_at: Nanos,
        stalls: &mut Vec<Stall>,
    ) -> Result<Option<Vec<Listed>>, Failure> {
        let (asked, request) = (self.driver.clock.now(), Request::ListStates(self.driver.run.options.seed));
        let listed = self.testbed.ask_tracer(self.node, request).await?.crash_states;
        // The ages are from the arrival of the request.
        let time_of = |age: Duration| asked.saturating_sub(to_nanos(age));
        stalls.extend(long_holds(&listed.holds, time_of));
        self.result.left_out += listed.left_out;
        let (name, unseen) = (self.testbed.name(self.node), listed.unseen.union(&listed.outside));
        self.result.unseen.extend(unseen.map(|what| format!("{what} on {name}")));
        // A node would find newer data outside of its directory.
        if self.result.is_store_down || !listed.outside.is_empty() {
            return Ok(None);
        }
        let states = listed.states.into_iter().map(|state| (time_of(state.age), state)).enumerate();
        Ok(Some(states.skip(1).filter(|(_, (time, _))| *time < harmed_at).collect()))
    }

    /// Tries the states that are wanted, for about this `time`.
    async fn try_wanted(
        &mut self,
        wanted: &CrashStates,
        states: Vec<Listed>,
        writes: &Writes,
        time: Duration,
    ) -> Result<(), Failure> {
        let tried = match &wanted.asked_by {
            AskedBy::Replay(kept) => return self.try_kept(kept).await,
            AskedBy::Hunt(tried) => Some(tried),
            AskedBy::Scenario => None,
        };
        let mut states = self.untried_first(states.into_iter(), tried);
        // The states that are read take turns with the others, so that the time suffices for some of each.
        let mut turns = [0, 0];
        states.sort_by_cached_key(|(_, (_, state))| {
            let turn = &mut turns[usize::from(self.result.demand.keeps_writes(&state.undone))];
            *turn += 1;
            *turn
        });
        self.try_all(&states, writes, Instant::now() + time).await
    }

    /// Puts the first state of each class in front, unless another node or an earlier run has `tried` that class.
    fn untried_first(
        &self,
        states: impl Iterator<Item = Listed>,
        tried: Option<&BTreeSet<String>>,
    ) -> Vec<Listed> {
        let mut known: BTreeSet<String> =
            tried.into_iter().flatten().chain(&self.result.classes).cloned().collect();
        let mut states = Vec::from_iter(states);
        // The control of the first start stays first.
        states.sort_by_cached_key(|(_, (_, state))| state.image > 0 && !known.insert(self.class(state)));
        states
    }

    fn class(&self, state: &CrashState) -> String {
        format!("{:?} {}", self.result.demand, state.class)
    }

    /// Gives the node some data, and starts it. Returns how it has failed.
    async fn try_one(
        &mut self,
        data: &Request,
        expected: &[Expected],
    ) -> Result<Option<StateSymptom>, Failure> {
        self.testbed.ask_tracer(self.node, data.clone()).await?;
        self.start(expected).await
    }

    fn start_limit(&self) -> Duration {
        START_LIMIT_MIN.max(self.driver.start * 3)
    }

    /// Starts the node on the data that it has. Returns how it has failed.
    async fn start(&mut self, expected: &[Expected]) -> Result<Option<StateSymptom>, Failure> {
        let limit = self.start_limit();
        Ok(
            match self
                .testbed
                .try_start(self.node, limit, self.driver.lost_keys(self.workload, expected, limit))
                .await?
            {
                Err(how) => Some(StateSymptom::NoStart(how)),
                Ok(lost) => match lost? {
                    None => Some(StateSymptom::NoStart(format!("it answered no read for {limit:.0?}"))),
                    Some(keys) => {
                        (!keys.is_empty()).then_some(StateSymptom::Lost { read: expected.len() as u64, keys })
                    }
                },
            },
        )
    }

    /// Like `try_one`, for a state that counts.
    async fn try_state(
        &mut self,
        data: &Request,
        state: &KeptState,
    ) -> Result<Option<StateSymptom>, Failure> {
        self.result.tried += 1;
        self.result.reads += state.expected.len() as u64;
        self.try_one(data, &state.expected).await
    }

    /// Tries a state that has shown a symptom a second time.
    async fn try_again(
        &mut self,
        data: &Request,
        state: &KeptState,
        symptom: StateSymptom,
    ) -> Result<FailedState, Failure> {
        let again = self.try_one(data, &state.expected).await?;
        Ok(FailedState {
            origin: state.origin.clone(),
            is_repeated: again.is_some_and(|again| again.is_loss() == symptom.is_loss()),
            symptom,
            directory: None,
            cut_at: None,
            last_sync: None,
            cause_times: Vec::new(),
        })
    }

    /// Whether the node starts alone on data without any loss, and has these writes.
    async fn passes_control(&mut self, data: &Request, expected: &[Expected]) -> Result<bool, Failure> {
        let how = self.try_one(data, expected).await?.map(|symptom| match symptom {
            StateSymptom::NoStart(how) => how,
            StateSymptom::Lost { keys, .. } => {
                format!("it lacks {}", record::format::count(keys.len(), "acknowledged write"))
            }
        });
        let has_passed = how.is_none();
        self.result.failed_controls.extend(how);
        Ok(has_passed)
    }

    async fn try_all(
        &mut self,
        states: &[Listed],
        writes: &Writes,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let (run, name) = (self.driver.run, self.testbed.name(self.node));
        if states.is_empty()
            || self.is_over()
            || !self.passes_control(&Request::state(0), &writes.expected(Nanos::MAX / 2)).await?
        {
            return Ok(());
        }
        self.result.offered += states.len() as u64;
        (run.on_event)(RunEvent::Host {
            what: format!("starting {name} on up to {}", record::format::count(states.len(), "crash state")),
        });
        let (mut images, mut tries_first_start) = (BTreeSet::new(), true);
        for (index, (time, state)) in states {
            let is_late = Instant::now() > deadline || run.steering.few_crash_states.load(Ordering::Relaxed);
            if self.is_over() || (is_late && self.result.tried >= STATES_MIN) {
                break;
            }
            let data = Request::state(*index);
            // The data before the first operation is the control of the first start, for which the store may have another command.
            if state.image == 0 && state.is_first_start {
                tries_first_start = self.try_one(&data, &[]).await?.is_none();
                self.result.skipped.extend((!tries_first_start).then(|| {
                    "the first start, since the node does not restart on what it had before that".to_owned()
                }));
            }
            if state.is_first_start && (state.image == 0 || !tries_first_start) {
                self.result.offered -= 1;
                continue;
            }
            self.result.moments += u64::from(images.insert(state.image));
            self.result.classes.insert(self.class(state));
            let origin = Origin {
                node: name.clone(),
                point: state.point.clone(),
                files: state.files.clone(),
                is_first_start: state.is_first_start,
                model: state.model.to_string(),
                undone: state.undone.clone(),
                causes: Vec::new(),
                not_reduced: None,
            };
            let before = |age: Duration| time.saturating_sub(to_nanos(age.saturating_sub(state.age)));
            let last_sync = state.last_sync.clone().map(|(file, age)| (file, before(age)));
            let is_read = self.result.demand.keeps_writes(&state.undone);
            let expected = if is_read { writes.expected(*time) } else { Vec::new() };
            let state = KeptState { format: FORMAT, is_loss: false, origin, expected };
            let Some(symptom) = self.try_state(&data, &state).await? else {
                continue;
            };
            // Once the time is over, no further reduction begins for a symptom that is known.
            if (is_late && self.known(&symptom).next().is_some())
                || self.has_known_cause(*index, &state, &symptom).await?
            {
                continue;
            }
            let mut failure = self.try_again(&data, &state, symptom).await?;
            let only = self.reduce(*index, &mut failure, &state.expected).await?;
            let cause = failure.origin.kind_of_cause();
            if self.known(&failure.symptom).any(|known| known.kind_of_cause() == cause) {
                continue;
            }
            let state = KeptState { is_loss: failure.is_loss(), origin: failure.origin.clone(), ..state };
            let directory = crate::folder::or_warn(self.keep(*index, only, &state).await);
            // One failure of a first start is enough, so that those with acknowledged writes get their turn.
            tries_first_start &= !state.origin.is_first_start;
            self.result.failures.push(FailedState { directory, cut_at: Some(*time), last_sync, ..failure });
        }
        Ok(())
    }

    /// The states that have failed twice with such a symptom.
    fn known(&self, symptom: &StateSymptom) -> impl Iterator<Item = &Origin> {
        let (failures, is_loss) = (self.result.failures.iter(), symptom.is_loss());
        failures.filter(move |one| one.is_repeated && one.is_loss() == is_loss).map(|one| &one.origin)
    }

    fn is_over(&self) -> bool {
        let failures = &self.result.failures;
        *self.driver.run.interrupt.borrow()
            || failures.len() >= FAILURES_MAX
            || failures.iter().any(|one| one.is_repeated && one.is_loss())
    }

    /// Writes a state into the run folder, whole or with `only` some of its losses, and returns its directory.
    async fn keep(
        &mut self,
        index: usize,
        only: Option<BTreeSet<ChangeId>>,
        state: &KeptState,
    ) -> Result<String, Failure> {
        let (folder, name) = (self.driver.run.folder, format!("{KEPT}/{}", self.result.failures.len() + 1));
        let directory = folder.file(&name);
        let absolute = std::fs::create_dir_all(&directory).and_then(|()| std::path::absolute(&directory));
        let absolute = absolute
            .map_err(|error| ClusterError::here(format!("cannot create {}: {error}", directory.display())))?;
        folder.write_file(
            &format!("{name}/{CRASH_STATE_FILE}"),
            &serde_json::to_vec(state).expect("it is plain data"),
        )?;
        for (index, only, name) in [(index, only, "data"), (0, None, "control")] {
            let request = Request::BuildState { index, only, into: Some(absolute.join(name)) };
            self.testbed.ask_tracer(self.node, request).await?;
        }
        Ok(directory.display().to_string())
    }

    async fn try_kept(&mut self, directory: &Path) -> Result<(), Failure> {
        let file = directory.join(CRASH_STATE_FILE);
        let unreadable = |why: String| ClusterError::here(format!("cannot read {}: {why}", file.display()));
        let text = edges::input::read_document(&file).map_err(|error| unreadable(error.to_string()))?;
        let state: KeptState =
            serde_json::from_slice(&text).map_err(|error| unreadable(error.to_string()))?;
        if state.format != FORMAT {
            return Err(unreadable(format!(
                "it has format {}, and this version reads {FORMAT}",
                state.format
            ))
            .into());
        }
        let directory = std::path::absolute(directory).map_err(|error| unreadable(error.to_string()))?;
        restore_modes(&directory).map_err(|error| {
            ClusterError::here(format!("cannot restore {}: {error}", directory.display()))
        })?;
        let [data, control] = ["data", "control"].map(|name| Request::ReplaceData(directory.join(name)));
        if state.origin.node == self.testbed.name(self.node) && self.passes_control(&control, &[]).await? {
            (self.result.offered, self.result.moments) = (1, 1);
            if let Some(symptom) = self.try_state(&data, &state).await? {
                let failure = self.try_again(&data, &state, symptom).await?;
                self.result.failures.push(failure);
            }
        }
        Ok(())
    }
}
