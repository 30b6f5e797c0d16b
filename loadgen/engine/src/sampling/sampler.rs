//! The two threads of [`Sampler`]: one reads `/proc`, the other fetches the servers' Prometheus pages. An unresponsive
//! server therefore delays only the other pages.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hosts::proc::{Reader, thread_cpu};
use record::Resources;
use tokio::task::spawn_blocking;

use super::accumulators::Accumulators;
use super::scrape::{Fsyncs, scrape};
use super::watched::Watched;
use crate::clock::{LENGTH_MAX, RunClock, nanos};

/// Minimum sampling period: more frequent sampling would distort the run.
pub const PERIOD_MIN: Duration = Duration::from_millis(100);
/// Maximum sampling period: less frequent sampling would hide the course of a short run.
pub const PERIOD_MAX: Duration = Duration::from_secs(10);
/// Maximum number of sampled processes.
pub const WATCHED_MAX: usize = 64;

/// Minimum time between two requests for a page. Rendering it costs the server CPU time, and parsing etcd's page costs
/// more than all other sampling.
const SCRAPE_EVERY: Duration = Duration::from_secs(5);
/// Maximum number of unread results per page; beyond it, the oldest is dropped.
const UNREAD_MAX: usize = 16;

/// Samples the processes of a run. Dropping it ends its threads.
#[derive(Debug)]
pub struct Sampler {
    proc: Worker<Accumulators>,
    scraper: Option<Worker<()>>,
    pages: Arc<Pages>,
    clock: RunClock,
    period: Duration,
}

impl Sampler {
    /// Starts sampling; the first sample is taken before this returns. Times are measured on `clock`.
    ///
    /// Fails if `period` is outside [`PERIOD_MIN`] to [`PERIOD_MAX`], if there are more than [`WATCHED_MAX`] processes,
    /// or if a thread cannot be started. Later read errors only leave data out of the result and add a note.
    pub fn start(watched: Vec<Watched>, clock: RunClock, period: Duration) -> io::Result<Sampler> {
        if !(PERIOD_MIN..=PERIOD_MAX).contains(&period) {
            return Err(invalid(format!(
                "the sampling period must be from {PERIOD_MIN:?} to {PERIOD_MAX:?}, not {period:?}"
            )));
        }
        let mut sampler = Sampler::without_pages(watched, clock, period)?;
        let (pages, scrape_every) = (Arc::clone(&sampler.pages), SCRAPE_EVERY.max(period));
        sampler.scraper =
            Some(Worker::start("page-scraper", (), scrape_every, true, move |(), _| pages.refresh())?);
        Ok(sampler)
    }

    /// Calls `start` on another thread: to resolve names and to search all processes for the servers takes time, in which
    /// the caller's thread has connections to serve.
    pub async fn start_on_blocking_thread(
        start: impl FnOnce() -> io::Result<Sampler> + Send + 'static,
    ) -> io::Result<Sampler> {
        spawn_blocking(start).await?
    }

    /// Reads the counters of the kernel only at the start and at the end. The usage of a process that ends in between is then unknown.
    pub(crate) fn of_totals(watched: Vec<Watched>, clock: RunClock) -> io::Result<Sampler> {
        Sampler::without_pages(watched, clock, LENGTH_MAX)
    }

    fn without_pages(watched: Vec<Watched>, clock: RunClock, period: Duration) -> io::Result<Sampler> {
        if watched.len() > WATCHED_MAX {
            return Err(invalid(format!(
                "{} processes exceed the sampling limit of {WATCHED_MAX}: leave some out",
                watched.len()
            )));
        }
        let pages = Arc::new(Pages::new(watched.len()));
        let mut accumulators = Accumulators::open(watched, Arc::clone(&pages));
        accumulators.sample(clock.now());
        let proc = Worker::start("proc-sampler", accumulators, period, false, move |accumulators, reset| {
            if reset {
                accumulators.reset();
            }
            accumulators.sample(clock.now());
        })?;
        Ok(Sampler { proc, scraper: None, pages, clock, period })
    }

    /// Resets all totals: the run begins now. Does not block.
    pub fn restart(&self) {
        // This fails only if the thread has panicked, and `finish` propagates that.
        let _ = self.proc.reset.send(());
    }

    /// Takes a last sample, ends the threads and computes the totals. `ok_operations` are the successful operations
    /// since the start, including the warm-up; they are the divisor for the CPU time.
    ///
    /// Takes up to half a second for each server whose page does not respond.
    pub fn finish(self, ok_operations: u64) -> Resources {
        self.finish_with_local(ok_operations).0
    }

