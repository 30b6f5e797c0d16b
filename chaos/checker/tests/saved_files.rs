//! Histories as people save them: every variant of a file gives the same events as the clean one.

use std::io::Write;

use checker::history::Event;
use checker::history::read::{self, ReadError, Summary};
use record::text_file::INVALID_TEXT;

/// The clean files.
const FILES: [(&str, &str); 6] = [
    ("history.jsonl", include_str!("histories/formats/history.jsonl")),
    ("history.edn", include_str!("histories/formats/history.edn")),
    ("pretty.edn", include_str!("histories/formats/pretty.edn")),
    ("history.txt", include_str!("histories/formats/history.txt")),
    ("jepsen.log", include_str!("histories/formats/jepsen.log")),
    ("porcupine.txt", include_str!("histories/formats/porcupine.txt")),
];

/// A name, and how text is saved.
type Variant = (&'static str, fn(&str) -> Vec<u8>);

const ENCODINGS: [Variant; 6] = [
    ("a byte order mark", |text| format!("\u{feff}{text}").into_bytes()),
    ("Windows line ends", |text| text.replace('\n', "\r\n").into_bytes()),
    ("old Mac line ends", |text| text.replace('\n', "\r").into_bytes()),
    ("mixed line ends", mixed),
    ("PowerShell's `>`", |text| utf16(&format!("\u{feff}{}", text.replace('\n', "\r\n")), u16::to_le_bytes)),
    ("UTF-16 BE with a mark", |text| utf16(&format!("\u{feff}{text}"), u16::to_be_bytes)),
];

const SPELLINGS: [Variant; 2] = [
    ("blanks and empty lines", |text| text.replace('\n', " \t\n\n").into_bytes()),
    ("capitals", |text| {
        let words = [("invoke", "Invoke"), ("ok", "OK"), ("write", "Write"), ("nil", "NIL")];
        let capitals = words.iter().fold(text.to_owned(), |text, (small, large)| {
            let text = text.replace(&format!(":{small}"), &format!(":{large}"));
            let text = text.replace(&format!("\"{small}\""), &format!("\"{large}\""));
            text.replace(&format!(" {small}"), &format!(" {large}"))
        });
        capitals.into_bytes()
    }),
];

/// In JSON, no-break spaces are an error.
const NO_BREAK_SPACES: Variant = ("no-break spaces", |text| text.replace(' ', "\u{a0}").into_bytes());

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

fn mixed(text: &str) -> Vec<u8> {
    let mut line_ends = ["\n", "\r", "\r\n"].into_iter().cycle();
    let saved = text.chars().map(|character| match character {
        '\n' => line_ends.next().unwrap().to_owned(),
        other => other.to_string(),
    });
    saved.collect::<String>().into_bytes()
}

/// The events of a file with these contents, and its summary.
fn read(contents: &[u8]) -> Result<(Vec<String>, Summary), String> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(contents).unwrap();
    let mut events = Vec::new();
    let take = |_, event: Event<'_>| {
        events.push(format!("{event:?}"));
        Ok::<_, ReadError>(())
    };
    let summary = read::open(file.path(), None).unwrap().for_each(|_, _| {}, take);
    let summary =
        summary.map_err(|error| error.to_string().replace(file.path().to_str().unwrap(), "history"))?;
    Ok((events, summary))
}

#[test]
fn every_variant_has_the_events_of_the_clean_file() {
    for (name, text) in FILES {
        let clean = read(text.as_bytes()).unwrap();
        assert_eq!((clean.0.len(), clean.1.cut_short), (8, None), "{name}");
        for (variant, save) in ENCODINGS.into_iter().chain(SPELLINGS) {
            assert_eq!(read(&save(text)).as_ref(), Ok(&clean), "{name} with {variant}");
            // This log ends in a value that may be incomplete.
            if name != "history.txt" {
                let found = read(&save(text.trim_end()));
                assert_eq!(found.as_ref(), Ok(&clean), "{name} with {variant}, without its last line end");
            }
        }
    }
}

#[test]
fn utf_16_without_a_mark_is_refused_by_name() {
    for (name, text) in FILES {
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let error = read(&utf16(text, order)).unwrap_err();
            assert!(error.contains("UTF-16 with a byte order mark"), "{name}: {error}");
        }
    }
}

/// A number at the end may be the beginning of a longer one.
#[test]
fn the_last_event_of_a_log_without_its_last_line_end_is_the_same_in_every_variant() {
    for (value, events) in [("nil", 2), ("[1 2]", 2), ("12", 1)] {
        let log = format!("0 :invoke :read nil\n0 :ok :read {value}");
        let variants = ENCODINGS.into_iter().chain(SPELLINGS);
        for (variant, save) in variants.chain([NO_BREAK_SPACES]) {
            let (found, summary) = read(&save(&log)).unwrap();
            assert_eq!(
                (found.len(), summary.cut_short.is_some()),
                (events, events == 1),
                "{value} with {variant}"
            );
        }
    }
}

#[test]
fn a_truncated_file_is_recognised_in_every_encoding() {
    for (name, text) in FILES.into_iter().filter(|(name, _)| *name != "jepsen.log") {
        let cut = &text[..text.trim_end().len() - 12];
        let expected = read(cut.as_bytes()).unwrap();
        assert_eq!((expected.0.len(), expected.1.cut_short.is_some()), (7, true), "{name}");
        for (variant, save) in ENCODINGS {
            let bytes = save(cut);
            assert_eq!(read(&bytes).as_ref(), Ok(&expected), "{name} with {variant}");
            // In UTF-16, this is half a character.
            let shorter = &bytes[..bytes.len() - 1];
            assert_eq!(read(shorter).as_ref(), Ok(&expected), "{name} with {variant}");
        }
    }
}

/// As a part of a value, a no-break space would make two equal values differ.
#[test]
fn no_break_spaces_separate_or_are_named() {
    for (name, text) in FILES {
        let (_, save) = NO_BREAK_SPACES;
        if name != "history.jsonl" {
            assert_eq!(read(&save(text)), read(text.as_bytes()), "{name}");
        }
    }
    let json = FILES[0].1.replace(",\"time\":20", ",\u{a0}\"time\":20");
    let error = read(json.as_bytes()).unwrap_err();
    assert_eq!(error, "history:3:59: a no-break space; replace it with a usual one");
    let quoted = FILES[0].1.replace("\"x\"", "\"x\u{a0}\"");
    assert!(read(quoted.as_bytes()).unwrap().0[0].contains("x\\u{a0}"));
}

#[test]
fn errors_have_the_same_location_with_every_line_end() {
    let wrong = FILES[0].1.replace("\"time\":20", "\"time\":-20");
    for (variant, save) in ENCODINGS {
        let error = read(&save(&wrong)).unwrap_err();
        let expected = "history:3:66: expected a non-negative integer, found -20";
        assert_eq!(error, expected, "{variant}");
    }
    for line_end in ["\n", "\r\n", "\r"] {
        let mut bytes = FILES[0].1.replace('\n', line_end).into_bytes();
        bytes.extend(b"{\"process\":\"\xE4\"}\n");
        assert_eq!(read(&bytes).unwrap_err(), format!("history:9:13: {INVALID_TEXT}"));
    }
}
