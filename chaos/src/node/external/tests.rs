//! The store is a process of its own: see `fake_store`.

#![allow(clippy::unwrap_used)]

use loadgen::sampling::ProcessStat;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use serde::de::DeserializeOwned;

use super::fake_store::FakeStore;
use super::listener::Listener;
use super::*;

async fn order<T: DeserializeOwned>(node: &mut RunningProcess, order: NodeOrder) -> T {
    let result = node.carry_out(order).await.unwrap();
    serde_json::from_value(result).unwrap()
}

fn state(pid: i32) -> Option<char> {
    ProcessStat::of(pid).map(|stat| stat.state)
}

#[tokio::test]
async fn a_store_that_was_killed_or_stopped_is_started_again() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    assert_eq!(node.pid(), Some(store.pid()));
    for end in [NodeOrder::Kill, NodeOrder::Stop] {
        let earlier = node.pid().unwrap();
        assert_eq!(order::<i32>(&mut node, end).await, earlier);
        assert!(state(earlier).is_none() && node.pid().is_none() && node.is_disturbed());
        let crash: Option<Value> = order(&mut node, NodeOrder::EndedByItself).await;
        assert_eq!(crash, None, "it was an order");
        order::<()>(&mut node, NodeOrder::Start).await;
        order::<()>(&mut node, NodeOrder::Ready).await;
        assert!(node.pid().is_some_and(|pid| pid != earlier) && !node.is_disturbed());
    }
    // It runs.
    let pid = node.pid();
    order::<()>(&mut node, NodeOrder::Start).await;
    assert_eq!(node.pid(), pid);
}

#[tokio::test]
async fn a_store_is_suspended_only_until_the_end() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    assert_eq!(order::<i32>(&mut node, NodeOrder::Pause).await, store.pid());
    assert!(state(store.pid()) == Some('T') && node.is_paused());
    assert_eq!(order::<i32>(&mut node, NodeOrder::Resume).await, store.pid());
    assert!(state(store.pid()) != Some('T') && !node.is_paused() && !node.is_disturbed());

    order::<i32>(&mut node, NodeOrder::Pause).await;
    order::<()>(&mut node, NodeOrder::End).await;
    assert!(state(store.pid()).is_some_and(|state| state != 'T') && !node.is_disturbed());
    // After a violation, it goes on.
    order::<()>(&mut node, NodeOrder::PauseUnlessExiting).await;
    assert!(state(store.pid()).is_some_and(|state| state != 'T'));
}

/// As if the agent were killed.
#[tokio::test]
async fn a_store_that_nobody_heals_any_more_is_resumed() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    order::<i32>(&mut node, NodeOrder::Pause).await;
    drop(node);
    let deadline = Instant::now() + Duration::from_secs(10);
    while state(store.pid()) == Some('T') && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
    assert!(state(store.pid()).is_some_and(|state| state != 'T'));
}

/// A store that is suspended does not end yet when it is told to stop. An order that nobody waits for stays as it is.
async fn begin_to_stop(node: &mut RunningProcess) {
    order::<i32>(node, NodeOrder::Pause).await;
    let stop = timeout(Duration::ZERO, node.carry_out(NodeOrder::Stop));
    stop.await.unwrap_err();
}

#[tokio::test]
async fn a_store_that_has_not_ended_yet_is_started_again() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    begin_to_stop(&mut node).await;
    node.end().await.unwrap();
    assert!(state(store.pid()).is_none() && node.pid().is_some() && !node.is_disturbed());
}

/// As if the agent were killed.
#[tokio::test]
async fn a_store_that_has_not_ended_yet_is_started_again_even_if_nobody_heals_it() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    begin_to_stop(&mut node).await;
    drop(node);
    let deadline = Instant::now() + Duration::from_secs(10);
    let is_back = || Listener::find(&store.ports).is_ok_and(|listener| listener.pid != store.pid());
    while !is_back() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
    assert!(is_back() && state(store.pid()).is_none());
}

