//! The page of a hunt.

use std::path::{Path, PathBuf};

use maud::{Html, html};
use record::{
    Find, Hunt, HuntRun, MergedShard, Outcome, REPORT_FILE, Reproduction, Run, RunFolder, ShardState, format,
};

use super::chart::{
    self,
    Column::{Number, Text},
};
use super::tables::badge;
use super::verdict::{icon, with_code};
use super::{banner_of, fold, shell, tone_class, verdict};
use crate::view::hunt as view;
use crate::view::{Headline, JudgedRun, Tone};

/// More runs than this are folded.
const OPEN_RUNS_MAX: usize = 30;

/// Where the page is, and so how it links to runs and scenarios.
pub(crate) enum Links<'a> {
    /// This relative path leads from the page to the directory of the hunt.
    Folder(PathBuf),
    /// The page is in a site with this index. There, the page of each run has the name `page`, and there are no scenarios.
    Site { index: &'a str, page: &'a str },
    /// The page is written to a stream, which has no place.
    None,
}

impl Links<'_> {
    fn run(&self, folder: &str, text: &str) -> Html {
        match self {
            Links::Folder(way) => link(&way.join(folder).join(REPORT_FILE), text),
            Links::Site { page, .. } => link(&Path::new(folder).join(page), text),
            Links::None => html! { (text) " in " code { (folder) } },
        }
    }

    fn file(&self, path: &str) -> Html {
        match self {
            Links::Folder(way) => link(&way.join(path), path),
            Links::Site { .. } | Links::None => html! { code { (path) } },
        }
    }
}

fn link(path: &Path, text: &str) -> Html {
    html! { a href=(format::relative_url(path)) { (text) } }
}

/// Renders the page, with relative links to the runs and scenarios in the directory of the hunt.
pub fn render_hunt(hunt: &Hunt) -> String {
    hunt_page(hunt, None, &Links::Folder(PathBuf::new()))
}

/// Like [`render_hunt`], with the proofs that the runs in this directory of the hunt have.
pub fn render_hunt_in(hunt: &Hunt, directory: &Path) -> String {
    hunt_page(hunt, Some(directory), &Links::Folder(PathBuf::new()))
}

pub(crate) fn hunt_page(hunt: &Hunt, directory: Option<&Path>, links: &Links<'_>) -> String {
    let (headline, statements) = view::headline(hunt);
    let coverage = html! {
        (situations(hunt))
        @if let Some(gaps) = super::gaps::section(&hunt.counts) { (gaps) }
        @if !hunt.counts.crash_points.is_empty() { (crash_points(hunt)) }
    };
    let body = html! {
        @if let Links::Site { index, .. } = links { nav { a href=(index) { "All runs" } } }
        header {
            p.kind {
                "Hunt · " (hunt.started_at) " · " (format::duration(hunt.duration))
                @if let Some(shards) = view::counted_shards(hunt) { " · " (shards) " shards" } @else { " · seed " (hunt.seed) }
                @if let Some(shard) = hunt.shard { " · shard " (shard) }
                @if hunt.counts.resumed > 0 { " · resumed " (format::plural(hunt.counts.resumed, "time")) }
            }
            h1 { (hunt.store) }
            p.about {
                "Generated episodes of faults under load, on a new cluster for each run, with a size and settings of its own."
            }
        }
        (banner_of(tone_class(headline.tone), icon(headline.tone), headline.word, &headline.reason))
        @let explain = view::explain(hunt);
        @if !statements.is_empty() || explain.is_some() {
            section #finding {
                @for statement in statements { p.statement { (with_code(statement)) } }
                @if let Some(command) = &explain { (verdict::explain(command)) }
            }
        }
        @if !hunt.finds.is_empty() {
            section #finds {
                h2 { "Finds" }
                @for (number, one) in (1..).zip(&hunt.finds) { (find(number, one, directory, links)) }
            }
        }
        (key_numbers(hunt))
        @if hunt.is_merged() { (shards(&hunt.shards)) }
        // What a hunt has not reached limits a pass, and takes nothing from a find.
        @if hunt.finds.is_empty() { (coverage) } @else {
            (fold::section("coverage", "Coverage", "the situations that the hunt has reached, and those that it has not", &coverage))
        }
        @if !hunt.runs.is_empty() { (runs(hunt, links)) }
        section #command {
            h2 { "Command" @if hunt.is_merged() { " of the first shard" } }
            pre.command { (format::command(&hunt.command)) }
            p.muted {
                "Engine " code { (hunt.engine) } ", evidence " code { (hunt.evidence) } ", generator "
                code { "episodes: " (hunt.generator) } ", for " (format::duration(hunt.planned)) "."
            }
        }
    };
    shell::page(&format!("{}: {}", headline.word, view::name(hunt)), &body, "")
}

