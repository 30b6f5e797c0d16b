//! What the errors of a testbed mean for its run.

use std::path::Path;

use judge::facts::{FailedNode, FailureKind, RunError};
use record::Nanos;

use super::ClusterError;

impl RunError for ClusterError {
    fn failed_node(&self, at: Nanos) -> Option<FailedNode> {
        self.is_crash().then(|| failure_of(self, at))
    }
}

pub(super) fn failure_of(error: &ClusterError, at: Nanos) -> FailedNode {
    let (node, kind) = match error {
        ClusterError::Disorderly(crash) => return failure_of(crash, at),
        ClusterError::NotReady { node, .. } | ClusterError::Spawn { node, .. } => {
            (Some(node), FailureKind::LateStart)
        }
        ClusterError::EndedEarly { node, .. } => (Some(node), FailureKind::ExitDuringStart),
        ClusterError::OutOfMemory { node } => (Some(node), FailureKind::OutOfMemory),
        ClusterError::Crashed { node, .. } => (Some(node), FailureKind::Exit),
        _ => (None, FailureKind::Exit),
    };
    FailedNode { kind, ..FailedNode::exit(node.cloned(), at, error.to_string()) }
}

/// The free space on the disk that holds a directory, if it is known.
pub fn free_bytes(folder: &Path) -> Option<u64> {
    let disk = nix::sys::statvfs::statvfs(folder).ok()?;
    Some(disk.blocks_available() * disk.fragment_size())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use judge::facts::RunErrors;

    use super::*;
    use crate::testbed::LateStart;

    #[test]
    fn the_first_reason_to_abort_counts_and_its_cause_is_reported_once() {
        let mut errors = RunErrors::default();
        let shared = errors.abort.clone();
        let [cause, other] = ["kill", "stop"].map(|what| ClusterError::Unsupported(what.to_owned()));
        errors.abort_after("healing has failed", &cause);
        assert!(!shared.request("the quota is full".to_owned()));
        assert_eq!(shared.reason(), Some(format!("healing has failed: {cause}")));
        errors.add(&cause, "");
        errors.add(&other, "");
        assert_eq!(errors.outage_errors, [other.to_string()]);
        errors.add(&other, "healing again");
        errors.add_tool_error(&other, "");
        assert_eq!((errors.outage_errors.len(), errors.tool_errors.len()), (1, 0));
    }

    #[test]
    fn a_late_start_of_a_store_file_is_no_crash_but_an_exit_is() {
        let mut errors = RunErrors::default();
        errors.start_limit = Duration::from_nanos(60);
        let late = LateStart::default().of("n2".to_owned(), "store".to_owned());
        // What an exit says decides nothing.
        let exit = ClusterError::OnHost { host: "db2".to_owned(), what: late.to_string(), is_crash: true };
        for error in [late, exit] {
            errors.add_at(100, &error, "");
        }
        assert!(
            matches!(&errors.failure_messages()[..], [_, late] if late.contains("not ready")),
            "{errors:?}"
        );
        assert_eq!((errors.waits_for_starts().next(), errors.crashes().count()), (Some(40..100), 1));
    }

    #[test]
    fn a_store_is_not_blamed_for_a_full_disk_of_a_host() {
        let mut errors = RunErrors::default();
        errors.add(&ClusterError::OutOfMemory { node: "n2".to_owned() }, "");
        errors.check_free_space_on("db2", u64::MAX);
        assert!(!errors.explain_outage());
        for host in ["db2", "db2", "db3"] {
            errors.check_free_space_on(host, 3 << 20);
        }
        assert!(errors.explain_outage());
        let [first, _] = &errors.outage_errors[..] else {
            panic!("each disk is reported once: {errors:?}");
        };
        assert!(first.starts_with("the disk of db2 is full: 3.00 MiB are free"), "{first}");
    }
}
