//! What a server says about its settings, its connections, and the subscribers of the database.

use super::Postgres;
use super::session::Session;
use crate::store::connect::DirectConnection;
use crate::store::{Contact, Survey, as_client};
use crate::target::sql;
use crate::target::sql::transactions::Dialect;

/// The prefix of the server's own settings in a scenario.
const SERVER_PREFIX: &str = "postgresql.";

/// A publication that includes each new table: of the database, and since PostgreSQL 15 of a schema.
const PUBLICATIONS: [&str; 2] = [
    "SELECT min(pubname::text) FROM pg_publication WHERE puballtables",
    "SELECT min(pubname::text) FROM pg_publication p JOIN pg_publication_namespace ON pnpubid = p.oid \
     JOIN pg_namespace n ON n.oid = pnnspid WHERE nspname = current_schema()",
];

/// The least room under the limits of the server, the role and the database. The connection that asks is about to be closed.
const FREE_CONNECTIONS: &str = "SELECT greatest(0, 1 + least(\
     current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int \
     - coalesce(current_setting('reserved_connections', true)::int, 0) - (SELECT sum(numbackends) FROM pg_stat_database), \
     (SELECT nullif(rolconnlimit, -1) - (SELECT count(*) FROM pg_stat_activity WHERE usesysid = r.oid) \
     FROM pg_roles r WHERE rolname = session_user), \
     (SELECT nullif(datconnlimit, -1) - (SELECT count(*) FROM pg_stat_activity WHERE datid = d.oid) \
     FROM pg_database d WHERE datname = current_database())))::text";

/// Asks a server. `names` are those of the settings to report, spelled as in a scenario.
pub(crate) async fn ask(contact: Contact<'_>, names: &[&str]) -> Result<Survey, String> {
    let (client, security) =
        (Postgres { settings: contact.settings.clone(), ..Postgres::DEFAULT }, as_client(contact.security));
    let session = client.session(security.credential());
    let mut connection = DirectConnection::open(contact.address, &security, session).await?;
    let mut survey = Survey::default();
    for name in names {
        let query = format!("SELECT current_setting('{}')", name.trim_start_matches(SERVER_PREFIX));
        survey.settings.extend(value(&mut connection, &query).await.map(|value| ((*name).to_owned(), value)));
    }
    for query in PUBLICATIONS {
        if let Some(name) = value(&mut connection, query).await {
            survey.harm = Some(format!(
                "the publication `{name}` would include the table `whitewater`, and a subscriber without that table would stop; \
                 name another database"
            ));
        }
    }
    // A pooler has limits of its own.
    if connection.codec().is_direct() {
        survey.free_connections =
            value(&mut connection, FREE_CONNECTIONS).await.and_then(|free| free.parse().ok());
    }
    Ok(survey)
}

/// The first column of a query's row; `None` for NULL and for an error.
async fn value(connection: &mut DirectConnection<Session>, query: &str) -> Option<String> {
    sql::value(&connection.ask(|session, out| session.query(query, false, out)).await.ok()?)
}
