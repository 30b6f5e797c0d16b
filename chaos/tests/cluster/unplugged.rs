//! Failures of the environment of a run: exit code 5, a message with advice, and no leftovers.

use std::process::{Command, Stdio};

use crate::runs::{Scratch, assert_has, block_on, end, one_kill, printed, text, without_deadlines};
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
    let child = scratch.start(&one_kill("60s"), &["--toxiproxy", &server.url], "cluster is up");
    assert_eq!(server.names().len(), 9);
    assert_has(&scratch.says("heal run", 5), &["is still running"]);
    end(child, Signal::SIGKILL);
    assert_eq!(server.names().len(), 9, "a killed run cannot delete them");
    for expected in ["deleted 9 proxies", "nothing to remove"] {
        assert_has(&scratch.says("heal run", 0), &[expected]);
        assert_eq!(server.names(), [""; 0]);
        scratch.wait_until_gone();
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_run_can_use_the_api_of_a_toxiproxy_server_and_leaves_no_proxy_there() {
    let server = Server::start();
    let scenario = "name: links\nduration: 6s\nworkload: { rate: 200/s, clients: 16 }\nfaults:\n\
        - partition: { shape: isolate, mode: refuse, target: leader, at: 1s, for: 1s }\n\
        - latency: { target: all, delay: 40ms, at: 3s, for: 1s }\n";
    Scratch::new().pass_in_time(scenario, &["--toxiproxy", &server.url]);
    let narrow = Scratch::new();
    let scenario =
        "name: narrow\nduration: 2s\nfaults: [bandwidth: { target: n1, rate: 50KB/s, at: 500ms, for: 1s }]";
    let output =
        narrow.run(&narrow.write(scenario), &["--toxiproxy", server.url.trim_start_matches("http://")]);
    assert_has(&text(&output.stdout), &["`bandwidth` to each connection"]);
    assert_eq!(server.names(), [""; 0]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_toxiproxy_server_that_exits_during_a_run_is_an_environment_error() {
    let (server, scratch) = (Server::start(), Scratch::new());
    let mut child = scratch.start(&one_kill("6s"), &["--toxiproxy", &server.url], "injected: kill");
    drop(server);
    assert_eq!(child.wait().unwrap().code(), Some(5));
    assert_has(&scratch.verdict().reason, &["toxiproxy server", "start one there"]);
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
    // Nodes check for free space when they start, so one has to start after the disk is full.
    let scenario = scratch.write(&without_deadlines(&format!(
        "name: full\nduration: {length}\nworkload: {{ rate: 300/s, clients: 16 }}\n\
         faults: [kill: {{ target: leader, at: 1s, for: 500ms, every: 4s, times: 4 }}]\n"
    )));
    std::fs::create_dir(scratch.path("disk")).unwrap();
    let mut run = Command::new("unshare");
    run.args(["--mount", "--map-root-user", "sh", "-c", FULL_DISK, "sh"]).arg(scratch.path("disk"));
    run.args([env!("CARGO_BIN_EXE_chaos"), &scenario, &left_kb.to_string()]).stdin(Stdio::null());
    assert_has(&printed(&run.output().unwrap(), 5), &[sentence]);
    scratch.wait_until_gone();
}