    /// Like [`Sampler::finish`]. The second result has only the totals of this machine: it lacks the servers on other machines, which use
    /// no CPU time here.
    pub fn finish_with_local(mut self, ok_operations: u64) -> (Resources, Resources) {
        if let Some(scraper) = self.scraper.take() {
            scraper.stop();
            // Include the server's work since its last page. The caller's thread may drive a runtime, and cannot start another.
            std::thread::scope(|scope| {
                // If no thread can be started, the previous scrape stays the last one.
                let _ = std::thread::Builder::new().spawn_scoped(scope, || self.pages.refresh());
            });
        }
        let mut accumulators = self.proc.stop();
        accumulators.sample(self.clock.now());
        let are_on_this_machine = accumulators.are_on_this_machine();
        let all = accumulators.close(nanos(self.period), ok_operations);
        let processes = all.processes.iter().zip(are_on_this_machine);
        let processes = processes
            .filter(|(_, is_on_this_machine)| *is_on_this_machine)
            .map(|(process, _)| process.clone());
        let local = Resources {
            span: all.span,
            processes: processes.collect(),
            machine: all.machine.clone(),
            ..Resources::default()
        };
        (all, local)
    }
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, reason)
}

/// A thread that runs a function periodically and returns its state when stopped.
#[derive(Debug)]
struct Worker<S> {
    /// Requests a reset. Dropping it stops the thread.
    reset: Sender<()>,
    thread: JoinHandle<S>,
}

