//! The store under load, on disks that drop synced writes or are small. The seed chooses the times, the nodes and the sectors.

use std::time::Duration;

use engine::auxiliary::{Arguments, AuxiliaryConfig, Request};
use engine::run::LoadConfig;
use engine::schedule::{Arrivals, Rate};
use engine::workload::{ValueSize, WorkloadConfig};
use proto::raft::{DeleteRequest, PutRequest};
use rand::RngExt;
use record::sample_log::SampleLog;
use record::{EventKind, Nanos};
use server::disk::Disk as _;
use server::faults::SECTOR_BYTES;
use server::wal::frame::FrameHeader;

use crate::disk::{Image, SimDisk};
use crate::node::SEGMENT_BYTES;
use crate::simulation::{SECOND, Setup, Simulation};

const TIMEOUT: Duration = Duration::from_secs(2);
const SECTOR: usize = SECTOR_BYTES as usize;

/// Runs a test with some seeds, and names all with which it fails.
fn with_seeds(count: usize, test: impl Fn(u64) -> Result<(), String>) {
    let rounds = std::env::var("WHITEWATER_ROUNDS").map_or(count, |rounds| rounds.parse().unwrap());
    let seeds = (testkit::seed_or(1)..).take(rounds);
    let failures =
        Vec::from_iter(seeds.filter_map(|seed| test(seed).err().map(|why| format!("seed {seed}: {why}"))));
    assert!(failures.is_empty(), "{} of {rounds} seeds fail:\n{}", failures.len(), failures.join("\n"));
}

/// A cluster and its load of 100 keys.
struct Plan {
    nodes: usize,
    /// The size of each disk, in segments of the log.
    segments: u64,
    value_bytes: usize,
    rate: u64,
    duration: Duration,
}

const USUAL: Plan =
    Plan { nodes: 3, segments: 1000, value_bytes: 2000, rate: 200, duration: Duration::from_secs(6) };

fn start(plan: &Plan, seed: u64) -> Simulation {
    let mut simulation = Simulation::new(Setup {
        nodes: (1..=plan.nodes).map(|number| format!("n{number}")).collect(),
        settings: None,
        load: LoadConfig {
            workload: WorkloadConfig {
                keys: 100,
                value_size: ValueSize::Fixed(plan.value_bytes),
                ..WorkloadConfig::default()
            },
            arrivals: Arrivals::Poisson { rate: Rate::per_second(plan.rate) },
            duration: plan.duration,
            max_in_flight: 64,
            seed,
            ..LoadConfig::default()
        },
        groups: Vec::new(),
        shape: Default::default(),
        reads_at_every_node: false,
        auxiliary: AuxiliaryConfig {
            watches: 0,
            scans: 0,
            sessions: 0,
            timeout: TIMEOUT,
            seed,
            arguments: Arguments::Fixed,
        },
        routine: None,
        varies_nodes: false,
        stale_reads: false,
        checks_index_order: true,
        clocks_are_right: true,
        keep_going: false,
        logs_messages: false,
        seed,
        samples: SampleLog::new(plan.nodes, Box::new(|_| {})),
        interrupt: None,
    });
    for machine in &mut simulation.world.machines {
        machine.disk = SimDisk::with_capacity(plan.segments * SEGMENT_BYTES);
    }
    assert!(simulation.start_load());
    simulation
}

impl Simulation {
    /// Runs for half of this time at least, and for all of it at most.
    fn run_about(&mut self, time: Nanos) {
        let time = self.world.rng.random_range(time / 2..time);
        self.run_until(self.now() + time);
    }

    fn leader(&self) -> Option<usize> {
        self.world.machines.iter().position(|machine| machine.leads_term.is_some())
    }

    fn image(&self, node: usize) -> Image {
        self.world.machines[node].disk.image()
    }

    /// Starts a node on a disk that has lost data. Unlike after a restored backup, no peer can tell.
    fn boot_on(&mut self, node: usize, image: Image) {
        let machine = &mut self.world.machines[node];
        machine.disk.restore(image);
        (machine.restored, machine.log_damaged) = (true, true);
        self.world.boot(node);
    }

