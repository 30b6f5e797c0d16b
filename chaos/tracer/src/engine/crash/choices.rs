//! Decides which of the states that a model allows a power cut leaves.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{Inode, Unsynced};
use crate::Model;

/// Of more unsynced changes or files at one moment, only so many get a state of their own.
const VARIED_MAX: usize = 12;
const TORN_STATES: u64 = 4;

/// What a model leaves open.
#[derive(Clone, Copy)]
pub(in crate::engine) enum Choice {
    /// Whether the change of metadata with this index survives. A resize has its file.
    Change(usize, Option<Inode>),
    /// How much of what was appended to a file survives.
    Length(Inode),
    /// Which version of a page or a sector of a file survives.
    Data(Inode),
}

pub(in crate::engine) trait Choices {
    /// One of so many options, of which 0 loses most.
    fn choose(&mut self, choice: Choice, options: usize) -> usize;
}

/// A way to choose.
#[derive(Clone, Copy)]
pub(in crate::engine) enum Strategy {
    /// So many changes of metadata survive, and either all data or none.
    Prefix { changes: usize, keeps_data: bool },
    /// All names survive, and the data either of all files but this one, or only of this one.
    File { inode: Inode, keeps_others: bool },
    /// All survives but the change with this index, and those that need it.
    Change(usize),
    /// A random part survives.
    Torn(u64),
}

impl Strategy {
    pub(in crate::engine) const ALL_LOST: Strategy = Strategy::Prefix { changes: 0, keeps_data: false };
    pub(in crate::engine) const ALL_KEPT: Strategy =
        Strategy::Prefix { changes: usize::MAX, keeps_data: true };

    /// The strategies for the crash states of one moment, the most telling first.
    pub(super) fn all(unsynced: &Unsynced, model: Model, seed: u64) -> impl Iterator<Item = Strategy> {
        let count = unsynced.count_changes(model);
        let newest = (0..count).rev().take(VARIED_MAX);
        let extremes =
            [Strategy::Prefix { changes: count, keeps_data: false }, Strategy::ALL_LOST, Strategy::ALL_KEPT];
        let prefixes = newest
            .clone()
            .flat_map(|changes| [false, true].map(|keeps_data| Strategy::Prefix { changes, keeps_data }));
        let files = unsynced.files.iter().take(VARIED_MAX);
        let files = files.flat_map(|file| {
            [true, false].map(|keeps_others| Strategy::File { inode: file.inode, keeps_others })
        });
        let torn = move |number: u64| Strategy::Torn(seed.wrapping_add(number));
        extremes
            .into_iter()
            .chain([torn(0)])
            .chain(files)
            .chain(prefixes)
            .chain(newest.map(Strategy::Change))
            .chain((1..TORN_STATES).map(torn))
    }

    pub(in crate::engine) fn choices(self, unsynced: &Unsynced, model: Model) -> impl Choices + use<> {
        let mut rng = ChaCha8Rng::seed_from_u64(if let Strategy::Torn(seed) = self { seed } else { 0 });
        let prefix = rng.random_range(0..=unsynced.count_changes(model));
        move |choice: Choice, options: usize| {
            let keeps = match (self, choice) {
                (Strategy::Prefix { changes, .. }, Choice::Change(index, _)) => index < changes,
                (Strategy::Prefix { keeps_data, .. }, _) => keeps_data,
                (Strategy::File { .. }, Choice::Change(..)) => true,
                (Strategy::File { inode, keeps_others }, Choice::Length(file) | Choice::Data(file)) => {
                    (file != inode) == keeps_others
                }
                (Strategy::Change(lost), Choice::Change(index, _)) => index != lost,
                (Strategy::Change(_), _) => true,
                (Strategy::Torn(_), Choice::Change(index, _)) => {
                    index < prefix && (model == Model::Ext4 || rng.random_ratio(3, 4))
                }
                (Strategy::Torn(_), Choice::Data(_)) if rng.random_ratio(3, 4) => rng.random(),
                (Strategy::Torn(_), _) => return rng.random_range(0..options),
            };
            if keeps { options - 1 } else { 0 }
        }
    }
}

impl<F: FnMut(Choice, usize) -> usize> Choices for F {
    fn choose(&mut self, choice: Choice, options: usize) -> usize {
        self(choice, options)
    }
}
