//! Runs the commands of the fault `command`, and waits for their effect.

use std::collections::BTreeMap;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use edges::secrets::{mask_known, mask_line, program_of};
use hosts::process::{Child, ChildError, Exit, Supervised};
use notation::{template, variables};
use rand::seq::IteratorRandom;
use record::nanos::to_nanos;
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::syntax::Span;
use scenario::testbed::command::NodePart;
use scenario::testbed::{
    ClusterError, CommandCall, CommandLog, Healing, Injection, NodePlaceholder, Result, Testbed, Unhealed,
    program_name,
};
use tokio::time::Instant;

use super::{Processes, wait_for_interrupt};

/// Of a longer output, only the end is kept.
const OUTPUT_BYTES_MAX: i64 = 16 << 10;

/// A shorter value of a variable is no secret, and would be found in any output.
const HIDDEN_VALUE_BYTES_MIN: usize = 4;

/// The commands of a run.
#[derive(Default)]
pub(super) struct UserCommands {
    /// The executable that supervises them, and their log.
    owner: Option<(PathBuf, Box<dyn CommandLog>)>,
    /// The faults that may be in force, by their numbers, each with the command that heals it.
    unhealed: BTreeMap<usize, (String, Option<CommandLine>)>,
}

/// The nodes for which the placeholders of a fault stand.
#[derive(Debug, Clone, Copy)]
struct NamedNodes {
    leader: Option<usize>,
    follower: Option<usize>,
}

impl NamedNodes {
    fn of(self, placeholder: NodePlaceholder) -> Option<usize> {
        if placeholder.is_of_leader { self.leader } else { self.follower }
    }
}

impl Processes {
    /// Lets faults run commands, below the supervisor in `executable`.
    pub fn allow_commands(&mut self, executable: PathBuf, log: Box<dyn CommandLog>) {
        self.user_commands.owner = Some((executable, log));
    }

    pub(super) async fn run_and_prove(
        &mut self,
        call: CommandCall<'_>,
        within: Duration,
        injection: &mut Injection<'_>,
    ) -> Result {
        let nodes = self.named_nodes(injection);
        let heal = call.heal.map(|heal| self.fill(heal, nodes)).transpose();
        let (line, heal) = match heal.and_then(|heal| Ok((self.fill(call.run, nodes)?, heal))) {
            Ok(lines) => lines,
            Err(why) => {
                injection.remark = Some("not run".to_owned());
                injection.add_evidence(false, format!("{why}; the command was not run"));
                return Ok(());
            }
        };
        // Only the owner of a running cluster knows how many nodes it can spare.
        if let Some(&node) =
            self.monitor.signs().silent_nodes().first().filter(|_| self.cluster.is_external())
        {
            injection.remark = Some("not run".to_owned());
            injection.add_evidence(
                false,
                format!("{} was still away, so the command was not run", self.name(node)),
            );
            return Ok(());
        }
        let (began, mut interrupt) = (self.now(), self.interrupt.clone());
        let (commands, number) = (&mut self.user_commands, injection.number);
        // Listed first, since this process may be killed at any time.
        commands.unhealed.insert(number, (line.program(), heal));
        if let Err(error) = commands.list_unhealed() {
            commands.unhealed.remove(&number);
            return Err(error);
        }
        let ran = commands.execute(&line, call.timeout, wait_for_interrupt(&mut interrupt)).await?;
        if call.heal.is_none() && matches!(ran.end, End::Exit(_)) {
            commands.forget(number);
        }
        if matches!(ran.end, End::Interrupt) {
            injection.notes(ran.to_string());
            return Ok(());
        }
        let ran = commands.demand_success(&ran)?;
        let deadline = self.now() + to_nanos(within);
        loop {
            let signs = self.monitor.signs().since(began);
            if !signs.is_empty() {
                injection.notes(ran);
                signs.into_iter().for_each(|sign| injection.add_evidence(true, sign));
                return Ok(());
            }
            if self.now() >= deadline || !self.wait_until(self.now() + to_nanos(SAMPLE_INTERVAL)).await {
                let what = "the leader stayed, every node kept answering, and no operation failed";
                let advice = "if its effect comes later, raise `within`, or `--within` of a drill";
                injection
                    .add_evidence(false, format!("{ran}; for {} after that, {what}; {advice}", Span(within)));
                return Ok(());
            }
        }
    }

