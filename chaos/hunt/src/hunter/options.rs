//! What a hunt is asked to do.

use std::collections::BTreeMap;
use std::time::Duration;

use edges::secrets::mask_options;
use record::Shard;
use runner::Engine;
use scenario::{Scenario, Span};

use crate::flags::RunFlags;
use crate::program;
use crate::scheduler::{Jobs, needs_to_be_alone, processors};

/// A short hunt may spend this much on shrinking, since less would hold too few runs.
pub(super) const SHRINKING_ON_PROCESSES: Duration = Duration::from_secs(240);

/// The flags of `chaos hunt`, without those of its directory and its output.
pub struct Options {
    /// Those that each run gets.
    pub flags: RunFlags,
    pub with: Vec<(String, String)>,
    /// `--for`.
    pub time: Span,
    pub seed: Option<u64>,
    pub jobs: Option<Jobs>,
    pub shard: Option<Shard>,
    pub crash_model: tracer::Model,
    pub clock_rate: Option<u32>,
    pub fail_fast: bool,
    pub shrink_for: Option<Span>,
}

impl Options {
    /// The flags that decide the runs and their verdicts, as the record has them. `store` is the name of the store.
    pub(super) fn recorded(&self, store: &str) -> BTreeMap<String, String> {
        // Without `..`, so that a new flag cannot be forgotten.
        let Options {
            flags,
            with,
            time,
            seed,
            shard,
            crash_model,
            clock_rate,
            fail_fast,
            shrink_for,
            jobs: _,
        } = self;
        let RunFlags { engine, strict, evidence, on, node_arguments, .. } = flags;
        let text = |value: Option<String>| value.unwrap_or_default();
        let switch = |is_set: &bool| text(is_set.then(|| "true".to_owned()));
        let words = |words: Vec<String>| record::format::command(&mask_options(&words));
        // The last value of a setting counts, and their order does not.
        let settings = BTreeMap::from_iter(with.iter().cloned()).into_iter();
        let flags = [
            ("--target", store.to_owned()),
            ("--with", words(settings.map(|(name, value)| format!("{name}={value}")).collect())),
            ("--for", time.to_string()),
            ("--engine", engine.to_string()),
            ("--seed", text(seed.map(|seed| seed.to_string()))),
            ("--shard", text(shard.map(|shard| shard.to_string()))),
            ("--crash-model", crash_model.to_string()),
            ("--clock-rate", text(clock_rate.map(|rate| rate.to_string()))),
            ("--strict", switch(strict)),
            ("--evidence", evidence.unwrap_or_default().to_string()),
            ("--fail-fast", switch(fail_fast)),
            ("--shrink-for", text(shrink_for.map(|time| time.to_string()))),
            ("--on", text(on.as_ref().map(|file| file.display().to_string()))),
            ("--node-arg", words(node_arguments.clone())),
        ];
        flags.map(|(flag, value)| (flag.to_owned(), value)).into()
    }

    /// The time for shrinking all finds.
    pub(super) fn time_for_shrinking(&self, is_external: bool) -> Duration {
        let usual = match self.flags.engine {
            _ if is_external => Duration::ZERO,
            Engine::Process => (self.time.0 / 3).max(SHRINKING_ON_PROCESSES),
            Engine::Sim => self.time.0 / 3,
        };
        self.shrink_for.map_or(usual, |time| time.0)
    }

    pub(super) fn jobs(&self, scenario: &Scenario) -> Jobs {
        match (self.flags.engine, self.jobs) {
            (_, Some(fixed @ Jobs::Fixed(_))) => fixed,
            (Engine::Sim, _) => Jobs::Fixed(processors()),
            _ if self.flags.on.is_some() || needs_to_be_alone(scenario, self.jobs) => Jobs::ONE,
            _ => Jobs::Auto,
        }
    }

    /// The rate of the fast clocks, if runs have such. Returns an error message if the user asks for them in vain.
    pub(super) fn clock_rate(&self, scenario: &Scenario) -> Result<Option<u32>, String> {
        let store = &scenario.cluster.target;
        let in_file = store.file().and_then(|file| Some(file.episodes.clock_rate?.value));
        match self.clock_rate.or(in_file).filter(|rate| *rate > 1 && self.flags.on.is_none()) {
            Some(rate) if scenario.may_have_fast_clock(&program::executable()) => Ok(Some(rate)),
            Some(_) if self.clock_rate.is_some() => Err(format!(
                "error: --clock-rate needs the tracer, which cannot change the clocks of {} here; leave it out",
                store.value
            )),
            _ => Ok(None),
        }
    }
}
