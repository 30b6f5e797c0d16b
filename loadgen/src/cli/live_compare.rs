//! `loadgen compare --target A --target B`: alternating trials of both targets.
//!
//! Every trial of a target without endpoints starts a fresh cluster, so no trial sees the effects of another. Trial n
//! of both sides has the same seed, and therefore the same operations at the same times. Nothing is written to disk
//! before the trials begin.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use clap::{CommandFactory, FromArgMatches};
use record::{DEFAULT_RUNS_ROOT, default_run_path, drawn_seed, unix_time_ms};
use reports::SideBySide;
use reports::compare::Trial;
use serde_json::Value;

use super::CommandError;
use super::args::{Cli, Command, OutputArgs, RunArgs};
use super::compare_gates::Gates;
use super::interrupt::Interrupts;
use super::option_files::with_default_load;
use super::probing::block_on;
use super::recording::configuration;
use super::run_command::{config, measure};
use super::tally::Tally;
use crate::compare::{Side, SideName, interleave};
use crate::screen::{ColorMode, ScreenMode};

/// The recorded runs of both sides.
pub(super) type Folders = (Vec<PathBuf>, Vec<PathBuf>);

/// Two targets and the settings of their trials.
pub(super) struct Sides {
    base: LiveSide,
    new: LiveSide,
}

impl Sides {
    /// `options` are options of `loadgen run`, for the trials of both targets. `new_node_arguments` apply only to nodes of the second
    /// target.
    pub(super) fn of(
        targets: &[String],
        new_node_arguments: &[String],
        options: &[String],
    ) -> Result<Sides, CommandError> {
        let [base, new] = targets else {
            return Err(CommandError::usage("name two targets or more: --target raft:// --target etcd://"));
        };
        let options = &with_default_load(options, &super::compare_command::DEFAULT_TRIAL);
        let seed = drawn_seed();
        let extra = new_node_arguments.iter().map(|argument| format!("--node-arg={argument}"));
        let new_options: Vec<String> = extra.chain(options.iter().cloned()).collect();
        Ok(Sides {
            base: LiveSide::new("base", base, options, seed)?,
            new: LiveSide::new("new", new, &new_options, seed)?,
        })
    }

    /// The gates among the options of the trials.
    pub(super) fn gates(&self) -> Gates {
        let OutputArgs { strict, fail_on, .. } = &self.new.args.output;
        Gates { strict: *strict, fail_on: fail_on.clone() }
    }

    /// Whether the trials print their intervals.
    pub(super) fn streams(&self) -> bool {
        self.new.args.output.stream
    }

    /// The configurations for both manifests, as far as they are known before the trials.
    pub(super) fn configurations(&self) -> [&Value; 2] {
        [&self.base.configuration, &self.new.configuration]
    }
}

/// Runs `trials` alternating trials of each target.
pub(super) fn trials(sides: Sides, trials: usize) -> Result<Folders, CommandError> {
    let Sides { mut base, mut new } = sides;
    base.root = default_run_path(Path::new(DEFAULT_RUNS_ROOT), "compare", unix_time_ms())?;
    new.root.clone_from(&base.root);
    block_on(async {
        let interrupts = Rc::new(Interrupts::listen()?);
        base.interrupts = Some(Rc::clone(&interrupts));
        new.interrupts = Some(interrupts);
        let watch = |side, number| {
            let name = match side {
                SideName::Base => "base",
                SideName::New => "new",
            };
            edges::say!("trial {} of {trials}, {name}", number + 1);
        };
        interleave(&mut base, &mut new, trials, watch).await
    })?;
    Ok((base.folders, new.folders))
}

/// Runs `trials` trials of each target. Each round begins with the next target, so that a drift of the machine favours none.
pub(super) fn columns(
    targets: &[String],
    options: &[String],
    trials: usize,
) -> Result<SideBySide, CommandError> {
    let options = with_default_load(options, &super::compare_command::DEFAULT_TRIAL);
    let seed = drawn_seed();
    let sides = targets.iter().map(|target| LiveSide::new("trial", target, &options, seed));
    let mut sides = sides.collect::<Result<Vec<_>, _>>()?;
    let gates = &sides[0].args.output;
    if gates.strict || gates.stream || !gates.fail_on.is_empty() || !gates.threshold.is_empty() {
        return Err(CommandError::usage(
            "columns side by side have no gate and no stream: leave out --threshold, --strict, --fail-on and --stream",
        ));
    }
    let root = default_run_path(Path::new(DEFAULT_RUNS_ROOT), "compare", unix_time_ms())?;
    block_on(async {
        let interrupts = Rc::new(Interrupts::listen()?);
        for (number, side) in sides.iter_mut().enumerate() {
            (side.root, side.interrupts) =
                (root.join((number + 1).to_string()), Some(Rc::clone(&interrupts)));
        }
        for trial in 0..trials {
            for turn in 0..targets.len() {
                let number = (trial + turn) % targets.len();
                edges::say!("trial {} of {trials}, target {}", trial + 1, number + 1);
                sides[number].trial(trial).await?;
            }
        }
        Ok(())
    })?;
    Ok(SideBySide::read(&Vec::from_iter(sides.into_iter().map(|side| side.root)))?)
}

