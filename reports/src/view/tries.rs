//! What each try of a drill has done: who led before and after it, and what it has cost.

use std::collections::BTreeMap;

use record::{Nanos, NodeSample, Role, Run, format};

use super::JudgedRun;
use super::cost::{self, LOST_WRITES, MEASURES, WITHOUT_WRITE};
use crate::document::{Cell, Column, Depth, Section, Table};
use crate::row;

pub(crate) fn is_drill(run: &Run) -> bool {
    run.manifest.as_ref().is_some_and(|manifest| manifest.configuration["cluster"]["url"].is_string())
}

/// A row for each try, and a note for each that proves nothing; `None` unless the run is a drill.
pub(crate) fn section(judged: &JudgedRun<'_>) -> Option<Section> {
    let timeline = judged.run.timeline.as_ref().filter(|_| is_drill(judged.run))?;
    let starts = || timeline.faults.iter().map(|fault| fault.injecting);
    let leaders = Leaders::of(&timeline.samples, starts().min()?);
    let rows = timeline.faults.iter().enumerate().map(|(index, fault)| {
        let from = fault.injecting;
        let until = starts().filter(|at| *at > from).min().unwrap_or(Nanos::MAX);
        let costs = cost::cells(&judged.costs.get(index).cloned().unwrap_or_default());
        let rivalry = Some(leaders.rivalry(from, until)).filter(|time| *time > 0);
        row![
            (index + 1).to_string(),
            format::timestamp(from),
            Cell::measured(leaders.succession(from, until), |text| text),
            rivalry.map(format::duration).unwrap_or_default(),
            costs[WITHOUT_WRITE].as_str(),
            costs[LOST_WRITES].as_str(),
        ]
    });
    let columns = [
        Column::number("try"),
        Column::number("at").at(Depth::Full),
        Column::text("leader"),
        Column::number("two leaders"),
        Column::number(MEASURES[WITHOUT_WRITE].heading),
        Column::number(MEASURES[LOST_WRITES].heading),
    ];
    let numbered = timeline.faults.iter().zip(1_usize..);
    let doubts = numbered
        .filter_map(|(fault, number)| Some(format!("Try {number} proves nothing: {}", fault.doubt()?)));
    Some(Section::new("tries", "Each try").table(Table::new(columns, rows)).notes(doubts))
}

/// A time in which one process has answered every poll of an address as a leader.
struct Tenure<'a> {
    first: &'a NodeSample,
    /// The last of these answers.
    confirmed: Nanos,
    /// The poll after that.
    until: Nanos,
}

/// The samples with which some tenures began.
type Leading<'a> = Vec<&'a NodeSample>;

struct Leaders<'a> {
    /// The latest term first.
    tenures: Vec<Tenure<'a>>,
    /// How many nodes lead without a fault: one, or one for each shard.
    usual: usize,
}

