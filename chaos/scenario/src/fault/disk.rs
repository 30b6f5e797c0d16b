//! `disk`: a disk that fails, is full, stalls, is slow, or corrupts data.

use std::fmt;
use std::num::NonZeroU32;
use std::time::Duration;

use judge::fault::{Data, NodeEffects, Process};
use rand::RngExt;
use rand::seq::IndexedRandom;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use server::faults::{DamageKind, DiskFaults};
use tracer::{Action, Operation, Rule, Watch};

use super::fields::fields;
use super::limits::{DELAY_MIN, RateBounds, check_min};
use super::{Context, Contribution, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{ByteRate, FilePattern, Problem, Spanned, Target, Time, watch_files};
use crate::testbed::{DiskTrouble, Injection, Result, Testbed};

fields! {
    /// Makes the target's disk fail, fill up, stall, slow down or return corrupt data.
    lasting Disk {
        /// The node whose disk is affected.
        target,
        /// The kind of disk fault.
        effect: Spanned<Effect>,
        /// Extra time for each operation, at least 1ms. Only for `slow`, which needs `delay`, `rate` or both.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delay: Option<Spanned<Time>>,
        /// The throughput of reads and writes, 1KB/s to 100MB/s. Only for `slow`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rate: Option<Spanned<ByteRate>>,
        /// The operations that are hit, instead of those that the `effect` hits by default. With `full`, they fail even if they need no new
        /// space.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        operations: Option<Spanned<Vec<Operation>>>,
        /// The files that are hit; all by default.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        files: Option<Spanned<FilePattern>>,
        /// How many operations are hit on each node; all by default.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        count: Option<Spanned<NonZeroU32>>,
        /// For `io-error`: whether the pages of failed syncs leave the page cache when the fault is healed. By default they stay until a
        /// power loss.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        evict: bool,
    }
}

impl super::Fault {
    /// What a fault of a disk does to it.
    pub(super) fn disk_effect(&self) -> Option<Effect> {
        match self {
            super::Fault::Disk(disk) => Some(disk.effect.value),
            _ => None,
        }
    }
}

/// The kinds of disk faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// Syncs fail with EIO. On `raft`, reads fail too, and in the simulator any call may fail. As on Linux, the next sync succeeds without
    /// writing the data of the failed one. The node may exit, and is then restarted.
    IoError,
    /// Files cannot grow (ENOSPC). Writes to space that is already allocated succeed.
    Full,
    /// Syncs do not return.
    Stall,
    /// Each sync is slowed down by `delay`, plus the time that its bytes take at `rate`. On `raft`, so is each read.
    Slow,
    /// Flips one bit in the log or in the newest snapshot. The node is killed, and restarted on the damaged data after `for`.
    BitFlip,
    /// Overwrites one sector of the log with another, as after a misdirected write. Otherwise like `bit-flip`.
    MisdirectedWrite,
    /// Each write call writes only half of its bytes, and returns that number without an error.
    ShortWrite,
}

impl Effect {
    /// How the log is damaged, if it is.
    fn corruption(self) -> Option<DamageKind> {
        match self {
            Effect::BitFlip => Some(DamageKind::BitFlip),
            Effect::MisdirectedWrite => Some(DamageKind::MisdirectedWrite),
            Effect::IoError | Effect::Full | Effect::Stall | Effect::Slow | Effect::ShortWrite => None,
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
            Effect::ShortWrite => "short-write",
        })
    }
}

impl Disk {
    /// Whether the disk of the reference store lacks this fault.
    fn needs_tracer(&self) -> bool {
        self.effect.value == Effect::ShortWrite
            || self.operations.is_some()
            || self.files.is_some()
            || self.count.is_some()
            || self.evict
    }

    fn operations(&self) -> &[Operation] {
        match (&self.operations, self.effect.value) {
            (Some(given), _) => &given.value,
            (None, Effect::Full) => &[Operation::Write, Operation::Resize, Operation::Create],
            (None, Effect::ShortWrite) => &[Operation::Write],
            (None, _) => &[Operation::Sync],
        }
    }

    fn fails_syncs(&self) -> bool {
        self.effect.value == Effect::IoError && self.operations().contains(&Operation::Sync)
    }

