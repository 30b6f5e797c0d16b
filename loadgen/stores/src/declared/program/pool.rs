//! The processes of a client program, and the thread that starts them, writes to them and reads from them.
//!
//! Each process runs below `node-group`, which kills it and its descendants when this process ends in any way.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use hosts::proc::tree_cpu;
use hosts::process::Child;
use record::Nanos;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::dispatch::{Dispatch, quoted};
use super::lock;
use super::protocol::Response;
use crate::target::Installed;

/// Time for the answer to `open`, from the start of a process. The program may be compiled first.
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
/// Time between the end of a process and the start of its successor.
const RESTART_PAUSE: Duration = Duration::from_millis(500);
/// Time between the end of the output of a process and its exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How often queues and open requests are looked at.
const TICK: Duration = Duration::from_millis(20);
/// The longest line that is accepted as an answer.
const LINE_BYTES_MAX: u64 = 64 << 20;
/// How much of the standard error of a broken process is searched for its last lines, and how many are quoted.
const TAIL_BYTES: u64 = 4096;
const TAIL_LINES: usize = 4;

/// How to start a process.
#[derive(Debug)]
pub(super) struct Spawn {
    pub(super) installed: Installed,
    /// The program and its arguments.
    pub(super) words: Vec<String>,
    /// The process's working directory.
    pub(super) directory: &'static Path,
    /// The first request.
    pub(super) open: String,
    /// The directory for standard error.
    pub(super) logs: Option<PathBuf>,
    /// The prefix of the log files' names.
    pub(super) name: &'static str,
}

/// The processes of a client program. Dropping the pool kills them, and waits until they are gone.
#[derive(Debug)]
pub(super) struct Pool {
    shared: Arc<Shared>,
    stop: watch::Sender<bool>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct Shared {
    spawn: Spawn,
    dispatch: Mutex<Dispatch>,
    usage: Mutex<BTreeMap<usize, Usage>>,
}

/// The processes of one slot.
#[derive(Debug, Default)]
struct Usage {
    /// The last one.
    pid: u32,
    is_serving: bool,
    /// The CPU time of those that serve no more.
    earlier_cpu: Nanos,
}

impl Usage {
    fn cpu(&self) -> Nanos {
        self.earlier_cpu + self.is_serving.then_some(self.pid).and_then(tree_cpu).unwrap_or(0)
    }
}

impl Pool {
    pub(super) fn start(spawn: Spawn, dispatch: Dispatch) -> Pool {
        let dispatch = Mutex::new(dispatch);
        let shared = Arc::new(Shared { spawn, dispatch, usage: Mutex::default() });
        let (stop, stopped) = watch::channel(false);
        let own = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("client-program".to_owned());
        let thread =
            thread.spawn(move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => runtime.block_on(run(own, stopped)),
                Err(error) => own.broke(0, &not_started(&error)),
            });
        let thread = thread.inspect_err(|error| shared.broke(0, &not_started(error))).ok();
        Pool { shared, stop, thread }
    }

    pub(super) fn dispatch(&self) -> MutexGuard<'_, Dispatch> {
        lock(&self.shared.dispatch)
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        lock(&self.shared.usage).values().map(|usage| usage.pid).collect()
    }

    /// The CPU time of all processes so far.
    pub(super) fn cpu(&self) -> Nanos {
        lock(&self.shared.usage).values().map(Usage::cpu).sum()
    }

    /// Waits until all processes have answered `open`. Fails with what has happened to the first that has not.
    pub(super) async fn opened(&self) -> Result<(), String> {
        while !self.dispatch().are_all_open()? {
            sleep(TICK).await;
        }
        Ok(())
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        if let Some(thread) = self.thread.take() {
            // If the thread has panicked, the panic has been printed already.
            let _ = thread.join();
        }
        self.dispatch().close(Instant::now());
    }
}

fn not_started(error: &io::Error) -> String {
    format!("cannot be started: {error}")
}

