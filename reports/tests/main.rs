//! Tests of records and pages from outside.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod allowed;
mod browser;
mod captions;
mod charts;
mod commands;
mod common;
mod endings;
mod exports;
mod first_screen;
mod formats;
mod golden_files;
mod hunts;
mod page;
mod record;
mod several;
mod several_runs;
mod summary;
mod transactions;
mod transcripts;
mod untrusted_text;
