//! Archives that `chaos pack` has not written. The transcript `packed` has the others.

use std::fs;
use std::io::Write;

use flate2::write::GzEncoder;
use tar::{EntryType, Header};

use crate::runs::{Scratch, printed};

/// An archive with nothing but a header, this many times.
fn headers(name: &str, kind: EntryType, bytes: u64, times: usize) -> Vec<u8> {
    let mut header = Header::new_ustar();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_entry_type(kind);
    header.set_size(bytes);
    header.set_cksum();
    let mut archive = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    archive.write_all(&header.as_bytes().repeat(times)).unwrap();
    archive.finish().unwrap()
}

#[test]
fn a_wrong_archive_gets_a_short_refusal() {
    let (scratch, temporary) = (Scratch::new(), tempfile::tempdir().unwrap());
    let whole = include_bytes!("../records/raft/planted-bug.tar.gz").to_vec();
    let mut wrong_checksum = whole.clone();
    wrong_checksum[whole.len() - 6] ^= 1;
    for (content, why) in [
        (b"some text, and no archive".to_vec(), "damaged"),
        (whole[..whole.len() / 2].to_vec(), "damaged"),
        (wrong_checksum, "damaged"),
        (headers("run/history.jsonl", EntryType::Regular, 9, 1), "damaged"),
        (headers("run/history.jsonl", EntryType::Regular, 2 << 30, 1), "1 GiB"),
        (headers("run", EntryType::Directory, 0, 1001), "1,000 files"),
        (headers("run/../../beside", EntryType::Regular, 0, 1), "outside"),
        (headers("run/nodes", EntryType::Symlink, 0, 1), "link"),
        (headers("run/notes", EntryType::Regular, 0, 2), "twice"),
        (headers("run/notes", EntryType::Regular, 0, 1), "no single run"),
    ] {
        fs::write(scratch.path("run.tar.gz"), content).unwrap();
        let said = printed(
            &scratch.command("check run.tar.gz").env("TMPDIR", temporary.path()).output().unwrap(),
            2,
        );
        assert_eq!(fs::read_dir(&temporary).unwrap().count(), 0);
        assert!(said.contains(why) && said.len() < 200, "{why}: {said}");
    }
}
