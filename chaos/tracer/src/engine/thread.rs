//! A traced thread: its stops, its registers and its memory.
//!
//! A thread can be killed at any moment. Requests for it then fail, which needs no handling, because its end is reported next.

use std::ffi::OsString;
use std::fmt::Display;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace::{self, AddressType, Options};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, wait};

use super::abi::Registers;

/// The signal of a stop at the exit of a system call.
const EXIT_TRAP: i32 = libc::SIGTRAP | 0x80;
/// A function may keep data in so many bytes below the stack pointer. On aarch64, Go keeps its frame pointer there.
const RED_ZONE: u64 = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Thread(Pid);

/// Why a thread has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    /// The filter has stopped a system call.
    Entry,
    /// A system call is about to return, after [`Thread::resume_until_exit`].
    Exit,
    /// The process has a new program, which has not run yet.
    Exec,
    /// This signal is about to be delivered.
    Signal(i32),
    /// SIGSTOP or its like has taken effect.
    Suspended,
    Ended,
    Other,
}

impl Thread {
    /// Traces a process and all that it starts from now on.
    pub(super) fn seize(pid: i32) -> nix::Result<Thread> {
        let descendants =
            Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEVFORK;
        let stops =
            Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACESYSGOOD | Options::PTRACE_O_TRACEEXEC;
        let pid = Pid::from_raw(pid);
        ptrace::seize(pid, descendants | stops | Options::PTRACE_O_EXITKILL).map(|()| Thread(pid))
    }

    /// A stop that has not been reported yet.
    pub(super) fn poll_any() -> Option<(Thread, Stop)> {
        next_stop(WaitOptions::NOHANG)
    }

    /// The next stop; `None` if no thread is left.
    pub(super) fn wait_for_any() -> Option<(Thread, Stop)> {
        next_stop(WaitOptions::empty())
    }

    pub(super) fn resume(self) {
        self.deliver(0);
    }

    pub(super) fn deliver(self, signal: i32) {
        self.restart(Restart::Continue, signal);
    }

    /// Leaves the thread suspended until SIGCONT.
    pub(super) fn stay_suspended(self) {
        self.restart(Restart::Listen, 0);
    }

    #[allow(unsafe_code, reason = "`nix` has no PTRACE_LISTEN, and cannot deliver real-time signals")]
    fn restart(self, how: Restart, signal: i32) {
        let request = match how {
            Restart::Continue => libc::PTRACE_CONT,
            Restart::Listen => libc::PTRACE_LISTEN,
        };
        // SAFETY: both requests take a number and no address, so they touch no memory of this process.
        unsafe { libc::ptrace(request, self.0.as_raw(), 0_usize, signal as usize) };
    }

    pub(super) fn resume_until_exit(self) {
        let _ = ptrace::syscall(self.0, None);
    }

    /// Wakes the thread from a system call, as a signal would.
    pub(super) fn interrupt(self) {
        let _ = ptrace::interrupt(self.0);
    }

    /// Kills the thread's process. Its ID cannot be reused before its end was reported to the tracer.
    pub(super) fn kill(self) {
        let _ = kill(self.0, Signal::SIGKILL);
    }

    /// At [`Stop::Exec`]: the ID with which the thread made the call.
    pub(super) fn former_id(self) -> Option<Thread> {
        Some(Thread(Pid::from_raw(ptrace::getevent(self.0).ok()? as i32)))
    }

    /// The first thread of the process.
    pub(super) fn process(self) -> Option<Thread> {
        let status = fs::read_to_string(self.proc("status")).ok()?;
        Some(Thread(Pid::from_raw(field(&status, "Tgid:")?.parse().ok()?)))
    }

    /// The name of the program.
    pub(super) fn program(self) -> String {
        let name = fs::read_to_string(self.process().unwrap_or(self).proc("comm"));
        name.unwrap_or_default().trim_end().to_owned()
    }

    /// The path of one of the thread's files in `/proc`.
    pub(super) fn proc(self, name: impl Display) -> PathBuf {
        format!("/proc/{}/{name}", self.0).into()
    }

    /// The system call at whose entry or exit the thread is stopped. At the exit, only its result is certain: on aarch64, that
    /// has replaced the first argument. Keep the call of the entry for its arguments.
    pub(super) fn call(self) -> Option<Call> {
        Some(Call { thread: self, registers: Registers::load(self.0).ok()? })
    }

