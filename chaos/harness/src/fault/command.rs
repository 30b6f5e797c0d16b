//! `command`: runs a program of the user on this machine, such as a cloud's call for a failover, and perhaps one that heals.
//!
//! Nobody knows what it does, so every node may be away while it is in force. What the cluster shows meanwhile is its proof.

use std::time::Duration;

use edges::secrets::{MASK, mask_command, mask_known};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};

use super::fields::Fields;
use super::{Context, Fault, FaultKind, Impact};
use crate::store::Capability;
use crate::syntax::{Problem, Span, Spanned, Time};
use crate::testbed::{CommandCall, Injection, NodePlaceholder, Result, Testbed};

const TIMEOUT: Duration = Duration::from_secs(60);
const WITHIN: Duration = Duration::from_secs(30);
/// A label has to fit into a line beside its cost.
const LABEL_CHARACTERS_MAX: usize = 48;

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
        /// The program and its arguments; no shell sees them. `{leader.host}`, `{leader.port}`, `{leader.id}`, `{leader.number}` and
        /// `{leader.ordinal}` stand for the current leader, and the same with `follower` for another node.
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
        /// Time from the effect until `heal`. The store need not serve meanwhile.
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
        pub(crate) fn read(self, wrap: fn(super::Command) -> Fault) -> ListedFault {
            let Command {
                run,
                heal,
                timeout,
                within,
                at,
                length,
                every,
                times,
            } = self;
            ListedFault {
                kind: wrap(super::Command {
                    run,
                    heal,
                    timeout,
                    within,
                }),
                target: None,
                of: None,
                timing: Timing {
                    every,
                    times,
                    ..Timing::once(at, length)
                },
            }
        }

        pub(crate) fn write(kind: &super::Command, entry: &ListedFault) -> Self {
            let super::Command {
                run,
                heal,
                timeout,
                within,
            } = kind.clone();
            let Timing {
                at,
                length,
                every,
                times,
                ..
            } = entry.timing;
            Command {
                run,
                heal,
                timeout,
                within,
                at,
                length,
                every,
                times,
            }
        }
    }
}

impl Words {
    /// The words without passwords and tokens. A variable hides its value already.
    fn masked(&self) -> Vec<String> {
        let words = self.0.iter().zip(mask_command(&self.0));
        let is_variable = |word: &str, masked: &str| {
            let (before, after) = masked.split_once(MASK).unwrap_or((masked, ""));
            let hidden = word
                .strip_prefix(before)
                .and_then(|rest| rest.strip_suffix(after));
            hidden.and_then(hosts::template::whole).is_some()
        };
        words
            .map(|(word, masked)| mask_known(if is_variable(word, &masked) { word } else { &masked }))
            .collect()
    }

    /// The program, unless it depends on a node.
    pub(crate) fn program(&self) -> Option<String> {
        let program = hosts::variables::fill(self.0.first()?);
        NodePlaceholder::all_in(&program)
            .next()
            .is_none()
            .then(|| program.clone())
    }

    fn check(words: &Spanned<Words>, found: &mut Vec<Problem>) {
        let mut refuse =
            |message: &str, note: &str| found.push(Problem::error(words.location(), message).note(note));
        if words.0.first().is_none_or(|program| program.trim().is_empty()) {
            refuse("a command needs a program", "as in [kubectl, delete, pod, db-0]");
        }
        for word in &words.0 {
            if word.contains('\0') {
                refuse("a command cannot have a NUL character", "remove it");
            } else if word.contains(MASK) {
                refuse(
                    "a password or token in this command was not recorded",
                    "write `{env.NAME}` in the place of ***",
                );
            }
            let is_wrong_variable =
                |name: &&str| name.starts_with("env.") && hosts::variables::named_by(name).is_none();
            for wrong in hosts::template::names(word).filter(is_wrong_variable) {
                refuse(
                    &format!("`{{{wrong}}}` is no variable"),
                    "write {env.NAME} or {env.NAME.url}",
                );
            }
            for unknown in NodePlaceholder::all_in(word).filter_map(std::result::Result::err) {
                refuse(
                    &format!("`{{{unknown}}}` is not a placeholder"),
                    NodePlaceholder::ALLOWED,
                );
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
    pub(crate) fn by_hand() -> Fault {
        Fault::Command(Command::default())
    }

    /// The commands of this fault.
    pub(crate) fn commands(&self) -> Vec<&Words> {
        let Fault::Command(Command { run, heal, .. }) = self else {
            return Vec::new();
        };
        [run].into_iter().chain(heal).map(|words| &words.value).collect()
    }
}

impl Command {
    fn call<'a>(&self, words: &'a Words) -> CommandCall<'a> {
        CommandCall {
            words: &words.0,
            timeout: self.timeout.map_or(TIMEOUT, |timeout| timeout.0),
        }
    }
}

impl Fields for Command {
    const ABOUT: &'static str = "Runs a program on this machine, such as the call for a failover. A change of leader, a node that stops \
                                 answering or errors of clients prove its effect.";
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
        let mut words = self.run.masked();
        if words.is_empty() {
            return "manual fault".to_owned();
        }
        for (at, word) in words.iter_mut().enumerate() {
            if at == 0 || word.starts_with('/') {
                *word = word
                    .trim_end_matches('/')
                    .rsplit('/')
                    .next()
                    .unwrap_or_default()
                    .to_owned();
            }
        }
        let line = reports::printable(&record::format::command(&words));
        let characters = Vec::from_iter(line.chars());
        if characters.len() <= LABEL_CHARACTERS_MAX {
            return format!("command {line}");
        }
        // The verb is usually at the end.
        let head = String::from_iter(&characters[..LABEL_CHARACTERS_MAX / 3]);
        let tail = String::from_iter(&characters[characters.len() - LABEL_CHARACTERS_MAX * 2 / 3..]);
        format!("command {head}…{tail}")
    }

    fn check(&self, context: Context, found: &mut Vec<Problem>) {
        [&self.run]
            .into_iter()
            .chain(&self.heal)
            .for_each(|words| Words::check(words, found));
        if let Some(heal) = self.heal.as_ref().filter(|_| context.length.is_zero()) {
            found.push(
                Problem::error(heal.location(), "nothing says when `heal` runs")
                    .note("add `for`, for example `for: 10s`"),
            );
        }
        for limit in self
            .timeout
            .iter()
            .chain(&self.within)
            .filter(|limit| limit.0.is_zero())
        {
            found.push(
                Problem::error(limit.location(), "a time limit of no length").note("write for example 30s"),
            );
        }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        let within = self.within.map_or(WITHIN, |within| within.0);
        testbed.run_command(self.call(&self.run), within, injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        if let Some(heal) = &self.heal {
            testbed.undo_command(self.call(heal), injection).await?;
        }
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
        for line in [
            "etcdctl --user root:WORD",
            "redis-cli -p 1 -a WORD",
            "ssh db mysql -pWORD",
        ] {
            let words = Words(line.split(' ').map(str::to_owned).collect());
            assert_eq!(words.masked().join(" "), line.replace("WORD", MASK));
        }
    }
}
