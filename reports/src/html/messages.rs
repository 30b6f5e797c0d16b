//! Sequence diagram of the last messages between the nodes of a simulated run.
//!
//! Every message has its own row, by send time. The vertical axis is not to scale: the times are next to the rows. An
//! arrow that ends in a cross is a message that has not arrived.

use maud::{Html, html};
use record::{Messages, PassedMessage, format};

use super::axis::px;
use super::{chart, document, fold};
use crate::document::{Column, Table};
use crate::row;

/// Maximum number of messages in the diagram.
const DRAWN_MAX: usize = 150;
const WIDTH: f64 = 1000.0;
const LEFT: f64 = 130.0;
const ROW: f64 = 17.0;
const TOP: f64 = 26.0;

/// The diagram; `None` without messages.
pub(super) fn section(messages: &Messages) -> Option<Html> {
    let all = &messages.messages;
    let drawn = &all[all.len().saturating_sub(DRAWN_MAX)..];
    let mut nodes: Vec<&str> =
        drawn.iter().flat_map(|message| [message.from.as_str(), message.to.as_str()]).collect();
    nodes.sort_unstable();
    nodes.dedup();
    if nodes.is_empty() {
        return None;
    }
    let distance = (WIDTH - LEFT - 60.0) / (nodes.len() as f64 - 1.0).max(1.0);
    let node_x = |name: &str| {
        let index = nodes.iter().position(|node| *node == name).unwrap_or(0);
        LEFT + 30.0 + index as f64 * distance
    };
    let height = TOP + drawn.len() as f64 * ROW + 10.0;
    let earlier = messages.earlier + (all.len() - drawn.len()) as u64;
    Some(fold::section(
        "messages",
        "Last messages",
        "between the simulated nodes",
        &html! {
            div.timeline { div.wide { figure {
                (chart::caption("Between nodes", &summary(drawn, earlier), &html! {}))
                svg.messages display="none" viewBox=(format!("0 0 {} {}", px(WIDTH), px(height))) role="img"
                    aria-label="The same as the table below" {
                    @for node in &nodes {
                        text.node x=(px(node_x(node))) y="14" text-anchor="middle" { (node) }
                        line.life x1=(px(node_x(node))) x2=(px(node_x(node))) y1="20" y2=(px(height)) {}
                    }
                    @for (number, message) in drawn.iter().enumerate() {
                        (arrow(message, node_x(&message.from), node_x(&message.to), TOP + number as f64 * ROW))
                    }
                }
                details { summary { "Data" } (table(drawn)) }
            } } }
        },
    ))
}

fn summary(drawn: &[PassedMessage], earlier: u64) -> String {
    let lost = drawn.iter().filter(|message| message.arrived.is_none()).count() as u64;
    let mut text = format!(
        "{}, {} lost or still in flight at the end",
        format::plural(drawn.len() as u64, "message"),
        lost
    );
    if earlier > 0 {
        text += &format!("; {} earlier ones not shown", format::grouped(earlier));
    }
    text + "."
}

fn arrow(message: &PassedMessage, from: f64, to: f64, top: f64) -> Html {
    let (start, end) = (top + 3.0, top + ROW - 3.0);
    // A message that has not arrived is drawn for two thirds of the way.
    let to = if message.arrived.is_some() { to } else { from + (to - from) * 0.66 };
    let back = if to > from { -5.0 } else { 5.0 };
    // An arrow, or a cross.
    let head = match message.arrived {
        Some(_) => [((0.0, 0.0), (back, -4.0)), ((0.0, 0.0), (back, 2.0))],
        None => [((-3.0, -3.0), (3.0, 3.0)), ((-3.0, 3.0), (3.0, -3.0))],
    };
    let class = if message.arrived.is_some() { "delivered" } else { "lost" };
    html! {
        g.(class) {
            text.when x="4" y=(px(end)) { (format::timestamp(message.sent)) }
            line x1=(px(from)) y1=(px(start)) x2=(px(to)) y2=(px(end)) {}
            @for (x, y) in head {
                line x1=(px(to + x.0)) y1=(px(end + x.1)) x2=(px(to + y.0)) y2=(px(end + y.1)) {}
            }
            text.what x=(px((from + to) / 2.0)) y=(px(start + 4.0)) text-anchor="middle" { (message.text) }
        }
    }
}

fn table(drawn: &[PassedMessage]) -> Html {
    let rows = drawn.iter().map(|message| {
        let arrived = message.arrived.map_or_else(|| "not by the end".to_owned(), format::timestamp);
        row![format::timestamp(message.sent), arrived, &message.from, &message.to, &message.text]
    });
    let columns = ["sent", "arrived"].map(Column::number).into_iter();
    document::table(&Table::new(columns.chain(["from", "to", "message"].map(Column::text)), rows))
}
