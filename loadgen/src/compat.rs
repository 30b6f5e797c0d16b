//! The names of earlier releases. Each module here is re-exported by the one whose name it has.
//!
//! Deprecated fields and methods of traits have to stay in the definitions of [`crate::RunData`],
//! [`crate::recorder::Totals`], [`crate::screen::Picture`], [`crate::target::Launch`] and [`crate::threshold::Evidence`].

use crate::screen::TerminalEnvironment;
use crate::threshold::{PlanCheck, Threshold};

pub(crate) mod root {
    #[deprecated(since = "0.2.0", note = "use `RunData`")]
    #[doc(hidden)]
    pub type LoadOutcome = engine::run_data::RunData;
}

pub(crate) mod agents {
    #[deprecated(since = "0.2.0", note = "use `loadgen::RunData`")]
    #[doc(hidden)]
    pub type AgentResult = engine::run_data::RunData;

    #[deprecated(since = "0.2.0", note = "use `loadgen::RunData`")]
    #[doc(hidden)]
    pub type Merged = engine::run_data::RunData;
}

pub(crate) mod place {
    #[deprecated(since = "0.2.0", note = "use `Inventory`")]
    #[doc(hidden)]
    pub type Place = crate::place::Inventory;

    #[deprecated(since = "0.2.0", note = "use `ExternalNodes`")]
    #[doc(hidden)]
    pub type RunningNodes = crate::place::ExternalNodes;
}

pub(crate) mod screen {
    #[deprecated(since = "0.2.0", note = "use `DisplayPreferences`")]
    #[doc(hidden)]
    pub type Wishes = crate::screen::DisplayPreferences;

    #[deprecated(since = "0.2.0", note = "use `TerminalEnvironment`")]
    #[doc(hidden)]
    pub type Surroundings = crate::screen::TerminalEnvironment;
}

pub(crate) mod search {
    #[deprecated(since = "0.2.0", note = "use `loadgen::LoadError`")]
    #[doc(hidden)]
    pub type LoadProberError = engine::run::LoadError;
}

pub(crate) mod target {
    #[deprecated(since = "0.2.0", note = "use `NodeSpec`")]
    #[doc(hidden)]
    pub type Seat = crate::target::NodeSpec;

    #[deprecated(since = "0.2.0", note = "use `NodeStatus`")]
    #[doc(hidden)]
    pub type Presence = crate::target::NodeStatus;
}

pub(crate) mod threshold {
    #[deprecated(since = "0.2.0", note = "use `TimeWindow`")]
    #[doc(hidden)]
    pub type Stretch = crate::threshold::TimeWindow;

    #[deprecated(since = "0.2.0", note = "use `PlanCheck`")]
    #[doc(hidden)]
    pub type Foresight = crate::threshold::PlanCheck;
}

pub(crate) mod yaml {
    #[deprecated(since = "0.2.0", note = "use `Location`")]
    #[doc(hidden)]
    pub type Place = crate::yaml::Location;

    #[deprecated(since = "0.2.0", note = "use `Spanned`")]
    #[doc(hidden)]
    pub type Placed<T> = crate::yaml::Spanned<T>;
}

#[doc(hidden)]
impl TerminalEnvironment {
    #[deprecated(since = "0.2.0", note = "use `detect`")]
    pub fn look() -> TerminalEnvironment {
        TerminalEnvironment::detect()
    }
}

#[doc(hidden)]
impl PlanCheck {
    #[deprecated(since = "0.2.0", note = "use `rejection_reason`")]
    pub fn objection(&self, threshold: &Threshold) -> Option<String> {
        self.rejection_reason(threshold)
    }
}

#[cfg(test)]
mod tests {
    use ratatui::Frame;

    use crate::screen::Picture;
    use crate::target::{Echo, Launch, NodeCommand, Plan};

    /// Implements two traits by the earlier names of their methods.
    #[derive(Debug, Clone, Default, PartialEq)]
    struct Earlier {
        report: u8,
        is_paused: bool,
    }

    impl Picture for Earlier {
        type Report = u8;

        fn take_in(&mut self, report: u8) {
            self.report = report;
        }

        fn hold_still(&mut self) {
            self.is_paused = true;
        }

        fn draw(&self, _: &mut Frame<'_>, _: bool) {}
    }

    impl Launch for Earlier {
        fn elects(&self) -> bool {
            false
        }

        fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
            Echo.command(plan, node)
        }

        fn durability(&self) -> &'static str {
            Echo.durability()
        }
    }

    #[test]
    fn methods_with_earlier_names_are_still_called() {
        let mut earlier = Earlier::default();
        earlier.update(7);
        earlier.pause();
        assert_eq!((earlier.report, earlier.is_paused), (7, true));
        assert!(!earlier.has_leader());
    }
}
