//! The names of earlier releases. Each module here is re-exported by the one whose name it has.

pub(crate) mod verdict {
    #[deprecated(since = "0.2.0", note = "use `STALL_MIN`")]
    #[doc(hidden)]
    pub const SILENCE_MIN: std::time::Duration = crate::verdict::STALL_MIN;

    #[deprecated(since = "0.2.0", note = "use `STALL_SHARE_MAX`")]
    #[doc(hidden)]
    pub const SILENCE_SHARE_MAX: f64 = crate::verdict::STALL_SHARE_MAX;

    #[deprecated(since = "0.2.0", note = "use `Stall`")]
    #[doc(hidden)]
    pub type Silence = crate::verdict::Stall;
}
