//! The report: one self-contained HTML file.
//!
//! Rendering is a pure function of the record. The page is complete without scripts, offline and on paper. Text from the
//! record is escaped, and missing parts are omitted. Verdicts are shown, never computed here. The content security policy
//! forbids every request.

mod availability;
mod axis;
mod chart;
pub(crate) mod compare;
mod curve;
mod document;
mod fault_lane;
mod finding_lane;
mod fold;
mod heat;
mod index;
mod load_charts;
mod logs;
mod machine;
mod messages;
mod node_lane;
mod notes;
mod operations;
mod phases;
mod png;
mod proof;
mod record_files;
mod rows;
mod shell;
mod throughput_curves;
mod timeline;
mod transactions;
mod witness;

use std::path::Path;

use maud::{Html, html};
use record::{Check, CheckName, Outcome, Run, Timeline, format};

pub(crate) use self::index::index_page;
pub(crate) use self::record_files::RecordFiles;
use crate::detail::Detail;
use crate::document::{Document, Place, Section, Table, with_code};
use crate::side_by_side::Figures;
use crate::view::{Finding, JudgedRun, Traffic};

/// The interactive part of a page: one script, concatenated from parts.
pub(crate) const SCRIPT: &str = concat!(
    "\"use strict\";\n(() => {\n",
    include_str!("script/packed.js"),
    include_str!("script/zoom.js"),
    include_str!("script/cursor.js"),
    include_str!("script/latencies.js"),
    include_str!("script/operations.js"),
    include_str!("script/proof.js"),
    include_str!("script/start.js"),
    "})();\n"
);

/// Maximum number of witnesses in a page.
const WITNESSES_MAX: usize = 10;

/// Renders the report of a run. Parts that need `detail` are omitted without it.
pub fn render(run: &Run, detail: &Detail) -> String {
    JudgedRun::of(run).page(detail)
}

impl JudgedRun<'_> {
    /// Like [`render`].
    pub fn page(&self, detail: &Detail) -> String {
        self.page_document(detail, RecordFiles::Beside).page()
    }

    /// The page for a file, with links to the pages that it is a part of.
    pub fn page_at(&self, detail: &Detail, file: &Path) -> String {
        self.page_document(detail, RecordFiles::Beside).page_at(file)
    }

    /// The document with the drawings of the run.
    pub(crate) fn page_document(&self, detail: &Detail, files: RecordFiles) -> Document {
        let (run, mut document) = (self.run, self.document_for_drawings());
        let (traffic, no_timeline) = (Traffic::of(run), Timeline::default());
        let timeline = run.timeline.as_ref().unwrap_or(&no_timeline);
        let (leading, _) = self.leading_finding();
        let proofs = proofs(self, leading.as_ref(), detail, files, timeline);
        let evidence = html! {
            (proofs.leading)
            div.evidence {
                // A site publishes no logs.
                @if !self.logs.is_empty() && matches!(files, RecordFiles::Beside) { (logs::section(&self.logs, self.course().as_ref())) }
                (proofs.others)
                (last_messages(run).unwrap_or_default())
            }
        };
        document.draw_before("untried", evidence);
        // Without a finding, the numbers are the result, and else its place in time is.
        let charts = html! { @if self.has_clock { (timeline::section(self, detail, files, traffic.as_ref(), timeline)) } };
        let unread = document::section(&Section::new("unread", "Not drawn").notes(detail.notes.clone()));
        document.draw_before(
            if leading.is_some() { "notes" } else { "explanation" },
            html! { (charts) (unread) },
        );
        if let Some(slices) = &detail.latencies {
            let phases = phases::section(&timeline.phases, slices).map(|one| document::section(&one));
            document.draw_before(
                "latencies",
                html! { (curve::section(slices).unwrap_or_default()) (phases.unwrap_or_default()) },
            );
        }
        document.script = SCRIPT;
        document
    }
}

/// The share of the acknowledged writes that was lost, as a bar. `rest` describes the others.
pub(crate) fn lost_writes(lost: u64, all: u64, rest: &str) -> Html {
    // A single lost write has to be visible.
    let width = (100.0 * lost as f64 / all.max(1) as f64).clamp(0.5, 100.0);
    html! {
        svg.lost display="none" viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true" {
            rect.result-neutral width="100" height="1" {}
            rect.result-bad width=(format!("{width:.1}")) height="1" {}
        }
        div.lost {
            strong { (format::grouped(lost)) " lost (" (format::share(lost, all)) ")" }
            span { (format::grouped(all.saturating_sub(lost))) " " (rest) }
        }
    }
}

