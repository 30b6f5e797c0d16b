//! The names of earlier releases. Each module here is re-exported by the module of the same name.

pub(crate) mod root {
    // A re-export, although that cannot be deprecated: variants cannot be imported through a type alias.
    #[doc(hidden)]
    pub use crate::data_type::TypeMismatch as Misfit;
}

pub(crate) mod invariants {
    #[deprecated(since = "0.2.0", note = "use `SAMPLES_MIN`")]
    #[doc(hidden)]
    pub const LOOKS_MIN: usize = crate::invariants::SAMPLES_MIN;
}