async fn run(shared: Arc<Shared>, stopped: watch::Receiver<bool>) {
    let mut slots = JoinSet::new();
    while !*stopped.borrow() {
        for slot in slots.len()..lock(&shared.dispatch).slots() {
            slots.spawn(keep_running(Arc::clone(&shared), slot, stopped.clone()));
        }
        sleep(TICK).await;
        lock(&shared.dispatch).expire(Instant::now());
    }
    slots.join_all().await;
}

/// Keeps a process running in a slot, and restarts it when it breaks.
async fn keep_running(shared: Arc<Shared>, slot: usize, mut stopped: watch::Receiver<bool>) {
    loop {
        match shared.start(slot) {
            Ok((mut child, log)) => {
                let what = tokio::select! {
                    what = shared.serve(slot, &mut child) => Some(what),
                    _ = stopped.changed() => None,
                };
                if let Some(what) = &what {
                    shared.broke(slot, &format!("{what}{}", log.last_lines()));
                }
                // The process may have exited.
                let _ = child.kill().await;
                if what.is_none() {
                    return;
                }
            }
            Err(error) => shared.broke(slot, &not_started(&error)),
        }
        if timeout(RESTART_PAUSE, stopped.changed()).await.is_ok() {
            return;
        }
    }
}

/// Each text that these methods return or take completes "the client program …".
impl Shared {
    fn broke(&self, slot: usize, what: &str) {
        lock(&self.dispatch).broke(slot, format!("the client program {what}"), Instant::now());
    }

    fn start(&self, slot: usize) -> io::Result<(Child, Log)> {
        let log = Log::open(&self.spawn, slot)?;
        let mut command = self.spawn.installed.run_task(&self.spawn.words);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log.file.try_clone()?);
        // In a recorded run, the store file's directory may be gone, and the program need not depend on it.
        if self.spawn.directory.is_dir() {
            command.current_dir(self.spawn.directory);
        }
        Ok((Child::spawn(&mut command.into(), true)?, log))
    }

    /// Notes that the process of a slot begins or ceases to serve. Its CPU time is lost once it is reaped.
    fn account(&self, slot: usize, child: &Child, is_serving: bool) {
        let mut slots = lock(&self.usage);
        let usage = slots.entry(slot).or_default();
        *usage = Usage { pid: child.pid().as_raw().cast_unsigned(), is_serving, earlier_cpu: usage.cpu() };
    }

    /// Serves a process until it breaks.
    async fn serve(&self, slot: usize, child: &mut Child) -> String {
        self.account(slot, child, true);
        let (input, output) = child.take_pipes().expect("both are pipes");
        let hang = async {
            loop {
                sleep(TICK * 10).await;
                if let Some(what) = lock(&self.dispatch).hang(slot, Instant::now()) {
                    return what;
                }
            }
        };
        let read = tokio::select! {
            // Output is read first, so that a delay of this thread does not look like a hang.
            biased;
            read = self.read(slot, BufReader::new(output)) => read,
            never = self.write(slot, input) => match never {},
            what = hang => Err(what),
        };
        self.account(slot, child, false);
        match read {
            Err(what) => what,
            Ok(()) => match child.wait(EXIT_TIMEOUT).await {
                Ok(exit) => format!("has ended ({exit})"),
                Err(_) => "has closed its standard output".to_owned(),
            },
        }
    }

    async fn write(&self, slot: usize, mut input: ChildStdin) -> std::convert::Infallible {
        let wake = lock(&self.dispatch).wake(slot);
        let mut outgoing = format!("{}\n", self.spawn.open).into_bytes();
        loop {
            // A write error is ignored: the process has ended or will not answer, which gives a better message.
            let _ = input.write_all(&outgoing).await;
            wake.notified().await;
            outgoing = lock(&self.dispatch).take_outgoing(slot);
        }
    }

    /// Reads answers until the end of the output.
    async fn read(&self, slot: usize, mut output: BufReader<ChildStdout>) -> Result<(), String> {
        let invalid = |line: &str, mistake: String| format!("printed {}: {mistake}", quoted(line));
        let first = timeout(OPEN_TIMEOUT, next_line(&mut output)).await.map_err(|_| {
            format!("did not answer `open` within {OPEN_TIMEOUT:?}; end each answer with a newline, and flush standard output")
        });
        let Some(line) = first?? else {
            return Ok(());
        };
        let opened = Response::parse(&line).and_then(|response| response.to_open());
        let opened = opened.map_err(|mistake| invalid(&line, mistake))?;
        let is_concurrent = opened.map_err(|error| format!("has refused `open`: {}", quoted(&error)))?;
        lock(&self.dispatch).opened(slot, is_concurrent, Instant::now());
        while let Some(line) = next_line(&mut output).await? {
            let received = lock(&self.dispatch).received(slot, &line, Instant::now());
            received.map_err(|mistake| invalid(&line, mistake))?;
        }
        Ok(())
    }
}

