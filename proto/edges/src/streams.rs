//! Standard output and standard error.
//!
//! Neither ever stops a command or panics. A reader that has closed its pipe is done, as in `| head -1`, and so is a terminal that has
//! closed. Any other failure of standard output is reported by [`finish`], so that it cannot hide a finding. Failures of standard error
//! are ignored.
//!
//! Once standard output is an [output file](crate::output), everything else goes to standard error.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::process::ExitCode;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use crate::secrets::mask_error;
use crate::text::{Colours, for_terminal, shortened};
use crate::wrap::wrapped;

/// The exit code of all programs for a failure of their environment.
const ENVIRONMENT: u8 = 5;

/// The most characters in a line of a message, which may quote a value of any length.
const LINE_CHARS_MAX: usize = 2000;
/// Size limit of a message. Above it, only the first lines and the last line are shown.
const MESSAGE_BYTES_MAX: usize = 32 << 10;

/// How long to wait for room in a non-blocking stream.
const RETRY_DELAY: Duration = Duration::from_millis(2);

/// The error of a terminal that has closed, and of a disk that fails.
const EIO: i32 = 5;

/// The first failure of standard output.
static FAILURE: OnceLock<io::Error> = OnceLock::new();
static IS_OUTPUT_FILE: AtomicBool = AtomicBool::new(false);

/// Writes a line to standard error, with the arguments of `format!`.
#[macro_export]
macro_rules! say {
    ($($arguments:tt)*) => {
        $crate::streams::say(format!($($arguments)*))
    };
}

/// Writes a message and a line feed to standard error. A long one is shortened, and an error repeats no password of the command line.
pub fn say(message: impl Display) {
    say_whole(fitted(&brief(&message.to_string()), io::stderr()));
}

/// Like [`say()`], for a document that a program reads, which must not be shortened.
pub fn say_whole(document: impl Display) {
    let text = for_terminal(&format!("{document}\n"), Colours::Escaped);
    draw(text.as_bytes());
}

/// Writes bytes to standard error as they are.
pub fn draw(bytes: &[u8]) {
    let _ = Blocking(io::stderr().lock()).write_all(bytes);
}

/// A message as [`say!`] shows it.
pub(crate) fn brief(message: &str) -> String {
    let short =
        |line: &str| for_terminal(&shortened(line.trim_end_matches('\r'), LINE_CHARS_MAX), Colours::Escaped);
    // Only errors are masked: other messages may contain a command for the user to copy.
    let masked = message.starts_with("error").then(|| mask_error(message.to_owned()));
    let mut lines = masked.as_deref().unwrap_or(message).split('\n');
    let (mut shown, mut bytes) = (Vec::new(), 0);
    while bytes < MESSAGE_BYTES_MAX
        && let Some(line) = lines.next().map(short)
    {
        bytes += line.len() + 1;
        shown.push(line);
    }
    let last = lines.next_back();
    let left_out = lines.count();
    shown.extend((left_out > 0).then(|| format!("… (lines left out: {left_out})")));
    shown.extend(last.map(short));
    shown.join("\n")
}

/// Writes a result to standard output.
pub fn print(text: impl AsRef<str>) {
    remember(write(for_terminal(text.as_ref(), Colours::Escaped).as_bytes()));
}

/// Like [`print()`], for sentences: on a terminal, they break between words.
pub fn print_wrapped(text: impl AsRef<str>) {
    print(fitted(text.as_ref(), io::stdout()));
}

/// Like [`print_wrapped`], for a text that may have our own colours.
pub fn print_coloured(text: impl AsRef<str>) {
    remember(write(coloured(text.as_ref()).as_bytes()));
}

/// What [`print_coloured`] writes.
pub fn coloured(text: &str) -> String {
    for_terminal(&fitted(text, io::stdout()), Colours::Kept)
}

/// A text in the width of a terminal. Files and pipes get whole lines, in which they can be searched.
pub(crate) fn fitted(text: &str, stream: impl AsFd) -> String {
    columns_of(stream).map_or_else(|| text.to_owned(), |columns| wrapped(text, columns))
}

