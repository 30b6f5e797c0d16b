//! Live metrics for Prometheus: a `/metrics` endpoint ([`serve`]), in the same format as
//! [`reports::formats::prometheus`] for finished runs.

mod progress;
mod server;

pub(crate) use progress::{LiveLatencies, render_progress};
pub(crate) use reports::formats::prometheus::{Labels, Page};
pub(crate) use server::{listen_address, serve};
