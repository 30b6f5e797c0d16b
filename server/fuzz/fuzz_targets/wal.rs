//! Opening a log with arbitrary content returns a log or an error. The first byte of the input says whether the rest overwrites a real
//! log from some offset on, or replaces it.
#![no_main]
#![allow(dead_code)]

use libfuzzer_sys::fuzz_target;

#[path = "../../tests/wal_support/mod.rs"]
mod wal_support;

use wal_support::{MemDisk, append, open, segment, small, written};

fuzz_target!(|data: &[u8]| {
    let Some((place, bytes)) = data.split_first() else {
        return;
    };
    let options = small(1024, 8 << 10);
    let mut image = written(&[append(1, &[7; 900]), append(2, &[8; 1500]), append(3, b"x")], &options);
    image.damage(&segment(1), |file| {
        if *place == 255 {
            *file = bytes.to_vec();
            return;
        }
        let at = usize::from(*place) * 32;
        let end = file.len().min(at + bytes.len());
        if at < end {
            file[at..end].copy_from_slice(&bytes[..end - at]);
        }
    });
    let disk = MemDisk::of(image);
    let recovered = || open(&disk, &options).map(|(_, recovered, _)| recovered);
    if let Ok(first) = recovered() {
        let second = recovered().expect("what was opened once can be opened again");
        assert_eq!(first, second);
    }
});
