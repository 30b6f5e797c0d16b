//! The identity of a node, and of the peers it has met, in its data directory.
//!
//! A node's name is configured. Its votes and acknowledged entries exist only in its data directory, so peers check
//! more than the name:
//!
//! * the **store** ID is random and made with the directory: a lost or emptied directory is another store;
//! * the **incarnation** is a new random number at each start and each recovery of lost data, renewed while the node
//!   runs: a directory that lacks an incarnation which peers have met is an older copy, and has lost what was
//!   acknowledged since then;
//! * the **cluster** ID is random and made with the first command of the log: nodes of different clusters never
//!   exchange entries.
//!
//! `identity` holds only the store ID, as in the first release. `identity.v2` holds everything, one fact per line:
//!
//! ```text
//! format 2
//! store 00000000000000c8
//! cluster 5f0c3a1b2d4e6f70
//! address localhost:50051
//! moved                              peers may know an older address
//! incarnation 0000000300001a2b       the last renewal in each start, the current one last
//! covered 2                          data lost in starts up to this number was recovered
//! met node2 1f2a…                    the last known incarnation of another node
//! ```
//!
//! Each line ends with a checksum. A directory of the first release has no `identity.v2`; the first start creates it.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use crate::disk::Disk;

const STORE_FILE: &str = "identity";
const FILE: &str = "identity.v2";
const FORMAT: &str = "2";

/// The lower bits of an incarnation count its renewals.
const RENEWAL_BITS: u32 = 16;

/// Incarnations kept. If a peer last met an older one, the node fetches its data anew, which costs only time.
const INCARNATIONS_MAX: usize = 1000;

/// Starts that an absent peer may have seen, beyond the known ones, while a node recovers lost data.
const UNSEEN_STARTS_MAX: u64 = 1000;

/// The identity of a node, as its data directory holds it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identity {
    pub store_id: u64,
    /// The ID of the cluster; 0 while it is unknown.
    pub cluster_id: u64,
    /// The node's address at its last start; empty if it was unknown.
    pub address: String,
    /// Whether the node's address has changed, so that peers need to learn the new one.
    pub moved: bool,
    /// The last renewal in each start, the current one last: a counter in the upper half, and random bits in the lower, to
    /// which each renewal adds one.
    pub incarnations: Vec<u64>,
    /// Data lost in starts up to this number has been recovered. What is acknowledged after the recovery belongs to later
    /// numbers.
    pub recovered_up_to: u64,
    /// The last known incarnation of each peer, by name.
    pub last_met: BTreeMap<String, u64>,
}

/// Why the identity cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The disk failed, or is full.
    #[error("cannot {action} {}", path.display())]
    Disk {
        /// The failed operation.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Neither file holds the store ID.
    #[error(
        "{} holds no store ID but {found:?}; remove this file, and the node gets a new ID: if its cluster has other nodes, it \
         recovers its data from them before it votes",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The content of the file.
        found: String,
    },
    /// A later release wrote the file.
    #[error(
        "{} has format {found}, this program reads only format {FORMAT}; start the release that wrote it",
        path.display()
    )]
    Version {
        /// The file.
        path: PathBuf,
        /// The format of the file.
        found: String,
    },
}

impl IdentityError {
    /// Whether there was no space on the disk.
    pub(crate) fn is_full(&self) -> bool {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        matches!(self, IdentityError::Disk { source, .. } if matches!(source.kind(), StorageFull | QuotaExceeded))
    }
}

impl Identity {
    /// Reads the identity from a data directory. Without a log in it the directory is a new store, whose identity is
    /// written at once: otherwise a crash could combine the identity of the old store with the log of the new one. Call
    /// it with the lock of the log held, and before opening the log. `random` returns new IDs.
    pub fn open(
        disk: &dyn Disk,
        data_dir: &Path,
        mut random: impl FnMut() -> u64,
    ) -> Result<Identity, IdentityError> {
        let has_log = has_log(disk, data_dir)?;
        let store_file = data_dir.join(STORE_FILE);
        let store = read(disk, &store_file)?;
        let store = store.map(|text| without_checksum(text.trim_end()).and_then(parse_id).ok_or(text));
        let known = Identity::read(disk, &data_dir.join(FILE))?;
        if !has_log {
            if store.is_some() || known.is_some() {
                tracing::warn!(dir = %data_dir.display(), "the log is gone, so this is a new store: the node recovers its data from the others before it votes");
            }
            let identity = Identity::new(random());
            identity.save(disk, data_dir)?;
            return Ok(identity);
        }
        match (store, known) {
            // An earlier release may have turned this directory into another store in between.
            (Some(Ok(store_id)), Some(known)) if known.store_id == store_id => Ok(known),
            (Some(Ok(store_id)), _) => Ok(Identity::new(store_id)),
            (_, Some(known)) => {
                tracing::warn!(file = %store_file.display(), "the store ID was damaged or missing; using the one in {FILE}");
                Ok(known)
            }
            (None, None) => {
                tracing::warn!(file = %store_file.display(), "the store ID is missing although the log exists: the node gets a new ID, and recovers its data from the others, if there are any, before it votes");
                Ok(Identity::new(random()))
            }
            (Some(Err(found)), None) => Err(IdentityError::Damaged { path: store_file, found }),
        }
    }

