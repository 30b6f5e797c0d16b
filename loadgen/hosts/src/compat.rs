//! The names of earlier releases, for methods of types that `loadgen` re-exports.

use crate::yaml::{Location, Spanned};

#[doc(hidden)]
impl<T> Spanned<T> {
    #[deprecated(since = "0.2.0", note = "use `location`")]
    pub fn place(&self) -> Option<Location> {
        self.location()
    }
}
