//! The links of a run do what its record says.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;

use record::EventKind;

use crate::own_store::Variant;
use crate::runs::{Scratch, assert_judged_alike, chaos, faults};

#[test]
#[ignore = "needs time"]
fn slow_the_connections_of_a_link_share_its_bandwidth() {
    let scratch = Scratch::new();
    let store = Variant::tiny().write(scratch.folder.path());
    let scenario = scratch.write(
        "name: narrow\nduration: 4s\ncluster: { nodes: 1 }\n\
         workload: { rate: 50/s, clients: 16, mix: { put: 1 }, value_size: 4000, timeout: 10s }\n\
         faults: [{ bandwidth: { target: n1, links: clients, rate: 20KB/s, at: 1s, for: 2s } }]\n",
    );
    let output = scratch.run(&scenario, &["--target", &store]);
    let fault = faults(&scratch).pop().unwrap_or_else(|| panic!("{output:?}"));
    let during = fault.injected.unwrap()..fault.healing.unwrap();
    let events = scratch.history();
    let mut began = std::collections::HashSet::new();
    let passed = events.iter().filter(|event| during.contains(&event.time)).filter(|event| {
        let is_new = began.insert(event.process);
        event.kind == EventKind::Ok && !is_new
    });
    // The link has room for a value in each 200 ms.
    let (passed, room) = (passed.count() as u64, (during.end - during.start) / 200_000_000);
    assert!(passed <= room + 1, "{passed} writes, but room for {room}");
}

fn post(api: &str, path: &str, body: &str) {
    let mut stream = TcpStream::connect(api).unwrap();
    let head =
        format!("POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {}", body.len());
    write!(stream, "{head}\r\n\r\n{body}").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
}

/// The cut is still in force when the load ends, and lasts much longer than the store may be away.
#[test]
fn a_cut_through_the_api_is_a_manual_fault_and_no_fault_of_the_store() {
    let scratch = Scratch::new();
    let scenario = scratch.write(
        "name: quiet\nduration: 6s\nworkload: { rate: 100/s }\nchecks: { recovers_within: 2s, latency: { p99: 1s } }\n",
    );
    let mut run = chaos(&["run", &scenario, "--proxy-api", "127.0.0.1:0", "--out"]);
    let run = run.arg(scratch.out()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut run = run.spawn().unwrap();
    let mut lines = BufReader::new(run.stderr.take().unwrap()).lines().map(Result::unwrap);
    let api = lines.find_map(|line| Some(line.split_once(" -h ")?.1.strip_suffix(" list")?.to_owned()));
    for node in ["n1", "n2", "n3"] {
        post(api.as_ref().unwrap(), &format!("/proxies/client-{node}"), r#"{"enabled":false}"#);
    }
    let printed = Vec::from_iter(lines);
    let output = run.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{printed:?} {output:?}");
    let [fault] = <[_; 1]>::try_from(faults(&scratch)).unwrap();
    assert!(fault.label.starts_with("manual fault"), "{fault:?}");
    assert_eq!(fault.evidence[0].what, "through --proxy-api, client-n1 was disabled");
    let manifest = scratch.manifest();
    assert!(manifest.command.contains(&"--proxy-api".to_owned()));
    assert_judged_alike(&scratch.out());
}
