//! What to do if `ssh` cannot log in.

use std::time::Duration;

use crate::place::PlaceError;

/// What `ssh` says about the key of a host, in lower case.
const HOST_KEY: [&str; 2] = ["host key verification failed", "host identification has changed"];
/// What it says if the host does not let the user in.
const REFUSED: [&str; 3] = [
    "permission denied",
    "too many authentication failures",
    "no more authentication methods",
];
/// What it says if there is no connection.
const UNREACHABLE: [&str; 7] = [
    "could not resolve",
    "connection refused",
    "timed out",
    "no route to host",
    "network is unreachable",
    "connection closed",
    "connection reset",
];

/// A host, and how its user logs in to it by hand.
#[derive(Debug)]
pub(super) struct Login {
    pub(super) host: String,
    /// For `ssh` and `ssh-copy-id`.
    arguments: String,
}

impl Login {
    /// `options` are those of the user.
    pub(super) fn new(host: &str, options: &[String]) -> Login {
        let words = [options, &[host.to_owned()]].concat();
        Login {
            host: host.to_owned(),
            arguments: record::format::command(&words),
        }
    }

    /// The error for a login that has failed.
    pub(super) fn failed(&self, stderr: String) -> PlaceError {
        PlaceError::Host {
            host: self.host.clone(),
            advice: self.advice(&stderr.to_lowercase()),
            said: stderr,
        }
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
            "check the name of the host, that it is up, and that it accepts logins: `ssh {arguments}` has to work"
        )
    }

    /// `stderr` is in lower case.
    fn advice(&self, stderr: &str) -> String {
        let arguments = &self.arguments;
        let mentions = |texts: &[&str]| texts.iter().any(|text| stderr.contains(text));
        if mentions(&HOST_KEY) {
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
    use super::*;

    #[test]
    fn the_advice_follows_from_what_ssh_says() {
        let options = ["-F", "my file"].map(str::to_owned);
        let login = Login::new("db1", &options);
        for (stderr, expected) in [
            (
                "ssh: Could not resolve hostname db1: Name or service not known",
                "check the name of the host",
            ),
            (
                "ssh: connect to host db1 port 22: Connection refused",
                "check the name of the host",
            ),
            (
                "db1: Permission denied (publickey,password)",
                "`ssh-copy-id -F 'my file' db1` installs your key",
            ),
            (
                "No ED25519 host key is known for db1 | Host key verification failed",
                "run `ssh -F 'my file' db1` once by hand",
            ),
            (
                "Bad configuration option: port2",
                "`ssh -F 'my file' db1` has to work",
            ),
        ] {
            let error = login.failed(stderr.to_owned()).to_string();
            let start = format!("cannot use db1: {stderr}; ");
            assert!(error.starts_with(&start) && error.contains(expected), "{error}");
        }
        let hangs = login.unanswered(Duration::from_secs(60)).to_string();
        assert!(hangs.contains("no answer within 60s; check the name"), "{hangs}");
    }
}
