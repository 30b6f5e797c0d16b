//! The timeline of a run: all charts over its time, with one axis and one zoom.

use maud::{Html, html};
use record::statistic::{self, Output, Point};
use record::statistics::QUANTILE_SCALE;
use record::{CheckName, LoadPhase, Timeline};

use super::axis::{TimeAxis, px};
use super::chart::{self, Figure, Spanned};
use super::load_charts::{self, Slots};
use super::record_files::RecordFiles;
use super::rows::{BAR, text_width};
use super::{availability, fault_lane, finding_lane, heat, machine, node_lane, operations};
use crate::detail::{Detail, Series, Slices};
use crate::view::{self, JudgedRun, Traffic};

pub(super) fn section(
    judged: &JudgedRun<'_>,
    detail: &Detail,
    files: RecordFiles,
    traffic: Option<&Traffic<'_>>,
    timeline: &Timeline,
) -> Html {
    let (run, marks) = (judged.run, judged.marks());
    let ends = marks.iter().filter_map(|mark| Some(mark.extent()?.1));
    // A mark at the very end would be cut in half.
    let ends = ends.map(|end| end.saturating_add(end / 100));
    let time = TimeAxis::new(0, ends.fold(view::run_end(run), u64::max));
    let lost = judged.periods.of(CheckName::LostWrites.as_str());
    let known = run.manifest.as_ref().map_or(&[][..], |m| &m.nodes);
    let faults = &timeline.faults;
    let of_load = traffic.map(|traffic| traffic.counts.total());
    let mut figures: Vec<Figure> = Vec::new();
    if !faults.is_empty() {
        figures.push(fault_lane::figure(timeline, &time, files));
        figures.extend(run.load.as_ref().and_then(|load| availability::figure(load, faults, lost, &time)));
    }
    if let Some(traffic) = traffic {
        let slots = Slots::of(traffic.intervals);
        if !slots.is_empty() {
            figures.push(load_charts::throughput(traffic, &slots, faults, &time));
            figures.extend(load_charts::latency(traffic, &slots, faults, &time));
        }
    }
    figures.extend(detail.latencies.as_ref().and_then(|slices| heat::figure(slices, faults, &time)));
    figures.extend(node_lane::figure(timeline, known, run.verdict.as_ref(), &time));
    figures.extend(run.resources.iter().flat_map(|resources| machine::figures(resources, faults, &time)));
    let stages = run.load.as_ref().map_or(&[][..], |load| &load.phases);
    for figure in &mut figures {
        mark_stages(figure, stages, &time);
        finding_lane::overlay(figure, &marks, &time);
    }
    html! {
        @if !figures.is_empty() {
            section id="charts" {
                h2 { "Timeline" }
                p.unstyled {
                    "The charts are missing, because this viewer blocks styles. They appear if you download this file and open it."
                }
                (zoom_controls(detail.latencies.as_ref()))
                (finding_lane::unmarked(&marks))
                div.timeline { div.wide {
                    @if let Some(findings) = finding_lane::figure(&marks, &time) { (findings.markup(&time)) }
                    @for figure in &figures { (figure.markup(&time)) }
                    @if let Some(operations) = &detail.operations { (operations::figure(operations, of_load, &time, files)) }
                } }
            }
        }
    }
}

/// Draws a line between the stages of a load, and names them in the chart of throughput.
fn mark_stages(figure: &mut Figure, stages: &[LoadPhase], time: &TimeAxis) {
    if stages.len() < 2 {
        return;
    }
    let (top, bottom) = figure.plot;
    let named: &[LoadPhase] = if figure.id == "throughput" { stages } else { &[] };
    figure.content = html! {
        (figure.content)
        @for stage in &stages[1..] { (chart::mark("stage-start", time, stage.start, top, bottom)) }
        @for stage in named {
            @let span = Spanned::new(time, stage.start, stage.end);
            g data-long=(stage.name) data-on="stage-name" {
                (span.bar("stage-span", top, BAR, html! {}))
                @if text_width(&stage.name) + 8.0 < span.width {
                    text.stage-name x=(px(span.x + 4.0)) y=(px(top + 12.5)) { (stage.name) }
                }
            }
        }
    };
}

/// Zoom buttons and the figures of the visible range, both filled in by the script.
fn zoom_controls(latencies: Option<&Slices>) -> Html {
    let names = |slices: &Slices| slices.series.iter().map(Series::name).collect::<Vec<_>>().join("|");
    html! {
        div #zoom hidden data-packed=[latencies.map(Slices::packed)] data-series=[latencies.map(names)]
            data-percentiles=(percentiles()) {
            div.buttons {
                button type="button" data-do="in" title="Zoom in (+)" { "+" }
                button type="button" data-do="out" title="Zoom out (−)" { "−" }
                button type="button" data-do="earlier" title="Earlier (Shift ←)" { "◂" }
                button type="button" data-do="later" title="Later (Shift →)" { "▸" }
                button type="button" data-do="all" title="The whole run (0)" { "whole run" }
            }
            p.now role="status" {}
        }
        div.measured {}
    }
}

/// Label and quantile of the percentiles that the script computes for the visible range.
fn percentiles() -> String {
    let shown = statistic::latencies(Output::Page).filter_map(|(statistic, point)| match point {
        Point::Percentile(millionths) => {
            Some(format!("{} {}", statistic.label, f64::from(millionths) / f64::from(QUANTILE_SCALE)))
        }
        _ => None,
    });
    shown.collect::<Vec<_>>().join("|")
}
