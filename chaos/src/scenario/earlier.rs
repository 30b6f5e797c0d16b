//! The deprecated names of scenario types.

use std::fmt;
use std::time::Duration;

use crate::syntax::{ByteRate, Span};

// A re-export, because variants cannot be imported through an alias. A re-export cannot be deprecated.
#[doc(hidden)]
pub use crate::fault::Fault as Action;

#[deprecated(since = "0.2.0", note = "use `Kill`, `Stop` or `Pause`")]
#[doc(hidden)]
pub type Outage = crate::fault::Kill;

/// What a fault does to the traffic on a link.
#[deprecated(since = "0.2.0", note = "use the variants of `Fault` with the same names")]
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Impairment {
    Latency { delay: Duration, jitter: Duration },
    Bandwidth { bytes_per_second: u64 },
    Reset,
    SlowClose { delay: Duration },
    Slice { bytes: u32, pause: Duration },
    LimitData { bytes: u32 },
}

/// Writes the impairment's parameters after a space; nothing if it has none.
impl fmt::Display for Impairment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Impairment::Latency { delay, jitter } if jitter.is_zero() => write!(f, " {}", Span(delay)),
            Impairment::Latency { delay, jitter } => write!(f, " {} ± {}", Span(delay), Span(jitter)),
            Impairment::Bandwidth { bytes_per_second } => write!(f, " {}", ByteRate(bytes_per_second)),
            Impairment::Reset => Ok(()),
            Impairment::SlowClose { delay } => write!(f, " {}", Span(delay)),
            Impairment::Slice { bytes, pause } => write!(f, " {bytes} bytes every {}", Span(pause)),
            Impairment::LimitData { bytes } => write!(f, " {bytes} bytes"),
        }
    }
}
