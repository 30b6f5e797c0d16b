use std::collections::BTreeSet;

use super::pool::EXTRA_READS;
use super::*;
use crate::workload::WorkloadConfig;

const MS: Nanos = 1_000_000;
const SECOND: Nanos = 1000 * MS;

fn group(at: At, operation: Operation, keys: Keys) -> Group {
    Group {
        at,
        mix: Mix::new([(operation, 1)]).unwrap(),
        keys,
        clients: 4,
        rate: 200.0,
        timeout: Duration::from_secs(1),
        retries: None,
    }
}

/// What a node does with an attempt.
#[derive(Clone, Copy)]
enum Node {
    Serves,
    Follows(Option<usize>),
    Hangs,
}

/// Every attempt in three seconds at three nodes, which behave as `node` says at each time.
fn attempts(groups: &[Group], node: impl Fn(usize, Nanos) -> Node) -> Vec<(Nanos, Started)> {
    let config = WorkloadConfig { keys: 2, ..WorkloadConfig::default() };
    let workload = Workload::new(config, 1).unwrap();
    let mut groups = Groups::new(groups, &workload, 3, 1, 0);
    let (mut sent, mut waiting) = (Vec::new(), Vec::<(Nanos, Started, Call)>::new());
    for now in (0..3 * SECOND).step_by(MS as usize / 4) {
        while let Some((started, call)) = groups.start(&workload, now) {
            waiting.push((now, started, call));
        }
        assert!(groups.next_due().is_none_or(|due| due > now));
        let due: Vec<_> = waiting.extract_if(.., |(at, ..)| *at <= now).collect();
        for (_, mut started, call) in due {
            if now >= started.deadline {
                let timeout = Disposition::Ambiguous(OutcomeKind::TimeoutClient);
                assert_eq!(groups.failed(&mut started, timeout, None, now), Next::End);
                continue;
            }
            sent.push((now, started));
            match node(started.node, now) {
                Node::Serves => {
                    let answer = match call {
                        Call::Get { .. } => Answer::Read { value: None, index: 0 },
                        _ => Answer::Written { index: 0 },
                    };
                    groups.answered(started, call, answer, now);
                }
                Node::Hangs => waiting.push((started.deadline, started, call)),
                Node::Follows(leader) => {
                    if let Next::Retry(pause) =
                        groups.failed(&mut started, Disposition::Redirect, leader, now)
                    {
                        waiting.push((now + pause, started, call));
                    }
                }
            }
        }
    }
    sent
}

fn times(sent: &[(Nanos, Started)], node: usize, operation: Operation) -> Vec<Nanos> {
    let sent = sent.iter().filter(|(_, one)| (one.node, one.operation) == (node, operation));
    sent.map(|(at, _)| *at).collect()
}

fn led_by(leader: usize, node: usize) -> Node {
    if node == leader { Node::Serves } else { Node::Follows(Some(leader)) }
}

/// The calls of ten seconds with this shape, of which the first `refused` large ones are refused.
fn calls_in(shape: Shape, mut refused: usize) -> (Vec<Call>, ShapeCounts) {
    let workload = Workload::new(WorkloadConfig::default(), 1).unwrap();
    let groups = [Operation::Get, Operation::Put].map(|one| group(At::Node(0), one, Keys::Shared(2)));
    let control = ShapeControl::default();
    let (mut groups, mut calls) =
        (Groups::new(&groups, &workload, 1, 1, 0).shaped_by(control.clone()), Vec::new());
    control.replace(shape);
    for now in (0..10 * SECOND).step_by(MS as usize / 10) {
        while let Some((mut started, call)) = groups.start(&workload, now) {
            calls.push(call.clone());
            if started.has_large_value && refused > 0 {
                refused -= 1;
                groups.failed(&mut started, Disposition::Redirect, None, now);
            } else {
                groups.answered(started, call, Answer::Written { index: 0 }, now);
            }
        }
    }
    (calls, control.replace(Shape::default()))
}

#[test]
fn a_shape_scales_the_rates_of_reads_and_writes_apart() {
    for (reads, writes) in [(1.0, 0.0), (0.0, 0.0), (0.25, 3.0)] {
        let (calls, counts) = calls_in(Shape { reads, writes, ..Shape::default() }, 0);
        assert_eq!(calls.iter().filter(|call| call.is_write()).count() as u64, counts.writes);
        for (count, factor) in [(counts.reads, reads), (counts.writes, writes)] {
            let expected = 2000.0 * factor;
            assert!((count as f64 - expected).abs() <= 0.25 * expected, "{count} at {factor}");
        }
    }
}

#[test]
fn a_large_value_that_is_refused_is_followed_by_another() {
    let shape = Shape { large_values: 2, large_size: 100_000, ..Shape::default() };
    let (calls, counts) = calls_in(shape, 1);
    let large = calls.iter().filter_map(|call| match call {
        Call::Put { key, value } if value.len() == shape.large_size => Workload::name_of(key, value),
        _ => None,
    });
    assert_eq!((BTreeSet::from_iter(large).len(), counts.large_values), (3, 2));
}

#[test]
fn a_node_that_hangs_keeps_getting_reads_and_holds_up_no_other() {
    let groups = [Operation::Get, Operation::Put].map(|one| group(At::EachNode, one, Keys::Shared(2)));
    let sent = attempts(&groups, |node, _| [Node::Hangs, Node::Serves, Node::Serves][node]);
    let reads = times(&sent, 0, Operation::Get);
    assert!(reads.windows(2).all(|pair| pair[1] - pair[0] < 100 * MS));
    assert!(reads.len() as u64 <= 3 * (4 + EXTRA_READS));
    assert_eq!(times(&sent, 0, Operation::Put).len(), 3 * 4);
    assert!((500..700).contains(&times(&sent, 1, Operation::Put).len()));
}

