//! Builds every command that runs on an SSH host.
//!
//! `sshd` gives the command to the login shell, which may be any shell. So the command only starts `sh`, with words that are quoted in a
//! way that all shells read alike. Values are arguments of a script, and never part of its text.

use std::ffi::OsStr;

use tokio::process::Command;

use crate::place::command::{LOGGED_IN, NEW_SESSION};
use crate::process::find_program;

const SSH: &str = "ssh";
/// `ssh` never asks anything. This precedes the options of the user, because the first value of an option counts.
const BATCH_MODE: &str = "-oBatchMode=yes";
/// These options follow the options of the user, and take precedence over the configuration of `ssh`.
const DEFAULTS: [&str; 7] = [
    // `ssh` notices when the host is gone.
    "-oConnectTimeout=15",
    "-oServerAliveInterval=5",
    // A shared connection in the background would keep standard error open.
    "-oControlMaster=no",
    "-oRemoteCommand=none",
    // Of several logins at once, only one gets the port of a `LocalForward`.
    "-oExitOnForwardFailure=no",
    // A quiet `ssh` would not say why it fails.
    "-oLogLevel=INFO",
    // A terminal would change the bytes of the connection.
    "-T",
];
/// Whether `ssh` may open a window for a question, if it has no terminal.
const ASKPASS: &str = "SSH_ASKPASS_REQUIRE";
/// Runs its arguments as root, with root's own cache. `sudo` would drop the variable from which an agent learns its address.
const AS_ROOT: &str = r#"exec sudo -n -H -- env XDG_CACHE_HOME= SSH_CONNECTION="$SSH_CONNECTION" "$@""#;

/// A script for `sh`, with its arguments. None of them has a line break, which `csh` cannot quote.
#[derive(Debug)]
pub(super) struct Script {
    pub(super) text: String,
    pub(super) arguments: Vec<String>,
}

/// How to run scripts on the hosts of a file.
#[derive(Debug, Clone, Copy)]
pub(super) struct Remote<'a> {
    /// The user's options for `ssh`.
    pub(super) options: &'a [String],
    pub(super) sudo: bool,
}

impl Remote<'_> {
    /// Runs a script on a host.
    pub(super) fn command(self, more_options: &[&str], host: &str, script: &Script) -> Command {
        let mut command = ssh_without_terminal();
        command.arg(BATCH_MODE).args(self.options);
        command.args(DEFAULTS).args(more_options);
        command.args([host, &self.for_login_shell(script)]);
        command
    }

    /// What the login shell has to run.
    pub(super) fn for_login_shell(self, script: &Script) -> String {
        let text = format!(r#"echo "{LOGGED_IN}" >&2; {}"#, script.text);
        let mut words = Vec::new();
        if self.sudo {
            words.extend(["sh", "-c", AS_ROOT, "sh"]);
        }
        words.extend(["sh", "-c", &text, "sh"]);
        words.extend(script.arguments.iter().map(String::as_str));
        let words: Vec<String> = words.into_iter().map(quoted).collect();
        format!("exec {}", words.join(" "))
    }
}

/// `ssh` without a controlling terminal. It does not pass [`BATCH_MODE`] on to a jump host, whose prompt would wait unseen. Without a
/// terminal, the login fails at once, and says why.
fn ssh_without_terminal() -> Command {
    let path = std::env::var_os("PATH");
    let is_installed = |name: &str| find_program(OsStr::new(name), path.as_deref()).is_some();
    // If `ssh` is missing, run it directly, so that the error names it.
    let mut command = if is_installed(SSH) && is_installed(NEW_SESSION) {
        let mut command = Command::new(NEW_SESSION);
        command.arg(SSH);
        command
    } else {
        Command::new(SSH)
    };
    if std::env::var_os(ASKPASS).is_none() {
        command.env(ASKPASS, "never");
    }
    command
}

/// Quotes a word for any shell. Within single quotes, `fish` gives a meaning to `\`, and `csh` to `!`.
fn quoted(word: &str) -> String {
    let mut quoted = String::from('\'');
    for letter in word.chars() {
        if matches!(letter, '\'' | '\\' | '!') {
            quoted.extend(['\'', '\\', letter, '\'']);
        } else {
            quoted.push(letter);
        }
    }
    quoted + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `ssh` takes the first value of an option, and the last of `-t` and `-T`.
    #[test]
    fn options_of_the_user_have_priority_but_nothing_is_asked() {
        let own = ["-p", "2222", "-oConnectTimeout=60", "-t"];
        let remote = Remote { options: &own.map(str::to_owned), sudo: false };
        let script = Script { text: "true".to_owned(), arguments: Vec::new() };
        let command = remote.command(&["-C"], "db1", &script);
        let arguments = command.as_std().get_args();
        let arguments: Vec<&str> = arguments.map(|argument| argument.to_str().unwrap()).collect();
        let last = remote.for_login_shell(&script);
        let expected = [&[BATCH_MODE][..], &own, &DEFAULTS, &["-C", "db1", &last]].concat();
        assert!(arguments.ends_with(&expected), "{arguments:?}");
    }
}
