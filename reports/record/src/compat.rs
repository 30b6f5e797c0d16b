//! The names of earlier releases.

use crate::percentiles::Latencies;
use crate::statistics::EssRatio;
use crate::{Confidence, Percentiles};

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
