//! Toxic chains on a simulated clock.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::chain::{Chain, Ready};
use super::seed::ConnectionSeed;
use super::stage::{InstalledToxic, LATENCY_CHUNKS_MAX, Payload, StreamEnd};
use super::{Stream, Toxic, ToxicKind};

const LATENCY_100: ToxicKind = ToxicKind::Latency { latency_ms: 100, jitter_ms: 0 };
const DROP_ALL: ToxicKind = ToxicKind::Timeout { timeout_ms: 0 };

/// An output and its time, in milliseconds since the start.
#[derive(Debug, PartialEq, Eq)]
enum Out {
    Bytes(u64, Vec<u8>),
    End(u64, StreamEnd),
}

struct TestChain {
    start: Instant,
    chain: Chain,
    toxics: Vec<Arc<InstalledToxic>>,
    last_id: u64,
    out: Vec<Out>,
}

impl TestChain {
    fn new(kinds: &[ToxicKind]) -> Self {
        Self::seeded(kinds, 1.0, 1, 0)
    }

    fn seeded(kinds: &[ToxicKind], toxicity: f32, seed: u64, connection: u64) -> Self {
        let chain = Chain::new(ConnectionSeed { seed, proxy: 7, connection });
        let mut test = Self { start: Instant::now(), chain, toxics: Vec::new(), last_id: 0, out: Vec::new() };
        for kind in kinds {
            test.add(*kind, toxicity);
        }
        test.apply(0);
        test
    }

    fn at(&self, ms: u64) -> Instant {
        self.start + Duration::from_millis(ms)
    }

    fn add(&mut self, kind: ToxicKind, toxicity: f32) {
        self.last_id += 1;
        let name = format!("t{}", self.last_id);
        let toxic = Toxic::new(Stream::Upstream, kind).named(name).with_toxicity(toxicity);
        self.toxics.push(Arc::new(InstalledToxic {
            toxic,
            id: self.last_id,
            revision: self.last_id,
            budget: None,
        }));
    }

    fn change(&mut self, index: usize, kind: ToxicKind, ms: u64) {
        self.last_id += 1;
        let old = &self.toxics[index];
        let toxic = Toxic { kind, ..old.toxic.clone() };
        self.toxics[index] =
            Arc::new(InstalledToxic { toxic, id: old.id, revision: self.last_id, budget: None });
        self.apply(ms);
    }

    fn remove(&mut self, index: usize, ms: u64) {
        self.toxics.remove(index);
        self.apply(ms);
    }

    fn apply(&mut self, ms: u64) {
        let now = self.at(ms);
        self.chain.apply(self.toxics.iter(), now);
        self.write_ready(ms);
    }

    fn push(&mut self, ms: u64, bytes: &[u8]) {
        self.chain.push(Payload::Data(bytes.to_vec()), self.at(ms));
        self.write_ready(ms);
    }

    fn end(&mut self, ms: u64) {
        self.chain.push(Payload::End(StreamEnd::Eof), self.at(ms));
        self.write_ready(ms);
    }

    /// Writes everything that is ready at `ms`. Returns the next wake-up in milliseconds, rounded up.
    fn write_ready(&mut self, ms: u64) -> Option<u64> {
        loop {
            let wake = self.chain.step(self.at(ms));
            let len = match self.chain.ready() {
                Some(Ready::Bytes(bytes)) => {
                    self.out.push(Out::Bytes(ms, bytes.to_vec()));
                    bytes.len()
                }
                Some(Ready::End(ending)) => {
                    self.out.push(Out::End(ms, ending));
                    return None;
                }
                None => {
                    return wake.map(|at| (at - self.start).as_micros().div_ceil(1000) as u64);
                }
            };
            self.chain.consume(len);
        }
    }

    /// Advances the clock until nothing more is due, or the stream has ended.
    fn run(&mut self, from_ms: u64) -> u64 {
        let mut now = from_ms;
        while let Some(next) = self.write_ready(now) {
            assert!(next > now, "the next wake-up must be in the future");
            now = next;
        }
        now
    }

