//! The successes and errors of all loads of a command. Without one success, a command has measured nothing, and does not exit with 0.

use record::{ErrorCounts, Load};

use super::INVALID;

#[derive(Debug, Default)]
pub(super) struct Tally {
    ok: u64,
    pub(super) errors: ErrorCounts,
}

impl Tally {
    pub(super) fn of(load: &Load) -> Tally {
        let mut tally = Tally::default();
        tally.add(load);
        tally
    }

    pub(super) fn add(&mut self, load: &Load) {
        self.ok = self.ok.saturating_add(load.counts.ok);
        let operations = load.operations.values();
        self.errors.extend(operations.flat_map(|operation| &operation.errors));
    }

    /// The error if nothing has succeeded. `subject` names the loads, as in `the run`.
    pub(super) fn failure(&self, subject: &str) -> Option<String> {
        (self.ok == 0).then(|| match self.errors.most_frequent() {
            Some((error, _)) => {
                record::format::printable(&format!("no operation of {subject} has succeeded: {error}"))
            }
            None => format!("{subject} has sent no operation: use a longer duration, or a higher rate"),
        })
    }

    /// The exit code of a command that would otherwise end with `code`. Prints the reason if it differs.
    pub(super) fn exit_code(&self, subject: &str, code: u8) -> u8 {
        let Some(failure) = self.failure(subject).filter(|_| code == 0) else {
            return code;
        };
        edges::say!("error: {failure}");
        INVALID
    }
}
