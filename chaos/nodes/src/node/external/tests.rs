//! The store is a process of its own: see `fake_store`.

use hosts::proc::ProcessStat;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use testkit::Deadline;

use super::fake_store::FakeStore;
use super::listener::Listener;
use super::*;

fn state(pid: i32) -> Option<char> {
    ProcessStat::of(pid).map(|stat| stat.state)
}

#[tokio::test]
async fn a_store_that_was_killed_or_stopped_is_started_again() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    assert_eq!(node.pid(), Some(store.pid()));
    for is_killed in [true, false] {
        let earlier = node.pid().unwrap();
        let ended = if is_killed { node.kill().await } else { node.stop().await };
        assert_eq!(ended.unwrap(), earlier);
        assert!(state(earlier).is_none() && node.pid().is_none() && node.is_disturbed());
        assert_eq!(node.poll_exit().await.unwrap(), None, "it was asked to end");
        node.start().await.unwrap();
        node.ready().await.unwrap();
        assert!(node.pid().is_some_and(|pid| pid != earlier) && !node.is_disturbed());
    }
    // Starting a running node does nothing.
    let pid = node.pid();
    node.start().await.unwrap();
    assert_eq!(node.pid(), pid);
}

#[tokio::test]
async fn a_store_is_suspended_only_until_the_end() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    assert_eq!(node.pause().await.unwrap(), store.pid());
    assert!(state(store.pid()) == Some('T') && node.is_paused());
    assert_eq!(node.resume().await.unwrap(), store.pid());
    assert!(state(store.pid()) != Some('T') && !node.is_paused() && !node.is_disturbed());

    node.pause().await.unwrap();
    node.end().await.unwrap();
    assert!(state(store.pid()).is_some_and(|state| state != 'T') && !node.is_disturbed());
    // After a violation, the store keeps running.
    node.halt().await.unwrap();
    node.discard().await.unwrap();
    assert!(state(store.pid()).is_some_and(|state| state != 'T'));
}

/// Dropping the node simulates a killed agent.
#[tokio::test]
async fn a_store_that_nobody_heals_any_more_is_resumed() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    node.pause().await.unwrap();
    drop(node);
    let deadline = Deadline::start();
    while state(store.pid()) == Some('T') {
        sleep(deadline.pause("the store to run again", &state(store.pid()))).await;
    }
    assert!(state(store.pid()).is_some_and(|state| state != 'T'));
}

/// Leaves a stop unfinished: suspends the store, so that SIGTERM stays pending, and then abandons the request.
async fn begin_to_stop(node: &mut ExternalNode) {
    node.pause().await.unwrap();
    let (pid, deadline) = (node.pid().unwrap(), Deadline::start());
    let signalled = async {
        while !has_pending_sigterm(pid) {
            sleep(deadline.pause("SIGTERM", &state(pid))).await;
        }
    };
    tokio::select! {
        stopped = node.stop() => panic!("a suspended store has stopped: {stopped:?}"),
        () = signalled => {}
    }
}

fn has_pending_sigterm(pid: i32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let pending = status.lines().find_map(|line| line.strip_prefix("ShdPnd:")).unwrap();
    u64::from_str_radix(pending.trim(), 16).unwrap() & (1 << (Signal::SIGTERM as i32 - 1)) != 0
}

#[tokio::test]
async fn a_store_that_has_not_ended_yet_is_started_again() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    begin_to_stop(&mut node).await;
    node.end().await.unwrap();
    assert!(state(store.pid()).is_none() && node.pid().is_some() && !node.is_disturbed());
}

/// Dropping the node simulates a killed agent.
#[tokio::test]
async fn a_store_that_has_not_ended_yet_is_started_again_even_if_nobody_heals_it() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    begin_to_stop(&mut node).await;
    drop(node);
    let deadline = Deadline::start();
    let is_back = || Listener::find(&store.ports).is_ok_and(|listener| listener.pid != store.pid());
    while !is_back() {
        sleep(deadline.pause("the store to run again", &state(store.pid()))).await;
    }
    assert!(state(store.pid()).is_none());
}

