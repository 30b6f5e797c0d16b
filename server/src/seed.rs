//! Random numbers that need not be reproducible.

/// A number that differs at every start.
pub(crate) fn random() -> u64 {
    getrandom::u64().expect("the kernel provides random numbers")
}
