//! `chaos explain`: prints sections of the page `chaos/docs/explain.md`, which `chaos/tests/explain.rs` generates.

use std::process::ExitCode;

use notation::yaml::nearest;

use super::usage_error;

const PAGE: &str = include_str!("../../docs/explain.md");
const WHERE_PAGES_ARE: &str = "\nThese pages are in the repository. The package and the archive have them in share/doc/whitewater/html.\n";

/// What the page says about a check or a verdict, in Markdown.
#[derive(Debug, Clone, Copy)]
struct Section {
    name: &'static str,
    text: &'static str,
}

/// The headings of the groups of the page, each with its sections.
fn groups() -> impl Iterator<Item = (&'static str, Vec<Section>)> {
    PAGE.split("\n## ").skip(1).map(|group| {
        let sections = group.split("\n### ").skip(1).filter_map(|section| section.split_once("\n\n"));
        let heading = group.lines().next().unwrap_or_default();
        (heading, sections.map(|(name, text)| Section { name, text }).collect())
    })
}

fn sections() -> impl Iterator<Item = Section> {
    groups().flat_map(|(_, sections)| sections)
}

pub(super) fn main(names: &[String]) -> ExitCode {
    let found: Result<Vec<Section>, String> = names.iter().map(|name| find(name)).collect();
    match found {
        Err(error) => return usage_error(error),
        Ok(found) if found.is_empty() => super::print_stdout(list()),
        Ok(found) => {
            let text = Vec::from_iter(found.iter().map(Section::for_terminal)).join("\n");
            let has_pages = text.contains(".md)");
            super::print_stdout(text + if has_pages { WHERE_PAGES_ARE } else { "" });
        }
    }
    ExitCode::SUCCESS
}

/// Pages write `lost writes`, and a terminal `LIVENESS VIOLATION`.
fn find(name: &str) -> Result<Section, String> {
    let plain = |name: &str| name.to_lowercase().replace(['-', ' '], "_");
    sections().find(|section| plain(section.name) == plain(name)).ok_or_else(|| {
        let meant = nearest(&name.to_lowercase(), sections().map(|section| section.name));
        let question = meant.map(|meant| format!("did you mean `{meant}`? "));
        format!(
            "error: there is no check or verdict `{name}`; {}`chaos explain` lists all",
            question.unwrap_or_default()
        )
    })
}

/// The first paragraph of each section.
fn list() -> String {
    let group = |(heading, sections): (&str, Vec<Section>)| {
        let line = |section: &Section| {
            let summary = section.text.split("\n\n").next().unwrap_or_default();
            format!("  {:22} {}\n", section.name, plain_paragraph(summary))
        };
        format!("{heading}:\n{}", String::from_iter(sections.iter().map(line)))
    };
    Vec::from_iter(groups().map(group)).join("\n")
}

impl Section {
    /// The section without markup, with a line for each paragraph and each item of a list.
    fn for_terminal(&self) -> String {
        let mut text = format!("{}\n", self.name);
        for (number, part) in self.text.split("```\n").enumerate() {
            let is_output = number % 2 == 1;
            if is_output {
                text += "\n";
                text.extend(part.lines().map(|line| format!("    {line}\n")));
                continue;
            }
            for paragraph in part.split("\n\n").map(str::trim).filter(|paragraph| !paragraph.is_empty()) {
                text += "\n";
                let items = paragraph.split("\n* ").enumerate();
                text.extend(items.map(|(number, item)| {
                    format!("  {}{}\n", if number == 0 { "" } else { "* " }, plain_paragraph(item))
                }));
            }
        }
        text
    }
}

/// A paragraph in one line. A link to another page becomes its text and the path of that page in the manual.
fn plain_paragraph(markdown: &str) -> String {
    let mut rest = &*Vec::from_iter(markdown.split_whitespace()).join(" ").replace("**", "");
    let mut text = String::new();
    while let Some((before, label, target, after)) = first_link(rest) {
        text += before;
        text += label;
        let page = target.split('#').next().filter(|page| !page.is_empty());
        text.extend(page.map(|page| format!(" (chaos/docs/{page})")));
        rest = after;
    }
    text + rest
}

/// The text before the first link, its label, its target, and the text after it.
fn first_link(markdown: &str) -> Option<(&str, &str, &str, &str)> {
    let (start, end) = markdown.split_once("](")?;
    let ((before, label), (target, after)) = (start.rsplit_once('[')?, end.split_once(')')?);
    Some((before, label, target, after))
}

#[cfg(test)]
mod tests {
    use record::{CheckName, Outcome};
    use reports::ExplainCommand;

    use super::*;

    #[test]
    fn every_check_and_every_verdict_has_its_section_and_nothing_else_has() {
        use Outcome::{Error, Inconclusive, Interrupted, Liveness, Pass, Violation};
        let verdicts = [Pass, Violation, Liveness, Inconclusive, Error, Interrupted].map(|outcome| {
            let command = ExplainCommand::new(outcome, true, []).unwrap().to_string();
            command.rsplit(' ').next().unwrap().to_owned()
        });
        let mut expected = Vec::from_iter(CheckName::ALL.iter().map(ToString::to_string).chain(verdicts));
        let mut found = Vec::from_iter(sections().map(|section| section.name));
        expected.sort();
        found.sort_unstable();
        assert_eq!(found, expected);
    }

    #[test]
    fn a_section_has_an_example_and_advice_and_no_markup() {
        for section in sections() {
            let text = section.for_terminal();
            assert!(text.contains("Example.") && text.contains("What to do"), "{text}");
            assert!(["](", "**", "```", "../"].iter().all(|markup| !text.contains(markup)), "{text}");
        }
    }

    #[test]
    fn a_name_is_found_as_any_output_writes_it() {
        for (written, name) in [("lost writes", "lost_writes"), ("LIVENESS VIOLATION", "liveness-violation")]
        {
            assert_eq!(find(written).unwrap().name, name);
        }
        assert!(find("serves_agian").unwrap_err().contains("did you mean `serves_again`?"));
    }
}
