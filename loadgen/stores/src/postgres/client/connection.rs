//! Asks a server for the values of settings, by default as the user `postgres` without a password.

use super::default_login;
use super::session::Session;
use crate::store::Settings;
use crate::store::connect::DirectConnection;
use crate::target::sql;
use crate::wire::Security;

/// The prefix of the server's own settings in a scenario.
const SERVER_PREFIX: &str = "postgresql.";

/// The server's values of the settings `names`, which are spelled as in a scenario.
pub(crate) async fn settings(
    address: &str,
    security: &Security,
    login: &Settings,
    names: &[&str],
) -> Result<Settings, String> {
    let login = sql::Login::new(security.credential(), login, default_login());
    let mut connection = DirectConnection::open(address, security, Session::new(login)).await?;
    let mut settings = Settings::new();
    for name in names {
        let own = name.trim_start_matches(SERVER_PREFIX);
        let body = connection.ask(|session, out| session.show(own, out)).await?;
        settings.extend(sql::value(&body).map(|value| ((*name).to_owned(), value)));
    }
    Ok(settings)
}
