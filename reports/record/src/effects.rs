//! `effects` in `timeline.json`: what each fault did to its targets. The effect, not the kind of fault, decides which anomalies are
//! excused.

use serde::{Deserialize, Serialize};

use crate::{FaultWindow, Nanos};

/// Marks the evidence of a graceful stop that took too long.
pub const KILLED_AFTER_SIGTERM: &str = "was killed (SIGKILL) after SIGTERM";

/// What a fault did to its targets. The default is a fault that only clients notice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultEffect {
    /// The effect on the targets' processes.
    pub process: OnProcess,
    /// The data with which the targets restarted.
    pub data: OnData,
    /// Whether replication from or to the targets may have been blocked or late while the fault was active.
    pub blocks_replication: bool,
    /// Whether the targets may have failed to sync in time, while the fault was in force.
    pub blocks_syncs: bool,
    /// When the targets' connections may have been closed.
    pub closes: Closes,
    /// Whether it is a user's command, after which the targets may have restarted at any time. Only their samples show what it did.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restarts_unseen: bool,
}

/// When a fault may close connections, also in the middle of a message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Closes {
    /// The fault only delays.
    Never,
    /// While the fault is injected or healed.
    #[default]
    AtChanges,
    /// As long as the fault is in force.
    AnyTime,
}

/// What a fault did to a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OnProcess {
    /// The process kept running.
    #[default]
    Ran,
    /// The process was paused with SIGSTOP.
    Paused,
    /// The process had the time to save its state.
    Stopped,
    /// The process lost what it had only in memory.
    Killed,
}

/// What a fault did to the files of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OnData {
    /// The files were not touched.
    #[default]
    Kept,
    /// What was written but not synced is gone.
    UnsyncedDropped,
    /// Some bytes were changed.
    Damaged,
    /// The files were copied at the injection. The process ran until the healing, and was then restarted on the copy.
    Restored,
}

impl FaultEffect {
    /// The effect of a fault that acts on a process and its files.
    pub fn on_node(process: OnProcess, data: OnData) -> FaultEffect {
        let mut effect = FaultEffect { process, data, ..FaultEffect::default() };
        (effect.blocks_replication, effect.blocks_syncs) = (effect.is_outage(), effect.is_outage());
        effect
    }

    /// The intended effect, corrected by the evidence of its fault.
    #[must_use]
    pub fn as_observed(mut self, window: &FaultWindow) -> FaultEffect {
        let evidence = || window.evidence.iter();
        if self.data == OnData::UnsyncedDropped && evidence().any(|one| !one.effective && !one.neutral) {
            self.data = OnData::Kept;
        }
        if evidence().any(|one| one.what.contains(KILLED_AFTER_SIGTERM)) {
            self.process = OnProcess::Killed;
        }
        self
    }

    /// The effect of a fault in a timeline without `effects`, from the kinds and labels that earlier releases wrote. A delay of any length
    /// counts as blocking.
    pub fn of_earlier_release(window: &FaultWindow) -> FaultEffect {
        let says = |words| window.label.contains(words);
        let blocking =
            |blocks_syncs| FaultEffect { blocks_replication: true, blocks_syncs, ..FaultEffect::default() };
        let intended = match window.kind.as_str() {
            "kill" => Self::on_node(OnProcess::Killed, OnData::Kept),
            "stop" | "move" | "remove" => Self::on_node(OnProcess::Stopped, OnData::Kept),
            "pause" => Self::on_node(OnProcess::Paused, OnData::Kept),
            "power-loss" => Self::on_node(OnProcess::Killed, OnData::UnsyncedDropped),
            "backup-restore" => Self::on_node(OnProcess::Killed, OnData::Restored),
            "disk" if says("(bit-flip") || says("(misdirected-write") => {
                Self::on_node(OnProcess::Killed, OnData::Damaged)
            }
            "disk" => blocking(true),
            _ if says("(clients)") || says("clients-only") => FaultEffect::default(),
            "partition" | "latency" | "bandwidth" | "reset" | "limit-data" | "slice" => blocking(false),
            _ => FaultEffect::default(),
        };
        let closes = match window.kind.as_str() {
            "pause" | "latency" | "bandwidth" | "slice" => Closes::Never,
            "limit-data" | "reset" | "remove" => Closes::AnyTime,
            _ => Closes::AtChanges,
        };
        FaultEffect { closes, ..intended }.as_observed(window)
    }

    /// Whether the targets were down or paused from the injection until the healing.
    pub fn is_outage(self) -> bool {
        self.process != OnProcess::Ran && self.data != OnData::Restored
    }

    /// Whether the targets restarted with other files than they had synced.
    pub fn alters_files(self) -> bool {
        matches!(self.data, OnData::Damaged | OnData::Restored)
    }

    /// The earliest time at which the fault can have affected the targets of `window`.
    pub fn begins(self, window: &FaultWindow) -> Nanos {
        match self.data {
            OnData::Restored => window.healing.unwrap_or(Nanos::MAX),
            _ => window.injecting,
        }
    }
}
