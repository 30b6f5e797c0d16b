//! Golden screens, and hostile sizes and names. `UPDATE_GOLDEN=1` rewrites the golden screens.

use std::path::Path;
use std::time::Duration;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use record::Counts;
use runner::{FaultStep, RunEvent};

use super::*;

const MS: Nanos = 1_000_000;

fn role(at: Nanos, node: &str, role: Role, term: u64) -> RunEvent {
    RunEvent::Role { at: at * MS, node: node.into(), role, term }
}

fn fault(at: Nanos, number: usize, step: FaultStep, what: &str) -> RunEvent {
    RunEvent::Fault { at: at * MS, number, step, what: what.into() }
}

/// A run of 30 s after 20 s: n1 led and was killed, n2 took over and was isolated, n3 leads now.
fn healing() -> State {
    let mut state = State::new("leader-kill, run 2 of 6, seed 8".into());
    state.take_in(&RunEvent::Ready { proxy_api: None });
    let mut events = vec![
        role(0, "n1", Role::Leader, 1),
        role(0, "n3", Role::Follower, 1),
        role(0, "n2", Role::Follower, 1),
        fault(5000, 0, FaultStep::Began, "kill leader n1"),
        role(5020, "n1", Role::Down, 1),
        role(5600, "n2", Role::Candidate, 2),
        role(5700, "n2", Role::Leader, 2),
        role(5750, "n3", Role::Follower, 2),
        fault(7000, 0, FaultStep::Ended, "kill leader n1"),
        role(7300, "n1", Role::Follower, 2),
        fault(12_000, 1, FaultStep::Began, "isolate leader n2 (drop)"),
        role(13_000, "n3", Role::Leader, 13),
        role(13_100, "n1", Role::Follower, 13),
    ];
    let mut ok = 0;
    for tick in 0..=200 {
        let at = tick * 100;
        let outage = (5000..5800).contains(&at) || (12_000..13_200).contains(&at);
        ok += if outage { 0 } else { 40 };
        while events.first().is_some_and(|event| time(event) <= at * MS) {
            state.take_in(&events.remove(0));
        }
        state.take_in(&RunEvent::Progress {
            elapsed: Duration::from_millis(at),
            total: Duration::from_secs(30),
            counts: Counts { ok, failed: 3, ..Counts::default() },
            ok_per_second: 400.0,
        });
    }
    state
}

fn time(event: &RunEvent) -> Nanos {
    match event {
        RunEvent::Role { at, .. } | RunEvent::Fault { at, .. } => *at,
        _ => 0,
    }
}

fn draw(state: &State, width: u16, height: u16, color: bool) -> Terminal<TestBackend> {
    let mut view = View::default();
    view.update(state.clone());
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| view.draw(frame, color)).unwrap();
    terminal
}

fn text(state: &State, width: u16, height: u16) -> String {
    let terminal = draw(state, width, height, false);
    let buffer = terminal.backend().buffer();
    let line = |y| {
        let cells = (0..width).map(|x| buffer[(x, y)].symbol());
        format!("{}\n", cells.collect::<String>().trim_end())
    };
    (0..height).map(line).collect()
}

fn assert_golden(name: &str, found: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/screen/golden").join(name);
    testkit::golden(path, found);
}

#[test]
fn the_screen_shows_the_cluster_heal() {
    assert_golden("healing-80x24.txt", &text(&healing(), 80, 24));
    assert_golden("healing-120x40.txt", &text(&healing(), 120, 40));
}

#[test]
fn a_violation_stays_in_the_title_line_until_the_end() {
    let mut state = healing();
    let what = "n2 and n3 differ at index 9".to_owned();
    state.take_in(&RunEvent::Violation { at: 20_000 * MS, what });
    state.take_in(&RunEvent::Judging);
    let text = text(&state, 100, 24);
    assert!(text.lines().next().unwrap().contains("SAFETY VIOLATION"), "{text}");
    assert!(text.contains("  20.00 s  safety violation: n2 and n3 differ"), "{text}");
}

#[test]
fn any_size_and_any_name_can_be_drawn() {
    let mut hostile = healing();
    let name = "\u{1b}[2J\u{1b}]0;owned\u{7}\u{202e}\r\n漢字🦀".repeat(50);
    hostile.take_in(&role(100, &name, Role::Leader, u64::MAX));
    hostile.take_in(&fault(19_999, 7, FaultStep::Began, &name));
    hostile.title = name;
    for state in [&State::default(), &healing(), &hostile] {
        for height in 0..=26 {
            for width in [0, 1, 2, 3, 8, 25, 26, 27, 79, 80, 200] {
                let terminal = draw(state, width, height, true);
                for cell in terminal.backend().buffer().content() {
                    assert!(!cell.symbol().chars().any(char::is_control), "{:?}", cell.symbol());
                }
            }
        }
    }
}

#[test]
fn colours_can_be_switched_off() {
    let colours = |color| {
        let terminal = draw(&healing(), 120, 40, color);
        let cells = terminal.backend().buffer().content().to_vec();
        cells.iter().filter(|cell| cell.fg != Color::Reset).count()
    };
    assert_eq!(colours(false), 0);
    assert!(colours(true) > 0);
}

#[test]
fn a_long_run_keeps_its_rates_in_bounded_memory() {
    let mut state = State::default();
    for second in 0..50_000 {
        state.take_in(&RunEvent::Progress {
            elapsed: Duration::from_secs(second),
            total: Duration::from_secs(50_000),
            counts: Counts { ok: second * 100, ..Counts::default() },
            ok_per_second: 100.0,
        });
    }
    assert!(state.acknowledged.len() <= 4096);
    let canvas = Canvas { state: &state, columns: 50, color: false };
    assert!(canvas.rates().iter().all(|rate| *rate == 100), "{:?}", canvas.rates());
}
