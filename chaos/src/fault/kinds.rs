//! The released kinds of faults. Each has its own fields, its target and its timing in one struct.

use harness::fault::{ListedFault, WrittenFault, written};

use super::{Effect, Timing};
use crate::convert::{Frozen, NeedsSpec, syntax_of_working_type};
use crate::syntax::{ByteRate, Condition, Drift, Jump, Links, Mode, Shape, Span, Spanned, Target};

/// The type of a field that has the type `W` in the working struct.
trait Field<W>: Sized {
    fn thaw(self) -> W;
    fn freeze(working: W) -> Result<Self, NeedsSpec>;
}

impl<T> Field<T> for T {
    fn thaw(self) -> T {
        self
    }

    fn freeze(working: T) -> Result<T, NeedsSpec> {
        Ok(working)
    }
}

impl Field<Option<Spanned<Shape>>> for Spanned<Shape> {
    fn thaw(self) -> Option<Self> {
        Some(self)
    }

    fn freeze(working: Option<Self>) -> Result<Self, NeedsSpec> {
        Ok(working.unwrap_or(Shape::Isolate.into()))
    }
}

impl Field<Spanned<harness::fault::Effect>> for Spanned<Effect> {
    fn thaw(self) -> Spanned<harness::fault::Effect> {
        self.with_value(self.value.to_working())
    }

    fn freeze(working: Spanned<harness::fault::Effect>) -> Result<Self, NeedsSpec> {
        Effect::from_working(working.value).map(|effect| working.with_value(effect))
    }
}

/// Fails if a field that came after the release is given.
fn check_absent<T: Default + PartialEq>(name: &str, value: &T) -> Result<(), NeedsSpec> {
    (*value == T::default())
        .then_some(())
        .ok_or_else(|| NeedsSpec(name.to_owned()))
}

