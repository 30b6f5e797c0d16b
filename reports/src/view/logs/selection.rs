//! Chooses the lines of a log for a page. A line stands for its repeats, so that one frequent warning displaces nothing.

use std::collections::{BTreeMap, BinaryHeap};
use std::io;
use std::ops::ControlFlow;
use std::path::Path;

use record::{LogGrowth, Nanos};

use super::for_each_line;
use super::line::{self, Piece};
use crate::view::{Course, repeats};

/// The most lines of one node in a page: those nearest to an event.
pub(super) const LINES_MAX: usize = 60;
/// The lines of one node in a page, if only the end of its log can be shown.
const LAST_LINES: usize = 20;
/// The most lines that are searched for repeats. Those further from an event are left out.
const CANDIDATES_MAX: usize = 5000;
/// An event between the operations of the proof gets this many lines for each line of another one.
const PROOF_WEIGHT: usize = 4;
/// How long an excerpt begins before the lead-in of a proof, and goes on after the proof.
const MARGIN: Nanos = 1_000_000_000;

#[derive(Debug)]
pub(crate) struct Selection {
    /// In the order of the log.
    pub(crate) lines: Vec<LogLine>,
    /// The number of lines in the time of the excerpt that are neither shown nor counted as repeats.
    pub(crate) left_out: usize,
}

/// A line, which stands for its repeats too.
#[derive(Debug)]
pub(crate) struct LogLine {
    /// Counted from 1.
    pub(crate) number: u64,
    pub(crate) time: Option<Nanos>,
    pub(crate) pieces: Vec<Piece>,
    /// The number of lines that this one stands for, itself included.
    pub(crate) count: usize,
    /// The times of the first and the last of these lines.
    pub(crate) period: Option<(Nanos, Nanos)>,
}

/// Where a line is. The better of two lines is the lesser.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    /// The distance to `event`; without events, later lines are nearer.
    distance: u64,
    number: u64,
    time: Option<Nanos>,
    /// The time of the nearest event.
    event: Nanos,
}

struct Candidate {
    place: Place,
    text: String,
}

/// The lines nearest to the events of the `course`; the last ones if there is none, or if the log has no times. The events take turns,
/// so that the many lines of a start do not displace the few of an election.
pub(super) fn select(
    path: &Path,
    growth: Option<&LogGrowth>,
    course: Option<&Course>,
) -> io::Result<Selection> {
    let course = course.filter(|_| growth.is_some());
    let (candidates, total) = candidates(path, growth, course)?;
    let mut turns = BTreeMap::<Nanos, usize>::new();
    let mut ranked = Vec::new();
    for group in repeats::of_lines(candidates, |one| &one.text) {
        let event = group[0].place.event;
        let turn = turns.entry(event).or_default();
        ranked.push((*turn, group));
        let is_in_proof = course.is_some_and(|course| event >= course.from);
        *turn += if is_in_proof { 1 } else { PROOF_WEIGHT };
    }
    ranked.sort_by_key(|(turn, _)| *turn);
    ranked.truncate(course.map_or(LAST_LINES, |_| LINES_MAX));
    let mut lines: Vec<LogLine> = ranked.iter().map(|(_, group)| merged(group)).collect();
    lines.sort_by_key(|line| line.number);
    let left_out = total - lines.iter().map(|line| line.count).sum::<usize>();
    Ok(Selection { lines, left_out })
}

/// The lines in the time of the excerpt, the best first, and how many there are without [`CANDIDATES_MAX`].
fn candidates(
    path: &Path,
    growth: Option<&LogGrowth>,
    course: Option<&Course>,
) -> io::Result<(Vec<Candidate>, usize)> {
    let (mut nearest, mut number, mut total) = (BinaryHeap::new(), 0_u64, 0);
    for_each_line(path, growth, |time, line| {
        number += 1;
        let (event, distance) = match (course, time) {
            (Some(course), Some(time)) if time.saturating_add(MARGIN) < course.since => {
                return ControlFlow::Continue(());
            }
            (None, _) | (_, Some(0)) => (0, u64::MAX - number),
            (Some(course), Some(time)) if time.saturating_sub(MARGIN) <= course.shown_at => {
                let event = course.step_nearest_to(time);
                (event, event.abs_diff(time))
            }
            _ => return ControlFlow::Break(()),
        };
        total += 1;
        let place = Place { distance, number, time, event };
        nearest.push((place, line[..line.len().min(line::BYTES_MAX)].to_vec()));
        if nearest.len() > CANDIDATES_MAX {
            nearest.pop();
        }
        ControlFlow::Continue(())
    })?;
    let candidates = nearest
        .into_sorted_vec()
        .into_iter()
        .map(|(place, bytes)| Candidate { place, text: line::masked(&bytes) });
    Ok((candidates.collect(), total))
}

/// The first line of a group, with the count of all.
fn merged(group: &[Candidate]) -> LogLine {
    let (best, times) = (&group[0], group.iter().filter_map(|one| one.place.time));
    LogLine {
        number: best.place.number,
        time: best.place.time,
        pieces: line::pieces(&best.text, group[1..].iter().map(|one| one.text.as_str())),
        count: group.len(),
        period: times.clone().min().zip(times.max()),
    }
}
