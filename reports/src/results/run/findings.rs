//! The findings of a run as facts: their proof, their cause, and what the store guarantees.

use std::path::Path;

use record::transaction::Proof;
use record::{CheckName, Outcome, Run, RunFolder, Witness, format};

use crate::document::{self, Cell, Column, Depth, Document, Fact, Headline, Place, Row, Table};
use crate::row;
use crate::view::transactions::{self, TRANSACTIONS_MAX};
use crate::view::{self, Course, Finding, JudgedRun};

/// Maximum number of events around a proof; the page has more.
const EVENTS_MAX: usize = 12;

pub(super) fn add(judged: &JudgedRun<'_>, is_proof_drawn: bool, document: &mut Document) {
    let (leading, others) = judged.leading_finding();
    document.next.extend(judged.explain_command(leading.as_ref()).map(|command| Fact::code("help", command)));
    if let Some(leading) = &leading {
        document.next.extend(replay(judged, leading));
        // The proof has the sentence of its witness.
        let sentence = leading.witness.map(|witness| witness.sentence.as_str());
        document.statements.retain(|statement| sentence.is_none_or(|sentence| !statement.contains(sentence)));
        let is_told = |text: &str| {
            document.statements.iter().chain([&document.headline.reason]).any(|told| told.contains(text))
        };
        document.evidence = facts(judged, leading, is_proof_drawn, is_told);
        document.evidence.extend(Course::of(judged, leading).as_ref().map(events));
    }
    document.findings.extend(others.iter().map(|other| {
        document::Finding {
            headline: Headline::new(
                view::tone(other.status),
                format::check_status(other.status),
                &other.sentence,
            ),
            facts: facts(judged, other, false, |text| other.sentence.contains(text))
                .into_iter()
                .chain(
                    other.found.and_then(|found| found.replay.as_ref()).and_then(|_| replay(judged, other)),
                )
                .collect(),
            is_folded: true,
        }
    }));
}

/// What the run in a folder knows of the finding in its verdict, besides these sentences. Empty if that run is unreadable.
pub(crate) fn evidence_in(path: &Path, place: Place<'_>, told: &str) -> Vec<Fact> {
    let read = || {
        let folder = RunFolder::open(path).ok()?;
        let run = Run { verdict: folder.read_verdict().ok()?, ..Run::default() };
        let judged =
            JudgedRun::new(&run, folder.read_anomalies().unwrap_or_default()).in_folder(place.name(path));
        let (leading, others) = judged.leading_finding();
        let mut facts = Vec::from_iter(leading.iter().filter_map(|one| replay(&judged, one)));
        facts.extend(
            leading.iter().flat_map(|one| self::facts(&judged, one, false, |text| told.contains(text))),
        );
        for other in &others {
            facts.push(Fact::new("also", &other.sentence));
            facts.extend(other.cause.as_ref().map(|cause| Fact::new("cause", cause)));
            facts.extend(replay(&judged, other));
        }
        Some(facts)
    };
    read().unwrap_or_default()
}

/// `is_told` says whether the reader has seen a text already.
fn facts(
    judged: &JudgedRun<'_>,
    finding: &Finding<'_>,
    is_proof_drawn: bool,
    is_told: impl Fn(&str) -> bool,
) -> Vec<Fact> {
    let mut facts = Vec::from_iter(finding.lost.map(|(lost, all)| {
        let (label, rest) = if finding.check == CheckName::LostAppends.as_str() {
            ("appends", "kept")
        } else {
            ("writes", "kept or overwritten")
        };
        Fact::new(label, Cell::default().drawn(crate::html::lost_writes(lost, all, rest))).at(Depth::Page)
    }));
    match (finding.proofs, finding.witness) {
        ([first, others @ ..], _) => {
            let drawn = Fact::new("proof", Cell::from("drawn below").link(Some("#transactions".to_owned())));
            facts.extend(if is_proof_drawn { vec![drawn] } else { of_transactions(first) });
            facts.extend(transactions::models(first).map(|models| Fact::new("models", models)));
            let titles = Vec::from_iter(others.iter().map(Proof::title));
            facts.extend((!titles.is_empty()).then(|| Fact::new("also", titles.join(", "))));
        }
        ([], Some(witness)) => facts.push(of_operations(witness, finding, judged.has_clock)),
        ([], None) => {
            facts.extend(finding.detail.filter(|text| !is_told(text)).map(|text| Fact::new("evidence", text)))
        }
    }
    let found = finding.found;
    let texts = [
        ("cause", finding.cause.clone()),
        ("time", found.and_then(|found| found.time).map(format::timestamp)),
        ("nodes", found.map(|found| found.nodes.join(", ")).filter(|nodes| !nodes.is_empty())),
        (
            "checks",
            finding
                .consequences
                .first()
                .map(|_| format!("{}, {}", finding.check, finding.consequences.join(", "))),
        ),
        ("demand", finding.demand.clone()),
    ];
    facts.extend(texts.into_iter().filter_map(|(label, text)| Some(Fact::new(label, text?))));
    if let Some((label, guarantee)) = finding.guarantee {
        let link = Some(guarantee.source.clone()).filter(|source| format::is_link(source));
        facts.extend(Fact::lines(
            label,
            [Cell::from(&guarantee.words), Cell::from(&guarantee.source).link(link)],
        ));
    }
    facts
}

