//! The report: golden files, and properties that hold for any run, however unusual or malicious.

use std::collections::BTreeMap;

use record::*;
use reports::detail::Detail;
use reports::document::Depth;

use crate::common::*;
use crate::golden_files::golden;
use crate::summary::text_of;

const FIXTURES: [&str; 4] = ["chaos-pass", "chaos-violation", "load", "partial"];

fn page(fixture_name: &str) -> String {
    let folder = fixture(fixture_name);
    let run = Run::read(&folder).unwrap();
    reports::render(&run, &Detail::read(&folder, &run))
}

/// Renders without the data of large files.
fn render(run: &Run) -> String {
    reports::render(run, &Detail::default())
}

#[test]
fn pages_match_their_golden_files() {
    for name in FIXTURES {
        golden(name, &page(name));
    }
}

#[test]
fn only_a_simulated_run_is_complete_without_the_results_of_its_load() {
    let mut run = Run::read(&fixture("partial")).unwrap();
    run.verdict = Run::read(&fixture("chaos-pass")).unwrap().verdict;
    run.manifest.as_mut().unwrap().partial = false;
    assert!(render(&run).contains("load.json is missing"));

    for node in &mut run.manifest.as_mut().unwrap().nodes {
        node.endpoint = "simulated".to_owned();
    }
    let page = render(&run);
    assert!(page.contains("The numbers come from") && !page.contains("load.json is missing"));
}

#[test]
fn only_nodes_that_the_run_has_started_are_reported_as_paused() {
    let mut run = ten_minutes();
    run.timeline.as_mut().unwrap().halt = Some(Halt {
        seen: SECOND,
        frozen: 2 * SECOND,
        sentence: "n1 and n2 lead term 7".into(),
        invariant: None,
    });
    assert!(render(&run).contains("All nodes were paused 1"));
    run.manifest.as_mut().unwrap().set_external();
    let page = render(&run);
    assert!(page.contains("The nodes went on") && !page.contains("nodes were paused"));
}

#[test]
fn pages_make_no_requests() {
    for name in FIXTURES {
        let page = page(name);
        assert!(page.contains("default-src 'none'"));
        for attribute in [" src=", " href=", " action=", " srcset=", " xlink:href=", "url(", "@import"] {
            for (at, _) in page.match_indices(attribute) {
                let value = page[at + attribute.len()..].trim_start_matches(['"', '\'']);
                assert!(
                    value.starts_with('#'),
                    "{name}: {attribute}{}",
                    value.chars().take(40).collect::<String>()
                );
            }
        }
        assert!(!page.contains("http:") && !page.contains("https:"), "{name} contains a URL");
    }
}

/// Jenkins and GitLab block styles and scripts in artifacts. Without styles, a drawing is a black area.
#[test]
fn drawings_and_controls_are_hidden_where_styles_are_blocked() {
    for name in FIXTURES {
        let page = page(name);
        for drawing in page.split("<svg").skip(1) {
            let tag = drawing.split('>').next().unwrap();
            // Decorative drawings are in hidden legends, or have no size.
            assert!(tag.contains("display=\"none\"") || tag.contains("aria-hidden"), "{name}: {tag}");
        }
        for element in ["<span class=\"key\"", "<div id=\"zoom\"", "<canvas"] {
            for (at, _) in page.match_indices(element) {
                let tag = page[at..].split('>').next().unwrap();
                assert!(tag.contains(" hidden"), "{name}: {tag}");
            }
        }
    }
}

#[test]
fn the_page_of_a_long_run_is_small() {
    let mut run = ten_minutes();
    let get = run.load.as_mut().unwrap().operations.get_mut(&Operation::Get).unwrap();
    get.errors.extend((0..250).map(|n| (format!("rare {n}"), 1)));
    let page = render(&run);
    assert!(page.len() < 1_500_000, "{} bytes", page.len());
    // Two operations have the same 80 errors.
    assert_eq!(page.matches("unavailable: node 79").count(), 1);
    assert!(page.contains("and 30 more rows"), "omitted rows are counted");
    check_drawings(&page);
}