    /// Sends a write to the leader until it succeeds, for some seconds.
    fn accepts(&mut self, request: impl Fn() -> Request) -> bool {
        (0..50).any(|_| {
            let is_done = self.call(self.leader().unwrap_or(0), request(), TIMEOUT).is_ok();
            if !is_done {
                self.run_about(SECOND / 10);
            }
            is_done
        })
    }

    /// Ends the run. It has kept every invariant, accepts writes, and all its nodes agree.
    fn passes(mut self, plan: &Plan) -> Result<(), String> {
        self.end_load(plan.duration);
        let accepts_writes = self.run_final_checks();
        let states = self
            .world
            .machines
            .iter()
            .map(|machine| machine.node.as_ref().map(|node| (node.applied(), node.core().suspect())));
        let states = Vec::from_iter(states);
        let observed = self.finish();
        let done = observed.events.iter().filter(|event| event.kind == EventKind::Ok);
        match observed.halt {
            Some(halt) => Err(halt.sentence),
            None if !observed.crashes.is_empty() => Err(format!("{:?}", observed.crashes)),
            None if !accepts_writes => Err("writes are refused for good".to_owned()),
            None if states.iter().any(|state| *state != states[0]) => {
                Err(format!("nodes differ: {states:?}"))
            }
            None if done.count() < 100 => Err("too few operations have succeeded".to_owned()),
            None => Ok(()),
        }
    }
}

/// Lets a sector of the last frame read as zeros. Returns what is left of the frame.
fn lose_sector(image: &mut Image, seed: u64) -> Vec<u8> {
    let mut segments = image.files.iter_mut().filter(|(path, _)| path.extension() == Some("seg".as_ref()));
    let (_, data) = segments.next_back().unwrap();
    let mut sectors = (0..data.len()).step_by(SECTOR).rev();
    let (at, header) = sectors.find_map(|at| Some((at, FrameHeader::parse(&data[at..])?))).unwrap();
    let frame = &mut data[at..at + header.frame_len()];
    let lost = seed as usize % (frame.len() / SECTOR) * SECTOR;
    frame[lost..lost + SECTOR].fill(0);
    frame.to_vec()
}

fn put(key: usize, bytes: usize) -> Request {
    Request::Put(PutRequest { key: format!("own{key}"), value: "x".repeat(bytes), ..PutRequest::default() })
}

fn delete(key: usize) -> Request {
    Request::Delete(DeleteRequest { key: format!("own{key}"), ..DeleteRequest::default() })
}

/// A cluster after its load and one more put, whose first node is down.
fn idle(nodes: usize, seed: u64) -> (Plan, Simulation) {
    let plan = Plan { nodes, duration: Duration::from_secs(1), ..USUAL };
    let mut simulation = start(&plan, seed);
    simulation.run_until(2 * SECOND);
    assert!(simulation.accepts(|| put(0, 5000)));
    simulation.run_about(SECOND);
    simulation.world.end(0);
    (plan, simulation)
}

#[test]
fn a_single_node_that_refuses_to_start_has_changed_nothing() {
    with_seeds(10, |seed| {
        let (_, mut simulation) = idle(1, seed);
        let [damaged, before] = [(); 2].map(|()| {
            let mut image = simulation.image(0);
            lose_sector(&mut image, seed);
            image
        });
        simulation.boot_on(0, damaged);
        match simulation.world.machines[0].node {
            Some(_) => Err("it has started without a committed entry".to_owned()),
            None if simulation.image(0) == before => Ok(()),
            None => Err("it has refused to start after changing its files".to_owned()),
        }
    });
}

#[test]
fn a_node_that_starts_keeps_what_is_left_of_a_frame_with_or_without_a_commit_index() {
    with_seeds(10, |seed| {
        let (plan, mut simulation) = idle(3, seed);
        let mut image = simulation.image(0);
        let left = lose_sector(&mut image, seed / 2);
        image.committed.take_if(|_| seed % 2 == 0);
        simulation.boot_on(0, image);
        let has_it = |data: &Vec<u8>| (0..data.len()).step_by(SECTOR).any(|at| data[at..].starts_with(&left));
        if !simulation.image(0).files.values().any(has_it) {
            return Err("the start has erased the intact sectors".to_owned());
        }
        simulation.passes(&plan)
    });
}

