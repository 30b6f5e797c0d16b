//! Small histories in every format: their events, skipped lines, and the location of errors.

use std::borrow::Cow;
use std::io::{Cursor, Write};

use super::operation::Interpreter;
use super::operation::Parsed;
use super::*;
use crate::history::Value;

/// A reader of `content`, as if it came from a file called `history`.
fn reader(content: impl AsRef<[u8]>, format: Option<Format>) -> Reader {
    let content = content.as_ref().to_vec();
    let total = content.len() as u64;
    let lines = Lines::of(Input::new(Cursor::new(content), Some(total)).unwrap()).unwrap();
    Reader::new(String::from("history"), lines, format)
}

/// An event as text: `line: process kind function key value`, followed by the optional fields.
fn describe(line: u64, event: &Event<'_>) -> String {
    let side = |side: &Option<Cow<'_, str>>| side.as_deref().unwrap_or("nil").to_owned();
    let value = match &event.value {
        Value::Absent => String::from("nil"),
        Value::One(value) => format!("<{value}>"),
        Value::Pair(expected, new) => format!("{}->{}", side(expected), side(new)),
        Value::List(elements) => format!("{elements:?}"),
    };
    let mut text = format!("{line}: {} {:?} {}", event.process, event.kind, event.f.as_str());
    text += &format!(" {:?} {value}", event.key);
    for (name, number) in [("time", event.time), ("index", event.index), ("term", event.term)] {
        text += &number.map_or(String::new(), |number| format!(" {name}={number}"));
    }
    for (name, what) in [("node", event.node), ("error", event.error)] {
        text += &what.map_or(String::new(), |what| format!(" {name}={what}"));
    }
    text
}

fn read_with(reader: Reader) -> Result<(Vec<String>, Summary), ReadError> {
    let mut events = Vec::new();
    let summary = reader.for_each(
        |_, _| {},
        |line, event| {
            events.push(describe(line, &event));
            Ok::<_, ReadError>(())
        },
    )?;
    Ok((events, summary))
}

fn read(content: impl AsRef<[u8]>) -> (Vec<String>, Summary) {
    read_with(reader(content, None)).unwrap()
}

#[track_caller]
fn check(content: &str, expected: &[&str]) -> Summary {
    let (events, summary) = read(content);
    assert_eq!(events, expected);
    assert_eq!(summary.events, expected.len() as u64);
    summary
}

#[track_caller]
fn assert_rejected(content: &str, expected: &str) {
    let error = read_with(reader(content, None)).unwrap_err();
    assert_eq!(error.to_string(), expected);
}

#[test]
fn json_lines_from_our_writer_and_from_others() {
    let summary = check(
        concat!(
            "\u{feff}{\"process\":3,\"type\":\"invoke\",\"f\":\"write\",\"key\":\"k7\",\"value\":\"c3-41\",\"time\":12}\r\n",
            "\n",
            "{ \"type\": \"ok\", \"f\": \"put\", \"process\": 3, \"key\": 7, \"value\": 1.50, \"time\": 14, \"more\": {} }\n",
            "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"kill\",\"value\":{\"n1\":1},\"time\":15}\n",
            "{\"process\":4,\"type\":\"fail\",\"f\":\"cas\",\"key\":\"\\u00e4\\n\",\"value\":[\"a\",null],\"time\":16,\"error\":\"no\"}\n",
            "{\"process\":5,\"type\":\"ok\",\"f\":\"read\",\"key\":\"l\",\"value\":[1,\"x\"],\"time\":17,\"index\":9,\"node\":\"n1\",\"term\":2}",
        ),
        &[
            "1: 3 Invoke write \"k7\" <c3-41> time=12",
            "3: 3 Ok write \"7\" <1.5> time=14",
            "5: 4 Fail cas \"ä\\n\" a->nil time=16 error=no",
            "6: 5 Ok read \"l\" [\"1\", \"x\"] time=17 index=9 term=2 node=n1",
        ],
    );
    assert_eq!((summary.format, summary.nemesis), (Some(Format::Jsonl), 1));
    assert_eq!(summary.to_string(), "4 events; skipped 1 of the nemesis");
}

