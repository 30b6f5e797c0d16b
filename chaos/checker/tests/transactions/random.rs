//! Small random histories, from a store that makes every kind of mistake now and then.

use rand::seq::SliceRandom;
use rand::{Rng, RngExt};
use record::EventKind;

pub(super) const KEYS: usize = 3;

/// A history whose transactions are in order of their starts.
#[derive(Debug)]
pub(super) struct Sample {
    pub(super) has_registers: bool,
    pub(super) transactions: Vec<Transaction>,
}

#[derive(Debug, Clone)]
pub(super) struct Transaction {
    pub(super) process: usize,
    /// The numbers of its events.
    pub(super) start: usize,
    pub(super) end: usize,
    pub(super) outcome: EventKind,
    pub(super) steps: Vec<(usize, Step)>,
}

#[derive(Debug, Clone)]
pub(super) enum Step {
    Write(u32),
    /// The elements of a list, or at most one value of a register.
    Read(Vec<u32>),
}

/// The values that steps write to a key.
pub(super) fn written(steps: &[(usize, Step)], key: usize) -> impl Iterator<Item = u32> {
    steps.iter().filter_map(move |step| match step {
        (other, Step::Write(value)) if *other == key => Some(*value),
        _ => None,
    })
}

impl Sample {
    pub(super) fn draw(random: &mut impl Rng, has_registers: bool) -> Sample {
        let mut sample = Sample { has_registers, transactions: schedule(random) };
        sample.answer(random);
        sample
    }

    /// Fills in the results of reads, from a hidden order of commits and a snapshot before each.
    fn answer(&mut self, random: &mut impl Rng) {
        let all = self.transactions.clone();
        let is_applied = |one: &usize| match all[*one].outcome {
            EventKind::Ok => true,
            EventKind::Info => random.random_bool(0.6),
            _ => random.random_bool(0.05),
        };
        let mut order: Vec<usize> = (0..all.len()).filter(is_applied).collect();
        order.sort_by_key(|one| all[*one].end);
        if random.random_bool(0.4) {
            order.shuffle(random);
        }
        let mut orders = vec![order.clone(); KEYS];
        if random.random_bool(0.05) {
            orders[0].shuffle(random);
        }
        for (position, &reader) in order.iter().enumerate() {
            let mut snapshot =
                position - random.random_range(0..=position) * usize::from(random.random_bool(0.6));
            for (index, (key, step)) in self.transactions[reader].steps.iter_mut().enumerate() {
                let Step::Read(result) = step else { continue };
                if random.random_bool(0.1) {
                    snapshot =
                        random.random_range(0..=position + usize::from(position + 1 < order.len()) * 2);
                }
                let own: Vec<u32> = written(&all[reader].steps[..index], *key).collect();
                let seen = if own.is_empty() || random.random_bool(0.1) { snapshot } else { position };
                let earlier = orders[*key][..seen].iter();
                result.extend(earlier.flat_map(|writer| written(&all[*writer].steps, *key)).chain(own));
                match random.random_range(0..100) {
                    0 => result.push(random.random_range(1..5)),
                    1 => result.shuffle(random),
                    2 | 3 => drop(result.pop()),
                    _ => {}
                }
                if self.has_registers {
                    result.drain(..result.len().saturating_sub(1));
                }
            }
        }
    }

    /// The history as Jepsen writes it, with one event in each line.
    pub(super) fn edn(&self) -> String {
        let events = self.transactions.iter().map(|one| one.end + 1).max();
        let mut lines = vec![String::new(); events.unwrap_or(0)];
        for one in &self.transactions {
            for (line, kind) in [(one.start, EventKind::Invoke), (one.end, one.outcome)] {
                let step = |(key, step): &(usize, Step)| match (step, self.has_registers) {
                    (Step::Write(value), true) => format!("[:w {key} {value}]"),
                    (Step::Write(value), false) => format!("[:append {key} {value}]"),
                    (Step::Read(result), _) if result.is_empty() || kind != EventKind::Ok => {
                        format!("[:r {key} nil]")
                    }
                    (Step::Read(result), true) => format!("[:r {key} {}]", result[0]),
                    (Step::Read(result), false) => format!("[:r {key} {result:?}]"),
                };
                let steps: Vec<String> = one.steps.iter().map(step).collect();
                let (kind, steps) = (format!("{kind:?}").to_lowercase(), steps.join(" "));
                lines[line] =
                    format!("{{:type :{kind}, :process {}, :f :txn, :value [{steps}]}}\n", one.process);
            }
        }
        lines.concat()
    }
}

/// Two to six transactions of up to four processes, without results.
fn schedule(random: &mut impl Rng) -> Vec<Transaction> {
    let (count, keys) = (random.random_range(2..=6), random.random_range(1..=KEYS));
    let mut open = vec![None::<usize>; random.random_range(1..=4)];
    let (mut all, mut values) = (Vec::<Transaction>::new(), [0; KEYS]);
    let mut event = 0;
    while event < 2 * count {
        let process = random.random_range(0..open.len());
        if let Some(ending) = open[process].take() {
            all[ending].end = event;
        } else if all.len() < count {
            let steps = (0..random.random_range(1..=4)).map(|_| {
                let key = random.random_range(0..keys);
                if random.random() {
                    return (key, Step::Read(Vec::new()));
                }
                values[key] += 1;
                (key, Step::Write(values[key]))
            });
            let steps = steps.collect();
            let outcome = match random.random_range(0..12) {
                0 => EventKind::Fail,
                1 => EventKind::Info,
                _ => EventKind::Ok,
            };
            open[process] = Some(all.len());
            all.push(Transaction { process, start: event, end: event, outcome, steps });
        } else {
            continue;
        }
        event += 1;
    }
    all
}
