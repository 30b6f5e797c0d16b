//! Runs the commands of the fault `command`, and waits for their effect.

use std::io::{Read, Seek, SeekFrom};
use std::process::Stdio;
use std::time::Duration;

use edges::secrets::{MASK, mask_command, mask_known};
use hosts::{template, variables};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use rand::seq::IteratorRandom;
use stores::target::Log;
use tokio::time::{Instant, timeout};

use super::{Processes, wait_for_interrupt};
use crate::analysis::Period;
use crate::cluster::{Cluster, ClusterError};
use crate::monitor::SAMPLE_INTERVAL;
use crate::syntax::{Span, to_nanos};
use crate::testbed::command::NodePart;
use crate::testbed::{CommandCall, Deviation, Injection, NodePlaceholder, Result, Testbed};

/// Of a longer output, only the end is shown.
const OUTPUT_BYTES_MAX: i64 = 16 << 10;

/// A shorter value of a variable is no secret, and would be found in any output.
const HIDDEN_VALUE_BYTES_MIN: usize = 4;

/// The nodes for which the placeholders of a fault stand, from its injection until it is healed.
#[derive(Debug, Clone, Copy)]
pub(super) struct NamedNodes {
    leader: Option<usize>,
    follower: Option<usize>,
}

impl NamedNodes {
    fn of(self, placeholder: NodePlaceholder) -> Option<usize> {
        if placeholder.is_of_leader {
            self.leader
        } else {
            self.follower
        }
    }
}

impl Processes {
    pub(super) async fn run_and_prove(
        &mut self,
        call: CommandCall<'_>,
        within: Duration,
        injection: &mut Injection<'_>,
    ) -> Result {
        let nodes = self.named_nodes(injection);
        let words = match self.fill(call, nodes) {
            Ok(words) => words,
            Err(why) => {
                injection.remark = Some("not run".to_owned());
                injection.add_evidence(false, format!("{why}; the command was not run"));
                return Ok(());
            }
        };
        // Only the owner of a running cluster knows how many nodes it can spare.
        if let Some(&node) = self
            .monitor
            .signs()
            .silent_nodes()
            .first()
            .filter(|_| self.cluster.is_external())
        {
            injection.remark = Some("not run".to_owned());
            injection.add_evidence(
                false,
                format!("{} was still away, so the command was not run", self.name(node)),
            );
            return Ok(());
        }
        self.user_commands.insert(injection.number, nodes);
        let (began, mut interrupt) = (self.now(), self.interrupt.clone());
        let ran = tokio::select! { ran = execute(&words, call.timeout) => ran?,
        () = wait_for_interrupt(&mut interrupt) => {
            injection.notes("the command was killed at the interrupt");
            return Ok(()); } };
        let deadline = self.now() + to_nanos(within);
        loop {
            let signs = self.monitor.signs().since(began);
            if !signs.is_empty() {
                injection.notes(ran);
                signs
                    .into_iter()
                    .for_each(|sign| injection.add_evidence(true, sign));
                if self.monitor.signs().all_fell_silent(Period {
                    from: began,
                    until: self.now(),
                }) {
                    injection.deviates(
                        Deviation::AllFellSilent,
                        "no node kept answering, so the command counts as a crash of all nodes",
                    );
                }
                return Ok(());
            }
            if self.now() >= deadline || !self.wait_until(self.now() + to_nanos(SAMPLE_INTERVAL)).await {
                let what = "the leader stayed, every node kept answering, and no operation failed";
                let advice = "if its effect comes later, raise `within`";
                injection.add_evidence(
                    false,
                    format!("{ran}; for {} after that, {what}; {advice}", Span(within)),
                );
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
        let Some(&nodes) = self.user_commands.get(&injection.number) else {
            return Ok(());
        };
        let words = self
            .fill(call, nodes)
            .map_err(|why| ClusterError::here(format!("`heal` cannot run: {why}")))?;
        injection.notes(execute(&words, call.timeout).await?);
        self.user_commands.remove(&injection.number);
        Ok(())
    }

    fn named_nodes(&self, injection: &mut Injection<'_>) -> NamedNodes {
        let (leader, running) = (self.monitor.leader(), self.running());
        let leaders = self.monitor.log().leaders();
        let followers = (0..running.len())
            .filter(|node| running[*node] && Some(*node) != leader && !leaders.contains(node));
        NamedNodes {
            leader,
            follower: followers.choose(injection.rng),
        }
    }

    /// The words with their placeholders replaced, or which node is missing for that.
    fn fill(
        &self,
        call: CommandCall<'_>,
        nodes: NamedNodes,
    ) -> std::result::Result<CommandLine, &'static str> {
        let mut wanted = call
            .words
            .iter()
            .flat_map(|word| NodePlaceholder::all_in(word))
            .flatten();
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
        let filled =
            |with_variables| Vec::from_iter(call.words.iter().map(|word| fill(word, with_variables)));
        Ok(CommandLine {
            words: filled(true),
            written: filled(false),
        })
    }
}

/// A command for certain nodes.
struct CommandLine {
    words: Vec<String>,
    /// With the names of its variables in the place of their values.
    written: Vec<String>,
}

impl CommandLine {
    /// What the command has printed, without its secrets and the values of its variables.
    fn masked(&self, printed: &str) -> String {
        let names = self.written.iter().flat_map(|word| variables::names(word));
        let words = self.words.iter().zip(mask_command(&self.words));
        let secrets = words.filter_map(|(word, masked)| {
            let (before, after) = masked.split_once(MASK)?;
            word.strip_prefix(before)?
                .strip_suffix(after)
                .filter(|secret| !secret.is_empty())
        });
        let printed = secrets.fold(mask_known(printed), |text, secret| text.replace(secret, MASK));
        names.fold(printed, |text, name| match std::env::var(name) {
            Ok(value) if value.len() >= HIDDEN_VALUE_BYTES_MIN => {
                text.replace(&value, &format!("{{env.{name}}}"))
            }
            _ => text,
        })
    }
}

/// Kills a command with all that it has started, unless it has ended by itself: what a healing leaves running may be a node.
struct Unfinished(Option<Pid>);

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // It may have ended meanwhile.
            let _ = killpg(group, Signal::SIGKILL);
        }
    }
}

