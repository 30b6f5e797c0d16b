//! Golden screens, and extreme sizes and names.

use std::path::Path;
use std::time::Duration;

use engine::run::Progress;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;
use record::{Counts, Interval, Percentiles};

use super::*;
use crate::screen::state::POINTS_MAX;

const MS: Nanos = 1_000_000;

fn progress(ms: u64, total: u64, ok: u64) -> Progress {
    let counts = Counts { ok, failed: 3, ..Counts::default() };
    let p99 = Some((5 + ms / 1000 % 5) * MS);
    let latency = Percentiles { p50: Some(MS), p99, max: Some(30 * MS), ..Percentiles::default() };
    Progress {
        elapsed: Duration::from_millis(ms),
        total: Duration::from_secs(total),
        planned: ok + 32,
        counts,
        in_flight: 25,
        queued: 4,
        interval: Some(Interval { start: 0, end: SECOND, planned: 0, counts, latency }),
        ..Progress::default()
    }
}

/// A load of 100 operations a second.
fn running(seconds: u64, total: u64) -> State {
    let mut state = State { title: "load".into(), ..State::default() };
    (0..=seconds).for_each(|second| state.advance(&progress(second * 1000, total, second * 100)));
    state
}

/// A run of 30 s after 20 s: n1 led and was killed, n2 took over and was isolated, n3 leads now.
fn healing() -> State {
    let mut state = State { title: "leader-kill, seed 8".into(), ..State::default() };
    state.enter(Stage::Loading);
    for (ms, node, role, term) in [
        (0, "n1", Role::Leader, 1),
        (0, "n3", Role::Follower, 1),
        (0, "n2", Role::Follower, 1),
        (5020, "n1", Role::Down, 1),
        (5600, "n2", Role::Candidate, 2),
        (5700, "n2", Role::Leader, 2),
        (7300, "n1", Role::Follower, 2),
        (13_000, "n3", Role::Leader, 13),
    ] {
        state.set_role(ms * MS, node.into(), role, term);
    }
    state.begin_fault(5 * SECOND, 0, "kill leader n1");
    state.begin_fault(12 * SECOND, 1, "isolate leader n2 (drop)");
    state.end_fault(7 * SECOND, 0);
    state.add_event(" 12.00 s  injected: isolate leader n2 (drop)".into());
    let mut ok = 0;
    for ms in (0..=20_000).step_by(100) {
        ok += if (5000..5800).contains(&ms) || (12_000..13_200).contains(&ms) { 0 } else { 40 };
        state.advance(&progress(ms, 30, ok));
    }
    state
}

fn drawn(state: &State, width: u16, height: u16, color: bool) -> Buffer {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| draw(frame, state, color, false)).unwrap();
    terminal.backend().buffer().clone()
}

fn text(state: &State, height: u16) -> String {
    let buffer = drawn(state, 80, height, false);
    let line = |y: u16| {
        let cells = (0..80_u16).map(|x| buffer[(x, y)].symbol());
        format!("{}\n", cells.collect::<String>().trim_end())
    };
    (0..height).map(line).collect()
}

#[test]
fn the_screens_of_a_load_and_of_a_run_with_faults() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/screen/golden");
    testkit::golden(folder.join("running-80x24.txt"), &text(&running(42, 60), 24));
    testkit::golden(folder.join("healing-80x24.txt"), &text(&healing(), 24));
}

#[test]
fn the_title_line_says_how_the_run_stands() {
    let mut violated = healing();
    violated.enter(Stage::Violated);
    violated.enter(Stage::Judging);
    for (state, status) in [
        (violated, "SAFETY VIOLATION"),
        (State::default(), "so far: no response"),
        (running(61, 60), "not all operations succeeded; waiting for operations in flight"),
    ] {
        assert!(text(&state, 1).contains(status), "{status}");
    }
}

#[test]
fn the_least_important_parts_are_left_out_first() {
    for (height, there, gone) in [
        (16, "isolate leader", "injected"),
        (14, "up to", "isolate leader"),
        (9, "term", "up to"),
        (5, "q stop", "term"),
    ] {
        let text = text(&healing(), height);
        assert!(text.contains(there) && !text.contains(gone), "{height}:\n{text}");
    }
}

#[test]
fn any_size_and_any_name_can_be_drawn() {
    let mut odd = healing();
    let name = "\u{1b}[2J\u{1b}]0;title\u{7}\u{202e}\r\n漢字🦀".repeat(50);
    odd.set_role(MS, name.clone(), Role::Leader, u64::MAX);
    odd.begin_fault(31 * SECOND, 7, &name);
    odd.add_event(name.clone());
    odd.title = name;
    let is_hidden = |character: char| character.is_control() || character == '\u{202e}';
    for state in [State::default(), running(99, LENGTH_MAX.as_secs()), odd] {
        for height in 0..=26 {
            for width in [0, 1, 2, 25, 26, 27, 80, 200] {
                let buffer = drawn(&state, width, height, true);
                assert!(!buffer.content().iter().any(|cell| cell.symbol().contains(is_hidden)));
            }
        }
    }
}

#[test]
fn colours_can_be_turned_off() {
    for color in [false, true] {
        let buffer = drawn(&healing(), 120, 40, color);
        assert_eq!(buffer.content().iter().any(|cell| cell.fg != Color::Reset), color);
    }
}

#[test]
fn a_long_run_keeps_its_rates_in_bounded_memory() {
    let mut state = running(50_000, 50_000);
    assert!(state.points.len() <= POINTS_MAX);
    for (stage, start) in [(None, 49_950 * SECOND), (Some(Stage::Loading), 0)] {
        state.stage = stage;
        let canvas = Canvas::new(&state, 50, false);
        assert_eq!((canvas.start, canvas.rates()), (start, vec![100; 50]));
    }
}