/// The next line that is not blank, without its newline.
async fn next_line(output: &mut BufReader<ChildStdout>) -> Result<Option<String>, String> {
    loop {
        let mut line = Vec::new();
        let read = (&mut *output).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await;
        let length = read.map_err(|error| format!("cannot be read from: {error}"))?;
        if length as u64 == LINE_BYTES_MAX {
            return Err(format!("printed a line of more than {} MiB", LINE_BYTES_MAX >> 20));
        }
        if line.pop() != Some(b'\n') {
            return Ok(None);
        }
        let line = String::from_utf8(line).map_err(|error| {
            format!("printed {}: it is not UTF-8", quoted(&String::from_utf8_lossy(error.as_bytes())))
        })?;
        if !line.trim().is_empty() {
            return Ok(Some(line));
        }
    }
}

/// The standard error of a process.
struct Log {
    file: File,
    /// The offset at which this process's output begins, after that of earlier processes.
    start: u64,
}

impl Log {
    fn open(spawn: &Spawn, slot: usize) -> io::Result<Log> {
        let file = match &spawn.logs {
            Some(directory) => {
                fs::create_dir_all(directory)?;
                let path = directory.join(format!("{}-{}.log", spawn.name, slot + 1));
                File::options().create(true).read(true).append(true).open(path)?
            }
            None => tempfile::tempfile()?,
        };
        let start = file.metadata()?.len();
        Ok(Log { file, start })
    }

    /// The last lines of the log, as a clause to append to a message; empty if there are none.
    fn last_lines(&self) -> String {
        let end = self.file.metadata().map_or(0, |about| about.len());
        let from = end.saturating_sub(TAIL_BYTES).max(self.start);
        let mut tail = vec![0; end.saturating_sub(from) as usize];
        let length = self.file.read_at(&mut tail, from).unwrap_or(0);
        let tail = String::from_utf8_lossy(&tail[..length]);
        let lines = tail.lines().filter(|line| line.chars().any(char::is_alphanumeric));
        let lines: Vec<String> = lines.map(quoted).collect();
        match &lines[lines.len().saturating_sub(TAIL_LINES)..] {
            [] => String::new(),
            last => format!("; its last lines on standard error: {}", last.join(", ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::dispatch::PoolConfig;
    use super::*;

    #[test]
    fn a_program_that_is_restarted_keeps_its_earlier_cpu_time() {
        // In the place of the supervisor, a shell runs the script `node-group`. Its first process works for 100 ms of CPU time, and ends.
        let folder = tempfile::tempdir().unwrap();
        let path = |name| folder.path().join(name);
        let script = r#"mkdir first || { mkdir second; exec sleep 60; }
            until read -r stat </proc/$$/stat; set -- $stat; [ $((${14} + ${15})) -ge 10 ]; do :; done"#;
        fs::write(path("node-group"), script).unwrap();
        let spawn = Spawn {
            installed: Installed::new("sh".into(), None),
            words: Vec::new(),
            directory: Box::leak(folder.path().into()),
            open: String::new(),
            logs: None,
            name: "load",
        };
        let config =
            PoolConfig { nodes: 1, processes_per_node: 1, timeout: OPEN_TIMEOUT, cite: String::new() };
        let pool = Pool::start(spawn, Dispatch::new(config));
        testkit::eventually("the second process", || path("second").metadata());
        assert!(pool.cpu() >= 100_000_000, "{}", pool.cpu());
    }
}
