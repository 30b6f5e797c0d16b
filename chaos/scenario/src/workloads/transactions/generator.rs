//! Draws the steps of transactions.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::transaction::Step;

use super::Transactions;
use crate::workloads::KeyRegistry;

/// After so many appends, a new key takes the place of a key. Otherwise its reads would grow without end.
const APPENDS_PER_KEY: u32 = 32;

pub(super) struct Generator {
    rng: ChaCha8Rng,
    steps_max: u32,
    /// The number of each key in use, and of its appends so far.
    in_use: Vec<(u64, u32)>,
    keys: u64,
    names: KeyRegistry,
}

impl Generator {
    pub(super) fn new(workload: &Transactions, seed: u64, names: KeyRegistry) -> Generator {
        let keys = u64::from(workload.keys.value);
        Generator {
            rng: ChaCha8Rng::seed_from_u64(seed),
            steps_max: workload.steps.value,
            in_use: (0..keys).map(|key| (key, 0)).collect(),
            keys,
            names,
        }
    }

    /// The steps of the next transaction. Half of all steps are reads.
    pub(super) fn next(&mut self) -> Vec<Step> {
        let length = self.rng.random_range(1..=self.steps_max);
        (0..length).map(|_| self.step()).collect()
    }

    /// A read of each key that was ever in use.
    pub(super) fn final_reads(&self) -> Vec<Step> {
        (0..self.keys).map(|key| read(name(&self.names, key))).collect()
    }

    fn step(&mut self) -> Step {
        // The lesser of two favours the first keys, which makes more transactions meet.
        let [one, other] = [(); 2].map(|()| self.rng.random_range(0..self.in_use.len()));
        let (key, appends) = &mut self.in_use[one.min(other)];
        if self.rng.random() {
            return read(name(&self.names, *key));
        }
        if *appends == APPENDS_PER_KEY {
            (*key, *appends) = (self.keys, 0);
            self.keys += 1;
        }
        *appends += 1;
        Step::Append { key: name(&self.names, *key), element: appends.to_string() }
    }
}

/// An append that goes with an attempt to read the final state of a key. No other has its element.
pub(super) fn final_append(key: &str, attempt: u32) -> Step {
    Step::Append { key: key.to_owned(), element: (APPENDS_PER_KEY + 1 + attempt).to_string() }
}

fn read(key: String) -> Step {
    Step::Read { key, list: None }
}

fn name(names: &KeyRegistry, key: u64) -> String {
    names.name(format!("t{key}"))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[test]
    fn each_element_is_appended_once_to_a_short_list_that_is_read_at_the_end() {
        let mut generator = Generator::new(&Transactions::default(), testkit::seed(), KeyRegistry::default());
        let mut lists = BTreeMap::<String, BTreeSet<String>>::new();
        for step in (0..2000).flat_map(|_| generator.next()) {
            if let Step::Append { key, element } = step {
                assert!(lists.entry(key).or_default().insert(element));
            }
        }
        assert_eq!(lists.values().map(BTreeSet::len).max(), Some(APPENDS_PER_KEY as usize));
        let reads = generator.final_reads();
        assert!(lists.keys().all(|key| reads.iter().any(|read| read.key() == key)));
    }
}