impl<'a> Leaders<'a> {
    fn of(samples: &'a [NodeSample], first_try: Nanos) -> Leaders<'a> {
        let mut by_node: BTreeMap<&str, Vec<&'a NodeSample>> = BTreeMap::new();
        for sample in samples {
            by_node.entry(&sample.node).or_default().push(sample);
        }
        let mut tenures = Vec::new();
        for own in by_node.values() {
            let mut runs = own
                .chunk_by(|one, next| one.role == next.role && one.incarnation == next.incarnation)
                .peekable();
            while let Some(run) = runs.next() {
                if run[0].role == Role::Leader {
                    let until = runs.peek().map_or(Nanos::MAX, |next| next[0].time);
                    tenures.push(Tenure { first: run[0], confirmed: run[run.len() - 1].time, until });
                }
            }
        }
        tenures.sort_by_key(|tenure| std::cmp::Reverse(tenure.first.term));
        let leaders = Leaders { tenures, usual: 1 };
        Leaders { usual: leaders.at(first_try, |tenure| tenure.until).len().max(1), ..leaders }
    }

    /// Who leads at a time, if a tenure lasts until its `end`. A process that answers at two addresses counts once.
    fn at(&self, time: Nanos, end: fn(&Tenure<'a>) -> Nanos) -> Leading<'a> {
        let mut leading: Leading<'a> = Vec::new();
        for tenure in self.tenures.iter().filter(|tenure| (tenure.first.time..end(tenure)).contains(&time)) {
            let process = &tenure.first.incarnation;
            if process.is_none() || leading.iter().all(|other| other.incarnation != *process) {
                leading.push(tenure.first);
            }
        }
        leading
    }

    /// The parts of a period between the changes of who leads, each with its length.
    fn parts(&self, from: Nanos, until: Nanos, end: fn(&Tenure<'a>) -> Nanos) -> Vec<(Leading<'a>, Nanos)> {
        let changes = self.tenures.iter().flat_map(|tenure| [tenure.first.time, end(tenure)]);
        let mut times = Vec::from_iter(changes.filter(|at| (from..until).contains(at)).chain([from, until]));
        times.sort_unstable();
        times.dedup();
        times.windows(2).map(|pair| (self.at(pair[0], end), pair[1] - pair[0])).collect()
    }

    /// For how long too many nodes led. An old leader counts only until its last answer as one, since polls are not simultaneous.
    fn rivalry(&self, from: Nanos, until: Nanos) -> Nanos {
        let parts = self.parts(from, until, |tenure| tenure.confirmed);
        parts.iter().filter(|(leading, _)| leading.len() > self.usual).map(|(_, length)| length).sum()
    }

    /// `n2, then n1 for 850 ms, then n2`; `None` if no node has ever said that it leads.
    fn succession(&self, from: Nanos, until: Nanos) -> Option<String> {
        self.tenures.first()?;
        let parts = self.parts(from, until, |tenure| tenure.until);
        let (count, mut steps) = (parts.len(), Vec::<(Leading<'a>, Nanos)>::new());
        for (index, (mut leading, length)) in parts.into_iter().enumerate() {
            // The time between two leaders is no step.
            if leading.len() < self.usual && index > 0 && index + 1 < count {
                continue;
            }
            leading.truncate(self.usual);
            leading.sort_by(|one, other| one.node.cmp(&other.node));
            match steps.last_mut().filter(|(last, _)| processes(last) == processes(&leading)) {
                Some((_, sum)) => *sum += length,
                None => steps.push((leading, length)),
            }
        }
        Some(match steps.as_slice() {
            [] => return None,
            [(only, _)] => format!("{}, no change", names(only)),
            [(first, _), (last, _)] => format!("{}, then {}", names(first), successor(first, last)),
            [(first, _), (second, length), (last, _)] => format!(
                "{}, then {} for {}, then {}",
                names(first),
                successor(first, second),
                format::duration(*length),
                successor(second, last)
            ),
            [(first, _), .., (last, _)] => {
                format!("{}, then {} after {} changes", names(first), names(last), steps.len() - 1)
            }
        })
    }
}

fn processes<'a>(leading: &[&'a NodeSample]) -> Vec<(&'a str, Option<&'a str>)> {
    leading.iter().map(|&sample| (sample.node.as_str(), sample.incarnation.as_deref())).collect()
}

fn names(leading: &[&NodeSample]) -> String {
    let names = Vec::from_iter(leading.iter().map(|sample| sample.node.as_str()));
    if names.is_empty() { "none".to_owned() } else { names.join(" ") }
}

/// The same address may lead to another server, or to one that has restarted.
fn successor(old: &[&NodeSample], new: &[&NodeSample]) -> String {
    if names(old) == names(new) { format!("a new {}", names(new)) } else { names(new) }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use record::cost::FaultCost;
    use record::{FaultWindow, Recovery, Timeline, evidence_of};
    use serde_json::json;

    use super::*;
    use crate::document::Block;

    const MS: Nanos = 1_000_000;
    const END: u64 = 60_000;

    /// Polls of four nodes every 50 ms. Each tenure has a node, a process and its milliseconds, and a later term than the one before.
    fn samples(tenures: &[(&str, &str, Range<u64>)]) -> Vec<NodeSample> {
        let polls = (0..END).step_by(50).flat_map(|at| ["n1", "n2", "n3", "n4"].map(|node| (at, node)));
        let samples = polls.map(|(at, node)| {
            match tenures.iter().position(|(leader, _, time)| *leader == node && time.contains(&at)) {
                Some(term) => NodeSample {
                    term: term as u64,
                    incarnation: Some(tenures[term].1.to_owned()),
                    ..NodeSample::bare(node, at * MS, Role::Leader)
                },
                None => NodeSample::bare(node, at * MS, Role::Follower),
            }
        });
        samples.collect()
    }

    /// The succession and the milliseconds with two leaders of a single try at 5 s.
    fn tried(tenures: &[(&str, &str, Range<u64>)]) -> (String, u64) {
        let samples = samples(tenures);
        let leaders = Leaders::of(&samples, 5000 * MS);
        let succession = leaders.succession(5000 * MS, Nanos::MAX).unwrap_or_default();
        (succession, leaders.rivalry(5000 * MS, Nanos::MAX) / MS)
    }

    #[test]
    fn a_drill_has_a_row_for_each_try_and_names_the_one_that_proves_nothing() {
        let fault = |(at, is_effective): (u64, bool)| FaultWindow {
            kind: "command".into(),
            label: "command failover".into(),
            targets: Vec::new(),
            injecting: at * MS,
            injected: Some(at * MS),
            healing: Some(at * MS),
            healed: Some(at * MS),
            lacks_heal: true,
            evidence: vec![evidence_of(is_effective, "it was refused".into())],
            recovery: Recovery::default(),
        };
        let timeline = Timeline {
            faults: [(5000, true), (25_000, true), (45_000, false)].map(fault).into(),
            samples: samples(&[("n1", "a", 0..16_550), ("n2", "b", 5500..END), ("n1", "a", 26_000..26_850)]),
            ..Timeline::default()
        };
        let mut run = Run { timeline: Some(timeline), ..Run::default() };
        run.manifest =
            serde_json::from_str(include_str!("../../tests/fixtures/chaos-pass/manifest.json")).unwrap();
        assert!(section(&JudgedRun::new(&run, Vec::new())).is_none());

        run.manifest.as_mut().unwrap().configuration = json!({ "cluster": { "url": "redis://db1,db2" } });
        let cost = |millis: u64, lost: u64| FaultCost {
            time_without_write: Some(millis * MS),
            lost_writes: Some(lost),
            ..FaultCost::default()
        };
        let judged = JudgedRun::new(&run, Vec::new()).with_costs(vec![cost(11_000, 526), cost(0, 0)]);
        let section = section(&judged).unwrap();
        let blocks = section.shown(Depth::Brief);
        let [Block::Table(table), Block::Notes(notes)] = blocks[..] else {
            panic!("a table and notes are expected");
        };
        let (table, _) = table.shown(Depth::Brief, usize::MAX);
        let rows = table.rows.iter().map(|row| Vec::from_iter(row.cells.iter().map(Cell::whole)).join("|"));
        assert_eq!(
            Vec::from_iter(rows),
            [
                "1|n1, then n2|11.0 s|11.0 s|526",
                "2|n2, then n1 for 850 ms, then n2|800 ms|0 s|0",
                "3|n2, no change||–|–"
            ]
        );
        assert_eq!(*notes, ["Try 3 proves nothing: it was refused"]);
    }

    #[test]
    fn a_succession_names_the_first_and_the_last_leader() {
        let first = || ("n1", "a", 0..6000);
        for (tenures, expected) in [
            (vec![], ""),
            (vec![first()], "n1, then none"),
            (vec![first(), ("n2", "b", 6000..END)], "n1, then n2"),
            (vec![first(), ("n1", "a", 7000..END)], "n1, no change"),
            (vec![first(), ("n1", "b", 7000..END)], "n1, then a new n1"),
            (
                vec![first(), ("n2", "b", 7000..8000), ("n3", "c", 8000..9000), ("n2", "b", 9000..END)],
                "n1, then n2 after 3 changes",
            ),
        ] {
            assert_eq!(tried(&tenures), (expected.to_owned(), 0));
        }
    }

    #[test]
    fn neither_shards_nor_two_addresses_of_one_server_are_two_leaders() {
        let shards = [("n1", "a", 0..6000), ("n2", "b", 0..END), ("n3", "c", 7000..END)];
        assert_eq!(tried(&shards), ("n1 n2, then n2 n3".to_owned(), 0));
        assert_eq!(tried(&[("n1", "a", 0..END), ("n2", "a", 7000..END)]).1, 0);
    }
}
