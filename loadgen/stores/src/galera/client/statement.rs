//! The SQL for each operation. Keys and values go through [`literal`], so no content can end a text early.
//!
//! Only MariaDB executes a comment that begins with `M!`, and only MySQL one that begins with `!50700`.

use std::fmt;

use crate::call::Call;
use crate::target::sql::{self, Step};
use crate::wire::Request;

/// The node's address, its version, its name in Galera, and whether it is a primary; no row before the node has joined its cluster. A server
/// without Galera has no cluster to join.
const STATUS: &str = "/*M! SET STATEMENT wsrep_sync_wait = 0 FOR */ \
     SELECT concat_ws('\\n', concat(@@hostname, ':', @@port), version(), if(@@wsrep_on, @@wsrep_node_name, ''), \
     NOT (@@wsrep_on OR @@read_only)) \
     FROM /*M! information_schema.global_status */ /*!50700 performance_schema.global_status */ \
     WHERE variable_name = 'wsrep_ready' AND (variable_value = 'ON' OR NOT @@wsrep_on OR @@wsrep_provider = 'none')";
const STATUS_WITHOUT_WSREP: &str =
    "SELECT concat_ws('\\n', concat(@@hostname, ':', @@port), version(), '', NOT @@read_only)";

/// The answers to [`may_write`] for a replica, and for a connection that never has to ask again.
pub(super) const REPLICA: &[u8] = b"replica";
pub(super) const SAFE: &[u8] = b"safe";

/// Asks whether a write may follow. A replica takes those of a user whom `read_only` does not stop, and then differs from its primary. Such
/// a user has to ask each time, since a primary may be demoted. The privileges of a role are not listed.
pub(super) fn may_write(has_wsrep: bool) -> String {
    let (before, in_galera) = if has_wsrep {
        ("/*M! SET STATEMENT wsrep_sync_wait = 0 FOR */ ", "@@wsrep_on")
    } else {
        ("", "false")
    };
    format!(
        "{before}SELECT CASE WHEN {in_galera} THEN 'safe' WHEN @@read_only THEN 'replica' \
         WHEN EXISTS (SELECT 1 FROM information_schema.user_privileges WHERE privilege_type IN ('SUPER', 'READ_ONLY ADMIN', 'CONNECTION_ADMIN')) \
         /*M! OR current_role() IS NOT NULL */ /*!80000 OR current_role() <> 'NONE' */ THEN 'exempt' ELSE 'safe' END"
    )
}

/// Makes the statement that follows wait for the writes of all nodes.
pub(super) const AFTER_EARLIER_WRITES: &str = "/*M! SET STATEMENT wsrep_sync_wait = 1 FOR */ ";

/// Prepares a connection: each statement is a transaction, a value that does not fit is an error, and reads wait as long as `sync_wait`
/// says. `sync_wait` is `None` for a server without the variables of Galera, such as MySQL.
///
/// A statement waits for a row only briefly. `SET GLOBAL read_only = 1`, the first step of a switchover, waits for that statement, and
/// blocks all other writes, also those of the transaction that has the row. The server does not see this deadlock, and by default it lasts
/// for 50 s.
pub(super) fn prepare(sync_wait: Option<u8>) -> String {
    let wait = sync_wait.map(|wait| format!(", wsrep_sync_wait = {wait}"));
    format!(
        "SET SESSION autocommit = 1, sql_mode = 'STRICT_ALL_TABLES', innodb_lock_wait_timeout = 1{}",
        wait.unwrap_or_default()
    )
}

/// The statement that precedes the creation of the table. Its error is ignored: the database may exist, and the user have no right to
/// create one.
pub(super) fn create_database(database: &str) -> String {
    format!("CREATE DATABASE IF NOT EXISTS {}", quoted(database))
}

