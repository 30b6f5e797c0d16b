//! Mistakes in `locks`, and in what `guarantees` allow them.

use super::Check;
use crate::model::{Anomaly, Cause, Guarantee};

impl Check<'_> {
    pub(super) fn locks(&mut self) {
        let file = self.file;
        let Some(locks) = &file.locks else { return };
        self.duration(locks.min_ttl.as_ref());
        self.duration(locks.grace.as_ref());
        match file.client.builtin.as_ref().map(|name| name.as_str()) {
            Some("redis" | "valkey") if locks.tokens => {
                self.refuse(locks.location(), "`SET NX PX` gives no fencing tokens", "leave out `tokens`");
            }
            Some("etcd" | "redis" | "valkey") => {}
            None if file.client.requests().is_none() => {}
            _ => {
                let advice = "leave out `locks`, or write a client program with `acquire` and `release`";
                self.refuse(locks.location(), "this client has no locks", advice);
            }
        }
    }

    /// Checks that `after` fits the anomalies of its entry.
    pub(super) fn cause(&mut self, guarantee: &Guarantee) {
        let Some(after) = &guarantee.after else { return };
        let is_expiry = |anomaly: &Anomaly| matches!(anomaly, Anomaly::EarlyExpiry | Anomaly::LateExpiry);
        let (message, advice) = if matches!(after.value, Cause::ClockJump | Cause::ClockDrift) {
            if guarantee.allows.iter().all(is_expiry) {
                return;
            }
            (
                "a clock excuses only `early-expiry` and `late-expiry`",
                "give other anomalies an entry of their own",
            )
        } else if guarantee.allows.iter().any(is_expiry) {
            (
                "an early or late expiry needs the fault of a clock",
                "allowed: clock-jump, clock-drift; `lost-writes` covers lost locks",
            )
        } else if guarantee.allows.contains(&Anomaly::LostWrites) {
            return;
        } else {
            ("`after` is only for `lost-writes`", "leave it out, or add `lost-writes` to `allows`")
        };
        self.refuse(after.location(), message, advice);
    }
}

#[cfg(test)]
mod tests {
    use crate::StoreFile;

    #[test]
    fn locks_need_their_client_and_an_expiry_needs_a_clock() {
        let allowing = |entry: &str| format!("guarantees: [{{ allows: {entry}, source: s }}]");
        for (client, rest, expected) in [
            ("command: [b]", "locks:", "valid"),
            ("builtin: nats", "locks:", "this client has no locks"),
            ("builtin: redis", "locks: { tokens: true }", "no fencing tokens"),
            ("builtin: etcd", "locks: { grace: soon }", "not a duration"),
            ("builtin: etcd", &allowing("[late-expiry], after: clock-jump"), "valid"),
            ("builtin: etcd", &allowing("[late-expiry], after: kill"), "needs the fault of a clock"),
            ("builtin: etcd", &allowing("[lost-writes], after: clock-drift"), "a clock excuses only"),
        ] {
            let text = format!(
                "name: a\nports: [p]\nnode: {{ command: [a, '{{p}}'] }}\nclient: {{ {client} }}\n{rest}\n"
            );
            match StoreFile::parse("a.yaml".as_ref(), &text) {
                Ok(_) => assert_eq!(expected, "valid", "{rest}"),
                Err(error) => assert!(expected != "valid" && error.to_string().contains(expected), "{error}"),
            }
        }
    }
}
