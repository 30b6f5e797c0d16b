//! Applies the rules to the result of a run.

use record::{LoadVerdict, LoopKind, Resources};

use super::{Evidence, background_load, busy_client_program, judge, parts};
use crate::run_data::RunData;

/// Sets the verdict of a completed run. Nothing else sets or changes a verdict, except [`check_generator`] before.
pub fn set_verdict(mut data: RunData) -> RunData {
    let verdict = match (&data.resources, &data.load.verdict) {
        // Samples include servers on other machines, which have no CPU time here. `check_generator` left them out.
        (Some(resources), LoadVerdict::GeneratorBound(known))
            if !background_load::servers_are_sampled(resources) =>
        {
            LoadVerdict::GeneratorBound(known.clone())
        }
        (Some(resources), _) => {
            background_load::with_background_load(judge_with_cpu(&data, resources), resources)
        }
        (None, LoadVerdict::GeneratorBound(known)) => LoadVerdict::GeneratorBound(known.clone()),
        (None, _) => judge(&Evidence::of(&data)),
    };
    data.load.verdict = parts::worst(verdict, &data.diagnostics.parts, data.load.counts.ok);
    data
}

/// Sets the verdict if the generator was the limit, by its CPU time from the start of the load to the end. [`set_verdict`] keeps that
/// verdict, unless all servers were also sampled in between, which is more informative.
pub fn check_generator(mut data: RunData, usage: &Resources) -> RunData {
    let verdict = judge_with_cpu(&data, usage);
    if let LoadVerdict::GeneratorBound(_) = verdict {
        data.load.verdict = verdict;
    }
    data
}

/// Applies the rules, including those about the CPU time that the generator did not get.
fn judge_with_cpu(data: &RunData, resources: &Resources) -> LoadVerdict {
    let (verdict, diagnostics) = (judge(&Evidence::of(data)), &data.diagnostics);
    if let Some(reason) =
        busy_client_program(resources).filter(|_| !matches!(verdict, LoadVerdict::TooThin(_)))
    {
        return LoadVerdict::GeneratorBound(reason);
    }
    if diagnostics.client_cores.is_none() {
        return verdict;
    }
    let has_plan = data.load.kind != LoopKind::Closed && !diagnostics.waits_are_expected;
    background_load::with_cpu_shortage(verdict, resources, has_plan)
}
