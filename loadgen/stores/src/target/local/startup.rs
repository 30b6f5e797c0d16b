//! The sequence in which the nodes of a cluster start, for `loadgen` and `chaos` alike.

use std::fmt;
use std::process::Command;
use std::time::Duration;

use storefile::{Placeholders, StoreFile};
use tokio::time::{Instant, sleep};

use super::{BoxFuture, ClusterState, LocalError, Log, Plan};

/// The pause between two attempts is this share of the time so far, within the two bounds below.
const PAUSE_DIVISOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// How the nodes of a store file start. The errors say what has failed and where the file asks for it, with the command and its output.
pub trait Startup: fmt::Debug + Send + Sync {
    fn file(&self) -> &'static StoreFile;

    /// What the cluster's start has shown so far.
    fn state(&self) -> &ClusterState;

    /// The values of the placeholders, with the addresses of the nodes.
    fn placeholders(&self, plan: &Plan) -> Placeholders;

    /// Fails if the log of a node says that it has ignored a setting.
    fn check_log(&self, log: &Log) -> Result<(), String>;

    /// The steps for a cluster of this size.
    fn order(&self, nodes: usize) -> StartOrder;

    /// Creates the directories and files of a node.
    fn write_files(&self, plan: &Plan, node: usize) -> Result<(), LocalError>;

    /// Prepares the data of a node. The files of all nodes are written by then.
    fn prepare<'a>(&'a self, plan: &'a Plan, node: usize) -> BoxFuture<'a, Result<(), String>>;

    /// The process of a node. `is_first` holds until the node has been ready once.
    fn process(&self, plan: &Plan, node: usize, is_first: bool) -> Command;

    /// Checks once whether a node is ready, and says what is missing.
    fn check_ready<'a>(
        &'a self,
        plan: &'a Plan,
        node: usize,
        started: &'a Started,
    ) -> BoxFuture<'a, Result<(), String>>;

    /// Tries one part of the set-up once.
    fn set_up<'a>(&'a self, plan: &'a Plan, node: usize, part: usize) -> BoxFuture<'a, Result<(), String>>;
}

/// A node that has been started.
#[derive(Debug)]
pub struct Started {
    /// The node's processes.
    pub pids: Vec<i32>,
    /// The length of the node's log before this start.
    pub log_from: u64,
    /// Whether the node has never been ready.
    pub is_first: bool,
}

/// The steps of the first start of a cluster.
#[derive(Debug, Clone)]
pub struct StartOrder {
    /// The number of nodes.
    pub nodes: usize,
    /// Whether the nodes have to be prepared.
    pub prepares: bool,
    /// The numbers of nodes that start together. Each group starts when the one before is ready.
    pub groups: Vec<usize>,
    /// The parts of the set-up, each as its node and its number.
    pub setup: Vec<(usize, usize)>,
    /// The time for each step.
    pub limit: Duration,
}

/// The nodes to which a [`StartOrder`] is applied.
pub trait StartingNodes: Send {
    /// Why the nodes do not start.
    type Error;

    /// See [`Startup::prepare`].
    fn prepare(&mut self, node: usize) -> BoxFuture<'_, Result<(), Self::Error>>;

    /// Starts the process of a node.
    fn start(&mut self, node: usize) -> BoxFuture<'_, Result<(), Self::Error>>;

    /// Waits until a node is ready.
    fn ready(&mut self, node: usize) -> BoxFuture<'_, Result<(), Self::Error>>;

    /// The result of [`Startup::set_up`]. Fails if a node has ended.
    fn set_up(&mut self, node: usize, part: usize) -> BoxFuture<'_, Result<Result<(), String>, Self::Error>>;

    /// The error for a set-up that has been given up.
    fn setup_error(&self, node: usize, what: String) -> Self::Error;
}

impl StartOrder {
    /// The order for nodes that only have to be started.
    pub fn at_once(nodes: usize) -> StartOrder {
        StartOrder { nodes, prepares: false, groups: vec![nodes], setup: Vec::new(), limit: Duration::ZERO }
    }

