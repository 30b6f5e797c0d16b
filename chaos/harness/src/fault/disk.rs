//! `disk`: a disk that fails, is full, stalls, is slow, or corrupts data.

use std::fmt;
use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use server::faults::{DamageKind, DiskFaults};

use super::fields::fields;
use super::limits::{DELAY_MIN, RateBounds, check_min};
use super::{Context, Contribution, Data, FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::syntax::{ByteRate, Problem, Spanned, Target, Time};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Makes the target's disk fail, fill up, stall, slow down or return corrupt data.
    lasting Disk {
        /// The node whose disk is affected.
        target,
        /// The kind of disk fault.
        effect: Spanned<Effect>,
        /// Extra time for each sync and read, at least 1ms. Only for `slow`, which needs `delay`, `rate` or both.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delay: Option<Spanned<Time>>,
        /// The throughput of reads and writes, 1KB/s to 100MB/s. Only for `slow`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rate: Option<Spanned<ByteRate>>,
    }
}

/// The kinds of disk faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// Syncs and reads fail with EIO, and the data that a sync should have made durable is lost. As on Linux, repeating that sync
    /// succeeds. The node may exit, and is then restarted.
    IoError,
    /// Files cannot grow (ENOSPC). Writes to space that is already allocated succeed.
    Full,
    /// Syncs do not return.
    Stall,
    /// Each sync and read takes longer: by `delay`, and by the time that its bytes take at `rate`.
    Slow,
    /// Flips one bit in the log or in the newest snapshot. The node is killed, and restarted on the damaged data after `for`.
    BitFlip,
    /// Overwrites one sector of the log with another, as after a misdirected write. Otherwise like `bit-flip`.
    MisdirectedWrite,
}

impl Effect {
    /// How the log is damaged, if it is.
    fn corruption(self) -> Option<DamageKind> {
        match self {
            Effect::BitFlip => Some(DamageKind::BitFlip),
            Effect::MisdirectedWrite => Some(DamageKind::MisdirectedWrite),
            Effect::IoError | Effect::Full | Effect::Stall | Effect::Slow => None,
        }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Effect::IoError => "io-error",
            Effect::Full => "full",
            Effect::Stall => "stall",
            Effect::Slow => "slow",
            Effect::BitFlip => "bit-flip",
            Effect::MisdirectedWrite => "misdirected-write",
        })
    }
}

impl Disk {
    /// The settings for the node's disk, for effects that do not damage the log.
    fn settings(&self) -> DiskFaults {
        let effect = self.effect.value;
        DiskFaults {
            io_errors: effect == Effect::IoError,
            full: effect == Effect::Full,
            stall: effect == Effect::Stall,
            delay_us: self.delay.map_or(0, |delay| delay.fixed().as_micros() as u64),
            bytes_per_second: self.rate.map(|rate| rate.0),
        }
    }
}

impl FaultKind for Disk {
    const NAME: &'static str = "disk";
    const NEEDS: &'static [Capability] = &[Capability::Disks, Capability::Corruption, Capability::SlowSyncs];

    fn capabilities(&self) -> Vec<Capability> {
        match self.effect.corruption() {
            Some(_) => vec![Capability::Corruption],
            None if self.rate.is_none() && matches!(self.effect.value, Effect::Stall | Effect::Slow) => {
                vec![Capability::SlowSyncs]
            }
            None => vec![Capability::Disks],
        }
    }

    fn node_effects(&self) -> NodeEffects {
        let corrupts = self.effect.corruption().is_some();
        NodeEffects {
            process: if corrupts || self.effect.value == Effect::IoError {
                Process::Ends
            } else {
                Process::Runs
            },
            data: if corrupts { Data::Damaged } else { Data::Kept },
            needs_fault_injection: true,
            ..NodeEffects::default()
        }
    }

    fn delay(&self) -> Option<Duration> {
        self.delay
            .filter(|_| self.rate.is_none())
            .map(|delay| delay.fixed())
    }

    fn describe(&self, target: &str) -> String {
        let delay = self.delay.map(|delay| format!(", {}", delay.value));
        let rate = self.rate.map(|rate| format!(", {}", rate.value));
        let (delay, rate) = (delay.unwrap_or_default(), rate.unwrap_or_default());
        format!("{} {target} ({}{delay}{rate})", Self::NAME, self.effect.value)
    }

    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        let (delay, rate) = (self.delay.as_ref(), self.rate.as_ref());
        let places = [delay.map(Spanned::location), rate.map(Spanned::location)];
        match (self.effect.value, places.into_iter().flatten().next()) {
            (Effect::Slow, None) => {
                let note =
                    "add `delay`, for example `delay: 20ms`, or `rate`, for example `rate: 1MB/s`, or both";
                found.push(
                    Problem::error(self.effect.location(), "`effect: slow` needs `delay` or `rate`")
                        .note(note),
                );
            }
            (Effect::Slow, _) => {
                if let Some(delay) = delay {
                    check_min(delay, DELAY_MIN, "a delay", found);
                }
                let bounds = RateBounds {
                    stopped: "a disk that hangs",
                    unlimited: "a fast one",
                    to_stop: "`effect: stall`",
                };
                if let Some(rate) = rate {
                    bounds.check(rate, found);
                }
            }
            (effect, Some(place)) => {
                let message = format!("a disk with `effect: {effect}` is not slow");
                found
                    .push(Problem::error(place, message).note("`delay` and `rate` belong to `effect: slow`"));
            }
            _ => {}
        }
    }

    fn keeps_from_serving(&self) -> bool {
        self.effect.value != Effect::Slow
    }

    fn contribution(&self) -> Option<Contribution> {
        match self.effect.value {
            Effect::Stall | Effect::Slow => Some(Contribution::SlowDisk),
            Effect::IoError | Effect::BitFlip | Effect::MisdirectedWrite => Some(Contribution::Stop),
            Effect::Full => None,
        }
    }

    /// Logs are damaged on the same node every time, so that a majority keeps all data.
    fn random(params: &mut RandomParams<'_>) -> Disk {
        let effects = [
            Effect::IoError,
            Effect::Full,
            Effect::Stall,
            Effect::Slow,
            Effect::BitFlip,
            Effect::MisdirectedWrite,
        ];
        let candidates = &effects[..if params.nodes < 3 { 4 } else { effects.len() }];
        let effect = *candidates.choose(params.rng).expect("there is a choice");
        let target = effect
            .corruption()
            .map_or(params.target, |_| Target::Node(1).into());
        let mut delay = || Time::Fixed(Duration::from_millis(params.rng.random_range(2..100)));
        let delay = (effect == Effect::Slow).then(|| delay().into());
        params.target = target;
        Disk {
            effect: effect.into(),
            delay,
            rate: None,
        }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        match self.effect.corruption() {
            Some(corruption) => testbed.corrupt_logs(corruption, injection).await,
            None => testbed.inject_disk_fault(self.settings(), injection).await,
        }
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        match self.effect.corruption() {
            Some(_) => testbed.restart_damaged(injection).await?,
            None => testbed.heal_disk_fault(injection).await?,
        }
        Ok(true)
    }
}
