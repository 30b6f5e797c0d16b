//! The decision on simulated trials, and what a gate makes of it.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::Operation::{Get, Put};
use reports::document::Place;
use scenario::Scenario;

use super::*;

const FIGURES: [Figure; 5] =
    [Figure::Cpu, Figure::Median(Get), Figure::Median(Put), Figure::Minimum(Get), Figure::Minimum(Put)];
/// The standard deviation of the logarithm of each figure, from trial to trial on a busy machine.
const NOISE: [f64; 5] = [0.05, 0.28, 0.28, 0.14, 0.14];
const SAME: [f64; 5] = [1.0; 5];
const TRIES: u64 = 200;

/// Nearly normal, with a rare outlier.
fn noise(rng: &mut ChaCha8Rng) -> f64 {
    let normal = (0..12).map(|_| rng.random::<f64>()).sum::<f64>() - 6.0;
    if rng.random_bool(0.02) { 3.0 * normal } else { normal }
}

/// The trials of a gate whose new build has these ratios, on a machine that gets slower all the time.
fn simulate(seed: u64, ratios: [f64; 5], noisiness: f64, pairs_max: usize) -> Speed {
    let (mut rng, mut machine, mut pairs) = (ChaCha8Rng::seed_from_u64(seed), 1e6_f64, Vec::<Pair>::new());
    let mut trial = |ratios: [f64; 5]| {
        machine *= 1.02;
        let mut value = |at: usize| machine * ratios[at] * (noisiness * NOISE[at] * noise(&mut rng)).exp();
        Figures::from_iter((0..FIGURES.len()).map(|at| (FIGURES[at], Some(value(at)))))
    };
    while pairs.len() < pairs_max && Speed::of(&pairs).answer() == Answer::Undecided {
        pairs.push(if pairs.len().is_multiple_of(2) {
            [Ok(trial(SAME)), Ok(trial(ratios))]
        } else {
            let new = trial(ratios);
            [Ok(trial(SAME)), Ok(new)]
        });
    }
    Speed::of(&pairs)
}

fn share(answer: Answer, ratios: [f64; 5], noisiness: f64, pairs_max: usize) -> f64 {
    let tries = (0..TRIES).filter(|seed| simulate(*seed, ratios, noisiness, pairs_max).answer() == answer);
    tries.count() as f64 / TRIES as f64
}

#[test]
fn twelve_pairs_pass_the_same_build_and_fail_a_worse_one() {
    assert!(share(Answer::Pass, SAME, 1.0, 12) >= 0.95);
    assert!(share(Answer::Worse, [1.2, 1.0, 1.0, 1.0, 1.0], 1.0, 12) >= 0.9);
    // A wait of 2 ms, where most writes wait longer than that for a processor.
    assert!(share(Answer::Worse, [1.0, 1.0, 1.3, 1.0, 1.8], 1.0, 12) >= 0.9);
    assert!(share(Answer::Worse, [1.0, 3.0, 1.0, 1.0, 1.0], 1.0, 12) >= 0.9);
}

#[test]
fn neither_noise_nor_looking_after_each_pair_makes_a_wrong_answer_likely() {
    assert!(share(Answer::Worse, SAME, 6.0, 30) <= 0.05);
    assert!(share(Answer::Pass, [1.2, 1.0, 1.0, 1.0, 1.0], 3.0, 30) <= 0.05);
}

#[test]
fn a_quiet_machine_needs_four_pairs() {
    let speed = simulate(1, SAME, 0.0, 100);
    assert_eq!((speed.answer(), speed.pairs), (Answer::Pass, 4));
}

#[test]
fn what_was_not_measured_does_not_pass() {
    let trial = |cpu| Ok(Figures::from([(Figure::Cpu, cpu), (Figure::Median(Put), Some(1e6))]));
    let answer = |pairs: Vec<Pair>| Speed::of(&pairs).answer();
    let (sound, failed): (Pair, Pair) =
        ([trial(Some(1.0)), trial(Some(1.0))], [trial(Some(1.0)), Err("timeouts".to_owned())]);
    assert_eq!(answer(Vec::new()), Answer::Undecided);
    assert_eq!(answer(vec![[trial(None), trial(Some(0.0))]; 9]), Answer::Undecided);
    assert_eq!(answer(vec![sound.clone(); 9]), Answer::Pass);
    assert_eq!(answer([vec![sound; 9], vec![failed.clone(); 2]].concat()), Answer::Undecided);
    assert_eq!(answer(vec![failed; 5]), Answer::Worse);
}

#[test]
fn a_base_that_queues_or_fails_does_not_keep_up() {
    let trial = |median| Ok(Figures::from([(Figure::Cpu, Some(9e7)), (Figure::Median(Put), Some(median))]));
    assert_eq!(
        [trial(9e6), trial(3e8), Err("timeouts".to_owned())].each_ref().map(keeps_up),
        [true, false, false]
    );
}

fn results(outcome: Outcome, speed: Speed) -> Results {
    Results {
        directory: PathBuf::new(),
        command: vec!["chaos".to_owned(), "gate".to_owned()],
        seed: 1,
        builds: SIDES.map(str::to_owned),
        scenarios: vec![ScenarioRun::new(SCENARIO, PathBuf::new(), outcome, "its reason", Vec::new())],
        load: LOAD.map(str::to_owned).to_vec(),
        speed,
        stopped: None,
    }
}

#[test]
fn the_most_severe_part_is_the_ending() {
    let (same, slower) = (simulate(1, SAME, 0.0, 9), simulate(1, [1.5, 1.0, 1.0, 1.0, 1.0], 0.0, 9));
    for (outcome, speed, code, says) in [
        (Outcome::Pass, same.clone(), 0, "pass: the new build has passed 1 scenario"),
        (
            Outcome::Pass,
            simulate(1, SAME, 0.0, 2),
            4,
            "undecided: the CPU time per operation is 1.00 times that of the base (undecided after 2 pairs)",
        ),
        (Outcome::Inconclusive, same, 4, "inconclusive: kill-and-power-loss: its reason"),
        (Outcome::Inconclusive, slower, 1, "worse: the CPU time per operation is 1.5"),
        (Outcome::Liveness, Speed::of(&[]), 3, "liveness violation: kill-and-power-loss: its reason"),
    ] {
        let results = results(outcome, speed);
        let (ending, document) = (results.ending(), results.document(Place::Nowhere));
        assert!(ending.exit_code == Some(code) && ending.to_string().starts_with(says), "{ending:?}");
        assert!(document.markdown().contains("CPU time per operation"));
        assert_eq!(document.junit().unwrap().contains("<failure"), [1, 3].contains(&code));
    }
    let stopped = Some((Outcome::Interrupted, "stopped".to_owned()));
    assert_eq!(Results { stopped, ..results(Outcome::Pass, Speed::of(&[])) }.ending().exit_code, Some(130));
}

#[test]
fn the_default_scenario_cuts_the_power() {
    for has_leader in [false, true] {
        let text = default_scenario(has_leader);
        assert!(Scenario::unchecked(&text).is_ok() && text.contains("power-loss: { target: all"));
    }
}

#[test]
fn the_options_of_the_load_are_recorded_without_secrets() {
    let options = [
        "--rate=200",
        "--node-arg=--password=hunter2",
        "--with=token=hunter2",
        "--node-arg",
        "--token",
        "--warmup=1s",
        "--node-arg=hunter2",
    ];
    let shown = masked(options.map(str::to_owned).to_vec()).join(" ");
    assert!(shown.starts_with("--rate=200 ") && !shown.contains("hunter2"), "{shown}");
}
