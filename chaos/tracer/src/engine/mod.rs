//! The tracer process: one thread that waits for stops of the node, for requests and for timers.

#![allow(non_upper_case_globals, reason = "system calls have the names of libc")]

mod abi;
mod clock;
mod crash;
mod disk;
mod filter;
mod journal;
mod thread;

use std::collections::{BTreeSet, HashMap};
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

use crate::{Report, Request, TracerArgs};
use clock::Clocks;
use disk::Disk;
pub use filter::exec_traced;
use thread::{Stop, Thread};

/// With Yama, a process can be traced only once it has started up and named its tracer.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(5);
const ATTACH_INTERVAL: Duration = Duration::from_millis(1);

struct Engine {
    /// All threads of the node, and whether a signal has suspended each.
    threads: HashMap<Thread, bool>,
    disk: Disk,
    clocks: Option<Clocks>,
    refused_io_uring: BTreeSet<String>,
}

/// Serves requests until standard input, a Unix socket, is closed. The process must have no other thread and no children.
pub fn serve(args: &TracerArgs) -> io::Result<()> {
    let served = serve_requests(args);
    // Whoever has started the tracer may have been killed.
    let _ = std::fs::remove_dir_all(crate::client::own_directory(&args.data));
    served
}

fn serve_requests(args: &TracerArgs) -> io::Result<()> {
    // The journal keeps its files open.
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
    let stops = SigSet::from(Signal::SIGCHLD);
    stops.thread_block()?;
    let stops = SignalFd::with_flags(&stops, SfdFlags::SFD_NONBLOCK)?;
    let channel = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut requests = BufReader::new(&channel).lines();
    let mut engine = Engine::new(args)?;
    loop {
        let timeout = engine.disk.advance().saturating_duration_since(Instant::now());
        let mut ready = [channel.as_fd(), stops.as_fd()].map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        match ppoll(&mut ready, Some(timeout.into()), None) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        stops.read_signal()?;
        // All stops first: the kernel reports them in a fixed order, so a busy thread would starve the others.
        for (thread, stop) in Vec::from_iter(std::iter::from_fn(Thread::poll_any)) {
            engine.handle(thread, stop);
        }
        if ready[0].any() == Some(true) {
            let Some(Ok(line)) = requests.next() else {
                return Ok(());
            };
            let response = serde_json::to_string(&engine.obey(serde_json::from_str(&line)?))? + "\n";
            if (&channel).write_all(response.as_bytes()).is_err() {
                return Ok(());
            }
        }
    }
}

impl Engine {
    fn new(args: &TracerArgs) -> io::Result<Engine> {
        Ok(Engine {
            threads: HashMap::new(),
            disk: Disk::new(&args.data)?,
            clocks: args.watch.clocks.then(Clocks::new),
            refused_io_uring: BTreeSet::new(),
        })
    }

    fn handle(&mut self, thread: Thread, stop: Stop) {
        if stop == Stop::Ended {
            return self.forget(thread);
        }
        let is_new = self.threads.insert(thread, stop == Stop::Suspended).is_none();
        if is_new {
            self.disk.note_thread(thread);
        }
        if let Some(clocks) = self.clocks.as_mut().filter(|_| is_new) {
            clocks.adopt(thread);
        }
        match stop {
            Stop::Entry => self.enter(thread),
            Stop::Exit => {
                if let Some(clocks) = &mut self.clocks {
                    clocks.exit(thread);
                }
                self.disk.exit(thread);
            }
            Stop::Exec => {
                // The thread has taken the ID of its process.
                thread.former_id().into_iter().chain([thread]).for_each(|id| self.forget(id));
                self.threads.insert(thread, false);
                self.disk.descriptors.add(thread);
                if let Some(clocks) = &mut self.clocks {
                    clocks.install(thread);
                }
                thread.resume();
            }
            Stop::Signal(signal) => {
                if let Some(clocks) = &mut self.clocks {
                    clocks.note_signal(thread, signal);
                }
                thread.deliver(signal);
            }
            Stop::Suspended => thread.stay_suspended(),
            Stop::Other | Stop::Ended => thread.resume(),
        }
    }

