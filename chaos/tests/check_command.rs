//! Output and exit codes of `chaos check` for small histories.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A history file in its own directory.
struct Saved {
    folder: tempfile::TempDir,
    file: PathBuf,
}

fn saved(name: &str, content: &str) -> Saved {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(name);
    std::fs::write(&file, content).unwrap();
    Saved { folder, file }
}

/// A history in EDN with consecutive operations of one process: function, value of the invocation, value of the
/// completion.
fn edn(operations: &[(&str, &str, &str)]) -> Saved {
    let lines = operations.iter().map(|(f, asked, answered)| {
        format!(
            "{{:type :invoke, :f :{f}, :value {asked}, :process 0}}\n{{:type :ok, :f :{f}, :value {answered}, :process 0}}\n"
        )
    });
    saved("history.edn", &lines.collect::<String>())
}

/// Returns the exit code and the complete output.
fn check(file: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_chaos"));
    let output = command.arg("check").arg(file).args(arguments).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}

#[track_caller]
fn expect(saved: &Saved, arguments: &[&str], code: i32, words: &str) {
    let (found, text) = check(&saved.file, arguments);
    assert!(found == code && text.contains(words), "{found}: {text}");
}

#[test]
fn a_history_in_which_nothing_was_read_is_no_pass() {
    expect(&edn(&[("write", "1", "1")]), &[], 4, "no read was answered");
    expect(&edn(&[("txn", "[[:append 1 1]]", "[[:append 1 1]]")]), &[], 4, "has a read");
    expect(&edn(&[("write", "1", "1"), ("cas", "[1 2]", "[1 2]")]), &[], 0, "pass");
}

#[test]
fn every_kind_of_history_takes_an_initial_value_and_has_a_page() {
    let keys = [("read", "nil", "0"), ("write", "1", "1"), ("read", "nil", "0")];
    let (read, write) = (("txn", "[[:r 1 nil]]", "[[:r 1 0]]"), ("txn", "[[:w 1 1]]", "[[:w 1 1]]"));
    for stale in [keys, [read, write, read]] {
        expect(&edn(&stale[..2]), &[], 1, "VIOLATION");
        expect(&edn(&stale[..2]), &["--initial", "0"], 0, "pass");
        let stale = edn(&stale);
        let page = stale.folder.path().join("page.html");
        expect(&stale, &["--initial", "0", "--report", page.to_str().unwrap()], 1, "VIOLATION");
        assert!(std::fs::read_to_string(page).unwrap().contains("<svg"));
    }
}

#[test]
fn lists_are_detected_without_appends() {
    expect(&edn(&[("read", "nil", "[]"), ("read", "nil", "[]")]), &[], 0, "pass");
    expect(&edn(&[("read", "nil", "[7]")]), &[], 1, "returned [7]");
}

#[test]
fn an_operation_that_does_not_fit_the_data_type_is_rejected() {
    let append = edn(&[("append", "1", "1"), ("read", "nil", "[1]")]);
    expect(
        &append,
        &["--model", "register"],
        2,
        "operation 1 (append of 1, invoked by process 0 at event 1) does not fit a register: it supports read, write, cas and delete",
    );
    expect(
        &append,
        &["--model", "text"],
        2,
        "operation 2 (read that returned [1], invoked by process 0 at event 3) does not fit a text: its reads return one value",
    );
    let lock = edn(&[("acquire", "nil", "nil")]);
    expect(&lock, &["--model", "register"], 2, "operation 1 (acquire, ");
    let mixed = edn(&[("write", "5", "5"), ("read", "nil", "[5]")]);
    expect(&mixed, &[], 2, "operation 1 (write of 5, invoked by process 0 at event 1) does not fit a list");
    let word = edn(&[("add", "a", "a"), ("read", "nil", "3")]);
    expect(&word, &[], 2, "it adds integers");
}

