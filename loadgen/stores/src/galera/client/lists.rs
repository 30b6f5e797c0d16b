//! The statements of transactions on lists.

use super::session::Session;
use super::{Galera, deadlock, default_login, statement};
use crate::target::sql::Login;
use crate::target::sql::transactions::{Dialect, LISTS, ROLLBACK};

impl Galera {
    fn login_with(&self, credential: Option<&str>) -> Login {
        Login::new(credential, &self.settings, default_login())
    }

    fn lists(&self) -> String {
        format!("{}.{LISTS}", statement::quoted(&self.login_with(None).database))
    }
}

impl Dialect for Galera {
    type Session = Session;

    fn session(&self, credential: Option<&str>) -> Session {
        Session::new(self.login_with(credential), self.options)
    }

    fn send(session: &mut Session, sql: &str, out: &mut Vec<u8>) {
        session.query(sql, sql != ROLLBACK, out);
    }

    fn prepare(&self) -> Option<String> {
        Some(format!("SET SESSION TRANSACTION ISOLATION LEVEL {}", self.isolation.sql()))
    }

    fn create(&self) -> Vec<String> {
        vec![statement::create_database(&self.login_with(None).database), statement::create(&self.lists())]
    }

    fn begin(&self) -> String {
        "START TRANSACTION READ WRITE".to_owned()
    }

    fn append(&self, key: &str, text: &str) -> String {
        format!(
            "INSERT INTO {} VALUES ({}, {}) ON DUPLICATE KEY UPDATE v = CONCAT(v, VALUES(v))",
            self.lists(),
            statement::literal(key),
            statement::literal(text)
        )
    }

    fn delete(&self, keys: &[String]) -> String {
        let keys = Vec::from_iter(keys.iter().map(|key| statement::literal(key).to_string()));
        format!("DELETE FROM {} WHERE k IN ({})", self.lists(), keys.join(", "))
    }

    fn read(&self, key: &str) -> String {
        statement::read(&self.lists(), key)
    }

    fn confirming_read(&self, error_code: &str, key: &str) -> Option<String> {
        (error_code == deadlock::CODE).then(|| statement::AFTER_EARLIER_WRITES.to_owned() + &self.read(key))
    }
}
