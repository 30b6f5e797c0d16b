//! What to do if `ssh` cannot log in.

use std::process::Output;
use std::time::Duration;

use super::remote::Remote;
use crate::place::PlaceError;
use crate::place::command::{last_lines, last_lines_of};

/// What `ssh` says about the key of a host, in lower case.
const HOST_KEY: [&str; 2] = ["host key verification failed", "host identification has changed"];
/// What `ssh` says if the host does not let the user in.
const REFUSED: [&str; 3] =
    ["permission denied", "too many authentication failures", "no more authentication methods"];
/// What `ssh` says if there is no connection.
const UNREACHABLE: [&str; 7] = [
    "could not resolve",
    "connection refused",
    "timed out",
    "no route to host",
    "network is unreachable",
    "connection closed",
    "connection reset",
];

/// What `ssh` says after the jump host, or another proxy, has given up.
const PROXY_ENDED: [&str; 2] = ["unknown port 65535", "_exchange_identification"];

/// A host, and how its user logs in to it by hand.
#[derive(Debug)]
pub(super) struct Login {
    pub(super) host: String,
    /// The arguments for `ssh` and `ssh-copy-id`.
    arguments: String,
    sudo: bool,
}

impl Login {
    pub(super) fn new(host: &str, remote: Remote<'_>) -> Login {
        let words = [remote.options, &[host.to_owned()]].concat();
        Login { host: host.to_owned(), arguments: record::format::command(&words), sudo: remote.sudo }
    }

    /// The error for a login that has failed.
    pub(super) fn failed(&self, output: &Output) -> PlaceError {
        PlaceError::Host {
            host: self.host.clone(),
            said: last_lines(output),
            advice: self.advice(&String::from_utf8_lossy(&output.stderr).to_lowercase()),
        }
    }

    /// The error for a login that has succeeded, and has ended without running its script.
    pub(super) fn without_script(&self, output: &Output) -> PlaceError {
        let (arguments, errors) = (&self.arguments, last_lines(output));
        let (said, advice) = if self.sudo && (errors.contains("sudo") || errors.contains("not allowed")) {
            let advice = format!(
                "`sudo: true` needs `ssh {arguments} sudo -n sh -c true` to work: install `sudo`, and give that user \
                 `NOPASSWD: ALL` without `requiretty`"
            );
            (errors, advice)
        } else {
            let advice = format!(
                "the login has not run the command, as with `nologin`, a forced command, or an `exec` in a startup file: \
                 `ssh {arguments} uname` has to print `Linux`"
            );
            let printed = [&output.stdout[..], &output.stderr[..]].join(&b'\n');
            (last_lines_of(&printed).unwrap_or(errors), advice)
        };
        let host = self.host.clone();
        PlaceError::Host { host, said, advice }
    }

    /// The error for a host that hangs.
    pub(super) fn unanswered(&self, waited: Duration) -> PlaceError {
        PlaceError::Host {
            host: self.host.clone(),
            said: format!("no answer within {waited:?}"),
            advice: self.advice_if_unreachable(),
        }
    }

    fn advice_if_unreachable(&self) -> String {
        let arguments = &self.arguments;
        format!(
            "check the name of the host, that it is up, and that it accepts logins: `ssh {arguments}` has to work; for another \
             port than 22, write `ssh://HOST:PORT`, or `options: [-p, PORT]`"
        )
    }

    /// The advice for a failed login. `stderr` is in lower case.
    fn advice(&self, stderr: &str) -> String {
        let arguments = &self.arguments;
        let mentions = |texts: &[&str]| texts.iter().any(|text| stderr.contains(text));
        if mentions(&PROXY_ENDED) && (mentions(&HOST_KEY) || mentions(&REFUSED)) {
            format!(
                "its jump host would ask something: run `ssh {arguments}` once by hand to trust the key of that host, and log in \
                 to it with a key too; `options` do not apply to a jump host, except for `-F`"
            )
        } else if mentions(&HOST_KEY) {
            format!(
                "its key is new or has changed: run `ssh {arguments}` once by hand, which shows the key and asks \
                 whether to trust it, or says how to remove the old one"
            )
        } else if mentions(&REFUSED) {
            format!(
                "`ssh {arguments}` has to work without a question: `ssh-copy-id {arguments}` installs your key \
                 there, and `ssh-add` unlocks a key with a passphrase"
            )
        } else if mentions(&UNREACHABLE) {
            self.advice_if_unreachable()
        } else {
            format!("`ssh {arguments}` has to work without a question")
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    #[test]
    fn the_advice_follows_from_what_ssh_says() {
        let options = ["-F", "my file"].map(str::to_owned);
        let login = Login::new("db1", Remote { options: &options, sudo: false });
        for (stderr, expected) in [
            ("ssh: Could not resolve hostname db1: Name or service not known", "check the name of the host"),
            ("ssh: connect to host db1 port 22: Connection refused", "check the name of the host"),
            (
                "db1: Permission denied (publickey,password)",
                "`ssh-copy-id -F 'my file' db1` installs your key",
            ),
            (
                "No ED25519 host key is known for db1 | Host key verification failed",
                "run `ssh -F 'my file' db1` once by hand",
            ),
            (
                "Host key verification failed | Connection closed by UNKNOWN port 65535",
                "its jump host would ask something",
            ),
            ("Bad configuration option: port2", "`ssh -F 'my file' db1` has to work"),
        ] {
            let output =
                Output { status: ExitStatus::from_raw(255 << 8), stdout: Vec::new(), stderr: stderr.into() };
            let error = login.failed(&output).to_string();
            let start = format!("cannot use db1: {stderr}; ");
            assert!(error.starts_with(&start) && error.contains(expected), "{error}");
        }
        let hangs = login.unanswered(Duration::from_secs(60)).to_string();
        assert!(hangs.contains("no answer within 60s; check the name"), "{hangs}");
    }
}
