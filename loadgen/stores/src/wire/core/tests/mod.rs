#![allow(clippy::unwrap_used)]

mod peer;
mod properties;
mod scenarios;
mod table;