    /// What is left of the identity in a directory without a log, before [`Identity::open`] makes that a new store. `None`
    /// if there is a log.
    pub(crate) fn without_log(disk: &dyn Disk, data_dir: &Path) -> Result<Option<Identity>, IdentityError> {
        if has_log(disk, data_dir)? {
            return Ok(None);
        }
        Identity::read(disk, &data_dir.join(FILE)).map(|known| Some(known.unwrap_or_default()))
    }

    fn new(store_id: u64) -> Identity {
        Identity {
            // 0 means no store.
            store_id: store_id.max(1),
            ..Identity::default()
        }
    }

    /// Starts a new incarnation. `address` is the node's address, or empty if unknown.
    pub fn start_incarnation(&mut self, random: u64, address: &str) {
        if !address.is_empty() {
            self.moved |= !self.address.is_empty() && self.address != address;
            address.clone_into(&mut self.address);
        }
        let known = self.incarnations.iter().map(|known| count(*known));
        let latest = known.max().unwrap_or_default().max(self.recovered_up_to);
        self.incarnations.push((latest + 1) << 32 | random & u64::from(u32::MAX));
        let too_many = self.incarnations.len().saturating_sub(INCARNATIONS_MAX);
        self.incarnations.drain(..too_many);
    }

    /// Renews the current incarnation. Earlier copies of the directory lack the new one. `random` is used only if the incarnation has
    /// no renewals left.
    pub fn renew_incarnation(&mut self, random: u64) {
        match self.incarnations.last_mut() {
            Some(last) if is_same_start(*last, *last + 1) => *last += 1,
            _ => self.start_incarnation(random, ""),
        }
    }

    /// Whether this directory has the data of an incarnation, or has recovered it.
    pub fn has_data_of(&self, incarnation: u64) -> bool {
        let mut known = self.incarnations.iter();
        known.any(|known| includes(*known, incarnation)) || self.has_recovered(incarnation)
    }

    /// Whether the data of an incarnation was lost and then recovered.
    pub fn has_recovered(&self, incarnation: u64) -> bool {
        self.recovered_up_to > 0 && count(incarnation) <= self.recovered_up_to
    }

    /// Records that this node recovers all data before it votes, so that the loss of these incarnations, and of others
    /// from that time, no longer matters. Start a new incarnation afterwards: otherwise a later loss would not matter either.
    pub fn mark_recovered(&mut self, forgotten: &[u64]) {
        let known = self.incarnations.iter().chain(forgotten).map(|known| count(*known));
        self.recovered_up_to = known.max().unwrap_or_default() + UNSEEN_STARTS_MAX;
        // The node of a new directory may have had another address before.
        self.moved |= self.incarnations.len() == 1;
    }

