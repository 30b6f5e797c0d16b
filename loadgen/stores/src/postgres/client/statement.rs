//! The SQL for each operation.

use crate::call::Call;
use crate::target::sql::Step;
use crate::wire::Request;

/// The node's address, its version, whether it is a standby, the timeline it writes or receives, and the time of its start. It has no
/// address for a pooler that uses its Unix socket.
const STATUS: &str = "SELECT concat_ws(E'\\n', \
     coalesce(host(inet_server_addr()) || ':' || inet_server_port(), ''), \
     current_setting('server_version'), \
     pg_is_in_recovery(), \
     coalesce(CASE WHEN pg_is_in_recovery() \
     THEN (SELECT upper(to_hex(received_tli)) FROM pg_stat_wal_receiver WHERE status = 'streaming') \
     ELSE ltrim(left(pg_walfile_name(pg_current_wal_lsn()), 8), '0') END, ''), \
     extract(epoch FROM pg_postmaster_start_time()))";

/// The same without the timeline, for a server whose functions about the log give errors, as those of Aurora do. Behind one address,
/// the time of their start tells servers apart.
const STATUS_WITHOUT_LOG: &str = "SELECT concat_ws(E'\\n', \
     concat_ws(' ', host(inet_server_addr()) || ':' || inet_server_port(), extract(epoch FROM pg_postmaster_start_time())), \
     current_setting('server_version'), \
     pg_is_in_recovery(), \
     '', \
     extract(epoch FROM pg_postmaster_start_time()))";

/// Queries the backend PID of a session, and the lowest severity of the messages that it sends.
pub(super) const ABOUT_SESSION: &str =
    "SELECT pg_backend_pid() || ' ' || current_setting('client_min_messages')";

/// Lets warnings reach the client until the transaction has ended. A setting of the session would leak to the other clients of a pooler.
pub(super) const SHOW_WARNINGS: &str = "SELECT set_config('client_min_messages', 'warning', true)";

/// A statement that is prepared once for each connection, unless the connection leads through a pooler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Statement {
    Put,
    /// Puts a key that must be absent.
    Insert,
    /// Replaces a value that must be the expected one.
    Swap,
    Delete,
    /// Returns a row with the value or NULL, but no row from a node that takes no writes.
    Read,
    /// Like `Read`, after a deletion that found nothing, in a transaction that writes to the log.
    Confirm,
    /// Reads from any node.
    ReadLocal,
    Status,
    StatusWithoutLog,
    CreateTable,
}

impl Statement {
    /// The statement for a step of a request.
    pub(super) fn of(step: Step, request: &Request) -> Statement {
        let (call, serializable) = match (step, request) {
            (Step::CreateTable, _) => return Statement::CreateTable,
            (Step::Read, Request::Call { call: Call::Delete { .. }, .. }) => return Statement::Confirm,
            (Step::Read, _) => return Statement::Read,
            (Step::Operation, Request::Status) => return Statement::Status,
            (Step::Operation, Request::Call { call, serializable }) => (call, *serializable),
        };
        match call {
            Call::Put { .. } => Statement::Put,
            Call::Cas { expected: None, .. } => Statement::Insert,
            Call::Cas { .. } => Statement::Swap,
            Call::Delete { .. } => Statement::Delete,
            // Scans are refused before the run.
            Call::Get { .. } | Call::Scan { .. } if serializable => Statement::ReadLocal,
            Call::Get { .. } | Call::Scan { .. } => Statement::Read,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Statement::Put => "put",
            Statement::Insert => "insert",
            Statement::Swap => "swap",
            Statement::Delete => "delete",
            Statement::Read => "read",
            Statement::Confirm => "confirm",
            Statement::ReadLocal => "read_local",
            Statement::Status => "status",
            Statement::StatusWithoutLog => "status_without_log",
            Statement::CreateTable => "create_table",
        }
    }

    pub(super) fn sql(self) -> &'static str {
        match self {
            Statement::Put => {
                "INSERT INTO whitewater VALUES ($1, $2) ON CONFLICT (k) DO UPDATE SET v = excluded.v"
            }
            Statement::Insert => "INSERT INTO whitewater VALUES ($1, $2) ON CONFLICT (k) DO NOTHING",
            Statement::Swap => "UPDATE whitewater SET v = $2 WHERE k = $1 AND v = $3",
            Statement::Delete => "DELETE FROM whitewater WHERE k = $1",
            // The setting belongs to the transaction, so it is older than the state that is read. A standby that is
            // promoted meanwhile could otherwise return an old value as the primary: `pg_is_in_recovery()` is newer.
            Statement::Read => {
                "SELECT (SELECT v FROM whitewater WHERE k = $1) \
                 WHERE current_setting('transaction_read_only') = 'off'"
            }
            // A commit without a change does not wait for a synchronous standby. So a primary that was replaced, and does not
            // know it, would acknowledge the deletion of a key that exists. It cannot commit this message.
            Statement::Confirm => {
                "SELECT (SELECT v FROM whitewater WHERE k = $1), \
                 pg_logical_emit_message(true, 'whitewater', ''::text) \
                 WHERE current_setting('transaction_read_only') = 'off'"
            }
            Statement::ReadLocal => "SELECT (SELECT v FROM whitewater WHERE k = $1)",
            Statement::Status => STATUS,
            Statement::StatusWithoutLog => STATUS_WITHOUT_LOG,
            // Keys and values are bytes, so that no encoding, collation or NUL gets in their way.
            Statement::CreateTable => {
                "CREATE TABLE IF NOT EXISTS whitewater (k bytea PRIMARY KEY, v bytea NOT NULL)"
            }
        }
    }

    /// The values of `$1`, `$2` and `$3`, as far as the statement has them.
    pub(super) fn parameters(self, request: &Request) -> Vec<&[u8]> {
        let (Request::Call { call, .. }, true) = (request, self != Statement::CreateTable) else {
            return Vec::new();
        };
        let parameters: Vec<&str> = match call {
            Call::Put { key, value } => vec![key, value],
            // The read is a part of the operation.
            Call::Cas { key, .. } if self == Statement::Read => vec![key],
            Call::Cas { key, expected, value } => {
                let required = [key, value.as_str()].into_iter();
                required.chain(expected.as_deref()).collect()
            }
            Call::Get { key } | Call::Delete { key } | Call::Scan { start: key, .. } => vec![key],
        };
        parameters.into_iter().map(str::as_bytes).collect()
    }
}
