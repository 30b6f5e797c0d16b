//! Whole scenarios on the example of a store, [`stores::example`].

#[path = "../../../../loadgen/src/target/example/program.rs"]
mod program;

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use record::{CheckName, CheckStatus, Outcome, Verdict};
    use tokio::sync::watch;

    use super::program;
    use crate::runner::{self, RunOptions};
    use crate::scenario::Scenario;

    /// Runs a whole scenario with these settings, as `chaos run` does.
    async fn run(launcher: String, settings: &str) -> Verdict {
        let text = format!(
            "name: example\n\
             cluster: {{ target: lines, nodes: 1, with: {settings} }}\n\
             workload: {{ mix: {{ put: 1, get: 1 }}, rate: 200/s }}\n\
             duration: 4s\n\
             checks: {{ recovers_within: false }}\n\
             faults:\n\
             - kill: {{ target: leader, at: 1s, for: 300ms }}\n\
             - latency: {{ target: n1, links: clients, delay: 50ms, at: 2s, for: 1s }}\n"
        );
        let scenario = Scenario::parse("example.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        let folder = tempfile::tempdir().unwrap();
        let options =
            RunOptions { node_command: vec![launcher], ..RunOptions::in_folder(folder.path().join("run")) };
        let (_sender, interrupt) = watch::channel(false);
        let result = runner::run(None, &scenario, &options, interrupt, &|_| {}).await;
        result.verdict().unwrap()
    }

    #[tokio::test]
    async fn it_keeps_its_writes_through_a_kill_and_slow_links() {
        let Some(launcher) = program::install() else {
            return;
        };
        let verdict = run(launcher, "{}").await;
        assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
        for name in [CheckName::Linearizable, CheckName::NoCrashes, CheckName::ServesAgain] {
            let check = verdict.checks.iter().find(|check| check.name == name).unwrap();
            assert_eq!(check.status, CheckStatus::Pass, "{verdict:#?}");
        }
    }

    #[tokio::test]
    async fn with_its_data_in_memory_it_is_found_out() {
        let Some(launcher) = program::install() else {
            return;
        };
        let verdict = run(launcher, "{ data: memory }").await;
        assert_eq!(verdict.outcome, Outcome::Violation, "{verdict:#?}");
    }
}