    /// Writes the identity durably; blocks on the disk. Returns false if the disk is full: the files are unchanged
    /// then.
    pub fn save(&self, disk: &dyn Disk, data_dir: &Path) -> Result<bool, IdentityError> {
        let store_file = data_dir.join(STORE_FILE);
        let store = with_checksum(&format_id(self.store_id));
        if read(disk, &store_file)?.as_ref() != Some(&store) {
            replace_file(disk, &store_file, &store)?;
        }
        match replace_file(disk, &data_dir.join(FILE), &self.to_text()) {
            Err(error) if error.is_full() => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    fn to_text(&self) -> String {
        let mut text = with_checksum(&format!("format {FORMAT}"))
            + &with_checksum(&format!("store {}", format_id(self.store_id)));
        if self.cluster_id != 0 {
            text += &with_checksum(&format!("cluster {}", format_id(self.cluster_id)));
        }
        if !self.address.is_empty() {
            text += &with_checksum(&format!("address {}", self.address));
        }
        if self.moved {
            text += &with_checksum("moved");
        }
        let incarnations = self.incarnations.iter();
        text.extend(incarnations.map(|number| with_checksum(&format!("incarnation {}", format_id(*number)))));
        if self.recovered_up_to != 0 {
            text += &with_checksum(&format!("covered {}", self.recovered_up_to));
        }
        let met = self.last_met.iter();
        text.extend(met.map(|(name, number)| with_checksum(&format!("met {name} {}", format_id(*number)))));
        text
    }

    /// Reads an identity file. `None` if there is no file, or a damaged one: its content can be learned again.
    fn read(disk: &dyn Disk, path: &Path) -> Result<Option<Identity>, IdentityError> {
        let Some(text) = read(disk, path)? else {
            return Ok(None);
        };
        let format = text.lines().next().and_then(without_checksum);
        if let Some(found) = format.and_then(|line| line.strip_prefix("format "))
            && found != FORMAT
        {
            return Err(IdentityError::Version { path: path.to_owned(), found: found.to_owned() });
        }
        let parsed = parse(&text);
        if parsed.is_none() {
            tracing::warn!(file = %path.display(), "this file is damaged and will be recreated");
        }
        Ok(parsed)
    }
}

fn parse(text: &str) -> Option<Identity> {
    let mut identity = Identity::default();
    for line in text.lines() {
        let line = without_checksum(line)?;
        let (key, value) = line.split_once(' ').unwrap_or((line, ""));
        match key {
            "format" => {}
            "store" => identity.store_id = parse_id(value)?,
            "cluster" => identity.cluster_id = parse_id(value)?,
            "address" => value.clone_into(&mut identity.address),
            "moved" => identity.moved = true,
            "incarnation" => identity.incarnations.push(parse_id(value)?),
            "covered" => identity.recovered_up_to = value.parse().ok()?,
            "met" => {
                let (name, number) = value.split_once(' ')?;
                identity.last_met.insert(name.to_owned(), parse_id(number)?);
            }
            _ => return None,
        }
    }
    (identity.store_id != 0).then_some(identity)
}

/// Whether one of these incarnations is a renewal of the other.
fn is_same_start(one: u64, other: u64) -> bool {
    one >> RENEWAL_BITS == other >> RENEWAL_BITS
}

/// Whether a directory with this incarnation also has the data of another one of the same start.
pub(crate) fn includes(incarnation: u64, other: u64) -> bool {
    is_same_start(incarnation, other) && other <= incarnation
}

/// The counter of an incarnation.
fn count(incarnation: u64) -> u64 {
    incarnation >> 32
}

/// Whether the directory has a log, even a damaged one: any file but the lock is a part of it.
fn has_log(disk: &dyn Disk, data_dir: &Path) -> Result<bool, IdentityError> {
    let log = data_dir.join("wal");
    match disk.list(&log) {
        Ok(names) => Ok(names.iter().any(|name| name != "lock")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(source) => Err(failed("list", &log, source)),
    }
}

/// A line with a checksum at its end, which detects damage.
pub(crate) fn with_checksum(line: &str) -> String {
    format!("{line} {:08x}\n", crc32c::crc32c(line.as_bytes()))
}

/// The reverse of [`with_checksum`].
pub(crate) fn without_checksum(line: &str) -> Option<&str> {
    let (text, _) = line.rsplit_once(' ')?;
    (with_checksum(text).trim_end() == line).then_some(text)
}

/// The text form of an ID.
pub(crate) fn format_id(store_id: u64) -> String {
    format!("{store_id:016x}")
}

/// The reverse of [`format_id`]. 0 is not a valid ID.
pub(crate) fn parse_id(text: &str) -> Option<u64> {
    let id = u64::from_str_radix(text, 16).ok()?;
    (id != 0 && format_id(id) == text).then_some(id)
}

/// The text of a small file; `None` if it does not exist.
pub(crate) fn read(disk: &dyn Disk, path: &Path) -> Result<Option<String>, IdentityError> {
    let file = match disk.open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(failed("read", path, source)),
    };
    let bytes = crate::wal::read_file(&*file).map_err(|source| failed("read", path, source))?;
    Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
}

/// Replaces a file atomically: after a crash, either the old or the new content is there.
pub(crate) fn replace_file(disk: &dyn Disk, path: &Path, text: &str) -> Result<(), IdentityError> {
    let new = path.with_extension("new");
    let written = disk.create(&new).and_then(|file| {
        file.write_all_at(text.as_bytes(), 0)?;
        file.sync_data()?;
        disk.rename(&new, path)?;
        disk.sync_dir(path.parent().unwrap_or(Path::new(".")))
    });
    written.map_err(|source| failed("write", path, source))
}

fn failed(action: &'static str, path: &Path, source: io::Error) -> IdentityError {
    let path = path.to_owned();
    IdentityError::Disk { action, path, source }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::disk::OsDisk;

    fn open(dir: &Path, random: u64) -> Result<Identity, IdentityError> {
        Identity::open(&OsDisk, dir, || random)
    }

    fn with_log(dir: &Path) {
        fs::create_dir(dir.join("wal")).unwrap();
        fs::write(dir.join("wal/wal-000000000001.seg"), "").unwrap();
    }

    #[test]
    fn a_saved_identity_is_read_back() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = open(dir.path(), 0).unwrap();
        assert_eq!(identity.store_id, 1, "0 means none");
        identity.cluster_id = 7;
        identity.start_incarnation(5, "localhost:1");
        identity.start_incarnation(6, "");
        assert!(!identity.moved, "the address was unknown");
        identity.start_incarnation(7, "localhost:2");
        assert!(identity.moved);
        identity.last_met.insert("node2".to_owned(), 9);
        identity.save(&OsDisk, dir.path()).unwrap();
        with_log(dir.path());
        assert_eq!(open(dir.path(), 77).unwrap(), identity);
    }

    #[test]
    fn a_directory_of_the_first_release_keeps_its_store() {
        let dir = tempfile::tempdir().unwrap();
        with_log(dir.path());
        fs::write(dir.path().join("identity"), with_checksum("00000000000000c8")).unwrap();
        let identity = open(dir.path(), 77).unwrap();
        assert_eq!((identity.store_id, identity.incarnations.len()), (200, 0));
        identity.save(&OsDisk, dir.path()).unwrap();
        let text = fs::read_to_string(dir.path().join("identity")).unwrap();
        assert_eq!(text, with_checksum("00000000000000c8"), "that release still reads it");
    }

    #[test]
    fn a_directory_without_its_log_is_another_store() {
        let dir = tempfile::tempdir().unwrap();
        open(dir.path(), 5).unwrap().save(&OsDisk, dir.path()).unwrap();
        fs::create_dir(dir.path().join("wal")).unwrap();
        fs::write(dir.path().join("wal/lock"), "").unwrap();
        assert_eq!(open(dir.path(), 6).unwrap(), Identity::new(6));
    }

    #[test]
    fn one_damaged_file_is_recovered_from_the_other() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = open(dir.path(), 5).unwrap();
        identity.cluster_id = 3;
        identity.save(&OsDisk, dir.path()).unwrap();
        with_log(dir.path());
        let store_file = dir.path().join("identity");
        for text in ["", "zz", "0000000000000001 00000000\n"] {
            fs::write(&store_file, text).unwrap();
            assert_eq!(open(dir.path(), 7).unwrap(), identity, "{text:?}");
        }
        identity.save(&OsDisk, dir.path()).unwrap();
        fs::write(dir.path().join(FILE), "nonsense\n").unwrap();
        assert_eq!(open(dir.path(), 7).unwrap(), Identity::new(5));
        fs::write(&store_file, "zz").unwrap();
        let error = open(dir.path(), 7).unwrap_err();
        assert!(matches!(error, IdentityError::Damaged { .. }), "{error}");
        assert_eq!(fs::read_to_string(&store_file).unwrap(), "zz");
    }

