//! The scenario fields of faults: their own, and those that all have in common.

use crate::syntax::{Condition, Span, Spanned, Target};

/// When a fault begins and ends, how often it repeats, and under which conditions.
#[derive(Debug, Clone, Copy)]
pub struct Timing<'a> {
    /// From the start of the load.
    pub at: &'a Spanned<Span>,
    /// `None` for a fault without a duration.
    pub length: Option<&'a Spanned<Span>>,
    /// From the start of one repetition to the start of the next.
    pub every: Option<&'a Spanned<Span>>,
    /// The number of repetitions.
    pub times: Option<&'a Spanned<u32>>,
    /// The fault waits for this condition.
    pub when: Option<&'a Spanned<Condition>>,
    /// Ends the fault early.
    pub until: Option<&'a Spanned<Condition>>,
}

/// Access to the fields that all faults have in common.
pub(crate) trait Fields {
    /// When it begins and ends, and how often it repeats.
    fn timing(&self) -> Timing<'_>;

    /// Its target; `None` if the fault does not take one.
    fn target(&self) -> Option<&Spanned<Target>>;

    /// The same, to change it.
    fn target_mut(&mut self) -> Option<&mut Target>;
}

/// Defines the fields of a fault. A `lasting` fault is in force for a while and then healed; an `immediate` fault has no duration.
/// `aimed at` names the field that holds the target, if there is one.
macro_rules! fields {
    ($(#[$about:meta])* lasting $name:ident $(aimed at $target:ident)? { $($own:tt)* }) => {
        $crate::fault::fields::fields! { @define $(#[$about])* $name { $($own)* } {
            /// Duration, or maximum duration with `until`.
            #[serde(rename = "for")]
            pub length: $crate::syntax::Spanned<$crate::syntax::Span>,
            /// Ends the fault as soon as this holds, for example `follower_lag > 10000`. If it never does, the fault counts as without effect.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub until: Option<$crate::syntax::Spanned<$crate::syntax::Condition>>,
        } }
        impl $crate::fault::fields::Fields for $name {
            fn timing(&self) -> $crate::fault::Timing<'_> {
                $crate::fault::Timing {
                    length: Some(&self.length),
                    until: self.until.as_ref(),
                    ..self.start_timing()
                }
            }
            $crate::fault::fields::fields! { @target $($target)? }
        }
    };
    ($(#[$about:meta])* immediate $name:ident $(aimed at $target:ident)? { $($own:tt)* }) => {
        $crate::fault::fields::fields! { @define $(#[$about])* $name { $($own)* } {} }
        impl $crate::fault::fields::Fields for $name {
            fn timing(&self) -> $crate::fault::Timing<'_> {
                self.start_timing()
            }
            $crate::fault::fields::fields! { @target $($target)? }
        }
    };
    (@target $target:ident) => {
        fn target(&self) -> Option<&$crate::syntax::Spanned<$crate::syntax::Target>> {
            Some(&self.$target)
        }

        fn target_mut(&mut self) -> Option<&mut $crate::syntax::Target> {
            Some(&mut self.$target.value)
        }
    };
    (@target) => {
        fn target(&self) -> Option<&$crate::syntax::Spanned<$crate::syntax::Target>> {
            None
        }

        fn target_mut(&mut self) -> Option<&mut $crate::syntax::Target> {
            None
        }
    };
    (@define $(#[$about:meta])* $name:ident { $($own:tt)* } { $($end:tt)* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            $($own)*
            /// Start time, from the start of the load.
            pub at: $crate::syntax::Spanned<$crate::syntax::Span>,
            $($end)*
            /// Repeats the fault: time from one start to the next.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub every: Option<$crate::syntax::Spanned<$crate::syntax::Span>>,
            /// How often the fault is injected in all. Without it, `every` repeats the fault as long as it fits into the run.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub times: Option<$crate::syntax::Spanned<u32>>,
            /// After `at`, waits until this condition holds, for example `leader == n2`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub when: Option<$crate::syntax::Spanned<$crate::syntax::Condition>>,
        }
        impl $name {
            fn start_timing(&self) -> $crate::fault::Timing<'_> {
                $crate::fault::Timing {
                    at: &self.at,
                    length: None,
                    every: self.every.as_ref(),
                    times: self.times.as_ref(),
                    when: self.when.as_ref(),
                    until: None,
                }
            }
        }
    };
}

pub(crate) use fields;
