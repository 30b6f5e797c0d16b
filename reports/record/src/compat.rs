//! The names of earlier releases.

use crate::percentiles::Latencies;
use crate::statistics::EssRatio;
use crate::{Confidence, Manifest, Percentiles};

#[doc(hidden)]
impl Latencies {
    #[deprecated(since = "0.2.0", note = "use `percentiles_with_intervals`")]
    pub fn percentiles_worth(&self, ess_ratio: impl Into<EssRatio>) -> Percentiles {
        self.percentiles_with_intervals(ess_ratio)
    }
}

#[doc(hidden)]
impl Confidence {
    #[deprecated(since = "0.2.0", note = "use `ess_ratio`")]
    pub fn worth(&self, count: u64) -> EssRatio {
        self.ess_ratio(count)
    }
}

#[doc(hidden)]
impl Manifest {
    #[deprecated(since = "0.2.0", note = "use `is_external`")]
    pub fn nodes_ran_before(&self) -> bool {
        self.is_external()
    }

    #[deprecated(since = "0.2.0", note = "use `set_external`")]
    pub fn set_nodes_ran_before(&mut self) {
        self.set_external();
    }
}
