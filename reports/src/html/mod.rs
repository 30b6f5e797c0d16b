//! The report: one self-contained HTML file.
//!
//! Rendering is a pure function of the record. The page is complete without scripts, offline and on paper. Text from the
//! record is escaped, and missing parts are omitted. Verdicts are shown, never computed here. The content security policy
//! forbids every request.

mod availability;
mod axis;
mod chart;
mod compare;
mod curve;
mod episodes;
mod explanation;
mod fault_lane;
mod finding_lane;
mod fold;
mod gallery;
mod gaps;
mod heat;
mod hunt;
mod index;
mod latency_table;
mod load_charts;
mod logs;
mod machine;
mod messages;
mod mutants;
mod node_lane;
mod notes;
mod operations;
mod phases;
mod png;
mod proof;
mod record_files;
mod rows;
mod shell;
mod side_by_side;
mod tables;
mod throughput_curves;
mod timeline;
mod transactions;
mod verdict;
mod witness;

use std::collections::BTreeSet;

use maud::{Html, html};
use record::{Anomaly, Check, CheckName, Label, Outcome, Run, RunKind, Timeline, Verdict, format};

pub(crate) use self::compare::comparison_page;
pub use self::compare::{ComparedRuns, ComparisonHeadline};
pub use self::gallery::{GalleryJudgement, render_gallery};
pub(crate) use self::hunt::{Links, hunt_page};
pub use self::hunt::{render_hunt, render_hunt_in};
pub(crate) use self::index::index_page;
pub(crate) use self::notes::Note;
use self::record_files::RecordFiles;
use crate::detail::Detail;
use crate::view::{self, Finding, JudgedRun, Tone, Traffic, VerdictView};

/// The interactive part of a page: one script, concatenated from parts.
const SCRIPT: &str = concat!(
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
        page(self, detail, RecordFiles::Beside, &html! {})
    }
}

/// Renders the report as a page of a site, with a link to the `index`, a relative URL.
pub(crate) fn render_in_site(run: &JudgedRun<'_>, detail: &Detail, index: &str) -> String {
    let navigation = html! { nav { a href=(index) { "All runs" } } };
    page(run, detail, RecordFiles::Unpublished, &navigation)
}

/// Renders the verdict on a history that belongs to no run, with the proofs of its transactions. `name` is the heading.
pub fn render_check(name: &str, verdict: &Verdict, anomalies: Vec<Anomaly>) -> String {
    let run = Run { verdict: Some(verdict.clone()), ..Run::default() };
    let judged = JudgedRun::new(&run, anomalies);
    let mut verdict_view = judged.page_verdict_view();
    // The reason of a mere check is the whole sentence of its proof.
    if let Some(leading) = verdict_view.leading.as_ref().filter(|leading| !leading.proofs.is_empty()) {
        verdict_view.headline.reason.clone_from(&leading.headline);
    }
    let files = RecordFiles::Unpublished;
    let content = html! {
        header { p.kind { "History" } h1 { (name) } }
        (verdict::section(&verdict_view, &[]))
        (proofs(&judged, verdict_view.leading.as_ref(), &Detail::default(), files, &Timeline::default()).joined())
        @if !verdict.checks.is_empty() { (tables::checks(verdict)) }
    };
    shell::page(&format!("{}: {name}", verdict_view.headline.word), &content, "")
}

fn page(judged: &JudgedRun<'_>, detail: &Detail, files: RecordFiles, navigation: &Html) -> String {
    let (run, verdict_view) = (judged.run, judged.page_verdict_view());
    let title = format!("{}: {}", verdict_view.headline.word, run.name());
    let content = html! { (navigation) (body(judged, detail, files, &verdict_view)) };
    shell::page(&title, &content, SCRIPT)
}

fn body(judged: &JudgedRun<'_>, detail: &Detail, files: RecordFiles, verdict_view: &VerdictView<'_>) -> Html {
    let run = judged.run;
    let traffic = Traffic::of(run);
    let no_timeline = Timeline::default();
    let timeline = run.timeline.as_ref().unwrap_or(&no_timeline);
    let verdict = run.verdict.as_ref().filter(|verdict| !verdict.checks.is_empty());
    let checks = verdict.map(tables::checks).unwrap_or_default();
    let course = verdict_view.course.as_ref();
    let has_failed = run.verdict.as_ref().is_some_and(|verdict| verdict.outcome >= Outcome::Liveness);
    let notes = [view::notes(run), detail.notes.clone()].concat();
    let proofs = proofs(judged, verdict_view.leading.as_ref(), detail, files, timeline);
    let numbers = key_numbers(judged, traffic.as_ref());
    // Without a finding, the numbers are the result.
    let numbers_lead = !has_failed && verdict_view.leading.is_none();
    let command =
        run.manifest.as_ref().filter(|_| has_failed).map_or(&[][..], |manifest| &manifest.command[..]);
    html! {
        (title(run))
        (verdict::section(verdict_view, command))
        @if let Some(limit) = limit_of_pass(run) { p.muted { (limit) } }
        (proofs.leading)
        div.evidence {
            @if let Some(course) = course { (verdict::events(course)) }
            // A site publishes no logs.
            @if !judged.logs.is_empty() && matches!(files, RecordFiles::Beside) { (logs::section(&judged.logs, course)) }
            (proofs.others)
            (last_messages(run).unwrap_or_default())
        }
        @if !has_failed { (caveats(&notes)) }
        @if let Some(stages) = &judged.stages { (phases::stages(stages)) }
        @if numbers_lead { (numbers) }
        (timeline::section(judged, detail, files, traffic.as_ref(), timeline))
        (explanation::section(run, traffic.as_ref(), course).unwrap_or_default())
        @if has_failed { (notes::section("Notes on this run", &notes::unnamed(&notes))) }
        @if !numbers_lead { (numbers) }
        @if !timeline.faults.is_empty() { (tables::costs(&timeline.faults, &judged.costs, files)) (tables::faults(&timeline.faults, files)) }
        (episodes::section(&judged.episodes, &timeline.faults, files).unwrap_or_default())
        (checks)
        @if let Some(traffic) = traffic.as_ref().filter(|t| !t.operations.is_empty()) {
            @if let Some(slices) = &detail.latencies { (curve::section(slices).unwrap_or_default()) }
            @if let Some(slices) = &detail.latencies { (phases::section(&timeline.phases, slices).unwrap_or_default()) }
            (latency_table::section(traffic))
            @if let Some(generator_cost) = view::generator_cost(run) { p.muted.after { (generator_cost) } }
            @if let Some(errors) = tables::errors(traffic, files) { (errors) }
        }
        @if let Some(resources) = &run.resources { (machine::section(resources)) }
        @if let Some(manifest) = &run.manifest { (tables::environment(manifest)) }
    }
}

