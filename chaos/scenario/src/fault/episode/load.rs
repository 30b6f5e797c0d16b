//! `load` of an episode: another shape of the load around its steps.

use engine::groups::Shape;
use record::format::{bytes, plural};
use record::{LoadChange, Nanos};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::syntax::{Spanned, Time};

/// A change of the load, from some time before the steps of an episode until some time after them.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Load")]
pub struct Load {
    /// Multiplies the write rate of every group, by 0 to 100. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<Spanned<f64>>,
    /// Multiplies the read rate of every group, by 0 to 100. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reads: Option<Spanned<f64>>,
    /// The size in bytes of the first values that the changed load writes, up to 1,048,576. Later values keep the `value_size` of the
    /// workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value_size: Option<Spanned<u32>>,
    /// How many values have the size in `value_size`. The default is 1. A value that a node refuses does not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<Spanned<u32>>,
    /// How long the changed load runs before the roles are assigned and the steps begin. The default is zero.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Spanned<Time>>,
    /// How long the load stays changed after the last step. The default is zero.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Spanned<Time>>,
}

impl Load {
    /// `before` and `after`, as far as they are given.
    pub fn times(&self) -> impl Iterator<Item = Time> + use<> {
        [self.before, self.after].into_iter().flatten().map(|time| time.value)
    }

    pub fn shape(&self) -> Shape {
        let factor = |factor: Option<Spanned<f64>>| factor.map_or(1.0, |factor| factor.value);
        let values = self.values.map_or(1, |values| values.value);
        Shape {
            reads: factor(self.reads),
            writes: factor(self.writes),
            large_values: self.value_size.map_or(0, |_| values),
            large_size: self.value_size.map_or(0, |size| size.value as usize),
        }
    }

    /// `no writes, reads × 5`.
    pub fn describe(&self) -> String {
        let shape = self.shape();
        let rates = [("writes", shape.writes), ("reads", shape.reads)];
        let rates = rates.into_iter().filter_map(|(what, factor)| match factor {
            0.0 => Some(format!("no {what}")),
            1.0 => None,
            _ => Some(format!("{what} × {factor}")),
        });
        let large = (shape.large_values > 0).then(|| {
            let values = plural(shape.large_values.into(), "value");
            format!("{values} of {}", bytes(shape.large_size as u64))
        });
        rates.chain(large).collect::<Vec<_>>().join(", ")
    }

    /// The record of a change to this shape that begins now.
    pub(super) fn record(&self, now: Nanos) -> LoadChange {
        LoadChange {
            label: format!("{} in the groups of clients", self.describe()),
            from: now,
            until: None,
            reads: 0,
            writes: 0,
            large_values: 0,
        }
    }
}
