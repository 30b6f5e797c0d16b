//! Keys and values in files are compared as their format defines them, not by their spelling.

use std::fs;

use checker::history::{History, export, load};
use checker::{CheckStatus, Options};
use record::Check;

/// A function, a key, and the value of its completion. One process does them in order.
type Step<'a> = (&'a str, &'a str, &'a str);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Form {
    Edn,
    Text,
    Log,
    Porcupine,
    /// In the form of our own writer, which has a parser of its own.
    OurJson,
    Json,
}

const EDN: [Form; 4] = [Form::Edn, Form::Text, Form::Log, Form::Porcupine];
const JSON: [Form; 2] = [Form::OurJson, Form::Json];

fn all_forms() -> impl Iterator<Item = Form> {
    EDN.into_iter().chain(JSON)
}

fn file(form: Form, steps: &[Step<'_>]) -> String {
    let nothing = if JSON.contains(&form) { "null" } else { "nil" };
    let events = steps.iter().flat_map(|&(f, key, value)| {
        let asked = if f == "read" { nothing } else { value };
        [("invoke", f, key, asked), ("ok", f, key, value)]
    });
    let line = |(time, (kind, f, key, value))| match form {
        Form::Edn => format!("{{:process 0, :type :{kind}, :f :{f}, :value [{key} {value}]}}\n"),
        Form::Text => format!("0\t:{kind}\t:{f}\t[{key} {value}]\n"),
        Form::Log => format!("INFO  jepsen.util - 0\t:{kind}\t:{f}\t[{key} {value}]\n"),
        Form::Porcupine => format!("{{:process 0, :type :{kind}, :f :{f}, :key {key}, :value {value}}}\n"),
        Form::OurJson => {
            format!(r#"{{"process":0,"type":"{kind}","f":"{f}","key":{key},"value":{value},"time":{time}}}"#)
                + "\n"
        }
        Form::Json => {
            format!(r#"{{"type": "{kind}", "process": 0, "f": "{f}", "key": {key}, "value": {value}}}"#)
                + "\n"
        }
    };
    events.enumerate().map(line).collect()
}

fn loaded(text: &str) -> History {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    load(file.path(), None, |_, _| {}).unwrap().0
}

fn exported(history: &History) -> String {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("export");
    export(history, &path).unwrap();
    fs::read_to_string(path).unwrap()
}

/// Checks a history, and asserts that it and its export have this status. Returns the sentence.
#[track_caller]
fn expect(status: CheckStatus, form: Form, steps: &[Step<'_>], initial: Option<&str>) -> String {
    let options = Options {
        initial: initial.map(str::to_owned),
        model: initial.map(|_| "register".to_owned()),
        ..Options::default()
    };
    let check = |history: &History| -> Check { checker::check(history, &options).remove(0) };
    let history = loaded(&file(form, steps));
    let found = check(&history);
    assert_eq!(found.status, status, "{form:?} {steps:?} {initial:?}: {}", found.detail);
    if initial.is_none() {
        let export = exported(&history);
        assert_eq!(check(&loaded(&export)).status, status, "{form:?}: {export}");
    }
    found.detail
}

#[track_caller]
fn write_and_read(status: CheckStatus, form: Form, written: &str, read: &str) -> String {
    // The first line of a file is never scanned.
    expect(status, form, &[("write", "0", written), ("write", "1", written), ("read", "1", read)], None)
}

#[test]
fn a_text_is_not_what_it_spells_and_the_sentence_has_both_forms() {
    let everywhere = [("4", "number"), ("-1.5", "number"), ("true", "boolean")];
    let cases = all_forms().flat_map(|form| everywhere.map(|case| (form, case)));
    let in_edn = EDN.into_iter().flat_map(|form| [(form, (":a", "keyword")), (form, ("a", "value"))]);
    for (form, (literal, name)) in cases.chain(in_edn) {
        let text = format!("\"{literal}\"");
        for (written, read) in [(literal, text.as_str()), (&text, literal)] {
            let sentence = write_and_read(CheckStatus::Violation, form, written, read);
            assert!(sentence.contains(&format!("returned {read} at")), "{form:?}: {sentence}");
            assert!(
                sentence.contains(&format!("; the text {text} is not the {name} {literal}")),
                "{form:?}: {sentence}"
            );
            write_and_read(CheckStatus::Pass, form, written, written);
        }
    }
}

#[test]
fn no_value_is_not_the_text_nil() {
    for form in all_forms() {
        let nothing = if JSON.contains(&form) { "null" } else { "nil" };
        let text = format!("\"{nothing}\"");
        let sentence = write_and_read(CheckStatus::Violation, form, &text, nothing);
        assert!(sentence.contains(&text), "{form:?}: {sentence}");
        let sentence = expect(CheckStatus::Violation, form, &[("read", "0", &text)], None);
        assert!(sentence.contains(&text), "{form:?}: {sentence}");
    }
}

#[test]
fn equal_values_may_be_spelt_differently() {
    let everywhere =
        [("1.5", "1.50"), ("1.5", "15e-1"), ("0", "-0"), ("0.0", "-0.0"), ("\"a\"", "\"\\u0061\"")];
    let large = format!("1{}", "0".repeat(50));
    let json = [("4", "4.0"), ("400", "4E+2"), ("0.04", "4e-2"), (&large, "1e50"), ("1e-50", "10e-51")];
    let edn =
        [("4", "+4"), ("4", "4N"), ("1.5M", "1.50M"), ("\\a", "\\u0061"), ("#uuid \"AB\"", "#uuid\"ab\"")];
    for form in all_forms() {
        let own = if JSON.contains(&form) { json } else { edn };
        for (one, other) in everywhere.into_iter().chain(own) {
            write_and_read(CheckStatus::Pass, form, one, other);
            expect(CheckStatus::Pass, form, &[("write", one, "7"), ("read", other, "7")], None);
        }
    }
}

#[test]
fn similar_values_stay_different() {
    let everywhere = [
        ("9007199254740993", "9007199254740992"),
        ("40", "4"),
        ("\"4\"", "\"4.0\""),
        ("\"4\"", r#""\"4\"""#),
        ("4", r#""\u00014""#),
        (r#""\u0001""#, r#""\u0001\"\u0001""#),
    ];
    let json = [("0.1", "0.10000000000000001e1"), ("1e50", "1e51"), ("-4", "4")];
    let edn = [("4", "4.0"), ("4.0", "4.0M"), ("#uuid \"ab\"", "\"ab\"")];
    for form in all_forms() {
        let own = if JSON.contains(&form) { json } else { edn };
        for (one, other) in everywhere.into_iter().chain(own) {
            write_and_read(CheckStatus::Violation, form, one, other);
            write_and_read(CheckStatus::Pass, form, other, other);
        }
    }
    let steps =
        [("write", "0", "4"), ("write", "0", "\"4\""), ("write", "0", r#""\"4\"""#), ("read", "0", "\"4\"")];
    expect(CheckStatus::Violation, Form::Edn, &steps, None);
}

#[test]
fn keys_have_types() {
    for form in all_forms() {
        let mut steps = vec![("write", "1", "7"), ("write", "\"1\"", "8"), ("read", "1", "7")];
        expect(CheckStatus::Pass, form, &steps, None);
        steps.push(("read", "\"1\"", "7"));
        expect(CheckStatus::Violation, form, &steps, None);
    }
}

#[test]
fn every_data_type_tells_numbers_from_texts() {
    use CheckStatus::{Inconclusive, Pass, Violation};
    for form in all_forms() {
        for (status, steps) in [
            (Violation, [("append", "0", "1"), ("read", "0", "[\"1\"]")]),
            (Pass, [("append", "0", "1"), ("read", "0", "[1]")]),
            (Violation, [("add", "0", "\"1\""), ("read", "0", "[1]")]),
            (Pass, [("add", "0", "1"), ("read", "0", "1")]),
            (Pass, [("add", "0", "\"1\""), ("read", "0", "\"1\"")]),
            (Inconclusive, [("add", "0", "1"), ("read", "0", "\"1\"")]),
            (Violation, [("append", "0", "\"1\""), ("read", "0", "1")]),
        ] {
            expect(status, form, &steps, None);
        }
        // Pieces are put together without their quotes.
        for first in ["1", "\"1\""] {
            let steps = [
                ("append", "0", first),
                ("append", "0", "\"2\""),
                ("read", "0", "\"12\""),
                ("write", "1", "3"),
            ];
            expect(Pass, form, &steps, None);
        }
        if form != Form::Porcupine {
            expect(Violation, form, &[("write", "0", "1"), ("cas", "0", "[\"1\",2]")], None);
            expect(Pass, form, &[("write", "0", "\"1\""), ("cas", "0", "[\"1\",2]")], None);
        }
    }
}

#[test]
fn the_initial_value_is_written_as_in_the_file() {
    use CheckStatus::{Pass, Violation};
    for form in all_forms() {
        let nothing = if JSON.contains(&form) { "null" } else { "nil" };
        for (status, initial, read, written) in [
            (Pass, "0", "0", "1"),
            (Pass, "1.50", "1.5", "1"),
            (Pass, "\"0\"", "\"0\"", "1"),
            (Pass, "a", "\"a\"", "1"),
            (Pass, "a b", "\"a b\"", "1"),
            (Violation, "0", "\"0\"", "1"),
            (Violation, "\"0\"", "0", "1"),
            // All values are texts.
            (Pass, "0", "\"0\"", "\"1\""),
            (Pass, "\"0\"", "\"0\"", "\"1\""),
            (Violation, "0.0", "\"0\"", "\"1\""),
        ] {
            let sentence =
                expect(status, form, &[("read", "0", read), ("write", "0", written)], Some(initial));
            let has_both = sentence.contains("the text \"0\" is not the number 0");
            assert_eq!(has_both, status == Violation && written == "1", "{sentence}");
        }
        // With an initial value, this read would count as not recorded.
        expect(Violation, form, &[("write", "0", "1"), ("read", "0", nothing)], Some(nothing));
    }
    let sentence = expect(Violation, Form::Edn, &[("read", "0", "\"0\""), ("write", "0", "1")], None);
    assert!(sentence.contains("use --initial '\"0\"'"), "{sentence}");
}

#[test]
fn an_export_keeps_types() {
    let export = |form, key, value| exported(&loaded(&file(form, &[("write", key, value)])));
    for (form, key, value, expected) in [
        (Form::Edn, ":k", ":a", ":value [:k :a]"),
        (Form::Text, "\"1\"", "\"4\"", ":value [\"1\" \"4\"]"),
        (Form::Json, "\"1\"", "true", ":value [\"1\" true]"),
        (Form::Json, "1", "1.50", ":value [1 1.5]"),
        // As in the history of a run.
        (Form::OurJson, "\"k\"", "\"4\"", ":value [\"k\" 4]"),
        (Form::Porcupine, "1", "4", ":key \"1\", :value \"4\""),
    ] {
        let export = export(form, key, value);
        assert!(export.contains(expected), "{form:?}: {export}");
    }
}
