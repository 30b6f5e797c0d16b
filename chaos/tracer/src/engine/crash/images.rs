//! Copies of the data directory at crash points, and the crash states of each.
//!
//! An image has the files as the node saw them, and what was unsynced. A state is built from it only when it is tried, and a file that has
//! not changed is shared with the image before. So the space grows with the points, and not with their states.
//!
//! A store repeats most operations thousands of times. So of each pair of consecutive operations on kinds of files, only the first three
//! occurrences get an image, and then the 8th, the 64th, the 512th and so on. During the first start of a node no file is torn: hardly
//! any store survives that, and no write is acknowledged yet.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use super::copy::{Copier, Stamp, remove};
use super::{Choice, Choices, Inode, Sequence, State, Strategy, Tree, Unsynced, handle};
use crate::engine::disk::kind_of;
use crate::engine::journal::Journal;
use crate::{ChangeId, CrashState, CrashStates, Loss, Model, Operation, Undone};

/// The space of the images of a node, on disk and in memory. The first start has a quarter of both limits for itself.
const BYTES_MAX: u64 = 512 << 20;
const IMAGES_MAX: usize = 200;
/// A point gets an image the first few times, since the very first is often special; and again whenever it has come so many times as often.
const FIRST_TIMES: u64 = 3;
const REPETITION_FACTOR: u64 = 8;

/// An operation and its kind of file.
type Step = (Operation, String);

pub(in crate::engine) struct Images {
    folder: PathBuf,
    data: PathBuf,
    /// Set while images are made.
    model: Option<Model>,
    is_first_start: bool,
    last_step: Option<Step>,
    last_sync: Option<(String, Instant)>,
    /// How often each step has followed each other one.
    counts: HashMap<(Option<Step>, Step), u64>,
    images: Vec<Image>,
    stamps: HashMap<Stamp, PathBuf>,
    /// The number and the space of the images since the first start, or in it; and the space of the last one.
    used: (usize, u64),
    last_bytes: u64,
    /// The points that have got no image for lack of space.
    left_out: u64,
    unseen: BTreeSet<String>,
    /// Each with the index of its image.
    states: Vec<(usize, Model, Strategy)>,
}

struct Image {
    point: Point,
    ended: Instant,
    /// The point of the power cut.
    cut: Sequence,
    /// Where the copy of each inode is.
    copies: HashMap<Inode, PathBuf>,
    unsynced: Unsynced,
}

/// A moment at which the node is held.
pub(in crate::engine) struct Point {
    shown: String,
    key: (Option<Step>, Step),
    is_first_start: bool,
    last_sync: Option<(String, Instant)>,
    pub(in crate::engine) since: Instant,
}

impl Images {
    pub(in crate::engine) fn new(folder: PathBuf, data: PathBuf) -> Images {
        Images {
            folder,
            data,
            model: None,
            is_first_start: true,
            last_step: None,
            last_sync: None,
            counts: HashMap::new(),
            images: Vec::new(),
            stamps: HashMap::new(),
            used: (0, 0),
            last_bytes: 0,
            left_out: 0,
            unseen: BTreeSet::new(),
            states: Vec::new(),
        }
    }

    pub(in crate::engine) fn begin(&mut self, model: Model) {
        self.model = Some(model);
    }

    pub(in crate::engine) fn end_first_start(&mut self) {
        if std::mem::take(&mut self.is_first_start) {
            self.counts.clear();
            self.used = (0, 0);
        }
    }

    /// Counts an operation that the node is about to make on a file of some kind. Returns the point if it needs an image.
    pub(in crate::engine) fn point(
        &mut self,
        operation: Operation,
        kind: &str,
        name: &Path,
    ) -> Option<Point> {
        self.model?;
        let step = (operation, kind.to_owned());
        let key = (self.last_step.replace(step.clone()), step);
        let name = if name == Path::new(".") { Path::new("the data directory") } else { name };
        let point = self.point_of(key, || format!("before `{operation}` of {}", name.display()));
        if operation == Operation::Sync {
            self.last_sync = Some((name.display().to_string(), Instant::now()));
        }
        point
    }

    /// Counts a second in which the node has had a file mapped: it makes no call for a store into that.
    pub(in crate::engine) fn point_of_mapping(&mut self, kind: String) -> Option<Point> {
        self.model?;
        self.point_of((None, (Operation::Write, kind.clone())), || format!("while {kind} is mapped"))
    }

    fn point_of(&mut self, key: (Option<Step>, Step), shown: impl Fn() -> String) -> Option<Point> {
        let count = self.counts.entry(key.clone()).or_default();
        *count += 1;
        let (is_repeated, share) = (*count > 1, if self.is_first_start { 4 } else { 1 });
        // Repetitions leave room for the points that come late.
        let share = if is_repeated { share * 2 } else { share };
        if *count > FIRST_TIMES && REPETITION_FACTOR.pow(count.ilog(REPETITION_FACTOR)) != *count {
            return None;
        }
        // However large the data is, it gets one image.
        let (images, bytes) = self.used;
        if images > 0
            && ((bytes + self.last_bytes) * share > BYTES_MAX || images * share as usize >= IMAGES_MAX)
        {
            self.left_out += u64::from(!is_repeated);
            return None;
        }
        Some(Point {
            shown: shown(),
            key,
            is_first_start: self.is_first_start,
            last_sync: self.last_sync.clone(),
            since: Instant::now(),
        })
    }

