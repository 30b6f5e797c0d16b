//! Files of other tools: every spelling gives the same verdict, and bad input gets an error with its line.

use std::io::Write;

use checker::CheckStatus;
use checker::transactions::{Isolation, check, load};
use checker::transactions::{Loaded, judge, load_either};

use super::{loaded, try_load};

/// A stale read, and a transaction of unknown outcome.
const EDN: &str = "\
{:index 0, :time 10, :type :invoke, :process 0, :f :txn, :value [[:append 1 5] [:r 9 nil]]}
{:index 1, :time 20, :type :ok, :process 0, :f :txn, :value [[:append 1 5] [:r 9 nil]]}
{:index 2, :time 30, :type :invoke, :process 1, :f :txn, :value [[:append 2 6]]}
{:index 3, :time 40, :type :info, :process 1, :f :txn, :value [[:append 2 6]], :error [:timeout \"]\"]}
{:index 4, :time 50, :type :invoke, :process 2, :f :txn, :value [[:r 1 nil] [:r 2 nil]]}
{:index 5, :time 60, :type :ok, :process 2, :f :txn, :value [[:r 1 []] [:r 2 [6]]]}
";

const JSON: &str = r#"{"time":10,"type":"invoke","process":0,"f":"txn","value":[["append",1,5],["r",9,null]]}
{"time":20,"type":"ok","process":0,"f":"txn","value":[["append",1,5],["r",9,null]]}
{"time":30,"type":"invoke","process":1,"f":"txn","value":[["append",2,6]]}
{"time":40,"type":"info","process":1,"f":"txn","value":null,"error":{"code":[1]}}
{"time":50,"type":"invoke","process":2,"f":"txn","value":[["r",1,null],["r",2,null]]}
{"time":60,"type":"ok","process":2,"f":"txn","value":[["r",1,[]],["r",2,[6]]]}
"#;

const LOG: &str = "\
INFO [2026-01-01 10:00:00,000] jepsen test runner - jepsen.core Running test
INFO [2026-01-01 10:00:01,000] jepsen worker 0 - jepsen.util 0\t:invoke\t:txn\t[[:append 1 5] [:r 9 nil]]
INFO [2026-01-01 10:00:01,001] jepsen worker 0 - jepsen.util 0\t:ok\t:txn\t[[:append 1 5] [:r 9 nil]]
INFO [2026-01-01 10:00:01,002] jepsen worker nemesis - jepsen.util :nemesis\t:info\t:kill\t:all
1\t:invoke\t:txn\t[[:append 2 6]]
1\t:info\t:txn\t[[:append 2 6]]\ttimed out
c2\t:invoke\t:txn\t[[:r 1 nil] [:r 2 nil]]
c2\t:ok\t:txn\t[[:r 1 []] [:r 2 [6]]]
";

fn without(field: &str) -> String {
    let line = |line: &str| {
        let (before, rest) = line.split_once(field).unwrap();
        format!("{before}{}\n", rest.split_once(", ").unwrap().1)
    };
    EDN.lines().map(line).collect()
}

fn reversed_clients(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines.chunks(2).rev().map(|pair| pair.join("\n") + "\n").collect()
}

fn ours() -> String {
    let text =
        JSON.replace(r#""f":"txn","value""#, r#""schema":1,"steps""#).replace(":null,\"error", ":[],\"error");
    let text = text.replace(",1,", r#","a","#).replace(",2,", r#","b","#).replace(",9,", r#","c","#);
    text.replace("5]", r#""5"]"#).replace("6]", r#""6"]"#)
}

#[test]
fn every_spelling_gives_the_same_verdict() {
    let nemesis = "{:type :info, :f :start, :process :nemesis, :value [[:r 1 2]]}\n{:type :info, :f :stop, :process -1}\n";
    let mut compressed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    compressed.write_all(EDN.as_bytes()).unwrap();
    let texts = [
        EDN.to_owned(),
        format!("; a comment\n{nemesis}{EDN}{nemesis}"),
        format!("[{}]", EDN.replace('\n', " ")),
        format!("({})", EDN.replace(", ", "\n  ")),
        EDN.replace("{:index", "#jepsen.history.Op{:index").replace('\n', "\r\n"),
        EDN.replace("[[", "([").replace("]]}", "])}").replace("]], ", "]), "),
        EDN.replace(" 1 ", " :a ").replace(" 2 ", " \"b\" ").replace("6]", "-6]"),
        EDN.replace(":r 1", ":read 1N").replace("[6]", "[+6]"),
        EDN.replace(" 1 ", " [:t 1] ").replace("6]", "99999999999999999999999]"),
        EDN.replace(":process 1", ":process \"c1\"").replace(":process 2", ":process :c1"),
        EDN.replace(":txn", ":read"),
        EDN.replace(":time 20", ":time 99").replace(":time 50", ":time -1"),
        EDN.replace(":value [[:r 1 nil] [:r 2 nil]]", ":value nil"),
        EDN.replace("[[:append 2 6]], :error", ":timeout, :error"),
        EDN.lines().filter(|line| !line.contains(":info")).collect::<Vec<_>>().join("\n"),
        EDN.split_once('\n').unwrap().1.to_owned(),
        without(":f "),
        without(":time "),
        without(":index "),
        without(":process "),
        JSON.to_owned(),
        JSON.replace(',', ", ").replace("\"r\"", "\":r\"").replace("[6]", "[6.0]"),
        format!("[{}]", JSON.trim_end().replace('\n', ",")),
        format!("[\n{}\n]\n", JSON.trim_end().replace('\n', ",\n").replace(":[", ":\n[")),
        reversed_clients(JSON),
        reversed_clients(&ours()),
        LOG.to_owned(),
    ];
    let files = texts.map(String::into_bytes).into_iter().chain([compressed.finish().unwrap()]);
    for file in files {
        let text = String::from_utf8_lossy(&file).into_owned();
        let (history, summary) = try_load(&file).unwrap_or_else(|error| panic!("{error} in\n{text}"));
        let judgement = judge(&history, Isolation::StrictSerializable);
        let found =
            (judgement.anomaly(), judgement.counts.committed, judgement.counts.unknown, summary.cut_short);
        assert_eq!(found, (Some("G-single-item-realtime".into()), 2, 1, None), "{text}");
        assert_eq!(check(&history, Isolation::Serializable).status, CheckStatus::Pass, "{text}");
    }
}

#[test]
fn completions_alone_have_the_order_of_their_processes_but_no_real_time() {
    let completions: String = EDN.split_inclusive('\n').filter(|line| !line.contains(":invoke")).collect();
    let alone = check(&loaded(&completions), Isolation::StrictSerializable);
    assert_eq!(alone.status, CheckStatus::Pass);
    assert!(alone.detail.contains("the start of 3 transactions without an invocation is unknown"));
    let in_session =
        judge(&loaded(completions.replace(":process 2", ":process 0")), Isolation::StrictSerializable);
    assert_eq!(in_session.anomaly().unwrap(), "G-single-item-process");
}

#[test]
fn values_of_different_types_differ() {
    let check = check(&loaded(EDN.replace("[6]", "[\"6\"]")), Isolation::ReadCommitted);
    let expected = "T1 read key 2 as [\"6\"], but no transaction appended \"6\" to that key";
    assert_eq!(check.witness.unwrap().sentence, expected);
}

#[test]
fn a_file_that_is_truncated_anywhere_has_no_false_anomaly() {
    for text in [EDN, JSON, LOG] {
        let text = text.replace("[]", "[5]");
        for end in text.len() / 2..text.len() {
            let (history, summary) =
                try_load(&text[..end]).unwrap_or_else(|error| panic!("{error} at {end}"));
            let check = check(&history, Isolation::StrictSerializable);
            assert_ne!(check.status, CheckStatus::Violation, "{}", &text[..end]);
            let is_within_event =
                text.starts_with('{') && !text[..end].ends_with('\n') && !text[end..].starts_with('\n');
            assert!(!is_within_event || summary.cut_short.is_some() || text[..end].ends_with('}'), "{end}");
        }
    }
}

#[test]
fn bad_input_is_refused_with_its_line() {
    let operation = "{:type :invoke, :process 7, :f :write, :value 3}\n";
    for (text, expected) in [
        (
            format!("{EDN}{operation}"),
            "history:7:1: this history mixes transactions with other operations: this is no transaction",
        ),
        (
            operation.to_owned(),
            "history:1:1: expected a transaction, with a value such as [[:append 1 2] [:r 1 nil]]",
        ),
        (
            EDN.replace("append 2 6", "append 1 5"),
            "history:4:1: 5 is appended to key 1 twice, here and in line 2; the elements of a key must be unique",
        ),
        (
            EDN.replace("[:append 2 6]", "[:append 2 6] [:append 2 6]"),
            "history:4:1: 6 is appended to key 2 twice, by one transaction; the elements of a key must be unique",
        ),
        (
            EDN.replace("append 2", "w 2"),
            "history:3:1: this history mixes lists (`append`) with registers (`w`)",
        ),
        (EDN.replace("[6]", "6"), "history:6:1: a read returns a single value, but the keys are lists"),
        (
            EDN.replace("[:r 1 []]", "[:r 3 []]"),
            "history:6:1: the steps differ from those that were invoked in line 5",
        ),
        (
            EDN.replace(":type :info", ":type :invoke").replacen("2 6", "2 7", 1),
            "history:4:1: process 1 invokes a transaction while that of line 3 is still open",
        ),
        (
            EDN.replace("[:append 2 6]", "[:delete 2 6]"),
            "history:3:66: expected a step such as [:append key element], [:w key value] or [:r key nil], found [:delete 2 6]",
        ),
        (EDN.replacen(":process 2, ", "", 1), "history:5:1: this event has no field `process`"),
        (
            ours().replace(r#""schema":1"#, r#""schema":2"#),
            "history:1:49: these transactions have schema version 2, but this tool supports only 1; update it",
        ),
    ] {
        assert_eq!(try_load(&text).map(drop), Err(expected.to_owned()));
    }
}

#[test]
fn the_first_operation_decides_what_a_file_is() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("history.edn");
    let either = |text: String| {
        std::fs::write(&path, text).unwrap();
        load_either(directory.path(), None, |_, _| {}).map(|(loaded, _)| loaded)
    };
    let nemesis = "{:type :info, :f :start, :process :nemesis}\n";
    let operation = "{:type :invoke, :process 7, :f :write, :value 3}\n";
    assert!(matches!(either(format!("{nemesis}{EDN}")), Ok(Loaded::Transactions(all)) if all.len() == 3));
    assert!(matches!(either(String::new()), Ok(Loaded::Operations(_))));
    let error = either(format!("{operation}{EDN}")).unwrap_err().to_string();
    assert!(error.contains(":2:1: this history mixes transactions with other operations"), "{error}");
    assert!(
        matches!(either(format!("{nemesis}{operation}")), Ok(Loaded::Operations(all)) if all.operations().len() == 1)
    );

    std::fs::write(directory.path().join("transactions.jsonl"), ours()).unwrap();
    assert_eq!(load(directory.path(), None, |_, _| {}).unwrap().0.len(), 3);
}
