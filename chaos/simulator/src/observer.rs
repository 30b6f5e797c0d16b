//! Notifies an observer of the externally visible events of a simulation, in the instant in which they happen.

use record::{Event, Nanos};
use tonic::Status;

use super::node::{Request, Response};
use super::simulation::Simulation;
use super::world::World;

/// An externally visible event. Nodes count from 0.
#[derive(Debug, Clone, Copy)]
pub enum ObservedEvent<'a> {
    /// The next event of the history.
    History(&'a Event),
    /// The process of a node has ended.
    Ended(usize),
    /// A node has a new process.
    Started(usize),
    /// A snapshot is on its way to a node, or it was asked to take one.
    Snapshot(usize),
    /// A change of the membership of a node is committed.
    Membership(usize),
}

/// A callback for every visible event during the load, with its time.
pub type EventCallback = Box<dyn Fn(ObservedEvent<'_>, Nanos)>;

/// A message between a client or the operator and a node, as it is sent.
#[derive(Debug, Clone, Copy)]
pub enum Traffic<'a> {
    /// To a node.
    Request(&'a Request),
    /// From a node.
    Reply(Result<&'a Response, &'a Status>),
}

/// A callback for all [`Traffic`].
pub type Tap = Box<dyn FnMut(Traffic<'_>)>;

#[derive(Default)]
pub(super) struct Observer {
    tap: Option<Tap>,
    callback: Option<EventCallback>,
    /// How many events of the history the callback has received.
    events_notified: usize,
    /// The simulation stops once this condition holds after an observed event.
    stops_when: Option<Box<dyn Fn() -> bool>>,
    pub(super) has_stopped: bool,
}

impl Observer {
    pub(super) fn show(&mut self, traffic: Traffic<'_>) {
        if let Some(tap) = &mut self.tap {
            tap(traffic);
        }
    }

    /// Stops the notifications. No fault waits for anything after the load.
    pub(super) fn end(&mut self) {
        self.callback = None;
    }

    /// Evaluates the stop condition after a new observation.
    pub(super) fn check_stop(&mut self) {
        self.has_stopped = self.stops_when.as_ref().is_some_and(|is_done| is_done());
    }
}

impl World {
    pub(super) fn notify(&mut self, observed: ObservedEvent<'_>) {
        if let Some(callback) = self.observer.callback.as_ref().filter(|_| self.sampling) {
            callback(observed, self.load_time());
            self.observer.check_stop();
        }
    }

    /// Notifies the observer of the new events of the history.
    pub(super) fn notify_history(&mut self) {
        let events = self.clients.events.get(self.observer.events_notified..).unwrap_or_default();
        let Some(callback) = self.observer.callback.as_ref().filter(|_| !events.is_empty()) else {
            return;
        };
        for event in events {
            callback(ObservedEvent::History(event), event.time);
        }
        self.observer.events_notified += events.len();
        self.observer.check_stop();
    }
}

impl Simulation {
    /// From now on, `tap` sees every request and every reply.
    pub fn tap(&mut self, tap: Tap) {
        self.world.observer.tap = Some(tap);
    }

    /// From now on, `callback` receives every visible event.
    pub fn observe(&mut self, callback: EventCallback) {
        self.world.observer.callback = Some(callback);
    }

    /// Like [`run_until`](Self::run_until), but stops in the instant in which an observed event makes `is_done` true.
    pub fn run_until_seen(&mut self, time: Nanos, is_done: Box<dyn Fn() -> bool>) -> bool {
        self.world.observer.stops_when = Some(is_done);
        self.world.observer.check_stop();
        let goes_on = self.run_until(time);
        (self.world.observer.stops_when, self.world.observer.has_stopped) = (None, false);
        goes_on
    }
}
