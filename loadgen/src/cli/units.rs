//! Numbers with units, as on the command line: `5k`, `2.5/s`, `200us`, `put=50,get=50`.
//!
//! A duration without a unit is an error.

use std::time::Duration;

use engine::clock::LENGTH_MAX;
use engine::schedule::{PlanError, Rate};
use engine::workload::Mix;
use record::Operation;

pub(super) use edges::units::{count, size as bytes};

/// Operations per second, with or without `/s`; at least 0.001.
pub(super) fn rate(text: &str) -> Result<Rate, String> {
    let rate: Rate = text.parse().map_err(|error: PlanError| error.to_string())?;
    if rate.is_zero() { Err("a rate must be above zero (the lowest is 0.001/s)".into()) } else { Ok(rate) }
}

/// A duration with a unit, at most a year.
pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let duration = edges::units::duration(text)?;
    if duration <= LENGTH_MAX { Ok(duration) } else { Err("a duration must be at most a year".into()) }
}

/// Operations and their weights.
pub(super) fn mix(text: &str) -> Result<Mix, String> {
    let mut weights = Vec::new();
    for part in text.split(',') {
        let (name, weight) = part
            .split_once('=')
            .ok_or_else(|| format!("`{part}` is not operation=weight, as in put=50,get=50"))?;
        let operation = operation(name.trim())?;
        let weight = weight
            .trim()
            .parse()
            .map_err(|_| format!("the weight of `{name}` must be a whole number, not `{weight}`"))?;
        weights.push((operation, weight));
    }
    Mix::new(weights).map_err(|error| error.to_string())
}

fn operation(name: &str) -> Result<Operation, String> {
    let known = Operation::ALL.map(Operation::as_str).join(", ");
    Operation::named(name).ok_or_else(|| format!("unknown operation `{name}`: use {known}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_may_be_fractions_and_never_zero() {
        assert_eq!(rate("5000"), Ok(Rate::per_second(5000)));
        assert_eq!(rate("100m"), Ok(Rate::per_second(100_000_000)));
        assert_eq!(rate("5k/s"), Ok(Rate::per_second(5000)));
        assert_eq!(rate("2.5"), Ok(Rate::per_1000_seconds(2500)));
        assert!(rate("0").is_err() && rate("0.0001").is_err() && rate("fast").is_err());
    }

    #[test]
    fn durations_need_a_unit() {
        for (text, ms) in [("20ms", 20), ("2s", 2000), ("1m", 60_000), ("1h", 3_600_000), ("1m30s", 90_000)] {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)));
        }
        assert_eq!(duration("500us"), Ok(Duration::from_micros(500)));
        assert!(duration("30").is_err_and(|error| error.contains("30s")));
    }

    #[test]
    fn a_mix_names_operations_and_weights() {
        let expected = Mix::new([(Operation::Put, 50), (Operation::Get, 30), (Operation::Cas, 20)]);
        assert_eq!(mix("put=50, get=30,cas=20").ok(), expected.clone().ok());
        assert_eq!(mix("update=50,read=30,cas=20").ok(), expected.clone().ok());
        assert_eq!(mix("write=25,put=25,read=30,cas=20").ok(), expected.ok());
        let all = Mix::new(Operation::ALL.map(|operation| (operation, 3)));
        assert_eq!(mix("get=3,put=3,insert=3,cas=3,delete=3,scan=3,rmw=3").ok(), all.ok());
        assert!(mix("put").is_err_and(|error| error.contains("operation=weight")));
        let unknown = mix("swap=5").unwrap_err();
        assert!(unknown.contains("unknown operation `swap`: use get, put, insert, cas"), "{unknown}");
        assert!(mix("put=many").is_err_and(|error| error.contains("whole number")));
        assert!(mix("put=0").is_err_and(|error| error.contains("empty")));
    }
}
