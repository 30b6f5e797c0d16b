//! Draws one frame: throughput, latency, the roles of the nodes and the faults, on one time axis.
//!
//! Any size works, even zero. If there is too little room, the least important parts are left out first: events, then faults, charts
//! and nodes.

use engine::clock::{LENGTH_MAX, nanos};
use ratatui::Frame;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;
use record::format::{duration, grouped, printable};
use record::statistic::{self, Output};
use record::{Nanos, Role};

use super::state::{Fault, SECOND, Stage, State};

/// Width of the labels to the left of the time axis.
const LABEL_COLUMNS: usize = 26;
/// A longer title would push the status out of its line.
const TITLE_CHARS_MAX: usize = 60;
/// Each step is an eighth of a row.
const BAR_STEPS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

pub(super) fn draw(frame: &mut Frame<'_>, state: &State, color: bool, is_paused: bool) {
    let area = frame.area();
    let canvas = Canvas::new(state, usize::from(area.width).saturating_sub(LABEL_COLUMNS), color);
    frame.render_widget(Paragraph::new(canvas.lines(usize::from(area.height), is_paused)), area);
}

/// A state and its time axis.
struct Canvas<'a> {
    state: &'a State,
    color: bool,
    columns: usize,
    start: Nanos,
    length: Nanos,
    /// Whether the axis has only the last seconds, one in each column. Otherwise it has the whole run.
    scrolls: bool,
}