#[test]
fn untrusted_text_is_escaped() {
    let evil = "</style></title></svg><script>alert(1)</script><img src=x onerror=alert(1)>\"'&\u{202e}\u{0}";
    let e = || evil.to_owned();
    let mut run = ten_minutes();
    run.folder = e();
    run.notes = vec![e()];
    let m = run.manifest.as_mut().unwrap();
    (m.name, m.about, m.started_at, m.tool_version) = (e(), e(), e(), e());
    (m.commit, m.binary_sha256, m.command) = (Some(e()), Some(e()), vec![e(), e()]);
    m.machine = Machine { os: Some(e()), cpu: Some(e()), ..Machine::default() };
    m.nodes = vec![NodeInfo { id: e(), endpoint: e() }];
    m.configuration = serde_json::json!({ evil: evil });
    let load = run.load.as_mut().unwrap();
    load.verdict = LoadVerdict::GeneratorBound(e());
    load.operations.get_mut(&Operation::Get).unwrap().errors = BTreeMap::from([(e(), 3)]);
    let timeline = run.timeline.as_mut().unwrap();
    timeline.phases[0].name = e();
    timeline.samples.push(NodeSample { node: e(), ..sample(5, "", Role::Leader, 3) });
    let f = &mut timeline.faults[0];
    (f.kind, f.label, f.targets) = (e(), e(), vec![e()]);
    f.evidence[0].what = e();
    let mut invoke = event(1, EventKind::Invoke, Function::Cas, Value::Pair(Some(e()), Some(e())), 5);
    invoke.key = e();
    let mut ok = event(1, EventKind::Ok, Function::Read, Value::One(e()), 9);
    (ok.node, ok.error) = (Some(e()), Some(e()));
    run.verdict = Some(Verdict {
        outcome: Outcome::Violation,
        reason: e(),
        checks: vec![Check {
            further: Vec::new(),
            suspected: None,
            found: None,
            name: e(),
            status: CheckStatus::Violation,
            detail: e(),
            witness: Some(Witness { key: e(), sentence: e(), operations: vec![(invoke, Some(ok))] }),
        }],
    });
    let page = render(&run);
    let clean = render(&ten_minutes());
    for tag in ["<script", "<img", "<style", "</style>", "</script>", "</head>"] {
        assert_eq!(page.matches(tag).count(), clean.matches(tag).count(), "{tag} was not escaped");
    }
    assert!(page.contains("&lt;script&gt;alert(1)&lt;/script&gt;"));
    // In an attribute, only a quote could escape.
    assert!(!page.contains("onerror=alert(1)>\""));
    check_drawings(&page);
    for text in [Depth::Brief, Depth::Full].map(|depth| text_of(&run, depth)) {
        assert!(
            !text.chars().any(|c| c.is_control() && c != '\n'),
            "control characters reach the terminal: {text:?}"
        );
    }
}

#[test]
fn the_policy_allows_only_the_script_of_the_page() {
    use base64::Engine as _;
    use sha2::Digest as _;
    for name in FIXTURES {
        let page = page(name);
        let scripts: Vec<&str> =
            page.split("<script>").skip(1).map(|s| s.split("</script>").next().unwrap()).collect();
        assert_eq!(scripts.len(), 1);
        let hash = sha2::Sha256::digest(scripts[0].as_bytes());
        let hash = base64::engine::general_purpose::STANDARD.encode(hash);
        assert!(page.contains(&format!("script-src 'sha256-{hash}';")), "{name}");
        assert!(!page.contains(" onclick=") && !page.contains("javascript:"));
    }
}

#[test]
fn a_percentile_that_is_recorded_as_infinite_is_shown_so_in_a_small_sample() {
    let infinite = |never: &[&str]| {
        let mut run = ten_minutes();
        let operations = &mut run.load.as_mut().unwrap().operations;
        operations.values_mut().next().unwrap().scheduled = Some(Percentiles {
            count: 100,
            never: never.iter().map(|name| (*name).to_owned()).collect(),
            ..Percentiles::default()
        });
        render(&run).matches(">∞<").count()
    };
    assert_eq!(infinite(&["p99"]), infinite(&[]) + 1);
}