    /// For effects that do not damage the log.
    fn trouble(&self) -> DiskTrouble {
        let own = self.settings();
        let action = match self.effect.value {
            Effect::IoError => Action::IoError { seed: 0 },
            Effect::Full => Action::Full { always: self.operations.is_some() },
            Effect::ShortWrite => Action::ShortWrite,
            Effect::Stall => Action::Stall,
            _ => Action::Slow {
                delay: Duration::from_micros(own.delay_us),
                bytes_per_second: own.bytes_per_second,
            },
        };
        DiskTrouble {
            own: (!self.needs_tracer()).then_some(own),
            rule: Rule {
                files: self.files.as_ref().map(|files| files.0.clone()),
                count: self.count.map(|count| count.get().into()),
                ..Rule::new(action, self.operations())
            },
            evicts: self.evict,
        }
    }

    /// Why `operations`, `files`, `count` or `evict` do not fit the effect, and what to do.
    fn misfit(&self) -> Option<(String, &'static str)> {
        let (effect, operations) = (self.effect.value, self.operations());
        let is_impossible = |operation: &&Operation| match effect {
            Effect::ShortWrite => **operation != Operation::Write,
            Effect::Full => **operation == Operation::Read,
            _ => false,
        };
        if effect.corruption().is_some() && self.needs_tracer() {
            Some((
                format!("`effect: {effect}` chooses its file by itself"),
                "leave out `operations`, `files`, `count` and `evict`",
            ))
        } else if operations.is_empty() {
            Some((
                "`operations` is empty".to_owned(),
                "name one, as in `operations: [write]`, or leave it out",
            ))
        } else if self.evict && !self.fails_syncs() {
            Some((
                "`evict` needs syncs that fail".to_owned(),
                "use `effect: io-error` with the operation `sync`, or leave it out",
            ))
        } else {
            let operation = operations.iter().find(is_impossible)?;
            Some((format!("`effect: {effect}` cannot hit `{operation}`"), "leave that operation out"))
        }
    }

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
    const DEFAULT_MIX_NEEDS: &'static [Capability] = &[Capability::Disks];

    fn capabilities(&self) -> Vec<Capability> {
        match self.effect.corruption() {
            Some(_) => vec![Capability::Corruption],
            None if self.needs_tracer() => vec![Capability::Disks, Capability::FileOperations],
            None if self.rate.is_none() && matches!(self.effect.value, Effect::Stall | Effect::Slow) => {
                vec![Capability::SlowSyncs]
            }
            None => vec![Capability::Disks],
        }
    }

    fn watch(&self) -> Watch {
        if self.effect.corruption().is_some() { Watch::default() } else { watch_files(self.operations()) }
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
            fails_calls: matches!(self.effect.value, Effect::IoError | Effect::Full | Effect::ShortWrite),
            fails_syncs: self.fails_syncs(),
            ..NodeEffects::default()
        }
    }

    fn delay(&self) -> Option<Duration> {
        self.delay.filter(|_| self.rate.is_none() && self.operations.is_none()).map(|delay| delay.fixed())
    }

    fn describe(&self, target: &str) -> String {
        let mut details = vec![self.effect.to_string()];
        details.extend(self.delay.map(|delay| delay.to_string()));
        details.extend(self.rate.map(|rate| rate.to_string()));
        details.extend(
            self.operations.iter().flat_map(|operations| operations.iter().map(Operation::to_string)),
        );
        details.extend(self.files.as_ref().map(|files| files.0.clone()));
        details.extend(self.count.map(|count| record::format::count(count.get(), "time")));
        details.extend(self.evict.then(|| "evict".to_owned()));
        format!("{} {target} ({})", Self::NAME, details.join(", "))
    }

    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        if let Some((message, note)) = self.misfit() {
            found.push(Problem::error(self.effect.location(), message).note(note));
        }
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
        !matches!(self.effect.value, Effect::Slow | Effect::ShortWrite)
    }

    fn contribution(&self) -> Option<Contribution> {
        match self.effect.value {
            Effect::Stall | Effect::Slow => Some(Contribution::SlowDisk),
            Effect::IoError | Effect::BitFlip | Effect::MisdirectedWrite => Some(Contribution::Stop),
            Effect::Full | Effect::ShortWrite => None,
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
        let target = effect.corruption().map_or(params.target, |_| Target::Node(1).into());
        let mut delay = || Time::Fixed(Duration::from_millis(params.rng.random_range(2..100)));
        let delay = (effect == Effect::Slow).then(|| delay().into());
        params.target = target;
        Disk {
            effect: effect.into(),
            delay,
            rate: None,
            operations: None,
            files: None,
            count: None,
            evict: false,
        }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        match self.effect.corruption() {
            Some(corruption) => testbed.corrupt_logs(corruption, injection).await,
            None => testbed.inject_disk_fault(self.trouble(), injection).await,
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
