//! Without faults, a transaction reads its own append, lists keep their order, and nothing of a `fail` is read.

use std::time::Duration;

use futures_util::future::join_all;
use record::transaction::Step;
use stores::target::{TransactionClient, TransactionError, TransactionOptions};
use stores::wire::Security;
use tokio::time::{Instant, sleep};

use crate::workloads::{Mistake, Trial};

/// The time for a committed append to become visible. This looks for a wrong client, not for a stale read.
const PATIENCE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(50);
const RACERS: usize = 6;
const RACES: usize = 10;

pub(super) async fn run(trial: Trial<'_>) -> Result<String, Mistake> {
    let mut lists = Lists {
        options: TransactionOptions { timeout: trial.timeout, security: Security::default() },
        keys: ["a", "b", "c", "d"].map(|key| format!("whitewater-check-list-{key}{}", trial.number)),
        node: 0,
        trial,
    };
    lists.run().await
}

fn wrong(what: &str, got: &[Step], advice: &'static str) -> Mistake {
    let got = Some(("steps", serde_json::to_string(got).expect("steps are plain data")));
    Mistake::Answer { what: what.to_owned(), got, advice }
}

/// The keys of one trial.
struct Lists<'a> {
    trial: Trial<'a>,
    options: TransactionOptions,
    keys: [String; 4],
    /// The node that has committed last.
    node: usize,
}

impl Lists<'_> {
    async fn run(&mut self) -> Result<String, Mistake> {
        let [a, b, ..] = &self.keys.clone();
        let got = self.commit(&[read(a), append(a, "1"), read(a)]).await?;
        if lists(&got) != [vec![], vec!["1"]] {
            return Err(wrong(
                "a transaction does not read its own append to a new key",
                &got,
                "`txn` has to run the steps in their order, and to give an empty list for an absent key",
            ));
        }
        self.commit(&[append(a, "3"), append(b, "1"), append(a, "2")]).await?;
        let deadline = Instant::now() + PATIENCE;
        loop {
            let got = self.commit(&[read(a), read(b)]).await?;
            if lists(&got) == [vec!["1", "3", "2"], vec!["1"]] {
                break;
            }
            if Instant::now() > deadline {
                return Err(wrong(
                    "after the appends of 1, 3 and 2 to one key, and of 1 to another, their lists are different",
                    &got,
                    "`txn` has to commit, and a read has to give the elements in the order of their appends",
                ));
            }
            sleep(PAUSE).await;
        }
        let passed = "transactions read their own appends, and keep their order".to_owned();
        Ok(if self.trial.may_race { passed + &self.race().await? } else { passed })
    }

    /// Lets transactions conflict, and looks for the elements of those that have failed.
    async fn race(&mut self) -> Result<String, Mistake> {
        let ([_, _, c, d], timeout) = (&self.keys.clone(), self.options.timeout);
        let racers = (0..RACERS).map(|racer| {
            let mut client = self.client(self.node);
            let (first, second) = if racer % 2 == 0 { (c, d) } else { (d, c) };
            async move {
                let mut failed = Vec::new();
                for element in (0..RACES).map(|race| (race * RACERS + racer).to_string()) {
                    let steps = [read(second), append(first, &element), append(second, &element)];
                    if let Err(TransactionError::Conflict(_) | TransactionError::Failed(_)) =
                        client.execute(&steps, timeout).await
                    {
                        failed.push(element);
                    }
                }
                failed
            }
        });
        let failed = join_all(racers).await.concat();
        let mut got = self.commit(&[read(c), read(d)]).await?;
        for step in &mut got {
            if let Step::Read { list: Some(list), .. } = step {
                list.retain(|element| failed.contains(element));
            }
        }
        if lists(&got).iter().any(|list| !list.is_empty()) {
            return Err(wrong(
                "these elements are read, although their transactions were answered with `fail`",
                &got,
                "`txn` may answer `fail` only if the whole transaction is rolled back, and has to answer `unknown` otherwise",
            ));
        }
        Ok(match failed.len() {
            0 => format!("; none of {} that competed has failed", RACERS * RACES),
            failed => format!("; {failed} of {} that competed have failed, and left nothing", RACERS * RACES),
        })
    }

    /// Runs a transaction at the first node that takes it.
    async fn commit(&mut self, steps: &[Step]) -> Result<Vec<Step>, Mistake> {
        let (nodes, mut refusals) = (self.trial.endpoints.len(), Vec::new());
        for node in (0..nodes).map(|next| (self.node + next) % nodes) {
            match self.client(node).execute(steps, self.options.timeout).await {
                Ok(steps) => {
                    self.node = node;
                    return Ok(steps);
                }
                Err(TransactionError::Conflict(error) | TransactionError::Failed(error)) => {
                    refusals.push(error)
                }
                Err(TransactionError::Unknown(error)) => return Err(Mistake::Error(error)),
            }
        }
        refusals.dedup();
        Err(Mistake::Error(refusals.join("\n")))
    }

    fn client(&self, node: usize) -> Box<dyn TransactionClient> {
        let address = &self.trial.endpoints[node];
        let client = self.trial.target.transactions(address, &self.options);
        client.expect("the file has a client with transactions")
    }
}

fn read(key: &str) -> Step {
    Step::Read { key: key.to_owned(), list: None }
}

fn append(key: &str, element: &str) -> Step {
    Step::Append { key: key.to_owned(), element: element.to_owned() }
}

fn lists(steps: &[Step]) -> Vec<Vec<&str>> {
    let lists = steps.iter().filter_map(|step| match step {
        Step::Read { list, .. } => Some(list.iter().flatten().map(String::as_str).collect()),
        Step::Append { .. } => None,
    });
    lists.collect()
}
