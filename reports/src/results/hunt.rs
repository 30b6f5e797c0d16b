//! The document of a hunt.

use std::collections::BTreeSet;
use std::path::Path;

use record::{
    CellRow, CheckName, Ending, Hunt, HuntRun, MergedShard, Outcome, REPORT_FILE, Reproduction, ShardState,
    format,
};

use super::run::evidence_in;
use crate::document::{
    Case, Cases, Cell, Column, Depth, Document, Fact, Finding, Headline, Place, Row, Section, Table, Tone,
};
use crate::row;
use crate::view::hunt::{self as view, Alike};

/// Of the faults that never hit a node in some role, a fact names so many; the page has all.
const NEVER_HIT_MAX: usize = 3;

/// The files of a hunt, as seen from the place of its document.
#[derive(Clone, Copy)]
struct Files<'a> {
    /// The words of the hunt's command before `hunt`: the program, and its environment.
    program: &'a [String],
    directory: &'a Path,
    place: Place<'a>,
}

impl Files<'_> {
    fn name(self, path: &str) -> String {
        self.place.name(&self.directory.join(path))
    }

    fn page_of(self, run: &str) -> Cell {
        let page = self.directory.join(run).join(REPORT_FILE);
        Cell::code(self.place.name(&page)).link(self.place.link(&page))
    }

    fn command(self, verb: &str, run: &str) -> Fact {
        Fact::code(verb, format::command(&[self.program, &[verb.to_owned(), self.name(run)]].concat()))
    }
}

/// The verdict of the hunt in a directory, its finds, and what it has not reached.
pub fn hunt_document(hunt: &Hunt, directory: &Path, place: Place<'_>) -> Document {
    let program = hunt.command.split(|word| word == "hunt").next().unwrap_or_default();
    let files = Files { program, directory, place };
    let mut document = Document::of_ending("hunt", &view::ending(hunt));
    document.headline = view::headline(hunt);
    document.store = Some(hunt.label().to_string());
    document.about = "Generated episodes of faults under load, on a new cluster for each run.".to_owned();
    let time = format!("{} of {}", format::duration(hunt.duration), format::duration(hunt.planned));
    let seeds = view::counted_shards(hunt).map_or(format!("seed {}", hunt.seed), |shards| shards + " shards");
    document.kind = vec![time, seeds, hunt.started_at.clone()];
    document.kind.extend(hunt.shard.map(|shard| format!("shard {shard}")));
    document.kind.extend(
        (hunt.counts.resumed > 0).then(|| format!("resumed {}", format::plural(hunt.counts.resumed, "time"))),
    );
    let findings = view::findings(hunt);
    document.findings.extend(findings.iter().map(|alike| finding(alike, files)));
    document.next.extend(view::explain(hunt).map(|command| Fact::code("help", command)));
    let resume = view::resume_command(hunt, Path::new(&place.name(directory)));
    document.next.extend(resume.map(|command| Fact::code("resume", command)));
    if hunt.finds.is_empty() && document.next.is_empty() {
        document.next.push(Fact::code("rerun", format::command(&hunt.command)).at(Depth::Full));
    }
    document
        .next
        .extend(matches!(place, Place::Nowhere).then(|| Fact::code("page", files.name(record::HUNT_PAGE))));
    document.add(Section::new("numbers", "").numbers(numbers(hunt)).facts(pace(hunt).chain(gaps(hunt))));
    document.add(shards(hunt));
    // What a hunt has not reached limits a pass, and takes nothing from a find.
    let coverage = [situations(hunt), cells(hunt), crash_points(hunt)];
    document.sections.extend(coverage.map(|one| if hunt.finds.is_empty() { one } else { one.folded("") }));
    document.add(runs(hunt, files));
    let options =
        format!("engine `{}`, evidence `{}`, `episodes: {}`", hunt.engine, hunt.evidence, hunt.generator);
    let command = [Fact::code("command", format::command(&hunt.command)), Fact::new("options", options)];
    let title = if hunt.is_merged() { "The first shard" } else { "Set-up" };
    document.add(Section::new("command", title).at(Depth::Page).facts(command));
    document.tests.push(tests(hunt, &findings, &document));
    document
}

