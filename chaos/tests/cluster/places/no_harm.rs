//! A run spares a cluster that others use, even if its own files are wrong, and shares nothing with other users of the machines.

use std::process::Stdio;

use nix::sys::signal::Signal;
use record::{CheckStatus, Outcome, RunFolder, binary_sha256};

use super::lab::{Lab, end_run};
use super::running::{ISOLATED_LEADER, ON_ETCD};
use super::{ALL, run_until_injected, scenario};
use crate::runs::{Scratch, faults, printed, text, wait_for_line};

const RUNNING: &str = "running.yaml";
const TWO_KILLS: &str = "duration: 40s\nworkload: { rate: 50/s }\nfaults:\n  \
                         - kill: { target: n2, at: 1s, for: 1s }\n  - kill: { target: n3, at: 6s, for: 1s }\n";
const AS_NOBODY: &str = "setpriv --reuid 65534 --regid 65534 --clear-groups";

/// Runs a scenario on etcd, which has to end with an error that does not accuse the store. Returns what was printed.
fn run_to_error(lab: &Lab, place: &str, scratch: &Scratch, rest: &str) -> String {
    let file = scenario(scratch, rest);
    let printed = lab.ends(place, scratch, &[&[file.as_str()][..], &ON_ETCD].concat(), 5);
    println!("{printed}");
    let verdict = scratch.verdict();
    let accuses = verdict.checks.iter().any(|check| check.status == CheckStatus::Liveness);
    assert!(verdict.outcome == Outcome::Error && !accuses, "{verdict:#?}");
    printed
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_wrong_restart_command_costs_one_member_and_ends_the_suite() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let (file, place) = (scenario(&scratch, TWO_KILLS), lab.with_restart("sh /run/lab/stroe.sh"));
    let arguments = [&[file.as_str(), "--repeat", "3"][..], &ON_ETCD].concat();
    let output = lab.run(place, &scratch, &arguments).output().unwrap();
    let printed = printed(&output, 5);
    println!("{printed}");
    assert_eq!(printed.matches("injected: kill").count(), 1);
    let last = text(&output.stderr).lines().next_back().unwrap().to_owned();
    assert_eq!(last, "n2 on h2 is down: start it there by hand");
    assert!(!scratch.out().join("2").exists());
    assert_eq!(lab.unhealed(), ["etcd on h2 does not serve"]);
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_wrong_restart_command_is_found_before_all_members_are_killed_at_once() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let place = lab.with_restart("test $(hostname) = h1 && sh /run/lab/store.sh");
    let kill_all = "duration: 20s\nfaults:\n  - kill: { target: all, at: 1s, for: 1s }\n";
    let printed = run_to_error(&lab, place, &scratch, kill_all);
    assert!(printed.contains("a trial restart has failed: on h2") && !printed.contains("injected: "));
    assert_eq!(lab.unhealed(), ["etcd on h2 does not serve"]);
}

/// The command starts a new cluster of one at the addresses of the member.
#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_member_that_comes_back_as_another_one_ends_the_faults() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let place = lab.with_restart(
        "setsid etcd --data-dir /run/lab/h2/new --listen-peer-urls http://10.77.0.12:2380 --listen-client-urls \
         http://10.77.0.12:2379 --advertise-client-urls http://10.77.0.12:2379 >/dev/null 2>&1 &",
    );
    let file = scenario(&scratch, TWO_KILLS);
    let arguments = [&[file.as_str()][..], &ON_ETCD].concat();
    let output = lab.run(place, &scratch, &arguments).output().unwrap();
    // A client may be the first to notice, by a read that lacks the data.
    let verdict = scratch.verdict();
    assert!(matches!(verdict.outcome, Outcome::Error | Outcome::Violation), "{output:?}");
    assert!(verdict.reason.contains("n2 on h2: was the member"), "{output:?}");
    assert!(
        text(&output.stderr)
            .ends_with("n2 on h2 is down: end the process at its ports, and start it there by hand\n")
    );
    assert_eq!(faults(&scratch).len(), 1);
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_member_that_dies_by_itself_ends_the_faults() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let rest =
        "duration: 60s\nworkload: { rate: 50/s }\nfaults:\n  - kill: { target: n3, at: 50s, for: 1s }\n";
    let file = scenario(&scratch, rest);
    let mut run = lab.run(RUNNING, &scratch, &[&[file.as_str()][..], &ON_ETCD].concat());
    let mut run = run.stderr(Stdio::piped()).spawn().unwrap();
    wait_for_line(&mut run, "cluster is up");
    // The host has processes of its own.
    lab.on("h1", "kill -s KILL $(grep -l '^etcd$' /proc/[0-9]*/comm | cut -d / -f 3)");
    assert_eq!(run.wait().unwrap().code(), Some(3));
    assert!(faults(&scratch).is_empty());
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn no_run_fills_the_quota_of_etcd() {
    let lab = Lab::with_etcd_flag("--quota-backend-bytes=8000000");
    let load =
        |pace: &str| format!("duration: 60s\nworkload: {{ mix: {{ put: 1 }}, value_size: 8000, {pace} }}\n");
    let before = lab.state_of_etcd();
    let refused = run_to_error(&lab, RUNNING, &Scratch::new(), &load("rate: 60/s"));
    assert!(refused.contains("would write about 27.8 MiB") && refused.contains("a quota of 7.63 MiB"));
    assert_eq!(lab.state_of_etcd(), before);

    let aborted = run_to_error(&lab, RUNNING, &Scratch::new(), &load("closed: true"));
    assert!(aborted.contains("was about to fill 90 % of its quota"));
    lab.wait_until_clean();
    assert!(lab.put_into_etcd(4));

    // The owner fills etcd up to its quota.
    while lab.put_into_etcd(100_000) {}
    let alarmed = run_to_error(&lab, RUNNING, &Scratch::new(), &load("rate: 1/s"));
    for text in ["no load was sent", "NOSPACE", "etcdctl compact", "etcdctl defrag", "etcdctl alarm disarm"] {
        assert!(alarmed.contains(text), "{text}");
    }
}

