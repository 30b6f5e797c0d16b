//! Gives a process skewed clocks, whatever its language, and without a stop for each reading.
//!
//! Programs read clocks through the vDSO, a library that the kernel maps into each process. Before a new program runs, a stub (`x86_64.s`
//! or `aarch64.s`) is copied into the unused end of its vDSO, and the symbol table is pointed at it. That makes the pages private to the
//! process, like a breakpoint of a debugger. The kernel's code stays as it is.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{Ordering, fence};

use super::time::{Clock, NodeTime};
use crate::engine::disk::mapped_range;
use crate::engine::thread::Thread;

// Offsets in the stub.
const ORIGINAL: usize = 8;
const TIME: usize = 16;
const GETTIMEOFDAY: usize = 144;
const SECONDS: usize = 208;
const CLOCK_GETTIME: usize = if cfg!(target_arch = "x86_64") { 240 } else { SECONDS };
const STUB_BYTES: usize = 464;

// SAFETY: the assembly only defines constant bytes, which this process never executes. Its last `.org` makes them as long as the array.
#[allow(
    unsafe_code,
    reason = "the stub is machine code for other processes, and Rust has no safe way to assemble it"
)]
mod assembled {
    use nix::libc;

    use crate::engine::clock::time;

    #[cfg(target_arch = "aarch64")]
    macro_rules! source {
        () => {
            include_str!("aarch64.s")
        };
    }
    #[cfg(target_arch = "x86_64")]
    macro_rules! source {
        () => {
            include_str!("x86_64.s")
        };
    }

    std::arch::global_asm!(
        source!(),
        ORIGINAL = const super::ORIGINAL,
        TIME = const super::TIME,
        GETTIMEOFDAY = const super::GETTIMEOFDAY,
        SECONDS = const super::SECONDS,
        CLOCK_GETTIME = const super::CLOCK_GETTIME,
        STUB_BYTES = const super::STUB_BYTES,
        CLOCKS = const time::CLOCKS,
        WALL_CLOCKS = const time::WALL_CLOCKS,
        SKEWED_CLOCKS = const time::SKEWED_CLOCKS,
        CLOCK_MONOTONIC = const libc::CLOCK_MONOTONIC,
        SYS_CLOCK_GETTIME = const libc::SYS_clock_gettime,
    );

    unsafe extern "C" {
        pub(super) safe static WHITEWATER_STUB: [u8; super::STUB_BYTES];
    }
}

use assembled::WHITEWATER_STUB;

/// The stub in one process. Writes to it fail only if the process has ended or has a new program.
pub(super) struct Stub {
    memory: File,
    /// The addresses of the vDSO before the stub.
    kernel_code: Range<u64>,
}

impl Stub {
    fn locate(process: Thread) -> io::Result<Stub> {
        let memory = File::options().read(true).write(true).open(process.proc("mem"))?;
        let maps = fs::read(process.proc("maps"))?;
        let vdso = String::from_utf8_lossy(&maps)
            .lines()
            .find(|line| line.ends_with("[vdso]"))
            .and_then(mapped_range);
        let vdso = vdso.ok_or_else(|| io::Error::other("it has no vDSO"))?;
        Ok(Stub { memory, kernel_code: vdso.start..vdso.end - STUB_BYTES as u64 })
    }

    /// For a process whose new program has not run yet.
    pub(super) fn install(process: Thread) -> io::Result<Stub> {
        let stub = Stub::locate(process)?;
        let Range { start, end } = stub.kernel_code;
        let place = (end - start) as usize;
        let mut image = Image(vec![0; place + STUB_BYTES]);
        stub.memory.read_exact_at(&mut image.0, start)?;
        if image.loaded_bytes().is_none_or(|used| used > place) {
            return Err(io::Error::other(format!(
                "the vDSO of this kernel has less than {STUB_BYTES} free bytes"
            )));
        }
        let original =
            image.redirect(place).ok_or_else(|| io::Error::other("its vDSO has no `clock_gettime`"))?;
        image.0[place..].copy_from_slice(&WHITEWATER_STUB);
        image.set(place + ORIGINAL, start as usize + original);
        stub.memory.write_all_at(&image.0, start)?;
        Ok(stub)
    }

    /// The copy that a forked process has of its parent's stub.
    pub(super) fn inherited(process: Thread) -> io::Result<Stub> {
        let (stub, mut found) = (Stub::locate(process)?, [0; STUB_BYTES]);
        stub.memory.read_exact_at(&mut found, stub.kernel_code.end)?;
        (found[GETTIMEOFDAY..] == WHITEWATER_STUB[GETTIMEOFDAY..])
            .then_some(stub)
            .ok_or_else(|| io::Error::other("its parent has the machine's clocks"))
    }

