//! Thresholds: pass/fail criteria of a run, which decide its exit code.
//!
//! ```text
//! threshold  = selector ":" aggregation operator value { clause }
//! selector   = metric [ "{" tag "=" text { "," tag "=" text } "}" ]
//! metric     = response | service | attempt | lag | scheduled       latencies
//!            | errors | throughput | goodput | retries | redirects  counts
//!            | unavailable                                          outages
//! tag        = op | outcome | phase | endpoint
//! aggregation = pN (p50, p99.9) | max | mean | min | rate | count | longest
//! operator   = "<" | "<=" | ">" | ">="
//! value      = number [ us | ms | s | % | [k|m] [/s] ]
//! clause     = "over" duration | "abort" [ "after" duration ] | "allow-empty"
//! ```
//!
//! The grammar follows k6, but stricter: values have units. A threshold without measurements fails (unless it says
//! `allow-empty`). A percentile without enough samples fails, and the reason gives the number needed. A measured value
//! beyond the limit fails, however uncertain it is. A value within the limit is *inconclusive* if the limit lies within
//! its confidence interval; that fails only with `--strict`.
//!
//! `over 10s` checks every 10-second window on its own. A shorter last window counts if it has at least half that
//! length, except for a minimum count.
//!
//! Examples: `response{op=put,phase=after}:p99<20ms`, `unavailable:longest<3s`, `errors{phase=stage-2}:rate<0.1%`, and
//! `scheduled:p99<50ms`, in which failed operations count as infinitely slow. A read that returned a corrupt value was
//! answered, so it is not among the `errors` unless they are selected by `outcome=integrity`.
//!
//! An error marks the wrong part of an expression and says what is expected there. A parsed threshold prints as an
//! equivalent expression. Measurements come in as [`Evidence`], so this module does not depend on runs.

mod error;
mod evaluate;
mod evidence;
mod expression;
mod live;
mod measurements;
mod parse;
mod plan_check;
mod recorded;

#[cfg(test)]
mod tests;

pub(crate) use error::ThresholdError;
pub(crate) use evaluate::evaluate;
pub(crate) use evidence::{Evidence, Query, Sample, TimeWindow};
pub(crate) use expression::{Aggregation, Metric, MetricKind, Threshold};
pub(crate) use live::LiveEvidence;
#[cfg(test)]
pub(crate) use measurements::{Measurements, Series};
pub(crate) use plan_check::PlanCheck;
pub(crate) use record::format::quantity;
pub(crate) use recorded::{evidence_with_windows, results};
