//! A connection for the statements of probes and observers, by default as `root` without a password.

use super::default_login;
use super::session::Session;
use crate::store::connect::DirectConnection;
use crate::store::{Attempt, Ping, Settings};
use crate::target::sql;
use crate::wire::Security;

pub(crate) struct Connection(DirectConnection<Session>);

impl Connection {
    /// Connects and logs in.
    pub(crate) async fn open(address: &str, security: &Security) -> Result<Connection, String> {
        Connection::open_as(address, security, &Settings::new()).await
    }

    /// Like [`Connection::open`], with the user and the database that the settings of a client name.
    pub(crate) async fn open_as(
        address: &str,
        security: &Security,
        login: &Settings,
    ) -> Result<Connection, String> {
        let session = Session::for_queries(sql::Login::new(security.credential(), login, default_login()));
        Ok(Connection(DirectConnection::open(address, security, session).await?))
    }

    /// Runs a statement, and returns the first column of its row; `None` for NULL. It is an error if a query has no row.
    pub(crate) async fn ask(&mut self, statement: &str) -> Result<Option<String>, String> {
        let body = self.0.ask(|session, out| session.query(statement, false, out)).await?;
        Ok(sql::value(&body))
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            // This statement works even without a majority. The SQL comment pads it to the requested size.
            let statement = format!("SET @probe = 1 /* {} */", "x".repeat(bytes));
            self.ask(&statement).await.map(drop)
        })
    }
}