    pub(super) fn read<const COUNT: usize>(self, address: u64) -> Option<[i64; COUNT]> {
        let mut words = [0; COUNT];
        for (index, word) in words.iter_mut().enumerate() {
            *word = ptrace::read(self.0, word_at(address, index)).ok()?;
        }
        Some(words)
    }

    pub(super) fn write(self, address: u64, words: &[i64]) -> Option<()> {
        words
            .iter()
            .enumerate()
            .try_for_each(|(index, word)| ptrace::write(self.0, word_at(address, index), *word).ok())
    }

    pub(super) fn read_path(self, address: u64) -> Option<PathBuf> {
        // Aligned words never reach into the next page, which may not exist.
        let words = (0..).map_while(|index| ptrace::read(self.0, word_at(address & !7, index)).ok());
        let bytes = words.flat_map(i64::to_le_bytes).skip(address as usize & 7);
        let path: Vec<u8> = bytes.take_while(|byte| *byte != 0).take(libc::PATH_MAX as usize).collect();
        (!path.is_empty()).then(|| OsString::from_vec(path).into())
    }
}

#[derive(Clone, Copy)]
enum Restart {
    Continue,
    Listen,
}

fn word_at(address: u64, index: usize) -> AddressType {
    address.wrapping_add(8 * index as u64) as AddressType
}

/// The value in the first line of a file of `/proc` that begins with `key`.
pub(super) fn field<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(key)).map(str::trim)
}

fn next_stop(options: WaitOptions) -> Option<(Thread, Stop)> {
    let (pid, status) = rustix::io::retry_on_intr(|| wait(options)).ok()??;
    let stop = match (status.as_raw() >> 16, status.stopping_signal()) {
        (_, None) => Stop::Ended,
        (libc::PTRACE_EVENT_SECCOMP, _) => Stop::Entry,
        (libc::PTRACE_EVENT_EXEC, _) => Stop::Exec,
        (libc::PTRACE_EVENT_STOP, Some(signal)) if signal != libc::SIGTRAP => Stop::Suspended,
        (0, Some(EXIT_TRAP)) => Stop::Exit,
        (0, Some(signal)) => Stop::Signal(signal),
        _ => Stop::Other,
    };
    Some((Thread(Pid::from_raw(pid.as_raw_nonzero().get())), stop))
}

/// A system call of a stopped thread. A change takes effect with [`Call::store`].
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) thread: Thread,
    registers: Registers,
}

impl Call {
    pub(super) fn number(&self) -> i64 {
        self.registers.number()
    }

    pub(super) fn arguments(&self) -> [u64; 6] {
        self.registers.arguments()
    }

    /// At the exit: the result, or the negated error.
    pub(super) fn result(&self) -> i64 {
        self.registers.result()
    }

    /// The address of the code that makes the call.
    pub(super) fn caller(&self) -> u64 {
        self.registers.program_counter()
    }

    /// The address of 32 bytes of the thread's stack that are unused until the call returns.
    pub(super) fn scratch(&self) -> u64 {
        self.registers.stack_pointer().wrapping_sub(RED_ZONE + 32) & !15
    }

    pub(super) fn with_number(mut self, number: i64) -> Call {
        self.registers.set_number(number);
        self
    }

    /// Programs rely on their registers, so the original call has to be stored again at the exit. On aarch64, that does not restore
    /// the first argument: some kernels repeat an interrupted call with the changed one.
    pub(super) fn with_argument(mut self, index: usize, value: u64) -> Call {
        let mut arguments = self.arguments();
        arguments[index] = value;
        self.registers.set_arguments(arguments);
        self
    }

    /// The [arguments](Call::arguments) stay as they are.
    pub(super) fn with_result(mut self, result: i64) -> Call {
        self.registers.set_result(result);
        self
    }

    pub(super) fn store(self) {
        let _ = self.registers.store(self.thread.0);
    }

    /// Returns from the call with this result. At its entry, the kernel skips it.
    pub(super) fn answer(self, result: i64) {
        self.with_number(-1).with_result(result).store();
        self.thread.resume();
    }

    pub(super) fn fail(self, error: Errno) {
        self.answer(-(error as i64));
    }
}
