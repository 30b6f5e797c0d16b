//! The logs of the nodes with the time of the run: excerpts for the page, and whole copies.

mod line;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BinaryHeap};
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use record::{LOG_FILE, LogGrowth, LogTimes, Nanos, Outcome, RecordError, RunFolder, format, io_error};

use super::{Course, JudgedRun};

/// The most lines of one node in a page: those nearest to an event.
const LINES_MAX: usize = 60;
/// The lines of one node in a page, if only the end of its log can be shown.
const LAST_LINES: usize = 20;
/// An event between the operations of the proof gets this many lines for each line of another one.
const PROOF_WEIGHT: usize = 4;
/// Further nodes are left out of the page.
const NODES_MAX: usize = 32;
/// How long an excerpt begins before the lead-in of a proof, and goes on after the proof.
const MARGIN: Nanos = 1_000_000_000;
/// A larger log gets no copy with times.
const COPIED_BYTES_MAX: u64 = 64 << 20;
/// The directory of the copies with times.
const TIMED_LOGS: &str = "logs";

/// The part of a node's log that a page shows.
#[derive(Debug)]
pub(crate) struct Excerpt {
    pub(crate) node: String,
    /// The run folder, relative to the page; absent if the place of the page is unknown.
    pub(crate) folder: Option<PathBuf>,
    /// The whole log, relative to the run folder.
    pub(crate) path: PathBuf,
    /// The copy with times, if there is one.
    pub(crate) timed_path: Option<PathBuf>,
    /// The resolution of the times; absent if none were recorded.
    pub(crate) resolution: Option<Nanos>,
    pub(crate) lines: io::Result<Vec<LogLine>>,
}

#[derive(Debug)]
pub(crate) struct LogLine {
    /// Counted from 1.
    pub(crate) number: u64,
    pub(crate) time: Option<Nanos>,
    pub(crate) text: String,
}

/// Adds the excerpts of the logs in `folder` to a run that has failed.
pub fn with_logs<'a>(mut judged: JudgedRun<'a>, folder: &RunFolder) -> JudgedRun<'a> {
    if judged
        .run
        .verdict
        .as_ref()
        .is_none_or(|verdict| verdict.outcome < Outcome::Liveness)
    {
        return judged;
    }
    // Without them, the page says that it has no times.
    let times = LogTimes::read(folder).unwrap_or_default();
    let course = judged.verdict_view().course;
    let excerpts = logs(folder).into_iter().take(NODES_MAX).map(|(node, _)| {
        let (path, growth) = (path_of(&node), times.nodes.get(&node));
        let timed_path = timed_path_of(&node);
        Excerpt {
            lines: select(&folder.path().join(&path), growth, course.as_ref()),
            resolution: growth.map(|growth| growth.resolution),
            timed_path: folder.file(&timed_path).is_file().then(|| timed_path.into()),
            folder: Some(PathBuf::new()),
            path,
            node,
        }
    });
    judged.logs = excerpts.collect();
    judged
}

impl JudgedRun<'_> {
    /// Prepares the links to the logs for a `page` outside the run folder. A stream has no place, and gets no links.
    pub(crate) fn placed_at(mut self, page: Option<&Path>, folder: &RunFolder) -> Self {
        let way = page.and_then(|page| way_from(page, folder.path()));
        for log in &mut self.logs {
            log.folder.clone_from(&way);
        }
        self
    }
}

/// The relative path from the directory of a file to another directory.
pub(crate) fn way_from(file: &Path, to: &Path) -> Option<PathBuf> {
    let file = std::path::absolute(file).ok()?;
    // The directory of the file may not exist yet.
    let mut above = file.ancestors().skip(1).enumerate();
    let (new, from) = above.find_map(|(new, directory)| Some((new, directory.canonicalize().ok()?)))?;
    let to = to.canonicalize().ok()?;
    let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    let up = std::iter::repeat_n(std::ffi::OsStr::new(".."), new + from.iter().count() - shared);
    Some(up.chain(to.iter().skip(shared)).collect())
}

