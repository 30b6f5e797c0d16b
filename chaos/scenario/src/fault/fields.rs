//! The fields of a kind of fault, and the two ways to write them: in a list of faults, and in a step of an episode.
//!
//! Each written form is a struct of its own, with the fields of the kind beside those of the timing. `#[serde(flatten)]` would lose the
//! locations of values, and accept unknown fields.

use std::any::Any;

use super::episode::Nodes;
use crate::syntax::{Span, Spanned, Target, Time};

/// What follows from the declaration of a kind in `fields!`.
pub(crate) trait Fields {
    /// The description of the kind in the schema.
    const ABOUT: &'static str;
    const HAS_TARGET: bool;
    /// Whether the fault stays in force until it is healed.
    const IS_LASTING: bool;

    /// The values of all fields of the type [`Time`].
    fn times_mut(&mut self) -> Vec<&mut Spanned<Time>>;
}

/// The value of a field, if its type is [`Time`].
pub(super) fn as_time(field: &mut dyn Any) -> Option<&mut Spanned<Time>> {
    if field.is::<Spanned<Time>>() {
        field.downcast_mut()
    } else {
        field.downcast_mut::<Option<Spanned<Time>>>()?.as_mut()
    }
}

/// Converts between a field of a kind and its form in a list, which has neither multiples of `T` nor roles.
pub(super) trait Convert<To> {
    fn convert(&self) -> To;
}

impl<T: Clone> Convert<T> for T {
    fn convert(&self) -> T {
        self.clone()
    }
}

macro_rules! conversions {
    ($($value:ident: $from:ty => $to:ty = $converted:expr;)*) => {$(
        impl Convert<Spanned<$to>> for Spanned<$from> {
            fn convert(&self) -> Spanned<$to> {
                let $value = &self.value;
                self.with_value($converted)
            }
        }

        impl Convert<Option<Spanned<$to>>> for Option<Spanned<$from>> {
            fn convert(&self) -> Option<Spanned<$to>> {
                self.as_ref().map(Convert::convert)
            }
        }
    )*};
}

conversions! {
    span: Span => Time = Time::Fixed(span.0);
    time: Time => Span = Span(time.fixed());
    target: Target => Nodes = Nodes::from(*target);
    nodes: Nodes => Target = nodes.as_target().expect("a listed fault names no roles");
}

