//! Damage to the files of a stopped node, whatever their format.
//!
//! Damage hits only non-zero sectors, because stores fill the space that they reserve with zeros. Half of it hits the file that was
//! written last, and half of it the end of a file: the latest writes are there, which other nodes may not have.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use server::faults::DamageKind;

const SECTOR: usize = 512;
/// The number of used sectors that count as the end of a file.
const LAST_SECTORS: usize = 8;

/// One changed sector.
#[derive(Debug)]
pub(crate) struct Damage {
    pub file: PathBuf,
    sector: u64,
    /// The sector before and after the damage, without trailing zeros, where the store may go on writing.
    before: Vec<u8>,
    after: Vec<u8>,
}

/// The regular files in a directory and below it, or the path itself if it is one. Each with the time of its last change.
pub(crate) fn files_in(path: &Path) -> Vec<(PathBuf, SystemTime)> {
    match fs::symlink_metadata(path) {
        Ok(about) if about.is_dir() => {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            let mut files: Vec<_> = entries.flat_map(|entry| files_in(&entry.path())).collect();
            files.sort();
            files
        }
        Ok(about) if about.is_file() => {
            Vec::from_iter(about.modified().ok().map(|time| (path.to_owned(), time)))
        }
        _ => Vec::new(),
    }
}

impl Damage {
    /// Damages a file in `data`. `None` if no file has more than one used sector.
    pub(crate) fn inflict(data: &Path, kind: DamageKind, rng: &mut ChaCha8Rng) -> io::Result<Option<Damage>> {
        // Files of a single sector mostly hold settings and ids.
        let mut files = Vec::new();
        for (path, time) in files_in(data) {
            let used = used_sectors(&path)?;
            files.extend((used.len() > 1).then_some((path, time, used)));
        }
        let chosen = if rng.random() {
            files.iter().max_by_key(|(_, time, _)| *time)
        } else {
            files.choose_weighted(rng, |(.., used)| used.len()).ok()
        };
        let Some((path, _, used)) = chosen else {
            return Ok(None);
        };
        let first = if rng.random() { used.len().saturating_sub(LAST_SECTORS) } else { 0 };
        let place = rng.random_range(first..used.len());
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        let mut before = read_sector(&file, used[place])?;
        let mut after = before.clone();
        match kind {
            DamageKind::BitFlip => {
                after[rng.random_range(0..used_bytes(&before))] ^= 1 << rng.random_range(0..8)
            }
            DamageKind::MisdirectedWrite => {
                let other = used[(place + rng.random_range(1..used.len())) % used.len()];
                after = read_sector(&file, other)?;
                after.resize(before.len(), 0);
            }
        }
        file.write_all_at(&after, used[place] * SECTOR as u64)?;
        file.sync_data()?;
        let length = used_bytes(&before).max(used_bytes(&after));
        before.truncate(length);
        after.truncate(length);
        Ok(Some(Damage { file: path.clone(), sector: used[place], before, after }))
    }

    /// The offsets of the bytes that were changed.
    pub(crate) fn changed(&self) -> Vec<u64> {
        let bytes = (self.sector * SECTOR as u64..).zip(self.before.iter().zip(&self.after));
        bytes.filter(|(_, (before, after))| before != after).map(|(offset, _)| offset).collect()
    }

    /// Whether the file has the damaged sector.
    pub(crate) fn is_there(&self) -> bool {
        let found = File::open(&self.file).and_then(|file| read_sector(&file, self.sector));
        found.is_ok_and(|found| found.starts_with(&self.after))
    }

    /// Puts the original bytes back, and keeps all that the node has written since. Returns false if it has overwritten the sector.
    pub(crate) fn revert(&self) -> io::Result<bool> {
        if !self.is_there() {
            return Ok(false);
        }
        let file = OpenOptions::new().write(true).open(&self.file)?;
        file.write_all_at(&self.before, self.sector * SECTOR as u64)?;
        file.sync_data().map(|()| true)
    }
}

/// The numbers of the sectors that are not all zeros.
fn used_sectors(path: &Path) -> io::Result<Vec<u64>> {
    let mut file = BufReader::with_capacity(1 << 20, File::open(path)?);
    let (mut used, mut sector) = (Vec::new(), Vec::with_capacity(SECTOR));
    for number in 0.. {
        sector.clear();
        let length = file.by_ref().take(SECTOR as u64).read_to_end(&mut sector)?;
        if length == 0 {
            break;
        }
        used.extend((sector[..] != [0; SECTOR][..length]).then_some(number));
    }
    Ok(used)
}

/// The last sector of a file may be shorter than the others.
fn read_sector(file: &File, sector: u64) -> io::Result<Vec<u8>> {
    let offset = sector * SECTOR as u64;
    let mut bytes = vec![0; file.metadata()?.len().saturating_sub(offset).min(SECTOR as u64) as usize];
    file.read_exact_at(&mut bytes, offset).map(|()| bytes)
}

fn used_bytes(sector: &[u8]) -> usize {
    sector.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn damage_hits_what_was_written_and_is_reverted_without_later_writes() {
        let data = tempfile::tempdir().unwrap();
        let log = data.path().join("wal/1");
        fs::create_dir(data.path().join("wal")).unwrap();
        fs::write(data.path().join("myid"), "1").unwrap();
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        assert!(Damage::inflict(data.path(), DamageKind::BitFlip, &mut rng).unwrap().is_none());
        let mut written: Vec<u8> = (0..1_300u32).map(|number| (number % 251 + 1) as u8).collect();
        written.resize(8_000, 0);
        for kind in [DamageKind::BitFlip, DamageKind::MisdirectedWrite].repeat(5) {
            fs::write(&log, &written).unwrap();
            let damage = Damage::inflict(data.path(), kind, &mut rng).unwrap().unwrap();
            let mut found = fs::read(&log).unwrap();
            let changed: Vec<u64> =
                (0..8_000).filter(|at| found[*at as usize] != written[*at as usize]).collect();
            assert_eq!((&changed, found.len()), (&damage.changed(), 8_000));
            assert!(changed[0] < 1_300 && (kind != DamageKind::BitFlip || changed.len() == 1));
            found.push(7);
            fs::write(&log, found).unwrap();
            assert!(damage.revert().unwrap());
            assert_eq!(fs::read(&log).unwrap(), [&written[..], &[7]].concat());
            assert!(!damage.revert().unwrap(), "the sector is another one now");
        }
    }
}
