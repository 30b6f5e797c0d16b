//! The names of earlier releases. Each module here is re-exported by the public module of the same name.

use crate::raft::{Core, NodeId};

pub(crate) mod root {
    #[deprecated(since = "0.2.0", note = "use `replica::waiting`")]
    #[doc(hidden)]
    pub mod waiting {
        pub use crate::replica::waiting::*;
    }
}

#[cfg(feature = "faults")]
pub(crate) mod faults {
    // A re-export, although that cannot be deprecated: variants cannot be imported through a type alias.
    #[doc(hidden)]
    pub use crate::faults::DamageKind as Rot;

    #[deprecated(since = "0.2.0", note = "use `DiskFaults`")]
    #[doc(hidden)]
    pub type Trouble = crate::faults::DiskFaults;
}

pub(crate) mod frame {
    #[deprecated(since = "0.2.0", note = "use `FramePosition`")]
    #[doc(hidden)]
    pub type Place = crate::wal::frame::FramePosition;
}

#[doc(hidden)]
impl Core {
    #[deprecated(since = "0.2.0", note = "use `set_min_election_timeout`")]
    pub fn set_loyalty(&mut self, peer: NodeId, timeout_ms: u64) {
        self.set_min_election_timeout(peer, timeout_ms);
    }
}