impl<S: Send + 'static> Worker<S> {
    /// Runs `work` after one period, or immediately if `immediately` is set. Its second argument requests a reset.
    fn start(
        name: &str,
        mut state: S,
        period: Duration,
        immediately: bool,
        mut work: impl FnMut(&mut S, bool) + Send + 'static,
    ) -> io::Result<Worker<S>> {
        let (reset, requests) = mpsc::channel();
        let thread = thread::Builder::new().name(name.into()).spawn(move || {
            let mut next = Instant::now();
            if immediately {
                work(&mut state, false);
            }
            loop {
                next += period;
                // Skip missed periods: two samples at the same time are useless.
                let wait = next.saturating_duration_since(Instant::now());
                if wait.is_zero() {
                    next = Instant::now();
                }
                match requests.recv_timeout(wait) {
                    Err(RecvTimeoutError::Timeout) => work(&mut state, false),
                    Ok(()) => {
                        work(&mut state, true);
                        next = Instant::now();
                    }
                    Err(RecvTimeoutError::Disconnected) => return state,
                }
            }
        })?;
        Ok(Worker { reset, thread })
    }

    fn stop(self) -> S {
        drop(self.reset);
        match self.thread.join() {
            Ok(state) => state,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

/// Shared state of the two threads: addresses of the pages, and unread results.
#[derive(Debug)]
pub(super) struct Pages {
    pages: Mutex<Vec<Page>>,
    /// CPU time spent on fetching pages, in nanoseconds.
    cpu: AtomicU64,
}

#[derive(Debug, Default, Clone)]
struct Page {
    address: Option<SocketAddr>,
    unread: VecDeque<PageResult>,
}

/// The fsyncs of a page, or the error.
pub(super) type PageResult = Result<Fsyncs, String>;

impl Pages {
    pub(super) fn new(count: usize) -> Pages {
        Pages { pages: Mutex::new(vec![Page::default(); count]), cpu: AtomicU64::new(0) }
    }

    /// Sets the address of the page of process `index`.
    pub(super) fn set_address(&self, index: usize, address: Option<SocketAddr>) {
        self.lock()[index].address = address;
    }

    /// The address of the page of process `index`.
    pub(super) fn address(&self, index: usize) -> Option<SocketAddr> {
        self.lock()[index].address
    }

    /// Takes the oldest unread result for process `index`.
    pub(super) fn take_result(&self, index: usize) -> Option<PageResult> {
        self.lock()[index].unread.pop_front()
    }

    /// CPU time spent on fetching pages so far, in nanoseconds.
    pub(super) fn cpu(&self) -> u64 {
        self.cpu.load(Ordering::Relaxed)
    }

    /// Fetches all pages in sequence.
    fn refresh(&self) {
        let mut reader = Reader::default();
        let before = thread_cpu(&mut reader);
        let count = self.lock().len();
        for index in 0..count {
            if let Some(address) = self.address(index) {
                let result = scrape(address).map_err(|error| error.to_string());
                let waiting = &mut self.lock()[index].unread;
                if waiting.len() >= UNREAD_MAX {
                    waiting.pop_front();
                }
                waiting.push_back(result);
            }
        }
        if let Some((before, after)) = before.zip(thread_cpu(&mut reader)) {
            self.cpu.fetch_add(after.saturating_sub(before), Ordering::Relaxed);
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<Page>> {
        // Every change is a single assignment, so a poisoned lock still holds consistent data.
        self.pages.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::sync::atomic::AtomicBool;

    use record::ProcessRole;

    use super::*;

    fn start(watched: Vec<Watched>) -> Sampler {
        Sampler::start(watched, RunClock::start(), PERIOD_MIN).unwrap()
    }

    /// An address that is bound, but not listening.
    fn unused_address() -> (tokio::net::TcpSocket, SocketAddr) {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap();
        (socket, address)
    }

    #[test]
    fn invalid_periods_and_too_many_processes_are_rejected() {
        let refused = |watched, period: Duration| {
            let error = Sampler::start(watched, RunClock::start(), period).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
            error.to_string()
        };
        assert!(refused(vec![], PERIOD_MIN - Duration::from_nanos(1)).contains("from 100ms to 10s"));
        assert!(refused(vec![], PERIOD_MAX + Duration::from_nanos(1)).contains("from 100ms to 10s"));
        let many = vec![Watched::this_process(); WATCHED_MAX + 1];
        assert!(refused(many, PERIOD_MIN).contains("leave some out"));
    }

    #[test]
    fn a_run_that_ends_immediately_has_two_samples() {
        let resources = start(vec![Watched::this_process()]).finish(0);
        assert_eq!((resources.samples.len(), resources.samples_taken), (2, 2));
        assert!(resources.samples[0].time <= resources.samples[1].time);
        let process = &resources.processes[0];
        assert_eq!(process.pids, [std::process::id()]);
        assert_eq!((process.role, process.cpu_us_per_ok), (ProcessRole::Client, None));
        assert!(process.cpu.is_some() && process.rss_max_bytes > Some(0));
        assert!(resources.machine.cores > Some(0));
        assert_eq!(resources.notes, Vec::<String>::new());
        assert!(resources.sampling_cpu.is_some());
    }

    #[test]
    fn totals_need_no_samples_in_between() {
        let sampler = Sampler::of_totals(vec![Watched::this_process()], RunClock::start()).unwrap();
        let until = hosts::proc::process_cpu().unwrap() + 50_000_000;
        while hosts::proc::process_cpu().unwrap() < until {
            std::hint::black_box((0..1_000_000_u64).sum::<u64>());
        }
        let resources = sampler.finish(0);
        assert_eq!(resources.samples_taken, 2);
        let process = &resources.processes[0];
        assert!(process.cpu >= Some(40_000_000), "{process:?}");
        assert!(process.busiest_thread > Some(0.0), "{process:?}");
    }

    #[test]
    fn cpu_time_is_divided_by_operations() {
        let sampler = start(vec![Watched::this_process()]);
        let until = hosts::proc::process_cpu().unwrap() + 50_000_000;
        while hosts::proc::process_cpu().unwrap() < until {
            std::hint::black_box((0..1_000_000_u64).sum::<u64>());
        }
        let resources = sampler.finish(1000);
        let process = &resources.processes[0];
        assert!(process.cpu >= Some(40_000_000), "{process:?}");
        let cpu_us = process.cpu.unwrap() as f64 / 1e3;
        assert_eq!(process.cpu_us_per_ok, Some(cpu_us / 1000.0));
        assert!(process.threads.iter().any(|thread| thread.cpu > 0));
    }

    #[test]
    fn usage_before_the_restart_is_excluded() {
        let sampler = start(vec![Watched::this_process()]);
        let before = hosts::proc::process_cpu().unwrap();
        let until = before + 100_000_000;
        while hosts::proc::process_cpu().unwrap() < until {
            std::hint::black_box((0..1_000_000_u64).sum::<u64>());
        }
        sampler.restart();
        let resources = sampler.finish(1);
        let used = hosts::proc::process_cpu().unwrap() - before;
        let counted = resources.processes[0].cpu.unwrap();
        assert!(counted + 90_000_000 <= used, "{counted} of {used}");
        assert_eq!(resources.processes[0].pids, [std::process::id()]);
    }

    #[test]
    fn missing_processes_are_absent_and_noted_once() {
        let elsewhere = Watched::server("far", "192.0.2.1:50051");
        let (_taken, address) = unused_address();
        let address = address.to_string();
        let mut sampler = start(vec![elsewhere, Watched::server("near", &address)]);
        // Take more samples without waiting for the thread.
        let mut accumulators = sampler.proc.stop();
        (0..5).for_each(|_| accumulators.sample(sampler.clock.now()));
        let clock = sampler.clock;
        sampler.proc =
            Worker::start("proc-sampler", accumulators, PERIOD_MIN, false, move |accumulators, _| {
                accumulators.sample(clock.now())
            })
            .unwrap();
        let resources = sampler.finish(10);
        assert_eq!(resources.notes.len(), 2, "{:?}", resources.notes);
        assert!(resources.notes[0].contains("far") && resources.notes[0].contains("another machine"));
        assert!(resources.notes[1].contains("near") && resources.notes[1].contains(&address));
        for process in &resources.processes {
            assert_eq!((process.cpu, process.cpu_us_per_ok), (None, None));
            assert!(process.pids.is_empty());
        }
        assert!(resources.samples.iter().all(|sample| sample.processes == [None, None]));
        assert_eq!(resources.cpu_us_per_ok(ProcessRole::Server), None);
    }

    #[test]
    fn servers_on_other_machines_are_not_part_of_the_local_totals() {
        let (_taken, address) = unused_address();
        let watched = vec![
            Watched::server("far", "192.0.2.1:50051"),
            Watched::server("near", &address.to_string()),
            Watched::this_process(),
        ];
        let (all, local) = start(watched).finish_with_local(1);
        let names = |resources: &Resources| {
            let processes = resources.processes.iter();
            processes.map(|process| process.name.clone()).collect::<Vec<_>>()
        };
        assert_eq!(names(&all), ["far", "near", "loadgen"]);
        assert_eq!(names(&local), ["near", "loadgen"]);
        assert_eq!((local.span, &local.machine), (all.span, &all.machine));
    }

    #[test]
    fn a_listener_of_this_process_is_not_a_server() {
        let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = proxy.local_addr().unwrap().to_string();
        let watched = vec![Watched::this_process(), Watched::server("n1", &address)];
        let resources = start(watched).finish(1);
        assert!(resources.processes[1].pids.is_empty());
        assert!(resources.notes[0].contains("this process"), "{:?}", resources.notes);
    }

    /// Serves a page whose counters increase with every request, until it is dropped.
    struct MetricsServer {
        address: SocketAddr,
        stopped: Arc<AtomicBool>,
        thread: Option<JoinHandle<()>>,
    }

    impl MetricsServer {
        fn start() -> MetricsServer {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = listener.local_addr().unwrap();
            let stopped = Arc::new(AtomicBool::new(false));
            let is_stopped = Arc::clone(&stopped);
            let thread = thread::spawn(move || {
                for number in 1.. {
                    let (mut stream, _) = listener.accept().unwrap();
                    if is_stopped.load(Ordering::SeqCst) {
                        return;
                    }
                    let mut request = [0; 512];
                    assert!(stream.read(&mut request).unwrap() > 0);
                    let page = format!(
                        "HTTP/1.0 200 OK\r\n\r\nwal_fsync_duration_seconds_count {}\nwal_fsync_duration_seconds_sum {}\n",
                        number * 8,
                        f64::from(number) * 0.5
                    );
                    stream.write_all(page.as_bytes()).unwrap();
                }
            });
            MetricsServer { address, stopped, thread: Some(thread) }
        }
    }

    impl Drop for MetricsServer {
        fn drop(&mut self) {
            self.stopped.store(true, Ordering::SeqCst);
            let woken = std::net::TcpStream::connect(self.address);
            if let (Ok(_), Some(thread)) = (woken, self.thread.take()) {
                let _ = thread.join();
            }
        }
    }

    #[test]
    fn pages_are_read_at_the_start_and_at_the_end() {
        let server = MetricsServer::start();
        let watched = Watched { metrics: Some(server.address), ..Watched::this_process() };
        let resources = start(vec![watched]).finish(1);
        assert_eq!(resources.notes, Vec::<String>::new());
        let fsync = resources.processes[0].fsync.as_ref().unwrap();
        assert!(fsync.count >= 8 && fsync.count.is_multiple_of(8), "{fsync:?}");
        assert_eq!((fsync.mean, fsync.p99), (Some(62_500_000), None));
        let last = resources.samples.last().unwrap().processes[0].as_ref().unwrap();
        assert_eq!((last.fsyncs, last.fsync_time), (Some(fsync.count), Some(fsync.total)));
    }

    #[test]
    fn a_missing_page_is_noted_once() {
        let (_taken, address) = unused_address();
        let watched = Watched { metrics: Some(address), ..Watched::this_process() };
        let resources = start(vec![watched]).finish(1);
        assert_eq!(resources.notes.len(), 1, "{:?}", resources.notes);
        assert!(resources.notes[0].contains("Prometheus page of loadgen"));
        assert_eq!(resources.processes[0].fsync, None);
    }
}