    fn bytes(&self) -> Vec<u8> {
        let bytes = self.out.iter().filter_map(|out| match out {
            Out::Bytes(_, bytes) => Some(bytes.as_slice()),
            Out::End(..) => None,
        });
        bytes.collect::<Vec<_>>().concat()
    }

    fn times(&self) -> Vec<u64> {
        self.out
            .iter()
            .map(|out| match out {
                Out::Bytes(ms, _) | Out::End(ms, _) => *ms,
            })
            .collect()
    }
}

#[test]
fn without_toxics_bytes_may_bypass_the_chain() {
    let mut test = TestChain::new(&[]);
    assert!(test.chain.is_plain());
    test.push(3, b"x");
    test.end(4);
    assert_eq!(test.out, [Out::Bytes(3, b"x".to_vec()), Out::End(4, StreamEnd::Eof)]);
}

#[test]
fn latency_delays_each_chunk_and_keeps_pipelining() {
    let mut test = TestChain::new(&[LATENCY_100]);
    for ms in 0..20 {
        test.push(ms * 5, &[ms as u8]);
    }
    test.end(99);
    test.run(99);
    let expected: Vec<_> = (0..20).map(|ms| 100 + ms * 5).chain([199]).collect();
    assert_eq!(test.times(), expected, "each chunk takes 100 ms, even with twenty in flight");
}

#[test]
fn two_latencies_add_up() {
    let mut test = TestChain::new(&[LATENCY_100, LATENCY_100]);
    test.push(0, b"x");
    test.run(0);
    assert_eq!(test.times(), [200]);
}

#[test]
fn jitter_stays_in_range_keeps_the_order_and_follows_the_seed() {
    let times = |seed, connection| {
        let kind = ToxicKind::Latency { latency_ms: 50, jitter_ms: 20 };
        let mut test = TestChain::seeded(&[kind], 1.0, seed, connection);
        for at in 0..50_u64 {
            let ms = at * 1000;
            test.push(ms, &[at as u8]);
            test.run(ms);
        }
        assert_eq!(test.bytes(), (0..50).collect::<Vec<u8>>());
        test.times()
    };
    let first = times(1, 0);
    assert!(first.iter().all(|ms| (30..=70).contains(&(ms % 1000))), "{first:?}");
    assert_eq!(first, times(1, 0), "the same seed must give the same delays");
    assert_ne!(first, times(2, 0), "another seed must give other delays");
    assert_ne!(first, times(1, 1), "another connection must have other delays");
}

#[test]
fn jitter_above_the_latency_never_gives_a_negative_delay() {
    let mut test = TestChain::new(&[ToxicKind::Latency { latency_ms: 1, jitter_ms: 10 }]);
    for at in 0..100 {
        test.push(at * 100, b"x");
        test.run(at * 100);
    }
    assert!(test.times().iter().all(|ms| ms % 100 <= 11));
}

#[test]
fn removing_a_jam_delivers_the_backlog_in_order() {
    let mut test = TestChain::new(&[ToxicKind::Latency { latency_ms: 3_600_000, jitter_ms: 0 }]);
    test.push(0, b"ab");
    test.push(10, b"c");
    test.end(20);
    assert_eq!(test.out, []);
    assert_eq!(test.chain.held_bytes(), 3);
    test.remove(0, 5000);
    assert_eq!(
        test.out,
        [Out::Bytes(5000, b"ab".to_vec()), Out::Bytes(5000, b"c".to_vec()), Out::End(5000, StreamEnd::Eof)]
    );
    assert_eq!((test.chain.held_bytes(), test.chain.dropped_bytes()), (0, 0));
}

#[test]
fn a_full_latency_stage_stops_reading() {
    let mut test = TestChain::new(&[ToxicKind::Latency { latency_ms: 3_600_000, jitter_ms: 0 }]);
    for _ in 0..LATENCY_CHUNKS_MAX {
        assert!(test.chain.has_room());
        test.push(0, b"x");
    }
    assert!(!test.chain.has_room());
}