#[test]
fn one_disk_that_drops_synced_writes_loses_no_acknowledged_write() {
    with_seeds(10, |seed| {
        let mut simulation = start(&USUAL, seed);
        simulation.run_about(SECOND);
        let leader = simulation.leader().unwrap();
        let [lossy, behind] = [1, 2].map(|step| (leader + step) % 3);
        let mut image = simulation.image(lossy);
        simulation.run_about(SECOND / 2);
        image.committed = simulation.image(lossy).committed;
        simulation.run_about(SECOND / 4);
        simulation.world.kill(behind);
        simulation.run_about(SECOND / 2);
        simulation.kill(&[leader, lossy], &mut Vec::new());
        simulation.boot_on(lossy, image);
        simulation.world.boot(behind);
        // The node must still know of its loss after another crash.
        if seed % 2 == 0 {
            simulation.cut_power(true, &[lossy]);
            simulation.world.boot(lossy);
        }
        simulation.run_about(2 * SECOND);
        simulation.world.boot(leader);
        simulation.passes(&USUAL)
    });
}

#[test]
fn torn_writes_of_large_frames_are_not_taken_for_dropped_ones() {
    with_seeds(4, |seed| {
        let plan = Plan { value_bytes: 20_000, ..USUAL };
        let mut simulation = start(&plan, seed);
        for _ in 0..6 {
            simulation.run_about(SECOND);
            simulation.cut_power(true, &[0, 1, 2]);
            simulation.restart(&[0, 1, 2], &mut Vec::new());
        }
        simulation.passes(&plan)
    });
}

#[test]
fn a_log_leaves_room_for_the_snapshot_that_frees_it() {
    with_seeds(8, |seed| {
        // The data takes a third of the larger disk, and just fits the smaller one.
        let plan = Plan {
            nodes: [1, 3][seed as usize % 2],
            segments: [19, 15][seed as usize / 4 % 2],
            value_bytes: 16_000,
            rate: 2000,
            duration: Duration::from_secs(2),
        };
        let mut simulation = start(&plan, seed);
        if seed % 4 >= 2 {
            let all = Vec::from_iter(0..plan.nodes);
            simulation.run_about(SECOND);
            simulation.cut_power(true, &all);
            simulation.restart(&all, &mut Vec::new());
        }
        simulation.passes(&plan)
    });
}

#[test]
fn deletes_free_a_disk_that_the_data_has_filled() {
    with_seeds(4, |seed| {
        let plan = Plan {
            nodes: [1, 3][seed as usize % 2],
            segments: 8,
            value_bytes: 50,
            duration: Duration::from_secs(1),
            ..USUAL
        };
        let mut simulation = start(&plan, seed);
        let stored = (0..1000).take_while(|key| simulation.accepts(|| put(*key, 16_000))).count();
        // Two snapshots and two segments fit.
        if !(40..1000).contains(&stored) {
            return Err(format!("{stored} values were stored"));
        }
        if !(0..stored).all(|key| simulation.accepts(|| delete(key))) {
            return Err("deletes are refused for good".to_owned());
        }
        if !(0..200).all(|key| simulation.accepts(|| put(key % 20, 16_000))) {
            return Err("puts are refused after the deletes".to_owned());
        }
        simulation.passes(&plan)
    });
}

#[test]
fn deletes_are_committed_after_other_files_have_taken_the_room_of_all_snapshots() {
    with_seeds(2, |seed| {
        let plan = Plan { segments: 100, value_bytes: 50, duration: Duration::from_secs(1), ..USUAL };
        let mut simulation = start(&plan, seed);
        assert!((0..1500).all(|key| simulation.accepts(|| put(key, 3000))));
        for machine in &simulation.world.machines {
            let free = machine.disk.free_bytes("".as_ref()).unwrap();
            let other = machine.disk.create("other".as_ref()).unwrap();
            other.allocate(free - 7 * SEGMENT_BYTES).unwrap();
        }
        // It takes more than two segments of deletes until a snapshot fits.
        match (0..1500).find(|key| !simulation.accepts(|| delete(*key))) {
            Some(key) => Err(format!("delete {key} is refused for good")),
            None => simulation.passes(&plan),
        }
    });
}