#[test]
fn unusual_data_stays_inside_the_charts() {
    for (what, run) in unusual_runs() {
        let page = render(&run);
        assert!(!page.contains("NaN") && !page.contains("inf\""), "{what}: a number is not finite");
        let drawings = check_drawings(&page);
        assert!(drawings > 0, "{what}: nothing is drawn");
        text_of(&run, Depth::Brief);
        text_of(&run, Depth::Full);
        reports::summary_json(&run);
    }
}

fn unusual_runs() -> Vec<(&'static str, Run)> {
    let with = |change: &dyn Fn(&mut Run)| {
        let mut run = ten_minutes();
        change(&mut run);
        run
    };
    let interval = |start, end, n: u64, latency: Option<Nanos>| Interval {
        start,
        end,
        planned: n,
        counts: Counts { ok: n, failed: n, unknown: n, unsent: n },
        latency: Percentiles { count: n, p50: latency, p99: latency, max: latency, ..Percentiles::default() },
    };
    let intervals = |all: Vec<Interval>| with(&|run| run.load.as_mut().unwrap().intervals = all.clone());
    let timeline = |faults: Vec<FaultWindow>, samples: Vec<NodeSample>| {
        with(&|run| {
            run.timeline = Some(Timeline {
                phases: vec![],
                faults: faults.clone(),
                samples: samples.clone(),
                final_reads_from: None,
                halt: None,
            });
        })
    };
    let backwards = FaultWindow {
        injecting: 9 * SECOND,
        injected: Some(8 * SECOND),
        healing: Some(2 * SECOND),
        healed: Some(SECOND),
        ..fault("kill", 0, None)
    };
    let endless = fault("pause", u64::MAX - 3, Some(u64::MAX));
    vec![
        ("nothing at all", Run::default()),
        ("no intervals", intervals(vec![])),
        ("one point", intervals(vec![interval(0, 1, 1, Some(1))])),
        ("no length", intervals(vec![interval(5, 5, 1, Some(1)), interval(9, 3, 1, Some(1))])),
        ("no operations", intervals(vec![interval(0, SECOND, 0, None)])),
        ("zero latency", intervals(vec![interval(0, SECOND, 5, Some(0))])),
        (
            "huge",
            intervals(vec![
                interval(0, u64::MAX, u64::MAX, Some(u64::MAX)),
                interval(0, 1, u64::MAX, Some(1)),
            ]),
        ),
        (
            "holes",
            intervals(vec![
                interval(0, 9, 1, Some(4)),
                interval(50, 60, 2, None),
                interval(70, 80, 2, Some(7)),
            ]),
        ),
        (
            "zero duration",
            with(&|run| {
                run.manifest.as_mut().unwrap().duration = 0;
                run.load.as_mut().unwrap().intervals.clear();
                run.timeline = None;
            }),
        ),
        ("rate is not a number", with(&|run| run.load.as_mut().unwrap().rate = Some(f64::NAN))),
        ("faults backwards and beyond", timeline(vec![backwards, endless, fault("kill", 3, None)], vec![])),
        ("one sample", timeline(vec![], vec![sample(7, "n1", Role::Leader, 1)])),
        (
            "samples out of order",
            timeline(
                vec![],
                vec![
                    sample(u64::MAX, "n1", Role::Leader, u64::MAX),
                    sample(0, "n1", Role::Down, 0),
                    sample(0, "n2", Role::Leader, u64::MAX),
                ],
            ),
        ),
        ("a thousand faults at once", timeline(vec![fault("kill", 0, None); 1000], vec![])),
        ("an empty witness", with(&|run| run.verdict = Some(violation(vec![])))),
        (
            "a witness at the end of time",
            with(&|run| {
                let invoke =
                    event(1, EventKind::Invoke, Function::Write, Value::One("x".repeat(500)), u64::MAX);
                let earlier = event(1, EventKind::Ok, Function::Write, Value::Absent, 0);
                run.verdict = Some(violation(vec![(invoke.clone(), Some(earlier)), (invoke, None)]));
            }),
        ),
    ]
}