#[test]
fn only_registers_are_checked_for_lost_writes_and_indexes() {
    let event = |kind: &str, f: &str, value: &str, time: u64| {
        let index = if kind == "ok" { format!(",\"index\":{time}") } else { String::new() };
        format!(
            "{{\"process\":1,\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"k\",\"value\":{value},\"time\":{time}{index}}}\n"
        )
    };
    let mut history = String::new();
    for (number, value) in ["\"a\"", "\"b\""].into_iter().enumerate() {
        let time = 10 * (number as u64 + 1);
        history += &(event("invoke", "append", value, time) + &event("ok", "append", value, time + 1));
    }
    history += &(event("invoke", "read", "null", 30) + &event("ok", "read", "[\"a\",\"b\"]", 31));
    let list = saved("history.jsonl", &history);
    let (code, text) = check(&list.file, &[]);
    assert!(code == 0 && !text.contains("index_order"), "{code}: {text}");
    expect(&list, &["--final-reads-from", "30ns"], 2, "--final-reads-from requires registers");
}

#[test]
fn keys_may_have_an_initial_value() {
    let register = edn(&[("read", "nil", "0"), ("cas", "[0 3]", "[0 3]"), ("read", "nil", "3")]);
    expect(&register, &[], 1, "a value that was never written; if it is the initial value, use --initial 0");
    expect(&register, &["--initial", "0"], 0, "pass");
    expect(&register, &["--initial", "1"], 1, "a value that was never written");
    let counter = edn(&[("read", "nil", "-5"), ("add", "2", "2"), ("read", "nil", "-3")]);
    expect(&counter, &[], 1, "the adds allow only 0");
    expect(&counter, &["--initial", "-5"], 0, "pass");
    expect(&counter, &["--initial", "x"], 2, "--initial x is not a whole number");
    expect(&edn(&[("append", "1", "1")]), &["--initial", "0"], 2, "requires registers");
    // A history that only reads 0 may come from a counter.
    expect(&edn(&[("read", "nil", "0")]), &[], 0, "pass");
    expect(&edn(&[("read", "nil", "nil"), ("read", "nil", "0")]), &[], 0, "pass");
    let text = edn(&[("get", "nil", "\"\""), ("put", "1", "1")]);
    expect(&text, &[], 1, "use --model text");
    expect(&text, &["--model", "text"], 0, "pass");
}

#[test]
fn an_export_has_the_verdict_of_its_history() {
    let swap = |end: &str| {
        let event = |kind: &str, f: &str, value: &str, time: u64| {
            format!(
                "{{\"process\":1,\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"k\",\"value\":{value},\"time\":{time}}}\n"
            )
        };
        let write = event("invoke", "write", "\"1\"", 1) + &event("ok", "write", "\"1\"", 2);
        let cas = event("invoke", "cas", "[\"1\",\"6\"]", 3) + &event("fail", "cas", end, 4);
        saved("history.jsonl", &(write + &cas))
    };
    let event = |kind: &str, f: &str, value: &str| {
        format!("{{:process 0, :type :{kind}, :f :{f}, :key \"0\", :value {value}}}\n")
    };
    let text = event("invoke", "get", "nil") + &event("ok", "get", "\"\"");
    let text = text + &event("invoke", "put", "\"a\"") + &event("ok", "put", "\"a\"");
    let histories = [
        (swap("[\"1\",\"6\"]"), 4),
        (swap("null"), 4),
        (swap("[\"5\",\"6\"]"), 1),
        (saved("history.txt", &text), 0),
        (edn(&[("acquire", "nil", "nil"), ("acquire", "nil", "nil")]), 1),
    ];
    for (history, code) in histories {
        let export = history.folder.path().join("export");
        expect(&history, &["--export", export.to_str().unwrap()], code, "linearizable");
        let (again, printed) = check(&export, &[]);
        assert_eq!(again, code, "{printed}\n{}", std::fs::read_to_string(&export).unwrap());
    }
}

