//! The operator of the reference store: it changes members, transfers leadership and asks for snapshots.
//!
//! It knows only its own requests and their answers. Like a script, it tries the address of every node, so deposed and newly elected
//! leaders get its requests too. It has no clock or socket but its [`Connections`], so real runs and the simulator run the same code. It
//! only records what it is told; the checker judges that.
//!
//! * `calls`: one call, and its record.
//! * `changes`: a change of members, repeated until it is committed.
//! * `faults`: what the faults of a scenario ask for.
//! * `routine`: what it does on its own, beside the load.

mod calls;
mod changes;
mod faults;
mod routine;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use proto::raft::GetMembershipResponse;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::Nanos;
use record::requests::Requests;
use stores::target::BoxFuture;
use tonic::Status;

pub use self::calls::{Request, Response, not_sent};
pub use self::changes::Change;
pub use self::faults::{Guest, MEMBERSHIP_TIMEOUT, Member};
pub use self::routine::Routine;

/// How an operator reaches the nodes: directly, so that no fault of links is in its way. Nodes count from 0, in the order in which they were
/// first started.
pub trait Connections: Send + Sync {
    /// The time of the run.
    fn now(&self) -> Nanos;

    /// The number of nodes so far.
    fn nodes(&self) -> usize;

    /// Makes a call, which fails after the `timeout`.
    fn call(
        &self,
        node: usize,
        request: Request,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Response, Status>>;

    /// Completes after this time.
    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()>;

    /// The pause before a node that does not lead is asked again.
    fn retry_pause(&self) -> Duration;
}

/// See the module documentation. Clones share what they know.
#[derive(Clone)]
pub struct Operator {
    connections: Arc<dyn Connections>,
    requests: Requests,
    memory: Arc<Mutex<Memory>>,
}

struct Memory {
    rng: ChaCha8Rng,
    /// The last list of members that was committed and not joint.
    settled: Option<Arc<GetMembershipResponse>>,
    /// How far each node has got, by all answers so far. A later answer takes nothing back.
    stages: BTreeMap<String, Stage>,
}

/// What a node has been, in the only order in which that can happen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Member,
    Voter,
    Removed,
}

impl Memory {
    fn learn(&mut self, name: &str, stage: Stage) {
        match self.stages.get_mut(name) {
            Some(known) => *known = stage.max(*known),
            None => drop(self.stages.insert(name.to_owned(), stage)),
        }
    }
}

impl Operator {
    /// An operator who knows nothing yet, and records its calls in `requests`.
    pub fn new(connections: Arc<dyn Connections>, requests: Requests, seed: u64) -> Operator {
        let memory = Memory {
            rng: ChaCha8Rng::seed_from_u64(seed.rotate_left(24)),
            settled: None,
            stages: BTreeMap::new(),
        };
        Operator { connections, requests, memory: Arc::new(Mutex::new(memory)) }
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().expect("no panic while the lock is held")
    }

    fn settled(&self) -> Option<Arc<GetMembershipResponse>> {
        self.memory().settled.clone()
    }
}