    /// No call on a file may begin meanwhile.
    pub(in crate::engine) fn capture(&mut self, point: Point, journal: &mut Journal) {
        if let Err(error) = self.try_capture(point, journal) {
            self.unseen.insert(format!("the data directory, which cannot be copied ({error})"));
            self.model = None;
        }
    }

    fn try_capture(&mut self, point: Point, journal: &mut Journal) -> io::Result<()> {
        let folder = self.folder.join(self.images.len().to_string());
        remove(&folder)?;
        fs::create_dir_all(&folder)?;
        let mut copier = Copier { earlier: std::mem::take(&mut self.stamps), ..Copier::default() };
        let volatile = journal.volatile();
        copier.earlier.retain(|stamp, _| !volatile.contains(&stamp.0));
        copier.copy(&self.data, &folder.join("data"))?;
        for (number, file) in journal.removed_files().enumerate() {
            copier.copy_open(file, &folder.join(number.to_string()))?;
        }
        // After the copy, since a mapped page that has changed until then has to be among the unsynced ones.
        let unsynced = journal.unsynced()?;
        self.unseen.extend(journal.unseen());
        copier.stamps.retain(|stamp, _| !volatile.contains(&stamp.0));
        (self.stamps, self.last_bytes) = (copier.stamps, copier.bytes + unsynced.bytes());
        self.used = (self.used.0 + 1, self.used.1 + self.last_bytes);
        let ended = Instant::now();
        self.images.push(Image {
            point,
            ended,
            cut: journal.point_at(ended),
            copies: copier.copied,
            unsynced,
        });
        Ok(())
    }

    /// Makes a last image, of a node that has ended, and lists the states in the order in which to try them.
    pub(in crate::engine) fn list(&mut self, seed: u64, journal: &mut Journal) -> io::Result<CrashStates> {
        // All ages are from now, however long the rest takes.
        let now = Instant::now();
        let models = match self.model.take() {
            Some(Model::Posix) => &[Model::Ext4, Model::Posix][..],
            _ => &[Model::Ext4],
        };
        let key = (None, (Operation::Sync, ".".to_owned()));
        let last_sync = self.last_sync.clone();
        self.try_capture(
            Point {
                shown: "at the end of the run".to_owned(),
                key,
                is_first_start: false,
                last_sync,
                since: now,
            },
            journal,
        )?;
        let last = self.images.len() - 1;
        self.images[last].cut = journal.point_at(now);
        let mut ranked =
            vec![((0, false, 0, Reverse(last)), String::new(), (last, Model::Ext4, Strategy::ALL_KEPT))];
        for (index, image) in self.images.iter().enumerate() {
            let Point { key, is_first_start, .. } = &image.point;
            let (mut known, seed) = (HashSet::new(), seed.wrapping_add((index as u64) << 8));
            // That is the first of the list.
            known.extend((index == last).then(|| image.state(Model::Ext4, Strategy::ALL_KEPT).fingerprint()));
            for &model in models {
                let strategies = Strategy::all(&image.unsynced, model, seed);
                let distinct =
                    strategies.filter(|strategy| known.insert(image.state(model, *strategy).fingerprint()));
                // One state of every point comes before further ones, and a point with unsynced names or a rare one before the others. The
                // later a moment is, the more writes it has to have.
                let (is_plain, count) = (
                    image.unsynced.count_changes(model) == 0,
                    self.counts.get(key).map_or(0, |count| *count),
                );
                let rank = |turn: usize| {
                    if index == 0 && *is_first_start {
                        1
                    } else {
                        2 + turn.div_ceil(2) + usize::from(*is_first_start)
                    }
                };
                ranked.extend(distinct.enumerate().map(|(turn, strategy)| {
                    let class = format!("{key:?} {is_first_start} {model} {turn}");
                    (
                        (rank(turn), is_plain && index < last, count, Reverse(index)),
                        class,
                        (index, model, strategy),
                    )
                }));
            }
        }
        ranked.sort_by_key(|(rank, ..)| *rank);
        self.states = ranked.iter().map(|(.., state)| *state).collect();
        let states = ranked.into_iter().map(|(_, class, (index, model, strategy))| {
            let image = &self.images[index];
            let (_, (_, files)) = &image.point.key;
            CrashState {
                image: index,
                point: image.point.shown.clone(),
                files: files.clone(),
                class,
                age: now.saturating_duration_since(image.ended),
                last_sync: image
                    .point
                    .last_sync
                    .clone()
                    .map(|(file, at)| (file, now.saturating_duration_since(at))),
                is_first_start: image.point.is_first_start,
                model,
                undone: image.state(model, strategy).loss.undone,
            }
        });
        let holds = self.images[..last].iter().map(|image| (now - image.point.since, now - image.ended));
        Ok(CrashStates {
            states: states.collect(),
            holds: holds.collect(),
            left_out: self.left_out,
            unseen: self.unseen.clone(),
            outside: journal.written_outside(),
        })
    }

