//! A lock in Redis is a key that `SET NX PX` creates, and that only its owner renews and deletes. It has no fencing token.

use super::Redis;
use super::resp::{Resp, command};
use crate::call::Call;
use crate::outcome::Answer;
use crate::target::{Acquisition, BoxFuture, LockClient, LockError, LockOptions, Target, turns_away};
use crate::wire::{Codec, CodecError, Connection, NewCodec, Received, Request};

/// A script, to learn the holder at the same moment.
const ACQUIRE: &str = "if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 1 end \
     return {redis.call('GET', KEYS[1])}";
/// `GETEX` counts as a write, so a replica refuses it.
const RELEASE: &str = "local v = redis.call('GETEX', KEYS[1]) \
     if v == ARGV[1] then return redis.call('DEL', KEYS[1]) end \
     return {v}";
const RENEW: &str = "local v = redis.call('GETEX', KEYS[1]) \
     if v == ARGV[1] then return redis.call('PEXPIRE', KEYS[1], ARGV[2]) end \
     return {v}";

pub(super) struct Locks(Connection);

impl LockClient for Locks {
    fn acquire<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<Acquisition, LockError>> {
        Box::pin(async move {
            Ok(match self.swap(name, None, owner).await? {
                Answer::Mismatch { current, .. } => Acquisition::Refused { holder: current },
                _ => Acquisition::Granted { token: None, ttl: None },
            })
        })
    }

    fn renew<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>> {
        Box::pin(
            async move { Ok(matches!(self.swap(name, Some(owner), owner).await?, Answer::Swapped { .. })) },
        )
    }

    fn release<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>> {
        Box::pin(async move { Ok(matches!(self.swap(name, Some(owner), "").await?, Answer::Swapped { .. })) })
    }
}

impl Locks {
    pub(super) fn new(redis: &Redis, address: &str, options: &LockOptions) -> Locks {
        let (wait, db, ttl, security) = (redis.wait, redis.db, options.ttl, options.security.clone());
        let codec = NewCodec::new(move || -> Box<dyn Codec> {
            Box::new(LockCodec {
                resp: Resp::new(security.credential(), wait).in_database(db),
                ttl_ms: ttl.as_millis().to_string(),
            })
        });
        Locks(Connection::with_codec(
            address,
            options.wire(),
            options.security.clone(),
            codec.replaced_after(|status| turns_away(&Redis::REDIS, status)),
        ))
    }

    async fn swap(&self, name: &str, from: Option<&str>, to: &str) -> Result<Answer, LockError> {
        let call = Call::Cas { key: name.into(), expected: from.map(str::to_owned), value: to.to_owned() };
        let response = self.0.request(Request::of(&call, false)).await;
        let response =
            response.map_err(|error| LockError::of(&error, |status| Redis::REDIS.disposition(status)))?;
        Ok(Redis::REDIS.answer(&call, response.body())?.answer)
    }
}

/// Swaps the holder of a lock: an acquire expects none, a renewal keeps its owner, and a release removes it.
#[derive(Debug)]
struct LockCodec {
    resp: Resp,
    ttl_ms: String,
}

impl Codec for LockCodec {
    fn open(&mut self, out: &mut Vec<u8>) -> bool {
        self.resp.open(out)
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        let Request::Call { call: Call::Cas { key, expected, value }, .. } = request else {
            return self.resp.request(number, request, out);
        };
        match expected {
            None => command(&["EVAL", ACQUIRE, "1", key, value, &self.ttl_ms], out),
            Some(owner) if owner == value => command(&["EVAL", RENEW, "1", key, owner, &self.ttl_ms], out),
            Some(owner) => command(&["EVAL", RELEASE, "1", key, owner], out),
        }
        self.resp.expect_write(number, out);
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        self.resp.decode(received, out)
    }
}
