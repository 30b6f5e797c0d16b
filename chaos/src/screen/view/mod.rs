//! Draws one frame. The same state at the same size always gives the same cells.
//!
//! Any terminal size works, even zero. If there is too little room, the least important parts are left out first:
//! events, then faults, throughput and nodes.

use loadgen::screen::Picture;
use loadgen::screen::text::{count, name};
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use record::{Nanos, Role};

use super::state::{Node, Stage, State};

/// Width of the labels to the left of the time axis.
const LABEL_COLUMNS: usize = 26;
/// Height of the throughput chart.
const CHART_ROWS: usize = 4;
/// Each step is an eighth of a row.
const BAR_STEPS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// The drawable view of a [`State`].
#[derive(Debug, Clone, Default)]
pub(crate) struct View {
    state: State,
    is_paused: bool,
}

impl Picture for View {
    type Report = State;

    fn update(&mut self, state: State) {
        self.state = state;
    }

    fn pause(&mut self) {
        self.is_paused = true;
    }

    fn draw(&self, frame: &mut Frame<'_>, color: bool) {
        let area = frame.area();
        let columns = usize::from(area.width).saturating_sub(LABEL_COLUMNS);
        let canvas = Canvas { state: &self.state, columns, color };
        for (row, line) in canvas.lines(usize::from(area.height), self.is_paused).into_iter().enumerate() {
            let Ok(row) = u16::try_from(row) else { return };
            if row < area.height {
                frame.render_widget(line, Rect::new(area.x, area.y + row, area.width, 1));
            }
        }
    }
}

/// A state and the width of its time axis.
struct Canvas<'a> {
    state: &'a State,
    columns: usize,
    color: bool,
}