    /// Builds a state of the list at a path, or else in the place of the data: whole, or with `only` some of its losses. Returns what it
    /// lacks.
    pub(in crate::engine) fn build(
        &self,
        state: usize,
        only: Option<&BTreeSet<ChangeId>>,
        into: Option<&Path>,
    ) -> io::Result<(Loss, Vec<Undone>)> {
        let &(index, model, strategy) = self.states.get(state).ok_or(io::ErrorKind::NotFound)?;
        let (image, folder, removed) =
            (&self.images[index], self.folder.join(index.to_string()), self.folder.join("removed"));
        let state =
            only.map_or_else(|| image.state(model, strategy), |only| image.reduced(model, strategy, only));
        let mut tree = HashMap::new();
        let mut copier = replace(&folder.join("data"), into.unwrap_or(&self.data))?;
        fs::create_dir_all(&removed)?;
        for (number, original) in BTreeSet::from_iter(state.inodes()).into_iter().enumerate() {
            let Some(in_image) = image.copies.get(&original) else {
                continue;
            };
            let key = super::inode(&fs::symlink_metadata(in_image)?);
            if !copier.copied.contains_key(&key) {
                copier.copy(in_image, &removed.join(number.to_string()))?;
            }
            tree.insert(original, handle(&copier.copied[&key])?);
        }
        let applied = Tree(tree).apply(&state);
        remove(&removed).and(applied)?;
        let age = |at: Sequence| Duration::from_nanos(image.cut.saturating_sub(at));
        let undone = Vec::from_iter(state.undone.iter().map(|lost| Undone {
            id: image.id(lost.choice),
            shown: lost.shown(),
            kind: kind_of(&lost.what),
            what: lost.what.clone(),
            is_of_name: lost.is_of_name(),
            age: lost.made().map(age),
            sync_age: lost.synced.map(age),
        }));
        Ok((state.loss, undone))
    }

    /// Replaces the data with a copy of another directory or file.
    pub(in crate::engine) fn replace_data(&self, from: &Path) -> io::Result<()> {
        replace(from, &self.data).map(drop)
    }
}

/// A directory at `to` stays the same one, since it may be mounted somewhere.
fn replace(from: &Path, to: &Path) -> io::Result<Copier> {
    if to.is_dir() && from.is_dir() {
        fs::read_dir(to)?.try_for_each(|entry| remove(&entry?.path()))?;
    } else {
        remove(to)?;
    }
    let mut copier = Copier::default();
    copier.copy(from, to).map(|()| copier)
}

impl Image {
    fn state(&self, model: Model, strategy: Strategy) -> State {
        self.chosen(model, &mut strategy.choices(&self.unsynced, model))
    }

    fn id(&self, choice: Choice) -> ChangeId {
        match choice {
            Choice::Change(_, Some(file)) if self.point.is_first_start => ChangeId::Data(file),
            Choice::Change(index, _) => ChangeId::Metadata(index),
            Choice::Length(file) | Choice::Data(file) => ChangeId::Data(file),
        }
    }

    /// The state of a strategy with `only` some of its losses.
    fn reduced(&self, model: Model, strategy: Strategy, only: &BTreeSet<ChangeId>) -> State {
        // A torn file has to stay torn in the same places, however many random numbers the others take.
        let mut original = strategy.choices(&self.unsynced, model);
        let mut answers = HashMap::<Inode, VecDeque<usize>>::new();
        self.chosen(model, &mut |choice: Choice, options: usize| {
            let answer = original.choose(choice, options);
            if let ChangeId::Data(file) = self.id(choice) {
                answers.entry(file).or_default().push_back(answer);
            }
            answer
        });
        self.chosen(model, &mut |choice: Choice, options: usize| match self.id(choice) {
            id if !only.contains(&id) => options - 1,
            ChangeId::Metadata(_) => 0,
            ChangeId::Data(file) => {
                answers.get_mut(&file).and_then(VecDeque::pop_front).unwrap_or(0).min(options - 1)
            }
        })
    }

    fn chosen(&self, model: Model, choices: &mut dyn Choices) -> State {
        if !self.point.is_first_start {
            return self.unsynced.state(model, choices);
        }
        // Hardly any store survives a torn file while it creates its first ones, and nothing is acknowledged yet. So each file is either as
        // it was last synced, or whole.
        let mut is_whole = HashMap::new();
        let mut whole = |choice: Choice, options: usize| match choice {
            Choice::Change(_, None) => choices.choose(choice, options),
            Choice::Change(_, Some(file)) | Choice::Length(file) | Choice::Data(file) => {
                *is_whole.entry(file).or_insert_with(|| choices.choose(Choice::Data(file), 2)) * (options - 1)
            }
        };
        self.unsynced.state(model, &mut whole)
    }
}
