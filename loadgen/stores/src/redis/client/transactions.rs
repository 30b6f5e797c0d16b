//! A transaction in Redis is `MULTI` and `EXEC`, with `RPUSH` and `LRANGE`.

use record::transaction::Step;

use super::Redis;
use super::resp::{Resp, Value, command};
use crate::store::connect::{DirectConnection, DirectError};
use crate::target::transactions::has_appends;
use crate::target::{
    BoxFuture, Lists, Malformed, TransactionClient, TransactionError, TransactionOptions, value_text,
};

/// It changes nothing, but counts as a write. So a replica refuses a transaction that only reads.
const ON_PRIMARY: [&str; 2] = ["PERSIST", "whitewater-probe"];

pub(super) struct Transactions {
    redis: Redis,
    address: String,
    options: TransactionOptions,
    /// A connection outside of `MULTI`.
    idle: Option<DirectConnection<Resp>>,
}

impl TransactionClient for Transactions {
    fn attempt<'a>(
        &'a mut self,
        steps: &'a [Step],
        may_commit: &'a mut bool,
    ) -> BoxFuture<'a, Result<Lists, TransactionError>> {
        Box::pin(async move {
            let body = self.send(steps, may_commit).await;
            lists(steps, &body.map_err(|error| TransactionError::of_direct(error, &self.redis))?)
        })
    }
}

impl Transactions {
    pub(super) fn new(redis: &Redis, address: &str, options: &TransactionOptions) -> Transactions {
        Transactions {
            redis: redis.clone(),
            address: address.to_owned(),
            options: options.clone(),
            idle: None,
        }
    }

    /// Returns the answer to `EXEC`. After an error, the connection is closed, which discards the transaction.
    async fn send(&mut self, steps: &[Step], may_commit: &mut bool) -> Result<Vec<u8>, DirectError> {
        let mut connection = match self.idle.take() {
            Some(connection) => connection,
            None => {
                let resp = Resp::new(self.options.security.credential(), self.redis.wait);
                DirectConnection::open(&self.address, &self.options.security, resp.in_database(self.redis.db))
                    .await?
            }
        };
        let mut commands = vec![vec!["MULTI"], ON_PRIMARY.to_vec()];
        commands.extend(steps.iter().map(|step| match step {
            Step::Append { key, element } => vec!["RPUSH", key, element],
            Step::Read { key, .. } => vec!["LRANGE", key, "0", "-1"],
        }));
        for words in commands {
            connection.ask(|resp, out| resp.send(&words, out)).await?;
        }
        *may_commit = true;
        let body = connection
            .ask(|resp, out| {
                if has_appends(steps) {
                    command(&["EXEC"], out);
                    resp.expect_write(0, out);
                } else {
                    resp.send(&["EXEC"], out);
                }
            })
            .await?;
        self.idle = Some(connection);
        Ok(body)
    }
}

/// The lists in the answer to `EXEC`. Redis does not roll back after an error of one command, so that is an unknown outcome.
fn lists(steps: &[Step], body: &[u8]) -> Result<Lists, TransactionError> {
    let unexpected = |value: &Value<'_>| match value {
        Value::Error(error) => TransactionError::Unknown(value_text(*error)),
        other => Malformed(format!("unexpected answer {other:?}")).into(),
    };
    let results = match Value::parse(body)? {
        Value::Array(results) if results.len() == steps.len() + 1 => results,
        other => return Err(unexpected(&other)),
    };
    let mut lists = Vec::new();
    for (step, result) in steps.iter().zip(&results[1..]) {
        match (step, result) {
            (Step::Append { .. }, Value::Integer(_)) => {}
            (Step::Read { .. }, Value::Array(elements)) => {
                let list = elements.iter().map(|element| match element {
                    Value::Bulk(Some(text)) => Ok(value_text(*text)),
                    other => Err(unexpected(other)),
                });
                lists.push(list.collect::<Result<_, _>>()?);
            }
            (_, other) => return Err(unexpected(other)),
        }
    }
    Ok(lists)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_one_command_leaves_the_outcome_unknown() {
        let steps: Vec<Step> =
            serde_json::from_str(r#"[["append","a","1"],["r","a",null]]"#).expect("they are valid");
        assert_eq!(lists(&steps, b"*3\r\n:0\r\n:1\r\n*1\r\n$1\r\n1\r\n"), Ok(vec![vec!["1".to_owned()]]));
        assert_eq!(
            lists(&steps, b"*3\r\n:0\r\n:1\r\n-WRONGTYPE no list\r\n"),
            Err(TransactionError::Unknown("WRONGTYPE no list".to_owned()))
        );
    }
}
