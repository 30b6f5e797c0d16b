//! `command`: runs a program of the user on this machine, such as a cloud's call for a failover, and perhaps one that heals.
//!
//! Nobody knows what it does. What the cluster shows meanwhile is its proof.
//!
//! A command is cut short at its `timeout`, at an interrupt, and if `chaos` is killed. What it leaves running when it ends is spared, so
//! a `heal` may start a server. Its arguments and its output may hold secrets, so outputs, records and packed runs name only its program.
//! Only the files that repeat and heal a run, `scenario.yaml` and `leftovers.json` in its folder, have the arguments.

use std::time::Duration;

use edges::secrets::{MASK, mask_known, mask_options, program_of};
use judge::fault::Impact;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};

use super::fields::Fields;
use super::{Context, Fault, FaultKind};
use crate::store::Capability;
use crate::syntax::{Problem, Span, Spanned, Time};
use crate::testbed::{CommandCall, Injection, NodePlaceholder, Result, Testbed, program_name};

const TIMEOUT: Duration = Duration::from_secs(60);
const WITHIN: Duration = Duration::from_secs(30);

/// Runs a program on this machine.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Command {
    /// Empty for what somebody has done by hand.
    run: Spanned<Words>,
    heal: Option<Spanned<Words>>,
    timeout: Option<Spanned<Span>>,
    within: Option<Spanned<Span>>,
}

/// A program and its arguments. It is written without its secrets.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub struct Words(Vec<String>);

/// Not made by `fields!`, because `for` is optional.
pub(super) mod listed {
    use super::Words;
    use crate::fault::{Fault, ListedFault, Timing};
    use crate::syntax::{Span, Spanned};

    /// Runs a program on this machine.
    #[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
    #[serde(deny_unknown_fields)]
    pub struct Command {
        /// The program and its arguments, which no shell interprets. `{leader.host}`, `{leader.port}`, `{leader.id}`, `{leader.number}` and
        /// `{leader.ordinal}` stand for the current leader. The same placeholders with `follower` stand for another node.
        pub run: Spanned<Words>,
        /// A program that undoes the fault after `for`. It also runs after an error or an interrupt.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub heal: Option<Spanned<Words>>,
        /// How long each program may take. The default is 60s.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub timeout: Option<Spanned<Span>>,
        /// How long the run waits for an effect after `run` has ended. The default is 30s.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub within: Option<Spanned<Span>>,
        /// Start time, from the start of the load.
        pub at: Spanned<Span>,
        /// Time from when the fault takes effect until `heal` is run.
        #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
        pub length: Option<Spanned<Span>>,
        /// Repeats the fault: time from one start to the next, without the time that the programs and the recovery take.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub every: Option<Spanned<Span>>,
        /// How often the fault is injected in all. Without it, `every` repeats the fault as long as it fits into the run.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub times: Option<Spanned<u32>>,
    }

    impl Command {
        pub fn read(self, wrap: fn(super::Command) -> Fault) -> ListedFault {
            let Command { run, heal, timeout, within, at, length, every, times } = self;
            ListedFault {
                kind: wrap(super::Command { run, heal, timeout, within }),
                target: None,
                of: None,
                timing: Timing { every, times, ..Timing::once(at, length) },
            }
        }

        pub fn write(kind: &super::Command, entry: &ListedFault) -> Self {
            let super::Command { run, heal, timeout, within } = kind.clone();
            let Timing { at, length, every, times, .. } = entry.timing;
            Command { run, heal, timeout, within, at, length, every, times }
        }
    }
}

impl Words {
    /// The words without passwords and tokens. A variable hides its value already.
    fn masked(&self) -> Vec<String> {
        let words = self.0.iter().zip(mask_options(&self.0));
        let is_variable = |word: &str, masked: &str| {
            let (before, after) = masked.split_once(MASK).unwrap_or((masked, ""));
            let hidden = word.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
            hidden.and_then(notation::template::whole).is_some()
        };
        words
            .map(|(word, masked)| mask_known(if is_variable(word, &masked) { word } else { &masked }))
            .collect()
    }

    /// The program, and one mask for all other words.
    pub fn without_arguments(words: &[String]) -> Vec<String> {
        let program = program_of(words).map(|at| words[at].clone());
        let has_more = words.len() > program.iter().len();
        Vec::from_iter(program.into_iter().chain(has_more.then(|| MASK.to_owned())))
    }

    /// The program, with its placeholders.
    pub fn written_program(&self) -> Option<&str> {
        Some(&self.0[program_of(&self.0)?])
    }

    /// The program, unless it depends on a node.
    pub fn program(&self) -> Option<String> {
        let program = notation::variables::fill(self.written_program()?);
        NodePlaceholder::all_in(&program).next().is_none().then(|| program.clone())
    }

