//! The chaos suite of Whitewater.

pub use harness::*;
