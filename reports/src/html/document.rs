//! A document as a page. What to type next stands right below the verdict, so that the first screen has it.

use std::path::Path;

use maud::{Html, html};

use super::{fold, notes, shell};
use crate::document::{
    Block, Cell, Depth, Document, Fact, Finding, Headline, Section, Style, Table, Tone, with_code,
};

const ROWS_MAX: usize = 300;

impl Document {
    /// The page for a file, with links to the pages that it is a part of.
    pub fn page_at(&mut self, file: &Path) -> String {
        self.above = crate::index::above(file);
        self.page()
    }

    /// One self-contained file.
    pub fn page(&self) -> String {
        let Headline { tone, word, reason } = &self.headline;
        let has_more =
            self.statements.len() + self.evidence.len() + self.findings.len() + self.next.len() > 0;
        let body = html! {
            (crate::index::navigation(&self.above))
            header {
                p.kind { (self.kind.join(" · ")) }
                h1 { (self.title) @if let Some(store) = &self.store { " " span.store { "on " (store) } } }
                @if !self.about.is_empty() { p.about { (with_code(&self.about)) } }
            }
            section.banner.(class(*tone)) aria-label="Verdict" {
                span.icon aria-hidden="true" { (icon(*tone)) }
                div { h2.word { (word) } p.reason { (with_code(reason)) } }
            }
            (section(&self.answer))
            @if has_more {
                section #finding.(class(*tone)) aria-label="Findings" {
                    (facts(&self.next))
                    @for statement in notes::merged(&self.statements) { div.statement { (statement) } }
                    (facts(&self.evidence))
                    @for (number, one) in (1..).zip(&self.findings) { (finding(number, one)) }
                }
            }
            @for one in &self.sections { (section(one)) }
        };
        let store = self.store.as_ref().map(|store| format!(" on {store}")).unwrap_or_default();
        shell::page(&format!("{word}: {}{store}", self.title), &body, self.script)
    }
}

pub(super) fn class(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "good",
        Tone::Allowed => "allowed",
        Tone::Warning => "warning",
        Tone::Bad => "bad",
        Tone::Neutral => "neutral",
    }
}

pub(super) fn icon(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "✓",
        Tone::Allowed => "!",
        Tone::Warning => "?",
        Tone::Bad => "✗",
        Tone::Neutral => "–",
    }
}

pub(super) fn badge(tone: Tone, word: &str) -> Html {
    html! { span.badge.(class(tone)) { span aria-hidden="true" { (icon(tone)) } " " (word) } }
}

fn finding(number: usize, finding: &Finding) -> Html {
    let Headline { tone, word, reason } = &finding.headline;
    let heading = html! { (badge(*tone, &word.to_lowercase())) " " (with_code(reason)) };
    let id = format!("find-{number}");
    html! {
        @if !finding.is_folded { div.(class(*tone)) { h3 id=(id) { (heading) } (facts(&finding.facts)) } }
        @else if finding.facts.is_empty() { div.statement id=(id) { (heading) } }
        @else { details.other.(class(*tone)) id=(id) { summary { (heading) } (facts(&finding.facts)) } }
    }
}

pub(super) fn section(section: &Section) -> Html {
    let blocks = section.shown(Depth::Page);
    let content = html! { @for one in &blocks { (block(one)) } };
    let class = blocks.iter().find_map(|block| match block {
        Block::Notes(_) if blocks.len() == 1 => Some("caveats"),
        Block::Numbers(_) => Some("numbers"),
        _ => None,
    });
    match &section.fold {
        _ if blocks.is_empty() || section.id.is_empty() => content,
        Some(hint) => fold::section(&section.id, &section.title, hint, &content),
        None => html! {
            section id=(section.id) class=[class] { @if !section.title.is_empty() { h2 { (with_code(&section.title)) } } (content) }
        },
    }
}

fn block(block: &Block) -> Html {
    html! {
        @match block {
            Block::Facts(all) => (facts(all)),
            Block::Numbers(all) => dl.tiles {
                @for one in all { div { dt { (one.label) } dd { strong { (one.cell.text) } " " span { (with_code(&one.cell.aside)) } } } }
            },
            Block::Table(one) => (table(one)),
            Block::Notes(all) => ul { @for note in notes::merged(all) { li { (note) } } },
            Block::Remark(text) => p.muted { (with_code(text)) },
            Block::Drawing(drawing) => (drawing),
        }
    }
}

fn facts(facts: &[Fact]) -> Html {
    html! {
        @if !facts.is_empty() {
            dl.facts {
                @for fact in facts {
                    @if !fact.label.is_empty() { dt { (fact.label) } }
                    dd {
                        (cell(&fact.cell))
                        @if let (Some(one), None) = (&fact.table, &fact.cell.drawing) { (table(one)) }
                    }
                }
            }
        }
    }
}

pub(super) fn table(table: &Table) -> Html {
    // A filter has to find every row.
    let is_filtered = table.rows.iter().any(|row| row.words.is_some());
    let (table, omission) = table.shown(Depth::Page, if is_filtered { usize::MAX } else { ROWS_MAX });
    let classes =
        Vec::from_iter(table.columns.iter().map(|one| if one.is_number { "number" } else { "text" }));
    html! {
        div.scroll { table.(table.class) {
            @if table.has_titles() {
                thead { tr { @for (column, class) in table.columns.iter().zip(&classes) {
                    // A screen reader would announce a heading without a text.
                    @if column.title.is_empty() { td {} } @else { th.(class) scope="col" { (column.title) } }
                } } }
            }
            tbody { @for row in &table.rows {
                tr class=[Some(&row.class).filter(|class| !class.is_empty())] data-words=[row.words.as_deref()] {
                    @for (one, class) in row.cells.iter().zip(&classes) { td.(class) { (cell(one)) } }
                }
            } }
        } }
        @if let Some(omission) = omission { p.muted { (omission) "." } }
    }
}

fn cell(cell: &Cell) -> Html {
    let text = match cell.style {
        Style::Prose => with_code(&cell.text),
        Style::Code => html! { code { (cell.text) } },
        Style::Badge(tone) => badge(tone, &cell.text),
    };
    cell.drawing.clone().unwrap_or_else(|| {
        html! {
            @if let Some(url) = &cell.link { a href=(url) rel="noreferrer" { (text) } } @else { (text) }
            @if !cell.aside.is_empty() { " " span.muted { (with_code(&cell.aside)) } }
        }
    })
}