    pub(super) fn is_kernel_code(&self, address: u64) -> bool {
        self.kernel_code.contains(&address)
    }

    /// Reads the memory of the process. Unlike ptrace, this still works when the process has changed its user.
    pub(super) fn load(&self, address: u64) -> Option<[i64; 2]> {
        let mut words = [[0; 8]; 2];
        self.memory.read_exact_at(words.as_flattened_mut(), address).ok()?;
        Some(words.map(i64::from_le_bytes))
    }

    pub(super) fn store(&self, address: u64, words: &[i64]) -> Option<()> {
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        self.memory.write_all_at(&bytes, address).ok()
    }

    fn write(&self, offset: usize, bytes: &[u8]) {
        let _ = self.memory.write_all_at(bytes, self.kernel_code.end + offset as u64);
        // The process has to see the writes in their order, which aarch64 does not keep by itself.
        fence(Ordering::SeqCst);
    }

    /// From now on, the process asks the tracer for the time. A reading in progress is repeated, because `change` is new.
    pub(super) fn divert(&self, change: u16) {
        let [low, high] = change.to_le_bytes();
        self.write(0, &[1, 1, low, high]);
    }

    /// The readings have to be diverted meanwhile.
    pub(super) fn set(&self, time: NodeTime) {
        self.write(TIME, &time.to_bytes());
    }

    /// The process computes this kind of clock by itself again.
    pub(super) fn release(&self, clock: Clock) {
        self.write(clock.is_wall().into(), &[0]);
    }
}

/// The vDSO, a file in the 64-bit format of ELF. Its addresses are offsets.
struct Image(Vec<u8>);

impl Image {
    fn get(&self, at: usize, bytes: usize) -> Option<usize> {
        Some(self.0.get(at..)?.get(..bytes)?.iter().rfold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    fn set(&mut self, at: usize, number: usize) {
        self.0[at..at + 8].copy_from_slice(&number.to_le_bytes());
    }

    /// The size of the first segment, which has all code and data.
    fn loaded_bytes(&self) -> Option<usize> {
        const E_PHOFF: usize = 32;
        const P_MEMSZ: usize = 40;
        self.0.starts_with(b"\x7fELF\x02").then_some(())?;
        self.get(self.get(E_PHOFF, 8)? + P_MEMSZ, 8)
    }

    /// Points the symbols of clocks at a stub at `place`. Returns where `clock_gettime` was.
    fn redirect(&mut self, place: usize) -> Option<usize> {
        const E_SHOFF: usize = 40;
        const E_SHNUM: usize = 60;
        const SECTION_BYTES: usize = 64;
        const SH_TYPE: usize = 4;
        const SH_OFFSET: usize = 24;
        const SH_SIZE: usize = 32;
        const SH_LINK: usize = 40;
        const SHT_DYNSYM: usize = 11;
        const SYMBOL_BYTES: usize = 24;
        const ST_VALUE: usize = 8;
        let sections = self.get(E_SHOFF, 8)?;
        let section = |index| sections + index * SECTION_BYTES;
        let table = (0..self.get(E_SHNUM, 2)?)
            .map(section)
            .find(|at| self.get(at + SH_TYPE, 4) == Some(SHT_DYNSYM))?;
        let names = self.get(section(self.get(table + SH_LINK, 4)?) + SH_OFFSET, 8)?;
        let (first, mut original) = (self.get(table + SH_OFFSET, 8)?, None);
        for symbol in (first..first + self.get(table + SH_SIZE, 8)?).step_by(SYMBOL_BYTES) {
            let name = self.0.get(names + self.get(symbol, 4)?..)?.split(|byte| *byte == 0).next()?;
            let value = self.get(symbol + ST_VALUE, 8)?;
            let function = name.strip_prefix(b"__vdso_").or(name.strip_prefix(b"__kernel_"));
            let entry = match function.unwrap_or(name) {
                b"clock_gettime" => {
                    original = Some(value);
                    CLOCK_GETTIME
                }
                b"gettimeofday" => GETTIMEOFDAY,
                b"time" if cfg!(target_arch = "x86_64") => SECONDS,
                _ => continue,
            };
            self.set(symbol + ST_VALUE, place + entry);
        }
        original
    }
}
