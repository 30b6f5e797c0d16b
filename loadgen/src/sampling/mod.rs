//! Samples CPU, memory, run queue, steal time and fsyncs of client and servers during a run, to find its bottleneck.
//!
//! [`Sampler`] uses its own threads, not the load's runtime. It finds local servers by their listening ports.
//! [`bottleneck()`] turns the samples into one sentence.
//!
//! Guarantees: a run never fails because of sampling; missing data is absent, and explained once in the notes of the
//! record. The sentence claims no more than the samples show. Sampled processes are not touched, and servers receive no
//! requests except for their Prometheus page.

pub mod bottleneck;

pub(crate) use bottleneck::bottleneck_of;
pub use bottleneck::{Evidence, Waited, bottleneck};
pub use engine::sampling::{PERIOD_MAX, PERIOD_MIN, Sampler, WATCHED_MAX, Watched};
pub use hosts::proc::{ProcessStat, all_processes};
pub use hosts::sockets::{Socket, open_sockets};