pub(crate) fn folded_events(events: &Table) -> Html {
    html! { details { summary { "the faults and leaders that led up to the violation" } div #events { (document::table(events)) } } }
}

pub(crate) fn configuration(configuration: &serde_json::Value) -> Html {
    html! {
        @if !configuration.is_null() {
            details { summary { "Resolved configuration" } pre { code { (format!("{configuration:#}")) } } }
        }
    }
}

pub(crate) fn throughput_curves(figures: &Figures<'_>, place: Place<'_>) -> Html {
    throughput_curves::figure(figures, place).unwrap_or_default()
}

/// The diagram of the last messages, only if the run did not pass; they are in the run folder anyway.
fn last_messages(run: &Run) -> Option<Html> {
    let passed = run.verdict.as_ref().is_some_and(|verdict| verdict.outcome == Outcome::Pass);
    run.messages.as_ref().filter(|_| !passed).and_then(messages::section)
}

/// The sections with proofs.
struct Proofs {
    /// The transactions, if they decide the verdict. Its headline means little without them, so they follow at once.
    leading: Html,
    /// The other proofs, folded.
    others: Html,
}

fn proofs(
    judged: &JudgedRun<'_>,
    leading: Option<&Finding<'_>>,
    detail: &Detail,
    files: RecordFiles,
    timeline: &Timeline,
) -> Proofs {
    let is_empty = |section: &Html| section.clone().into_string().is_empty();
    let of_operations = leading.filter(|finding| finding.proofs.is_empty());
    let witnesses = witnesses(judged, of_operations, detail, files, timeline);
    let transactions = transactions::section(&judged.anomalies, &timeline.faults, files);
    if leading.is_some() && of_operations.is_none() {
        Proofs { leading: transactions, others: witnesses }
    } else {
        Proofs {
            leading: html! {},
            others: html! {
                (witnesses)
                @if !is_empty(&transactions) { (fold::section("other-proofs", "Proofs of transactions", "", &transactions)) }
            },
        }
    }
}

/// The witness of the `leading` finding, and then those of the checks, unless a proof of transactions replaces them.
fn witnesses(
    judged: &JudgedRun<'_>,
    leading: Option<&Finding<'_>>,
    detail: &Detail,
    files: RecordFiles,
    timeline: &Timeline,
) -> Html {
    let is_replaced = |check: &Check| {
        let mut proved = judged.anomalies.iter().filter(|anomaly| !anomaly.proofs.is_empty());
        proved.any(|anomaly| anomaly.checks.contains(&check.name))
    };
    let checks = judged.run.verdict.iter().flat_map(|v| &v.checks);
    let mut witnesses: Vec<_> = checks
        .filter_map(|check| Some((check, check.witness.as_ref()?)))
        .enumerate()
        .filter(|(_, (check, _))| !is_replaced(check))
        .map(|(n, (check, witness))| {
            // The operations around a witness are those of single keys, which have nothing to do with transactions.
            let context = detail.surroundings.get(n).filter(|_| !CheckName::is_of_transactions(&check.name));
            (check.name.replace('_', " "), witness, context)
        })
        .collect();
    if let Some((finding, proof)) = leading.and_then(|finding| Some((finding, finding.witness?))) {
        let same = witnesses.iter().position(|(_, other, _)| {
            other.operations.len() == proof.operations.len()
                && other.operations.iter().all(|one| proof.operations.contains(one))
        });
        let first =
            same.map_or_else(|| (finding.sentence.clone(), proof, None), |same| witnesses.remove(same));
        witnesses.insert(0, first);
    }
    if witnesses.is_empty() {
        return html! {};
    }
    let content = html! {
        @for (n, (title, witness, context)) in witnesses.iter().enumerate().take(WITNESSES_MAX) {
            h3 { @if n > 0 { "Another proof: " } (with_code(title)) ", key " code { (witness.key) } }
            (witness::witness(witness, *context, n, &timeline.faults, files))
        }
        (files.omitted(witnesses.len().saturating_sub(WITNESSES_MAX), "more proof", " in verdict.json"))
    };
    let hint = format!("{}, drawn over time", format::count(witnesses.len(), "proof"));
    fold::section("witness", "Proof in detail", &hint, &content)
}