fn key_numbers(hunt: &Hunt) -> Html {
    let operations = format::plural(hunt.counts.acknowledged, "acknowledged operation");
    let numbers = [
        ("Runs", format::grouped(hunt.counts.runs()), view::outcomes(hunt)),
        ("Episodes", format::grouped(hunt.counts.episodes), operations),
        ("Situations reached", view::situations(hunt), "that are possible here".to_owned()),
        (
            "Failover time T",
            chart::or_dash(view::failover_times(hunt), |times| times),
            "the unit of time in episodes".to_owned(),
        ),
    ];
    html! {
        section.numbers aria-label="Key numbers" {
            dl { @for (name, value, detail) in numbers { div { dt { (name) } dd { strong { (value) } " " span { (detail) } } } } }
        }
        @if let Some(faults) = view::faults(hunt) {
            section #pace {
                h2 { "Pace" }
                p { "Faults: " (faults) "." }
                @if let Some(chores) = view::chores(hunt) { p { "Chores: " (chores) "." } }
                @if let Some(assertions) = view::assertions(hunt) { p { "The store's assertions: " (assertions) "." } }
                @if let Some(spent) = view::time_spent(hunt) { p { "Time spent: " (spent) "." } }
            }
        }
    }
}

fn badge_of(headline: &Headline) -> Html {
    toned(headline.tone, &headline.word.to_lowercase())
}

fn toned(tone: Tone, word: &str) -> Html {
    badge(tone_class(tone), icon(tone), word)
}

/// The proof of a find on single keys, if its run can be read.
fn proof(find: &Find, directory: &Path) -> Option<Html> {
    let folder = RunFolder::open(directory.join(&find.folder)).ok()?;
    let run = Run::read(&folder).ok()?;
    let judged = JudgedRun::new(&run, folder.read_anomalies().unwrap_or_default());
    verdict::proof_on_keys(judged.page_verdict_view().leading.as_ref()?)
}

fn find(number: usize, find: &Find, directory: Option<&Path>, links: &Links<'_>) -> Html {
    html! {
        h3 id=(format!("find-{number}")) { (number) ". " (find.reason) " " (badge_of(&view::of_find(find))) }
        dl.facts {
            @if let Some(proof) = directory.and_then(|directory| proof(find, directory)) { dt { "Proof" } dd { (proof) } }
            dt { "Check" } dd { (view::title(find)) }
            dt { "Seen" } dd { (view::frequency(find)) ": " (links.run(&find.folder, "the run, with its proof")) }
            @if let Some(text) = view::clock(find) {
                dt { "Clock" }
                dd { (with_code(&text)) @if let Some(run) = find.on_real_clock().or(find.beside_others()) { ": " (links.run(run, "that run")) } }
            }
            @if let Some(text) = view::reproduction(find) { dt { "Scenario" } dd { (with_code(&text)) } }
            @if let Reproduction::Shrunk(shrunk) = &find.reproduction {
                dt { "Steps" } dd { @for step in &shrunk.steps { div { (step) } } }
                dt { "Files" }
                dd {
                    (links.file(&shrunk.scenario))
                    @if let Some(example) = &shrunk.example { " · " (links.run(example, "a run of it that failed")) }
                }
                dt { "Repeat" } dd { code { (format::command(&shrunk.command)) } }
            }
            @if let Some(command) = view::explain_find(find) { dt { "Help" } dd { code { (command) } } }
        }
    }
}

fn shards(shards: &[MergedShard]) -> Html {
    let columns = [
        Text("shard"),
        Text("state"),
        Text("read from"),
        Number("runs"),
        Number("time"),
        Number("first seed"),
    ];
    let tone = |one: &MergedShard| match one.state {
        ShardState::Finished => Tone::Good,
        _ if one.outcome >= Outcome::Liveness => Tone::Bad,
        _ => Tone::Warning,
    };
    html! {
        section #shards {
            h2 { "Shards" }
            p { "Each shard has seeds of its own. The hunt passes only if every shard has finished, once, with the same options." }
            (chart::table("data", &columns, &html! {
                @for one in shards {
                    tr {
                        td { (chart::or_dash(one.shard, |shard| shard.to_string())) }
                        td.text {
                            (toned(tone(one), view::shard_state(one.state)))
                            @if let Some(reason) = &one.reason { div.muted { (with_code(reason)) } }
                        }
                        td.text { @if let Some(source) = &one.source { code { (source) } } @else { "–" } }
                        td.number { (chart::or_dash(one.seed, |_| format::grouped(one.runs))) }
                        td.number { (chart::or_dash(one.seed, |_| format::duration(one.duration))) }
                        td.number { (chart::or_dash(one.seed, |seed| seed.to_string())) }
                    }
                }
            }))
        }
    }
}

