//! Protocol scenarios as scripts. Each file in `scripts/` is named after what it shows. It lists events step by step and what
//! must be true afterwards, and runs on the same cores, network and disks as the other tests.
//!
//! One command per line; `#` starts a comment. Nothing happens by itself: messages stay on the wire until they are delivered,
//! disk requests stay pending until they are synced, and clocks stand still.
//!
//! * Setup: `nodes 3` starts a cluster (`nodes 3 narrow`: with one entry per append); `disk 2 term 3 log 1:a 2:b` replaces a disk
//!   and restarts its node; `begin 1` makes leader 1 write the first configuration; `start 4` starts a joining node.
//! * Time: `tick 1 x20`, `tick all x20`, `forget 2 3` (until they no longer reject other candidates), `campaign 1` (until it
//!   requests votes), `win 1 by 2 3` (elects it with these votes; delivers nothing else), `elect 1` and `run 10` (deliver
//!   everything), `settle`.
//! * Messages: `deliver 1->2`, `drop *->2`, `copy 1->2` (duplicates each one), `reverse 1->2`. A kind (`append`, `ack`,
//!   `heartbeat`, `heard`, `vote?`, `vote`, `timeout-now`, `read?`, `read`) and a count such as `x1` restrict the choice. It is
//!   an error if no message matches.
//! * Disks: `sync 1`, `sync 1 x1`, `crash 3` (loses what was not synced), `damage 3 keep 2`, `compact 1 keep 0`. Snapshots in
//!   flight: `deliver-snapshot 1->3`, `lose-snapshot 1->3`.
//! * Links: `cut 1 2`, `join 1 2`, `isolate 1`, `rejoin 1`, `connect` (all nodes that know each other).
//! * Clients: `propose 1 x`, `read 1 r`, `transfer 1 2`, `add-learner 1 4`, `promote 1 4`, `remove 1 2`. The prefix `refused
//!   Reason` expects a refusal for that reason.
//! * `expect …`: see `script/expect.rs`. `show state` and `show wire` print; the lines below them that start with `|` are the
//!   expected output. `UPDATE_GOLDEN=1 cargo test -p server script` updates it.

mod commands;
mod expect;
mod show;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::cluster::{Cluster, id};
use crate::raft::NodeId;

/// The result of a line, or its error message.
type Outcome<T = ()> = Result<T, String>;

/// A running script.
struct Script {
    cluster: Cluster,
    /// Names of reads. The token of a read is its position here.
    reads: Vec<String>,
    numbers: BTreeMap<NodeId, u64>,
}

/// Scripts can use the nodes 1 to 9.
const NODES_MAX: u64 = 9;

impl Script {
    fn new() -> Script {
        Script {
            cluster: Cluster::new(0, 0),
            reads: Vec::new(),
            numbers: (1..=NODES_MAX).map(|number| (id(number), number)).collect(),
        }
    }

    fn number(&self, node: NodeId) -> u64 {
        self.numbers[&node]
    }

    /// All nodes by number.
    fn nodes(&self) -> Vec<u64> {
        let mut numbers: Vec<u64> = self.cluster.nodes.keys().map(|node| self.number(*node)).collect();
        numbers.sort_unstable();
        numbers
    }

    /// Runs one line and returns its output.
    fn line(&mut self, line: &str) -> Outcome<String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            ["expect", what @ ..] => self.expect(what).map(|()| String::new()),
            ["show", what @ ..] => self.show(what),
            ["refused", reason, command @ ..] => match self.command(command) {
                Err(error) if error.contains(&format!("refused: {reason}")) => Ok(String::new()),
                Err(error) => Err(format!("expected a refusal with {reason}, but: {error}")),
                Ok(()) => Err(format!("expected a refusal with {reason}, but it succeeded")),
            },
            command => self.command(command).map(|()| String::new()),
        }
    }
}

/// Prints the current line of the script if a core panics.
struct PanicLocation<'a>(&'a Path, usize);

impl Drop for PanicLocation<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("panicked at {}:{}", self.0.display(), self.1);
        }
    }
}

