//! Transactions in SQL, one statement after the other.
//!
//! A list is a row of the table `whitewater_lists`, to which an upsert concatenates. It is not the table of the load, which gap locks
//! would hold up.

use std::collections::BTreeMap;

use record::transaction::Step;

use super::{MISSING, Report, Returned};
use crate::store::connect::{DirectConnection, DirectError};
use crate::store::settings::unquoted;
use crate::target::transactions::{decode_list, encode_element};
use crate::target::{
    BoxFuture, Lists, Malformed, Target, TransactionClient, TransactionError, turns_away, value_text,
};
use crate::wire::{Codec, Security, Tenure};

/// The setting for the isolation level of transactions.
pub(crate) const ISOLATION: &str = "isolation";
pub(crate) const LISTS: &str = "whitewater_lists";

/// An isolation level of SQL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    ReadUncommitted,
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl Level {
    const ALL: [Level; 4] =
        [Level::ReadUncommitted, Level::ReadCommitted, Level::RepeatableRead, Level::Serializable];

    /// The level among these settings; serializable by default.
    pub(crate) fn of(settings: &BTreeMap<String, String>) -> Result<Level, String> {
        let Some(given) = settings.get(ISOLATION).filter(|given| !given.is_empty()) else {
            return Ok(Level::Serializable);
        };
        let name = unquoted(given).to_uppercase().replace(['-', '_'], " ");
        let level = Level::ALL.into_iter().find(|level| level.sql() == name);
        level.ok_or_else(|| {
            format!("`{ISOLATION}={given}`: expected read-uncommitted, read-committed, repeatable-read or serializable")
        })
    }

    pub(crate) fn sql(self) -> &'static str {
        match self {
            Level::ReadUncommitted => "READ UNCOMMITTED",
            Level::ReadCommitted => "READ COMMITTED",
            Level::RepeatableRead => "REPEATABLE READ",
            Level::Serializable => "SERIALIZABLE",
        }
    }
}

/// The statements of a database.
pub(crate) trait Dialect: Target {
    type Session: Codec;

    fn session(&self, credential: Option<&str>) -> Self::Session;

    /// Sends a statement. A warning about a commit has to count as an error.
    fn send(session: &mut Self::Session, sql: &str, out: &mut Vec<u8>);

    /// What a new connection runs first.
    fn prepare(&self) -> Option<String> {
        None
    }

    /// The statements that create the table. Their errors are ignored, since other clients try the same.
    fn create(&self) -> Vec<String>;

    /// Begins a transaction, and fails on a node that takes no writes.
    fn begin(&self) -> String;

    fn append(&self, key: &str, text: &str) -> String;

    /// Returns one row, with `NULL` if the key is absent.
    fn read(&self, key: &str) -> String;

    /// Deletes the lists with these keys.
    fn delete(&self, keys: &[String]) -> String;

    /// If a commit with this error may have succeeded at other nodes: a read that would show it.
    fn confirming_read(&self, _error_code: &str, _key: &str) -> Option<String> {
        None
    }
}

pub(crate) const COMMIT: &str = "COMMIT";
pub(crate) const ROLLBACK: &str = "ROLLBACK";

pub(crate) struct Transactions<D: Dialect> {
    dialect: D,
    address: String,
    security: Security,
    /// A connection without an open transaction.
    idle: Option<DirectConnection<D::Session>>,
    /// That of the latest connection.
    tenure: Tenure,
}

impl<D: Dialect> TransactionClient for Transactions<D> {
    fn attempt<'a>(
        &'a mut self,
        steps: &'a [Step],
        may_commit: &'a mut bool,
    ) -> BoxFuture<'a, Result<Lists, TransactionError>> {
        Box::pin(async move {
            // If this future is dropped, so is the connection, and the server rolls back.
            let mut open = match self.idle.take().filter(|_| !self.tenure.is_over()) {
                Some(connection) => Open { dialect: &self.dialect, connection },
                None => {
                    self.tenure = Tenure::begin();
                    let open = Open::connect(&self.dialect, &self.address, &self.security).await;
                    open.map_err(|error| TransactionError::Failed(error.to_string()))?
                }
            };
            let mut result = open.transact(steps, may_commit).await;
            if code_of(&result).is_some_and(|code| MISSING.contains(&code)) && !*may_commit {
                // Without the table, nothing was appended.
                result = match open.create_table().await {
                    Ok(()) => open.transact(steps, may_commit).await,
                    Err(error) => Err(error),
                };
            }
            if let Err(DirectError::Store(status)) = &result {
                if turns_away(&self.dialect, status) {
                    self.tenure.turn_away();
                }
                let is_rolled_back = open.ask(ROLLBACK).await.is_ok();
                let doubt = match code_of(&result).filter(|_| *may_commit) {
                    Some(code) => open.doubt_of_rollback(code, steps).await,
                    None => None,
                };
                if let (Some(doubt), Err(error)) = (doubt, &result) {
                    return Err(TransactionError::Unknown(format!("{error}; then {doubt}")));
                }
                self.idle = is_rolled_back.then_some(open.connection);
            } else if result.is_ok() {
                self.idle = Some(open.connection);
            }
            result.map_err(|error| TransactionError::of_direct(error, &self.dialect))
        })
    }

    fn delete_lists<'a>(&'a mut self, keys: &'a [String]) -> Option<BoxFuture<'a, Result<(), String>>> {
        Some(Box::pin(async move {
            let mut open = Open::connect(&self.dialect, &self.address, &self.security).await?;
            let deleted = open.ask(&self.dialect.delete(keys)).await;
            if code_of(&deleted).is_some_and(|code| MISSING.contains(&code)) {
                return Ok(());
            }
            Ok(deleted.map(drop)?)
        }))
    }
}

