//! A compare-and-swap as a transaction: the client reads the value without a lock, compares it, and overwrites it.
//!
//! Under snapshot isolation, the transaction fails if another one has changed the value meanwhile. Otherwise both succeed, and one
//! update is lost.

use std::mem;

use super::statement;
use crate::call::Call;
use crate::target::sql::{Report, Returned};
use crate::wire::Request;

/// A transaction whose last statement has no result yet.
#[derive(Debug)]
pub(super) struct Transaction {
    read: String,
    expected: Vec<u8>,
    write: String,
    awaited: Statement,
}

/// What follows the result of a statement.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// Send this statement.
    Next(String),
    /// The transaction has ended, with the result that a single conditional `UPDATE` would have.
    Ended(Result<Returned, Report>),
    /// The connection must be closed. After this error the transaction may still be open, and later writes would not commit.
    Stuck(Report),
}

#[derive(Debug)]
enum Statement {
    Begin,
    Read,
    Write,
    Commit,
    /// A rollback, with the result of the transaction.
    Rollback(Result<Returned, Report>),
}

impl Transaction {
    /// The first statement.
    pub(super) const BEGIN: &str = "START TRANSACTION";

    /// `None` unless the request swaps a value: an absent key has no row to read and overwrite.
    pub(super) fn of(request: &Request, database: &str) -> Option<Transaction> {
        let Request::Call { call, .. } = request else {
            return None;
        };
        let Call::Cas { key, expected, value } = call else {
            return None;
        };
        let table = statement::table(database);
        Some(Transaction {
            read: statement::read(&table, key),
            expected: expected.clone()?.into_bytes(),
            write: statement::overwrite(&table, key, value),
            awaited: Statement::Begin,
        })
    }

    /// Takes the result of the last statement.
    pub(super) fn advance(&mut self, result: Result<Returned, Report>) -> Progress {
        let rollback = |result| (Statement::Rollback(result), "ROLLBACK".to_owned());
        let (awaited, sql) = match (&self.awaited, result) {
            (Statement::Rollback(result), Ok(_)) => return Progress::Ended(result.clone()),
            (Statement::Rollback(_), Err(error)) => return Progress::Stuck(error),
            (Statement::Begin, Err(error)) => return Progress::Ended(Err(error)),
            (_, Err(error)) => rollback(Err(error)),
            (Statement::Begin, Ok(_)) => (Statement::Read, mem::take(&mut self.read)),
            (Statement::Read, Ok(Returned::Value(Some(found)))) if found == self.expected => {
                (Statement::Write, mem::take(&mut self.write))
            }
            (Statement::Write, Ok(Returned::Changed(true))) => (Statement::Commit, "COMMIT".to_owned()),
            (Statement::Read | Statement::Write, Ok(_)) => rollback(Ok(Returned::Changed(false))),
            (Statement::Commit, Ok(_)) => return Progress::Ended(Ok(Returned::Changed(true))),
        };
        self.awaited = awaited;
        Progress::Next(sql)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Outcome = Result<Returned, Report>;

    const NOTHING_CHANGED: Outcome = Ok(Returned::Changed(false));
    const CHANGED: Outcome = Ok(Returned::Changed(true));

    fn swap(expected: Option<&str>) -> Option<Transaction> {
        let call = Call::Cas { key: "k".into(), expected: expected.map(str::to_owned), value: "new".into() };
        let request = Request::Call { call, serializable: false };
        Transaction::of(&request, "test")
    }

    fn found(value: &str) -> Outcome {
        Ok(Returned::Value(Some(value.into())))
    }

    /// The first word of each statement after the first one, and the result.
    fn execute(results: &[Outcome]) -> (String, Outcome) {
        let (mut transaction, mut words) = (swap(Some("old")).unwrap(), Vec::new());
        for result in results {
            match transaction.advance(result.clone()) {
                Progress::Next(sql) => words.push(sql.split(' ').next().unwrap().to_owned()),
                Progress::Ended(result) => return (words.join(" "), result),
                Progress::Stuck(error) => return ("stuck".to_owned(), Err(error)),
            }
        }
        panic!("still open after {words:?}")
    }

    #[test]
    fn only_the_expected_value_is_overwritten() {
        let swapped = execute(&[NOTHING_CHANGED, found("old"), CHANGED, NOTHING_CHANGED]);
        assert_eq!(swapped, ("SELECT UPDATE COMMIT".into(), CHANGED));
        let other = execute(&[NOTHING_CHANGED, found("other"), NOTHING_CHANGED]);
        assert_eq!(other, ("SELECT ROLLBACK".into(), NOTHING_CHANGED));
        let deleted = execute(&[NOTHING_CHANGED, found("old"), NOTHING_CHANGED, NOTHING_CHANGED]);
        assert_eq!(deleted, ("SELECT UPDATE ROLLBACK".into(), NOTHING_CHANGED));
        assert!(swap(None).is_none());
    }

    #[test]
    fn an_error_is_the_result_once_no_transaction_is_open() {
        let (before, error) = ([NOTHING_CHANGED, found("old"), CHANGED], Err(Report::error("1213", "")));
        assert_eq!(execute(std::slice::from_ref(&error)), (String::new(), error.clone()));
        assert_eq!(execute(&[NOTHING_CHANGED, error.clone(), error.clone()]).0, "stuck");
        for successes in 1..=before.len() {
            let (words, result) =
                execute(&[&before[..successes], &[error.clone(), NOTHING_CHANGED]].concat());
            assert!(words.ends_with("ROLLBACK"), "{words}");
            assert_eq!(result, error);
        }
    }
}