#[test]
fn a_failed_export_changes_no_file_and_keeps_the_verdict() {
    let history = edn(&[("write", "1", "1"), ("read", "nil", "2")]);
    let before = std::fs::read(&history.file).unwrap();
    let link = history.folder.path().join("link");
    std::os::unix::fs::symlink(&history.file, &link).unwrap();
    for same in [&history.file, &link] {
        expect(&history, &["--export", same.to_str().unwrap()], 2, "would overwrite the history");
    }
    assert_eq!(std::fs::read(&history.file).unwrap(), before);

    let nowhere = history.folder.path().join("none/export");
    let arguments = ["--export", nowhere.to_str().unwrap()];
    expect(&history, &arguments, 2, "there is no directory");
    let arguments = ["--export", "/dev/full"];
    expect(&history, &arguments, 1, "No space left");
    expect(&edn(&[("read", "nil", "nil")]), &arguments, 5, "pass");

    // Some events have a key and others do not, which EDN cannot express.
    let event = |process: u64, key: &str| {
        format!(
            "{{\"process\":{process},\"type\":\"invoke\",\"f\":\"write\",\"key\":\"{key}\",\"value\":\"1\",\"time\":1}}\n"
        )
    };
    let mixed = saved("history.jsonl", &(event(0, "") + &event(1, "a")));
    let export = mixed.folder.path().join("export");
    std::fs::write(&export, "kept").unwrap();
    let arguments = ["--export", export.to_str().unwrap()];
    expect(&mixed, &arguments, 4, "event 2 has a key, unlike those before");
    assert_eq!(std::fs::read_to_string(&export).unwrap(), "kept");
    assert_eq!(std::fs::read_dir(mixed.folder.path()).unwrap().count(), 2, "no temporary file is left");
}

