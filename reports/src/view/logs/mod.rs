//! The logs of the nodes with the time of the run: excerpts for the page, and whole copies.

mod line;
mod selection;
#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use record::{LOG_FILE, LogGrowth, LogTimes, Nanos, Outcome, RecordError, RunFolder, format, io_error};

pub(crate) use self::selection::LogLine;
use self::selection::{Selection, select};
use super::JudgedRun;

/// Further nodes are left out of the page.
const NODES_MAX: usize = 32;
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
    pub(crate) selection: io::Result<Selection>,
}

/// The excerpts of the logs in `folder`, if the run has failed.
pub(super) fn excerpts(judged: &JudgedRun<'_>, folder: &RunFolder) -> Vec<Excerpt> {
    if judged.run.verdict.as_ref().is_none_or(|verdict| verdict.outcome < Outcome::Liveness) {
        return Vec::new();
    }
    // Without them, the page says that it has no times.
    let times = LogTimes::read(folder).unwrap_or_default();
    let course = judged.course();
    let excerpts = logs(folder).into_iter().take(NODES_MAX).map(|(node, _)| {
        let (path, growth) = (path_of(&node), times.nodes.get(&node));
        let timed_path = timed_path_of(&node);
        Excerpt {
            selection: select(&folder.path().join(&path), growth, course.as_ref()),
            resolution: growth.map(|growth| growth.resolution),
            timed_path: folder.file(&timed_path).is_file().then(|| timed_path.into()),
            folder: (!folder.is_temporary()).then(PathBuf::new),
            path,
            node,
        }
    });
    excerpts.collect()
}

impl JudgedRun<'_> {
    /// Prepares the links to the logs for a `page` outside the run folder. A stream has no place, and gets no links.
    pub(crate) fn placed_at(mut self, page: Option<&Path>, folder: &RunFolder) -> Self {
        let way = page
            .filter(|_| !folder.is_temporary())
            .and_then(|page| crate::document::way_from(page, folder.path()));
        for log in &mut self.logs {
            log.folder.clone_from(&way);
        }
        self
    }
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