fn finding(Alike { find, others }: &Alike<'_>, files: Files<'_>) -> Finding {
    let ending = Ending::of_outcome(find.standing(), true, &find.reason);
    let mut facts = Fact::lines("", find.reason.lines().skip(1));
    facts.extend(evidence_in(&files.directory.join(&find.folder), files.place, &find.reason));
    facts.push(Fact::new("seen", format!("{}; {}", view::title(find), view::frequency(find))));
    facts.push(Fact::new("run", files.page_of(&find.folder)));
    let others = others.iter().map(|other| {
        let episode = other.pattern.as_ref().map(|pattern| format!("(in the episode {pattern})"));
        files.page_of(&other.folder).aside(episode.unwrap_or_default())
    });
    facts.extend(Fact::lines("also in", others));
    let on_other_clock = find.on_real_clock().or(find.beside_others()).map(|run| files.page_of(run));
    facts.extend(Fact::lines("clock", view::clock(find).map(Cell::from).into_iter().chain(on_other_clock)));
    facts.extend(view::reproduction(find).map(|text| Fact::new("scenario", text)));
    if let Reproduction::Shrunk(shrunk) = &find.reproduction {
        let scenario = Cell::code(files.name(&shrunk.scenario))
            .link(files.place.link(&files.directory.join(&shrunk.scenario)));
        facts.extend(Fact::lines("steps", &shrunk.steps).into_iter().map(|fact| fact.at(Depth::Full)));
        let both = [scenario].into_iter().chain(shrunk.example.as_ref().map(|run| files.page_of(run)));
        facts.extend(Fact::lines("files", both).into_iter().map(|fact| fact.at(Depth::Page)));
        facts.insert(0, Fact::code("repeat", format::command(&shrunk.command)));
    } else if find.outcome != Outcome::Pass && find.check != CheckName::CrashStates {
        facts.splice(0..0, ["replay", "shrink"].map(|verb| files.command(verb, &find.folder)));
    }
    facts.extend(view::explain_find(find).map(|command| Fact::code("help", command)));
    Finding { headline: Headline::from(&ending), facts, is_folded: false }
}

fn numbers(hunt: &Hunt) -> Vec<Fact> {
    let counts = &hunt.counts;
    let operations = format!("with {}", format::plural(counts.acknowledged, "acknowledged operation"));
    let mut numbers = vec![
        Fact::new(
            "runs",
            Cell::from(format::grouped(counts.runs())).aside(format!("({})", view::outcomes(hunt))),
        ),
        Fact::new("episodes", Cell::from(format::grouped(counts.episodes)).aside(operations)),
    ];
    numbers.retain(|_| counts.runs() > 0);
    let times =
        view::failover_times(hunt).map(|times| Cell::from(times).aside("(T, the unit of time in episodes)"));
    numbers.extend(times.map(|times| Fact::new("failover time", times)));
    numbers.push(Fact::new("situations", Cell::from(view::situations(hunt)).aside("reached")));
    numbers
}

fn pace(hunt: &Hunt) -> impl Iterator<Item = Fact> {
    let facts = [
        ("shard", hunt.shard.map(|shard| format!("{shard}; `reports merge` takes the directories of all"))),
        ("shards", view::counted_shards(hunt).map(|shards| shards + " counted")),
        ("faults", view::faults(hunt)),
        ("chores", view::chores(hunt)),
        ("assertions", view::assertions(hunt)),
        ("time spent", view::time_spent(hunt)),
    ];
    facts.into_iter().filter_map(|(label, text)| Some(Fact::new(label, text?)))
}

