//! What differs between architectures: the registers of a system call, and the numbers of calls.
//!
//! This module has all names of `libc`, and the `SYS_` names that `libc` lacks. A call that the architecture does not have has a negative
//! number, which the filter leaves out.

#[cfg_attr(target_arch = "aarch64", path = "aarch64.rs")]
#[cfg_attr(target_arch = "x86_64", path = "x86_64.rs")]
mod native;

pub(super) use native::*;

/// Since Linux 6.7. Recent calls have the same number everywhere.
pub(super) const SYS_futex_wait: i64 = 455;
