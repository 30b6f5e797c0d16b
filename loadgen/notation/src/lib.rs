//! Internal: how people write the files of `loadgen` and `chaos`. Everything here may change with any release, except that notation.
//!
//! * [`yaml`] reads a file, with the location of each value and of each error.
//! * [`template`]: texts with placeholders, which may name [`variables`] and end with an [`encoding`].
//! * [`units`]: durations, rates and shares.
//!
//! This crate knows no kind of file, starts no process and opens no socket.

pub mod encoding;
pub mod template;
pub mod units;
pub mod variables;
pub mod yaml;
