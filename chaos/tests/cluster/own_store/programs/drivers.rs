//! What a loop does with a driver that blocks, breaks or is shared. These checks speak the protocol themselves, to see every line.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;

use serde_json::{Value, json};
use testkit::eventually;

use super::{Bench, LIMIT};

/// A timeout that a check waits for. Any request may miss it, so those that must succeed are repeated.
const SHORT_MS: u64 = 50;
/// A timeout that no request reaches.
const LONG_MS: u64 = 50_000;

pub(super) fn are_handled(bench: &Bench, command: &str) {
    let start = |mode: &str, timeout_ms: u64| {
        Program::start(bench.scratch.folder.path(), &format!("exec {command} {mode}"), timeout_ms)
    };
    for mode in ["", "shared"] {
        late_requests_are_unknown_once(start(mode, SHORT_MS));
        blocked_calls_are_rationed(start(mode, SHORT_MS));
    }
    too_many_blocked_calls_end_the_program(start("", 1));
    idle_clients_go_after_a_second_unknown(start("", LONG_MS));
    a_shared_client_is_opened_once(start("shared", LONG_MS));
    a_broken_shared_client_is_replaced(start("shared", SHORT_MS));
}

fn late_requests_are_unknown_once(mut program: Program) {
    assert_eq!(program.write("n1", "waits"), "unknown");
    assert_eq!(program.write("n3", "expired"), "unknown");
    eventually("the release", || {
        let kind = program.write("n1", "releases");
        (kind == "ok").then_some(()).ok_or(kind)
    });
    program.read("n3", "serial");
    assert_eq!(program.write("n1", "blocks"), "unknown");
    assert_eq!(program.read("n3", "expired"), Value::Null);

    program.send("write", "n1", "blocks");
    drop(program.child.stdin.take());
    assert_eq!(program.answer().unwrap()["type"], "unknown");
    program.ends_with(0);
}

fn blocked_calls_are_rationed(mut program: Program) {
    eventually("requests to be refused", || {
        let kinds = program.write_all(&[("n1", "blocks"); 64]);
        let refused = kinds.iter().filter(|kind| kind.as_str() == "fail").count();
        (refused > 0).then_some(()).ok_or(kinds)
    });
    program.read("n5", "k");
    eventually("the node to be served as before", || {
        let kinds = program.write_all(&[("n1", "k"); 8]);
        (kinds == ["ok"; 8]).then_some(()).ok_or(kinds)
    });
    program.ends_with(0);
}

fn too_many_blocked_calls_end_the_program(mut program: Program) {
    for _ in 0..1024 {
        assert_eq!(program.write("n3", "k"), "unknown");
    }
    program.send("write", "n3", "k");
    program.ends_with(1);
}

fn idle_clients_go_after_a_second_unknown(mut program: Program) {
    let mut writes = vec![("n1", "waits"); 5];
    writes.push(("n1", "releases"));
    assert_eq!(program.write_all(&writes), ["ok"; 6]);
    assert_eq!(program.write("n1", "throws"), "unknown");
    assert!(program.number("n1", "serial") <= 6, "the idle clients are kept");
    for _ in 0..2 {
        assert_eq!(program.write("n1", "throws"), "unknown");
    }
    assert_eq!(program.number("n1", "serial"), 7);
    program.closes(6);
    program.ends_with(0);
}

fn a_shared_client_is_opened_once(mut program: Program) {
    let mut writes = vec![("n3", "k"); 8];
    writes.push(("n1", "releases"));
    assert_eq!(program.write_all(&writes), ["ok"; 9]);
    assert_eq!(program.write_all(&[("n3", "throws"); 3]), ["unknown"; 3]);
    assert_eq!(program.write("n3", "k"), "ok");
    assert_eq!(program.number("n5", "serial"), 3, "one for each node");
    assert_eq!(program.write_all(&[("n2", "k"); 3]), ["fail"; 3]);
    program.send("read", "n2", "whitewater-probe");
    assert_eq!(program.answer().unwrap()["type"], "unknown");
    program.ends_with(0);
}