#[test]
fn a_closed_pipe_is_no_error() {
    let history = edn(&[("write", "1", "1"), ("read", "nil", "2")]);
    for arguments in [&[][..], &["--json"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = Command::new(env!("CARGO_BIN_EXE_chaos"));
        let command = command.arg("check").arg(&history.file).args(arguments);
        let output = command.stdout(writer).stderr(Stdio::piped()).output().unwrap();
        assert_eq!((output.status.code(), output.stderr), (Some(1), Vec::new()));
    }
}

#[test]
fn an_abandoned_search_suggests_a_larger_budget() {
    let write = |process: u64, kind: &str| {
        format!("{{:type :{kind}, :f :write, :value {}, :process {process}}}\n", process % 3)
    };
    let begin: String = (0..30).map(|process| write(process, "invoke")).collect();
    let end: String = (0..30).map(|process| write(process, "ok")).collect();
    let read = "{:type :invoke, :f :read, :process 0}\n{:type :ok, :f :read, :value 1, :process 0}\n";
    let history = saved("history.edn", &(begin + &end + read));
    expect(&history, &["--budget", "1"], 4, "with a larger --budget");
    expect(&history, &[], 0, "pass");
    expect(&history, &["--budget", "0"], 2, "positive whole number");
}

#[test]
fn a_mutex_violation_names_the_holder_and_a_set_is_not_taken_for_a_counter() {
    let lock = "{:type :invoke, :f :acquire, :value nil, :process 0}\n{:type :invoke, :f :acquire, :value nil, :process 1}\n\
                {:type :ok, :f :acquire, :value nil, :process 0}\n{:type :ok, :f :acquire, :value nil, :process 1}\n";
    expect(
        &saved("history.edn", lock),
        &[],
        1,
        "the store granted the lock to process 1 at event 4, although process 0 had held it since event 3",
    );
    let released = edn(&[("release", "nil", "nil")]);
    expect(&released, &[], 1, "released the lock for process 0 at event 2, which cannot have held it");
    expect(
        &edn(&[("add", "1", "1"), ("read", "nil", "nil")]),
        &[],
        1,
        "without 1, whose add had been acknowledged",
    );
}

#[test]
fn a_failed_cas_without_a_reason_means_a_mismatch_if_other_failures_have_reasons() {
    // Unless the failure is a mismatch, nothing was read.
    for (reason, code) in [
        ("", 4),
        (", :error :did-not-succeed", 1),
        (", :error :timed-out", 4),
        (", :exception {:via [{:type java.net.ConnectException}]}", 4),
        (", :reason \"not sent\"", 4),
    ] {
        let history = format!(
            "{{:type :invoke, :f :write, :value 1, :process 0}}\n{{:type :ok, :f :write, :value 1, :process 0}}\n\
             {{:type :invoke, :f :cas, :value [1 2], :process 0}}\n{{:type :fail, :f :cas, :value [1 2], :process 0{reason}}}\n"
        );
        expect(&saved("history.edn", &history), &[], code, "linearizable");
    }
}

#[test]
fn histories_of_other_tools_are_interpreted_correctly() {
    let write = |process: u64| {
        format!(
            "{{:type :invoke, :f :write, :value 1, :process {process}}}\n{{:type :ok, :f :write, :value 1, :process {process}}}\n"
        )
    };
    let failed = |f: &str, value: &str, error: &str| {
        format!(
            "{{:type :invoke, :f :{f}, :value {value}, :process 1}}\n{{:type :fail, :f :{f}, :value {value}, :process 1{error}}}\n"
        )
    };
    // If other operations fail without a reason too, a failed compare-and-swap says nothing about the value.
    let silent = write(0) + &failed("read", "nil", "") + &failed("cas", "[1 2]", "");
    expect(&saved("history.edn", &silent), &[], 4, "no read was answered");
    let talking = write(0) + &failed("read", "nil", ", :error :timeout") + &failed("cas", "[1 2]", "");
    expect(&saved("history.edn", &talking), &[], 1, "linearizable");
    // The invocation of a read may already contain its result.
    let completed = write(0) + &write(1).replace(":write", ":read");
    expect(&saved("history.edn", &completed), &[], 0, "linearizable");
    expect(&saved("history.edn", &(write(0) + "{:type :inv")), &[], 4, "in the middle of an event");
    let log = "INFO jepsen.print: 0\t:invoke\t:write\t3\nINFO jepsen.print: 0\t:ok\t:write\t3\n";
    let log = log.to_owned() + &log.replace(":write", ":read");
    expect(&saved("jepsen.log", &log), &[], 0, "linearizable");
    let absent = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil\n";
    expect(&saved("history.txt", absent), &["--initial", "0"], 0, "linearizable");
    // Here, `index` numbers the events.
    let numbered =
        [("write", "1", "invoke"), ("write", "1", "ok"), ("read", "null", "invoke"), ("read", "1", "ok")];
    let events: Vec<String> = numbered
        .iter()
        .enumerate()
        .map(|(number, (f, value, kind))| {
            format!(r#"{{"index": {number}, "type": "{kind}", "process": 0, "f": "{f}", "value": {value}, "time": {number}}}"#)
        })
        .collect();
    expect(&saved("history.jsonl", &events.join("\n")), &[], 0, "linearizable");
    expect(&saved("history.json", &format!("[{}]", events.join(",\n"))), &[], 0, "linearizable");
    expect(&saved("history.json", &format!("[{}", events.join(", "))), &[], 4, "in the middle of an event");
}

#[test]
fn the_folder_of_a_jepsen_run_is_checked_by_its_history() {
    let saved = edn(&[("write", "1", "1"), ("read", "nil", "2")]);
    let run = saved.folder.path();
    let (code, text) = check(run, &[]);
    let reading = format!("reading {}", saved.file.display());
    assert!(code == 1 && text.contains(&reading), "{code}: {text}");
    let (code, text) = check(run, &["--export", saved.file.to_str().unwrap()]);
    assert!(code == 2 && text.contains("would overwrite"), "{code}: {text}");
    std::fs::remove_file(&saved.file).unwrap();
    let (code, text) = check(run, &[]);
    assert!(code == 2 && text.contains("has none of history.jsonl, history.edn"), "{code}: {text}");
}

#[test]
fn a_collection_may_be_the_initial_value() {
    let event =
        |kind: &str, value: &str| format!(r#"{{"process":0,"type":"{kind}","f":"read","value":{value}}}"#);
    let map = r#"{"a": [1, null]}"#;
    let history = saved("history.jsonl", &[event("invoke", "null"), event("ok", map)].join("\n"));
    expect(&history, &[], 1, r#"use --initial '{"a" [1 nil]}'"#);
    for initial in [map, r#"{"a" [1 nil]}"#] {
        expect(&history, &["--initial", initial], 0, "pass");
    }
}

#[test]
fn exports_have_the_format_of_knossos() {
    let history = r#"{"process":0,"type":"invoke","f":"write","key":"k","value":"5","time":1}
{"process":0,"type":"ok","f":"write","key":"k","value":"5","time":2}
{"process":0,"type":"invoke","f":"cas","key":"k","value":["1","6"],"time":3}
{"process":0,"type":"fail","f":"cas","key":"k","value":["5","6"],"time":4,"error":"mismatch"}
{"process":0,"type":"invoke","f":"delete","key":"k","value":null,"time":5}
{"process":0,"type":"ok","f":"delete","key":"k","value":null,"time":6}
"#;
    let saved = saved("history.jsonl", history);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("history.edn");
    let to = file.display().to_string();
    expect(&saved, &["--export", &to], 0, "linearizable");
    let text = std::fs::read_to_string(&file).unwrap();
    assert_eq!(text.matches(r#":value ["k" [1 6]]"#).count(), 2, "{text}");
    assert!(text.contains(":found 5") && !text.contains(":f :delete"), "{text}");
    let again = folder.path().join("again.edn");
    let read = checker::history::load(&file, None, |_, _| {}).unwrap().0;
    checker::history::export(&read, &again).unwrap();
    assert_eq!(std::fs::read_to_string(&again).unwrap(), text, "it comes back as it was");
}

/// A history in which a read misses an acknowledged write.
fn lost_write() -> Saved {
    let events = [
        r#"{"process":0,"type":"invoke","f":"write","key":"k","value":"1","time":1}"#,
        r#"{"process":0,"type":"ok","f":"write","key":"k","value":"1","time":2}"#,
        r#"{"process":0,"type":"invoke","f":"read","key":"k","value":null,"time":3}"#,
        r#"{"process":0,"type":"ok","f":"read","key":"k","value":null,"time":4}"#,
    ];
    saved("history.jsonl", &(events.join("\n") + "\n"))
}

#[test]
fn a_store_is_not_accused_of_what_it_does_not_promise() {
    let saved = lost_write();
    let run = saved.folder.path();
    let (code, text) = check(run, &[]);
    assert!(code == 1 && text.contains("VIOLATION"), "{code}: {text}");
    // As version 0.1.0 wrote it: with every default, and with a setting that is refused now.
    let scenario = "name: a\nduration: 5s\ncluster: { target: zookeeper, with: { synk: quorum } }\nchecks: { linearizable: true }\n";
    std::fs::write(run.join("scenario.yaml"), scenario).unwrap();
    let (code, text) = check(run, &[]);
    assert!(
        code == 0 && text.starts_with("ALLOWED ANOMALY  1 of 1 read returned a stale value\n"),
        "{code}: {text}"
    );
    assert_eq!(check(run, &["--strict"]).0, 1);
    let lax = "name: a\nduration: 5s\nchecks: { linearizable: false, lost_writes: allow }\n";
    std::fs::write(run.join("scenario.yaml"), lax).unwrap();
    assert_eq!(check(run, &["--strict"]).0, 1);
    // The record does not show whether a failover excuses the loss.
    std::fs::write(run.join("scenario.yaml"), "name: a\nduration: 5s\ncluster: { target: redis }\n").unwrap();
    assert_eq!(check(run, &[]).0, 4);
}

#[test]
fn a_run_is_checked_for_what_its_scenario_asks() {
    let saved = lost_write();
    let run = saved.folder.path();
    let timeline = r#"{"phases": [], "faults": [], "samples": [], "final_reads_from": 3}"#;
    std::fs::write(run.join("timeline.json"), timeline).unwrap();
    let check_with = |checks: &str, arguments: &[&str]| {
        let scenario = format!("name: test\nduration: 5s\nchecks: {{ {checks} }}\n");
        std::fs::write(run.join("scenario.yaml"), scenario).unwrap();
        let (code, text) = check(run, arguments);
        let violated = |name: &str| text.contains(&format!("VIOLATION    {name}"));
        (code, violated("linearizable"), violated("lost_writes"))
    };
    assert_eq!(check_with("linearizable: true", &[]), (1, true, true));
    assert_eq!(check_with("linearizable: false", &[]), (1, false, true));
    assert_eq!(check_with("lost_writes: allow", &[]), (1, true, false));
    let neither = "linearizable: false, lost_writes: allow";
    assert_eq!(check_with(neither, &[]), (4, false, false));
    let flag = ["--final-reads-from", "3ns"];
    assert_eq!(check_with(neither, &flag), (1, false, true));

    std::fs::write(run.join("scenario.yaml"), "name: [").unwrap();
    let (code, text) = check(run, &[]);
    assert!(code == 1 && text.contains("note: the scenario of this run cannot be read"), "{code}: {text}");
}
