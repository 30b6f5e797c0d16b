//! The value types of scenario files: numbers with units, targets, links and conditions, each with its location in the file.

pub use harness::syntax::{
    ByteRate, Comparison, Condition, Drift, Jump, Links, Location, Mode, Problem, Quantity, Rate,
    ScenarioError, Severity, Shape, Share, Span, Spanned, Target, Within,
};

#[doc(hidden)]
pub use loadgen::yaml::{Place, Placed};
