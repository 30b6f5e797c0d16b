//! Every history has the same verdict in every format, encoding, compression and run folder.

use std::fs;
use std::io::Write;
use std::path::Path;

use record::Outcome::{self, Pass, Violation};
use serde_json::{Map, Value, json};

use super::Format;
use super::folder::{COMPRESSIONS, NAMES};
use crate::history::{export, load};
use crate::{Options, check, outcome};

/// A name, the verdict, and events that are separated by `;`: process, type, function, value and other fields, in JSON. A text that
/// starts with `:` is a keyword, and one that starts with `#` is EDN as it is. `both` stands for an invocation and its `ok`.
type Case = (&'static str, Outcome, &'static str);

const SINGLE_OBJECTS: &[Case] = &[
    (
        "errors of any shape",
        Pass,
        r##"0 invoke write 1; 0 info write 1 {"error":[":timeout","no answer"]}; 1 invoke read null;
        1 fail read null {"error":{":code":11,":in":[{}]}}; 1 invoke write 2; 1 fail write 2 {"error":"at jepsen.util$timeout"}; 1 both read 1"##,
    ),
    (
        "other fields of any shape",
        Violation,
        r###"0 both write 1 {"latency":"##NaN","max":"##-Inf","node":[1],"term":"one","fn":"#'a/b"};
        0 both read 2 {"at":"#inst \"2026-01-01\"","by":"#object[Client 0x1f \"a}\"]","old":"#<Client n1>","like":"#\"\\d+\""}"###,
    ),
    (
        "failures with any value",
        Pass,
        r#"0 both write 1; 0 invoke cas [1,2]; 0 info cas [1,2,3]; 1 invoke read null; 1 fail read {":a":1}"#,
    ),
    (
        "no clock",
        Violation,
        r#"0 both write 1 {"time":-1,"index":-1}; 1 both read null {"time":-1,"index":-1}"#,
    ),
    (
        "dates as times",
        Violation,
        r##"0 both write 1 {"time":"#inst \"2026-01-01\""}; 1 both read null {"time":1.5}"##,
    ),
    ("some times", Violation, r#"0 both write 1 {"time":7}; 1 both read null; 1 both read 1 {"time":9}"#),
    ("a coarse clock", Violation, r#"0 both write 1 {"time":7}; 1 both read null {"time":7}"#),
    (
        "a clock that is set back",
        Violation,
        r#"0 invoke write 1 {"time":7}; 0 ok write 1 {"time":5}; 1 both read null {"time":4}"#,
    ),
    (
        "times that are taken early",
        Violation,
        r#"0 invoke write 1 {"time":1,"index":0}; 0 ok write 1 {"time":5,"index":1};
        1 invoke read null {"time":4,"index":2}; 1 ok read null {"time":6,"index":3}"#,
    ),
    (
        "faults",
        Pass,
        r#"":nemesis" info start {"n1":["n2"]}; 0 both write 1; ":nemesis" invoke write "all" {"time":-5};
        ":clock-nemesis" info bump {"n1":0.5}; 0 both read 1"#,
    ),
    (
        "named processes",
        Violation,
        r#""c1" invoke write 1; ":c2" both read null; "c1" ok write 1; 0 both read null"#,
    ),
    (
        "maps",
        Pass,
        r#"0 both write {":value":"a",":version":1}; 0 both cas [{":version":1,":value":"a"},{":v":[null]}]; 0 both read {":v":[null]}"#,
    ),
    (
        "different maps",
        Violation,
        r#"0 both write {":value":"a",":version":1}; 0 both read {":value":"a",":version":"1"}"#,
    ),
    (
        "vectors",
        Pass,
        "0 both read null; 0 both write [1,2,3]; 0 both read [1,2,3]; 0 both cas [[1,2,3],[]]; 0 both read []",
    ),
    ("different vectors", Violation, "0 both write [1,2,3]; 0 both read [1,3,2]"),
    (
        "vectors that look like keys",
        Pass,
        "0 both write [1,2]; 0 both cas [[1,2],[3,[4]]]; 0 both read [3,[4]]",
    ),
    (
        "an old vector that looks like a key",
        Violation,
        "0 both write [1,2]; 0 both write [3,4]; 0 both read [1,2]",
    ),
    ("a set of pairs", Violation, "0 both add [1,2]; 0 both add [1,3]; 0 both read [[1,2]]"),
    (
        "a list of maps",
        Pass,
        r#"0 both append {":a":1}; 0 both append [":b",2]; 0 both read [{":a":1},[":b",2]]"#,
    ),
    ("a write of nil", Pass, "0 both write 1; 0 both write null; 0 both read null"),
    ("an old read after a write of nil", Violation, "0 both write 1; 0 both write null; 0 both read 1"),
    (
        "versions",
        Violation,
        "0 invoke write [null,3]; 0 ok write [1,3]; 0 invoke read [null,null]; 0 ok read [1,4]",
    ),
    (
        "a mismatch that cannot be",
        Violation,
        r#"0 both write 1; 0 invoke read null; 0 fail read ":timed-out"; 0 invoke cas [1,2]; 0 fail cas [1,2]"#,
    ),
    (
        "an error in place of the value",
        Pass,
        r#"0 both write 1; 0 invoke read null; 0 fail read ":timed-out"; 0 invoke cas [1,2]; 0 fail cas "no leader""#,
    ),
    (
        "a keyword that is no error",
        Pass,
        r#"0 both write ":a"; 0 invoke write ":b"; 0 fail write ":b"; 0 invoke cas [":a",":c"]; 0 fail cas [":a",":c"]"#,
    ),
    ("a counter", Violation, "0 both add 2; 0 both add 3; 0 both read 4"),
    (
        "a mutex",
        Violation,
        r#"0 invoke release null; 0 fail release null {"error":":not-held"}; 0 both acquire null; 1 both acquire null"#,
    ),
];

/// Histories whose values are `[key, value]`.
const SEVERAL_KEYS: &[Case] = &[
    ("keys", Pass, "0 both write [7,1]; 0 both write [8,5]; 0 both cas [7,[1,2]]; 1 both read [7,2]"),
    ("an old read of a key", Violation, "0 both write [7,1]; 0 both cas [7,[1,2]]; 1 both read [7,1]"),
    ("keys without reads", Violation, "0 both write [7,1]; 0 both cas [8,[1,2]]"),
    (
        "keys that are collections",
        Violation,
        r#"0 both write [["t",1],1]; 0 both read [{":t":1},null]; 0 both read [["t",1],null]"#,
    ),
    ("vectors under keys", Pass, "0 both write [7,[1,2]]; 0 both read [7,[1,2]]"),
    (
        "completions without values",
        Pass,
        "0 invoke write [7,1]; 0 ok write [7,null]; 0 invoke cas [7,[1,2]]; 0 ok cas [7,null]; 0 both read [7,2]",
    ),
];

/// Only an event with a field for its key can begin as an empty text.
const PORCUPINE: Case = ("texts", Pass, r#"0 both get ["k",""]; 0 both put ["k","a"]; 0 both get ["k","a"]"#);

type Event = Map<String, Value>;

fn events(case: &str, has_keys: bool) -> Vec<Event> {
    let mut events = Vec::new();
    for line in case.split(';') {
        let words: Vec<&str> = line.trim().splitn(4, ' ').collect();
        let mut rest = serde_json::Deserializer::from_str(words[3]).into_iter::<Value>();
        let value = rest.next().unwrap().unwrap();
        let others = rest.next().map_or(json!({}), Result::unwrap);
        let mut push = |kind: &str, value: Value| {
            let mut event = others.as_object().unwrap().clone();
            event.insert("process".into(), serde_json::from_str(words[0]).unwrap());
            event.insert("type".into(), json!(format!(":{kind}")));
            event.insert("f".into(), json!(format!(":{}", words[2])));
            event.insert("value".into(), value);
            events.push(event);
        };
        if words[1] == "both" {
            let asked = match words[2] {
                "read" | "get" if has_keys => json!([value[0], null]),
                "read" | "get" => Value::Null,
                _ => value.clone(),
            };
            push("invoke", asked);
            push("ok", value);
        } else {
            push(words[1], value);
        }
    }
    events
}

/// Moves the key from the value to a field of its own.
fn with_key_fields(events: &[Event]) -> Vec<Event> {
    let mut events = events.to_vec();
    for event in &mut events {
        let both = event["value"].clone();
        event.insert("key".into(), both[0].clone());
        event.insert("value".into(), both[1].clone());
    }
    events
}

fn edn(value: &Value) -> String {
    match value {
        Value::Null => "nil".into(),
        Value::String(text) if text.starts_with([':', '#']) => text.clone(),
        Value::Array(all) => format!("[{}]", all.iter().map(edn).collect::<Vec<_>>().join(" ")),
        Value::Object(all) => {
            let entry = |(key, value): (&String, _)| format!("{} {}", edn(&json!(key)), edn(value));
            format!("{{{}}}", all.iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// The ways in which tools write these events in a format.
fn texts(format: Format, events: &[Event]) -> Vec<String> {
    let lines = |line: &dyn Fn(&Event) -> String| events.iter().map(|event| line(event) + "\n").collect();
    let map = |event: &Event| {
        let fields = event.iter().map(|(name, value)| format!(":{name} {}", edn(value)));
        format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
    };
    let columns = |event: &Event| {
        let columns = ["process", "type", "f", "value", "error"].into_iter();
        let columns = columns.filter_map(|name| event.get(name)).map(edn);
        columns.collect::<Vec<_>>().join("\t")
    };
    match format {
        Format::Jsonl => {
            let with_colons: String = lines(&|event| json!(event).to_string());
            let plain = with_colons.replace(":\":", ":\"").replace("[\":", "[\"").replace("{\":", "{\"");
            let plain = plain.replace(",\":", ",\"").replace("\"##NaN\"", "NaN");
            let plain = plain.replace("\"##-Inf\"", "-Infinity");
            let array = format!("[{}]", plain.trim_end().replace('\n', ","));
            vec![plain, array, with_colons, format!("{:#}", json!(events))]
        }
        Format::Edn | Format::Porcupine => {
            let plain: String = lines(&map);
            let (vector, pretty) = (format!("[{}]", plain.replace('\n', " ")), plain.replace(", ", ",\n "));
            vec![plain, vector, pretty, lines(&|event| format!("#jepsen.history.Op{}", map(event)))]
        }
        Format::Log => {
            let logged = |event: &Event| format!("INFO [jepsen worker 0] jepsen.print: {}", columns(event));
            let as_json = |event: &Event| {
                json!({"@timestamp": "2026-01-01", "logger_name": "jepsen.util", "message": columns(event)})
                    .to_string()
            };
            vec![lines(&columns), lines(&logged), lines(&as_json)]
        }
    }
}

/// The file of a format in a run folder.
fn format_of(name: &str) -> Format {
    match name.rsplit('.').next() {
        Some("jsonl" | "json") => Format::Jsonl,
        Some("edn") => Format::Edn,
        Some("txt" | "log") => Format::Log,
        _ => panic!("{name} needs a format"),
    }
}

fn compressed(ending: &str, bytes: &[u8]) -> Vec<u8> {
    match ending {
        "" => bytes.to_vec(),
        ".gz" => {
            let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            gzip.write_all(bytes).unwrap();
            gzip.finish().unwrap()
        }
        ".zst" => ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest),
        _ => panic!("{ending} needs a compressor"),
    }
}

/// The text in plain UTF-8, and as PowerShell's `Out-File -Encoding utf8` and `>` write it.
fn encodings(text: &str) -> [Vec<u8>; 3] {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [text.into(), windows.into(), utf16]
}

fn verdict(path: &Path) -> Result<(Outcome, usize), String> {
    let (history, _) = load(path, None, |_, _| {}).map_err(|error| error.to_string())?;
    let checks = check(&history, &Options::default());
    Ok((outcome(&checks), history.operations().len()))
}

/// Asserts the verdict of the events in a format, and of their export, in a run folder with this file.
fn assert_verdict(case: &str, expected: Outcome, events: &[Event], format: Format, name: &str) {
    let is_invocation = |event: &&Event| event["type"] == ":invoke" && event["process"] != ":nemesis";
    let expected = Ok((expected, events.iter().filter(is_invocation).count()));
    let folder = tempfile::tempdir().unwrap();
    for text in texts(format, events) {
        for (ending, bytes) in COMPRESSIONS.iter().flat_map(|one| encodings(&text).map(|bytes| (one, bytes)))
        {
            let file = folder.path().join(format!("{name}{ending}"));
            fs::write(&file, compressed(ending, &bytes)).unwrap();
            assert_eq!(verdict(folder.path()), expected, "{case} in {name}{ending}:\n{text}");
            fs::remove_file(file).unwrap();
        }
        let (file, exported) = (folder.path().join("file"), folder.path().join("export"));
        fs::write(&file, &text).unwrap();
        export(&load(&file, Some(format), |_, _| {}).unwrap().0, &exported).unwrap();
        assert_eq!(verdict(&exported), expected, "the export of {case}:\n{text}");
    }
}

#[test]
fn every_history_has_its_verdict_in_every_form() {
    for (cases, has_keys) in [(SINGLE_OBJECTS, false), (SEVERAL_KEYS, true)] {
        for ((case, expected, text), name) in cases.iter().flat_map(|case| NAMES.map(|name| (*case, name))) {
            assert_verdict(case, expected, &events(text, has_keys), format_of(name), name);
        }
    }
    for &(case, expected, text) in SEVERAL_KEYS.iter().chain([&PORCUPINE]) {
        let events = with_key_fields(&events(text, true));
        assert_verdict(case, expected, &events, Format::Porcupine, "history.txt");
        assert_verdict(case, expected, &events, Format::Jsonl, "history.jsonl");
    }
}

fn verdict_of(text: &(impl AsRef<[u8]> + ?Sized)) -> Result<Outcome, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    let name = file.path().to_str().unwrap();
    let found = verdict(file.path()).map_err(|error| error.replace(name, "history"))?;
    Ok(found.0)
}

/// In the order of this file, the read would be stale.
#[test]
fn json_that_is_not_in_order_of_time_has_its_times_as_the_clock() {
    let case = r#"0 invoke write 1 {"time":1}; 0 ok write 1 {"time":5}; 1 invoke read null {"time":2}; 1 ok read null {"time":6}"#;
    for text in texts(Format::Jsonl, &events(case, false)) {
        assert_eq!(verdict_of(&text), Ok(Pass), "{text}");
    }
}

#[test]
fn sets_are_equal_in_any_order() {
    for (read, expected) in [("#{10 #{:b :a} 2}", Pass), ("#{10 #{:b} 2}", Violation)] {
        let case = format!(r##"0 both write "#{{2 10 #{{:a :b}}}}"; 0 both read "{read}""##);
        let text = &texts(Format::Edn, &events(&case, false))[0];
        assert_eq!(verdict_of(text), Ok(expected), "{text}");
    }
}

#[test]
fn a_map_with_a_namespace_equals_its_long_form() {
    for (read, expected) in [("#:a{:b 1 :_/c 2}", Pass), ("#:a{:b 1 :c 2}", Violation)] {
        let case = format!(r#"0 both write {{":a/b":1,":c":2}}; 0 both read "{read}""#);
        let text = &texts(Format::Edn, &events(&case, false))[0];
        assert_eq!(verdict_of(text), Ok(expected), "{text}");
    }
}

#[test]
fn bytes_that_are_not_utf8_are_refused_only_in_what_the_check_needs() {
    let in_latin1 = |case: &str| {
        let events = events(case, false);
        let texts = NAMES.iter().flat_map(|name| texts(format_of(name), &events));
        let bytes = |text: String| text.chars().map(|c| u8::try_from(c).unwrap()).collect::<Vec<_>>();
        texts.map(|text| verdict_of(&bytes(text))).collect::<Vec<_>>()
    };
    let in_an_error =
        r#"0 both write 1; 0 invoke read null; 0 fail read null {"error":"refusée"}; 0 both read null"#;
    for verdict in in_latin1(in_an_error) {
        assert_eq!(verdict, Ok(Violation));
    }
    for verdict in in_latin1(r#"0 both write "é"; 0 both read "è""#) {
        assert!(verdict.unwrap_err().ends_with(record::text_file::INVALID_TEXT));
    }
}

#[test]
fn what_the_check_needs_is_refused_in_every_format() {
    let deep = format!("0 both write {}{}", "[".repeat(70), "]".repeat(70));
    for (case, problem) in [
        (r#"0 both txn [[":r",1,null]]"#, "transactions are not supported"),
        (r#"0 both read [[":r",1,null]]"#, "transactions are not supported"),
        ("0 both enqueue 1", "unknown function enqueue"),
        ("0 both cas [1,2,3]", "expected [expected new]"),
        ("0 invoke read [7,null]; 0 ok read 1", "expected [key value]"),
        ("0 both write 1; 0 invoke read [7,null]", "expected a read without [key value]"),
        ("0 invoke write [1,2,3]; 0 ok write [1,2,4]", "completes another operation"),
        (&deep, "nested more than 64 levels"),
    ] {
        for text in NAMES.iter().flat_map(|name| texts(format_of(name), &events(case, false))) {
            let error = verdict_of(&text).unwrap_err();
            assert!(error.starts_with("history:") && error.contains(problem), "{error}\n{text}");
        }
    }
}

#[test]
fn invalid_json_is_refused_with_its_place() {
    let event = r#"{"process":0,"type":"invoke","f":"read","error":[1 2]}"#;
    for (text, place) in [
        (format!("{event}\n"), "1:52"),
        (format!("\n[\n\n{event}]"), "4:52"),
        (event.replace("[1 2]", "1NaN"), "1:50"),
    ] {
        let error = verdict_of(&text).unwrap_err();
        assert!(error.starts_with(&format!("history:{place}: invalid JSON: expected `,`")), "{error}");
    }
}

#[test]
fn a_folder_is_read_from_the_file_that_says_the_most() {
    let store = tempfile::tempdir().unwrap();
    let run = store.path().join("latest");
    fs::create_dir(&run).unwrap();
    let Err(super::ReadError::Unreadable { source, .. }) = super::locate(store.path()) else {
        panic!("there is no history");
    };
    assert!(source.to_string().ends_with(&format!("such as {}", run.display())), "{source}");
    for name in NAMES.iter().rev() {
        fs::write(run.join(name), "").unwrap();
        assert_eq!(super::locate(&run).unwrap(), run.join(name));
    }
}

#[test]
fn a_list_of_events_may_be_longer_than_any_other_line() {
    let lines = &texts(Format::Jsonl, &events("0 both write 1", false))[0];
    let blanks = " ".repeat(super::input::TEXT_BYTES_MAX + 1024 * 1024);
    let array = format!("[{}{blanks}]", lines.trim_end().replace('\n', ","));
    assert_eq!(verdict_of(&array), Ok(Pass));
}