/// The width of standard output, if that is a terminal.
pub fn columns() -> Option<usize> {
    columns_of(io::stdout())
}

#[cfg(feature = "clap")]
fn columns_of(terminal: impl AsFd) -> Option<usize> {
    terminal_size::terminal_size_of(terminal).map(|(width, _)| width.0.into())
}

#[cfg(not(feature = "clap"))]
fn columns_of(_: impl AsFd) -> Option<usize> {
    None
}

/// Writes bytes to standard output as they are, and leaves a failure to the caller.
pub fn write(bytes: &[u8]) -> io::Result<()> {
    if IS_OUTPUT_FILE.load(Relaxed) {
        draw(bytes);
        return Ok(());
    }
    let mut out = Blocking(io::stdout().lock());
    ignore_closed_stdout(out.write_all(bytes).and_then(|()| out.flush()))
}

/// The exit code of a program whose command has ended with `code`. If its results were lost, it says so and does not succeed.
pub fn finish(code: ExitCode) -> ExitCode {
    let Some(error) = FAILURE.get() else {
        return code;
    };
    say(format!("error: cannot write to standard output: {error}"));
    if code == ExitCode::SUCCESS { ExitCode::from(ENVIRONMENT) } else { code }
}

/// Keeps a failure of standard output for [`finish`].
pub(crate) fn remember(written: io::Result<()>) {
    if let Err(error) = ignore_closed_stdout(written) {
        let _ = FAILURE.set(error);
    }
}

/// Reserves standard output for an output file. Returns whether it was free.
pub(crate) fn reserve_for_file() -> bool {
    !IS_OUTPUT_FILE.swap(true, Relaxed)
}

fn ignore_closed_stdout(written: io::Result<()>) -> io::Result<()> {
    // A terminal that has closed no longer says that it is one.
    let is_device = || {
        let stdout = io::stdout().as_fd().try_clone_to_owned().map(File::from);
        let metadata = stdout.and_then(|file| file.metadata());
        metadata.is_ok_and(|metadata| metadata.file_type().is_char_device())
    };
    match written {
        Err(error) if error.raw_os_error() == Some(EIO) && is_device() => Ok(()),
        written => ignore_closed_pipe(written),
    }
}

pub(crate) fn ignore_closed_pipe(written: io::Result<()>) -> io::Result<()> {
    match written {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Waits for a slow reader. `ssh` and Node.js make the streams that they share with us non-blocking.
pub(crate) struct Blocking<W>(pub(crate) W);

impl<W: Write> Write for Blocking<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        retried(|| self.0.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        retried(|| self.0.flush())
    }
}

fn retried<T>(mut attempt: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match attempt() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => std::thread::sleep(RETRY_DELAY),
            done => return done,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn a_message_is_short_whatever_it_quotes() {
        assert_eq!(brief("error: a\r\n\n  b\u{7}\n"), "error: a\n\n  b\\u0007\n");
        let long = brief(&format!("error: `{}` is wrong", "y".repeat(100_000)));
        assert!(
            long.len() < LINE_CHARS_MAX && long.starts_with("error: `y") && long.ends_with("y` is wrong")
        );
        let many = brief(&("error: again\n".repeat(100_000) + "advice"));
        assert!(many.len() < MESSAGE_BYTES_MAX + 100, "{}", many.len());
        assert!(many.ends_with("error: again\n… (lines left out: 97479)\nadvice"));
    }

    #[test]
    fn a_stream_that_does_not_block_gets_everything() {
        let (writer, mut reader) = UnixStream::pair().unwrap();
        writer.set_nonblocking(true).unwrap();
        let mut before = 0;
        while let Ok(bytes) = (&writer).write(&[0; 4096]) {
            before += bytes as u64;
        }
        let reader = std::thread::spawn(move || io::copy(&mut reader, &mut io::sink()).unwrap());
        Blocking(writer).write_all(&vec![0; 4 << 20]).unwrap();
        assert_eq!(reader.join().unwrap(), before + (4 << 20));
    }
}