/// Go capitalises names by default. A capitalised field is ignored if the event also has it in lower case.
#[test]
fn json_with_capitalised_names() {
    let usual = "\"process\":3,\"type\":\"invoke\",\"f\":\"write\",\"key\":\"k7\",\"value\":\"c3-41\"";
    let other =
        "\"Process\":{},\"Type\":1,\"F\":[],\"Key\":2,\"Value\":null,\"Time\":\"2024-05-06\",\"Index\":1";
    let event = "1: 3 Invoke write \"k7\" <c3-41>";
    check(&format!("{{{usual},{other}}}"), &[event]);
    let timed = format!("{event} time=12");
    check(&format!("{{{other},{usual},\"time\":12}}"), &[timed.as_str()]);
    check(
        "{\"Process\":3,\"Type\":\"invoke\",\"F\":\"write\",\"Key\":\"k7\",\"Value\":\"c3-41\",\"Time\":12,\"Index\":1}",
        &[timed.as_str()],
    );
    assert_rejected(
        "{\"Process\":3,\"Type\":\"invoke\",\"Key\":\"k7\"}",
        "history:1:1: this event has no field `f`",
    );
    // Structs may name only some of their fields. A field name within a string is not a field.
    for (line, event) in [
        (r#""Process":3,"Type":"ok","F":"write","key":"k7","value":1"#, "write \"k7\" <1>"),
        (r#""process":3,"Type":"ok","f":"write","Key":"k7","Value":1"#, "write \"k7\" <1>"),
        (r#""process":3,"type":"ok","f":"read","Key":"k7","Time":"noon""#, "read \"k7\" nil"),
        (r#""process":3,"type":"ok","f":"read","value":null,"Value":1"#, "read \"\" nil"),
        (r#""Process":3,"Type":"ok","F":"write","Key":"process","Value":"type""#, "write \"process\" <type>"),
    ] {
        let event = format!("1: 3 Ok {event}");
        check(&format!("{{{line}}}"), &[event.as_str()]);
    }
    assert_rejected(
        r#"{"Process":3,"Type":"ok","F":"read","Key":1,"Time":"noon"}"#,
        "history:1:52: expected a non-negative integer, found \"noon\"",
    );
}

#[test]
fn edn_on_single_lines_in_a_vector_tagged_and_pretty_printed() {
    let events = [
        "0 Invoke read \"\" nil time=5",
        "1 Invoke cas \"\" 0->4 time=6",
        "1 Info cas \"\" nil time=7 error=timed-out",
        "0 Ok read \"\" <3> time=8",
    ];
    let with_lines = |lines: [u64; 4]| -> Vec<String> {
        let both = lines.iter().zip(events);
        both.map(|(line, event)| format!("{line}: {event}")).collect()
    };
    let plain = "{:type :invoke, :f :read, :value nil, :process 0, :time 5, :index 0}\n\
                 {:type :invoke, :f :cas, :value [0 4], :process 1, :time 6, :index 1}\n\
                 {:type :info, :f :cas, :value :timed-out, :process 1, :time 7, :index 2}\n\
                 {:type :info, :f :start, :value {:a \"}\"}, :process :nemesis, :time 7, :index 3}\n\
                 {:type :ok, :f :read, :value 3, :process 0, :time 8, :index 4}\n";
    let (found, summary) = read(plain);
    assert_eq!(found, with_lines([1, 2, 3, 5]));
    assert_eq!((summary.format, summary.nemesis), (Some(Format::Edn), 1));

    assert_eq!(read(format!("[{}]", plain.replace('\n', " "))).0, with_lines([1; 4]));
    let tagged = format!("; made by hand\n({})", plain.replace('{', "#jepsen.history.Op{"));
    assert_eq!(read(tagged.replace(":value #jepsen.history.Op", ":value ")).0, with_lines([2, 3, 4, 6]));
    let pretty = plain.replace(", ", ",\n ");
    assert_eq!(read(pretty).0, with_lines([1, 7, 13, 25]));
}

#[test]
fn the_first_operation_decides_whether_values_have_keys() {
    check(
        "{:type :invoke, :f :cas, :value [1 [2 3]], :process 0}\n\
         {:type :invoke, :f :read, :value [\"a b\" nil], :process 1}\n\
         {:type :fail, :f :cas, :value nil, :error [:code 5], :process 0}\n\
         {:type :ok, :f :read, :value #jepsen.independent.MapEntry[\"a b\" [1 2]], :process 1}\n",
        &[
            "1: 0 Invoke cas \"1\" 2->3",
            "2: 1 Invoke read \"a b\" nil",
            "3: 0 Fail cas \"1\" nil error=[:code 5]",
            "4: 1 Ok read \"a b\" [\"1\", \"2\"]",
        ],
    );
    let list =
        "{:type :invoke, :f :read, :value nil, :process 0}\n{:type :ok, :f :read, :value [1 2], :process 0}";
    check(list, &["1: 0 Invoke read \"\" nil", "2: 0 Ok read \"\" [\"1\", \"2\"]"]);

    let pairs = "{:type :invoke, :f :write, :value [1 2], :process 0}";
    assert_eq!(read(pairs).0, ["1: 0 Invoke write \"1\" <2>"]);
    let reported = read_with(reader(pairs, None).keyed(false)).unwrap().0;
    assert_eq!(reported, ["1: 0 Invoke write \"\" [\"1\", \"2\"]"]);
}

#[test]
fn times_in_edn_follow_the_order_of_events() {
    let event = |kind: &str, process: u64, time: u64| {
        format!("{{:type :{kind}, :f :read, :value nil, :process {process}, :time {time}}}\n")
    };
    // Process 1 was invoked after process 0 had completed, but its time was taken earlier.
    let history =
        event("invoke", 0, 10) + &event("ok", 0, 20) + &event("invoke", 1, 15) + &event("invoke", 2, 21);
    let (events, _) = read(history + &event("ok", 1, 19));
    let times: Vec<&str> = events.iter().map(|event| event.split("time=").nth(1).unwrap()).collect();
    assert_eq!(times, ["10", "20", "21", "21", "21"]);
}

#[test]
fn logs_old_and_new() {
    let summary = check(
        "INFO  jepsen.core - Running test\n\
         INFO  jepsen.util - 0\t:invoke\t:read\tnil\n\
         INFO  jepsen.util - :nemesis\t:info\t:start\tnil\n\
         INFO  jepsen.util - 0\t:fail\t:read\t:timed-out\n\
         INFO  jepsen.util - 6 \t:invoke :write \t38 \t:hint 0\n\
         INFO  jepsen.util - 6 \t:ok :write \t38 \t:hint 2\n\
         2021-02-26 23:39:01,300{GMT}\tINFO\t[jepsen worker 1] jepsen.util: 11\t:invoke\t:cas\t[1 4]\n\
         2021-02-26 23:39:01,301{GMT}\tINFO\t[jepsen worker nemesis] jepsen.util: :nemesis\t:info\t:stop\t{\"n1\" 1}\n\
         \tat java.lang.Thread.run\n\
         11 :info :cas [1 4] [:no \"answer yet\"]\n",
        &[
            "2: 0 Invoke read \"\" nil",
            "4: 0 Fail read \"\" nil error=timed-out",
            "5: 6 Invoke write \"\" <38>",
            "6: 6 Ok write \"\" <38> index=2",
            "7: 11 Invoke cas \"\" 1->4",
            "10: 11 Info cas \"\" 1->4 error=[:no \"answer yet\"]",
        ],
    );
    assert_eq!(summary.format, Some(Format::Log));
    let reported = "6 events; skipped 2 of the nemesis; skipped 2 lines without an operation";
    assert_eq!(summary.to_string(), reported);
}

#[test]
fn versions_of_values_are_ignored() {
    check(
        "{:type :invoke, :f :write, :value [0 [nil 3]], :process 0}\n\
         {:type :ok, :f :write, :value [0 [1 3]], :process 0}\n\
         {:type :invoke, :f :read, :value [0 [nil nil]], :process 0}\n\
         {:type :ok, :f :read, :value [0 [1 3]], :process 0}\n\
         {:type :invoke, :f :cas, :value [0 [nil [3 4]]], :process 0}\n\
         {:type :ok, :f :cas, :value [0 [2 [3 4]]], :process 0}\n\
         {:type :invoke, :f :read, :value [1 [nil nil]], :process 0}\n\
         {:type :ok, :f :read, :value [1 [nil nil]], :process 0}\n",
        &[
            "1: 0 Invoke write \"0\" <3>",
            "2: 0 Ok write \"0\" <3>",
            "3: 0 Invoke read \"0\" nil",
            "4: 0 Ok read \"0\" <3>",
            "5: 0 Invoke cas \"0\" 3->4",
            "6: 0 Ok cas \"0\" 3->4",
            "7: 0 Invoke read \"1\" nil",
            "8: 0 Ok read \"1\" nil",
        ],
    );
    // The first operation decides.
    for (f, value, reported) in [
        ("cas", "[7 [nil [3 4]]]", "cas \"7\" 3->4"),
        ("cas", "[7 [nil 4]]", "cas \"7\" nil->4"),
        ("cas", "[nil 4]", "cas \"\" nil->4"),
        ("cas", "[nil [3 4]]", "cas \"\" 3->4"),
        ("read", "[7 [nil nil]]", "read \"7\" nil"),
        ("read", "[nil nil]", "read \"\" nil"),
        ("write", "[nil 4]", "write \"\" <4>"),
    ] {
        let line = format!("{{:type :invoke, :f :{f}, :value {value}, :process 0}}");
        assert_eq!(read(line).0, [format!("1: 0 Invoke {reported}")], "{value}");
    }
    assert_rejected(
        "{:type :invoke, :f :read, :value [0 [nil nil]], :process 0}\n{:type :ok, :f :read, :value [0 3], :process 0}",
        "history:2:33: expected [version value], as in the events before, found 3",
    );
}

#[test]
fn damaged_operations_in_a_log_are_errors() {
    let whole = "[main] INFO  jepsen.util - 0\t:invoke\t:read\tnil\n";
    let expected = "malformed operation; expected `process :type :function value`";
    for (damaged, column) in [
        ("0\tok\t:read\tnil", 3),
        ("?0\t:ok\t:read\t3", 4),
        ("INFO  jepsen.util - 0\tok\t:read\t3", 23),
        ("INFO  jepsen.util - 0:ok\t:read\t3", 21),
        ("0 ?:ok? read nil", 3),
    ] {
        let problem = format!("history:2:{column}: {expected}");
        assert_rejected(&format!("{whole}{damaged}\n{whole}"), &problem);
    }
    for other in ["everything is ok: read on", "Process 0 crashed", "[1 2]", "{:type :ok, :f :read}"] {
        let (events, summary) = read(format!("{whole}{other}\n"));
        let found = (events.len(), summary.other_lines, summary.format);
        assert_eq!(found, (1, 1, Some(Format::Log)), "{other}");
    }
}

#[test]
fn a_value_at_the_end_of_a_log_may_be_truncated() {
    let log = "0 :invoke :read nil\n0 :ok :read 12";
    let (events, summary) = read(log);
    assert_eq!(events.len(), 1);
    assert_eq!(summary.to_string(), "1 event; skipped line 2, which has no line end and may be truncated");
    assert_eq!(read(format!("{log}\n")).0.len(), 2);
    assert_eq!(read(log.replace("12", "[1 2]")).0.len(), 2);
    assert_eq!(read(log.replace("12", "nil")).0.len(), 2);
}

#[test]
fn porcupines_text() {
    let summary = check(
        "{:process 9, :type :invoke, :f :append, :key \"0\", :value \"x 9 0 y\"}\n\
         {:process 9, :type :ok, :f :append, :key \"0\", :value \"x 9 0 y\"}\n\
         {:process 1, :type :invoke, :f :get, :key \"5\", :value nil}\n\
         {:process 1, :type :ok, :f :get, :key \"5\", :value \"\"}\n",
        &[
            "1: 9 Invoke append \"0\" <x 9 0 y>",
            "2: 9 Ok append \"0\" <x 9 0 y>",
            "3: 1 Invoke read \"5\" nil",
            "4: 1 Ok read \"5\" <>",
        ],
    );
    assert_eq!(summary.format, Some(Format::Porcupine));
}

#[test]
fn a_truncated_file_keeps_its_complete_events() {
    let json = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"key\":\"a\",\"value\":null,\"time\":1}\n";
    let edn = "[{:type :invoke, :f :read, :value nil, :process 0}\n";
    let log = "0 :invoke :read nil\n";
    for (whole, torn) in [(json, "{\"process\":0,\"ty"), (edn, " {:type :o"), (log, "0 :ok :re")] {
        let (events, summary) = read(format!("{whole}{torn}"));
        assert_eq!((events.len(), summary.cut_short), (1, Some(2)), "{torn}");
        // If another line follows, it is an error.
        assert!(read_with(reader(format!("{whole}{torn}\n{whole}"), None)).is_err(), "{torn}");
    }
    assert_eq!(read(edn).1.cut_short, Some(1), "the vector is never closed");
    // The line is complete but invalid, so it was not truncated.
    let error = read_with(reader(format!("{json}{{\"process\":0}}"), None)).unwrap_err();
    assert!(error.to_string().starts_with("history:2:"), "{error}");
}

#[test]
fn json_may_be_an_array_or_pretty_printed() {
    let events = ["invoke", "ok"].map(|kind| {
        format!("{{\n  \"process\": 0,\n  \"type\": \"{kind}\",\n  \"f\": \"write\",\n  \"value\": 1\n}}")
    });
    let all = events.join(",\n");
    for text in [format!("[{all}]"), format!("[\n{all}\n]\n"), format!("\n[\n\n{all}]"), events.join("\n")] {
        let (events, summary) = read(text.as_str());
        assert_eq!(events.len(), 2, "{text}");
        assert_eq!((summary.format, summary.cut_short), (Some(Format::Jsonl), None), "{text}");
    }
    for cut in [format!("[{all}"), format!("[{all}, {{\"process\": 0, \"ty")] {
        let (events, summary) = read(cut.as_str());
        assert_eq!((events.len(), summary.cut_short.is_some()), (2, true), "{cut}");
    }
    assert_rejected(&format!("[{all}] 1"), "history:12:4: expected nothing after the array of events");
    assert_rejected(
        &format!("[{} {}]", events[0], events[1]),
        "history:6:3: expected a comma or the end of the array",
    );
}

#[test]
fn errors_have_a_location() {
    let json = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"key\":\"ä\",\"value\":null,\"time\":1}\n";
    assert_rejected(
        &format!("{json}\n{}", json.replace(":1}", ":{}}")),
        "history:3:71: expected a non-negative integer, found {}",
    );
    assert_rejected(
        &json.replace("invoke", "begin"),
        "history:1:21: expected invoke, ok, fail or info, found \"begin\"",
    );
    assert_rejected(
        &(json.replace(",\"time\":1", "") + json),
        "history:2:1: either all events or none must have a time, but this one differs from those before",
    );
    assert_rejected(
        "[{:type :invoke, :f :read,\n  :process -1}]",
        "history:2:12: expected a non-negative integer or a name, found -1",
    );
    assert_rejected(
        "{:type :invoke, :f :read, :value nil, :process 0}\n{:type :ok, :f :read, :value [1 2, :process 0}\n\n{}\n",
        "history:2:1: this event is not closed",
    );
    assert_rejected(
        "{:type :invoke, :f :read, :value nil, :process 0}\n{:type :ok, :f :read, :value \"3, :process 0}\n",
        "history:2:1: this event is not closed",
    );
    assert_rejected("[\n{\"process\": 0}]", "history:2:1: this event has no field `type`");
    assert_rejected("[{\"process\": 0}]", "history:1:2: this event has no field `type`");
    assert_rejected(
        "Dear diary,\ntoday I wrote 3.\n",
        "no events in the 2 lines of history; supported are history.jsonl, Jepsen's history.edn, history.txt and logs, and \
        porcupine's key-value text",
    );
    let error = read_with(reader(b"\n\xC3\xA4 \xFF\0", None)).unwrap_err();
    assert_eq!(error.to_string(), format!("history:2:3: {INVALID_TEXT}"));
}

#[test]
fn an_empty_file_is_an_empty_history() {
    assert_eq!(read("\n \r\n").1, Summary::default());
}

#[test]
fn compression_is_detected_by_content_and_progress_counts_compressed_bytes() {
    let line = |number: u64| {
        let value = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        format!(
            "{{\"process\":{number},\"type\":\"invoke\",\"f\":\"write\",\"key\":\"a\",\"value\":\"{value}\",\"time\":1}}\n"
        )
    };
    let plain = (0..10_000).map(line).collect::<String>().into_bytes();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&plain).unwrap();
    let gzip = gzip.finish().unwrap();
    // Concatenated gzip files are a valid gzip file.
    let twice = [gzip.clone(), gzip.clone()].concat();
    let zstd = ruzstd::encoding::compress_to_vec(&plain[..], ruzstd::encoding::CompressionLevel::Fastest);
    for (content, events) in
        [(plain, 10_000), (gzip.clone(), 10_000), (twice, 20_000), (zstd.clone(), 10_000)]
    {
        let mut seen = Vec::new();
        let take = |_, _: Event<'_>| Ok::<_, ReadError>(());
        let total = content.len() as u64;
        let summary = reader(content, None).for_each(|read, total| seen.push((read, total)), take);
        assert_eq!(summary.unwrap().events, events);
        assert!(seen.is_sorted());
        assert_eq!(seen.last(), Some(&(total, Some(total))));
    }
    for cut in [&gzip[..gzip.len() / 2], &zstd[..zstd.len() / 2]] {
        let (events, summary) = read(cut);
        assert!((1..10_000).contains(&events.len()), "{} events", events.len());
        assert_eq!(summary.cut_short, Some(events.len() as u64 + 1));
    }
}

/// Many chunks of lines of every kind: in the form of our writer, in other forms, empty, and very long.
fn many_lines() -> Vec<String> {
    let line = |number: usize| {
        let ours = format!(
            "{{\"process\":{number},\"type\":\"ok\",\"f\":\"read\",\"key\":\"k{}\",\"value\":\"ä{number}\",\"time\":{number},\"index\":7,\"node\":\"n1\"}}",
            number % 7
        );
        match number % 50 {
            10 => ours.replace(',', ", "),
            20 => ours.replace("ä", "\\u00e4"),
            30 => ours + "\r",
            40 => String::new(),
            _ if number == 5001 => ours.replace('ä', &"long".repeat(200_000)),
            _ => ours,
        }
    };
    (0..15_000).map(line).collect()
}

fn parse(line: &str) -> Parsed<'_> {
    Interpreter::default().event(&json::line(line).unwrap()).unwrap()
}

#[test]
fn reading_ahead_changes_nothing() {
    let lines = many_lines();
    let parsed = lines.iter().zip(1..).filter(|(line, _)| !line.is_empty());
    let expected = parsed.map(|(line, number)| match parse(line) {
        Parsed::Event(parsed) => parsed.with_event(|event| describe(number, &event)),
        Parsed::Nemesis => unreachable!("there is none"),
    });
    let (events, summary) = read(lines.join("\n"));
    assert!(events.into_iter().eq(expected));
    assert_eq!((summary.events, summary.lines), (14_700, 14_700));
}

#[test]
fn errors_far_into_a_file_have_a_location_and_follow_all_events_before_them() {
    for at in [0, 1, 4999, 5002, 12_345, 14_999] {
        let mut lines = many_lines();
        lines[at] = String::from("{\"process\":-1,\"type\":\"ok\",\"f\":\"read\"} ");
        let mut last = 0;
        let take = |line, _: Event<'_>| {
            last = line;
            Ok::<_, ReadError>(())
        };
        let error = reader(lines.join("\n"), None).for_each(|_, _| {}, take).unwrap_err();
        let place = format!("history:{}:12: expected a non-negative integer", at + 1);
        assert!(error.to_string().starts_with(&place), "{error}");
        let before = lines[..at].iter().rposition(|line| !line.is_empty());
        assert_eq!(last, before.map_or(0, |before| before as u64 + 1));

        let mut bytes = lines[..at].join("\n").into_bytes();
        bytes.extend(b"\n{\"\xFF\n{}");
        let error = read_with(reader(bytes, None)).unwrap_err();
        let number = at.max(1) + 1;
        assert_eq!(error.to_string(), format!("history:{number}:3: {INVALID_TEXT}"));
    }
}

/// Fails at the end of its text.
struct FailingReader(Cursor<Vec<u8>>);

impl std::io::Read for FailingReader {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        match self.0.read(buffer)? {
            0 => Err(std::io::Error::other("disk removed")),
            bytes => Ok(bytes),
        }
    }
}

#[test]
fn a_read_error_follows_all_events_before_it() {
    let text = many_lines().join("\n") + "\n{\"process\"";
    let lines = Lines::of(Input::new(FailingReader(Cursor::new(text.into_bytes())), None).unwrap()).unwrap();
    let mut events = 0;
    let take = |_, _: Event<'_>| {
        events += 1;
        Ok::<_, ReadError>(())
    };
    let error = Reader::new(String::from("history"), lines, None).for_each(|_, _| {}, take);
    let Err(ReadError::Unreadable { source, .. }) = error else { panic!("{error:?}") };
    assert_eq!(source.to_string(), "disk removed");
    assert_eq!(events, 14_700);
}

#[test]
fn transactions_and_unknown_functions_are_rejected() {
    assert_rejected(
        "{:type :invoke, :f :txn, :value [[:r 1 nil]], :process 0}",
        "history:1:33: transactions are not supported here, since every operation must be on a single object; check them with \
        `chaos check --isolation`, or read them with `transactions::load`",
    );
    assert_rejected(
        "{:type :invoke, :f :read, :value [[:r 1 nil] [:r 2 nil]], :process 0}",
        "history:1:34: transactions are not supported here, since every operation must be on a single object; check them with \
        `chaos check --isolation`, or read them with `transactions::load`",
    );
    assert_rejected(
        "{:type :invoke, :f :cas, :value [3 1 2], :process 0}",
        "history:1:33: expected [expected new], or [key [expected new]] where there are several keys, found [3 1 2]",
    );
    assert_rejected(
        "0\t:invoke\t:echo\t\"hello\"\n",
        "history:1:11: unknown function echo; expected one of read, write, cas, delete, append, add, acquire, release",
    );
}
