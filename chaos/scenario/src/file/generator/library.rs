//! The files that the generator draws from.

use std::path::Path;
use std::sync::LazyLock;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_yaml::Value;
use server::mutants::Mutant;
use storefile::model::Episodes;

use super::choice::{Read, Topic, Weighted, decide};
use super::draft::Draft;
use super::sweep::Sweep;
use crate::fault::episode::{Episode, Step};
use crate::file::model::Arguments;
use crate::file::{Group, Spanned};

/// In a build with planted bugs: a directory whose files replace those of the same name.
const REPLACEMENTS: &str = "WHITEWATER_GENERATOR";
/// How often [`Library::check`] makes the choices of each entry.
const SAMPLES: u64 = 16;

/// All that can be drawn.
pub(super) struct Library {
    pub(super) runs: Runs,
    pub(super) patterns: Vec<Weighted>,
    pub(super) steps: Steps,
    pub(super) sweep: Sweep,
    /// The `episodes` section for the reference store, which has no store file.
    pub(super) reference_store: Episodes,
}

/// `runs.yaml`, which explains the fields.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Runs {
    pub(super) sizes: Vec<u32>,
    pub(super) patterns: usize,
    pub(super) faults: usize,
    pub(super) regular: Vec<Weighted>,
    pub(super) every: usize,
    pub(super) free: u32,
    pub(super) extended: u32,
    pub(super) hurried: u32,
    pub(super) loads: Vec<Weighted>,
    pub(super) auxiliary: Value,
    pub(super) backgrounds: Vec<Weighted>,
    pub(super) permuted: u32,
    pub(super) shaped: u32,
    pub(super) shapes: Vec<Weighted>,
    pub(super) followed: u32,
}

/// `steps.yaml`, which explains the fields.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Steps {
    pub(super) roles: Value,
    pub(super) length: Value,
    pub(super) starts: Vec<Weighted>,
    pub(super) common: Vec<Weighted>,
    pub(super) faults: Vec<Weighted>,
    pub(super) follow_up: FollowUp,
}

/// [`Steps::follow_up`].
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FollowUp {
    pub(super) node: Value,
    pub(super) in_place: u32,
    pub(super) roles: Value,
    pub(super) length: Value,
    pub(super) again: Vec<Weighted>,
    pub(super) starts: Vec<Weighted>,
    pub(super) needed: Vec<Weighted>,
}

/// An entry of [`Runs::loads`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Load {
    pub(super) groups: Vec<Group>,
    pub(super) value_size: u32,
    pub(super) key_size: Option<u32>,
}

/// [`Runs::auxiliary`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Auxiliary {
    pub(super) watches: u32,
    pub(super) scans: u32,
    pub(super) sessions: u32,
    #[serde(default)]
    pub(super) arguments: Arguments,
    pub(super) operator: Option<bool>,
    /// It applies to the runs with varied arguments.
    pub(super) vary_nodes: Option<bool>,
}

/// An entry of [`Runs::backgrounds`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Background {
    pub(super) steps: Vec<Spanned<Step>>,
}

impl Library {
    /// The library, or what is wrong with the files that replace the built-in ones.
    pub(super) fn get() -> Result<&'static Library, &'static str> {
        static LIBRARY: LazyLock<Result<Library, String>> =
            LazyLock::new(|| match std::env::var_os(REPLACEMENTS).filter(|_| !Mutant::all().is_empty()) {
                None => Library::read(None),
                Some(folder) => Library::read(Some(folder.as_ref()))
                    .and_then(|library| library.check().map(|()| library))
                    .map_err(|error| format!("{REPLACEMENTS}: {error}")),
            });
        LIBRARY.as_ref().map_err(String::as_str)
    }

    fn read(folder: Option<&Path>) -> Result<Library, String> {
        if let Some(folder) = folder.filter(|folder| !folder.is_dir()) {
            return Err(format!("{} is no directory", folder.display()));
        }
        Ok(Library {
            runs: file(folder, "runs.yaml", include_str!("../../../../generator/runs.yaml"))?,
            patterns: file(folder, "patterns.yaml", include_str!("../../../../generator/patterns.yaml"))?,
            steps: file(folder, "steps.yaml", include_str!("../../../../generator/steps.yaml"))?,
            sweep: file(folder, "sweep.yaml", include_str!("../../../../generator/sweep.yaml"))?,
            reference_store: file(folder, "raft.yaml", include_str!("../../../../generator/raft.yaml"))?,
        })
    }

    /// Checks the syntax of what the entries stand for.
    pub(super) fn check(&self) -> Result<(), String> {
        let (runs, steps) = (&self.runs, &self.steps);
        for sample in 0..SAMPLES {
            let rng = &mut Topic::Episode.rng(0, sample);
            decide(&runs.auxiliary, rng).read::<Auxiliary>()?;
            decide(&steps.length, rng).read::<u64>()?;
            decide(&steps.follow_up.length, rng).read::<usize>()?;
            for load in &runs.loads {
                load.decide(rng).read::<Load>()?;
            }
            for background in &runs.backgrounds {
                background.decide(rng).read::<Background>()?;
            }
            for pattern in self.patterns.iter().chain(&runs.regular) {
                Draft::of(pattern, rng).episode(3).read::<Episode>()?;
            }
            let mut free = Draft::free(&steps.roles, rng);
            for fault in steps.common.iter().chain(&steps.faults) {
                free.add(fault, &steps.starts, rng);
            }
            free.episode(3).read::<Episode>()?;
            let follow_up = &steps.follow_up;
            let mut following = Draft::free(&follow_up.roles, rng);
            for fault in follow_up.again.iter().chain(&follow_up.needed) {
                following.add(fault, &follow_up.starts, rng);
            }
            following.inherit(decide(&follow_up.node, rng), rng);
            following.episode(3).read::<Episode>()?;
            for shape in &runs.shapes {
                free.shaped(shape.decide(rng), u32::MAX).episode(3).read::<Episode>()?;
            }
        }
        Ok(())
    }
}

fn file<T: DeserializeOwned>(folder: Option<&Path>, name: &str, built_in: &str) -> Result<T, String> {
    let text = match folder.map(|folder| folder.join(name)).filter(|path| path.exists()) {
        Some(path) => {
            edges::text_file::read(&path).map_err(|error| format!("cannot read {name}: {error}"))?
        }
        None => built_in.to_owned(),
    };
    serde_yaml::from_str(&text).map_err(|error| format!("{name}: {error}"))
}
