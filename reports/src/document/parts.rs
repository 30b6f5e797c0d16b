//! What a document is made of.

use maud::{Html, html};

use super::{Depth, Tone};

/// Stands for a number that was not measured.
const ABSENT: &str = "–";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Style {
    /// Names between backticks are code.
    #[default]
    Prose,
    Code,
    /// A result in a word.
    Badge(Tone),
}

/// Text in which names of settings stand between backticks.
pub(crate) fn with_code(text: &str) -> Html {
    // A store's own text may have a lone backtick.
    if text.matches('`').count() % 2 == 1 {
        return html! { (text) };
    }
    html! { @for (n, part) in text.split('`').enumerate() { @if n % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// A piece of text in a fact or a table.
#[derive(Clone, Default)]
pub struct Cell {
    pub(crate) text: String,
    pub(crate) style: Style,
    /// Follows the text after a space, and matters less.
    pub(crate) aside: String,
    pub(crate) link: Option<String>,
    /// What a page shows in the place of all that.
    pub(crate) drawing: Option<Html>,
}

impl<T: Into<String>> From<T> for Cell {
    fn from(text: T) -> Cell {
        Cell { text: text.into(), ..Cell::default() }
    }
}

impl Cell {
    /// A command, or a path.
    pub fn code(text: impl ToString) -> Cell {
        Cell { style: Style::Code, ..text.to_string().into() }
    }

    pub fn badge(tone: Tone, word: &str) -> Cell {
        Cell { style: Style::Badge(tone), ..word.into() }
    }

    /// Several texts, which a page puts below each other.
    pub(crate) fn list(items: impl IntoIterator<Item = String>) -> Cell {
        let items = Vec::from_iter(items);
        Cell::from(items.join("; ")).drawn(html! { @for item in &items { div { (with_code(item)) } } })
    }

    /// A text with items that a page shows only on request.
    pub(crate) fn folded(text: String, items: &[String]) -> Cell {
        let drawing = html! { details { summary { (with_code(&text)) } @for item in items { div.muted { (with_code(item)) } } } };
        Cell::from(text).aside(format!("({})", items.join("; "))).drawn(drawing)
    }

    /// A value as text, or a dash without one.
    pub fn measured<T>(value: Option<T>, text: impl FnOnce(T) -> String) -> Cell {
        value.map_or_else(|| ABSENT.to_owned(), text).into()
    }

    #[must_use]
    pub fn aside(self, aside: impl Into<String>) -> Cell {
        Cell { aside: aside.into(), ..self }
    }

    /// On a page, the text leads to this URL.
    #[must_use]
    pub fn link(self, link: Option<String>) -> Cell {
        Cell { link, ..self }
    }

    #[must_use]
    pub(crate) fn drawn(self, drawing: Html) -> Cell {
        Cell { drawing: Some(drawing), ..self }
    }

    /// The text and its aside.
    pub(crate) fn whole(&self) -> String {
        format!("{} {}", self.text, self.aside).trim_end().to_owned()
    }

    fn is_absent(&self) -> bool {
        self.drawing.is_none() && ["", ABSENT].contains(&self.whole().as_str())
    }
}

/// A label and what it stands for. Without a label, it continues the fact before it.
#[derive(Clone)]
pub struct Fact {
    pub(crate) label: String,
    pub(crate) cell: Cell,
    pub(crate) table: Option<Table>,
    pub(crate) depth: Depth,
}

impl Fact {
    pub fn new(label: impl Into<String>, cell: impl Into<Cell>) -> Fact {
        Fact { label: label.into(), cell: cell.into(), table: None, depth: Depth::Brief }
    }

    /// A fact with a command or a path.
    pub fn code(label: &str, code: impl ToString) -> Fact {
        Fact::new(label, Cell::code(code))
    }

    /// A fact for each of the lines, of which only the first has the label.
    pub fn lines<T: Into<Cell>>(label: &str, lines: impl IntoIterator<Item = T>) -> Vec<Fact> {
        let labels = std::iter::once(label).chain(std::iter::repeat(""));
        labels.zip(lines).map(|(label, line)| Fact::new(label, line)).collect()
    }

    #[must_use]
    pub fn at(self, depth: Depth) -> Fact {
        Fact { depth, ..self }
    }

    #[must_use]
    pub fn with_table(self, table: Table) -> Fact {
        Fact { table: Some(table).filter(|table| !table.rows.is_empty()), ..self }
    }
}

/// Those of the facts that an output shows.
pub(crate) fn shown(facts: &[Fact], depth: Depth) -> Vec<&Fact> {
    facts.iter().filter(|fact| fact.depth <= depth).collect()
}

#[derive(Debug, Clone)]
pub struct Column {
    pub(crate) title: String,
    pub(crate) is_number: bool,
    depth: Depth,
}

impl Column {
    pub fn text(title: impl Into<String>) -> Column {
        Column { title: title.into(), is_number: false, depth: Depth::Brief }
    }

    pub fn number(title: impl Into<String>) -> Column {
        Column { is_number: true, ..Column::text(title) }
    }

    #[must_use]
    pub fn at(self, depth: Depth) -> Column {
        Column { depth, ..self }
    }
}

/// A cell for each column.
#[derive(Clone, Default)]
pub struct Row {
    pub(crate) cells: Vec<Cell>,
    /// The style of the row on a page.
    pub(crate) class: String,
    /// What the filter of a page finds the row by.
    pub(crate) words: Option<String>,
}

impl<T: Into<Cell>> FromIterator<T> for Row {
    fn from_iter<I: IntoIterator<Item = T>>(cells: I) -> Row {
        Row { cells: cells.into_iter().map(Into::into).collect(), ..Row::default() }
    }
}

/// A [`Row`] of anything that is a [`Cell`].
#[macro_export]
macro_rules! row {
    ($($cell:expr),* $(,)?) => {
        $crate::document::Row::from_iter([$($crate::document::Cell::from($cell)),*])
    };
}

#[derive(Clone, Default)]
pub struct Table {
    pub(crate) columns: Vec<Column>,
    pub(crate) rows: Vec<Row>,
    /// The style of the table on a page.
    pub(crate) class: &'static str,
    /// Whether, on a terminal, the first cell of a row stands on a line of its own, and only where it changes.
    pub(crate) is_grouped: bool,
}

impl Table {
    pub fn new(columns: impl IntoIterator<Item = Column>, rows: impl IntoIterator<Item = Row>) -> Table {
        let (columns, rows) = (Vec::from_iter(columns), Vec::from_iter(rows));
        Table { columns, rows, class: "data", is_grouped: false }
    }

    /// For a table whose first column is too wide for a terminal.
    #[must_use]
    pub fn grouped(self) -> Table {
        Table { is_grouped: true, ..self }
    }

    #[must_use]
    pub(crate) fn styled(self, class: &'static str) -> Table {
        Table { class, ..self }
    }

    /// What an output shows of the table, and a sentence on the rows that it omits. A column without any value is left out.
    pub(crate) fn shown(&self, depth: Depth, rows_max: usize) -> (Table, Option<String>) {
        let (rows, omitted) = self.rows.split_at(self.rows.len().min(rows_max));
        let has_value = |column: usize| rows.iter().any(|row| !row.cells[column].is_absent());
        let kept = (0..self.columns.len()).filter(|&one| self.columns[one].depth <= depth && has_value(one));
        let kept = Vec::from_iter(kept);
        let row = |row: &Row| Row {
            cells: kept.iter().map(|&one| row.cells[one].clone()).collect(),
            class: row.class.clone(),
            words: row.words.clone(),
        };
        let columns = kept.iter().map(|&one| self.columns[one].clone()).collect();
        let omission = (!omitted.is_empty()).then(|| more(omitted.len(), "row"));
        (Table { columns, rows: rows.iter().map(row).collect(), ..*self }, omission)
    }

    pub(crate) fn has_titles(&self) -> bool {
        self.columns.iter().any(|column| !column.title.is_empty())
    }
}

/// `… and 3 more rows`.
pub(crate) fn more(count: usize, noun: &str) -> String {
    format!("… and {}", record::format::plural(count as u64, &format!("more {noun}")))
}

pub(crate) enum Block {
    Facts(Vec<Fact>),
    /// Facts whose cells a page shows in large type.
    Numbers(Vec<Fact>),
    Table(Table),
    /// Warnings about the figures.
    Notes(Vec<String>),
    /// A paragraph that explains what stands around it.
    Remark(String),
    Drawing(Html),
}

/// Blocks under a title, which may be empty. An output leaves out a section of which it shows no block.
#[derive(Default)]
pub struct Section {
    pub(crate) id: String,
    pub(crate) title: String,
    /// If it takes one line until the reader opens it: what it holds.
    pub(crate) fold: Option<String>,
    blocks: Vec<(Depth, Block)>,
    /// That of the blocks which are added next.
    depth: Depth,
}

impl Section {
    /// `id` is the anchor on a page.
    pub fn new(id: impl Into<String>, title: impl Into<String>) -> Section {
        Section { id: id.into(), title: title.into(), ..Section::default() }
    }

    /// Whole sections of a page, with their own headings.
    pub(crate) fn drawn(drawing: Html) -> Section {
        Section::default().drawing(drawing)
    }

    #[must_use]
    pub fn folded(self, hint: impl Into<String>) -> Section {
        Section { fold: Some(hint.into()), ..self }
    }

    /// The blocks that are added next are shown from this depth on.
    #[must_use]
    pub fn at(self, depth: Depth) -> Section {
        Section { depth, ..self }
    }

    #[must_use]
    pub fn facts(self, facts: impl IntoIterator<Item = Fact>) -> Section {
        self.with(Block::Facts(Vec::from_iter(facts)))
    }

    #[must_use]
    pub fn numbers(self, facts: impl IntoIterator<Item = Fact>) -> Section {
        self.with(Block::Numbers(Vec::from_iter(facts)))
    }

    #[must_use]
    pub fn table(self, table: Table) -> Section {
        self.with(Block::Table(table))
    }

    #[must_use]
    pub fn notes(self, notes: impl IntoIterator<Item = String>) -> Section {
        self.with(Block::Notes(Vec::from_iter(notes)))
    }

    /// A paragraph for each of the texts.
    #[must_use]
    pub fn remarks<T: Into<String>>(self, texts: impl IntoIterator<Item = T>) -> Section {
        texts.into_iter().fold(self, |section, text| section.with(Block::Remark(text.into())))
    }

    #[must_use]
    pub(crate) fn drawing(mut self, drawing: Html) -> Section {
        self.blocks.push((Depth::Page, Block::Drawing(drawing)));
        self
    }

    fn with(mut self, block: Block) -> Section {
        self.blocks.push((self.depth, block));
        self
    }

    /// The blocks that an output shows. Remarks on nothing are none.
    pub(crate) fn shown(&self, depth: Depth) -> Vec<&Block> {
        let is_empty = |block: &Block| match block {
            Block::Facts(facts) | Block::Numbers(facts) => shown(facts, depth).is_empty(),
            Block::Table(table) => table.rows.is_empty(),
            Block::Notes(notes) => notes.is_empty(),
            Block::Remark(text) => text.is_empty(),
            Block::Drawing(drawing) => drawing.clone().into_string().is_empty(),
        };
        let blocks = self.blocks.iter().filter(|(from, block)| *from <= depth && !is_empty(block));
        let blocks = Vec::from_iter(blocks.map(|(_, block)| block));
        if blocks.iter().all(|block| matches!(block, Block::Remark(_))) { Vec::new() } else { blocks }
    }
}
