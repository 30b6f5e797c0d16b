//! What the charts of a timeline draw.

use record::*;
use reports::detail::Detail;

use crate::common::*;

fn passed_run() -> Run {
    Run::read(&fixture("chaos-pass")).unwrap()
}

/// The markup of a chart, if the page has it.
fn figure(run: &Run, id: &str) -> Option<String> {
    let page = reports::render(run, &Detail::default());
    let (_, rest) = page.split_once(&format!("<figure id=\"{id}\""))?;
    Some(rest.split_once("</figure>")?.0.to_owned())
}

#[test]
fn cpu_and_memory_have_a_gap_while_a_node_is_down() {
    let mut run = passed_run();
    assert_eq!((figure(&run, "processors"), figure(&run, "memory")), (None, None));
    let samples = (0..5).map(|second: u64| {
        let process = ProcessSample {
            cpu_user: second * second * SECOND / 10,
            rss_bytes: (20 - second) << 20,
            ..ProcessSample::default()
        };
        let processes = vec![(second != 2).then_some(process)];
        ResourceSample { time: second * SECOND, processes, ..ResourceSample::default() }
    });
    let processes = vec![ProcessUse { name: "n1".into(), ..ProcessUse::default() }];
    run.resources = Some(Resources { processes, samples: samples.collect(), ..Resources::default() });
    for (id, summary) in [
        ("processors", "Maximum 0.70 cores: n1, around 4.000 s."),
        ("memory", "Maximum 19.0 MiB: n1, around 1.000 s."),
    ] {
        let chart = figure(&run, id).unwrap();
        assert!(chart.contains(summary), "{chart}");
        let line = chart.split_once("<path ").unwrap().1.split_once('>').unwrap().0;
        assert_eq!(line.matches('M').count(), 2, "{line}");
    }
}

#[test]
fn stages_are_marked_in_every_chart_and_named_in_one() {
    let mut run = passed_run();
    assert!(!figure(&run, "throughput").unwrap().contains("stage-start"));
    let stage = |name: &str, start, end| LoadPhase { name: name.into(), start, end };
    run.load.as_mut().unwrap().phases =
        vec![stage("low", 0, 4 * SECOND), stage("high", 4 * SECOND, 8 * SECOND)];
    for (id, is_named) in [("throughput", true), ("latency", false)] {
        let chart = figure(&run, id).unwrap();
        assert_eq!((chart.matches("stage-start").count(), chart.contains(">high</text>")), (1, is_named));
    }
}
