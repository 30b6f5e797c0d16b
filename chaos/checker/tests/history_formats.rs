//! Reads the same small history in every format, from the files in `histories/formats`.

use std::path::{Path, PathBuf};

use checker::history::read::{self, Format, ReadError, Summary};
use checker::history::{Event, Value};
use record::EventKind;

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories/formats").join(name)
}

/// Reads the events and, separately, their times, which not all formats have. A completion of unknown outcome may omit its value.
fn read(name: &str) -> (Vec<String>, Vec<Option<u64>>, Summary) {
    let (mut events, mut times) = (Vec::new(), Vec::new());
    let take = |_, mut event: Event<'_>| {
        if event.kind == EventKind::Info {
            event.value = Value::Absent;
        }
        times.push(event.time.take());
        events.push(format!("{event:?}"));
        Ok::<_, ReadError>(())
    };
    let summary = read::open(&file(name), None).unwrap().for_each(|_, _| {}, take).unwrap();
    (events, times, summary)
}

#[test]
fn the_same_history_in_every_format() {
    let (expected, times, summary) = read("history.jsonl");
    assert_eq!(times, [10, 12, 20, 22, 30, 35, 40, 90].map(Some));
    assert_eq!(summary.to_string(), "8 events");
    let others = [
        ("history.edn", Format::Edn, "8 events; skipped 1 of the nemesis"),
        ("pretty.edn", Format::Edn, "8 events"),
        ("history.txt", Format::Log, "8 events; skipped 1 of the nemesis"),
        (
            "jepsen.log",
            Format::Log,
            "8 events; skipped 1 of the nemesis; skipped 4 lines without an operation",
        ),
        ("porcupine.txt", Format::Porcupine, "8 events"),
    ];
    for (name, format, summary_text) in others {
        let (events, its_times, summary) = read(name);
        assert_eq!(events, expected, "{name}");
        assert_eq!((summary.format, summary.to_string().as_str()), (Some(format), summary_text), "{name}");
        let timed = if format == Format::Edn { times.clone() } else { vec![None; 8] };
        assert_eq!(its_times, timed, "{name}");
    }
}

#[test]
fn the_error_for_a_missing_file_names_it() {
    let error = read::open(&file("nothing.edn"), None).err().unwrap();
    assert!(error.to_string().ends_with("nothing.edn"), "{error}");
}
