//! A proof ends with the first operation that shows its anomaly, and says where a wrong value comes from.

use analysis::history::shown_at;

use super::*;

fn judged(story: &Story) -> Judged {
    story.judge("target: etcd", &Demands::default())
}

#[test]
fn a_loss_is_proved_by_the_first_read_that_misses_the_write() {
    let story = Story::default().write(19_600, "a").read(19_700, "n1", Some("a"));
    let Judged { checks, anomalies, .. } =
        judged(&story.read(20_100, "n3", None).read(50_000, "n1", None).in_the_end(None));
    let proof = anomalies[0].witness.as_ref().unwrap();
    let starts = proof.operations.iter().map(|(invoke, _)| invoke.time / MILLISECOND);
    assert_eq!(Vec::from_iter(starts), [19_600, 20_100, FINAL_READS]);
    let proof_of =
        |name: CheckName| checks.iter().find(|check| check.name == name).unwrap().witness.as_ref().unwrap();
    assert_eq!(proof_of(CheckName::LostWrites), proof);
    assert_eq!(shown_at(proof_of(CheckName::Linearizable)), 20_101 * MILLISECOND);
}

#[test]
fn a_value_of_another_key_or_run_is_called_that() {
    let (value, name) = engine::workload::Workload::new(Default::default(), 1).unwrap().value(171, "k101");
    for (text, expected) in [
        (value.as_str(), "returned v171, which belongs to another key, k101"),
        ("v9", "a value of another run"),
        ("a:k:00", "a damaged copy of a"),
        ("very busy", "no write can have stored"),
    ] {
        let mut story = Story::default().write(100, &name);
        story.events.iter_mut().for_each(|event| event.key = "k101".into());
        let found = judged(&story.write(200, "a").read(300, "n1", Some(text)).in_the_end(Some("a")));
        let proof = found.anomalies[0].witness.as_ref().unwrap();
        assert_eq!(proof.operations[0].0.key == "k101", text == value);
        assert_ne!(proof.key, "k101");
        let sentence = &proof.sentence;
        assert!(sentence.contains(expected) && found.checks[0].detail.contains(expected), "{sentence}");
    }
}

#[test]
fn neither_a_stale_read_nor_an_overwritten_write_is_taken_for_the_loss() {
    let story = Story::default().write(1_000, "a").write(2_000, "b").read(3_000, "n2", Some("a")).read(
        50_000,
        "n1",
        Some("b"),
    );
    let found = judged(&story.in_the_end(None));
    let proof = found.anomalies[0].witness.as_ref().unwrap();
    let starts = proof.operations.iter().map(|(invoke, _)| invoke.time / MILLISECOND);
    assert_eq!(Vec::from_iter(starts), [2_000, FINAL_READS]);
}
