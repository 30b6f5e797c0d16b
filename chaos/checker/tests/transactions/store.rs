//! A simulated store, and Jepsen's workloads on it. It writes long histories as `history.edn`, for tests and benchmarks.
//!
//! A transaction has one to four steps, half of them reads, on ten keys at a time. After 32 writes, a new key takes the place of a key.

use std::collections::HashMap;
use std::io::{self, Write};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::transaction::Level;

const CLIENTS: usize = 10;
const ACTIVE_KEYS: usize = 10;
const WRITES_PER_KEY: u32 = 32;
/// The share of the transactions whose outcome is unknown.
const UNKNOWN: f64 = 0.002;

/// What a history is to be like.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Workload {
    pub(crate) transactions: u64,
    /// What the store provides, with real-time order.
    pub(crate) level: Level,
    pub(crate) has_registers: bool,
    pub(crate) seed: u64,
}

struct Open {
    /// The key of each step, what it writes, and what it has read.
    steps: Vec<(u64, Option<u32>, Vec<u32>)>,
    /// The number of committed writes to the key of each step when the transaction began.
    snapshot: Vec<usize>,
    /// Whether it has committed; `None` before it has tried.
    has_committed: Option<bool>,
}

struct Store {
    workload: Workload,
    random: ChaCha8Rng,
    lists: HashMap<u64, Vec<u32>>,
    /// Each key in use, with the number of writes that were invoked on it.
    active: [(u64, u32); ACTIVE_KEYS],
    next_key: u64,
}

impl Workload {
    /// Writes the history.
    pub(crate) fn write(self, out: &mut impl Write) -> io::Result<()> {
        let mut store = Store {
            workload: self,
            random: ChaCha8Rng::seed_from_u64(self.seed),
            lists: HashMap::new(),
            active: std::array::from_fn(|key| (key as u64, 0)),
            next_key: ACTIVE_KEYS as u64,
        };
        let mut clients: [(usize, Option<Open>); CLIENTS] = std::array::from_fn(|process| (process, None));
        let (mut begun, mut index, mut time) = (0, 0, 0_u64);
        while index < 2 * self.transactions {
            time += store.random.random_range(1_000..200_000);
            let (process, slot) = &mut clients[store.random.random_range(0..CLIENTS)];
            let kind = match slot {
                None if begun == self.transactions => continue,
                None => {
                    (*slot, begun) = (Some(store.begin()), begun + 1);
                    "invoke"
                }
                Some(open) => match open.has_committed {
                    None => {
                        open.has_committed = Some(store.commit(open));
                        continue;
                    }
                    Some(_) if store.random.random_bool(UNKNOWN) => "info",
                    Some(true) => "ok",
                    Some(false) => "fail",
                },
            };
            write!(
                out,
                "{{:index {index}, :time {time}, :type :{kind}, :process {process}, :f :txn, :value ["
            )?;
            for (at, step) in slot.iter().flat_map(|open| &open.steps).enumerate() {
                out.write_all(if at == 0 { b"" } else { b" " })?;
                self.write_step(out, step, kind == "ok")?;
            }
            out.write_all(b"]}\n")?;
            index += 1;
            slot.take_if(|_| kind != "invoke");
            *process += CLIENTS * usize::from(kind == "info");
        }
        Ok(())
    }

    fn write_step(
        self,
        out: &mut impl Write,
        step: &(u64, Option<u32>, Vec<u32>),
        has_result: bool,
    ) -> io::Result<()> {
        let (key, written, read) = step;
        match (written, read.last().filter(|_| has_result), self.has_registers) {
            (Some(value), _, true) => write!(out, "[:w {key} {value}]"),
            (Some(value), _, false) => write!(out, "[:append {key} {value}]"),
            (None, None, _) => write!(out, "[:r {key} nil]"),
            (None, Some(last), true) => write!(out, "[:r {key} {last}]"),
            (None, Some(last), false) => {
                write!(out, "[:r {key} [")?;
                read[..read.len() - 1].iter().try_for_each(|element| write!(out, "{element} "))?;
                write!(out, "{last}]]")
            }
        }
    }
}

impl Store {
    fn begin(&mut self) -> Open {
        let mut steps = Vec::new();
        for _ in 0..self.random.random_range(1..=4) {
            let (key, writes) = &mut self.active[self.random.random_range(0..ACTIVE_KEYS)];
            let is_write: bool = self.random.random();
            *writes += u32::from(is_write);
            steps.push((*key, is_write.then_some(*writes), Vec::new()));
            if *writes == WRITES_PER_KEY {
                (*key, *writes, self.next_key) = (self.next_key, 0, self.next_key + 1);
            }
        }
        Open {
            snapshot: steps.iter().map(|(key, ..)| self.lists.entry(*key).or_default().len()).collect(),
            steps,
            has_committed: None,
        }
    }

    /// Runs the steps, and returns whether the transaction commits. Under snapshot isolation, the first committer wins.
    fn commit(&mut self, open: &mut Open) -> bool {
        let now: Vec<usize> = open.steps.iter().map(|(key, ..)| self.lists[key].len()).collect();
        let level = self.workload.level;
        let has_conflict = |at: usize| open.steps[at].1.is_some() && open.snapshot[at] < now[at];
        if level == Level::SnapshotIsolation && (0..now.len()).any(has_conflict) {
            return false;
        }
        for (at, (key, written, read)) in open.steps.iter_mut().enumerate() {
            let list = self.lists.entry(*key).or_default();
            list.extend(*written);
            let visible = match level {
                _ if list.len() > now[at] => list.len(),
                Level::Serializable => now[at],
                Level::ReadCommitted if self.random.random() => now[at],
                Level::ReadCommitted | Level::SnapshotIsolation => open.snapshot[at],
            };
            if written.is_none() {
                read.extend(&list[..visible]);
            }
        }
        true
    }
}