impl Canvas<'_> {
    /// The frame, of at most `rows` lines.
    fn lines(&self, rows: usize, is_paused: bool) -> Vec<Line<'static>> {
        let state = self.state;
        let mut free_rows = rows.saturating_sub(4);
        // Reserve room for the most important parts first, each complete or not at all. Faults and events share the
        // rest.
        let mut reserve_rows = |wanted: usize| {
            let given = if wanted <= free_rows { wanted } else { 0 };
            free_rows -= given;
            given
        };
        let nodes = reserve_rows(state.nodes.len() + 1);
        let chart = reserve_rows(CHART_ROWS + 1);
        let faults = state.faults.len().min(free_rows / 2);
        let events_max = free_rows - faults;
        let mut lines = vec![self.head(is_paused), self.gauge(), self.counts()];
        if chart > 0 {
            lines.push(Line::default());
            lines.extend(self.throughput());
        }
        if nodes > 0 {
            lines.push(Line::default());
            lines.extend(state.nodes.iter().map(|node| self.node(node)));
        }
        // Show the newest faults and events.
        let newest = state.faults.iter().skip(state.faults.len() - faults);
        lines.extend(newest.map(|fault| self.fault(&fault.label, fault.from, fault.until)));
        let events = events_max.saturating_sub(1).min(state.event_lines.len());
        if events > 0 {
            lines.push(Line::default());
            let newest = state.event_lines.iter().skip(state.event_lines.len() - events);
            lines.extend(newest.map(|line| Line::from(record::format::printable(line))));
        }
        lines.truncate(rows.saturating_sub(1));
        let keys = Style::new().add_modifier(Modifier::DIM);
        lines.push(Line::styled("q stop   p hold the display still", keys));
        lines
    }

    fn style(&self, color: Color) -> Style {
        if self.color { Style::new().fg(color) } else { Style::new() }
    }

    fn head(&self, is_paused: bool) -> Line<'static> {
        let (stage, color) = match self.state.stage {
            Stage::Starting => ("starting the cluster", Color::Yellow),
            Stage::Loading => ("", Color::Reset),
            Stage::Violated => ("SAFETY VIOLATION; the load has stopped", Color::Red),
            Stage::Settling => ("load finished; reading every key once more", Color::Cyan),
            Stage::Judging => ("checking the results", Color::Cyan),
        };
        let mut spans = vec![
            Span::styled(name(&self.state.title), Style::new().add_modifier(Modifier::BOLD)),
            Span::raw("  "),
            Span::styled(stage, self.style(color)),
        ];
        if is_paused {
            spans.push(Span::styled("  held still", Style::new().add_modifier(Modifier::REVERSED)));
        }
        Line::from(spans)
    }

    fn gauge(&self) -> Line<'static> {
        let seconds = |nanos: Nanos| nanos / 1_000_000_000;
        let label = format!("{} of {} s", seconds(self.state.elapsed), seconds(self.state.total));
        let done = self.column(self.state.elapsed);
        Line::from(vec![
            Span::raw(format!("{label:<LABEL_COLUMNS$}")),
            Span::styled("━".repeat(done), self.style(Color::Cyan)),
            Span::raw("─".repeat(self.columns - done)),
        ])
    }

    fn counts(&self) -> Line<'static> {
        let counts = self.state.counts;
        let style_if_any = |count: u64, color| match count {
            0 => Style::new(),
            _ => self.style(color),
        };
        Line::from(vec![
            Span::styled(format!("{} ok", count(counts.ok)), self.style(Color::Green)),
            Span::styled(
                format!("  {} failed", count(counts.failed)),
                style_if_any(counts.failed, Color::Red),
            ),
            Span::styled(
                format!("  {} unknown", count(counts.unknown)),
                style_if_any(counts.unknown, Color::Yellow),
            ),
            Span::raw(format!("  {} ok/s", count(self.state.ok_per_second.round() as u64))),
        ])
    }

    /// The column of a time; the number of columns for times after the end.
    fn column(&self, at: Nanos) -> usize {
        let total = u128::from(self.state.total.max(1));
        let column = u128::from(at) * self.columns as u128 / total;
        usize::try_from(column).unwrap_or(usize::MAX).min(self.columns)
    }

    /// The start time of a column.
    fn column_start(&self, column: usize) -> Nanos {
        let total = u128::from(self.state.total);
        (column as u128 * total / self.columns.max(1) as u128) as Nanos
    }

    /// Acknowledged operations per second in each completed column.
    fn rates(&self) -> Vec<u64> {
        let points = &self.state.acknowledged;
        let acknowledged_by = |at: Nanos| {
            let after = points.partition_point(|(time, _)| *time <= at);
            let (before, next) = (after.checked_sub(1).map(|index| points[index]), points.get(after));
            match (before, next) {
                (Some((from, low)), Some((to, high))) => {
                    let share = (at - from) as f64 / (to - from).max(1) as f64;
                    low as f64 + (high - low) as f64 * share
                }
                (Some((_, last)), None) => last as f64,
                (None, _) => 0.0,
            }
        };
        let completed = 0..self.column(self.state.elapsed);
        let rate = |column: usize| {
            let (from, to) = (self.column_start(column), self.column_start(column + 1));
            ((acknowledged_by(to) - acknowledged_by(from)) / (to - from).max(1) as f64 * 1e9).round() as u64
        };
        completed.map(rate).collect()
    }

    fn throughput(&self) -> Vec<Line<'static>> {
        let rates = self.rates();
        let highest = rates.iter().copied().max().unwrap_or(0);
        let row = |row: usize| {
            // The part of the bar in this row, in eighths, rounded up so that a small value stays visible.
            let part = |rate: &u64| {
                let eighths = (rate * 8 * CHART_ROWS as u64).div_ceil(highest.max(1)) as usize;
                BAR_STEPS[eighths.saturating_sub(8 * (CHART_ROWS - 1 - row)).min(8)]
            };
            let label = match row {
                0 => format!("ok/s, up to {}", count(highest)),
                _ => String::new(),
            };
            let bars: String = rates.iter().map(part).collect();
            Line::from(vec![
                Span::raw(format!("{label:<LABEL_COLUMNS$}")),
                Span::styled(bars, self.style(Color::Green)),
            ])
        };
        (0..CHART_ROWS).map(row).collect()
    }

    fn node(&self, node: &Node) -> Line<'static> {
        let (role, term) =
            node.role_changes.last().map_or((Role::Unreachable, 0), |(_, role, term)| (*role, *term));
        let label = format!("{}  {}, term {term}", name(&node.name), role_name(role));
        let mut spans = vec![Span::raw(fit_label(&label))];
        // Write the term at the start of each leadership.
        let mut digits = String::new();
        let mut shown = None;
        for column in 0..self.column(self.state.elapsed) {
            let (role, term) = self.main_role(node, column);
            if role == Some(Role::Leader) && shown != Some(term) {
                (digits, shown) = (term.to_string().chars().rev().collect(), Some(term));
            }
            let (symbol, color) = match role {
                Some(Role::Leader) => (digits.pop().unwrap_or('█'), Color::Green),
                Some(Role::Candidate | Role::PreCandidate) => ('?', Color::Yellow),
                Some(Role::Follower) => ('─', Color::Reset),
                Some(Role::Down) => ('x', Color::Red),
                Some(Role::Unreachable) => ('·', Color::Red),
                None => (' ', Color::Reset),
            };
            spans.push(Span::styled(symbol.to_string(), self.style(color)));
        }
        Line::from(spans)
    }

    /// The most significant role of a node during a column: leader, then down, then candidate.
    fn main_role(&self, node: &Node, column: usize) -> (Option<Role>, u64) {
        let (from, to) = (self.column_start(column), self.column_start(column + 1));
        let first = node.role_changes.partition_point(|(at, ..)| *at <= from).saturating_sub(1);
        let inside = node.role_changes[first..].iter().take_while(|(at, ..)| *at < to);
        let rank = |role: Role| match role {
            Role::Leader => 4,
            Role::Down => 3,
            Role::Candidate | Role::PreCandidate => 2,
            Role::Unreachable => 1,
            Role::Follower => 0,
        };
        let most = inside.max_by_key(|(_, role, _)| rank(*role));
        most.map_or((None, 0), |(_, role, term)| (Some(*role), *term))
    }

    fn fault(&self, label: &str, from: Nanos, until: Option<Nanos>) -> Line<'static> {
        let begin = self.column(from);
        let end = self.column(until.unwrap_or(self.state.elapsed));
        // A short fault still takes one column.
        let length = end.saturating_sub(begin).max(1).min(self.columns - begin.min(self.columns));
        Line::from(vec![
            Span::raw(fit_label(&name(label))),
            Span::raw(" ".repeat(begin)),
            Span::styled("▒".repeat(length), self.style(Color::Red)),
        ])
    }
}

/// Truncates or pads a label to the label width, with a space at the end.
fn fit_label(label: &str) -> String {
    let label: String = label.chars().take(LABEL_COLUMNS - 1).collect();
    format!("{label:<LABEL_COLUMNS$}")
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::PreCandidate | Role::Candidate => "candidate",
        Role::Leader => "LEADER",
        Role::Down => "down",
        Role::Unreachable => "silent",
    }
}

#[cfg(test)]
mod tests;