/// Runs a program, and demands the exit code 0. The result and the error say what it has printed.
async fn execute(line: &CommandLine, limit: Duration) -> Result<String> {
    let (words, shown) = (
        &line.words,
        mask_known(&record::format::command(&mask_command(&line.written))),
    );
    let not_run = |error: std::io::Error| ClusterError::here(format!("cannot run `{shown}`: {error}"));
    // Not a pipe, which a process in the background would keep open.
    let mut output = tempfile::tempfile().map_err(not_run)?;
    let mut command = tokio::process::Command::new(&words[0]);
    command.args(&words[1..]).stdin(Stdio::null()).process_group(0);
    command
        .stdout(output.try_clone().map_err(not_run)?)
        .stderr(output.try_clone().map_err(not_run)?);
    let (began, mut child) = (Instant::now(), command.spawn().map_err(not_run)?);
    let mut unfinished = Unfinished(child.id().map(|pid| Pid::from_raw(pid.cast_signed())));
    let exit = timeout(limit, child.wait())
        .await
        .ok()
        .transpose()
        .map_err(not_run)?;
    unfinished.0.take_if(|_| exit.is_some());
    drop(unfinished);

    let mut printed = Vec::new();
    output
        .seek(SeekFrom::End(-OUTPUT_BYTES_MAX))
        .or_else(|_| output.seek(SeekFrom::Start(0)))
        .map_err(not_run)?;
    output.read_to_end(&mut printed).map_err(not_run)?;
    let printed = match Log::new(&line.masked(&String::from_utf8_lossy(&printed)))
        .excerpt()
        .join(" | ")
    {
        text if text.is_empty() => "printed nothing".to_owned(),
        text => format!("printed: {text}"),
    };
    let how = match exit {
        Some(exit) if exit.success() => {
            return Ok(format!(
                "`{shown}` ended after {:.1?}, and {printed}",
                began.elapsed()
            ));
        }
        Some(exit) => format!("ended with {exit}"),
        None => format!("was killed after its `timeout` of {}", Span(limit)),
    };
    Err(ClusterError::here(format!("`{shown}` {how}, and {printed}")))
}