/// As systemd does if a service is started too often.
#[tokio::test]
async fn a_store_that_may_not_start_yet_is_started_later() {
    let (store, folder) = (FakeStore::start().await, tempfile::tempdir().unwrap());
    let refused = folder.path().join("refused").display().to_string();
    let command = format!(
        "[ -e '{refused}' ] || {{ echo >'{refused}'; exit 1; }}; {}",
        store.restart()
    );
    let mut node = store.as_node(Some(command)).await;
    order::<i32>(&mut node, NodeOrder::Kill).await;
    node.end().await.unwrap();
    assert!(node.pid().is_some() && !node.is_disturbed());
}

#[tokio::test]
async fn a_store_that_is_down_is_started_at_the_end() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(Some(store.restart())).await;
    order::<i32>(&mut node, NodeOrder::Kill).await;
    node.end().await.unwrap();
    assert!(node.pid().is_some() && !node.is_disturbed());

    let pid = node.pid().unwrap();
    kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
    while state(pid).is_some() {
        sleep(POLL_INTERVAL).await;
    }
    let crash = node.end().await.unwrap_err();
    assert!(crash.is_crash, "{crash}");
    assert!(
        node.pid()
            .is_some_and(|later| state(later).is_some() && later != pid)
    );
}

#[tokio::test]
async fn a_crash_is_reported_once_and_the_next_process_found() {
    let mut store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    let crash: Option<Result<i32, NodeError>> = order(&mut node, NodeOrder::EndedByItself).await;
    assert_eq!(crash, None);
    store.crash();
    let crash: Option<Result<i32, NodeError>> = order(&mut node, NodeOrder::EndedByItself).await;
    let crash = crash.unwrap().unwrap_err();
    assert!(
        crash.is_crash && crash.what.starts_with("node n1: exited unexpectedly"),
        "{crash}"
    );
    store.come_back().await;
    let crash: Option<Result<i32, NodeError>> = order(&mut node, NodeOrder::EndedByItself).await;
    assert_eq!(crash, None);
    assert_eq!(node.pid(), Some(store.pid()));
    order::<()>(&mut node, NodeOrder::Ready).await;
}

/// Its agent shares only its network.
#[tokio::test]
async fn a_store_out_of_reach_gets_no_signals_but_its_crash_is_noticed() {
    let mut store = FakeStore::start().await;
    let mut node = store.as_node_out_of_reach().await;
    for order in [NodeOrder::Pause, NodeOrder::Kill, NodeOrder::Stop] {
        let error = node.carry_out(order).await.unwrap_err();
        assert!(error.what.contains("cannot be suspended or killed"), "{error}");
    }
    assert!(state(store.pid()).is_some_and(|state| state != 'T'));
    assert!(!node.is_disturbed() && !node.is_paused());

    store.crash();
    let crash: Option<Result<i32, NodeError>> = order(&mut node, NodeOrder::EndedByItself).await;
    assert!(crash.unwrap().unwrap_err().is_crash && node.pid().is_none());
    store.come_back().await;
    order::<()>(&mut node, NodeOrder::Ready).await;
    assert!(node.pid().is_some());
}

#[tokio::test]
async fn a_command_that_does_not_start_the_store_is_quoted() {
    let mut store = FakeStore::start().await;
    let command = "echo no such service >&2; exit 5".to_owned();
    let mut node = store.as_node(Some(command)).await;
    order::<i32>(&mut node, NodeOrder::Kill).await;
    let error = node.carry_out(NodeOrder::Start).await.unwrap_err();
    assert!(error.what.ends_with("exit code 5: no such service"), "{error}");
    assert!(node.is_disturbed(), "somebody still has to heal it");
    store.come_back().await;
    node.end().await.unwrap();
    assert_eq!(node.pid(), Some(store.pid()));
}

#[tokio::test]
async fn what_would_harm_the_store_for_ever_is_refused() {
    let store = FakeStore::start().await;
    let mut node = store.as_node(None).await;
    for (order, expected) in [
        (NodeOrder::Kill, "add `restart:`"),
        (NodeOrder::Stop, "add `restart:`"),
        (NodeOrder::AwaitPowerOff, "a power loss is not possible"),
        (NodeOrder::CopyData(1), "somebody else has started"),
    ] {
        let error = node.carry_out(order).await.unwrap_err();
        assert!(error.what.contains(expected) && !error.is_crash, "{error}");
    }
    assert!(state(store.pid()).is_some() && !node.is_disturbed());
}