impl<D: Dialect> Transactions<D> {
    pub(crate) fn new(dialect: D, address: &str, security: &Security) -> Transactions<D> {
        Transactions {
            dialect,
            address: address.to_owned(),
            security: security.clone(),
            idle: None,
            tenure: Tenure::begin(),
        }
    }
}

/// The code with which the server has refused a statement.
fn code_of<T>(result: &Result<T, DirectError>) -> Option<&str> {
    match result {
        Err(DirectError::Store(status)) => Some(Report::severity_and_code(status).1),
        _ => None,
    }
}

/// A connection that is in use.
struct Open<'a, D: Dialect> {
    dialect: &'a D,
    connection: DirectConnection<D::Session>,
}

impl<'a, D: Dialect> Open<'a, D> {
    async fn connect(dialect: &'a D, address: &str, security: &Security) -> Result<Open<'a, D>, DirectError> {
        let connection =
            DirectConnection::open(address, security, dialect.session(security.credential())).await?;
        let mut open = Open { dialect, connection };
        if let Some(sql) = dialect.prepare() {
            open.ask(&sql).await?;
        }
        Ok(open)
    }

    async fn transact(&mut self, steps: &[Step], may_commit: &mut bool) -> Result<Lists, DirectError> {
        self.ask(&self.dialect.begin()).await?;
        let mut lists = Vec::new();
        for step in steps {
            match step {
                Step::Read { key, .. } => lists.push(self.list(&self.dialect.read(key)).await?),
                Step::Append { key, element } => {
                    let append = self.dialect.append(key, &encode_element(element));
                    if self.ask(&append).await? != Returned::Changed(true) {
                        return Err(malformed("an append has changed no row"));
                    }
                }
            }
        }
        *may_commit = true;
        self.ask(COMMIT).await.map(|_| lists)
    }

    async fn create_table(&mut self) -> Result<(), DirectError> {
        self.ask(ROLLBACK).await?;
        for sql in self.dialect.create() {
            match self.ask(&sql).await {
                Ok(_) | Err(DirectError::Store(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Why a commit that has failed with this code may have succeeded nevertheless.
    async fn doubt_of_rollback(&mut self, code: &str, steps: &[Step]) -> Option<String> {
        let (key, element) = steps.iter().find_map(|step| match step {
            Step::Append { key, element } => Some((key, element)),
            Step::Read { .. } => None,
        })?;
        match self.list(&self.dialect.confirming_read(code, key)?).await {
            Ok(list) => list.contains(element).then(|| "the key had its element".to_owned()),
            Err(error) => Some(format!("a read got {error}")),
        }
    }

    async fn list(&mut self, read: &str) -> Result<Vec<String>, DirectError> {
        match self.ask(read).await? {
            Returned::Value(value) => Ok(decode_list(&value.map(value_text).unwrap_or_default())),
            Returned::Changed(_) => Err(malformed("a read has returned no row")),
        }
    }

    async fn ask(&mut self, sql: &str) -> Result<Returned, DirectError> {
        let body = self.connection.ask(|session, out| D::send(session, sql, out)).await?;
        Returned::of_body(&body).map_err(|error| DirectError::Codec(error.into()))
    }
}

fn malformed(what: &'static str) -> DirectError {
    DirectError::Codec(Malformed(what.into()).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_has_the_spellings_of_both_databases() {
        let of = |given: &str| Level::of(&[(ISOLATION.to_owned(), given.to_owned())].into());
        assert_eq!(of("repeatable read"), Ok(Level::RepeatableRead));
        assert_eq!(of("READ-COMMITTED"), Ok(Level::ReadCommitted));
        assert_eq!(of(""), Ok(Level::Serializable));
        assert!(of("snapshot").is_err_and(|error| error.ends_with("repeatable-read or serializable")));
    }
}
