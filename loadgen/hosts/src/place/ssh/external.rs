//! An external cluster on SSH hosts.

use notation::yaml::{Problem, Spanned};
use serde::Deserialize;

use crate::place::external::port_problems;
use crate::place::{ExternalNodes, Restart, Tls};

/// The key `running`, which describes the external nodes. All fields can be left out: `running: {}`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Running {
    /// The command that starts a node again on its host, for a shell.
    restart: Option<Spanned<String>>,
    /// The ports of each node, if they differ from the store's defaults.
    ports: Option<Vec<Spanned<u16>>>,
    /// The TLS settings, if the nodes demand TLS.
    pub(super) tls: Option<Tls>,
    /// A file with a token, a password or `user:password`, if the nodes demand a login.
    pub(super) token_file: Option<Spanned<String>>,
}

impl Running {
    pub(super) fn nodes(&self) -> ExternalNodes {
        let restart = self.restart.as_ref().map(|command| command.value.clone());
        let restart = restart.map_or(Restart::Unknown, Restart::Command);
        ExternalNodes::new(restart, self.ports.as_deref())
    }

    pub(super) fn problems(&self) -> Vec<Problem> {
        let restart = self.restart.iter().filter(|command| command.trim().is_empty());
        let restart = restart.map(|command| {
            Problem::error(command.location(), "an empty command")
                .note("leave `restart` out if nodes cannot be started again")
        });
        restart.chain(port_problems(self.ports.as_deref())).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::place::Inventory;

    fn parse(running: &str) -> Result<Inventory, String> {
        let text = format!("ssh:\n  hosts: [db1]\n  running: {running}\n");
        Inventory::parse("lab.yaml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn all_fields_can_be_left_out() {
        let usual = [2379, 2380];
        let place = parse("{}").unwrap();
        let running = place.running().unwrap();
        assert_eq!((running.restart.command(), running.ports(&usual)), (None, usual.to_vec()));
        let place = parse("{ restart: systemctl start etcd, ports: [12379, 12380] }").unwrap();
        let running = place.running().unwrap();
        assert_eq!(running.restart.command(), Some("systemctl start etcd"));
        assert_eq!(running.ports(&usual), [12379, 12380]);

        let place = Inventory::parse("lab.yaml", "ssh: { hosts: [db1] }").unwrap();
        assert!(place.running().is_none());
    }

    #[test]
    fn mistakes_are_shown_with_their_line() {
        for (running, expected) in [
            ("{ ports: [2379, 0] }", "0 is not a port"),
            ("{ ports: [2380, 2380] }", "port 2380 is given twice"),
            ("{ restart: ' ' }", "an empty command"),
            ("{ token_file: missing.txt }", "missing.txt"),
            ("{ port: [2379] }", "did you mean `ports`?"),
        ] {
            let error = parse(running).unwrap_err();
            assert!(error.contains(expected) && error.contains("┌ lab.yaml:3:"), "{error}");
        }
        let error = parse("").unwrap_err();
        assert!(error.contains("allowed: restart, ports, tls"), "{error}");
    }
}
