//! The statements of transactions on lists.

use super::session::Session;
use super::{APPLICATION_NAME, OPTIONS, Postgres, default_login};
use crate::target::sql::transactions::{COMMIT, Dialect, LISTS};
use crate::target::sql::{Login, hex};

impl Dialect for Postgres {
    type Session = Session;

    fn session(&self, credential: Option<&str>) -> Session {
        let login = Login::new(credential, &self.settings, default_login());
        let setting = |name| self.settings.get(name).cloned();
        Session::new(login).with_startup(setting(APPLICATION_NAME), setting(OPTIONS))
    }

    fn send(session: &mut Session, sql: &str, out: &mut Vec<u8>) {
        session.query(sql, sql == COMMIT, out);
    }

    fn create(&self) -> Vec<String> {
        vec![format!("CREATE TABLE IF NOT EXISTS {LISTS} (k bytea PRIMARY KEY, v bytea NOT NULL)")]
    }

    fn begin(&self) -> String {
        format!("BEGIN ISOLATION LEVEL {} READ WRITE", self.isolation.sql())
    }

    fn append(&self, key: &str, text: &str) -> String {
        format!(
            "INSERT INTO {LISTS} AS t VALUES ({}, {}) ON CONFLICT (k) DO UPDATE SET v = t.v || excluded.v",
            bytes(key),
            bytes(text)
        )
    }

    fn delete(&self, keys: &[String]) -> String {
        let keys = Vec::from_iter(keys.iter().map(|key| bytes(key)));
        format!("DELETE FROM {LISTS} WHERE k IN ({})", keys.join(", "))
    }

    fn read(&self, key: &str) -> String {
        format!("SELECT (SELECT v FROM {LISTS} WHERE k = {})", bytes(key))
    }
}

fn bytes(text: &str) -> String {
    format!("decode('{}', 'hex')", hex(text))
}
