//! How a process has ended.

use std::fmt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::sys::signal::Signal;

/// The exit code of the reference store for errors of its environment.
const EXIT_ENVIRONMENT_ERROR: i32 = 5;
/// The lowest exit code that stands for a signal.
const EXIT_SIGNAL: i32 = 128;

/// The exit status of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exit(ExitStatus);

impl From<ExitStatus> for Exit {
    fn from(status: ExitStatus) -> Exit {
        Exit(status)
    }
}

impl Exit {
    /// An exit status as [`Exit::into_raw`] returns it.
    pub fn from_raw(status: i32) -> Exit {
        Exit(ExitStatus::from_raw(status))
    }

    /// The exit status as the system encodes it, to send it to another machine.
    pub fn into_raw(self) -> i32 {
        self.0.into_raw()
    }

    /// Whether the process exited with code 0.
    pub fn is_success(self) -> bool {
        self.0.success()
    }

    /// Whether a node of the reference store blames its environment, for example a port that is in use, or a disk that is
    /// broken or full.
    pub fn blames_surroundings(self) -> bool {
        self.0.code() == Some(EXIT_ENVIRONMENT_ERROR)
    }

    /// Whether a signal ended the process. Java and shells then exit with a code that stands for the signal.
    pub fn is_due_to(self, signal: Signal) -> bool {
        let signal = signal as i32;
        self.0.signal() == Some(signal) || self.0.code() == Some(EXIT_SIGNAL + signal)
    }

    /// The exit code, unless a signal ended the process.
    pub fn code(self) -> Option<i32> {
        self.0.code()
    }

    /// The signal that ended the process, if any.
    pub fn signal(self) -> Option<i32> {
        self.0.signal()
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0.code(), self.0.signal()) {
            (Some(code), _) => write!(f, "exit code {code}"),
            (None, Some(signal)) => write!(f, "signal {signal}"),
            (None, None) => f.write_str("an unknown exit status"),
        }
    }
}