/// The statement for a step of a request. `has_wsrep` is whether the server has the variables of Galera.
pub(super) fn sql(step: Step, request: &Request, database: &str, has_wsrep: bool) -> String {
    let table = table(database);
    let (call, serializable) = match (step, request) {
        (Step::CreateTable, _) => return create(&table),
        (_, Request::Status) if has_wsrep => return STATUS.to_owned(),
        (_, Request::Status) => return STATUS_WITHOUT_WSREP.to_owned(),
        (_, Request::Call { call, serializable }) => (call, *serializable),
    };
    match (step, call) {
        (Step::Operation, Call::Put { key, value }) => format!(
            "INSERT INTO {table} VALUES ({}, {}) ON DUPLICATE KEY UPDATE v = VALUES(v)",
            literal(key),
            literal(value)
        ),
        (Step::Operation, Call::Cas { key, expected, value }) => match expected {
            None => format!("INSERT INTO {table} VALUES ({}, {})", literal(key), literal(value)),
            Some(expected) => format!("{} AND v = {}", overwrite(&table, key, value), literal(expected)),
        },
        (Step::Operation, Call::Delete { key }) => format!("DELETE FROM {table} WHERE k = {}", literal(key)),
        // Scans are refused before the run.
        (
            _,
            Call::Get { key }
            | Call::Scan { start: key, .. }
            | Call::Put { key, .. }
            | Call::Cas { key, .. }
            | Call::Delete { key },
        ) => {
            let before = match (step, serializable) {
                _ if !has_wsrep => "",
                // This read says why a write has changed nothing, so it waits for earlier ones, whatever other reads do.
                (Step::Read, _) => AFTER_EARLIER_WRITES,
                (_, true) => "/*M! SET STATEMENT wsrep_sync_wait = 0 FOR */ ",
                (_, false) => "",
            };
            // Without Galera, a read-only server is a replica, whose value may be old. It returns no row.
            let after = match (serializable, has_wsrep) {
                (true, _) => "",
                (false, true) => " FROM DUAL WHERE @@wsrep_on OR NOT @@read_only",
                (false, false) => " FROM DUAL WHERE NOT @@read_only",
            };
            format!("{before}{}{after}", read(&table, key))
        }
    }
}

/// The full name of the table.
pub(super) fn table(database: &str) -> String {
    format!("{}.whitewater", quoted(database))
}

/// Returns one row, with `NULL` if the key is absent.
pub(super) fn read(table: &str, key: &str) -> String {
    format!("SELECT (SELECT v FROM {table} WHERE k = {})", literal(key))
}

/// Replaces whatever value the key has.
pub(super) fn overwrite(table: &str, key: &str, value: &str) -> String {
    format!("UPDATE {table} SET v = {} WHERE k = {}", literal(value), literal(key))
}

pub(super) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub(super) fn create(table: &str) -> String {
    format!(
        "CREATE TABLE IF NOT EXISTS {table} (k VARBINARY(3072) PRIMARY KEY, v LONGBLOB NOT NULL) ENGINE = InnoDB"
    )
}

/// A binary string. Text that would need an escape, or depend on the character set of the connection, is written in hexadecimal.
pub(super) fn literal(text: &str) -> impl fmt::Display {
    // Without an early exit, the compiler tests many bytes at once.
    let is_plain = text
        .bytes()
        .fold(true, |all, byte| all & matches!(byte, b' '..=b'~') & (byte != b'\'') & (byte != b'\\'));
    fmt::from_fn(
        move |f| if is_plain { write!(f, "_binary'{text}'") } else { write!(f, "x'{}'", sql::hex(text)) },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_printable_ascii_without_escapes_is_sent_as_it_is() {
        let written = ["", "k:1 \"-_%", "a\n", "a\0", "a'", "\u{7f}"].map(|text| literal(text).to_string());
        assert_eq!(written, ["_binary''", "_binary'k:1 \"-_%'", "x'610a'", "x'6100'", "x'6127'", "x'7f'"]);
    }

    #[test]
    fn no_content_ends_a_text_early() {
        let request = Request::Call {
            call: Call::Cas { key: "'".into(), expected: Some("\\".into()), value: "é".into() },
            serializable: false,
        };
        assert_eq!(
            sql(Step::Operation, &request, "my`db", true),
            "UPDATE `my``db`.whitewater SET v = x'c3a9' WHERE k = x'27' AND v = x'5c'"
        );
        assert_eq!(
            sql(Step::Read, &request, "test", true),
            "/*M! SET STATEMENT wsrep_sync_wait = 1 FOR */ SELECT (SELECT v FROM `test`.whitewater WHERE k = x'27') \
             FROM DUAL WHERE @@wsrep_on OR NOT @@read_only"
        );
    }
}
