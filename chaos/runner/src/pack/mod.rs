//! Makes a masked copy of a record, checks that it has the same verdict, and writes it as an archive.

mod commands;
mod mask;
mod states;

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;

use edges::output::Destination;
use judge::Judgement;
use record::periods::PERIODS_FILE;
use record::{
    LATENCY_FILE, LOAD_FILE, LOG_FILE, LogTimes, MESSAGES_FILE, RESOURCES_FILE, RecordError, RunFolder,
    VERDICT_FILE, io_error,
};
use reports::{private_directory, write_archive};

use crate::folder::{judge_folder, record_files};

use self::mask::Mask;

/// What `reports` shows beside the record.
const RESULT_FILES: [&str; 6] =
    [VERDICT_FILE, PERIODS_FILE, LOAD_FILE, LATENCY_FILE, MESSAGES_FILE, RESOURCES_FILE];
/// A larger log is left out.
const LOG_BYTES_MAX: u64 = 16 << 20;

/// The files that an archive has beside the logs and the crash states, as far as the run has them.
pub fn packed_files() -> impl Iterator<Item = &'static str> {
    record_files().chain(RESULT_FILES)
}

/// Packs a run, if its masked copy has this judgement. `on_note` gets a line about what is left out, or is not masked.
pub fn pack(
    folder: &RunFolder,
    judgement: &Judgement,
    out: &Destination,
    path: &Path,
    on_note: &dyn Fn(&str),
) -> Result<(), Box<dyn Error>> {
    let (mut mask, logs) = (Mask::of(folder)?, nodes_with_logs(folder, on_note));
    let states = states::admitted(folder, &mask, on_note);
    // A user or a host may be called like a word of the format, such as `leader`.
    for keeps_single_words in [false, true] {
        mask.keeps_single_words = keeps_single_words;
        let temporary = private_directory()?;
        let copy = RunFolder::create(temporary.path())?;
        let mut names = copy_run(folder, &copy, &logs, &mask)?;
        for state in &states {
            names.extend(
                state.copy(folder, &copy, &mask).map_err(io_error("copy a crash state of", folder.path()))?,
            );
        }
        let has_lost_resources = copy.read_resources().is_err() && folder.read_resources().is_ok();
        if has_lost_resources || !judge_folder(copy.path()).is_ok_and(|again| is_alike(judgement, &again)) {
            continue;
        }
        if keeps_single_words {
            on_note(
                "note: a user or a host is called like a word of the record, so a name stays where it is a whole value",
            );
        }
        let written = out.create().and_then(|mut file| {
            write_archive(&copy, &names, &mut file)?;
            file.finish()
        });
        written.map_err(io_error("write", path))?;
        return Ok(());
    }
    Err(format!("a masked copy of {} has another verdict, so nothing was packed; if a file of the run is compressed or a link, restore it", folder.path().display()).into())
}

/// Whether two verdicts differ at most in their sentences, which may name paths.
fn is_alike(one: &Judgement, other: &Judgement) -> bool {
    let [one, other] = [one, other].map(|Judgement { verdict, anomalies }| {
        let checks = verdict.checks.iter().map(|check| (&check.name, check.status));
        let anomalies = anomalies.iter().map(|anomaly| (&anomaly.kind, anomaly.count));
        (verdict.outcome, Vec::from_iter(checks), Vec::from_iter(anomalies))
    });
    one == other
}

/// The size of a file of the run. No link is followed, since it may lead to any file of this machine.
fn size_of_file(folder: &RunFolder, name: &str) -> Option<u64> {
    let mut parts = Path::new(name).ancestors().filter(|part| part.file_name().is_some());
    let has_link = parts.any(|part| folder.path().join(part).is_symlink());
    let file = folder.file(name).metadata().ok()?;
    (file.is_file() && !has_link).then_some(file.len())
}

fn log_of(node: &str) -> String {
    format!("nodes/{node}/{LOG_FILE}")
}

fn nodes_with_logs(folder: &RunFolder, on_note: &dyn Fn(&str)) -> Vec<String> {
    let entries = fs::read_dir(folder.file("nodes")).into_iter().flatten().flatten();
    let mut nodes = Vec::from_iter(entries.filter_map(|entry| entry.file_name().into_string().ok()));
    nodes.sort();
    nodes.retain(|node| match size_of_file(folder, &log_of(node)) {
        Some(bytes) if bytes > LOG_BYTES_MAX => {
            on_note(&format!(
                "note: the log of {node} is left out, since it has more than {} MiB",
                LOG_BYTES_MAX >> 20
            ));
            false
        }
        size => size.is_some(),
    });
    nodes
}

/// Copies what is to be packed, with the logs of these nodes. Returns the names of the files.
fn copy_run(
    from: &RunFolder,
    to: &RunFolder,
    nodes: &[String],
    mask: &Mask,
) -> Result<Vec<String>, RecordError> {
    for name in packed_files().filter(|name| size_of_file(from, name).is_some()) {
        copy_file(from, to, name, mask, |_, _| {}).map_err(io_error("copy", &from.file(name)))?;
    }
    let mut times = LogTimes::read(from).unwrap_or_default();
    for node in nodes {
        // The times refer to offsets in the log, which masking moves.
        let growth = times.nodes.get_mut(node).into_iter();
        let mut lengths = growth.flat_map(|growth| &mut growth.lengths).peekable();
        let move_offsets = |read, written| {
            while let Some((length, _)) = lengths.next_if(|(length, _)| *length <= read) {
                *length = written;
            }
        };
        let name = log_of(node);
        copy_file(from, to, &name, mask, move_offsets).map_err(io_error("copy", &from.file(&name)))?;
    }
    times.write(to)?;
    let entries = fs::read_dir(to.path()).map_err(io_error("list", to.path()))?;
    let files = entries.flatten().filter(|entry| entry.path().is_file());
    let mut names = Vec::from_iter(files.map(|entry| entry.file_name().display().to_string()));
    names.sort();
    names.extend(nodes.iter().map(|node| log_of(node)));
    Ok(names)
}

/// Copies a file through the mask. After each line, `on_line` gets the bytes read and written so far.
fn copy_file(
    from: &RunFolder,
    to: &RunFolder,
    name: &str,
    mask: &Mask,
    mut on_line: impl FnMut(u64, u64),
) -> io::Result<()> {
    let target = to.file(name);
    fs::create_dir_all(target.parent().unwrap_or(to.path()))?;
    let mut input: Box<dyn BufRead> = match mask.commands.file(from, name)? {
        Some(text) => Box::new(io::Cursor::new(text)),
        None => Box::new(BufReader::new(File::open(from.file(name))?)),
    };
    let mut output = BufWriter::new(File::create(target)?);
    let (mut line, mut read, mut written) = (Vec::new(), 0, 0);
    while edges::input::read_line(&mut input, &mut line)? > 0 {
        let text = String::from_utf8_lossy(&line);
        let content = text.trim_end_matches(['\r', '\n']);
        let masked = mask.line(name, content) + &text[content.len()..];
        output.write_all(masked.as_bytes())?;
        read += line.len() as u64;
        written += masked.len() as u64;
        on_line(read, written);
    }
    output.flush()
}
