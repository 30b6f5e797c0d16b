//! Failures of the environment of a run: exit code 5, a message with advice, and no leftovers.

use std::process::{Command, Stdio};

use crate::runs::{Scratch, block_on, chaos, signal, text, wait_for_line};
use nix::sys::signal::Signal;

/// A server with Toxiproxy's API, outside of the run.
struct Server {
    url: String,
    /// Dropped to stop the server.
    stop: Option<tokio::sync::oneshot::Sender<()>>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Server {
    fn start() -> Server {
        let (sender, receiver) = std::sync::mpsc::channel();
        let (stop, stopped) = tokio::sync::oneshot::channel();
        let thread = std::thread::spawn(move || {
            block_on(async {
                let embedded = nodes::proxy::Embedded::new(0);
                let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
                sender.send(embedded.serve_api(listener).unwrap()).unwrap();
                let _ = stopped.await;
                embedded.shutdown().await;
            });
        });
        Server { url: format!("http://{}", receiver.recv().unwrap()), stop: Some(stop), thread: Some(thread) }
    }

    /// The names of the server's proxies.
    fn names(&self) -> Vec<String> {
        block_on(async {
            let server = nodes::proxy::FaultProxy::remote(&self.url).await.unwrap();
            let proxies = server.proxies().await.unwrap();
            server.shutdown().await;
            proxies.into_iter().map(|proxy| proxy.name).collect()
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.stop.take());
        let _ = self.thread.take().map(std::thread::JoinHandle::join);
    }
}

#[test]
fn heal_removes_the_leftovers_of_a_killed_run() {
    let (server, scratch) = (Server::start(), Scratch::new());
    let (scenario, out) = (scratch.scenario("60s"), scratch.out().display().to_string());
    let mut child = chaos(&["run", &scenario, "--out", &out, "--toxiproxy", &server.url])
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_line(&mut child, "cluster is up");
    assert_eq!(server.names().len(), 9);

    let early = chaos(&["heal", &out]).output().unwrap();
    assert_eq!(early.status.code(), Some(5), "{}", text(&early.stderr));
    assert!(text(&early.stderr).contains("is still running"), "{}", text(&early.stderr));

    signal(&child, Signal::SIGKILL);
    child.wait().unwrap();
    assert_eq!(server.names().len(), 9, "a killed run cannot delete them");
    for expected in ["deleted 9 proxies", "nothing to remove"] {
        let healed = chaos(&["heal", &out]).output().unwrap();
        assert!(healed.status.success(), "{}", text(&healed.stderr));
        assert!(text(&healed.stdout).contains(expected), "{}", text(&healed.stdout));
        assert_eq!(server.names(), [""; 0]);
        scratch.wait_until_gone();
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_toxiproxy_server_that_exits_during_a_run_is_an_environment_error() {
    let (server, scratch) = (Server::start(), Scratch::new());
    let (scenario, out) = (scratch.scenario("6s"), scratch.out().display().to_string());
    let mut child = chaos(&["run", &scenario, "--out", &out, "--toxiproxy", &server.url])
        .stderr(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait_for_line(&mut child, "injected: kill");
    drop(server);
    assert_eq!(child.wait().unwrap().code(), Some(5));
    let reason = scratch.verdict().reason;
    assert!(reason.contains("toxiproxy server") && reason.contains("start one there"), "{reason}");
    scratch.wait_until_gone();
}

/// Mounts a small disk and fills it, except for a number of kilobytes, as soon as the run writes its history there.
const FULL_DISK: &str = r#"
    mount -t tmpfs -o size=600m none "$1" || exit 99
    (until [ -s "$1/run/history.jsonl" ]; do sleep 0.1; done
    left=$(df -k "$1" | awk 'END { print $4 }')
    head -c $(((left - $4) * 1024)) /dev/zero > "$1/filler"; [ "$4" -gt 0 ] || cat /dev/zero > "$1/filler") 2>/dev/null &
    "$2" run "$3" --out "$1/run"
    code=$?
    kill $! 2>/dev/null
    exit $code
"#;

#[test]
#[ignore = "needs the right to mount a disk of its own"]
fn a_full_disk_ends_the_run_with_a_message() {
    on_a_full_disk(0, "20s", "No space left on device");
}

/// Here the history can still be written, but the nodes have no space for their logs.
#[test]
#[ignore = "needs the right to mount a disk of its own"]
fn a_nearly_full_disk_is_an_environment_error() {
    on_a_full_disk(20_000, "16s", "is full");
}

fn on_a_full_disk(left_kb: u32, length: &str, sentence: &str) {
    let scratch = Scratch::new();
    let (scenario, disk) = (scratch.scenario(length), scratch.folder.path().join("disk"));
    std::fs::create_dir(&disk).unwrap();
    // Nodes check for free space when they start, so one has to start after the disk is full.
    let repeated = std::fs::read_to_string(&scenario).unwrap();
    let repeated = repeated.replace("for: 500ms", "for: 500ms\n    every: 4s\n    times: 4");
    std::fs::write(&scenario, repeated).unwrap();
    let output = Command::new("unshare")
        .args(["--mount", "--map-root-user", "sh", "-c", FULL_DISK, "sh"])
        .args([
            disk.as_os_str(),
            env!("CARGO_BIN_EXE_chaos").as_ref(),
            scenario.as_ref(),
            left_kb.to_string().as_ref(),
        ])
        .stdin(Stdio::null())
        .output();
    let printed = output.as_ref().map(|output| text(&output.stderr)).unwrap_or_default();
    let output = output.unwrap();
    assert_eq!(output.status.code(), Some(5), "{printed}");
    let printed = printed + &text(&output.stdout);
    assert!(printed.contains(sentence), "{printed}");
    scratch.wait_until_gone();
}