    /// An interrupt does not end this command, since it is the reason to heal.
    pub(super) async fn run_healing(
        &mut self,
        call: CommandCall<'_>,
        injection: &mut Injection<'_>,
    ) -> Result {
        let commands = &mut self.user_commands;
        injection.healing = match commands.unhealed.get(&injection.number) {
            None => Healing::NotPlanned,
            Some((_, None)) => Healing::Impossible,
            Some((_, Some(heal))) => {
                let ran = commands.execute(heal, call.timeout, std::future::pending()).await?;
                injection.notes(commands.demand_success(&ran)?);
                commands.forget(injection.number);
                Healing::Undone
            }
        };
        Ok(())
    }

    fn named_nodes(&self, injection: &mut Injection<'_>) -> NamedNodes {
        let (leader, running) = (self.monitor.leader(), self.running());
        let leaders = self.monitor.log().leaders();
        let followers = (0..running.len())
            .filter(|node| running[*node] && Some(*node) != leader && !leaders.contains(node));
        NamedNodes { leader, follower: followers.choose(injection.rng) }
    }

    /// The words with their placeholders replaced, or which node is missing for that.
    fn fill(&self, words: &[String], nodes: NamedNodes) -> std::result::Result<CommandLine, &'static str> {
        let mut wanted = words.iter().flat_map(|word| NodePlaceholder::all_in(word)).flatten();
        match wanted.find(|placeholder| nodes.of(*placeholder).is_none()) {
            Some(missing) if missing.is_of_leader => return Err("no node has said that it leads"),
            Some(_) => return Err("no node has said that it follows"),
            None => {}
        }
        let of_node = |name: &str| {
            let placeholder = NodePlaceholder::parse(name)?.ok()?;
            let node = nodes.of(placeholder)?;
            let (host, port) = self.cluster.host_and_port(node);
            Some(match placeholder.part {
                NodePart::Id => self.name(node),
                NodePart::Number => (node + 1).to_string(),
                NodePart::Ordinal => node.to_string(),
                NodePart::Host => host,
                NodePart::Port => port,
            })
        };
        let fill = |word: &String, with_variables: bool| {
            // This also has the secrets among the variables masked.
            let plain = variables::fill(word);
            let value =
                |name: &str| of_node(name).or_else(|| variables::value(name).filter(|_| with_variables));
            match NodePlaceholder::all_in(word).next() {
                Some(_) => template::fill(word, &value),
                None if with_variables => plain,
                None => word.clone(),
            }
        };
        let filled = |with_variables| Vec::from_iter(words.iter().map(|word| fill(word, with_variables)));
        Ok(CommandLine { words: filled(true), written: filled(false) })
    }
}

/// A command for certain nodes.
struct CommandLine {
    words: Vec<String>,
    /// With the names of its variables in the place of their values.
    written: Vec<String>,
}

impl CommandLine {
    fn program(&self) -> String {
        program_name(&self.written).unwrap_or_default()
    }

    /// What the command has printed, without the values of its variables and what looks like a secret.
    fn masked(&self, printed: &str) -> String {
        let names = self.written.iter().flat_map(|word| variables::names(word));
        let printed = String::from_iter(printed.lines().map(|line| mask_line(line) + "\n"));
        names.fold(printed, |text, name| match std::env::var(name) {
            Ok(value) if value.len() >= HIDDEN_VALUE_BYTES_MIN => {
                text.replace(&value, &format!("{{env.{name}}}"))
            }
            _ => text,
        })
    }
}

/// A command that has ended. It is displayed without its arguments and its output.
struct Ran {
    program: String,
    end: End,
    took: Duration,
    printed: String,
}

enum End {
    Exit(Exit),
    Timeout(Duration),
    Interrupt,
}

