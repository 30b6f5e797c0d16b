//! Without contention and faults, locks are granted, refused, renewed, released and expire.

use std::time::Duration;

use storefile::model::Locks;
use stores::target::{Acquisition, BoxFuture, LockClient, LockError, LockOptions};
use stores::wire::Security;
use tokio::time::{Instant, sleep, timeout};

use crate::workloads::{Mistake, Trial};

/// A TTL that does not end during the trial, and one to wait for.
const LONG_TTL: Duration = Duration::from_secs(60);
const SHORT_TTL: Duration = Duration::from_secs(1);
/// Added to the time in which a lock has to expire. This looks for a wrong unit, not for a slow store.
const PATIENCE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(50);

pub(super) async fn run(trial: Trial<'_>) -> Result<String, Mistake> {
    let locks = trial.file.locks.as_deref().expect("only a file with `locks` is tried");
    let lock = |purpose: &str, ttl: Duration| {
        let options = LockOptions {
            ttl: ttl.max(locks.min_ttl()),
            timeout: trial.timeout,
            security: Security::default(),
        };
        let nodes = trial.endpoints.iter().filter_map(|address| trial.target.locks(address, &options));
        Lock {
            nodes: nodes.collect(),
            name: format!("whitewater-check-{purpose}-{}", trial.number),
            options,
            locks,
        }
    };
    let (long, short) = (lock("lock", LONG_TTL), lock("expiry", SHORT_TTL));
    long.exclusion().await?;
    short.expiry().await
}

/// One lock at all nodes.
struct Lock<'a> {
    nodes: Vec<Box<dyn LockClient>>,
    name: String,
    options: LockOptions,
    locks: &'a Locks,
}

fn ensure(holds: bool, what: &str, advice: &'static str) -> Result<(), Mistake> {
    holds.then_some(()).ok_or_else(|| wrong(what, advice))
}

fn wrong(what: &str, advice: &'static str) -> Mistake {
    let what = what.to_owned();
    Mistake::Answer { what, got: None, advice }
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

impl Lock<'_> {
    async fn exclusion(&self) -> Result<(), Mistake> {
        const BY_OWNER: &str =
            "`release` has to free the lock if and only if `owner` holds it, and to say whether it did";
        let (first, _) = self
            .granted(
                "a",
                Duration::ZERO,
                "a new lock is refused",
                "`acquire` has to answer `ok` if it gets the lock",
            )
            .await?;
        let Acquisition::Refused { holder } = self.acquire("b").await? else {
            let advice = "`acquire` has to answer `mismatch` while another owner holds the lock, even on the same connection";
            return ensure(false, "a lock that is held is granted again", advice);
        };
        let is_named = holder.is_none_or(|holder| holder == "a-0");
        ensure(
            is_named,
            "a refusal names a wrong holder",
            "`holder` has to be the `owner` of the grant, or be left out",
        )?;
        let is_kept =
            !self.release("b").await? && matches!(self.acquire("c").await?, Acquisition::Refused { .. });
        ensure(is_kept, "another owner can release a lock", BY_OWNER)?;
        if self.locks.renewals {
            const RENEW: &str = "`renew` has to start the TTL again if and only if `owner` holds the lock, and to say whether it did";
            ensure(!self.renew("b").await?, "another owner can renew a lock", RENEW)?;
            ensure(self.renew("a-0").await?, "the holder cannot renew its lock", RENEW)?;
        }
        ensure(self.release("a-0").await?, "the holder cannot release its lock", BY_OWNER)?;
        let (second, _) =
            self.granted("d", self.locks.grace(), "a released lock is not free", BY_OWNER).await?;
        let grows = !self.locks.tokens || (first.is_some() && first < second);
        ensure(
            grows,
            "the fencing token is missing, or does not grow",
            "with `tokens: true`, `acquire` has to give the store's `token`",
        )
    }

    async fn expiry(&self) -> Result<String, Mistake> {
        const UNIT: &str = "`acquire` and `renew` have to pass `ttl_ms` on in the store's unit, rounded up; `min_ttl` and `grace` describe a slower store";
        let (mut began, asked) = (Instant::now(), self.options.ttl);
        let (_, ttl) = self
            .granted("e", Duration::ZERO, "a new lock is refused", "each `key` has to be a lock of its own")
            .await?;
        let limit = ttl.saturating_add(self.locks.grace() + PATIENCE);
        let mut lock = format!("a lock with a TTL of {}", seconds(ttl));
        if self.locks.renewals {
            sleep(asked / 3).await;
            let invoked = Instant::now();
            // On a busy machine, the lock may have expired already.
            if self.renew("e-0").await? {
                (began, lock) = (invoked, format!("a lock that was renewed with a TTL of {}", seconds(ttl)));
            }
        }
        self.granted("f", limit, &format!("{lock} is still held after {}", seconds(limit)), UNIT).await?;
        let expired = format!("{lock} is free after {}", seconds(began.elapsed()));
        ensure(began.elapsed() >= asked.mul_f64(0.9), &expired, UNIT)?;
        Ok(format!("locks are granted, refused and released; {expired}"))
    }

    /// Acquires the lock within `limit`, as `OWNER-0`, `OWNER-1` and so on. Returns the token and the TTL.
    async fn granted(
        &self,
        owner: &str,
        limit: Duration,
        otherwise: &str,
        advice: &'static str,
    ) -> Result<(Option<u64>, Duration), Mistake> {
        let began = Instant::now();
        for attempt in 0_u64.. {
            let is_last = began.elapsed() >= limit;
            match self.acquire(&format!("{owner}-{attempt}")).await? {
                Acquisition::Granted { token, ttl } => return Ok((token, ttl.unwrap_or(self.options.ttl))),
                Acquisition::Refused { .. } if is_last => break,
                Acquisition::Refused { .. } => sleep(PAUSE).await,
            }
        }
        Err(wrong(otherwise, advice))
    }

    async fn acquire(&self, owner: &str) -> Result<Acquisition, Mistake> {
        self.at_any_node(|node| self.nodes[node].acquire(&self.name, owner)).await
    }

    async fn renew(&self, owner: &str) -> Result<bool, Mistake> {
        self.at_any_node(|node| self.nodes[node].renew(&self.name, owner)).await
    }

    async fn release(&self, owner: &str) -> Result<bool, Mistake> {
        self.at_any_node(|node| self.nodes[node].release(&self.name, owner)).await
    }

    async fn at_any_node<'a, T>(
        &self,
        send: impl Fn(usize) -> BoxFuture<'a, Result<T, LockError>>,
    ) -> Result<T, Mistake> {
        let mut refusals = Vec::new();
        for node in 0..self.nodes.len() {
            match timeout(self.options.timeout, send(node)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(LockError::Failed(error))) => refusals.push(error),
                Ok(Err(LockError::Unknown(error))) => return Err(Mistake::Error(error)),
                Err(_) => return Err(Mistake::Error("no answer before the deadline".to_owned())),
            }
        }
        refusals.dedup();
        Err(Mistake::Error(refusals.join("\n")))
    }
}
