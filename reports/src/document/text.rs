//! A document on a terminal. Colours only repeat what the words say, and are the only control sequences.

use record::format::{self, printable};

use super::parts::{more, shown};
use super::{Block, Cell, Depth, Document, Fact, Finding, Headline, Style, Table, Tone};
use crate::ColorMode;

/// A brief text counts the findings and notes beyond these.
const BRIEF_ITEMS_MAX: usize = 8;
/// Texts after a shorter label begin in the same column as after one of this width.
const LABEL_WIDTH_MIN: usize = 7;
const ROWS_MAX: usize = 1000;
const FAINT: &str = "2";

impl Document {
    /// The document down to a depth, in colours if standard output is to have them.
    pub fn text(&self, depth: Depth, color: ColorMode) -> String {
        let mut out = Writer { text: String::new(), depth, is_coloured: color.on_stdout() };
        let Headline { tone, word, reason } = &self.headline;
        let word = out.painted(&word.to_uppercase(), colour(*tone).map(|colour| format!("1;{colour}")));
        out.line(0, &format!("{word}  {}", printable(reason)));
        out.facts(2, self.store.as_ref().map(|store| Fact::new("store", store)).as_slice());
        if depth > Depth::Brief && !self.kind.is_empty() {
            out.plain(2, &format!("{}, {}", self.title, self.kind.join(", ")));
        }
        self.statements.iter().for_each(|statement| out.plain(2, statement));
        out.facts(2, &self.evidence);
        out.each(&self.findings, "finding", Writer::finding);
        let mut needs_gap = self.findings.iter().any(|finding| !finding.is_folded);
        for section in std::iter::once(&self.answer).chain(&self.sections) {
            let blocks = section.shown(depth);
            if blocks.is_empty() {
                continue;
            }
            let has_title = !section.title.is_empty() && !matches!(blocks[..], [Block::Notes(_)]);
            out.gap_if(std::mem::replace(&mut needs_gap, has_title) || has_title);
            if has_title {
                out.plain(2, &format!("{}:", section.title));
            }
            blocks.into_iter().for_each(|block| out.block(block));
        }
        out.gap_if(needs_gap && !shown(&self.next, depth).is_empty());
        out.facts(2, &self.next);
        out.text
    }
}

/// Facts as plain text, for the description of a test.
pub(crate) fn of_facts(facts: &[Fact]) -> String {
    let mut out = Writer { text: String::new(), depth: Depth::Full, is_coloured: false };
    out.facts(0, facts);
    out.text
}

fn colour(tone: Tone) -> Option<&'static str> {
    match tone {
        Tone::Good => Some("32"),
        Tone::Allowed => Some("35"),
        Tone::Warning => Some("33"),
        Tone::Bad => Some("31"),
        Tone::Neutral => None,
    }
}

struct Writer {
    text: String,
    depth: Depth,
    is_coloured: bool,
}

impl Writer {
    /// Adds a line that is already printable.
    fn line(&mut self, indent: usize, line: &str) {
        // GitHub Actions takes a line that begins with two colons for a command.
        self.text += format!("{:indent$}{line}", "").replace("  ::", "  : :").trim_end();
        self.text.push('\n');
    }

    fn plain(&mut self, indent: usize, text: &str) {
        self.line(indent, &printable(text));
    }

    fn gap_if(&mut self, is_wanted: bool) {
        self.text.extend(is_wanted.then_some('\n'));
    }

    fn painted(&self, text: &str, style: Option<impl AsRef<str>>) -> String {
        match style {
            Some(style) if self.is_coloured => format!("\x1b[{}m{}\x1b[0m", style.as_ref(), printable(text)),
            _ => printable(text),
        }
    }

    fn cell(&self, cell: &Cell) -> String {
        match cell.style {
            Style::Badge(tone) => {
                let word = self.painted(&cell.text, colour(tone));
                format!("{word} {}", printable(&cell.aside)).trim_end().to_owned()
            }
            Style::Prose | Style::Code => printable(&cell.whole()),
        }
    }

    fn each<T>(&mut self, items: &[T], noun: &str, write: impl Fn(&mut Writer, &T)) {
        let most = if self.depth == Depth::Brief { BRIEF_ITEMS_MAX } else { usize::MAX };
        items.iter().take(most).for_each(|item| write(self, item));
        if items.len() > most {
            self.line(2, &more(items.len() - most, noun));
        }
    }

    fn finding(&mut self, finding: &Finding) {
        let Headline { tone, word, reason } = &finding.headline;
        self.gap_if(!finding.is_folded);
        self.line(
            2,
            &format!("{}: {}", self.painted(&word.to_lowercase(), colour(*tone)), printable(reason)),
        );
        if !finding.is_folded || self.depth > Depth::Brief {
            self.facts(4, &finding.facts);
        }
    }

    fn block(&mut self, block: &Block) {
        match block {
            Block::Facts(facts) | Block::Numbers(facts) => self.facts(2, facts),
            Block::Table(table) => self.table(table).iter().for_each(|line| self.line(2, line)),
            Block::Notes(notes) => self.each(notes, "note", |out, note| {
                out.line(2, &format!("{} {}", out.painted("note:", colour(Tone::Warning)), printable(note)));
            }),
            Block::Remark(text) => self.plain(2, text),
            Block::Drawing(_) => {}
        }
    }

    /// The texts of the facts begin in one column.
    fn facts(&mut self, indent: usize, facts: &[Fact]) {
        let facts = shown(facts, self.depth);
        let width = facts.iter().map(|fact| fact.label.chars().count() + 1).fold(LABEL_WIDTH_MIN, usize::max);
        for fact in facts {
            let mut label = if fact.label.is_empty() { String::new() } else { format!("{}:", fact.label) };
            let text = Some(self.cell(&fact.cell)).filter(|text| !text.is_empty());
            let rows = fact.table.as_ref().map(|table| self.table(table)).unwrap_or_default();
            for line in text.into_iter().chain(rows) {
                let padding = width - label.chars().count();
                let label = std::mem::take(&mut label);
                let label = self.painted(&label, (!label.is_empty()).then_some(FAINT));
                self.line(indent, &format!("{label}{:padding$} {line}", ""));
            }
        }
    }

    fn table(&self, table: &Table) -> Vec<String> {
        let (table, omission) = table.shown(self.depth, ROWS_MAX);
        let skipped = usize::from(table.is_grouped);
        let titles = Vec::from_iter(table.columns.iter().map(|column| Cell::from(&column.title)));
        let rows =
            table.has_titles().then_some(&titles).into_iter().chain(table.rows.iter().map(|row| &row.cells));
        let rows = Vec::from_iter(rows);
        let texts = |cells: &&Vec<Cell>| cells.iter().map(|cell| printable(&cell.whole())).collect();
        let widths = format::column_widths(&Vec::from_iter(rows.iter().map(texts)));
        let (mut lines, mut group) = (Vec::new(), titles.first().map(Cell::whole));
        for cells in rows {
            if let Some(first) =
                cells.first().filter(|first| table.is_grouped && Some(first.whole()) != group)
            {
                lines.push(self.cell(first));
                group = Some(first.whole());
            }
            let padded =
                cells.iter().zip(&table.columns).zip(&widths).skip(skipped).map(|((cell, column), width)| {
                    let padding = " ".repeat(width - printable(&cell.whole()).chars().count());
                    if column.is_number { padding + &self.cell(cell) } else { self.cell(cell) + &padding }
                });
            lines.push("  ".repeat(skipped) + &Vec::from_iter(padded).join("  "));
        }
        lines.retain(|line| !line.trim().is_empty());
        lines.extend(omission);
        lines
    }
}