/// Writes a copy of each log in which every line begins with its time.
pub fn write_timed_logs(folder: &RunFolder) -> Result<(), RecordError> {
    let (times, directory) = (LogTimes::read(folder)?, folder.file(TIMED_LOGS));
    for (node, bytes) in logs(folder) {
        let Some(growth) = times.nodes.get(&node).filter(|_| bytes <= COPIED_BYTES_MAX) else {
            continue;
        };
        let (path, mut copy) = (folder.path().join(path_of(&node)), Vec::new());
        let read = for_each_line(&path, Some(growth), |time, line| {
            copy.extend_from_slice(format!("{:>11}  ", time_text(time)).as_bytes());
            copy.extend_from_slice(line);
            if copy.len() as u64 > 2 * COPIED_BYTES_MAX {
                copy.extend_from_slice(b"(the rest is only in the log of the node)\n");
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        read.map_err(io_error("read", &path))?;
        fs::create_dir_all(&directory).map_err(io_error("create the folder", &directory))?;
        folder.write_file(&timed_path_of(&node), &copy)?;
    }
    Ok(())
}

/// The time of a line.
pub(crate) fn time_text(time: Option<Nanos>) -> String {
    match time {
        None => "no time".to_owned(),
        Some(0) => "before load".to_owned(),
        Some(time) => format::timestamp(time),
    }
}

fn path_of(node: &str) -> PathBuf {
    Path::new("nodes").join(node).join(LOG_FILE)
}

fn timed_path_of(node: &str) -> String {
    format!("{TIMED_LOGS}/{node}.txt")
}

/// The nodes that have a log, with its size. A run folder may come from anybody, so no link is followed.
fn logs(folder: &RunFolder) -> Vec<(String, u64)> {
    let nodes = Some(folder.file("nodes")).filter(|nodes| !nodes.is_symlink());
    let entries = nodes.into_iter().flat_map(fs::read_dir).flatten().flatten();
    let logs = entries.filter_map(|entry| {
        let log = fs::symlink_metadata(entry.path().join(LOG_FILE)).ok()?;
        let node = entry.file_name().into_string().ok()?;
        (entry.file_type().ok()?.is_dir() && log.is_file()).then_some((node, log.len()))
    });
    let mut logs: Vec<(String, u64)> = logs.collect();
    logs.sort_by_key(|(node, _)| (node.len(), node.clone()));
    logs
}

/// The lines nearest to the events of the `course`; the last ones if there is none, or if the log has no times. The events take turns,
/// so that the many lines of a start do not displace the few of an election.
fn select(path: &Path, growth: Option<&LogGrowth>, course: Option<&Course>) -> io::Result<Vec<LogLine>> {
    let course = course.filter(|_| growth.is_some());
    let limit = course.map_or(LAST_LINES, |_| LINES_MAX);
    let (mut by_event, mut number) = (BTreeMap::<Nanos, BinaryHeap<_>>::new(), 0_u64);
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
        let nearest = by_event.entry(event).or_default();
        nearest.push((
            distance,
            number,
            time,
            line[..line.len().min(line::BYTES_MAX)].to_vec(),
        ));
        if nearest.len() > limit {
            nearest.pop();
        }
        ControlFlow::Continue(())
    })?;
    let mut ranked = Vec::new();
    for (event, nearest) in by_event {
        let is_in_proof = course.is_some_and(|course| event >= course.from);
        let turns = (0_usize..).step_by(if is_in_proof { 1 } else { PROOF_WEIGHT });
        ranked.extend(turns.zip(nearest.into_sorted_vec()));
    }
    ranked.sort_unstable();
    let lines = ranked
        .into_iter()
        .take(limit)
        .map(|(_, (_, number, time, bytes))| LogLine {
            number,
            time,
            text: line::shown(&bytes),
        });
    let mut lines: Vec<LogLine> = lines.collect();
    lines.sort_by_key(|line| line.number);
    Ok(lines)
}

/// Passes each line, with its line ending, and the time of its first byte.
fn for_each_line(
    path: &Path,
    growth: Option<&LogGrowth>,
    mut visit: impl FnMut(Option<Nanos>, &[u8]) -> ControlFlow<()>,
) -> io::Result<()> {
    let (mut log, mut line, mut offset) = (BufReader::new(File::open(path)?), Vec::new(), 0);
    while edges::input::read_line(&mut log, &mut line)? > 0
        && visit(growth.and_then(|growth| growth.time_of(offset)), &line).is_continue()
    {
        offset += line.len() as u64;
    }
    Ok(())
}
