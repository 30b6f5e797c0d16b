//! `index --site`: the index and the report of every run, in a directory for any static host.
//!
//! The reports are rendered from the records, so that all pages are of one version, and nothing else of a run gets into
//! the site. `site.json` lists its files. A directory with any other file is refused, so an update only replaces and removes
//! what an earlier one wrote. What belongs to a checkout for GitHub Pages may be there, and is left alone.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use edges::input::read_document;
use record::{OutputFile, RecordError, Run, RunFolder, format, io_error};

use super::{CommandError, note};
use crate::JudgedRun;
use crate::detail::Detail;
use crate::document::{Document, Place};
use crate::html::{RecordFiles, index_page};
use crate::index::{INDEX_PAGE, Index, IndexedHunt, TO_INDEX};

/// The list of the files, as relative URLs.
const SITE_FILE: &str = "site.json";
/// Without this file, GitHub Pages leaves out directories whose names begin with an underscore.
const NO_JEKYLL_FILE: &str = ".nojekyll";
/// The repository and the domain of a site on GitHub Pages, at its top level.
const PRESERVED: [&str; 2] = [".git", "CNAME"];

/// Writes the site, or brings it up to date, and returns the path of its index.
pub(super) fn write(
    site: &Path,
    runs: &Path,
    mut index: Index,
    mut hunts: Vec<IndexedHunt>,
) -> Result<PathBuf, CommandError> {
    let listed = listed(site)?;
    let present = present(site, &listed)?;
    for run in &mut index.runs {
        run.page = Some(page_of(&run.folder));
    }
    for hunt in &mut hunts {
        hunt.page = Some(page_of(&hunt.folder));
    }
    let pages = index.runs.iter().map(|run| &run.page);
    let pages = pages.chain(hunts.iter().map(|hunt| &hunt.page)).filter_map(Option::as_deref);
    let others = [INDEX_PAGE, SITE_FILE, NO_JEKYLL_FILE].map(Path::new);
    let files: BTreeSet<String> = pages.chain(others).map(format::relative_url).collect();
    // The list is written first, so that an interrupted call leaves nothing that the next one would refuse.
    write_list(site, listed.union(&files))?;
    for run in &index.runs {
        let folder = RunFolder::open(runs.join(&run.folder))?;
        let record = Run::read(&folder)?;
        let (judged, detail) =
            (JudgedRun::read(&folder, &record).in_folder(folder.name()), Detail::read(&folder, &record));
        let judged = JudgedRun { has_folder: false, ..judged };
        write_page(site, &run.folder, judged.page_document(&detail, RecordFiles::Unpublished))?;
    }
    for IndexedHunt { folder, hunt, .. } in &hunts {
        let directory = &runs.join(folder);
        let place = Place::Site { directory, page: INDEX_PAGE };
        write_page(site, folder, crate::hunt_document(hunt, directory, place))?;
    }
    // The site has none of these pages: they name directories of this machine.
    index.pages.clear();
    hide_paths(&mut index.notes);
    let path = site.join(INDEX_PAGE);
    write_file(&path, index_page(&index, &hunts, "Whitewater").as_bytes())?;
    write_file(&site.join(NO_JEKYLL_FILE), b"")?;
    for file in present {
        if !files.contains(&format::relative_url(&file)) {
            remove(site, &file)?;
        }
    }
    write_list(site, files.iter())?;
    Ok(path)
}

/// Where the report of a run is in the site. This only depends on the run folder, so that links stay valid.
fn page_of(folder: &Path) -> PathBuf {
    Path::new("runs").join(folder).join(INDEX_PAGE)
}

/// Writes the page of the run or hunt in a folder, with the way to the index.
fn write_page(site: &Path, folder: &Path, mut document: Document) -> Result<(), CommandError> {
    let page = page_of(folder);
    document.above.push((TO_INDEX, "../".repeat(page.components().count() - 1) + INDEX_PAGE));
    write_file(&site.join(page), document.page().as_bytes())
}

/// Prints the notes, which name directories of this machine, and replaces them in the page with their count.
fn hide_paths(notes: &mut Vec<String>) {
    notes.iter().for_each(|text| note(text));
    if !notes.is_empty() {
        let items = format::plural(notes.len() as u64, "item");
        *notes = vec![format!("{items} could not be read, so this page may be incomplete.")];
    }
}

/// The files of the site according to its list; none if there is no site yet.
fn listed(site: &Path) -> Result<BTreeSet<String>, CommandError> {
    let path = site.join(SITE_FILE);
    let text = match read_document(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(BTreeSet::new()),
        text => text.map_err(io_error("read", &path))?,
    };
    serde_json::from_slice(&text).map_err(|source| RecordError::Malformed { path, source }.into())
}

/// The files that are in the directory, except for [`PRESERVED`]. An unlisted file is an error.
fn present(site: &Path, listed: &BTreeSet<String>) -> Result<Vec<PathBuf>, CommandError> {
    let is_listed = |file: &Path| listed.contains(&format::relative_url(file));
    let (mut files, mut folders) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(folder) = folders.pop() {
        let path = site.join(&folder);
        let entries = match fs::read_dir(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            entries => entries.map_err(io_error("list", &path))?,
        };
        for entry in entries {
            let entry = entry.map_err(io_error("list", &path))?;
            let file = folder.join(entry.file_name());
            if PRESERVED.iter().any(|name| file == Path::new(name)) {
                continue;
            }
            let kind = entry.file_type().map_err(io_error("list", &path))?;
            let unfinished = OutputFile::replaced_by(&file);
            let is_ours = is_listed(&file) || unfinished.is_some_and(|replaced| is_listed(&replaced));
            if kind.is_dir() {
                folders.push(file);
            } else if kind.is_file() && is_ours {
                files.push(file);
            } else {
                return Err(CommandError::usage(format!(
                    "{} is not from an earlier `--site`; choose another folder",
                    site.join(file).display()
                )));
            }
        }
    }
    Ok(files)
}

fn write_list<'a>(site: &Path, files: impl Iterator<Item = &'a String>) -> Result<(), CommandError> {
    let files: Vec<&String> = files.collect();
    let text = serde_json::to_string_pretty(&files).map_err(io::Error::from)? + "\n";
    write_file(&site.join(SITE_FILE), text.as_bytes())
}

/// Writes a file unless it has this content, because tools that upload a site go by the times of its files.
fn write_file(path: &Path, content: &[u8]) -> Result<(), CommandError> {
    if read_document(path).is_ok_and(|present| present == content) {
        return Ok(());
    }
    let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = folder.and_then(|()| OutputFile::write(path, content));
    written.map_err(|source| io_error("write", path)(source).into())
}

/// Removes a file, and the directories that are empty then.
fn remove(site: &Path, file: &Path) -> Result<(), CommandError> {
    let path = site.join(file);
    fs::remove_file(&path).map_err(io_error("remove", &path))?;
    for folder in file.ancestors().skip(1) {
        if fs::remove_dir(site.join(folder)).is_err() {
            break;
        }
    }
    Ok(())
}
