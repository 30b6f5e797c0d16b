//! Where a page is, and so how it leads to other files.

use std::path::{Path, PathBuf};

use record::{REPORT_FILE, format};

/// Where a document will be read.
#[derive(Debug, Clone, Copy)]
pub enum Place<'a> {
    /// As a page in this file.
    File(&'a Path),
    /// As the page of this directory on a site. There, the page of each run has the name `page`, and there are no other files.
    Site { directory: &'a Path, page: &'a str },
    /// In a stream, or not as a page: nothing is linked.
    Nowhere,
}

impl<'a> Place<'a> {
    pub(crate) fn file(self) -> Option<&'a Path> {
        if let Place::File(page) = self { Some(page) } else { None }
    }

    /// The relative URL of a file, if that exists.
    pub fn link(self, file: &Path) -> Option<String> {
        let way = match self {
            Place::File(page) => way_from(page, file)?,
            Place::Site { directory, page } => file
                .strip_prefix(directory)
                .ok()
                .filter(|way| way.ends_with(REPORT_FILE))?
                .with_file_name(page),
            Place::Nowhere => return None,
        };
        Some(format::relative_url(&way))
    }

    /// A path as the reader is told it. A site names no directory of this machine.
    pub fn name(self, path: &Path) -> String {
        match self {
            Place::Site { directory, .. } => path.strip_prefix(directory).unwrap_or(path),
            Place::File(_) | Place::Nowhere => path,
        }
        .display()
        .to_string()
    }
}

/// The relative path from the directory of a file to another path, if that exists.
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