/// The second run comes by `ssh` too, or by `kubectl`.
#[test]
#[ignore = "needs root, Python 3.10, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_second_run_is_refused_until_the_first_has_ended() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let first = run_until_injected(&lab, RUNNING, &scratch, ISOLATED_LEADER, &ON_ETCD);
    for place in [RUNNING, "running_pods.yaml"] {
        let printed = run_to_error(&lab, place, &Scratch::new(), "duration: 5s\n");
        assert!(printed.contains("another run is testing this cluster (process "));
        assert_eq!(lab.tables().len(), 3);
    }
    end_run(first, Signal::SIGKILL);
    lab.wait_until_clean();
    let scratch = Scratch::new();
    let next = run_until_injected(&lab, RUNNING, &scratch, ISOLATED_LEADER, &ON_ETCD);
    assert_eq!(end_run(next, Signal::SIGINT), Some(130));
}

/// Prints each port of the loopback interface at which etcd responds.
const ASK_ALL_PORTS: &str = r#"for port in $(ss -ltnH src 127.0.0.1 | grep -o "127.0.0.1:[0-9]*" | cut -d : -f 2); do
    timeout 5 bash -c "exec 3<>/dev/tcp/127.0.0.1/$port; printf \"GET /version HTTP/1.0\r\n\r\n\" >&3; cat <&3" 2>&1 |
        grep -q etcdserver && echo $port
done; true"#;

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn other_users_do_not_reach_the_cluster_through_the_ports_of_a_run() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let latency = "latency: { target: n1, delay: 1ms, at: 1s, for: 50s }";
    let run = run_until_injected(&lab, RUNNING, &scratch, latency, &ON_ETCD);
    let ask = |user: &str| {
        let script = format!("cd /; {user} bash -c '{ASK_ALL_PORTS}'");
        [lab.here(&script), lab.on("h2", &script)].map(|ports| ports.lines().count())
    };
    let (own, others) = (ask(""), ask(AS_NOBODY));
    assert_eq!(end_run(run, Signal::SIGINT), Some(130));
    // Two ports for each member, and the proxies: all of them here, and its own on a host.
    assert_eq!((own, others), ([6 + 9, 6 + 2], [0, 0]));
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn a_copy_that_another_user_has_put_on_a_host_is_never_run() {
    let lab = Lab::with_hosts();
    let checksum = binary_sha256(env!("CARGO_BIN_EXE_chaos").as_ref()).unwrap();
    let (folder, short) = ("/root/.cache/whitewater", "duration: 3s\nworkload: { rate: 100/s }\n");
    let copy = format!("{folder}/chaos-{checksum}");
    lab.on(
        "h2",
        &format!("mkdir -p {folder}; printf '#!/bin/sh\\n: >/root/ran\\n' >{copy}; chmod 755 {copy}; chown -R 65534 {folder}"),
    );
    let scratch = Scratch::new();
    let printed = lab.ends(ALL, &scratch, &[&scenario(&scratch, short)], 5);
    assert!(printed.contains(&format!("cannot use h2: {folder} belongs to user 65534")), "{printed}");

    lab.on("h2", &format!("chown 0 {folder}"));
    let scratch = Scratch::new();
    let output = lab.run(ALL, &scratch, &[&scenario(&scratch, short)]).output().unwrap();
    assert_eq!(scratch.verdict().outcome, Outcome::Pass, "{output:?}");
    lab.on("h2", &format!("test ! -e /root/ran && test -O {copy}"));
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_violation_ends_the_suite() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let rest = "duration: 6s\nworkload: { rate: 100/s, keys: 2, reads: serializable }\nchecks: { linearizable: true }\n\
                faults: [latency: { target: follower, delay: 300ms, at: 1s, for: 3s }]\n";
    let file = scenario(&scratch, rest);
    let arguments = [&[file.as_str(), "--repeat", "9"][..], &ON_ETCD].concat();
    let printed = lab.ends(RUNNING, &scratch, &arguments, 1);
    // A run may miss the stale reads.
    let outcome = |number: usize| {
        let run = RunFolder::open(scratch.out().join(number.to_string())).ok()?;
        Some(run.read_verdict().unwrap().unwrap().outcome)
    };
    let outcomes = Vec::from_iter((1..=9).map_while(outcome));
    let first = outcomes.iter().position(|outcome| *outcome == Outcome::Violation);
    assert_eq!(first, Some(outcomes.len() - 1), "{printed}");
    assert!(printed.contains(&format!("{} further runs left out", 9 - outcomes.len())), "{printed}");
}
