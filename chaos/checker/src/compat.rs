//! The names of earlier releases. Each module here is re-exported by the one whose name it has.

pub(crate) mod root {
    // No alias, through which variants could not be imported. A re-export cannot be deprecated.
    #[doc(hidden)]
    pub use crate::data_type::TypeMismatch as Misfit;
}

pub(crate) mod invariants {
    #[deprecated(since = "0.2.0", note = "use `SAMPLES_MIN`")]
    #[doc(hidden)]
    pub const LOOKS_MIN: usize = crate::invariants::SAMPLES_MIN;
}
