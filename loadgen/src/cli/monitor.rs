//! Observes a run in progress: thresholds that may abort it, and a Prometheus endpoint.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use engine::clock::nanos;
use engine::recorder::IntervalHistograms;
use engine::run::{LoadConfig, Progress, stop_signal};
use engine::writer::IntervalSink;
use tokio::net::TcpListener;
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;

use super::CommandError;
use super::args::RunArgs;
use crate::export::prometheus::{Labels, LiveLatencies, render_progress, serve};
use crate::threshold::{LiveEvidence, Threshold, TimeWindow};

pub(super) struct Monitor {
    shared: Arc<Shared>,
    /// Whether there are thresholds that may abort the run.
    may_abort: bool,
    warmup: std::time::Duration,
    page: Option<(Arc<Mutex<String>>, Labels, JoinHandle<()>)>,
}

struct Shared {
    /// Measurements so far, for thresholds that may abort the run.
    live_evidence: Mutex<LiveEvidence>,
    /// Latencies so far, for the metrics page.
    latencies: Mutex<LiveLatencies>,
    reason: Mutex<Option<String>>,
    stop: Notify,
}

impl Monitor {
    /// Starts the Prometheus endpoint, if requested.
    pub(super) async fn start(args: &RunArgs, config: &LoadConfig) -> Result<Monitor, CommandError> {
        let thresholds = args.output.threshold.iter();
        let aborting: Vec<Threshold> = thresholds.filter(|one| one.abort.is_some()).cloned().collect();
        let page = match &args.output.prometheus {
            None => None,
            Some(address) => Some(serve_page(*address, &args.output.name).await?),
        };
        Ok(Monitor {
            shared: Arc::new(Shared {
                live_evidence: Mutex::new(LiveEvidence::new(
                    &aborting,
                    config.arrivals.is_open(),
                    config.phases(),
                    nanos(config.warmup),
                )),
                latencies: Mutex::default(),
                reason: Mutex::default(),
                stop: Notify::new(),
            }),
            may_abort: !aborting.is_empty(),
            warmup: config.warmup,
            page,
        })
    }

    /// Receives interval histograms, if a threshold may abort the run or metrics are served.
    pub(super) fn sink(&self) -> Option<IntervalSink> {
        let (may_abort, has_page) = (self.may_abort, self.page.is_some());
        if !may_abort && !has_page {
            return None;
        }
        let shared = Arc::clone(&self.shared);
        Some(Box::new(move |interval| {
            if may_abort {
                shared.add_histograms(interval);
            }
            if has_page {
                lock(&shared.latencies).add_interval(&interval.tagged);
            }
        }))
    }

    /// Updates the metrics page and checks the aborting thresholds.
    pub(super) fn update(&self, progress: &Progress) {
        if let Some((page, labels, _)) = &self.page {
            let text = render_progress(progress, &lock(&self.shared.latencies), labels);
            *lock(page) = text;
        }
        if !self.may_abort {
            return;
        }
        let mut live_evidence = lock(&self.shared.live_evidence);
        live_evidence.intervals(&progress.closed);
        let elapsed = progress.elapsed.saturating_sub(self.warmup);
        if let Some(failed) = live_evidence.aborting(elapsed) {
            let mut reason = lock(&self.shared.reason);
            if reason.is_none() {
                *reason = Some(format!("threshold {} failed: {}", failed.expression, failed.reason));
                self.shared.stop.notify_one();
            }
        }
    }

    /// Resolves when the user or a threshold stops the run.
    pub(super) fn stopped(&self, stop: oneshot::Receiver<()>) -> impl Future<Output = ()> + Send + use<> {
        let shared = Arc::clone(&self.shared);
        async move {
            tokio::select! {
                () = stop_signal(stop) => {}
                () = shared.stop.notified() => {}
            }
        }
    }

    /// Why a threshold aborted the run, if one did.
    pub(super) fn reason(&self) -> Option<String> {
        lock(&self.shared.reason).clone()
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        if let Some((_, _, server)) = &self.page {
            server.abort();
        }
    }
}

impl Shared {
    fn add_histograms(&self, interval: &IntervalHistograms) {
        let slice = TimeWindow { start: interval.start, end: interval.start.saturating_add(interval.length) };
        lock(&self.live_evidence).histograms(slice, &interval.tagged);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn serve_page(
    address: SocketAddr,
    name: &str,
) -> Result<(Arc<Mutex<String>>, Labels, JoinHandle<()>), CommandError> {
    let listener = TcpListener::bind(address).await.map_err(|error| {
        CommandError::environment(format!("cannot listen on {address} for Prometheus: {error}"))
    })?;
    let labels = Labels::new([("run", name)]).map_err(CommandError::usage)?;
    let page = Arc::new(Mutex::new(String::new()));
    let shown = Arc::clone(&page);
    let server = tokio::spawn(async move {
        // The run continues without the page if the listener fails.
        let _ = serve(listener, move || lock(&shown).clone()).await;
    });
    Ok((page, labels, server))
}
