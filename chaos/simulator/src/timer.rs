//! A timer whose time may change without a new event for each change.

use record::Nanos;

/// When the earliest event that is queued for a timer is due. Its handler has to set the timer again if it comes too early.
#[derive(Debug, Default)]
pub(super) struct Timer(Option<Nanos>);

impl Timer {
    /// Returns whether an event has to be queued, so that one comes at this time or before.
    pub(super) fn set(&mut self, time: Nanos) -> bool {
        let is_earlier = self.0.is_none_or(|queued| time < queued);
        if is_earlier {
            self.0 = Some(time);
        }
        is_earlier
    }

    /// An event of this timer has come.
    pub(super) fn fired(&mut self, now: Nanos) {
        self.0 = self.0.filter(|queued| *queued > now);
    }
}
