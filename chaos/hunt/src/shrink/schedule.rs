//! Converts between scenarios and plans.
//!
//! The conversion works on the serialized form, in which a fault is a name with fields, and `at`, `for`, `every` and `times` define its
//! times. So it does not depend on the types of faults.

use std::time::Duration;

use analysis::timeline::Demands;
use scenario::{ListedFault, PlannedFault, Scenario, Span};
use serde_json::{Map, Value};

use super::{Injection, Plan};

/// A scenario whose faults can be removed and moved.
pub(super) struct Schedule {
    scenario: Value,
    demands: Demands,
    /// Each injection as a separate fault. Plans refer to them by index.
    faults: Vec<Value>,
}

impl Schedule {
    /// Splits a scenario into its faults and their times.
    pub(super) fn of(scenario: &Scenario) -> (Schedule, Plan) {
        let written = serde_json::to_value(scenario).expect("a scenario can be serialized as JSON");
        let planned = scenario.expand();
        let injection =
            |(what, fault): (usize, &PlannedFault)| Injection { what, at: fault.at, length: fault.length };
        let plan = Plan {
            faults: planned.iter().enumerate().map(injection).collect(),
            duration: scenario.duration.0,
        };
        let schedule = Schedule {
            faults: planned.iter().map(|fault| single(&scenario.source_of(fault))).collect(),
            scenario: written,
            demands: scenario.demands.clone(),
        };
        (schedule, plan)
    }

    /// The scenario with the times of this plan. Returns nothing if it is invalid, for example because a fault needs a process
    /// that another has killed.
    pub(super) fn scenario(&self, plan: &Plan, about: &str) -> Option<Scenario> {
        let mut written = self.scenario.clone();
        let faults = plan.faults.iter().map(|fault| {
            let mut line = self.faults[fault.what].clone();
            if let Some(fields) = fields(&mut line) {
                fields.insert("at".to_owned(), time(fault.at));
                // A fault without a duration has no `for`.
                if !fault.length.is_zero() {
                    fields.insert("for".to_owned(), time(fault.length));
                }
            }
            line
        });
        written["faults"] = faults.collect();
        written["duration"] = time(plan.duration);
        written["about"] = about.into();
        let scenario = Scenario::unchecked(&written.to_string()).ok()?;
        // Parsing validates it, as for a scenario file.
        let scenario = Scenario::parse("the smaller scenario", &scenario.to_yaml()).ok()?;
        Some(scenario.demanding(self.demands.clone()))
    }
}

/// A single injection of a fault that may have several.
fn single(fault: &ListedFault) -> Value {
    let mut line = serde_json::to_value(fault).expect("a fault can be serialized as JSON");
    if let Some(fields) = fields(&mut line) {
        fields.remove("every");
        fields.remove("times");
    }
    line
}

/// The fields of a fault, below its name.
fn fields(line: &mut Value) -> Option<&mut Map<String, Value>> {
    line.as_object_mut()?.values_mut().next()?.as_object_mut()
}

fn time(time: Duration) -> Value {
    Span(time).to_string().into()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn shipped() -> Vec<Scenario> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
        let files = std::fs::read_dir(folder).unwrap();
        files.map(|file| Scenario::load(&file.unwrap().path()).unwrap().drawn(7)).collect()
    }

    #[test]
    fn splitting_and_joining_keeps_the_scenario() {
        let shipped = shipped();
        assert!(shipped.len() >= 5);
        for scenario in shipped {
            let (schedule, plan) = Schedule::of(&scenario);
            let again = schedule.scenario(&plan, &scenario.about).unwrap();
            let lines = |scenario: &Scenario| -> Vec<String> {
                scenario.expand().iter().map(ToString::to_string).collect()
            };
            assert_eq!(lines(&again), lines(&scenario));
            assert_eq!(again.faults.len(), plan.faults.len(), "one fault for each injection");
            assert_eq!(
                (&again.workload, &again.cluster, &again.checks, again.duration),
                (&scenario.workload, &scenario.cluster, &scenario.checks, scenario.duration)
            );
        }
    }

    #[test]
    fn an_invalid_plan_gives_no_scenario() {
        let text = "name: two\nduration: 20s\nfaults:\n- kill: { target: n1, at: 1s, for: 2s, every: 4s, times: 2 }\n";
        let (schedule, mut plan) = Schedule::of(&Scenario::parse("two.yaml", text).unwrap());
        assert_eq!(plan.faults.len(), 2);
        plan.faults[1].at = Duration::from_secs(3);
        plan.duration = Duration::from_secs(6);
        let smaller = schedule.scenario(&plan, "smaller").unwrap();
        assert_eq!(smaller.expand()[1].to_string(), "kill n1 at 3s for 2s");
        assert_eq!((smaller.about.as_str(), smaller.duration.0), ("smaller", plan.duration));
        plan.faults[1].at = Duration::from_secs(2);
        assert!(schedule.scenario(&plan, "").is_none(), "n1 is already down");
    }
}
