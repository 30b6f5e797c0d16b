//! One run of a program, in a new directory.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Timeout of a run. No example takes so long, however busy the machine is.
const TIME_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Size of the input, above the limit of any file that a flag names.
const INPUT_MIB: usize = 64;

/// What a standard stream of the program is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Kept,
    /// `/dev/full`.
    Full,
    /// A pipe whose reader has left.
    Closed,
}

#[derive(Debug)]
pub(super) struct Trial {
    pub(super) folder: PathBuf,
    pub(super) command: Command,
}

#[derive(Debug)]
pub(super) struct Ended {
    /// The exit code; `None` after a signal or a timeout.
    pub(super) code: Option<i32>,
    pub(super) stdout: Vec<u8>,
    pub(super) stderr: String,
    /// Whether the program has read all the zeros on its standard input.
    pub(super) has_read_all: bool,
    /// How many files are in the directory of the run.
    pub(super) files: usize,
}

impl Trial {
    pub(super) fn run(mut self, [stdout, stderr]: [Stream; 2]) -> io::Result<Ended> {
        let kept = ["out", "err"].map(|ending| self.folder.with_extension(ending));
        let open = |stream, kept: &PathBuf| -> io::Result<Stdio> {
            let file = File::create(kept)?;
            Ok(match stream {
                Stream::Kept => file.into(),
                Stream::Full => File::options().write(true).open("/dev/full")?.into(),
                Stream::Closed => io::pipe()?.1.into(),
            })
        };
        let mut child = self
            .command
            .current_dir(&self.folder)
            .env_remove("GITHUB_STEP_SUMMARY")
            .stdin(Stdio::piped())
            .stdout(open(stdout, &kept[0])?)
            .stderr(open(stderr, &kept[1])?)
            .spawn()?;
        let mut stdin = child.stdin.take().expect("it is piped");
        let feeder = std::thread::spawn(move || {
            let zeros = vec![0; 1 << 20];
            (0..INPUT_MIB).all(|_| stdin.write_all(&zeros).is_ok())
        });
        let started = Instant::now();
        while child.try_wait()?.is_none() {
            if started.elapsed() > TIME_MAX {
                child.kill()?;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(Ended {
            code: child.wait()?.code(),
            stdout: fs::read(&kept[0])?,
            stderr: String::from_utf8_lossy(&fs::read(&kept[1])?).into_owned(),
            has_read_all: feeder.join().expect("it does not panic"),
            files: fs::read_dir(&self.folder)?.count(),
        })
    }
}