/// Runs a script. Returns its text with the current output, or the first error and its line.
fn run(path: &Path, text: &str, update: bool) -> Outcome<String> {
    let mut script = Script::new();
    let mut place = PanicLocation(path, 0);
    let mut printed = String::new();
    let mut lines = text.lines().zip(1..).peekable();
    while let Some((line, number)) = lines.next() {
        place.1 = number;
        let at = |error: String| format!("{}:{number}: {error}", path.display());
        let command = line.split('#').next().unwrap_or_default().trim();
        if command.starts_with('|') {
            return Err(at("output without a command".to_owned()));
        }
        printed.push_str(line);
        printed.push('\n');
        if command.is_empty() {
            continue;
        }
        let shown = script.line(command).map_err(at)?;
        let mut stored = String::new();
        while let Some((line, _)) = lines.next_if(|(line, _)| line.starts_with('|')) {
            stored.push_str(line.trim_start_matches('|').trim());
            stored.push('\n');
        }
        if !update && stored != shown {
            let advice = "if that is meant, run with UPDATE_GOLDEN=1";
            return Err(at(format!("printed\n{shown}expected\n{stored}{advice}")));
        }
        for line in shown.lines() {
            printed.push_str(&format!("| {line}\n"));
        }
    }
    Ok(printed)
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src/raft/tests/scripts")
}

fn check(name: &str) {
    let path = folder().join(format!("{name}.txt"));
    let text = fs::read_to_string(&path).unwrap();
    let update = std::env::var_os("UPDATE_GOLDEN").is_some();
    let printed = run(&path, &text, update).unwrap_or_else(|error| panic!("{error}"));
    if update {
        fs::write(&path, printed).unwrap();
    }
}

macro_rules! scripts {
    ($($name:ident),* $(,)?) => {
        const NAMES: &[&str] = &[$(stringify!($name)),*];
        $(#[test] fn $name() { check(stringify!($name)); })*
    };
}

scripts! {
    a_candidate_follows_the_leader_of_its_term,
    a_damaged_follower_is_refilled_before_it_is_trusted,
    a_follower_far_behind_gets_a_snapshot,
    a_heartbeat_commits_no_more_than_its_receiver_holds,
    a_joint_change_outlives_a_crash_in_its_middle,
    a_late_shorter_append_takes_nothing_away,
    a_late_sync_of_an_overwritten_entry_makes_nothing_durable,
    a_leader_does_not_count_itself_before_its_disk_is_done,
    a_leader_may_commit_before_its_own_disk_is_done,
    a_leader_that_alone_knows_of_its_removal_leads_again,
    a_leader_that_hears_no_majority_gives_up,
    a_learner_does_not_count,
    a_learner_that_blocks_elections_leads_once,
    a_lost_window_is_sent_again,
    a_new_leader_counts_its_first_entry_only_when_it_is_durable,
    a_partitioned_leader_rejoins_and_drops_uncommitted_entries,
    pre_vote_keeps_a_partitioned_node_from_disrupting_the_leader,
    a_read_needs_a_round_that_began_after_it,
    a_read_of_a_deposed_leader_fails_and_the_next_one_reads_its_own_term,
    a_removed_leader_counts_itself_no_more_and_leaves,
    a_split_vote_ends_with_the_next_term,
    a_vote_lost_before_its_fsync_was_never_given,
    an_ack_for_an_overwritten_entry_counts_for_nothing,
    duplicates_and_reordered_appends_change_nothing,
    figure_7_a_candidate_with_a_shorter_log_loses,
    figure_8_an_entry_of_an_earlier_term_is_not_committed_by_counting,
    figure_8_an_entry_of_the_own_term_commits_those_before_it,
    the_logs_of_figure_7_converge,
    leadership_is_transferred_under_load,
}

#[test]
fn every_script_is_run() {
    let mut found: Vec<String> = fs::read_dir(folder())
        .unwrap()
        .map(|item| item.unwrap().path().file_stem().unwrap().to_string_lossy().into_owned())
        .collect();
    found.sort();
    let mut names = NAMES.to_vec();
    names.sort_unstable();
    assert_eq!(found, names);
}

#[test]
fn errors_are_reported_with_their_line() {
    for (text, error) in [
        ("nodes 3\n\nexpect leader 1", "x:3: no node leads"),
        ("nodes 3\njump 1", "x:2: unknown command `jump 1`"),
        ("nodes 3\ndeliver 1->2", "x:2: no such message on the wire"),
        ("nodes 3\nsync 1", "x:2: node 1 has 0 pending disk requests"),
        ("nodes 3\ntick 7", "x:2: there is no node 7"),
        ("nodes 3\npropose 2 a", "x:2: refused: NotLeader(None)"),
        ("# nothing\n| 1 follower", "x:2: output without a command"),
        (
            "nodes 1\nshow state",
            "x:2: printed\n1 follower term 0 log commit 0\nexpected\n\
             if that is meant, run with UPDATE_GOLDEN=1",
        ),
        ("nodes 1\nexpect log 1 = 1:a", "x:2: got ``, expected `1:a`"),
        (
            "nodes 1\nelect 1\nrefused NotLeader propose 1 a",
            "x:3: expected a refusal with NotLeader, but it succeeded",
        ),
    ] {
        assert_eq!(run(Path::new("x"), text, false), Err(error.to_owned()));
    }
}