impl<'a> Canvas<'a> {
    fn new(state: &'a State, columns: usize, color: bool) -> Canvas<'a> {
        let (total, window) = (nanos(state.progress.total), columns as u64 * SECOND);
        let scrolls = state.stage.is_none() && total > window;
        let start = if scrolls { (state.now() / SECOND * SECOND).saturating_sub(window) } else { 0 };
        Canvas { state, color, columns, start, length: if scrolls { window } else { total }, scrolls }
    }

    /// The frame; the lines after `rows` are not seen.
    fn lines(&self, rows: usize, is_paused: bool) -> Vec<Line<'static>> {
        let state = self.state;
        let mut lines = vec![self.head(is_paused), self.gauge(), self.counts(), self.speed()];
        let mut free_rows = rows.saturating_sub(lines.len() + 1);
        // A pane is shown whole, below an empty line, or not at all.
        let mut fitted = |mut pane: Vec<Line<'static>>| {
            if pane.is_empty() || pane.len() >= free_rows {
                return Vec::new();
            }
            pane.insert(0, Line::default());
            free_rows -= pane.len();
            pane
        };
        let nodes = fitted(state.nodes.iter().map(|(name, changes)| self.node(name, changes)).collect());
        let height = if state.stage.is_none() { rows.saturating_sub(7) / 2 } else { rows / 6 };
        let height = height.clamp(4, 14);
        lines.extend(fitted(self.chart("ok/s", &self.rates(), grouped, Color::Green, height)));
        // A latency is known only some time later, so beside faults it would stand in the wrong place.
        if state.stage.is_none() {
            let p99 = self.periods().map(|(_, to)| state.points_around(to).0.p99.unwrap_or(0));
            lines.extend(fitted(self.chart(
                "p99",
                &p99.collect::<Vec<_>>(),
                duration,
                Color::Magenta,
                height,
            )));
        }
        lines.extend(nodes);
        // The newest faults and events share the rest.
        let faults = state.faults.len().min(free_rows / 2);
        lines.extend(state.faults[state.faults.len() - faults..].iter().map(|fault| self.fault(fault)));
        let events = state.events.len().min((free_rows - faults).saturating_sub(1));
        if events > 0 {
            lines.push(Line::default());
            let newest = state.events.iter().skip(state.events.len() - events);
            lines.extend(newest.map(|event| Line::from(printable(event))));
        }
        lines.push(Line::styled("q stop   p pause the display", Style::new().add_modifier(Modifier::DIM)));
        lines
    }

    fn span(&self, text: String, color: Color) -> Span<'static> {
        Span::styled(text, if self.color { Style::new().fg(color) } else { Style::new() })
    }

    fn head(&self, is_paused: bool) -> Line<'static> {
        let (stage, progress) = (self.state.stage, &self.state.progress);
        let (status, color) = match stage {
            Some(Stage::Starting) => ("starting the cluster", Color::Yellow),
            Some(Stage::Loading) => ("", Color::Reset),
            Some(Stage::Violated) => ("SAFETY VIOLATION; the load has stopped", Color::Red),
            Some(Stage::Settling) => ("load finished; reading every key once more", Color::Cyan),
            Some(Stage::Judging) => ("checking the results", Color::Cyan),
            None if progress.counts.failed + progress.counts.unknown > 0 => {
                ("so far: not all operations succeeded", Color::Yellow)
            }
            None if progress.counts.ok > 0 => ("so far: all operations succeeded", Color::Green),
            None => ("so far: no response", Color::Yellow),
        };
        let is_draining = stage.is_none() && progress.elapsed > progress.total;
        let draining = if is_draining { "; waiting for operations in flight" } else { "" };
        let title: String = printable(&self.state.title).chars().take(TITLE_CHARS_MAX).collect();
        Line::from(vec![
            Span::styled(title, Style::new().add_modifier(Modifier::BOLD)),
            self.span(format!("  {status}{draining}  "), color),
            Span::styled(
                if is_paused { "paused" } else { "" },
                Style::new().add_modifier(Modifier::REVERSED),
            ),
        ])
    }

    fn gauge(&self) -> Line<'static> {
        let (elapsed, total) = (self.state.progress.elapsed, self.state.progress.total);
        if total >= LENGTH_MAX {
            return Line::from(format!("{} s, until it is stopped", elapsed.as_secs()));
        }
        let done = self.share(self.state.now(), nanos(total));
        Line::from(vec![
            label(&format!("{} of {} s", elapsed.as_secs(), total.as_secs())),
            self.span("━".repeat(done), Color::Cyan),
            Span::raw("─".repeat(self.columns - done)),
        ])
    }

    fn counts(&self) -> Line<'static> {
        let progress = &self.state.progress;
        let span = |number: u64, word: &str, color: Color| {
            self.span(format!("{} {word}  ", grouped(number)), if number > 0 { color } else { Color::Reset })
        };
        let mut spans = vec![
            span(progress.planned, "planned", Color::Reset),
            span(progress.counts.ok, "ok", Color::Green),
            span(progress.counts.failed, "failed", Color::Red),
            span(progress.counts.unknown, "unknown", Color::Yellow),
        ];
        spans.extend(
            (progress.counts.unsent > 0).then(|| span(progress.counts.unsent, "unsent", Color::Yellow)),
        );
        spans.push(span(progress.in_flight as u64, "in flight", Color::Reset));
        spans.extend((progress.queued > 0).then(|| span(progress.queued, "queued", Color::Yellow)));
        Line::from(spans)
    }

    /// The throughput of the last second, and the latency of the latest complete interval.
    fn speed(&self) -> Line<'static> {
        let mut parts = vec![self.state.recent_rate(SECOND)];
        if let Some(interval) = &self.state.progress.interval {
            parts.extend(statistic::latencies(Output::Screen).map(|(statistic, point)| {
                let time = interval.latency.at(point).map_or_else(|| "-".to_owned(), duration);
                format!("{} {time}", statistic.label)
            }));
        }
        Line::from(parts.join("  "))
    }

    /// The number of columns that a part of a whole fills.
    fn share(&self, part: Nanos, whole: Nanos) -> usize {
        (u128::from(part.min(whole)) * self.columns as u128 / u128::from(whole.max(1))) as usize
    }

    /// The column of a time; the number of columns for times after the end.
    fn column(&self, at: Nanos) -> usize {
        self.share(at.saturating_sub(self.start), self.length)
    }

    /// When each completed column begins and ends.
    fn periods(&self) -> impl Iterator<Item = (Nanos, Nanos)> {
        let (start, length, columns) = (self.start, u128::from(self.length), self.columns as u128);
        let time = move |column: usize| start + (column as u128 * length / columns) as Nanos;
        (0..self.column(self.state.now())).map(move |column| (time(column), time(column + 1)))
    }

    fn rates(&self) -> Vec<u64> {
        self.periods().map(|(from, to)| self.state.rate(from, to).round() as u64).collect()
    }

    fn chart(
        &self,
        title: &str,
        values: &[u64],
        show: fn(u64) -> String,
        color: Color,
        height: usize,
    ) -> Vec<Line<'static>> {
        let highest = values.iter().copied().max().unwrap_or(0);
        let row = |row: usize| {
            // The part of the bar in this row, in eighths, rounded up so that a small value stays visible.
            let part = |value: &u64| {
                let eighths = value.saturating_mul(8 * height as u64).div_ceil(highest.max(1)) as usize;
                BAR_STEPS[eighths.saturating_sub(8 * (height - 1 - row)).min(8)]
            };
            let text = match row {
                0 if highest == 0 => title.to_owned(),
                0 => format!("{title}, up to {}", show(highest)),
                1 if self.scrolls => "a column for each second".to_owned(),
                _ => String::new(),
            };
            Line::from(vec![label(&text), self.span(values.iter().map(part).collect(), color)])
        };
        (0..height).map(row).collect()
    }

    fn node(&self, name: &str, changes: &[(Nanos, Role, u64)]) -> Line<'static> {
        let (role, term) = changes.last().map_or((Role::Unreachable, 0), |(_, role, term)| (*role, *term));
        let text = format!("{name}  {}, term {term}", role_name(role));
        let mut spans = vec![label(&text)];
        // Write the term at the start of each leadership.
        let mut digits = String::new();
        let mut shown = None;
        for (from, to) in self.periods() {
            let (role, term) = Canvas::main_role(changes, from, to);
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
            spans.push(self.span(symbol.to_string(), color));
        }
        Line::from(spans)
    }

    /// The most significant role of a node during a column: leader, then down, then candidate.
    fn main_role(changes: &[(Nanos, Role, u64)], from: Nanos, to: Nanos) -> (Option<Role>, u64) {
        let first = changes.partition_point(|(at, ..)| *at <= from).saturating_sub(1);
        let inside = changes[first..].iter().take_while(|(at, ..)| *at < to);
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

    fn fault(&self, fault: &Fault) -> Line<'static> {
        let begin = self.column(fault.from);
        let end = self.column(fault.until.unwrap_or(self.state.now()));
        // A short fault still takes one column.
        let length = end.saturating_sub(begin).max(1).min(self.columns - begin);
        Line::from(vec![
            label(&fault.label),
            Span::raw(" ".repeat(begin)),
            self.span("▒".repeat(length), Color::Red),
        ])
    }
}

/// A label in its width, with a space at the end.
fn label(text: &str) -> Span<'static> {
    let text: String = printable(text).chars().take(LABEL_COLUMNS - 1).collect();
    Span::raw(format!("{text:<LABEL_COLUMNS$}"))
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