fn situations(hunt: &Hunt) -> Html {
    html! {
        section #situations {
            h2 { "Situations" }
            p { "A bug can only show in a situation that the hunt has reached. Runs without a verdict about the store do not count." }
            (chart::table("data", &[Text("situation"), Text("result"), Number("times"), Number("in runs")], &html! {
                @for one in hunt.counts.missed() {
                    tr { td.text { (one.about) } td { (toned(Tone::Warning, "never reached")) } td.number { "0" } td.number { "0" } }
                }
                @for one in hunt.counts.reached() {
                    tr {
                        td.text { (one.about) } td { (toned(Tone::Good, "reached")) }
                        td.number { (format::grouped(one.count)) } td.number { (format::grouped(one.runs)) }
                    }
                }
                @for (one, why) in hunt.counts.unreachable() {
                    tr {
                        td.text { (one.about) div.muted { (with_code(why)) } } td { (toned(Tone::Neutral, "not possible")) }
                        td.number { "–" } td.number { "–" }
                    }
                }
            }))
        }
    }
}

fn crash_points(hunt: &Hunt) -> Html {
    let columns = [Text("operation"), Text("files"), Number("cuts before"), Number("cuts after")];
    html! {
        section #crash-points {
            h2 { "Crash points" }
            p { "The operations that the store has made on its files. The power is cut at each that is new, as far as the time allows." }
            @if hunt.counts.crash_states > 0 { p { "Nodes were also started on " (format::plural(hunt.counts.crash_states, "crash state")) ": what a power cut could have left of a disk." } }
            (chart::table("data", &columns, &html! {
                @for one in &hunt.counts.crash_points {
                    tr {
                        td { (one.operation) } td.text { code { (one.files) } }
                        @for count in [one.before, one.after] { td.number { (format::grouped(count)) } }
                    }
                }
            }))
        }
    }
}

fn runs(hunt: &Hunt, links: &Links<'_>) -> Html {
    let columns = [
        Number(if hunt.is_merged() { "shard-run" } else { "#" }),
        Text("verdict"),
        Text("cluster"),
        Number("T"),
        Number("episodes"),
        Number("operations"),
        Number("seed"),
    ];
    let table = chart::table("data", &columns, &html! { @for one in &hunt.runs { (run(one, links)) } });
    let unlisted = hunt.counts.runs().saturating_sub(hunt.runs.len() as u64);
    html! {
        section #runs {
            h2 { "Runs" }
            @if hunt.runs.len() > OPEN_RUNS_MAX {
                details { summary { (format::plural(hunt.runs.len() as u64, "run")) } (table) }
            } @else { (table) }
            p.muted {
                "Only one run of each find, and the first few that decided nothing, keep their files."
                @if unlisted > 0 { " The list leaves out " (format::plural(unlisted, "later run")) "." }
            }
        }
    }
}

fn run(run: &HuntRun, links: &Links<'_>) -> Html {
    let headline = view::of_run(run);
    let settings: Vec<String> = run.with.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    html! {
        tr {
            td.number { @if let Some(shard) = run.shard { (shard) "-" } (run.number) }
            td.text {
                (badge_of(&headline))
                @if let Some(folder) = &run.folder { " " (links.run(folder, "report")) }
                @if headline.tone != Tone::Good { div.muted { (run.reason) } }
            }
            td.text { (format::count(run.nodes, "node")) div.muted { (settings.join(", ")) } }
            td.number { (chart::or_dash(run.failover_time, format::duration)) }
            td.number { (format::grouped(run.episodes)) }
            td.number { (format::grouped(run.acknowledged)) }
            td.number { (run.seed) }
        }
    }
}

#[cfg(test)]
mod tests {
    use record::HuntEnd;

    use super::*;

    #[test]
    fn a_page_links_finds_to_their_runs_and_scenarios() {
        let page = render_hunt(&view::example());
        for text in [
            "<title>Violation: hunt in etcd 3.4.23</title>",
            "1 of 9 &lt;reads&gt;",
            r#"href="./runs/2/report.html""#,
            r#"href="./finds/1/scenario.yaml""#,
            r#"href="./finds/1/example/report.html""#,
            "it failed in 4 of 5 runs",
            "allowed anomaly",
            "never reached",
            "etcd cannot skew clocks",
            "leaves out 2 later runs",
            "1 of 2 cells were reached",
            "kill of a follower",
            "damaged &lt;files&gt;",
        ] {
            assert!(page.contains(text), "{text}");
        }
    }

    #[test]
    fn a_hunt_that_was_killed_is_no_pass() {
        let hunt = Hunt { end: HuntEnd::Unfinished, outcome: Outcome::Pass, ..view::example() };
        assert!(render_hunt(&hunt).contains("<title>Unfinished: "));
    }
}