fn violation(operations: Vec<(Event, Option<Event>)>) -> Verdict {
    Verdict {
        outcome: Outcome::Violation,
        reason: "It broke.".into(),
        checks: vec![Check {
            further: Vec::new(),
            suspected: None,
            found: None,
            name: "linearizable".into(),
            status: CheckStatus::Violation,
            detail: "It broke.".into(),
            witness: Some(Witness { key: "k".into(), sentence: "It broke.".into(), operations }),
        }],
    }
}

/// Checks that every coordinate of every drawing lies in its view box. Returns the number of drawings.
fn check_drawings(page: &str) -> usize {
    let mut drawings = 0;
    for drawing in page.split("<svg").skip(1) {
        drawings += 1;
        let drawing = drawing.split("</svg>").next().unwrap();
        let Some(view) = attribute(drawing, "viewBox") else {
            continue;
        };
        let size: Vec<f64> = view.split(' ').map(|n| n.parse().unwrap()).collect();
        let inside = |text: &str, limit: f64, what: &str| {
            let value: f64 = text.parse().unwrap_or_else(|_| panic!("{what}={text} is not a number"));
            assert!((-0.1..=limit + 0.1).contains(&value), "{what}={text} lies outside of {view}");
            value
        };
        for element in drawing.split('<').skip(1) {
            let tag = element.split('>').next().unwrap();
            let get = |name| {
                attribute(tag, name)
                    .map(|v| inside(v, if name.starts_with(['x', 'w']) { size[2] } else { size[3] }, name))
            };
            let (x, width, y, height) = (get("x"), get("width"), get("y"), get("height"));
            for name in ["x1", "x2", "y1", "y2"] {
                get(name);
            }
            assert!(x.unwrap_or(0.0) + width.unwrap_or(0.0) <= size[2] + 0.2, "too far right: {tag}");
            assert!(y.unwrap_or(0.0) + height.unwrap_or(0.0) <= size[3] + 0.2, "too far down: {tag}");
            if let Some(path) = attribute(tag, "d") {
                path_inside(path, size[2], size[3]);
            }
        }
    }
    drawings
}

fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    let start = tag.find(&format!(" {name}=\""))? + name.len() + 3;
    tag[start..].split('"').next()
}

/// Checks paths with absolute M, H, V and Z commands, the only ones in use.
fn path_inside(path: &str, width: f64, height: f64) {
    for command in path.split(['M', 'Z']) {
        let mut rest = command;
        let mut first_pair = true;
        while !rest.is_empty() {
            let (vertical, body) = match rest.as_bytes()[0] {
                b'H' => (false, &rest[1..]),
                b'V' => (true, &rest[1..]),
                _ => (!first_pair, rest.trim_start()),
            };
            first_pair = false;
            let end =
                body.find(|c: char| !(c.is_ascii_digit() || c == '.' || c == '-')).unwrap_or(body.len());
            let value: f64 = body[..end].parse().unwrap_or_else(|_| panic!("no number at {body:?}"));
            let limit = if vertical { height } else { width };
            assert!((-0.1..=limit + 0.1).contains(&value), "{value} lies outside in {path}");
            rest = &body[end..];
        }
    }
}

#[test]
fn the_last_messages_are_drawn_if_a_simulated_run_did_not_pass() {
    let message = |number: u64| PassedMessage {
        from: "n1".into(),
        to: format!("n{}", 2 + number % 2),
        sent: number * 1_000_000,
        arrived: (number != 7).then_some(number * 1_000_000 + 300_000),
        text: format!("append {number} <&>"),
    };
    let mut run = ten_minutes();
    run.messages = Some(Messages { earlier: 5, messages: (0..200).map(message).collect() });
    assert!(!render(&run).contains("id=\"messages\""));
    run.verdict.as_mut().unwrap().outcome = Outcome::Violation;
    let page = render(&run);
    assert!(page.contains("150 messages, 0 lost or still in flight at the end; 55 earlier ones not shown."));
    assert!(page.contains("append 199 &lt;&amp;&gt;") && !page.contains("append 49 "));
    check_drawings(&page);
}
