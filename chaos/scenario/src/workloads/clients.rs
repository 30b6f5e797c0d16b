//! The running clients of all workloads, and the histories that they write.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use engine::clock::RunClock;
use rand_chacha::ChaCha8Rng;
use storefile::guarantees::Guarantees;
use stores::target::BoxFuture;
use tokio::task::JoinSet;

use super::{Histories, KINDS, Plan, roaming};
use crate::monitor::Monitor;
use crate::testbed::Service;

/// What clients start from. They use the endpoints of the load, and so its proxies.
pub struct Start<'a> {
    pub plan: &'a Plan<'a>,
    pub service: &'a Service,
    pub monitor: &'a Monitor,
    pub guarantees: &'a Guarantees,
    pub clock: RunClock,
    pub seed: u64,
    pub keys: &'a super::KeyRegistry,
}

/// Reads the final state of a workload. It gives up after this time without an answer.
type FinalReads = Box<dyn FnOnce(Duration) -> BoxFuture<'static, ()> + Send>;

/// The clients of a run. Dropping them stops them.
#[derive(Default)]
pub struct Clients {
    tasks: JoinSet<()>,
    final_reads: Vec<FinalReads>,
    histories: Arc<Mutex<Histories>>,
}

/// The means of one workload to start its clients.
pub struct Launch<'a, O> {
    pub(super) start: &'a Start<'a>,
    pub(super) log: Log<O>,
    /// The position of the workload in the list.
    position: usize,
    clients: &'a mut Clients,
}

/// The history of one workload, which its clients share.
pub(super) struct Log<O> {
    all: Arc<Mutex<Histories>>,
    own: fn(&mut Histories) -> &mut Vec<O>,
}

impl Clients {
    pub fn start(start: &Start<'_>) -> Clients {
        let mut clients = Clients::default();
        for kind in KINDS {
            kind.start(start, &mut clients);
        }
        clients
    }

    pub(super) fn launch<'a, O>(
        &'a mut self,
        start: &'a Start<'a>,
        name: &str,
        own: fn(&mut Histories) -> &mut Vec<O>,
    ) -> Launch<'a, O> {
        Launch {
            start,
            log: Log { all: Arc::clone(&self.histories), own },
            position: KINDS.iter().take_while(|kind| kind.name() != name).count(),
            clients: self,
        }
    }

    /// A test of whether the load may end: no check would be inconclusive for lack of operations.
    pub fn have_enough<'a>(&self, plan: &'a Plan<'a>) -> impl Fn() -> bool + use<'a> {
        let histories = Arc::clone(&self.histories);
        move || KINDS.iter().all(|kind| kind.is_enough(plan, &lock(&histories)))
    }

    /// Ends the load. The outcomes of its open operations stay unknown.
    pub async fn stop(&mut self, clock: RunClock) {
        self.tasks.shutdown().await;
        for kind in KINDS {
            kind.cut_off(&mut lock(&self.histories), clock.now());
        }
    }

    /// Reads the final state of each workload that has one, and gives up on it after `limit` without an answer.
    pub async fn read_back(&mut self, limit: Duration) {
        for read in std::mem::take(&mut self.final_reads) {
            read(limit).await;
        }
    }

    pub fn into_histories(self) -> Histories {
        std::mem::take(&mut lock(&self.histories))
    }
}

impl<O> Launch<'_, O> {
    /// The random choices of the client with this number.
    pub(super) fn rng(&self, client: u32) -> ChaCha8Rng {
        roaming::rng(self.position, self.start.seed, client)
    }

    /// Runs a client until the load ends.
    pub(super) fn spawn(&mut self, client: impl Future<Output = ()> + Send + 'static) {
        self.clients.tasks.spawn(client);
    }

    /// Has the final state read once the store serves again after the load.
    pub(super) fn finally(&mut self, read: impl FnOnce(Duration) -> BoxFuture<'static, ()> + Send + 'static) {
        self.clients.final_reads.push(Box::new(read));
    }
}

impl<O> Log<O> {
    /// Appends an invocation, and returns its position. It is made under the lock, so that the history is in the order of time.
    pub(super) fn invoke(&self, operation: impl FnOnce() -> O) -> usize {
        let mut all = lock(&self.all);
        let history = (self.own)(&mut all);
        history.push(operation());
        history.len() - 1
    }

    /// Gives the operation at this position its outcome.
    pub(super) fn complete(&self, position: usize, complete: impl FnOnce(&mut O)) {
        complete(&mut (self.own)(&mut lock(&self.all))[position]);
    }
}

impl<O> Clone for Log<O> {
    fn clone(&self) -> Log<O> {
        Log { all: Arc::clone(&self.all), own: self.own }
    }
}

fn lock(histories: &Mutex<Histories>) -> MutexGuard<'_, Histories> {
    histories.lock().unwrap_or_else(PoisonError::into_inner)
}