#[test]
fn writes_that_time_out_are_followed_by_fewer_until_some_are_answered() {
    let writers = Group {
        clients: 32,
        rate: 1000.0,
        timeout: Duration::from_millis(250),
        ..group(At::Node(0), Operation::Put, Keys::Fresh)
    };
    let serves = 2 * SECOND..2500 * MS;
    let sent = attempts(&[writers], |_, now| if serves.contains(&now) { Node::Serves } else { Node::Hangs });
    let writes = times(&sent, 0, Operation::Put);
    let within_one_timeout =
        |from: Nanos| writes.iter().filter(|at| (from..from + 250 * MS).contains(*at)).count();
    assert_eq!([0, 1500 * MS, 2500 * MS].map(within_one_timeout), [32, 4, 32]);
}

#[test]
fn writers_slow_down_while_a_node_answers_no_read() {
    let readers =
        Group { timeout: Duration::from_millis(100), ..group(At::Node(0), Operation::Get, Keys::Shared(2)) };
    let writers = group(At::Node(1), Operation::Put, Keys::Fresh);
    let sent =
        attempts(
            &[readers, writers],
            |node, now| {
                if node == 0 && now < 2 * SECOND { Node::Hangs } else { Node::Serves }
            },
        );
    let writes = times(&sent, 1, Operation::Put);
    let within =
        |from: Nanos, until: Nanos| writes.iter().filter(|at| (from * MS..until * MS).contains(*at)).count();
    assert!(within(0, 300) > 40 && within(2500, 3000) > 70);
    assert!((3..25).contains(&within(1000, 2000)));
}

#[test]
fn a_follower_is_asked_seldom_until_the_leader_falls_silent() {
    let sent = attempts(&[group(At::EachNode, Operation::Put, Keys::Fresh)], |node, now| match node {
        0 if now >= 2 * SECOND => Node::Hangs,
        1 if now >= 2300 * MS => Node::Serves,
        _ => led_by(0, node),
    });
    let asked = times(&sent, 1, Operation::Put);
    assert!(asked.iter().filter(|at| **at < 2 * SECOND).count() < 16);
    assert!(asked.iter().any(|at| (2300 * MS..2330 * MS).contains(at)));
    assert!(sent.iter().all(|(_, one)| one.retries == 0));
}

#[test]
fn without_retries_each_attempt_has_its_own_key_and_the_leader_is_still_found() {
    for retries in [Some(0), None] {
        let writers = Group { retries, ..group(At::Leader, Operation::Put, Keys::Fresh) };
        let sent = attempts(&[writers], |node, _| led_by(2, node));
        let keys: BTreeSet<u64> = sent.iter().map(|(_, one)| one.key).collect();
        assert_eq!(sent.len() - keys.len(), usize::from(retries.is_none()));
        assert_eq!(keys.first(), Some(&2), "they follow the shared keys");
        assert_eq!(times(&sent, 2, Operation::Put).len(), sent.len() - 1);
    }
}

#[test]
fn reads_of_fresh_keys_ask_mostly_for_recent_writes_and_sometimes_for_earlier_ones() {
    let groups = [Operation::Get, Operation::Put].map(|one| group(At::Any, one, Keys::Fresh));
    let (sent, mut newest) = (attempts(&groups, |_, _| Node::Serves), 0);
    let mut ages = Vec::new();
    for (_, one) in &sent {
        match one.operation {
            Operation::Put => newest = one.key,
            _ => ages.push(newest - one.key),
        }
    }
    let earlier = ages.iter().filter(|age| **age > RECENT_KEYS_MAX as u64).count();
    assert!((ages.len() / 6..ages.len() / 3).contains(&earlier), "{earlier} of {}", ages.len());
    assert!(ages.iter().any(|age| *age > newest / 2));
    assert!((0..3).all(|node| times(&sent, node, Operation::Get).len() > 150));
}

#[test]
fn groups_follow_nodes_that_join_and_leave() {
    let workload = Workload::new(WorkloadConfig::default(), 1).unwrap();
    let groups = [At::EachNode, At::Leader, At::Any].map(|at| group(at, Operation::Put, Keys::Fresh));
    let mut groups = Groups::new(&groups, &workload, 2, 1, 0);
    groups.add_node(2, 0);
    groups.remove_node(0);
    let started = (1..100).filter_map(|step| groups.start(&workload, step * SECOND));
    let nodes: BTreeSet<usize> = started.map(|(one, _)| one.node).collect();
    assert_eq!(nodes, BTreeSet::from([1, 2]));
}

#[test]
fn redirects_that_may_not_be_followed_do_not_slow_a_pool_at_any_node() {
    let workload = Workload::new(WorkloadConfig::default(), 1).unwrap();
    let starts = |serving: usize| {
        let mut groups = Groups::new(&[group(At::Any, Operation::Get, Keys::Shared(2))], &workload, 3, 1, 0);
        let mut count = 0;
        for now in (0..3 * SECOND).step_by(MS as usize / 4) {
            while let Some((mut started, call)) = groups.start(&workload, now) {
                count += 1;
                if started.node < serving {
                    groups.answered(started, call, Answer::Read { value: None, index: 0 }, now);
                } else {
                    started.forbid_retries();
                    assert_eq!(
                        groups.failed(&mut started, Disposition::Redirect, Some(0), now),
                        Next::Refused
                    );
                }
            }
        }
        count
    };
    assert_eq!(starts(1), starts(3));
}
