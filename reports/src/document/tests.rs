use record::Outcome;

use super::*;
use crate::{ColorMode, row};

/// A document with this text in every place.
fn filled_with(text: &str) -> Document {
    let ending = Ending::of_outcome(Outcome::Violation, false, &format!("{text}\n{text}"));
    let table = Table::new(
        [Column::text(text), Column::number(text)],
        [row![Cell::code(text), Cell::badge(Tone::Bad, text).aside(text)]],
    );
    let facts = vec![Fact::new(text, text).with_table(table.clone()), Fact::code(text, text)];
    let mut document = Document::of_ending(text, &ending);
    (document.kind, document.store, document.about) = (vec![text.into()], Some(text.into()), text.into());
    (document.evidence, document.next) = (facts.clone(), facts.clone());
    document.findings.push(Finding {
        headline: Headline::from(&ending),
        facts: facts.clone(),
        is_folded: false,
    });
    let section = Section::new("id", text).folded(text).numbers(facts.clone()).table(table.grouped());
    document.add(section.notes([text.to_owned()]).remarks([text]));
    let case = Case { facts: facts.clone(), output: facts, ..Case::new(text, text, ending) };
    document.tests.push(Cases {
        name: text.into(),
        properties: vec![("store", text.into())],
        cases: vec![case],
        time: 0,
    });
    document
}

#[test]
fn text_stays_text_in_every_place_of_every_output() {
    let document = filled_with("<x>\u{1b}[31m|`` *y*");
    let [text, markdown, page, junit] = [
        document.text(Depth::Full, ColorMode::Never),
        document.markdown(),
        document.page(),
        document.junit().unwrap(),
    ];
    assert!([&text, &markdown, &page, &junit].iter().all(|output| !output.contains('\u{1b}')));
    assert!(!page.contains("<x>") && !junit.contains("<x>"));
    // Outside of code, which its content cannot close.
    let prose = markdown.replace("``` <x>\u{fffd}[31m|`` *y* ```", "");
    assert!(!prose.contains("<x>") && !prose.contains(" *y*") && !prose.contains("m|"), "{prose}");
}

fn example() -> Document {
    let mut document = Document::new("kills", Headline::new(Tone::Bad, "Violation", "1 of 9 writes lost"));
    document.store = Some("etcd 3.5.5".into());
    document.evidence = vec![Fact::new("cause", "kill n1"), Fact::new("time", "2.000 s").at(Depth::Full)];
    document.next = vec![Fact::code("rerun", "chaos run kills")];
    let columns = [
        Column::text("fault"),
        Column::number("lost"),
        Column::number("never"),
        Column::number("p99").at(Depth::Page),
    ];
    let table = Table::new(columns, [row!["kill n1", "1", "–", "1 ms"], row!["pause n2", "100", "", "2 ms"]]);
    document.add(Section::new("costs", "Costs").at(Depth::Full).table(table));
    document.add(Section::new("empty", "Empty").table(Table::default()).remarks(["About nothing."]));
    document
}

#[test]
fn an_output_shows_its_depth_and_nothing_that_is_empty() {
    let start = "VIOLATION  1 of 9 writes lost\n  store:  etcd 3.5.5\n  cause:  kill n1\n";
    let end = "  rerun:  chaos run kills\n";
    assert_eq!(example().text(Depth::Brief, ColorMode::Never), format!("{start}{end}"));
    let more = "  time:   2.000 s\n\n  Costs:\n  fault     lost\n  kill n1      1\n  pause n2   100\n\n";
    assert_eq!(example().text(Depth::Full, ColorMode::Never), format!("{start}{more}{end}"));
    let page = example().page();
    assert!(page.contains("2 ms") && !page.contains(">never<") && !page.contains("Empty"));
}

#[test]
fn colours_change_no_word_and_no_column() {
    let document = filled_with("word");
    let coloured = document.text(Depth::Full, ColorMode::Always);
    assert!(coloured.starts_with("\x1b[1;31mVIOLATION\x1b[0m  word"));
    assert_eq!(edges::text::without_colours(&coloured), document.text(Depth::Full, ColorMode::Never));
}

#[test]
fn markdown_keeps_its_ending_and_its_commands_and_counts_what_does_not_fit() {
    let mut document = example();
    let finding = Finding {
        headline: Headline::new(Tone::Bad, "Violation", "x".repeat(100)),
        facts: Vec::new(),
        is_folded: true,
    };
    document.findings = vec![finding; 100];
    let markdown = document.markdown_within(1000);
    assert!(
        markdown.len() <= 1000 && markdown.starts_with("### kills on etcd 3.5.5: violation\n"),
        "{markdown}"
    );
    assert!(
        markdown.contains("… and 94 more findings.") && markdown.contains("`chaos run kills`"),
        "{markdown}"
    );
}

#[test]
fn a_page_shows_no_backticks_in_headings_figures_and_lists() {
    let mut document = Document::new("run", Headline::new(Tone::Good, "Pass", "all is well"));
    let facts = || [Fact::new("steps", Cell::list(["`a`".to_owned()]))];
    document.add(Section::new("open", "`b`").facts(facts()));
    document.add(Section::new("folded", "`c`").folded("`d`").facts(facts()));
    document.add(Section::new("numbers", "").numbers([Fact::new("cost", Cell::from("1 s").aside("`e`"))]));
    let page = document.page();
    for name in ["a", "b", "c", "d", "e"] {
        assert!(page.contains(&format!("<code>{name}</code>")), "{name}");
    }
}

#[test]
fn a_result_without_tests_is_one_test() {
    for (tone, word, status) in [
        (Tone::Neutral, "Measured", None),
        (Tone::Neutral, "Interrupted", Some("<skipped")),
        (Tone::Warning, "Incomplete", Some("<skipped")),
        (Tone::Warning, "Error", Some("<error")),
        (Tone::Bad, "Liveness violation", Some("<failure")),
    ] {
        let xml = Document::new("sweep", Headline::new(tone, word, "why")).junit().unwrap();
        assert_eq!(xml.matches("<testcase ").count(), 1, "{xml}");
        assert_eq!(
            ["<skipped", "<error", "<failure"].into_iter().find(|tag| xml.contains(tag)),
            status,
            "{xml}"
        );
    }
}
