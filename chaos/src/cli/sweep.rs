//! `chaos run --count-only`.

use std::collections::BTreeMap;
use std::error::Error;

use hunt::flags::RunFlags;
use hunt::scheduler::Jobs;
use hunt::seeds::{Sweep, Tally, Threads};
use hunt::selection::SelectedScenario;
use record::{Outcome, REPORT_FILE};
use serde_json::json;

use super::meter::meter;
use super::run::RunArgs;
use super::{print_stderr, print_stdout};

/// Runs the given number of seeds of each scenario.
pub(super) fn run(
    arguments: &RunArgs,
    selected: &[SelectedScenario],
    seeds: u64,
) -> Result<Outcome, Box<dyn Error>> {
    let threads = Threads {
        jobs: arguments.jobs.and_then(Jobs::fixed),
        interruptible: &super::interruptible(super::WINDING_UP)?,
        meter: |label, count| meter(label, count, "seed"),
    };
    let (flags, mut worst) = (&arguments.flags(), Outcome::Pass);
    for selected in selected {
        let one = Sweep { selected, flags, seed: arguments.seed, seeds, fail_fast: arguments.fail_fast };
        let tally = one.run(&threads);
        // Printed first, in case recording fails.
        print_stdout(if arguments.json {
            format!("{}\n", to_json(selected, &tally))
        } else {
            format_tally(flags, selected, &tally)
        });
        if let Some((seed, folder)) =
            one.record_failure(&tally, arguments.out.as_deref(), threads.interruptible)?
        {
            print_stderr(&format!("recorded seed {seed}: {}/{REPORT_FILE}", folder.display()));
        }
        worst = worst.max(tally.outcome(selected.scenario.has_random_faults()));
        if threads.is_interrupted() {
            return Ok(worst.max(Outcome::Interrupted));
        }
        if arguments.fail_fast && worst >= Outcome::Error {
            break;
        }
    }
    Ok(worst)
}

fn to_json(selected: &SelectedScenario, tally: &Tally) -> serde_json::Value {
    json!({
        "schema": 1,
        "kind": "sweep",
        "scenario": selected.label,
        "generator": selected.scenario.generator_version(),
        "first_seed": tally.first_seed,
        "seeds": tally.seeds,
        "outcomes": tally.outcomes,
        "found": tally.found.iter().map(|(outcome, found)| (outcome.name(), found)).collect::<BTreeMap<_, _>>(),
        "reached": tally.coverage,
        "acknowledged": tally.acknowledged,
        "simulated": tally.simulated.as_nanos() as u64,
        "trace": format!("{:016x}", tally.trace),
        "took": tally.took.as_nanos() as u64,
    })
}

fn format_tally(flags: &RunFlags, selected: &SelectedScenario, tally: &Tally) -> String {
    let (first, took) = (tally.first_seed, tally.took);
    let counted = tally
        .outcomes
        .iter()
        .map(|(outcome, count)| format!("{} {}", record::format::grouped(*count), outcome.name()));
    let generator = selected.scenario.generator_version().map(|version| format!(", generator {version}"));
    let generator = generator.unwrap_or_default();
    let mut text = format!(
        "{}: {} from {first}{generator}: {}\n  {} acknowledged in {:.0} s of simulated time, in {:.1} s of real time: {:.0} times \
         as fast\n  reached: {}\n",
        selected.label,
        record::format::plural(tally.seeds, "seed"),
        counted.collect::<Vec<_>>().join(", "),
        record::format::plural(tally.acknowledged, "operation"),
        tally.simulated.as_secs_f64(),
        took.as_secs_f64(),
        tally.simulated.as_secs_f64() / took.as_secs_f64(),
        tally.coverage,
    );
    for (outcome, found) in tally.found.iter().rev() {
        for (seed, reason) in found {
            let command = flags.command(&selected.source, *seed);
            text += &format!("  {}: {reason}\n    {}\n", outcome.name(), record::format::command(&command));
        }
        let help = reports::ExplainCommand::new(*outcome, false, []);
        text.extend(help.map(|command| format!("  help: {command}\n")));
    }
    text
}
