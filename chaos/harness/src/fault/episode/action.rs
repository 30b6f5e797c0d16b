//! What a step does: the kinds of faults with their own fields, and how a step is written.
//!
//! Unlike [`Fault`], this list can grow. To add a kind, list it in `actions!`, and say in [`Action::fault`] which fault stands for it in
//! the record of a run.

use std::borrow::Cow;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Nodes, Step, Trigger};
use crate::fault::injector::REMOVE;
use crate::fault::limits::DELAY_MIN;
use crate::fault::{self, Effect, Fault, slice, slow_close};
use crate::store::Capability;
use crate::syntax::{ByteRate, Drift, Jump, Links, Mode, Shape, Span, Spanned, Target, Time};

/// Defines [`Action`], and the written form of a step: the fields of its action and those of all steps in one map.
macro_rules! actions {
    ($($(#[$about:meta])* $kind:ident { $($(#[$meta:meta])* $field:ident: $type:ty,)* })*) => {
        /// A kind of fault with its own fields.
        #[derive(Debug, Clone, PartialEq)]
        pub(crate) enum Action {
            $($(#[$about])* $kind { $($field: $type,)* },)*
        }

        /// One fault of an episode, or of the background.
        #[derive(Serialize, Deserialize, JsonSchema)]
        #[serde(rename = "Step", rename_all = "kebab-case", deny_unknown_fields)]
        enum Written {
            $($(#[$about])* $kind {
                /// A name by which later steps refer to this one.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                id: Option<Spanned<String>>,
                /// The nodes that it hits.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                target: Option<Spanned<Nodes>>,
                /// For a fault of links, instead of `target`: two nodes or groups. It hits only the links from one to the other, and back.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                between: Option<Spanned<Vec<Nodes>>>,
                $($(#[$meta])* $field: $type,)*
                /// Begins when the earlier step with this `id` does.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                with: Option<Spanned<String>>,
                /// Begins while that step is in force: at a random moment, unless `on` or `offset` says when.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                during: Option<Spanned<String>>,
                /// Begins when that step ends.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                after: Option<Spanned<String>>,
                /// From then on, waits for this. If it does not come, the step is skipped.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                on: Option<Spanned<Trigger>>,
                /// How long it waits for `on`, or for a leader or successor that it aims at. The default is 5T.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                within: Option<Spanned<Time>>,
                /// Begins this much later.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                offset: Option<Spanned<Time>>,
                /// Duration, or maximum duration with `until`. Without it, the fault lasts until the other steps are over.
                #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
                length: Option<Spanned<Time>>,
                /// Ends the fault early.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                until: Option<Spanned<Trigger>>,
                /// Afterwards, the fault stays until the cluster serves in spite of it, or has missed its deadline. It does not if no
                /// majority is available.
                #[serde(default, skip_serializing_if = "std::ops::Not::not")]
                hold: bool,
            },)*
        }

        impl From<Written> for Step {
            fn from(written: Written) -> Step {
                match written {
                    $(Written::$kind { id, target, between, with, during, after, on, within, offset, length, until, hold, $($field,)* } => {
                        let action = Action::$kind { $($field,)* };
                        Step { action, id, target, between, with, during, after, on, within, offset, length, until, hold }
                    })*
                }
            }
        }

        impl From<Step> for Written {
            fn from(step: Step) -> Written {
                let Step { action, id, target, between, with, during, after, on, within, offset, length, until, hold } = step;
                match action {
                    $(Action::$kind { $($field,)* } => {
                        Written::$kind { id, target, between, with, during, after, on, within, offset, length, until, hold, $($field,)* }
                    })*
                }
            }
        }
    };
}

actions! {
    /// Kills the process (SIGKILL), and restarts it on the same data.
    Kill {}
    /// Stops the process gracefully (SIGTERM), and restarts it on the same data.
    Stop {}
    /// Suspends the process (SIGSTOP), and resumes it (SIGCONT).
    Pause {}
    /// Cuts the power: the process ends and unsynced writes are lost. It is restarted afterwards.
    PowerLoss {
        /// Whether some unsynced sectors survive. Only the reference store supports this.
        #[serde(default)]
        torn: bool,
    }
    /// Makes the disk fail, fill up, stall, slow down or return corrupt data.
    Disk {
        /// The kind of disk fault.
        effect: Spanned<Effect>,
        /// For `slow`: extra time for each sync and read.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        delay: Option<Spanned<Time>>,
        /// For `slow`: the throughput of reads and writes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rate: Option<Spanned<ByteRate>>,
    }
    /// Skews the clock, and corrects it afterwards.
    Clock {
        /// Sets the clock forward or back.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        jump: Option<Spanned<Jump>>,
        /// Makes the clock run faster or slower.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        drift: Option<Spanned<Drift>>,
    }
    /// Asks the leader to transfer leadership to the target. It has no duration.
    Transfer {}
    /// Makes the target take a snapshot and compact its log. It has no duration.
    Snapshot {}
    /// Adds a new node as a voter, and removes it afterwards. It has no target.
    Membership {}
    /// Removes an original member. Afterwards, a node with empty data takes its place.
    Remove {
        /// The node that gets the one request, whether it leads or not. Without it, the leader is asked until the member is gone.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        via: Option<Spanned<Nodes>>,
    }
    /// Cuts links between nodes, or between nodes and clients.
    Partition {
        /// Which links are cut; the default is `isolate`. With `between`, `one-way` cuts only what the first side sends to the second.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        shape: Option<Spanned<Shape>>,
        /// What happens to data sent over a cut link.
        #[serde(default)]
        mode: Spanned<Mode>,
    }
    /// Adds latency to links.
    Latency {
        /// Which links of the target.
        #[serde(default)]
        links: Spanned<Links>,
        /// Extra latency in each direction.
        delay: Spanned<Time>,
        /// Each delay is uniformly distributed over `delay ± jitter`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        jitter: Option<Spanned<Time>>,
    }
    /// Limits the bandwidth of links.
    Bandwidth {
        /// Which links of the target.
        #[serde(default)]
        links: Spanned<Links>,
        /// Bandwidth of each link in each direction.
        rate: Spanned<ByteRate>,
    }
    /// Resets connections (TCP RST) as soon as anything is sent over them.
    Reset {
        /// Which links of the target.
        #[serde(default)]
        links: Spanned<Links>,
    }
    /// Delays the close of connections.
    SlowClose {
        /// Which links of the target.
        #[serde(default)]
        links: Spanned<Links>,
        /// How much later the other end learns that a connection was closed.
        delay: Spanned<Time>,
    }
    /// Closes each connection after a number of bytes.
    LimitData {
        /// Which links of the target.
        #[serde(default)]
        links: Spanned<Links>,
        /// A connection is closed after this many bytes in one direction.
        bytes: Spanned<u32>,
    }
    /// Splits everything that is sent into small pieces.
    Slice {
        /// Which links of the target.
        #[serde(default)]
        links: Spanned<Links>,
        /// Average size of a piece in bytes.
        size: Spanned<u32>,
        /// Pause between two pieces.
        pause: Spanned<Time>,
    }
    /// Copies the data directory; afterwards, kills the process and restarts it on the copy.
    BackupRestore {}
    /// Stops the process (SIGTERM), and restarts it on the same data at another address.
    Move {}
}

impl Action {
    /// Its name in scenarios and records.
    pub(crate) fn name(&self) -> &'static str {
        if self.is_removal() {
            REMOVE
        } else {
            self.kind().name()
        }
    }

    /// What it needs to be injected and healed, whatever its target.
    pub(crate) fn capabilities(&self) -> Vec<Capability> {
        if self.is_removal() {
            vec![Capability::Removal]
        } else {
            self.kind().capabilities()
        }
    }

    pub(crate) fn is_removal(&self) -> bool {
        matches!(self, Action::Remove { .. })
    }

    /// The node that is asked for a removal, if the step names one.
    pub(crate) fn via(&self) -> Option<&Spanned<Nodes>> {
        match self {
            Action::Remove { via } => via.as_ref(),
            _ => None,
        }
    }

    /// Its own times.
    pub(crate) fn delays(&self) -> [Option<Spanned<Time>>; 2] {
        match *self {
            Action::Disk { delay, .. } => [delay, None],
            Action::Latency { delay, jitter, .. } => [Some(delay), jitter],
            Action::SlowClose { delay, .. } | Action::Slice { pause: delay, .. } => [Some(delay), None],
            _ => [None, None],
        }
    }

    /// The fault as a list would have it. A multiple of `T` that is too small for a fault becomes the smallest time that is allowed.
    pub(crate) fn fault(
        &self,
        target: Target,
        (at, length): (Duration, Duration),
        failover_time: Duration,
    ) -> Fault {
        macro_rules! timed {
            ($kind:ident { $($field:ident),* } $($rest:tt)*) => {
                Fault::$kind(fault::$kind { $($field,)* at: Span(at).into(), every: None, times: None, when: None, $($rest)* })
            };
        }
        macro_rules! lasting {
            ($kind:ident { $($field:ident),* $(,)? }) => {
                timed!($kind { $($field),* } length: Span(length).into(), until: None)
            };
        }
        let target = Spanned::from(target);
        // In whole multiples of the least, which is what proxies and labels show.
        let span = |time: Spanned<Time>, least: Duration| -> Spanned<Span> {
            let exact = time.at(failover_time);
            if time.is_relative() {
                Span(least * exact.div_duration_f64(least).round().max(1.0) as u32).into()
            } else {
                Span(exact).into()
            }
        };
        match *self {
            Action::Kill {} => lasting!(Kill { target }),
            // To the verdict, a removed member is down until another one has taken its place.
            Action::Stop {} | Action::Remove { .. } => lasting!(Stop { target }),
            Action::Pause {} => lasting!(Pause { target }),
            Action::PowerLoss { torn } => lasting!(PowerLoss { target, torn }),
            Action::Disk { effect, delay, rate } => {
                let delay = delay.map(|delay| span(delay, DELAY_MIN));
                lasting!(Disk {
                    target,
                    effect,
                    delay,
                    rate,
                })
            }
            Action::Clock { jump, drift } => lasting!(Clock { target, jump, drift }),
            Action::Transfer {} => timed!(Transfer { target }),
            Action::Snapshot {} => timed!(Snapshot { target }),
            Action::Membership {} => lasting!(Membership {}),
            Action::Partition { shape, mode } => {
                let shape = shape.unwrap_or(Shape::Isolate.into());
                lasting!(Partition { target, shape, mode })
            }
            Action::Latency {
                links,
                delay: given,
                jitter,
            } => {
                let delay = span(given, DELAY_MIN);
                let jitter = jitter.map(|jitter| {
                    let most = if given.is_relative() || jitter.is_relative() {
                        delay.0.saturating_sub(DELAY_MIN)
                    } else {
                        Duration::MAX
                    };
                    Span(span(jitter, DELAY_MIN).0.min(most)).into()
                });
                lasting!(Latency {
                    target,
                    links,
                    delay,
                    jitter,
                })
            }
            Action::Bandwidth { links, rate } => lasting!(Bandwidth { target, links, rate }),
            Action::Reset { links } => lasting!(Reset { target, links }),
            Action::SlowClose { links, delay } => {
                let delay = span(delay, slow_close::DELAY_MIN);
                lasting!(SlowClose { target, links, delay })
            }
            Action::LimitData { links, bytes } => lasting!(LimitData { target, links, bytes }),
            Action::Slice { links, size, pause } => {
                let pause = span(pause, slice::PAUSE_MIN);
                lasting!(Slice {
                    target,
                    links,
                    size,
                    pause,
                })
            }
            Action::BackupRestore {} => lasting!(BackupRestore { target }),
            Action::Move {} => lasting!(Move { target }),
        }
    }

    /// Whether it stays in force until it is healed.
    pub(crate) fn is_lasting(&self) -> bool {
        self.kind().timing().length.is_some()
    }

    /// Whether its target cannot serve, however patient a client is.
    pub(crate) fn keeps_from_serving(&self) -> bool {
        match self {
            Action::Partition { .. } | Action::Reset { .. } => true,
            Action::Disk { effect, .. } => effect.value != Effect::Slow,
            other => other.kind().node_effects().is_outage(),
        }
    }

    /// A fault of its kind, for all that depends on neither its nodes nor its times.
    pub(crate) fn kind(&self) -> Fault {
        self.fault(Target::Random, (Duration::ZERO, Duration::ZERO), Duration::ZERO)
    }
}

impl Serialize for Step {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Written::from(self.clone()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Step {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Step, D::Error> {
        Written::deserialize(deserializer).map(Step::from)
    }
}

impl JsonSchema for Step {
    fn schema_name() -> Cow<'static, str> {
        Written::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Written::json_schema(generator)
    }
}
