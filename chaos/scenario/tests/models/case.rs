//! What a seed draws: a model, its settings, its workloads, its faults, and perhaps a bug.

use std::ops::Range;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Times are ticks of 100 ms.
pub(crate) type Tick = u64;

/// The deadline of each scenario.
pub(crate) const DEADLINE: Tick = 20;

/// Each has the store file of its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Model {
    Majority,
    Primary,
    Quorums,
    Buffer,
    Shards,
}

/// Who makes the faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Run,
    /// A drill with commands, each of which has another to heal it.
    Commands,
    /// A drill with commands whose effect ends by itself.
    LoneCommands,
    ByHand,
}

/// What a fault really does to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Harm {
    None,
    Stop,
    Kill,
    PowerLoss,
    Pause,
    Cut,
    /// It runs and is connected, but nothing gets through in time.
    Block,
    /// A store may or may not cope with it.
    Strain,
    Damage,
    Restore,
    Upgrade,
    ClockJump,
}

/// Each fault as a scenario lists it, with its harm and how often it is drawn.
pub(crate) const FAULTS: [(&str, Harm, u32); 25] = [
    ("kill: { target: n1, for: 1s", Harm::Kill, 44),
    ("stop: { target: n1, for: 1s", Harm::Stop, 8),
    ("power-loss: { target: n1, for: 1s", Harm::PowerLoss, 24),
    ("pause: { target: n1, for: 1s", Harm::Pause, 24),
    ("partition: { target: n1, for: 1s, shape: isolate", Harm::Cut, 32),
    ("move: { target: n1, for: 1s", Harm::Stop, 2),
    ("partition: { target: n1, for: 1s, shape: clients-only", Harm::Block, 3),
    ("partition: { for: 1s, shape: ring", Harm::Strain, 2),
    ("latency: { target: n1, for: 1s, delay: 10ms", Harm::None, 6),
    ("latency: { target: n1, for: 1s, delay: 90ms", Harm::Strain, 2),
    ("latency: { target: n1, for: 1s, delay: 900ms", Harm::Block, 2),
    ("bandwidth: { target: n1, for: 1s, rate: 1MB/s", Harm::None, 8),
    ("bandwidth: { target: n1, for: 1s, rate: 10KB/s", Harm::Strain, 1),
    ("bandwidth: { target: n1, for: 1s, rate: 1KB/s", Harm::Block, 2),
    ("reset: { target: n1, for: 1s", Harm::Block, 1),
    ("limit-data: { target: n1, for: 1s, bytes: 10", Harm::Block, 1),
    ("slice: { target: n1, for: 1s, size: 10000, pause: 1ms", Harm::None, 1),
    ("slow-close: { target: n1, for: 1s, delay: 1s", Harm::None, 1),
    ("disk: { target: n1, for: 1s, effect: stall", Harm::Block, 3),
    ("disk: { target: n1, for: 1s, effect: bit-flip", Harm::Damage, 8),
    ("backup-restore: { target: n1, for: 1s", Harm::Restore, 1),
    ("clock: { target: n1, for: 1s, jump: 60s", Harm::ClockJump, 8),
    ("transfer: { target: n1", Harm::None, 1),
    ("snapshot: { target: n1", Harm::None, 1),
    // Its settings are those of the case.
    ("stop: { target: n1, for: 1s", Harm::Upgrade, 0),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aim {
    Leader,
    Follower,
    Majority,
    All,
}

#[derive(Debug, Clone)]
pub(crate) struct Fault {
    /// Its row in [`FAULTS`].
    pub row: usize,
    pub harm: Harm,
    pub aim: Aim,
    pub ticks: Range<Tick>,
}

/// How a model breaks a promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    StaleReads,
    /// Every second write is acknowledged and dropped.
    DroppedWrites,
    IgnoredConditions,
    /// It goes back once.
    Loss,
    /// A failover loses more than the new leader had lacked.
    DeepLoss,
    /// A failover of a store with a log loses a write, and keeps later ones.
    Hole,
    TwoHolders,
    NotHeld,
    DroppedAppends,
    OldSnapshots,
    /// It refuses this kind of request.
    Outage(Request),
    /// It refuses the reads and the locks of one shard.
    ShardOutage,
    /// It answers every compare-and-swap with a mismatch.
    Mismatches,
    NoFailover,
    /// A stream stays open, and delivers nothing more.
    SilentStream,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Request {
    Read,
    Write,
    Swap,
    Lock,
    Transaction,
}

#[derive(Debug, Clone)]
pub(crate) struct Case {
    /// Of all that is decided during the run.
    pub seed: u64,
    pub model: Model,
    pub nodes: usize,
    pub mode: Mode,
    /// Whether the drill knows one address, which always leads to the leader.
    pub has_one_address: bool,
    pub settings: Vec<(&'static str, &'static str)>,
    /// The setting that the targets of an upgrade come back with.
    pub upgrade: Option<(&'static str, &'static str)>,
    /// Whether a drill sees a new name after each restart.
    pub has_names: bool,
    pub has_terms: bool,
    pub has_indexes: bool,
    /// Whether it runs short of memory, and drops the keys of its first second.
    pub evicts: bool,
    pub has_locks: bool,
    pub has_transactions: bool,
    pub faults: Vec<Fault>,
    pub bug: Option<(Bug, Range<Tick>)>,
}

impl Case {
    pub(crate) fn draw(seed: u64) -> Case {
        use Model::*;
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let model = pick(random, &[Majority, Majority, Majority, Primary, Primary, Quorums, Buffer, Shards]);
        let modes = [Mode::Commands, Mode::Commands, Mode::LoneCommands, Mode::LoneCommands, Mode::ByHand];
        let mode = if random.random_bool(0.2) { pick(random, &modes) } else { Mode::Run };
        let settings: &[(&str, &[&str])] = match model {
            Majority => &[
                ("loses", &["never", "kill-of-any", "kill-of-all", "power-loss-of-majority"]),
                ("reads", &["strong", "strong", "strong", "weak"]),
                ("level", &["strong", "strong", "strong", "weak"]),
                ("leases", &["monotonic", "wall-clock"]),
            ],
            Primary => &[("loses", &["never", "kill-of-leader"])],
            Buffer => &[("loses", &["never", "restart-of-any", "kill-of-any", "power-loss-of-any"])],
            Quorums => {
                &[("failover", &["safe", "lossy"]), ("reads", &["strong", "strong", "strong", "weak"])]
            }
            Shards => &[("failover", &["safe", "lossy"])],
        };
        let is_run_with_roles = mode == Mode::Run && matches!(model, Majority | Primary);
        let mut case = Case {
            seed,
            model,
            // Only with five addresses does a drill know that it has them all.
            nodes: if model == Buffer {
                1
            } else {
                pick(random, if mode == Mode::Run { &[3, 3, 3, 3, 5] } else { &[3, 5, 5] })
            },
            mode,
            has_one_address: mode != Mode::Run && model == Primary && random.random_bool(0.3),
            settings: settings.iter().map(|(name, values)| (*name, pick(random, values))).collect(),
            upgrade: None,
            has_names: mode != Mode::Run && random.random_bool(0.8),
            has_terms: is_run_with_roles && random.random_bool(0.5),
            has_indexes: is_run_with_roles && random.random_bool(0.5),
            evicts: model == Buffer && random.random_bool(0.03),
            has_locks: random.random_bool(0.3),
            has_transactions: model != Shards && random.random_bool(0.2),
            faults: Vec::new(),
            bug: None,
        };
        case.draw_faults(random);
        if random.random_bool(0.5) {
            case.draw_bug(random);
        }
        case
    }

    fn draw_faults(&mut self, random: &mut ChaCha8Rng) {
        let mut from = random.random_range(15..35);
        for _ in 0..pick(random, &[0, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3]) {
            let rows = Vec::from_iter(0..FAULTS.len());
            let mut row = *rows.choose_weighted(random, |row| FAULTS[*row].2).unwrap();
            if self.mode != Mode::Run {
                row = pick(random, &[0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 3, 3, 3, 4]);
                // Nothing in the record shows when such a cut ends.
                row = if row == 4 && self.mode == Mode::LoneCommands { 0 } else { row };
            } else if let Model::Majority | Model::Quorums = self.model
                && self.upgrade.is_none()
                && random.random_bool(0.15)
            {
                let name = pick(
                    random,
                    if self.model == Model::Majority { &["reads", "level"] } else { &["reads"] },
                );
                self.has_transactions |= name == "level";
                self.upgrade = Some((name, if self.has(name, "weak") { "strong" } else { "weak" }));
                row = FAULTS.len() - 1;
            }
            let length = if random.random_bool(0.3) {
                random.random_range(25..60)
            } else {
                random.random_range(2..15)
            };
            let aim = pick(
                random,
                &[
                    Aim::Leader,
                    Aim::Leader,
                    Aim::Leader,
                    Aim::Follower,
                    Aim::Follower,
                    Aim::Majority,
                    Aim::All,
                ],
            );
            self.faults.push(Fault { row, harm: FAULTS[row].1, aim, ticks: from..from + length });
            let overlaps = self.mode == Mode::Run && random.random_bool(0.3);
            from +=
                if overlaps { random.random_range(1..length) } else { length + random.random_range(3..40) };
        }
    }

    fn draw_bug(&mut self, random: &mut ChaCha8Rng) {
        use Bug::*;
        let requests = [
            Request::Read,
            Request::Write,
            Request::Write,
            Request::Swap,
            Request::Lock,
            Request::Transaction,
        ];
        let outage = Outage(pick(random, &requests));
        let bugs = [
            StaleReads,
            StaleReads,
            DroppedWrites,
            DroppedWrites,
            IgnoredConditions,
            Loss,
            Loss,
            DeepLoss,
            Hole,
            TwoHolders,
            NotHeld,
            DroppedAppends,
            OldSnapshots,
            outage,
            outage,
            outage,
            if self.model == Model::Shards { ShardOutage } else { Mismatches },
            NoFailover,
        ];
        let bug =
            if self.has_ranges() && random.random_bool(0.3) { SilentStream } else { pick(random, &bugs) };
        self.has_locks |= matches!(bug, TwoHolders | NotHeld | Outage(Request::Lock));
        self.has_transactions |= self.model != Model::Shards
            && matches!(bug, DroppedAppends | OldSnapshots | Outage(Request::Transaction));
        let is_outage = matches!(bug, Outage(_) | ShardOutage | Mismatches | NoFailover);
        let length = random.random_range(if is_outage { 36..60 } else { 5..40 });
        let from = match self.faults.last_mut().filter(|_| random.random_bool(0.8)) {
            Some(fault) if bug == Loss && random.random_bool(0.7) => {
                pick(random, &[fault.ticks.start, fault.ticks.end])
            }
            // All of the bug is within one fault.
            Some(fault) if bug == NoFailover || random.random_bool(0.5) => {
                let is_at_once = matches!(bug, DeepLoss | Hole | NoFailover);
                let from = fault.ticks.start + if is_at_once { 0 } else { random.random_range(0..25) };
                fault.ticks.end = from + length + 2;
                fault.aim =
                    if is_at_once { Aim::Leader } else { pick(random, &[Aim::Leader, Aim::Follower]) };
                from
            }
            Some(fault) => random.random_range(fault.ticks.start..fault.ticks.end + 20),
            None => random.random_range(12..80),
        };
        self.evicts &= self.one_in(3);
        self.bug = Some((bug, from..from + length));
    }

    /// Whether it has a trait that one of so many cases has.
    pub(crate) fn one_in(&self, cases: u64) -> bool {
        self.seed.is_multiple_of(cases)
    }

    /// Whether its clients scan and watch.
    pub(crate) fn has_ranges(&self) -> bool {
        self.one_in(7) && self.mode == Mode::Run && matches!(self.model, Model::Primary | Model::Buffer)
    }

    pub(crate) fn has(&self, name: &str, value: &str) -> bool {
        self.settings.contains(&(name, value))
    }

    /// The end of the load.
    pub(crate) fn end(&self) -> Tick {
        let ends =
            self.faults.iter().map(|fault| &fault.ticks).chain(self.bug.iter().map(|(_, ticks)| ticks));
        ends.map(|ticks| ticks.end).fold(50, Tick::max) + DEADLINE + 15
    }

    /// The cases that are simpler by one step.
    pub(crate) fn simpler(&self) -> Vec<Case> {
        let mut all = Vec::new();
        let mut add = |applies: bool, change: &dyn Fn(&mut Case)| {
            let mut case = self.clone();
            change(&mut case);
            all.extend(applies.then_some(case));
        };
        for (number, fault) in self.faults.iter().enumerate() {
            let Range { start, end } = fault.ticks;
            add(true, &|case| {
                case.upgrade.take_if(|_| case.faults[number].harm == Harm::Upgrade);
                case.faults.remove(number);
            });
            add(end - start > 3, &|case| case.faults[number].ticks.end = start.midpoint(end));
            add(matches!(fault.aim, Aim::All | Aim::Majority), &|case| case.faults[number].aim = Aim::Leader);
        }
        add(self.nodes > 3, &|case| case.nodes = 3);
        add(self.has_locks, &|case| case.has_locks = false);
        add(self.has_transactions, &|case| case.has_transactions = false);
        add(self.has_terms, &|case| case.has_terms = false);
        add(self.has_indexes, &|case| case.has_indexes = false);
        all
    }
}

pub(crate) fn pick<T: Copy>(random: &mut ChaCha8Rng, among: &[T]) -> T {
    *among.choose(random).unwrap()
}