/// The first restart is refused, as by systemd if a service is started too often.
#[tokio::test]
async fn a_store_that_may_not_start_yet_is_started_later() {
    let (store, folder) = (FakeStore::start().await, tempfile::tempdir().unwrap());
    let refused = folder.path().join("refused").display().to_string();
    let command = format!("[ -e '{refused}' ] || {{ echo >'{refused}'; exit 1; }}; {}", store.restart());
    let mut node = store.as_node(Some(command)).await;
    node.kill().await.unwrap();
    node.end().await.unwrap();
    assert!(node.pid().is_some() && !node.is_disturbed());
}

#[tokio::test]
async fn a_store_that_is_down_is_started_at_the_end() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    node.kill().await.unwrap();
    node.end().await.unwrap();
    assert!(node.pid().is_some() && !node.is_disturbed());

    let pid = node.pid().unwrap();
    kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
    while state(pid).is_some() {
        sleep(POLL_INTERVAL).await;
    }
    let crash = node.end().await.unwrap_err();
    assert!(crash.is_crash(), "{crash}");
    assert!(node.pid().is_some_and(|later| state(later).is_some() && later != pid));
}

#[tokio::test]
async fn a_crash_is_reported_once_and_the_next_process_found() {
    let mut store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    assert_eq!(node.poll_exit().await.unwrap(), None);
    store.crash();
    let crash = node.poll_exit().await;
    let crash = crash.unwrap_err();
    assert!(crash.is_crash() && crash.to_string().starts_with("node n1: exited unexpectedly"), "{crash}");
    store.come_back().await;
    assert_eq!(node.poll_exit().await.unwrap(), None);
    assert_eq!(node.pid(), Some(store.pid()));
    node.ready().await.unwrap();
}

/// The agent shares only the network namespace with the store.
#[tokio::test]
async fn a_store_out_of_reach_gets_no_signals_but_its_crash_is_noticed() {
    let mut store = FakeStore::start().await;
    let mut node = store.as_node_out_of_reach().await;
    for result in [node.pause().await, node.kill().await, node.stop().await] {
        let error = result.unwrap_err();
        assert!(error.to_string().contains("cannot be suspended or killed"), "{error}");
    }
    assert!(state(store.pid()).is_some_and(|state| state != 'T'));
    assert!(!node.is_disturbed() && !node.is_paused());

    store.crash();
    let crash = node.poll_exit().await;
    assert!(crash.unwrap_err().is_crash() && node.pid().is_none());
    store.come_back().await;
    node.ready().await.unwrap();
    assert!(node.pid().is_some());
}

#[tokio::test]
async fn a_command_that_does_not_start_the_store_is_quoted() {
    let mut store = FakeStore::start().await;
    let command = "echo no such service >&2; exit 5".to_owned();
    let mut node = store.as_node(Some(command)).await;
    node.kill().await.unwrap();
    let error = node.start().await.unwrap_err();
    assert!(error.to_string().ends_with("exit code 5: no such service"), "{error}");
    assert!(node.is_disturbed(), "it still has to be healed");
    store.come_back().await;
    node.end().await.unwrap();
    assert_eq!(node.pid(), Some(store.pid()));
}

#[tokio::test]
async fn what_would_harm_the_store_for_ever_is_refused() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    for (result, expected) in [
        (node.kill().await.map(drop), "add `restart:`"),
        (node.stop().await.map(drop), "add `restart:`"),
        (node.await_power_off().await.map(drop), "cannot do `await_power_off`"),
        (node.copy_data().await.map(drop), "cannot do `copy_data`"),
    ] {
        let error = result.unwrap_err();
        assert!(error.to_string().contains(expected) && !error.is_crash(), "{error}");
    }
    assert!(state(store.pid()).is_some() && !node.is_disturbed());
}
