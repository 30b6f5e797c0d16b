//! `chaos run --count-only`.

use std::collections::BTreeMap;
use std::error::Error;

use edges::streams::print_coloured;
use hunt::flags::RunFlags;
use hunt::scheduler::Jobs;
use hunt::seeds::{Sweep, Tally, Threads};
use hunt::selection::SelectedScenario;
use record::{Ending, Outcome, REPORT_FILE, format};
use reports::ExplainCommand;
use reports::document::{Depth, Document, Fact, Finding, Headline};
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
        let least = if threads.is_interrupted() { Outcome::Interrupted } else { Outcome::Pass };
        let outcome = tally.outcome(selected.scenario.has_random_faults()).max(least);
        // Printed first, in case recording fails.
        if arguments.json {
            print_stdout(format!("{}\n", to_json(selected, &tally)));
        } else {
            print_coloured(
                document(flags, selected, &tally, outcome).text(Depth::Full, arguments.show.color),
            );
        }
        if let Some((seed, folder)) =
            one.record_failure(&tally, arguments.out.as_deref(), threads.interruptible)?
        {
            print_stderr(&format!("recorded seed {seed}: {}/{REPORT_FILE}", folder.display()));
        }
        worst = worst.max(outcome);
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

fn document(flags: &RunFlags, selected: &SelectedScenario, tally: &Tally, outcome: Outcome) -> Document {
    let headline =
        |outcome: Outcome, reason: &str| Headline::from(&Ending::of_outcome(outcome, false, reason));
    let counted =
        tally.outcomes.iter().map(|(one, count)| format!("{} {}", format::grouped(*count), one.name()));
    let (label, seeds, counted) =
        (&selected.label, format::plural(tally.seeds, "seed"), Vec::from_iter(counted).join(", "));
    let generator = selected.scenario.generator_version().map(|version| format!(", generator {version}"));
    let reason =
        format!("{label}: {seeds} from {}{}: {counted}", tally.first_seed, generator.unwrap_or_default());
    let mut document = Document::new(label, headline(outcome, &reason));
    document.store = Some(format!("{}, simulated", selected.scenario.cluster.target.value));
    let (simulated, took) = (tally.simulated.as_secs_f64(), tally.took.as_secs_f64());
    let (operations, speed) = (format::plural(tally.acknowledged, "operation"), simulated / took);
    let load = format!(
        "{operations} acknowledged in {simulated:.0} s of simulated time, in {took:.1} s of real time: {speed:.0} times as fast"
    );
    document.evidence = vec![Fact::new("load", load), Fact::new("reached", tally.coverage.to_string())];
    for (outcome, found) in tally.found.iter().rev() {
        document.findings.extend(found.iter().map(|(seed, reason)| Finding {
            headline: headline(*outcome, reason),
            facts: vec![Fact::code("repeat", format::command(&flags.command(&selected.source, *seed)))],
            is_folded: false,
        }));
        document
            .next
            .extend(ExplainCommand::new(*outcome, false, []).map(|command| Fact::code("help", command)));
    }
    document
}