#[test]
fn changing_the_latency_releases_the_first_chunk_and_delays_the_rest_anew() {
    let mut test = TestChain::new(&[ToxicKind::Latency { latency_ms: 3_600_000, jitter_ms: 0 }]);
    test.push(0, b"a");
    test.push(0, b"b");
    test.change(0, LATENCY_100, 50);
    test.run(50);
    assert_eq!(test.out, [Out::Bytes(50, b"a".to_vec()), Out::Bytes(100, b"b".to_vec())]);
}

#[test]
fn bandwidth_limits_the_rate() {
    let mut test = TestChain::new(&[ToxicKind::Bandwidth { rate_kb_per_s: 10 }]);
    test.push(0, &[1; 8000]);
    test.end(0);
    let done = test.run(0);
    assert!((800..=801).contains(&done), "8000 bytes at 10 KB/s took {done} ms");
    assert_eq!(test.times()[..3], [100, 200, 300], "a big chunk must arrive in parts, 100 ms apart");
    assert_eq!(test.bytes().len(), 8000);
}

#[test]
fn bandwidth_compensates_for_late_wake_ups() {
    let mut test = TestChain::new(&[ToxicKind::Bandwidth { rate_kb_per_s: 100 }]);
    let mut now = 0;
    // Each chunk takes 10 ms and every wake-up is 3 ms late.
    for _ in 0..100 {
        test.push(now, &[0; 1000]);
        while let Some(next) = test.write_ready(now) {
            now = next + 3;
        }
    }
    assert!((997..=1010).contains(&now), "100 kB at 100 KB/s took {now} ms");
}

#[test]
fn zero_bandwidth_blocks_without_loss() {
    let mut test = TestChain::new(&[ToxicKind::Bandwidth { rate_kb_per_s: 0 }]);
    test.push(0, b"abc");
    assert_eq!(test.write_ready(1_000_000), None);
    assert_eq!(test.chain.held_bytes(), 3);
    test.remove(0, 1_000_001);
    assert_eq!(test.bytes(), b"abc");
}

#[test]
fn slow_close_delays_only_the_end() {
    let mut test = TestChain::new(&[ToxicKind::SlowClose { delay_ms: 300 }]);
    test.push(0, b"x");
    test.end(10);
    test.run(10);
    assert_eq!(test.out, [Out::Bytes(0, b"x".to_vec()), Out::End(310, StreamEnd::Eof)]);
}

#[test]
fn timeout_drops_everything_and_then_closes() {
    let mut test = TestChain::new(&[ToxicKind::Timeout { timeout_ms: 250 }]);
    test.push(0, b"lost");
    test.push(200, b"too");
    test.run(200);
    assert_eq!(test.out, [Out::End(250, StreamEnd::Close)], "data must not postpone the close");
    assert_eq!((test.chain.held_bytes(), test.chain.dropped_bytes()), (0, 7));
}

#[test]
fn timeout_hides_the_end_and_closes_the_connection_when_removed() {
    let mut test = TestChain::new(&[DROP_ALL]);
    test.push(0, b"lost");
    test.end(10);
    assert_eq!(test.write_ready(3_600_000), None);
    assert_eq!(test.out, []);
    test.remove(0, 3_600_001);
    assert_eq!(test.out, [Out::End(3_600_001, StreamEnd::Close)]);
}

#[test]
fn reset_starts_its_delay_at_the_first_bytes() {
    let mut test = TestChain::new(&[ToxicKind::ResetPeer { timeout_ms: 40 }]);
    assert_eq!(test.write_ready(1000), None);
    test.push(2000, b"lost");
    test.run(2000);
    assert_eq!(test.out, [Out::End(2040, StreamEnd::Reset)]);
    assert_eq!(test.chain.dropped_bytes(), 4);
}