    fn check(words: &Spanned<Words>, found: &mut Vec<Problem>) {
        let mut refuse =
            |message: &str, note: &str| found.push(Problem::error(words.location(), message).note(note));
        if program_of(&words.0).is_none_or(|at| words.0[at].trim().is_empty()) {
            refuse("a command needs a program", "as in [kubectl, delete, pod, db-0]");
        }
        // Such a program cannot be looked for before the run, whose record would then publish the whole command.
        if words.written_program().is_some_and(|name| name.contains(char::is_whitespace))
            && words.program().is_none()
        {
            refuse(
                "the program of this command has a blank and a placeholder of a node",
                "give the program and each argument as a word of its own; no shell splits them",
            );
        }
        for word in &words.0 {
            if word.contains('\0') {
                refuse("a command cannot have a NUL character", "remove it");
            } else if word.contains(MASK) {
                refuse(
                    "the words of this command that may be secrets were not recorded",
                    "repeat the `chaos drill` of this run; or write them in the place of ***, with `{env.NAME}` for a secret, \
                     and add --allow-faults",
                );
            }
            let is_wrong_variable =
                |name: &&str| name.starts_with("env.") && notation::variables::named_by(name).is_none();
            for wrong in notation::template::names(word).filter(is_wrong_variable) {
                refuse(&format!("`{{{wrong}}}` is no variable"), "write {env.NAME} or {env.NAME.url}");
            }
            for unknown in NodePlaceholder::all_in(word).filter_map(std::result::Result::err) {
                refuse(&format!("`{{{unknown}}}` is not a placeholder"), NodePlaceholder::ALLOWED);
            }
        }
    }
}

impl std::fmt::Display for Words {
    /// As a shell would take it, without secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&record::format::command(&self.masked()))
    }
}

impl Serialize for Words {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        self.masked().serialize(serializer)
    }
}

impl Fault {
    /// Stands for whatever somebody has done to a cluster by hand.
    pub fn by_hand() -> Fault {
        Fault::Command(Command::default())
    }

    /// Leaves out the arguments of its commands.
    pub fn hide_arguments(&mut self) {
        if let Fault::Command(Command { run, heal, .. }) = self {
            for words in [run].into_iter().chain(heal) {
                words.value = Words(Words::without_arguments(&words.0));
            }
        }
    }

    /// The commands of this fault.
    pub fn commands(&self) -> Vec<&Words> {
        let Fault::Command(Command { run, heal, .. }) = self else {
            return Vec::new();
        };
        [run].into_iter().chain(heal).map(|words| &words.value).collect()
    }
}

impl Command {
    fn call(&self) -> CommandCall<'_> {
        CommandCall {
            run: &self.run.0,
            heal: self.heal.as_ref().map(|heal| &heal.0[..]),
            timeout: self.timeout.map_or(TIMEOUT, |timeout| timeout.0),
        }
    }
}

impl Fields for Command {
    const ABOUT: &'static str = "Runs a program on this machine, such as one that triggers a failover. The fault counts as effective if \
                                 the leader changes, a node stops answering, or clients get errors.";
    const HAS_TARGET: bool = false;
    const IS_LASTING: bool = true;

    fn times_mut(&mut self) -> Vec<&mut Spanned<Time>> {
        Vec::new()
    }
}

impl FaultKind for Command {
    const NAME: &'static str = "command";
    const NEEDS: &'static [Capability] = &[Capability::Commands];

    fn impact(&self) -> Impact {
        Impact::Cluster
    }

    fn describe(&self, _target: &str) -> String {
        match program_name(&self.run.0) {
            Some(program) => format!("command {program}"),
            None => "manual fault".to_owned(),
        }
    }

    fn check(&self, context: Context, found: &mut Vec<Problem>) {
        [&self.run].into_iter().chain(&self.heal).for_each(|words| Words::check(words, found));
        if let Some(heal) = self.heal.as_ref().filter(|_| context.length.is_zero()) {
            found.push(
                Problem::error(heal.location(), "nothing says when `heal` runs")
                    .note("add `for`, for example `for: 10s`"),
            );
        }
        for limit in self.timeout.iter().chain(&self.within).filter(|limit| limit.0.is_zero()) {
            found.push(
                Problem::error(limit.location(), "a time limit of no length").note("write for example 30s"),
            );
        }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        let within = self.within.map_or(WITHIN, |within| within.0);
        testbed.run_command(self.call(), within, injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.undo_command(self.call(), injection).await?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_written_without_secrets_but_with_its_variables() {
        let words = ["ctl", "--password", "hunter-2", "--token={env.TOKEN}", "a b"];
        let shown = Words(words.map(str::to_owned).to_vec()).masked();
        assert_eq!(shown, ["ctl", "--password", MASK, "--token={env.TOKEN}", "a b"]);
    }

    #[test]
    fn only_the_program_is_published() {
        for (line, recorded, label) in [
            ("./bin/failover", "./bin/failover", "command failover"),
            ("sh -c WORD", "sh ***", "command sh"),
            ("A=WORD B_2=a/WORD /bin/psql", "/bin/psql ***", "command psql"),
        ] {
            let run = Words(line.split(' ').map(str::to_owned).collect()).into();
            let command = Command { run, ..Command::default() };
            assert_eq!(command.describe(""), label);
            let mut fault = Fault::Command(command);
            fault.hide_arguments();
            assert_eq!(fault.commands()[0].0.join(" "), recorded);
        }
    }
}