/// The kinds of faults to which a pass is limited.
fn limit_of_pass(run: &Run) -> Option<String> {
    run.verdict.as_ref().filter(|verdict| verdict.outcome == Outcome::Pass)?;
    let faults = &run.timeline.as_ref()?.faults;
    let kinds = Vec::from_iter(BTreeSet::from_iter(faults.iter().map(|fault| fault.kind.as_str())));
    Some(if kinds.is_empty() {
        "Not tried: any fault.".to_owned()
    } else {
        format!("Not tried: any kind of fault but {}.", kinds.join(", "))
    })
}

fn title(run: &Run) -> Html {
    let label = run.manifest.as_ref().and_then(Label::of);
    html! {
        header {
            p.kind {
                @match run.manifest.as_ref().map(|m| m.kind) {
                    Some(RunKind::Chaos) => "Chaos run",
                    Some(RunKind::Load) => "Load run",
                    None => "Run",
                }
                @if let Some(manifest) = &run.manifest {
                    " · " (manifest.started_at) " · " (view::duration(run)) " · seed " (manifest.seed)
                }
            }
            h1 { (run.name()) @if let Some(label) = &label { " " span.store { "on " (label.store) } } }
            @if let Some(label) = label.filter(|label| !label.settings.is_empty()) { p.muted { "with " (label.settings.join(", ")) } }
            @if let Some(about) = run.manifest.as_ref().map(|m| &m.about).filter(|a| !a.is_empty()) { p.about { (about) } }
        }
    }
}

fn tone_class(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "good",
        Tone::Allowed => "allowed",
        Tone::Warning => "warning",
        Tone::Bad => "bad",
        Tone::Neutral => "neutral",
    }
}

fn banner_of(class: &str, icon: &str, word: &str, reason: &str) -> Html {
    html! {
        section.banner.(class) aria-label="Verdict" {
            span.icon aria-hidden="true" { (icon) }
            div { h2.word { (word) } p.reason { (reason) } }
        }
    }
}

/// Warnings about the data below.
fn caveats(notes: &[String]) -> Html {
    notes::section(notes::CAVEATS, &notes::unnamed(notes))
}

/// The key numbers, at most eight.
fn key_numbers(judged: &JudgedRun<'_>, traffic: Option<&Traffic<'_>>) -> Html {
    let mut numbers: Vec<view::KeyNumber> = view::key_numbers(judged, traffic);
    numbers.truncate(8);
    html! {
        @if !numbers.is_empty() {
            section.numbers aria-label="Key numbers" {
                dl {
                    @for number in &numbers {
                        div { dt { (number.name) } dd { strong { (number.value) } " " span { (number.detail) } } }
                    }
                }
            }
        }
    }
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

impl Proofs {
    fn joined(&self) -> Html {
        html! { (self.leading) (self.others) }
    }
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
    // The table of checks links every witness to this id.
    let anchor = is_empty(&witnesses).then_some("witness");
    let transactions = transactions::section(&judged.anomalies, &timeline.faults, files, anchor);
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
            same.map_or_else(|| (finding.headline.clone(), proof, None), |same| witnesses.remove(same));
        witnesses.insert(0, first);
    }
    if witnesses.is_empty() {
        return html! {};
    }
    let content = html! {
        @for (n, (title, witness, context)) in witnesses.iter().enumerate().take(WITNESSES_MAX) {
            h3 { @if n > 0 { "Another proof: " } (title) ", key " code { (witness.key) } }
            (witness::witness(witness, *context, n, &timeline.faults, files))
        }
        (files.omitted(witnesses.len().saturating_sub(WITNESSES_MAX), "more proof", " in verdict.json"))
    };
    let hint = format!("{}, drawn over time", format::count(witnesses.len(), "proof"));
    fold::section("witness", "Proof in detail", &hint, &content)
}
