//! A document as Markdown, for the summary of a CI job or a comment on a pull request.

use record::format;

use super::parts::{more, shown};
use super::{Block, Cell, Depth, Document, Fact, Finding, Section, Style, Table, Tone};

/// GitHub drops the whole summary if a step writes more than 1 MiB.
pub const SUMMARY_BYTES_MAX: usize = 1 << 20;
/// A comment on a pull request is limited to 64 KiB.
const ROWS_MAX: usize = 100;
/// Room for the lines that count what is omitted.
const OMISSION_BYTES: usize = 100;

impl Document {
    /// Ends with an empty line, so that more text can follow.
    pub fn markdown(&self) -> String {
        self.markdown_within(SUMMARY_BYTES_MAX)
    }

    /// Like [`Document::markdown`]. The findings and sections that do not fit into this number of bytes are only counted.
    pub fn markdown_within(&self, bytes_max: usize) -> String {
        let store = self.store.as_ref().map(|store| format!(" on {store}")).unwrap_or_default();
        let title = format!("{}{store}: {}", self.title, self.headline.word.to_lowercase());
        let mut text = format!("### {}\n\n{}\n\n", escaped(&title), escaped(&self.headline.reason));
        text += &(list(self.statements.iter().map(|one| escaped(one))) + &facts(&self.evidence));
        let mut next = facts(&self.next);
        // The kind alone would add nothing to the heading.
        next.extend(self.kind.get(1).map(|_| escaped(&self.kind.join(", ")) + "\n\n"));
        let add_while_they_fit = |text: &mut String, parts: Vec<String>, noun, reserved: usize| {
            for (number, part) in parts.iter().enumerate() {
                if text.len() + part.len() + reserved + OMISSION_BYTES > bytes_max {
                    *text += &(more(parts.len() - number, noun) + ".\n\n");
                    break;
                }
                *text += part;
            }
        };
        add_while_they_fit(&mut text, self.findings.iter().map(finding).collect(), "finding", next.len());
        text += &next;
        add_while_they_fit(
            &mut text,
            std::iter::once(&self.answer).chain(&self.sections).filter_map(section).collect(),
            "section",
            0,
        );
        text
    }
}

fn finding(finding: &Finding) -> String {
    let (word, reason) = (finding.headline.word.to_lowercase(), escaped(&finding.headline.reason));
    format!("**{word}**: {reason}\n\n{}", facts(&finding.facts))
}

fn section(section: &Section) -> Option<String> {
    let blocks = Some(section.shown(Depth::Full)).filter(|blocks| !blocks.is_empty())?;
    let content = String::from_iter(blocks.into_iter().map(|block| match block {
        Block::Facts(all) | Block::Numbers(all) => facts(all),
        Block::Table(one) => table(one),
        Block::Notes(notes) => list(notes.iter().map(|note| escaped(note))),
        Block::Remark(text) => escaped(text) + "\n\n",
        Block::Drawing(_) => String::new(),
    }));
    let title = escaped(&section.title);
    Some(match section.fold {
        Some(_) => format!("<details><summary>{title}</summary>\n\n{content}</details>\n\n"),
        None if title.is_empty() => content,
        None => format!("#### {title}\n\n{content}"),
    })
}

/// A list, which each table interrupts.
fn facts(all: &[Fact]) -> String {
    let all = shown(all, Depth::Full);
    String::from_iter(all.split_inclusive(|fact| fact.table.is_some()).map(|facts| {
        let item = |fact: &&Fact| match fact.label.as_str() {
            "" => cell(&fact.cell),
            label => format!("**{}:** {}", escaped(label), cell(&fact.cell)).trim_end().to_owned(),
        };
        let last = facts.last().and_then(|fact| fact.table.as_ref());
        list(facts.iter().map(item)) + &last.map(table).unwrap_or_default()
    }))
}

fn list(items: impl Iterator<Item = String>) -> String {
    let items = String::from_iter(items.map(|item| format!("- {item}\n")));
    if items.is_empty() { items } else { items + "\n" }
}

fn table(table: &Table) -> String {
    let (table, omission) = table.shown(Depth::Full, ROWS_MAX);
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let mut text = line(table.columns.iter().map(|column| escaped(&column.title)).collect()) + "|";
    text.extend(table.columns.iter().map(|column| if column.is_number { "--:|" } else { "---|" }));
    text.push('\n');
    // In a table, a bar ends the cell even within code.
    let in_table = |one: &Cell| if one.style == Style::Code { escaped(&one.whole()) } else { cell(one) };
    text.extend(table.rows.iter().map(|row| line(row.cells.iter().map(in_table).collect())));
    text + "\n" + &omission.map(|omission| omission + ".\n\n").unwrap_or_default()
}

fn cell(cell: &Cell) -> String {
    let text = match cell.style {
        _ if cell.link.as_ref() == Some(&cell.text) && format::is_link(&cell.text) => {
            format!("<{}>", cell.text)
        }
        Style::Code => code(&cell.text),
        Style::Badge(Tone::Bad | Tone::Warning | Tone::Allowed) => format!("**{}**", escaped(&cell.text)),
        Style::Badge(_) | Style::Prose => escaped(&cell.text),
    };
    format!("{text} {}", escaped(&cell.aside)).trim_end().to_owned()
}

/// Its fence is longer than any run of backticks in it, so the text cannot close it.
fn code(text: &str) -> String {
    let text = one_line(text);
    let longest = text.split(|one| one != '`').map(str::len).max().unwrap_or(0);
    let (fence, space) = ("`".repeat(longest + 1), if longest > 0 { " " } else { "" });
    format!("{fence}{space}{text}{space}{fence}")
}

fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let line = one_line(text);
    // At the start of a line, these prefixes begin a list, a heading, or a command to GitHub Actions.
    let starts = ["- ", "+ ", "--", "==", "::"];
    let start = line.trim_start();
    let marker = starts.iter().any(|marker| start.starts_with(marker)).then(|| line.len() - start.len());
    for (at, character) in line.char_indices() {
        if marker == Some(at) || r"\`*_{}[]<>|#~&$!@".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

fn one_line(text: &str) -> String {
    format::printable(&text.replace(['\n', '\r'], " "))
}
