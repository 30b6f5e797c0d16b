//! The operations of a run: their kinds, keys and values.
//!
//! A [`WorkloadConfig`], possibly filled in by a [`Preset`], defines a workload. [`Workload`] then returns operation
//! `n`, its value and its scan length by number. Keys are chosen by a [`KeyChoice`], value sizes by a [`ValueSize`],
//! and [`Inserts`] tracks the keys that a run adds.
//!
//! - Operation `n` is a pure function of the seed and `n`. With the two distributions that prefer new keys, it also
//!   depends on the number of keys known to exist.
//! - Every value written in a run is unique, and contains its key and a checksum.
//! - A workload does not see answers: the caller provides the expected value of a compare-and-swap and the number of
//!   known keys.

pub(crate) mod config;
mod inserts;
mod keys;
mod mix;
pub(crate) mod names;
mod plan;
mod preset;
mod random;
mod sampler;
mod scramble;
mod sizes;
mod text;
mod ycsb;
mod zipf;

#[cfg(test)]
mod statistics;

pub use config::{WorkloadConfig, WorkloadError};
pub use inserts::Inserts;
pub use keys::KeyChoice;
pub use mix::Mix;
pub use plan::{Inspected, Planned, Workload};
pub use preset::Preset;
pub(crate) use random::{below, mix_bits};
pub use sizes::ValueSize;