/// What the hunt has not reached.
fn gaps(hunt: &Hunt) -> Vec<Fact> {
    let (counts, rows) = (&hunt.counts, hunt.counts.cells.rows());
    // If no situation was reached, a list of the missed ones is uninformative.
    let missed = counts.missed().filter(|_| counts.reached().next().is_some());
    let mut facts = Fact::lines("never reached", missed.map(|one| &one.about));
    facts.extend(Fact::lines(
        "not possible",
        counts.unreachable().map(|(one, why)| format!("{} ({why})", one.about)),
    ));
    facts.extend(rows.first().map(|_| Fact::new("cells", format!("{} reached", view::cells(&rows)))));
    let never = view::never_hit(&rows);
    let (named, others) = never.split_at(never.len().min(NEVER_HIT_MAX));
    let others = others.first().map(|_| format!(", and {} more", others.len())).unwrap_or_default();
    facts.extend(named.first().map(|_| Fact::new("never done", named.join(", ") + &others)));
    facts.extend(Fact::lines("never drawn", counts.exclusions.keys()));
    if !counts.crash_points.is_empty() {
        let cut = counts.crash_points.iter().filter(|point| point.before + point.after > 0).count();
        let all = format::count(counts.crash_points.len(), "kind");
        facts.push(Fact::new(
            "crash points",
            format!("the power was cut at {cut} of {all} of operations on files"),
        ));
    }
    let states = Some(counts.crash_states).filter(|states| *states > 0).map(format::grouped);
    facts.extend(states.map(|states| Fact::new("crash states", format!("nodes were started on {states}"))));
    facts
}

fn shards(hunt: &Hunt) -> Section {
    let rows = hunt.shards.iter().map(|one| {
        let tone = match one.state {
            ShardState::Finished => Tone::Good,
            _ if one.outcome >= Outcome::Liveness => Tone::Bad,
            _ => Tone::Warning,
        };
        row![
            Cell::measured(one.shard, |shard| shard.to_string()),
            Cell::badge(tone, view::shard_state(one.state)).aside(one.reason.clone().unwrap_or_default()),
            Cell::measured(one.source.clone(), |source| source),
            Cell::measured(one.seed, |_| format::grouped(one.runs)),
            Cell::measured(one.seed, |_| format::duration(one.duration)),
            Cell::measured(one.seed, |seed| seed.to_string()),
        ]
    });
    let columns = ["shard", "state", "read from"].map(Column::text).into_iter();
    let table = Table::new(columns.chain(["runs", "time", "first seed"].map(Column::number)), rows);
    let rule = "Each shard has seeds of its own. The hunt passes only if every shard has finished, once, with the same options.";
    Section::new("shards", "Shards").at(Depth::Page).table(table).remarks([rule])
}

fn situations(hunt: &Hunt) -> Section {
    let counts = &hunt.counts;
    let missed =
        counts.missed().map(|one| row![&one.about, Cell::badge(Tone::Warning, "never reached"), "0", "0"]);
    let reached = counts.reached().map(|one| {
        row![
            &one.about,
            Cell::badge(Tone::Good, "reached"),
            format::grouped(one.count),
            format::grouped(one.runs)
        ]
    });
    let impossible = counts.unreachable().map(|(one, why)| {
        row![
            Cell::from(&one.about).aside(format!("({why})")),
            Cell::badge(Tone::Neutral, "not possible"),
            "–",
            "–"
        ]
    });
    let columns = [
        Column::text("situation"),
        Column::text("result"),
        Column::number("times"),
        Column::number("in runs"),
    ];
    let why = "A bug can only show in a situation that the hunt has reached. Runs without a verdict about the store do not count.";
    let table = Table::new(columns, missed.chain(reached).chain(impossible));
    Section::new("situations", "Situations").at(Depth::Page).remarks([why]).table(table)
}