    fn enter(&mut self, thread: Thread) {
        let Some(call) = thread.call() else { return };
        match (call.number(), &mut self.clocks) {
            // Its writes and timeouts are no system calls. Programs fall back on those, as on an old kernel.
            (libc::SYS_io_uring_setup, _) => {
                self.refused_io_uring.insert(thread.program());
                call.fail(Errno::ENOSYS);
            }
            (number, Some(clocks)) if clock::handles(number) => clocks.enter(call),
            _ => self.disk.enter(call),
        }
    }

    fn forget(&mut self, thread: Thread) {
        self.threads.remove(&thread);
        self.disk.forget(thread);
        if let Some(clocks) = &mut self.clocks {
            clocks.forget(thread);
        }
    }

    fn obey(&mut self, request: Request) -> Result<Report, String> {
        let mut report = Report {
            bytes_dropped: self.disk.journal.bytes_dropped(),
            bytes_inherited: self.disk.journal.bytes_inherited(),
            has_written: self.disk.has_written,
            unseen: self.disk.journal.unseen(),
            owes_errors: self.disk.descriptors.take_owes_errors(),
            refused_io_uring: self.refused_io_uring.clone(),
            ..Report::default()
        };
        let no_clocks = "cannot skew clocks that it does not watch";
        match request {
            Request::Attach(pid) => {
                self.attach(pid).map_err(|error| format!("cannot use ptrace: {}", error.desc()))?
            }
            Request::Ignore(patterns) => self.disk.journal.unseen.ignore(&patterns),
            Request::Status => {}
            Request::AddRule(id, rule) => self.disk.add_rule(id, rule),
            Request::Hits(id) => report.hits = self.disk.rules.hits(id),
            Request::RemoveRule(id) => report.hits = self.disk.remove_rule(id),
            Request::SpeedUp(clock) => self.clocks.as_mut().ok_or(no_clocks)?.speed_up(clock),
            Request::AddSkew(id, skew) => self.clocks.as_mut().ok_or(no_clocks)?.add(id, skew),
            Request::RemoveSkew(id) => report.readings = self.clocks.as_mut().ok_or(no_clocks)?.remove(id),
            Request::SyncAll => self.disk.sync_all(),
            Request::Evict => {
                self.disk.journal.evict().map_err(|error| format!("cannot evict pages: {error}"))?
            }
            Request::CutPower { model, torn } => {
                self.kill_all();
                let cut = self.disk.journal.cut_power(model, torn);
                (report.loss, report.unseen) =
                    cut.map_err(|error| format!("cannot undo unsynced changes: {error}"))?;
            }
            Request::TakeOperations => report.operations = self.disk.census.take(),
            Request::KeepStates(model) => self.disk.images.begin(model),
            Request::ListStates(seed) => {
                self.kill_all();
                report.crash_states = self
                    .disk
                    .list_states(seed)
                    .map_err(|error| format!("cannot copy the data directory: {error}"))?;
            }
            Request::BuildState { index, only, into } => {
                self.kill_all();
                self.disk.journal.forget();
                let built = self.disk.images.build(index, only.as_ref(), into.as_deref());
                (report.loss, report.undone) =
                    built.map_err(|error| format!("cannot build a crash state: {error}"))?;
            }
            Request::ReplaceData(from) => {
                self.kill_all();
                self.disk.journal.forget();
                self.disk
                    .images
                    .replace_data(&from)
                    .map_err(|error| format!("cannot copy {}: {error}", from.display()))?;
            }
        }
        report.is_suspended =
            self.threads.iter().all(|(thread, is_suspended)| *is_suspended || self.disk.holds(*thread));

        report.unskewed = self.clocks.as_ref().map(Clocks::unskewed).unwrap_or_default();
        Ok(report)
    }

    fn attach(&mut self, pid: i32) -> nix::Result<()> {
        let deadline = Instant::now() + ATTACH_TIMEOUT;
        loop {
            match Thread::seize(pid) {
                Err(Errno::EPERM) if Instant::now() < deadline => std::thread::sleep(ATTACH_INTERVAL),
                seized => {
                    self.threads.insert(seized?, false);
                    self.disk.note_start(seized?);
                    return Ok(());
                }
            }
        }
    }

    /// Returns when no traced process is left, not even one that was forked meanwhile.
    fn kill_all(&mut self) {
        self.threads.keys().for_each(|thread| thread.kill());
        while let Some((thread, stop)) = Thread::wait_for_any() {
            match stop {
                Stop::Ended => self.forget(thread),
                _ => thread.kill(),
            }
        }
    }
}
