//! The lane of the nodes: roles and terms over time.
//!
//! Only times with a sample are coloured.

use maud::{Html, html};
use record::{NodeInfo, NodeSample, Role, Timeline, Verdict, format};

use super::axis::{TimeAxis, px};
use super::chart::{self, Column, Figure, Spanned, Table};
use super::rows::{BAR, ROW, TOP, row_name, text_width};
use crate::lanes::{Reported, Segment, role_segments};
use crate::view::conflicting_leaders;

/// Maximum number of rows in the data table.
const TABLE_ROWS_MAX: usize = 2000;

/// One row per node; `None` without samples.
pub(super) fn figure(
    timeline: &Timeline,
    known: &[NodeInfo],
    verdict: Option<&Verdict>,
    time: &TimeAxis,
) -> Option<Figure> {
    let role_segments = role_segments(&timeline.samples, known);
    if role_segments.is_empty() {
        return None;
    }
    let rivals: Vec<u64> = conflicting_leaders(&timeline.samples).into_iter().map(|(term, _)| term).collect();
    let reported = Reported::of(&timeline.samples, verdict);
    let height = role_segments.len() as f64 * ROW;
    let top_of = |row: usize| TOP + row as f64 * ROW + (ROW - BAR) / 2.0;
    let frame =
        html! { @for (n, (node, _)) in role_segments.iter().enumerate() { (row_name(node, top_of(n))) } };
    let content = html! {
        (chart::fault_bands(&timeline.faults, time, TOP, height))
        @for (n, (_, segments)) in role_segments.iter().enumerate() {
            @for (place, segment) in segments.iter().enumerate() {
                (role_bar(segment, &segments[..place], &rivals, reported, time, top_of(n)))
            }
        }
    };
    let roles =
        [Role::Leader, Role::Follower, Role::Candidate, Role::PreCandidate, Role::Down, Role::Unreachable];
    let seen = |role: Role| role_segments.iter().flat_map(|(_, s)| s).any(|s| s.role == role);
    Some(Figure {
        id: "nodes-lane",
        heading: "Nodes",
        summary: nodes_summary(&timeline.samples, reported),
        legend: html! {
            div.legend {
                @for role in roles.into_iter().filter(|role| seen(*role)) {
                    (chart::key(role_class(role), reported.role(role)))
                }
                @if !rivals.is_empty() { (chart::key("rival", "two leaders in one term")) }
            }
        },
        plot: (TOP, TOP + height),
        frame,
        content,
        how_to_read: html! {
            @if reported.has_roles { "The role that each node reported, until its next report. " } @else { "Whether each node answered. " }
            @if reported.has_terms { "The term is shown where it changes. " }
            "A dark line is a restart. Blank: no data. What lasted only between two polls is missing."
        },
        table: table(&role_segments, reported),
    })
}

fn role_bar(
    segment: &Segment,
    earlier: &[Segment],
    rivals: &[u64],
    reported: Reported,
    time: &TimeAxis,
    top: f64,
) -> Html {
    let before = earlier.last();
    let span = Spanned::new(time, segment.from, segment.to);
    let term_changed = segment.is_answer() && before.is_none_or(|b| b.term != segment.term || !b.is_answer());
    let is_change =
        term_changed || (segment.role == Role::Leader && before.is_none_or(|b| b.role != Role::Leader));
    let role = reported.role(segment.role);
    let (long, short) = if reported.has_terms {
        (format!("{role} t{}", segment.term), format!("t{}", segment.term))
    } else {
        (role.to_owned(), role.to_owned())
    };
    let label = [&long, &short].into_iter().find(|text| is_change && text_width(text) + 8.0 < span.width);
    // A node that does not answer has no incarnation, and may only be paused.
    let restarted = segment.incarnation.as_ref().is_some_and(|new| {
        let old = earlier.iter().rev().find_map(|one| one.incarnation.as_ref());
        old.is_some_and(|old| old != new)
    });
    let rival = segment.role == Role::Leader && rivals.contains(&segment.term);
    html! {
        g data-long=[is_change.then_some(&long)] data-short=[is_change.then_some(&short)]
            data-on=[is_change.then(|| format!("on-{}", role_class(segment.role)))] {
            title {
                (reported.describe(segment))
                ", " (format::timestamp(segment.from)) " to " (format::timestamp(segment.to))
            }
            (span.bar(role_class(segment.role), top, BAR, html! {}))
            @if rival { (span.bar("rival", top, BAR, html! {})) }
            @if restarted { (chart::mark("restart", time, segment.from, top - 3.0, top + BAR + 3.0)) }
            @if let Some(label) = label {
                text.(format!("on-{}", role_class(segment.role))) x=(px(span.x + 4.0)) y=(px(top + 12.5)) { (label) }
            }
        }
    }
}

fn table(role_segments: &[(String, Vec<Segment>)], reported: Reported) -> Table {
    let mut all: Vec<(&String, &Segment)> =
        role_segments.iter().flat_map(|(n, s)| s.iter().map(move |s| (n, s))).collect();
    all.sort_by_key(|(node, s)| (s.from, node.as_str()));
    let hidden = all.len().saturating_sub(TABLE_ROWS_MAX);
    let columns = if reported.has_terms { 5 } else { 4 };
    let rows = all.into_iter().take(TABLE_ROWS_MAX).map(|(node, s)| {
        let term = chart::or_dash(reported.term(s), |term| term.to_string());
        let times = [format::timestamp(s.from), format::timestamp(s.to)];
        let rest = [node.clone(), reported.role(s.role).to_owned(), term];
        ((s.from, s.to), times.into_iter().chain(rest).take(columns).collect())
    });
    let head = [
        Column::Number("from"),
        Column::Number("to"),
        Column::Text("node"),
        Column::Text(if reported.has_roles { "role" } else { "state" }),
        Column::Number("term"),
    ];
    Table {
        head: head.into_iter().take(columns).collect(),
        rows: rows.collect(),
        left_out: (hidden > 0).then(|| format::plural(hidden as u64, "more row") + "."),
    }
}

fn nodes_summary(samples: &[NodeSample], reported: Reported) -> String {
    let mut leaders: Vec<(&str, u64)> = Vec::new();
    let mut in_order: Vec<&NodeSample> = samples.iter().filter(|s| s.role == Role::Leader).collect();
    in_order.sort_by_key(|s| s.time);
    for sample in in_order {
        if !leaders.contains(&(sample.node.as_str(), sample.term)) {
            leaders.push((&sample.node, sample.term));
        }
    }
    match leaders.as_slice() {
        [] => "No leader was observed.".into(),
        [(node, _)] if !reported.has_terms => format!("{node} was the only leader."),
        [(node, term)] => format!("{node} was the only leader, in term {term}."),
        all => {
            let name = |&(node, term): &(&str, u64)| {
                if reported.has_terms { format!("{node} (term {term})") } else { node.to_owned() }
            };
            let named: Vec<String> = all.iter().take(8).map(name).collect();
            let more = all.len().saturating_sub(8);
            let tail = if more > 0 { format!(" and {more} more") } else { String::new() };
            format!("Leaders in order: {}{tail}.", named.join(", "))
        }
    }
}

fn role_class(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::PreCandidate => "pre-candidate",
        Role::Down => "down",
        Role::Unreachable => "unreachable",
    }
}