/// A row for each fault and role, and a column for each size; and what the generator never draws.
fn cells(hunt: &Hunt) -> Section {
    let all = hunt.counts.cells.rows();
    let sizes = BTreeSet::from_iter(all.iter().map(|row| row.nodes));
    let entry = |row: &CellRow<'_>| {
        let empty = Vec::from_iter(row.empty.iter().map(|other| other.unwrap_or("no other fault")));
        match (row.reached, empty.len()) {
            (0, _) => Cell::badge(Tone::Warning, "never"),
            (reached, 0) => format!("all {reached}").into(),
            (reached, count) => {
                Cell::folded(format!("{reached} of {}", reached + count), &[empty.join(", ")])
            }
        }
    };
    let rows = all.chunk_by(|one, other| (one.fault, one.role) == (other.fault, other.role)).map(|same| {
        let of_size =
            |nodes: &u32| same.iter().find(|row| row.nodes == *nodes).map_or_else(|| "–".into(), entry);
        Row::from_iter([Cell::from(same[0].to_string())].into_iter().chain(sizes.iter().map(of_size)))
    });
    let titles =
        ["fault".to_owned()].into_iter().chain(sizes.iter().map(|nodes| format::count(nodes, "node")));
    let legend = "A cell is a fault, the role of its target, the size of the cluster, and another fault that was in force. Open an entry \
                  for the faults that were never in force with it; some of these combinations cannot arise.";
    let never = hunt.counts.exclusions.iter().map(|(what, why)| row![what, why]);
    let section = Section::new("gaps", "Gaps").at(Depth::Page).remarks(all.first().map(|_| legend));
    section
        .table(Table::new(titles.map(Column::text), rows))
        .table(Table::new(["never drawn", "because"].map(Column::text), never))
}

fn crash_points(hunt: &Hunt) -> Section {
    let rows = hunt.counts.crash_points.iter().map(|one| {
        row![&one.operation, Cell::code(&one.files), format::grouped(one.before), format::grouped(one.after)]
    });
    let columns = [
        Column::text("operation"),
        Column::text("files"),
        Column::number("cuts before"),
        Column::number("cuts after"),
    ];
    let about = "The operations that the store has made on its files. The power is cut at each that is new, as far as the time allows.";
    Section::new("crash-points", "Crash points")
        .at(Depth::Page)
        .remarks([about])
        .table(Table::new(columns, rows))
}

fn runs(hunt: &Hunt, files: Files<'_>) -> Section {
    let row = |run: &HuntRun| {
        let Headline { tone, word, reason } =
            (&Ending::of_outcome(run.outcome, run.allowed_anomaly, &run.reason)).into();
        let link = run.folder.as_ref().and_then(|folder| files.page_of(folder).link);
        let verdict = Cell::badge(tone, &word.to_lowercase()).link(link);
        let settings = Vec::from_iter(run.with.iter().map(|(name, value)| format!("{name}: {value}")));
        row![
            format!("{}{}", run.shard.map(|shard| format!("{shard}-")).unwrap_or_default(), run.number),
            verdict.aside(if tone == Tone::Good { String::new() } else { reason }),
            Cell::from(format::count(run.nodes, "node")).aside(settings.join(", ")),
            Cell::measured(run.failover_time, format::duration),
            format::grouped(run.episodes),
            format::grouped(run.acknowledged),
            run.seed.to_string(),
        ]
    };
    let columns = [
        Column::number(if hunt.is_merged() { "shard-run" } else { "#" }),
        Column::text("verdict"),
        Column::text("cluster"),
    ];
    let columns = columns.into_iter().chain(["T", "episodes", "operations", "seed"].map(Column::number));
    let unlisted = Some(hunt.counts.runs().saturating_sub(hunt.runs.len() as u64)).filter(|count| *count > 0);
    let section = Section::new("runs", "Runs").folded(format::count(hunt.runs.len(), "run")).at(Depth::Page);
    let section = section.table(Table::new(columns, hunt.runs.iter().map(row)));
    let section = section
        .remarks(["Only one run of each find, and the first few that decided nothing, keep their files."]);
    section
        .remarks(unlisted.map(|count| format!("The list leaves out {}.", format::plural(count, "later run"))))
}