#[test]
fn slicer_keeps_every_byte_and_the_size_limits() {
    for (average, variation, len) in [(10, 3, 1000), (1, 0, 77), (0, 0, 5), (100, 200, 5000), (5, 1000, 4)] {
        let kind =
            ToxicKind::Slicer { average_size_bytes: average, size_variation_bytes: variation, delay_us: 0 };
        let mut test = TestChain::new(&[kind]);
        let bytes: Vec<u8> = (0..len).map(|at| at as u8).collect();
        test.push(0, &bytes);
        test.run(0);
        assert_eq!(test.bytes(), bytes);
        let size_max = average.max(1) + variation;
        let size = |out: &Out| match out {
            Out::Bytes(_, bytes) => bytes.len(),
            Out::End(..) => 0,
        };
        let sizes: Vec<_> = test.out.iter().map(size).collect();
        assert!(
            sizes.iter().all(|size| (1..=size_max as usize).contains(size)),
            "{average} ± {variation}: {sizes:?}"
        );
    }
}

#[test]
fn slicer_pauses_between_pieces() {
    let kind = ToxicKind::Slicer { average_size_bytes: 1, size_variation_bytes: 0, delay_us: 10_000 };
    let mut test = TestChain::new(&[kind]);
    test.push(0, b"abcd");
    test.run(0);
    assert_eq!(test.times(), [0, 10, 20, 30]);
}

#[test]
fn limit_data_counts_bytes_across_updates() {
    let mut test = TestChain::new(&[ToxicKind::LimitData { bytes: 10 }]);
    test.push(0, b"123456");
    test.change(0, ToxicKind::LimitData { bytes: 9 }, 1);
    test.push(2, b"789abc");
    assert_eq!(test.bytes(), b"123456789");
    assert_eq!(test.out.last(), Some(&Out::End(2, StreamEnd::Close)));
    assert_eq!((test.chain.held_bytes(), test.chain.dropped_bytes()), (0, 3));
}

#[test]
fn a_data_limit_of_zero_closes_at_the_first_byte() {
    let mut test = TestChain::new(&[ToxicKind::LimitData { bytes: 0 }]);
    assert_eq!(test.out, []);
    test.push(5, b"x");
    assert_eq!(test.out, [Out::End(5, StreamEnd::Close)]);
}

#[test]
fn a_latency_after_a_data_limit_delays_the_close_too() {
    let mut test = TestChain::new(&[ToxicKind::LimitData { bytes: 2 }, LATENCY_100]);
    test.push(0, b"abc");
    test.run(0);
    assert_eq!(test.out, [Out::Bytes(100, b"ab".to_vec()), Out::End(100, StreamEnd::Close)]);
}

#[test]
fn toxicity_affects_its_share_of_connections_and_follows_the_seed() {
    let affected = |seed| -> Vec<bool> {
        let lost = |connection| {
            let mut test = TestChain::seeded(&[DROP_ALL], 0.3, seed, connection);
            test.push(0, b"a");
            test.push(1, b"b");
            assert!(
                matches!(test.bytes().as_slice(), b"" | b"ab"),
                "a toxic must affect a connection entirely or not at all"
            );
            test.bytes().is_empty()
        };
        (0..1000).map(lost).collect()
    };
    let first = affected(5);
    let share = first.iter().filter(|lost| **lost).count();
    assert!((230..=370).contains(&share), "{share} of 1000 connections at a toxicity of 0.3");
    assert_eq!(first, affected(5));
    assert_ne!(first, affected(6));
}

#[test]
fn removing_a_toxic_from_the_middle_keeps_the_order() {
    let jam = ToxicKind::Latency { latency_ms: 3_600_000, jitter_ms: 0 };
    let mut test = TestChain::new(&[LATENCY_100, jam, LATENCY_100]);
    test.push(0, b"a");
    test.write_ready(100);
    test.push(3_500_000, b"b");
    assert_eq!(test.chain.held_bytes(), 2);
    test.remove(1, 3_500_001);
    test.run(3_500_001);
    assert_eq!(test.bytes(), b"ab");
    assert_eq!(test.times(), [3_500_001, 3_500_200]);
}