/// The settings of one side and the records of its trials.
struct LiveSide {
    name: &'static str,
    args: RunArgs,
    configuration: Value,
    /// Parent directory of the trials; empty until they begin.
    root: PathBuf,
    folders: Vec<PathBuf>,
    seed: u64,
    /// Shared by both sides; set when the trials begin.
    interrupts: Option<Rc<Interrupts>>,
}

impl LiveSide {
    fn new(
        name: &'static str,
        target: &str,
        options: &[String],
        seed: u64,
    ) -> Result<LiveSide, CommandError> {
        let command = ["loadgen", "run", "--target", target].map(str::to_owned);
        let matches = stores::arguments::matches(&mut Cli::command(), &[&command[..], options].concat());
        let cli = matches.and_then(|matches| Cli::from_arg_matches(&matches)).map_err(|error| {
            CommandError::usage(format!("invalid options of `loadgen run` after `--`: {error}"))
        })?;
        let Command::Run(mut args) = cli.command else {
            return Err(CommandError::usage("only options of `loadgen run` may follow `--`"));
        };
        refuse_options(&args)?;
        args.output.no_report = true;
        args.output.no_history = true;
        args.output.quiet = true;
        let target = args.target.endpoints().map_err(CommandError::usage)?;
        args.target.client_options(&target, args.load.timeout).map_err(CommandError::usage)?;
        let (target, config) = (target.to_string(), config(&args, 0)?);
        // Whether all nodes answer is only known later, from the records of the trials.
        let configuration = configuration(&args.target, &target, &config, false, None);
        Ok(LiveSide {
            name,
            configuration,
            seed: args.load.seed.unwrap_or(seed),
            args: *args,
            root: PathBuf::new(),
            folders: Vec::new(),
            interrupts: None,
        })
    }
}

/// Refuses the options of `loadgen run` that can have no effect on a trial.
fn refuse_options(args: &RunArgs) -> Result<(), CommandError> {
    // Without `..`, so that a new option cannot be forgotten.
    let OutputArgs {
        name,
        out,
        verbose,
        json,
        screen,
        color,
        threshold: _,
        strict: _,
        fail_on: _,
        no_history: _,
        no_report: _,
        stream: _,
        prometheus: _,
        sampling: _,
        no_sampling: _,
        quiet: _,
    } = &args.output;
    let refusals = [
        (out.is_some(), "each trial has its own directory: leave out --out"),
        (name != "load", "each trial has its own name: leave out --name"),
        (*json, "a trial prints no summary: put --json before the `--`"),
        (*verbose, "a trial prints no summary: leave out --verbose, and use `loadgen show` on its folder"),
        (*color == ColorMode::Always, "a trial prints no summary: leave out --color"),
        (
            ![ScreenMode::Auto, ScreenMode::Off].contains(screen),
            "a trial shows no progress: leave out --screen",
        ),
        (args.load.until_stopped, "a trial has to end by itself: use --duration instead of --until-stopped"),
    ];
    let refusal = refusals.into_iter().find(|(is_given, _)| *is_given);
    refusal.map_or(Ok(()), |(_, why)| Err(CommandError::usage(why)))
}

impl Side for LiveSide {
    type Error = CommandError;

    async fn trial(&mut self, number: usize) -> Result<Trial, CommandError> {
        let interrupts = match &self.interrupts {
            Some(interrupts) => Rc::clone(interrupts),
            None => Rc::new(Interrupts::listen()?),
        };
        if interrupts.received() {
            return Err(interrupted(&self.root));
        }
        let folder = self.root.join(format!("{:02}-{}", number + 1, self.name));
        self.args.output.out = Some(folder.clone());
        self.args.output.name = format!("{}-{}", self.name, number + 1);
        self.args.load.seed = Some(self.seed.wrapping_add(number as u64));
        let now_ms = unix_time_ms();
        let config = config(&self.args, now_ms)?;
        let measured = measure(&self.args, config, now_ms, interrupts.stop()).await?;
        measured.write_errors.result(measured.folder.path())?;
        if measured.has_left_keys {
            return Err(CommandError::environment("a trial has left keys, which would burden the next ones"));
        }
        if let Some(why) = &measured.data.aborted {
            let text = format!("the trial {} was aborted: {why}", folder.display());
            return Err(CommandError::new(super::ABORTED, text));
        }
        if measured.data.stopped {
            return Err(interrupted(&self.root));
        }
        let tally = Tally::of(&measured.data.load);
        if let Some(failure) = tally.failure(&format!("the trial {}", folder.display())) {
            return Err(CommandError::new(super::INVALID, failure));
        }
        for line in tally.errors.lines() {
            edges::say!("  {line}");
        }
        let run = measured.data.record(&measured.folder);
        self.folders.push(folder);
        Trial::of(&self.args.output.name, &run).map_err(CommandError::environment)
    }
}

fn interrupted(trials: &Path) -> CommandError {
    let trials = trials.display();
    let text = format!("interrupted before the comparison; completed trials are recorded in {trials}");
    CommandError::new(super::INTERRUPTED, text)
}