    #[test]
    fn an_unknown_format_is_reported_and_left_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        with_log(dir.path());
        let text = with_checksum("format 3") + &with_checksum("something new");
        fs::write(dir.path().join(FILE), &text).unwrap();
        let error = open(dir.path(), 7).unwrap_err();
        assert!(error.to_string().contains("has format 3"), "{error}");
        assert_eq!(fs::read_to_string(dir.path().join(FILE)).unwrap(), text);
    }

    #[test]
    fn incarnations_are_kept_up_to_a_limit() {
        let mut identity = Identity::new(1);
        (0..INCARNATIONS_MAX + 2).for_each(|_| identity.start_incarnation(9, ""));
        assert_eq!(identity.incarnations.len(), INCARNATIONS_MAX);
        assert_eq!(identity.incarnations.first(), Some(&(3 << 32 | 9)));
        assert!(identity.has_data_of(4 << 32 | 9) && !identity.has_data_of(2 << 32 | 9));
    }

    #[test]
    fn a_directory_has_the_data_of_all_its_renewals_and_a_copy_only_of_earlier_ones() {
        let mut identity = Identity::new(1);
        identity.start_incarnation(5, "");
        let copy = identity.clone();
        // More renewals than fit into `RENEWAL_BITS`.
        let renewals: Vec<u64> = (0..2 << RENEWAL_BITS)
            .map(|_| {
                identity.renew_incarnation(6);
                *identity.incarnations.last().unwrap()
            })
            .collect();
        for renewal in renewals {
            assert!(identity.has_data_of(renewal) && !copy.has_data_of(renewal));
        }
        assert!(identity.has_data_of(copy.incarnations[0]));
        assert_eq!(identity.incarnations.len(), 3);
    }

    #[test]
    fn recovery_covers_only_earlier_losses() {
        let mut identity = Identity::new(1);
        identity.start_incarnation(5, "");
        let (seen, unseen) = (7 << 32 | 1, 8 << 32 | 2);
        assert!(!identity.has_data_of(seen));
        identity.mark_recovered(&[seen]);
        assert!(identity.has_data_of(seen) && identity.has_data_of(unseen));
        let copy = identity.clone();
        identity.start_incarnation(5, "");
        let later = *identity.incarnations.last().unwrap();
        assert!(!copy.has_data_of(later));
    }
}