    /// Prepares, starts and sets up the nodes, whose files have been written.
    pub async fn apply<N: StartingNodes>(&self, nodes: &mut N) -> Result<(), N::Error> {
        let all: Vec<usize> = (0..self.nodes).collect();
        if self.prepares {
            for &node in &all {
                nodes.prepare(node).await?;
            }
        }
        let mut later = &all[..];
        for &size in &self.groups {
            let together;
            (together, later) = later.split_at(size);
            for &node in together {
                nodes.start(node).await?;
            }
            for &node in together {
                nodes.ready(node).await?;
            }
        }
        for &(node, part) in &self.setup {
            let attempts = Attempts::within(self.limit);
            loop {
                let Err(last) = nodes.set_up(node, part).await? else {
                    break;
                };
                if !attempts.pause().await {
                    let limit = humantime::format_duration(self.limit);
                    let what = format!(
                        "`setup` has not succeeded within {limit} (`node.starts_within`); the last attempt: {last}"
                    );
                    return Err(nodes.setup_error(node, what));
                }
            }
        }
        Ok(())
    }
}

/// The back-off between attempts at something that takes an unknown time, with a time limit.
#[derive(Debug)]
pub struct Attempts {
    since: Instant,
    limit: Duration,
}

impl Attempts {
    /// Attempts from now on.
    pub fn within(limit: Duration) -> Attempts {
        let since = Instant::now();
        Attempts { since, limit }
    }

    /// Waits until the next attempt is due. False if the time is up.
    pub async fn pause(&self) -> bool {
        let waited = self.since.elapsed();
        if waited >= self.limit {
            return false;
        }
        sleep((waited / PAUSE_DIVISOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    /// Records the steps. Part 0 of the set-up succeeds at its second attempt, and no other part ever does.
    #[derive(Default)]
    struct Steps(Vec<String>);

    impl Steps {
        fn take(&mut self, step: &str, node: usize) -> BoxFuture<'_, Result<(), String>> {
            self.0.push(format!("{step}{node}"));
            Box::pin(ready(Ok(())))
        }
    }

    impl StartingNodes for Steps {
        type Error = String;

        fn prepare(&mut self, node: usize) -> BoxFuture<'_, Result<(), String>> {
            self.take("prepare", node)
        }

        fn start(&mut self, node: usize) -> BoxFuture<'_, Result<(), String>> {
            self.take("start", node)
        }

        fn ready(&mut self, node: usize) -> BoxFuture<'_, Result<(), String>> {
            self.take("ready", node)
        }

        fn set_up(&mut self, node: usize, part: usize) -> BoxFuture<'_, Result<Result<(), String>, String>> {
            let step = format!("setup{node}");
            let succeeds = part == 0 && self.0.contains(&step);
            self.0.push(step);
            Box::pin(ready(Ok(succeeds.then_some(()).ok_or("no quorum".to_owned()))))
        }

        fn setup_error(&self, _: usize, what: String) -> String {
            what
        }
    }

    #[tokio::test(start_paused = true)]
    async fn steps_follow_their_order_and_the_set_up_is_repeated() {
        let apply = async |order: StartOrder| {
            let mut steps = Steps::default();
            order.apply(&mut steps).await.map(|()| steps.0.join(" "))
        };
        let at_once = apply(StartOrder::at_once(2)).await;
        assert_eq!(at_once.as_deref(), Ok("start0 start1 ready0 ready1"));
        let order = |part| StartOrder {
            nodes: 2,
            prepares: true,
            groups: vec![1; 2],
            setup: vec![(1, part)],
            limit: Duration::from_secs(3),
        };
        let expected = "prepare0 prepare1 start0 ready0 start1 ready1 setup1 setup1";
        assert_eq!(apply(order(0)).await.as_deref(), Ok(expected));
        let failed = apply(order(1)).await;
        assert!(failed.is_err_and(|what| what.contains("within 3s") && what.ends_with("no quorum")));
    }
}