impl std::fmt::Display for Ran {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "`{}` ", self.program)?;
        match self.end {
            End::Exit(exit) if exit.is_success() => write!(f, "ended after {:.1?}", self.took),
            End::Exit(exit) => write!(f, "ended with {exit}"),
            End::Timeout(limit) => write!(f, "was killed after its `timeout` of {}", Span(limit)),
            End::Interrupt => write!(f, "was cut short by the interrupt"),
        }
    }
}

impl UserCommands {
    fn owner(&self) -> Result<&(PathBuf, Box<dyn CommandLog>)> {
        let unsupported = || ClusterError::Unsupported("run commands".to_owned());
        self.owner.as_ref().ok_or_else(unsupported)
    }

    fn list_unhealed(&self) -> Result {
        let masked = |heal: &CommandLine| heal.written.iter().map(|word| mask_known(word)).collect();
        let commands = self
            .unhealed
            .values()
            .map(|(program, heal)| Unhealed { program: program.clone(), heal: heal.as_ref().map(masked) });
        let listed = self.owner()?.1.set_unhealed(commands.collect());
        listed.map_err(|error| ClusterError::here(record::with_causes(&error)))
    }

    fn forget(&mut self, number: usize) {
        self.unhealed.remove(&number);
        // The fault is over all the same. A full disk is reported elsewhere.
        if let Err(error) = self.list_unhealed() {
            tracing::warn!("{error}");
        }
    }

    /// Runs a command until it ends, its time is over, or `interrupt` is ready.
    async fn execute(
        &self,
        line: &CommandLine,
        limit: Duration,
        interrupt: impl Future<Output = ()>,
    ) -> Result<Ran> {
        let program = line.program();
        let not_run = |error: std::io::Error| ClusterError::here(format!("cannot run `{program}`: {error}"));
        // Not a pipe, which a process in the background would keep open.
        let mut output = tempfile::tempfile().map_err(not_run)?;
        let sets_variables = (program_of(&line.written) != Some(0)).then(|| "env".to_owned());
        let words = Vec::from_iter(sets_variables.iter().chain(&line.words));
        let mut command = Supervised::Fault.command(&self.owner()?.0, &words);
        command
            .stdin(Stdio::null())
            .stdout(output.try_clone().map_err(not_run)?)
            .stderr(output.try_clone().map_err(not_run)?);
        let began = Instant::now();
        let mut child = Child::spawn(&mut command.into(), true).map_err(not_run)?;
        let lost = |error: ChildError| ClusterError::here(format!("`{program}` {error}"));
        let end = tokio::select! {
            exit = child.wait(limit) => match exit {
                Err(ChildError::StillRunning(_)) => End::Timeout(limit),
                exit => End::Exit(exit.map_err(lost)?),
            },
            () = interrupt => End::Interrupt,
        };
        if !matches!(end, End::Exit(_)) {
            child.end(Supervised::Fault).await.map_err(lost)?;
        }
        let (took, mut printed) = (began.elapsed(), Vec::new());
        output
            .seek(SeekFrom::End(-OUTPUT_BYTES_MAX))
            .or_else(|_| output.seek(SeekFrom::Start(0)))
            .and_then(|_| output.read_to_end(&mut printed))
            .map_err(not_run)?;
        Ok(Ran { program, end, took, printed: line.masked(&String::from_utf8_lossy(&printed)) })
    }

    /// Demands the exit code 0, and says how the command has ended. The output of one that has failed goes into the log.
    fn demand_success(&self, ran: &Ran) -> Result<String> {
        if matches!(ran.end, End::Exit(exit) if exit.is_success()) {
            return Ok(ran.to_string());
        }
        if ran.printed.trim().is_empty() {
            return Err(ClusterError::here(format!("{ran} without any output")));
        }
        let kept = self.owner()?.1.keep_output(&format!("{ran}:\n{}", ran.printed));
        Err(ClusterError::here(match kept {
            Ok(file) => format!("{ran}; its output is in {file} of the run folder"),
            Err(error) => format!("{ran}; its output is lost: {}", record::with_causes(&error)),
        }))
    }
}
