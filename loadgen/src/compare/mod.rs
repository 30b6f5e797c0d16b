//! Comparison of two targets: interleaved trials, and ratios that are recorded as a baseline.
//!
//! [`reports::compare`] decides whether one set of trials is better than another. This module runs the trials
//! ([`interleave`]), records their ratios in a file ([`Ratios`]), and compares later ratios with it ([`judge()`]).

mod live;
mod ratios;

pub(crate) use live::{Side, SideName, interleave};
pub(crate) use ratios::{
    Judged, Judgement, Quantity, Ratio, RatioVerdict, Ratios, RatiosError, RatiosVerdict, Setup, doubts,
    judge,
};