/// Defines the struct of one kind. The fields in brackets are those that only the working type has.
macro_rules! kind {
    ($(#[$about:meta])* $kind:ident { $($field:ident: $type:ty,)* } [$($later:ident)*]) => {
        $(#[$about])*
        ///
        /// `chaos/docs/scenario-reference.md` explains the fields; `length` is `for`.
        #[derive(Debug, Clone, PartialEq)]
        #[expect(missing_docs, reason = "documented in the reference")]
        pub struct $kind {
            $(pub $field: $type,)*
        }

        impl Frozen for $kind {
            type Working = written::$kind;

            fn to_working(&self) -> written::$kind {
                written::$kind { $($field: self.$field.thaw(),)* $($later: Default::default(),)* }
            }

            fn from_working(working: written::$kind) -> Result<Self, NeedsSpec> {
                // Without `..`, so that no new field is dropped unnoticed.
                let written::$kind { $($field,)* $($later,)* } = working;
                $(check_absent(stringify!($later), &$later)?;)*
                Ok($kind { $($field: Field::freeze($field)?,)* })
            }
        }

        syntax_of_working_type!($kind);
    };
}

/// Defines the kinds that can repeat, and the enums of all kinds.
macro_rules! kinds {
    ($(
        $(#[$about:meta])* $kind:ident [$($target:ident)?] [$($length:ident $until:ident)?]
        { $($field:ident: $type:ty),* } $([$($later:ident)*])?
    )*) => {
        $(kind! {
            $(#[$about])* $kind {
                $($target: Spanned<Target>,)?
                $($field: $type,)*
                at: Spanned<Span>,
                $($length: Spanned<Span>, $until: Option<Spanned<Condition>>,)?
                every: Option<Spanned<Span>>,
                times: Option<Spanned<u32>>,
                when: Option<Spanned<Condition>>,
            } [of $($($later)*)?]
        })*

        /// One entry in a scenario's list of faults.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Fault {
            $($(#[$about])* $kind($kind),)*
            /// Restarts all nodes, one after the other.
            RollingRestart(RollingRestart),
        }

        /// A kind of fault that random schedules can use, named as in a list of faults.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum RandomKind {
            $($(#[$about])* $kind,)*
        }

        impl Fault {
            /// When the fault begins and ends, and how often it repeats.
            pub fn timing(&self) -> Timing<'_> {
                let once = |at| Timing { at, length: None, every: None, times: None, when: None, until: None };
                match self {
                    $(Fault::$kind(fault) => Timing {
                        $($length: Some(&fault.length), $until: fault.until.as_ref(),)?
                        every: fault.every.as_ref(),
                        times: fault.times.as_ref(),
                        when: fault.when.as_ref(),
                        ..once(&fault.at)
                    },)*
                    Fault::RollingRestart(fault) => Timing { length: Some(&fault.length), ..once(&fault.at) },
                }
            }

            /// The target; `None` if the fault does not take one.
            pub fn target(&self) -> Option<&Spanned<Target>> {
                match self {
                    $($(Fault::$kind(fault) => Some(&fault.$target),)?)*
                    _ => None,
                }
            }
        }

        impl Frozen for Fault {
            type Working = ListedFault;

            fn to_working(&self) -> ListedFault {
                ListedFault::from(match self {
                    $(Fault::$kind(fault) => WrittenFault::$kind(fault.to_working()),)*
                    Fault::RollingRestart(fault) => WrittenFault::RollingRestart(fault.to_working()),
                })
            }

            fn from_working(working: ListedFault) -> Result<Fault, NeedsSpec> {
                match WrittenFault::from(&working) {
                    $(WrittenFault::$kind(fault) => $kind::from_working(fault).map(Fault::$kind),)*
                    WrittenFault::RollingRestart(fault) => RollingRestart::from_working(fault).map(Fault::RollingRestart),
                    _ => Err(NeedsSpec(working.kind.name().to_owned())),
                }
            }
        }

        impl Frozen for RandomKind {
            type Working = harness::fault::RandomKind;

            fn to_working(&self) -> Self::Working {
                match self {
                    $(RandomKind::$kind => Self::Working::$kind,)*
                }
            }

            fn from_working(working: Self::Working) -> Result<RandomKind, NeedsSpec> {
                let same = [$(RandomKind::$kind),*].into_iter().find(|kind| kind.to_working() == working);
                same.ok_or_else(|| NeedsSpec(working.name().to_owned()))
            }
        }
    };
}

kinds! {
    /// Adds a new node as a voter, and removes it after `for`.
    Membership [] [length until] {}
    /// Kills the process (SIGKILL), and restarts it on the same data after `for`.
    Kill [target] [length until] {} [settings programs release]
    /// Stops the process gracefully (SIGTERM), and restarts it on the same data after `for`.
    Stop [target] [length until] {} [settings programs release]
    /// Suspends the process (SIGSTOP), and resumes it (SIGCONT) after `for`.
    Pause [target] [length until] {}
    /// Cuts the target's power: the process ends and unsynced writes are lost. It is restarted after `for`.
    PowerLoss [target] [length until] { torn: bool } [model on]
    /// Makes the target's disk fail, fill up, stall, slow down or return corrupt data.
    Disk [target] [length until] { effect: Spanned<Effect>, delay: Option<Spanned<Span>>, rate: Option<Spanned<ByteRate>> }
        [operations files count evict]
    /// Skews the clock that the target uses for elections, heartbeats and leases, and corrects it after `for`.
    Clock [target] [length until] { jump: Option<Spanned<Jump>>, drift: Option<Spanned<Drift>> }
    /// Asks the leader to transfer leadership to the target.
    Transfer [target] [] {}
    /// Makes the target take a snapshot and compact its log.
    Snapshot [target] [] {}
    /// Cuts links between nodes, or between nodes and clients.
    Partition [target] [length until] { shape: Spanned<Shape>, mode: Spanned<Mode> }
    /// Adds latency to the target's links.
    Latency [target] [length until] { links: Spanned<Links>, delay: Spanned<Span>, jitter: Option<Spanned<Span>> }
    /// Limits the bandwidth of the target's links.
    Bandwidth [target] [length until] { links: Spanned<Links>, rate: Spanned<ByteRate> }
    /// Resets the target's connections (TCP RST) as soon as anything is sent over them.
    Reset [target] [length until] { links: Spanned<Links> }
    /// Delays the close of the target's connections: the other end learns of it late.
    SlowClose [target] [length until] { links: Spanned<Links>, delay: Spanned<Span> }
    /// Closes each of the target's connections after a number of bytes, even in the middle of a message.
    LimitData [target] [length until] { links: Spanned<Links>, bytes: Spanned<u32> }
    /// Splits everything sent over the target's links into small pieces.
    Slice [target] [length until] { links: Spanned<Links>, size: Spanned<u32>, pause: Spanned<Span> }
    /// Copies the target's data directory; after `for`, kills the process and restarts it on the copy.
    BackupRestore [target] [length until] {}
    /// Stops the process (SIGTERM), and restarts it on the same data at another address after `for`. The other nodes are not
    /// informed.
    Move [target] [length until] {}
}

kind! {
    /// Restarts all nodes in order: each is stopped gracefully and started again after `for`; the next one follows after `between`.
    RollingRestart { at: Spanned<Span>, length: Spanned<Span>, between: Spanned<Span>, } [settings programs release]
}

syntax_of_working_type!(Fault, RandomKind);
