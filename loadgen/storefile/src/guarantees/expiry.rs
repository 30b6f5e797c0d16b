//! What a manual allows a wrong clock to do to locks.

use super::{Guarantees, Statement};

/// How the expiry of a lock misses its TTL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expiry {
    /// A clock has gained time.
    Early,
    /// A clock has lost time.
    Late,
}

/// How a clock is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockError {
    /// A wall clock jumps, or differs from that of another node.
    Jump,
    /// The clocks of a node run at another rate.
    Drift,
}

impl ClockError {
    pub const ALL: &[ClockError] = &[ClockError::Jump, ClockError::Drift];
}

/// An expiry that a manual allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpiryAllowance {
    /// The anomaly.
    pub allows: Expiry,
    /// The cause that it needs.
    pub after: ClockError,
    /// Where the manual allows it.
    pub manual: Statement,
}

impl Guarantees {
    /// Allows an expiry after each of these errors.
    pub fn allow_expiry(&mut self, allows: Expiry, errors: &[ClockError], manual: Statement) {
        self.expiries.extend(errors.iter().map(|&after| ExpiryAllowance { allows, after, manual }));
    }
}
