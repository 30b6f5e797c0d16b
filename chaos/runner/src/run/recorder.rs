//! Records the history and the observations of a run.

use std::fs::File;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard};

use engine::clock::RunClock;
use engine::history::EventWatch;
use engine::writer::{HistoryTarget, Outputs};
use record::answers::Answer;
use record::{Event, HistoryWriter, LineWriter, Observation, RecordError, RunFolder};
use scenario::testbed::{ClusterError, NodeNames};

use super::failure::Failure;
use super::online::OnlineChecker;
use crate::clients::EventSink;

/// Writes events and observations to disk as they arrive, and keeps them in memory for the checkers. Clones share
/// their state.
#[derive(Clone)]
pub(super) struct Recorder(Arc<Mutex<RecorderState>>);

struct RecorderState {
    history_writer: HistoryWriter,
    events: Vec<Event>,
    observation_writer: LineWriter<Observation>,
    observations: Vec<Observation>,
    /// These are written with the verdict.
    answers: Vec<Answer>,
    /// The first error that could not be returned at once.
    first_error: Option<RecordError>,
}

impl Recorder {
    pub(super) fn create(folder: &RunFolder) -> Result<Recorder, RecordError> {
        Ok(Recorder(Arc::new(Mutex::new(RecorderState {
            history_writer: folder.history_writer()?,
            events: Vec::new(),
            observation_writer: folder.observation_writer()?,
            observations: Vec::new(),
            answers: Vec::new(),
            first_error: None,
        }))))
    }

    pub(super) fn outputs(
        &self,
        folder: &RunFolder,
        on_event: Option<EventWatch>,
    ) -> Result<Outputs, Failure> {
        let recorder = self.clone();
        let path = folder.file("latency.hlog");
        let log = File::create(&path).map_err(|source| ClusterError::Folder { path, source })?;
        Ok(Outputs {
            history: HistoryTarget::Stream(Box::new(move |event| {
                recorder.append(event).map_err(std::io::Error::other)
            })),
            latency_log: Some(Box::new(log)),
            intervals: None,
            watch: on_event,
        })
    }

    pub(super) fn append(&self, event: &Event) -> Result<(), RecordError> {
        let mut state = self.lock();
        state.history_writer.append(event)?;
        state.events.push(event.clone());
        Ok(())
    }

    /// Lends the observations so far.
    pub(super) fn with_observations<T>(&self, read: impl FnOnce(&[Observation]) -> T) -> T {
        read(&self.lock().observations)
    }

    pub(super) fn take_answers(&self) -> Vec<Answer> {
        std::mem::take(&mut self.lock().answers)
    }

    /// Completes the files and returns everything, with events in order of time.
    pub(super) fn finish(self) -> Result<(Vec<Event>, Vec<Observation>), RecordError> {
        let mut state = self.lock();
        if let Some(error) = state.first_error.take() {
            return Err(error);
        }
        state.history_writer.flush()?;
        state.observation_writer.flush()?;
        let mut events = std::mem::take(&mut state.events);
        events.sort_by_key(|event| event.time);
        Ok((events, std::mem::take(&mut state.observations)))
    }

    fn lock(&self) -> MutexGuard<'_, RecorderState> {
        self.0.lock().expect("the recorder does not panic")
    }
}

/// The sink of watches, scans and sessions: records their events and passes them to the online checker.
pub(super) struct ClientRecorder {
    pub(super) recorder: Recorder,
    pub(super) online: OnlineChecker,
    pub(super) clock: RunClock,
    /// Translates the nodes' own names, which the clients use too, into their names in the record.
    pub(super) own_names: NodeNames,
}

impl ClientRecorder {
    pub(super) fn answer(&self, mut answer: Answer) {
        self.own_names.translate_answer(&mut answer);
        self.recorder.lock().answers.push(answer);
    }

    /// Like [`EventSink::event`], for an event that names its node as the record does.
    pub(super) fn record(&self, mut event: Event) -> ControlFlow<()> {
        event.time = self.clock.now();
        let result = self.recorder.append(&event);
        self.recorder.lock().keep_error(result)?;
        self.online.check_event(&event)
    }
}

impl EventSink for ClientRecorder {
    fn event(&self, mut event: Event) -> ControlFlow<()> {
        self.own_names.translate_event(&mut event);
        self.record(event)
    }

    fn observe(&self, mut observation: Observation) {
        self.own_names.translate_observation(&mut observation);
        let mut state = self.recorder.lock();
        let result = state.observation_writer.append(&observation);
        if state.keep_error(result).is_continue() {
            state.observations.push(observation);
        }
    }
}

impl RecorderState {
    /// Keeps the first error until `finish` can return it.
    fn keep_error(&mut self, result: Result<(), RecordError>) -> ControlFlow<()> {
        let Err(error) = result else {
            return ControlFlow::Continue(());
        };
        self.first_error.get_or_insert(error);
        ControlFlow::Break(())
    }
}