/// Defines a kind of fault with its own fields, and its written forms in the modules `listed` and `step`.
///
/// A `lasting` fault is in force for a while and then healed; an `immediate` fault has no duration. If the kind has a target, its first
/// line is `target,`. A step may give a field of the type [`Time`] as a multiple of `T`, and one of the type [`Nodes`] as a role.
/// A last, optional field after `[listed only]` is one that every step has anyway.
macro_rules! fields {
    ($(#[doc = $about:tt])* $mode:ident $name:ident { $(#[doc = $aim:tt])* target, $($own:tt)* }) => {
        fields! { @mode $mode [$($about)*] $name [target] [$(#[doc = $aim])* pub target: Spanned<Target>,] [] $($own)* }
    };
    ($(#[doc = $about:tt])* $mode:ident $name:ident { $($own:tt)* } optional { $(#[doc = $aim:tt])* target, }) => {
        fields! { @mode $mode [$($about)*] $name [target] [] [$(#[doc = $aim])* #[serde(default)] pub target: Spanned<Target>,] $($own)* }
    };
    ($(#[doc = $about:tt])* $mode:ident $name:ident { $($own:tt)* }) => {
        fields! { @mode $mode [$($about)*] $name [] [] [] $($own)* }
    };
    (@mode lasting $($rest:tt)*) => { fields! { @define [length until] $($rest)* } };
    (@mode immediate $($rest:tt)*) => { fields! { @define [] $($rest)* } };
    (@is_given) => { false };
    (@is_given $field:ident) => { true };
    (@or_none) => { None };
    (@or_none $value:expr) => { $value };
    (
        @define [$($length:ident $until:ident)?] [$($about:tt)*] $name:ident [$($target:ident)?] [$($first:tt)*] [$($last:tt)*]
        $($(#[$($meta:tt)*])* $field:ident: $type:ty,)*
        $([listed only] $(#[$($only_meta:tt)*])* $only:ident: $only_type:ty,)?
    ) => {
        $(#[doc = $about])*
        #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
        pub struct $name {
            $($(#[$($meta)*])* $field: $type,)*
            $($(#[$($only_meta)*])* $only: $only_type,)?
        }

        impl $crate::fault::fields::Fields for $name {
            const ABOUT: &'static str = concat!($($about),*).trim_ascii();
            const HAS_TARGET: bool = fields!(@is_given $($target)?);
            const IS_LASTING: bool = fields!(@is_given $($length)?);

            fn times_mut(&mut self) -> Vec<&mut $crate::syntax::Spanned<$crate::syntax::Time>> {
                std::iter::empty()$(.chain($crate::fault::fields::as_time(&mut self.$field)))*.collect()
            }
        }

        #[allow(unused_imports, unused_variables, reason = "not every kind has fields")]
        pub(super) mod listed {
            use super::*;
            use $crate::fault::fields::Convert;
            use $crate::fault::{Fault, ListedFault, Timing};
            use $crate::syntax::{Condition, Span, Span as Time, Spanned, Target, Target as Nodes};

            $(#[doc = $about])*
            #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
            #[serde(deny_unknown_fields)]
            pub struct $name {
                $($first)*
                $($(#[$($meta)*])* pub $field: $type,)*
                $($(#[$($only_meta)*])* pub $only: $only_type,)?
                $($last)*
                /// Start time, from the start of the load.
                pub at: Spanned<Span>,
                $(
                    /// Duration, or maximum duration with `until`.
                    #[serde(rename = "for")]
                    pub $length: Spanned<Span>,
                    /// Ends the fault as soon as this holds, for example `follower_lag > 10000`. If it never does, the fault counts as
                    /// without effect.
                    #[serde(default, skip_serializing_if = "Option::is_none")]
                    pub $until: Option<Spanned<Condition>>,
                )?
                /// Repeats the fault: time from one start to the next.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub every: Option<Spanned<Span>>,
                /// How often the fault is injected in all. Without it, `every` repeats the fault as long as it fits into the run.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub times: Option<Spanned<u32>>,
                /// After `at`, waits until this condition holds, for example `leader == n2`.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub when: Option<Spanned<Condition>>,
                /// Limits `target` to the nodes of this kind, in a store file with `kinds`.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub of: Option<Spanned<String>>,
            }

            impl $name {
                pub fn read(self, wrap: fn(super::$name) -> Fault) -> ListedFault {
                    ListedFault {
                        kind: wrap(super::$name { $($field: self.$field.convert(),)* $($only: self.$only,)? }),
                        target: fields!(@or_none $(Some(self.$target))?),
                        of: self.of,
                        timing: Timing {
                            at: self.at,
                            length: fields!(@or_none $(Some(self.$length))?),
                            until: fields!(@or_none $(self.$until)?),
                            every: self.every,
                            times: self.times,
                            when: self.when,
                        },
                    }
                }

                pub fn write(kind: &super::$name, entry: &ListedFault) -> Self {
                    let Timing { at, every, times, when, .. } = entry.timing;
                    Self {
                        $($target: entry.target.unwrap_or_default(),)?
                        $($field: kind.$field.convert(),)*
                        $($only: kind.$only.clone(),)?
                        $($length: entry.timing.length.unwrap_or_default(), $until: entry.timing.until,)?
                        of: entry.of.clone(),
                        at, every, times, when,
                    }
                }
            }
        }

        #[allow(unused_imports, unused_variables, reason = "not every kind has fields")]
        pub(super) mod step {
            use super::*;
            use $crate::fault::Fault;
            use $crate::fault::episode::{Nodes, Step, Trigger};
            use $crate::syntax::{Spanned, Time};

            #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
            #[serde(deny_unknown_fields)]
            #[schemars(inline)]
            pub(crate) struct $name {
                /// A name by which later steps refer to this one.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                id: Option<Spanned<String>>,
                /// The nodes that the fault hits.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                target: Option<Spanned<Nodes>>,
                /// Two nodes or groups, which a network fault can take instead of `target`. The fault then hits only the links between the
                /// two, in both directions.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                between: Option<Spanned<Vec<Nodes>>>,
                $($(#[$($meta)*])* $field: $type,)*
                /// Begins when the earlier step with this `id` does.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                with: Option<Spanned<String>>,
                /// Begins while the earlier step with this `id` is in force: at a random moment, unless `on` or `offset` says when.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                during: Option<Spanned<String>>,
                /// Begins when the earlier step with this `id` ends.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                after: Option<Spanned<String>>,
                /// Once the step could begin, waits for this event or condition. If it does not come, the step is skipped.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                on: Option<Spanned<Trigger>>,
                /// How long the step waits for the event in `on`, or for the leader or successor that is its target to appear. The default
                /// is 5T.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                within: Option<Spanned<Time>>,
                /// Delays the start of the step by this time.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                offset: Option<Spanned<Time>>,
                /// Duration, or maximum duration with `until`. Without it, the fault lasts until the other steps are over.
                #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
                length: Option<Spanned<Time>>,
                /// Ends the fault early.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                until: Option<Spanned<Trigger>>,
                /// Extends the fault beyond `for` or `until`, until the cluster serves requests in spite of it or has missed its deadline
                /// for recovery. The fault is not extended if no majority is available.
                #[serde(default, skip_serializing_if = "std::ops::Not::not")]
                hold: bool,
            }

            impl $name {
                pub(crate) fn read(self, wrap: fn(super::$name) -> Fault) -> Step {
                    let Self { id, target, between, with, during, after, on, within, offset, length, until, hold, $($field,)* } = self;
                    let kind = wrap(super::$name { $($field,)* $($only: None,)? });
                    Step { kind, id, target, between, with, during, after, on, within, offset, length, until, hold }
                }

                pub(crate) fn write(kind: &super::$name, step: &Step) -> Self {
                    let Step { kind: _, id, target, between, with, during, after, on, within, offset, length, until, hold } = step.clone();
                    let super::$name { $($field,)* .. } = kind.clone();
                    Self { id, target, between, with, during, after, on, within, offset, length, until, hold, $($field,)* }
                }
            }
        }
    };
}

pub(crate) use fields;
