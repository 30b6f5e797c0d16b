//! Reads a store file.

use std::io;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Once, PoisonError};

use notation::yaml::{Location, Problem, parse_yaml, read_yaml, show_problems};

use crate::check;
use crate::model::Definition;

/// A valid store file.
#[derive(Debug)]
pub struct StoreFile {
    /// The absolute path of the file.
    pub path: PathBuf,
    /// The file's contents.
    pub text: String,
    definition: Definition,
    /// The same file as `loadgen` reads it, if that differs.
    load: Option<Box<StoreFile>>,
    /// A command may read the file several times.
    warned: Once,
}

/// Why a store file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file cannot be read.
    #[error("cannot read the store file {}: {source}", path.display())]
    Read {
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// The file has mistakes.
    #[error("{}", render(path, text, problems))]
    Invalid {
        path: PathBuf,
        /// The file's contents.
        text: String,
        /// The mistakes.
        problems: Vec<Problem>,
    },
}

impl FileError {
    /// Fails if there are problems.
    fn of(path: &Path, text: &str, problems: Vec<Problem>) -> Result<(), FileError> {
        if problems.is_empty() {
            return Ok(());
        }
        Err(FileError::Invalid { path: path.to_owned(), text: text.to_owned(), problems })
    }
}

fn render(path: &Path, text: &str, problems: &[Problem]) -> String {
    let file = path.display().to_string();
    show_problems(problems, "\n", |problem| problem.describe(&file, text))
}

impl StoreFile {
    /// Reads the file at `path`.
    pub fn read(path: &Path) -> Result<&'static StoreFile, FileError> {
        let read = read_yaml(path, |text| StoreFile::parse(path, text));
        let file = read.map_err(|source| FileError::Read { path: path.to_owned(), source })??;
        FileError::of(path, &file.text, check::implausibilities(file))?;
        FileError::of(path, &file.text, check::misplaced_variables(file))?;
        file.warned.call_once(|| {
            for warning in check::unexpanded_variables(file) {
                edges::say!("warning: {}", warning.describe(&path.display().to_string(), &file.text));
            }
        });
        Ok(file)
    }

    /// The file at `path` with these contents; it need not exist. The same arguments give the same reference.
    pub fn parse(path: &Path, text: &str) -> Result<&'static StoreFile, FileError> {
        static PARSED: Mutex<Vec<&'static StoreFile>> = Mutex::new(Vec::new());
        let mut parsed = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        // The path may have been converted to a string, and lost the bytes that are not UTF-8.
        let as_text = |path: &Path| PathBuf::from(path.display().to_string());
        if let Some(known) =
            parsed.iter().find(|file| file.text == text && as_text(&file.path) == as_text(&absolute))
        {
            return Ok(known);
        }
        FileError::of(path, text, check::unknown_format(text).into_iter().collect())?;
        let read = |change: fn(Definition) -> Definition| {
            let definition = parse_yaml(text).map(change).map_err(|problem| FileError::Invalid {
                path: path.to_owned(),
                text: text.to_owned(),
                problems: vec![check::with_advice_on_quotes(problem, text)],
            })?;
            FileError::of(path, text, check::problems(&definition, text)).map(|()| StoreFile {
                path: absolute.clone(),
                text: text.to_owned(),
                definition,
                load: None,
                warned: Once::new(),
            })
        };
        let mut file = read(|definition| definition)?;
        if file.loadgen.is_some() {
            file.load = Some(Box::new(read(Definition::into_load)?));
        }
        let file = Box::leak(Box::new(file));
        parsed.push(file);
        Ok(file)
    }

    /// A file that is compiled in, which tests have shown to be valid. Messages call it `NAME.yaml`.
    pub fn built_in(name: &str, text: &str) -> &'static StoreFile {
        let parsed = StoreFile::parse(&Path::new("/").join(format!("{name}.yaml")), text);
        parsed.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Whether the file is [compiled in](StoreFile::built_in), so that a user cannot open it.
    pub fn is_built_in(&self) -> bool {
        self.here() == Path::new("/") && !self.path.exists()
    }

    /// The same file with the fields under `loadgen` in force.
    pub fn for_load(&self) -> &StoreFile {
        self.load.as_deref().unwrap_or(self)
    }

    /// The directory of the file: `{here}`.
    pub fn here(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("/"))
    }

    /// A place in the file for messages, as `my-store.yaml:12`.
    pub fn cite(&self, location: Option<Location>) -> String {
        let name = self.path.file_name().unwrap_or_default().display();
        match location {
            Some(location) => format!("{name}:{}", location.line),
            None => name.to_string(),
        }
    }
}

impl PartialEq for StoreFile {
    fn eq(&self, other: &StoreFile) -> bool {
        (&self.path, &self.text) == (&other.path, &other.text)
    }
}

impl Eq for StoreFile {}

impl Deref for StoreFile {
    type Target = Definition;

    fn deref(&self) -> &Definition {
        &self.definition
    }
}
