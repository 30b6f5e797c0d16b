//! Checks the shape that an episode gives the load.

use engine::groups::Shape;

use crate::fault::episode::{Episode, Load, Trigger};
use crate::file::{Problem, Scenario};
use crate::syntax::Occurrence;

const FACTOR_MAX: f64 = 100.0;
const VALUE_SIZE_MAX: u32 = 1 << 20;
const VALUES_MAX: u32 = 1000;

pub(super) fn check_load(scenario: &Scenario, episode: &Episode, problems: &mut Vec<Problem>) {
    let Some(load) = &episode.load else { return };
    let mut error = |message: &str, note: &str| {
        problems.push(Problem::error(load.location(), message.to_owned()).note(note.to_owned()));
    };
    let shape = load.shape();
    if scenario.workload.groups.is_empty() {
        error(
            "`load` changes the groups of clients, and the workload has none",
            "add `groups` to the workload",
        );
    } else if load.value_size.is_none() && load.values.is_some() {
        error("`values` counts large values, and their size is missing", "add `value_size`");
    } else if shape == Shape::default() {
        error("this `load` changes nothing", "add `writes`, `reads` or `value_size`");
    } else if shape.writes == 0.0 && shape.large_values > 0 {
        error("without writes, there is no value", "leave out `value_size`, or raise `writes`");
    }
    check_ranges(load, problems);
    check_steps(episode, &shape, problems);
}

fn check_ranges(load: &Load, problems: &mut Vec<Problem>) {
    for factor in load.writes.iter().chain(&load.reads) {
        if !(0.0..=FACTOR_MAX).contains(&factor.value) {
            let problem = Problem::error(factor.location(), format!("a factor of {}", factor.value));
            problems.push(problem.note(format!("allowed: 0 to {FACTOR_MAX}; 1 is the usual rate")));
        }
    }
    for (field, name, most) in
        [(load.value_size, "value_size", VALUE_SIZE_MAX), (load.values, "values", VALUES_MAX)]
    {
        if let Some(field) = field.filter(|field| !(1..=most).contains(&field.value)) {
            let problem = Problem::error(field.location(), format!("`{name}` is {}", field.value));
            problems.push(problem.note(format!("allowed: 1 to {most}")));
        }
    }
}

/// Reports the steps that would wait for operations that nobody starts.
fn check_steps(episode: &Episode, shape: &Shape, problems: &mut Vec<Problem>) {
    for step in &episode.steps {
        if step.hold && (shape.writes == 0.0 || shape.reads == 0.0) {
            let message =
                "`hold` waits for a write and a read, and the `load` of this episode stops one of them";
            problems.push(Problem::error(step.location(), message).note("leave out `hold`"));
        }
        for trigger in step.triggers().filter(|_| shape.writes == 0.0) {
            if matches!(trigger.value, Trigger::Event(Occurrence::Acknowledgement, _)) {
                let message = "no write is acknowledged while the `load` of this episode has none";
                problems.push(Problem::error(trigger.location(), message).note("wait for another event"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(load: &str, step: &str) -> Result<Scenario, String> {
        let text = format!(
            "name: a\nduration: 60s\nworkload: {{ groups: [mix: {{ put: 1, get: 1 }}] }}\n\
             episodes: [{{ name: e, load: {{ {load} }}, steps: [kill: {{ target: leader, for: 1s, {step} }}] }}]"
        );
        Scenario::parse("a", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_load_is_written_as_it_was_read_and_may_need_the_failover_time() {
        let scenario = parse("writes: 0, reads: 2.5, before: 10T", "").unwrap();
        assert_eq!(Scenario::parse("a", &scenario.to_yaml()).unwrap(), scenario);
        assert_eq!(scenario.loads().next().unwrap().describe(), "no writes, reads × 2.5");
        assert!(scenario.lacks_failover_time());
    }

    #[test]
    fn mistakes_are_named() {
        for (load, step, expected) in [
            ("before: 1s", "", "changes nothing"),
            ("writes: -1", "", "a factor of -1"),
            ("values: 2", "", "add `value_size`"),
            ("value_size: 2000000", "", "allowed: 1 to 1048576"),
            ("value_size: 2000, writes: 0", "", "there is no value"),
            ("reads: 0", "hold: true", "leave out `hold`"),
            ("writes: 0", "on: acknowledgement", "wait for another event"),
            ("writes: 0, before: 60s", "", "the episode may take"),
        ] {
            let error = parse(load, step).unwrap_err();
            assert!(error.contains(expected), "{load}: {error}");
        }
    }
}