/// The command that repeats a finding from its own directory, or a failed run from the pack that lacks the files of its `rerun`.
fn replay(judged: &JudgedRun<'_>, finding: &Finding<'_>) -> Option<Fact> {
    let is_packed_failure = judged.archive.is_some()
        && view::outcome_of(finding.status) >= Outcome::Liveness
        && judged.run.manifest.as_ref().is_some_and(|manifest| !manifest.is_external());
    let path = match finding.found.and_then(|found| found.replay.as_ref()) {
        Some(within) => judged.folder.join(within),
        None => is_packed_failure.then(|| judged.folder.clone())?,
    };
    let command = |words: [&str; 2], path: &Path| {
        format::command(&[words[0], words[1], &path.to_string_lossy()].map(str::to_owned))
    };
    let unpack = judged.archive.as_ref().map(|archive| command(["tar", "-xzf"], archive) + " && ");
    Some(Fact::code("replay", unpack.unwrap_or_default() + &command(["chaos", "replay"], &path)))
}

fn of_operations(witness: &Witness, finding: &Finding<'_>, has_clock: bool) -> Fact {
    let columns = [Column::number("invoked"), Column::number("completed"), Column::text("node")];
    let columns = columns.into_iter().chain([
        Column::number("process"),
        Column::text("operation"),
        Column::number("index"),
    ]);
    let telling = finding.telling_operation();
    let rows = view::proof_rows(witness, has_clock).into_iter().map(|(operation, cells)| Row {
        class: if Some(operation) == telling { "telling".to_owned() } else { String::new() },
        ..Row::from_iter(cells)
    });
    let key = if witness.key.is_empty() { String::new() } else { format!("key {}: ", witness.key) };
    Fact::new("proof", key + &witness.sentence).with_table(Table::new(columns, rows).styled("data proof"))
}

/// A line for each edge, and the conclusion with the transactions.
fn of_transactions(proof: &Proof) -> Vec<Fact> {
    let edges = proof.edges.iter().take(TRANSACTIONS_MAX);
    let clauses = edges.map(|edge| format!("{} ({});", edge.clause, edge.kind.as_str()));
    let omitted = proof.edges.len().saturating_sub(TRANSACTIONS_MAX);
    let omission = (omitted > 0).then(|| format!("and so on for {};", format::count(omitted, "more edge")));
    let mut facts = Fact::lines("proof", clauses.chain(omission).chain([proof.conclusion.clone()]));
    let last = facts.pop().map(|last| last.with_table(transactions::table(proof)));
    facts.extend(last);
    facts
}

/// The faults and leaders that led up to a violation. A page has them all, folded.
fn events(course: &Course) -> Fact {
    let table = |course: &Course, titles: [&str; 3]| {
        let rows = course.steps.iter().map(|step| Row {
            class: format!("step-{}", step.kind.name()),
            ..row![format::timestamp(step.time), step.kind.name(), &step.text]
        });
        let rows = rows.chain(course.omission().map(|omission| row!["", "", omission]));
        let columns = [Column::number(titles[0]), Column::text(titles[1]), Column::text(titles[2])];
        Table::new(columns, rows).styled("data events")
    };
    let all = crate::html::folded_events(&table(course, ["seen at", "kind", "event"]));
    Fact::new("events", Cell::default().drawn(all))
        .with_table(table(&course.clone().limited_to(EVENTS_MAX), [""; 3]))
}
