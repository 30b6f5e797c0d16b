//! A number or a mark is what its caption says.

use record::*;
use reports::detail::Detail;

use crate::common::*;

fn passed_run() -> Run {
    Run::read(&fixture("chaos-pass")).unwrap()
}

fn page(run: &Run) -> String {
    reports::render(run, &Detail::default())
}

/// A run with one kill for each of these write gaps, in seconds. The first write ends each.
fn with_write_gaps(gaps: &[u64]) -> Run {
    let mut run = passed_run();
    let kills = gaps.iter().zip(1..).map(|(gap, at)| {
        let mut kill = fault("kill", at * SECOND, Some((at + 1) * SECOND));
        kill.recovery.longest_write_gap = Some(gap * SECOND);
        kill.recovery.first_write = Some(gap * SECOND);
        kill
    });
    run.timeline.as_mut().unwrap().faults = kills.collect();
    run
}

#[test]
fn a_node_that_answers_again_has_restarted_only_as_another_process() {
    for (incarnation, restarts) in [("aa", 0), ("bb", 1)] {
        let mut run = passed_run();
        let again = |time| NodeSample {
            incarnation: Some(incarnation.into()),
            ..sample(time, "n1", Role::Follower, 1)
        };
        run.timeline.as_mut().unwrap().samples = vec![
            sample(0, "n1", Role::Follower, 1),
            NodeSample::bare("n1", SECOND, Role::Unreachable),
            again(2 * SECOND),
            again(3 * SECOND),
        ];
        assert_eq!(page(&run).matches("class=\"restart").count(), restarts, "{incarnation}");
    }
}

#[test]
fn a_comparison_takes_the_longest_write_gap_of_a_run() {
    let gap = statistic::STATISTICS.iter().find(|one| one.name == "write_gap");
    assert_eq!(gap.unwrap().of(&with_write_gaps(&[1, 30, 1])), Some(30e9));
}

#[test]
fn the_median_of_an_even_number_of_faults_lies_between_the_middle_two() {
    let page = page(&with_write_gaps(&[1, 1, 1, 9, 9, 9]));
    let (_, table) = page.split_once("Recovery by kind of fault").unwrap();
    let (table, _) = table.split_once("</table>").unwrap();
    assert!(table.contains(">5.00 s<"), "{table}");
}

#[test]
fn a_fault_within_the_outage_of_another_has_no_recovery_of_its_own() {
    let run = with_write_gaps(&[1, 2, 3, 9]);
    let costs = [false, false, false, true]
        .map(|is_within_outage| record::cost::FaultCost { is_within_outage, ..Default::default() });
    let judged = reports::with_costs(reports::JudgedRun::new(&run, Vec::new()), costs.into());
    let text = judged.document().text(reports::document::Depth::Page, reports::ColorMode::Never);
    let (_, table) = text.split_once("Recovery by kind of fault").unwrap();
    assert!(table.contains("3 of 3"), "{table}");
}

#[test]
fn the_lowest_throughput_is_one_under_load() {
    for is_under_load in [true, false] {
        let mut run = Run::read(&fixture("load")).unwrap();
        let load = run.load.as_mut().unwrap();
        let last = load.intervals.last_mut().unwrap();
        last.counts.ok = 0;
        load.phases = vec![LoadPhase {
            name: "steady".into(),
            start: 0,
            end: if is_under_load { last.end - (last.end - last.start) / 4 } else { last.start },
        }];
        assert_eq!(page(&run).contains(&format!("Lowest: {}", ::record::format::rate(0.0))), is_under_load);
    }
}

#[test]
fn the_availability_chart_says_if_it_leaves_gaps_out() {
    for (gaps, says_so) in [(1000, false), (1001, true)] {
        let mut run = ten_minutes();
        run.load.as_mut().unwrap().write_gaps = (0..gaps).map(|n| (n * SECOND / 2, SECOND / 5)).collect();
        assert_eq!(page(&run).contains("Only the 1,000 longest are drawn"), says_so);
    }
}