/// Each finding, each possible situation and each merged shard is a test. So is the verdict, unless a find already fails with its reason.
fn tests(hunt: &Hunt, findings: &[Alike<'_>], document: &Document) -> Cases {
    let has_violation = hunt.finds.iter().any(|find| find.standing() >= Outcome::Liveness);
    let error = hunt.error.as_ref().map(|error| Ending::of_outcome(Outcome::Error, false, error));
    let verdict = (!has_violation || error.is_some()).then(|| Case {
        facts: document.next.clone(),
        output: vec![Fact::new("runs", view::outcomes(hunt))],
        time: Some(hunt.duration),
        ..Case::new("hunt", "verdict", error.unwrap_or_else(|| view::ending(hunt)))
    });
    let finds = findings.iter().zip(&document.findings).map(|(Alike { find, .. }, finding)| {
        let ending = Ending::of_outcome(find.standing(), true, &finding.headline.reason);
        Case { facts: finding.facts.clone(), ..Case::new("hunt.finds", view::title(find), ending) }
    });
    let situations = hunt.counts.missed().chain(hunt.counts.reached()).map(|one| {
        let outcome = if one.count == 0 { Outcome::Inconclusive } else { Outcome::Pass };
        Case::new(
            "hunt.situations",
            &one.name,
            Ending::of_outcome(outcome, false, &format!("never reached: {}", one.about)),
        )
    });
    Cases {
        // Without the version, so that collectors can follow it.
        name: view::name(hunt, hunt.store_name()),
        time: hunt.duration,
        properties: vec![
            ("store", hunt.label().to_string()),
            ("started_at", hunt.started_at.clone()),
            ("runs", hunt.counts.runs().to_string()),
            ("command", format::command(&hunt.command)),
        ],
        cases: verdict
            .into_iter()
            .chain(finds)
            .chain(hunt.shards.iter().map(shard_test))
            .chain(situations)
            .collect(),
    }
}

/// A shard with a problem is an error, and not skipped: a CI server would show the hunt as green.
fn shard_test(one: &MergedShard) -> Case {
    let outcome =
        if one.state == ShardState::Finished { Outcome::Pass } else { one.outcome.max(Outcome::Error) };
    let name = match (one.shard, one.state) {
        (None, _) | (_, ShardState::Duplicate | ShardState::Mismatched) => {
            one.source.clone().unwrap_or_default()
        }
        (Some(shard), _) => format!("shard {shard}"),
    };
    let ending = Ending::of_outcome(outcome, false, &view::shard_problem(one));
    Case { time: Some(one.duration), ..Case::new("hunt.shards", name, ending) }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use record::{Find, HuntEnd, NotShrunk};

    use super::*;
    use crate::ColorMode;

    fn text(hunt: &Hunt) -> String {
        hunt_document(hunt, Path::new("out"), Place::Nowhere).text(Depth::Brief, ColorMode::Never)
    }

    #[test]
    fn a_text_has_the_finds_and_tells_missed_situations_from_impossible_ones() {
        let text = text(&view::example());
        let mut lines = text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" "));
        for expected in [
            "VIOLATION 1 find in 3 runs",
            "store: etcd 3.4.23",
            "1 run was inconclusive",
            "violation: 1 of 9 <reads> returned\u{fffd} a stale value",
            "repeat: chaos run 'a hunt/finds/1/scenario.yaml'",
            "seen: linearizable, in the episode frozen; in 2 runs, first after 41.0 s",
            "run: out/runs/2/report.html",
            "scenario: 1 episode with 2 steps; it failed in 4 of 5 runs",
            "help: chaos explain linearizable",
            "allowed anomaly: 1 of 8 acknowledged writes lost",
            "help: chaos explain allowed-anomaly",
            "runs: 3 (1 pass, 2 violation)",
            "situations: 1 of 2 reached",
            "never reached: the missed one",
            "not possible: the impossible one (etcd cannot skew clocks)",
            "cells: 1 of 2 reached",
            "never done: kill of a follower",
            "never drawn: damaged <files>",
            "page: out/hunt.html",
        ] {
            assert!(lines.any(|line| line == expected), "{expected}\n{text}");
        }
    }

    #[test]
    fn a_find_that_was_not_shrunk_says_why_and_what_would_help() {
        let mut hunt = view::example();
        hunt.finds[0].reproduction = Reproduction::NotTried { why: NotShrunk::RunTooLong };
        assert!(text(&hunt).contains("held no whole run") && !text(&hunt).contains("recovers_within"));
        assert!(text(&hunt).contains("chaos shrink out/runs/2\n"));
        hunt.finds[0].avoidable_wait = Some(60_000_000_000);
        assert!(text(&hunt).contains("waited 60.0 s for a recovery; `recovers_within`"));
    }

    #[test]
    fn finds_of_one_cause_are_one_finding_with_the_shortest_scenario() {
        let mut hunt = view::example();
        let shrunk = Find { reason: "1 of 9 reads returned a stale value".into(), ..hunt.finds[0].clone() };
        let other = |number: u64, check: &str, cause: &str, reason: &str| Find {
            check: check.into(),
            pattern: Some(format!("e{number}")),
            cause: Some(cause.into()),
            reason: reason.into(),
            after: number * 1_000_000_000,
            folder: format!("runs/{number}"),
            reproduction: Reproduction::NotReproduced { runs: 1 },
            ..shrunk.clone()
        };
        hunt.finds = vec![
            other(3, "linearizable", "read although write", "12 of 1,400 reads returned a stale value"),
            other(4, "linearizable", "read although delete", "1 of 1 read returned a stale value"),
            other(
                5,
                "linearizable",
                "read although write",
                "1 lost update in 9 acknowledged compare-and-swaps",
            ),
            other(6, "crash_states", "an undone write to wal", "n1 does not start"),
            other(7, "crash_states", "an undone write to vote", "n1 does not start"),
            shrunk.clone(),
        ];
        crate::judge_hunt(&mut hunt);
        let document = hunt_document(&hunt, Path::new("out"), Place::Nowhere);
        assert_eq!(document.findings.len(), 4);
        assert_eq!(document.junit().unwrap().matches("<failure").count(), 4);
        let text = Vec::from_iter(text(&hunt).split_whitespace()).join(" ");
        for part in [
            "4 findings from 6 finds: ",
            "violation: 1 of 9 reads returned a stale value repeat: chaos run 'a hunt/finds/1/scenario.yaml'",
            "in 6 runs, first after 3.00 s run: out/runs/2/report.html",
            "also in: out/runs/3/report.html (in the episode e3) out/runs/4/report.html (in the episode e4)",
        ] {
            assert!(text.contains(part), "{part}\n{text}");
        }
    }

    #[test]
    fn a_page_links_finds_to_their_runs_and_scenarios() {
        let root = tempfile::tempdir().unwrap();
        let files = ["runs/2/report.html", "finds/1/scenario.yaml", "finds/1/example/report.html"];
        for file in files.map(|file| root.path().join(file)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "").unwrap();
        }
        let file = root.path().join(record::HUNT_PAGE);
        let page = hunt_document(&view::example(), root.path(), Place::File(&file)).page();
        for file in files {
            assert!(page.contains(&format!("href=\"./{file}\"")), "{file}");
        }
        for text in [
            "<title>Violation: hunt",
            "on etcd 3.4.23",
            "1 of 9 &lt;reads&gt;",
            "pause old for 2T",
            "leaves out 2 later runs",
            "damaged &lt;files&gt;",
            "it need not survive them",
        ] {
            assert!(page.contains(text), "{text}");
        }
    }

    #[test]
    fn a_hunt_names_the_settings_of_its_store() {
        let older = Hunt { options: [("--with".into(), "mode=lazy".into())].into(), ..view::example() };
        let newer = Hunt { settings: Some(vec!["mode=lazy".into(), "tick=5".into()]), ..older.clone() };
        for (hunt, label) in
            [(older, "etcd 3.4.23 with mode=lazy"), (newer, "etcd 3.4.23 with mode=lazy, tick=5")]
        {
            let document = hunt_document(&hunt, Path::new("out"), Place::Nowhere);
            assert_eq!(document.store.as_deref(), Some(label));
            assert!(document.junit().unwrap().contains(&format!("name=\"store\" value=\"{label}\"")));
        }
    }

    #[test]
    fn a_hunt_that_was_killed_is_no_pass() {
        let hunt = Hunt { end: HuntEnd::Unfinished, outcome: Outcome::Pass, ..view::example() };
        assert!(text(&hunt).starts_with("UNFINISHED "));
    }
}