fn a_broken_shared_client_is_replaced(mut program: Program) {
    // The first attempt to open this one never ends.
    let first = program.number("n4", "serial");
    let mut errors = 4;
    eventually("a successor", || {
        errors += 4;
        for _ in 0..errors {
            assert_eq!(program.write("n4", "blocks"), "unknown");
        }
        (program.number("n4", "serial") != first).then_some(()).ok_or(errors)
    });
    program.closes(1);
    program.ends_with(0);
}

/// A process of the client of the conformance test, with the nodes n1 to n5.
struct Program {
    child: Child,
    lines: Receiver<String>,
    last_id: u64,
    unanswered: Vec<u64>,
}

impl Program {
    fn start(directory: &Path, script: &str, timeout_ms: u64) -> Program {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(directory);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let (sender, lines) = mpsc::channel();
        let mut program =
            Program { child: command.spawn().unwrap(), lines, last_id: 0, unanswered: Vec::new() };
        let output = BufReader::new(program.child.stdout.take().unwrap());
        thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        let mut open = json!({ "f": "open", "protocol": 1, "with": {}, "timeout_ms": timeout_ms });
        for node in ["n1", "n2", "n3", "n4", "n5"] {
            open["nodes"][node] = json!("127.0.0.1:0");
            open["ports"][node] = json!({});
        }
        program.request(open);
        assert_eq!(program.answer().unwrap()["type"], "ok");
        program
    }

    fn request(&mut self, mut request: Value) {
        self.last_id += 1;
        self.unanswered.push(self.last_id);
        request["id"] = json!(self.last_id);
        let line = format!("{request}\n");
        self.child.stdin.as_mut().unwrap().write_all(line.as_bytes()).unwrap();
    }

    fn send(&mut self, function: &str, node: &str, key: &str) {
        let mut request = json!({ "f": function, "node": node, "key": key });
        if function == "write" {
            request["value"] = json!("v");
        }
        self.request(request);
    }

    /// The next answer, which must be the first to its request. `None` at the end of the output.
    fn answer(&mut self) -> Option<Value> {
        let line = self.lines.recv_timeout(LIMIT);
        assert_ne!(line, Err(RecvTimeoutError::Timeout));
        let answer: Value = serde_json::from_str(&line.ok()?).unwrap();
        let id = answer["id"].as_u64().unwrap();
        assert!(self.unanswered.contains(&id), "a second answer: {answer}");
        self.unanswered.retain(|other| *other != id);
        Some(answer)
    }

    /// Writes to these nodes and keys at once, and returns the types of the answers.
    fn write_all(&mut self, writes: &[(&str, &str)]) -> Vec<String> {
        for (node, key) in writes {
            self.send("write", node, key);
        }
        let answers = writes.iter().map(|_| self.answer().unwrap());
        answers.map(|answer| answer["type"].as_str().unwrap().to_owned()).collect()
    }

    fn write(&mut self, node: &str, key: &str) -> String {
        self.write_all(&[(node, key)]).remove(0)
    }

    /// Reads until it succeeds.
    fn read(&mut self, node: &str, key: &str) -> Value {
        eventually("a read", || {
            self.send("read", node, key);
            let answer = self.answer().unwrap();
            (answer["type"] == "ok").then(|| answer["value"].clone()).ok_or(answer)
        })
    }

    fn number(&mut self, node: &str, key: &str) -> u32 {
        self.read(node, key).as_str().unwrap().parse().unwrap()
    }

    fn closes(&mut self, clients: u32) {
        eventually("clients to be closed", || {
            let closed = self.number("n5", "closed");
            (closed >= clients).then_some(()).ok_or(closed)
        });
    }

    fn ends_with(mut self, code: i32) {
        drop(self.child.stdin.take());
        assert_eq!(self.answer(), None);
        let exit = eventually("the exit", || self.child.try_wait().unwrap().ok_or("it runs"));
        assert_eq!(exit.code(), Some(code));
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
