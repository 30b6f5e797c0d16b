//! A lock in etcd is a key with a lease of its own. Its fencing token is the revision that has created the key.

use std::sync::Arc;
use std::time::Duration;

use super::{Etcd, KeyValue, RANGE, TARGET_VALUE, TXN, disposition};
use crate::call::{Call, Reads};
use crate::outcome::Answer;
use crate::target::protobuf::{Fields, put_message, put_number, put_number_always, put_text};
use crate::target::{Acquisition, BoxFuture, LockClient, LockError, LockOptions, NodeConnection, Target};
use crate::wire::{self, Method};

const LEASE_GRANT: Method = Method::new("/etcdserverpb.Lease/LeaseGrant");
/// A stream, which gets one request here.
const LEASE_KEEP_ALIVE: Method = Method::new("/etcdserverpb.Lease/LeaseKeepAlive");

pub(super) struct Leases {
    connection: NodeConnection,
    ttl: Duration,
    timeout: Duration,
}

impl LockClient for Leases {
    fn acquire<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<Acquisition, LockError>> {
        Box::pin(async move {
            // Otherwise each attempt on a held lock would leave a lease behind.
            if let Some((holder, _)) = self.holder(name, Reads::Linearizable).await? {
                return Ok(Acquisition::Refused { holder: Some(holder) });
            }
            let (lease, ttl) = self.grant().await.map_err(LockError::without_effect)?;
            let mut body = Vec::new();
            put_message(1, &mut body, |is_absent| {
                put_text(3, name, is_absent);
                put_number_always(4, 0, is_absent);
            });
            put_message(2, &mut body, |success| {
                put_message(2, success, |put| {
                    put_text(1, name, put);
                    put_text(2, owner, put);
                    put_number(3, lease, put);
                });
            });
            put_message(3, &mut body, |failure| put_message(1, failure, |get| put_text(1, name, get)));
            Ok(match self.transact(name, &body).await? {
                Answer::Swapped { index } => Acquisition::Granted { token: Some(index), ttl: Some(ttl) },
                Answer::Mismatch { current, .. } => Acquisition::Refused { holder: current },
                other => unreachable!("a transaction succeeds or not: {other:?}"),
            })
        })
    }

    fn renew<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>> {
        Box::pin(async move {
            // An application remembers its lease. A linearizable read of it would keep a deposed leader from being asked.
            for reads in [Reads::Serializable, Reads::Linearizable] {
                let holder = self.holder(name, reads).await?;
                if let Some((_, lease)) = holder.filter(|(holder, _)| holder == owner) {
                    let mut body = Vec::new();
                    put_number(1, lease, &mut body);
                    let (_, seconds) = self.lease(LEASE_KEEP_ALIVE, &body).await?;
                    return Ok(seconds > 0);
                }
            }
            Ok(false)
        })
    }

    fn release<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>> {
        Box::pin(async move {
            let mut body = Vec::new();
            put_message(1, &mut body, |is_owner| {
                put_number(2, TARGET_VALUE, is_owner);
                put_text(3, name, is_owner);
                put_text(7, owner, is_owner);
            });
            put_message(2, &mut body, |success| put_message(3, success, |delete| put_text(1, name, delete)));
            Ok(matches!(self.transact(name, &body).await?, Answer::Swapped { .. }))
        })
    }
}

impl Leases {
    pub(super) fn new(address: &str, options: &LockOptions) -> Leases {
        let target: Arc<dyn Target> = Arc::new(Etcd);
        Leases {
            connection: NodeConnection::new(&target, address, options.wire(), options.security.clone()),
            ttl: options.ttl,
            timeout: options.timeout,
        }
    }

    /// The owner of a lock, and the ID of its lease.
    async fn holder(&self, name: &str, reads: Reads) -> Result<Option<(String, u64)>, LockError> {
        let (get, mut body) = (Call::Get { key: name.into() }, Vec::new());
        Etcd.encode(&get, &mut body);
        if reads == Reads::Serializable {
            Etcd.encode_serializable(&get, &mut body);
        }
        let response = self.rpc(RANGE, &body).await.map_err(LockError::without_effect)?;
        let mut fields = Fields::of(response.body());
        while let Some((field, value)) = fields.next()? {
            if field == 2 {
                let pair = KeyValue::read(value.bytes())?;
                return Ok(Some((pair.value.to_owned(), pair.lease)));
            }
        }
        Ok(None)
    }

    /// The ID and the TTL of a new lease. etcd takes whole seconds, and grants at least one and a half election timeouts.
    async fn grant(&self) -> Result<(u64, Duration), LockError> {
        let mut body = Vec::new();
        put_number(1, self.ttl.as_secs_f64().ceil() as u64, &mut body);
        let (lease, seconds) = self.lease(LEASE_GRANT, &body).await?;
        Ok((lease, Duration::from_secs(seconds)))
    }

    /// Grants or renews a lease. Returns its ID, and its TTL in seconds, which is 0 if it has expired.
    async fn lease(&self, method: Method, body: &[u8]) -> Result<(u64, u64), LockError> {
        let response = self.rpc(method, body).await?;
        let (mut fields, mut lease, mut seconds) = (Fields::of(response.body()), 0, 0);
        while let Some((field, value)) = fields.next()? {
            match field {
                2 => lease = value.number(),
                3 => seconds = value.number(),
                _ => {}
            }
        }
        if lease == 0 {
            return Err(LockError::Unknown("the response has no lease".to_owned()));
        }
        Ok((lease, seconds))
    }

    /// Sends a transaction, whose response has the form of that of a compare-and-swap.
    async fn transact(&self, name: &str, body: &[u8]) -> Result<Answer, LockError> {
        let swap = Call::Cas { key: name.into(), expected: None, value: String::new() };
        let response = self.rpc(TXN, body).await?;
        Ok(Etcd.answer(&swap, response.body())?.answer)
    }

    async fn rpc(&self, method: Method, body: &[u8]) -> Result<wire::Answer, LockError> {
        let response = self.connection.rpc(method, self.timeout, body).await;
        response.map_err(|error| LockError::of(&error, disposition))
    }
}
