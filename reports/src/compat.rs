//! The names of earlier releases. Each module here is re-exported by the module of the same name.

use record::Measure;

use crate::compare::{Metric, Recovered};

pub(crate) mod detail {
    #[deprecated(since = "0.2.0", note = "use `WitnessContext`")]
    #[doc(hidden)]
    pub type Surroundings = crate::detail::WitnessContext;
}

#[doc(hidden)]
impl Metric {
    #[deprecated(
        since = "0.2.0",
        note = "use `Metric::all()`, which has the newer metrics as well"
    )]
    pub const ALL: [Metric; 13] = [
        Metric::Throughput,
        Metric::Latency(Measure::Response, 500),
        Metric::Latency(Measure::Response, 990),
        Metric::Latency(Measure::Response, 999),
        Metric::Latency(Measure::Service, 500),
        Metric::Latency(Measure::Service, 990),
        Metric::Latency(Measure::Service, 999),
        Metric::ClientCpu,
        Metric::ServerCpu,
        Metric::Recovery(Recovered::NewLeader),
        Metric::Recovery(Recovered::FirstWrite),
        Metric::Recovery(Recovered::WriteGap),
        Metric::Recovery(Recovered::ThroughputBack),
    ];
}
