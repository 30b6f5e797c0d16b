//! `checks.latency`: limits on percentiles of the response time.

use judge::brief::LatencyLimit;
use record::statistics::QUANTILE_SCALE;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Problem, Span, Spanned, lint};

macro_rules! limits {
    ($($(#[$about:meta])* $field:ident = $name:literal, $millionths:expr;)*) => {
        /// Upper limits on the response times of the whole load, faults included. An operation that does not succeed counts as infinitely
        /// slow.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct LatencyLimits {
            $(
                $(#[$about])*
                #[serde(rename = $name, default, skip_serializing_if = "Option::is_none")]
                $field: Option<Spanned<Span>>,
            )*
        }

        impl LatencyLimits {
            const NAMES: &[&str] = &[$($name,)*];

            /// The limits that are set, from the lowest percentile.
            pub fn each(&self) -> impl Iterator<Item = LatencyLimit> + use<> {
                [$(self.$field.map(|time| LatencyLimit { name: $name, millionths: $millionths, time }),)*].into_iter().flatten()
            }
        }
    };
}

limits! {
    /// The median.
    p50 = "p50", 500_000;
    /// The 90th percentile.
    p90 = "p90", 900_000;
    /// The 95th percentile.
    p95 = "p95", 950_000;
    /// The 99th percentile.
    p99 = "p99", 990_000;
    /// The 99.9th percentile.
    p999 = "p99.9", 999_000;
    /// The slowest operation. With this limit, every operation has to succeed.
    max = "max", QUANTILE_SCALE;
}

pub(super) fn check_limits(limits: &Spanned<LatencyLimits>, problems: &mut Vec<Problem>) {
    if limits.each().next().is_none() {
        let allowed = LatencyLimits::NAMES.join(", ");
        let note = format!("allowed: {allowed}, as in `latency: {{ p99: 500ms }}`");
        problems.push(Problem::error(limits.location(), "`latency` has no limit").note(note));
    }
    for limit in limits.each() {
        lint::positive(&limit.time, "a limit", problems);
    }
}
