//! What SQL databases have in common: who logs in, and what a request returned.
//!
//! Each has a table `whitewater` with the columns `k` and `v`, and every statement is a transaction of its own. A
//! conditional write that changes nothing is followed by a read, which says why. The statement that may write comes
//! first, so no write [has only read](crate::wire::Codec::has_only_read) when its connection ends.

mod exchange;
pub(crate) mod transactions;

use std::collections::BTreeMap;

use hosts::security::split_login;

use super::{Malformed, Reply, value_text};
use crate::call::Call;
use crate::outcome::Answer;
use crate::wire::CodecError;

pub(crate) use exchange::{Exchange, MISSING, Report, Step};

/// The setting for the user.
pub(crate) const USER: &str = "user";
/// The setting for the database.
pub(crate) const DATABASE: &str = "database";

/// The error if the server answers the request for TLS with an error. Anybody on the way may have written its text, because
/// it is not encrypted.
pub(crate) const REFUSED_BEFORE_TLS: &str = "the server refused the connection before TLS; see its log";

/// The error if the server refuses the connection. With one of `login_codes`, it refuses the login: it may then demand TLS
/// or a certificate, but only says so in its own language, or not at all.
pub(crate) fn refusal(report: &Report, login_codes: &[&str], with_tls: bool) -> CodecError {
    let refused = format!("the server refuses the connection: {report}");
    if !login_codes.contains(&&*report.code) {
        return CodecError::Closed(refused);
    }
    let tls = if with_tls {
        "--tls-cert and --tls-key if the server demands a certificate"
    } else {
        "--tls-ca if the server demands TLS, or `?sslmode=require`"
    };
    CodecError::Settings(format!("{refused}; check user and password (--token-file), and pass {tls}"))
}

/// Who logs in, and to which database.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Login {
    pub(crate) user: String,
    /// Empty if there is no password.
    pub(crate) password: String,
    pub(crate) database: String,
}

impl Login {
    /// The credential is a password or `user:password`. If a setting names the user, the whole credential is the password, unless it begins
    /// with that very name. Missing parts come from `default`; if that has no database either, it has the name of the user.
    pub(crate) fn new(
        credential: Option<&str>,
        settings: &BTreeMap<String, String>,
        default: Login,
    ) -> Login {
        let credential = credential.unwrap_or_default();
        let (user, password) = match settings.get(USER) {
            Some(user) => {
                let after_user = credential.strip_prefix(user.as_str());
                let password = after_user.and_then(|rest| rest.strip_prefix(':'));
                (Some(user.as_str()), password.unwrap_or(credential))
            }
            None => split_login(credential),
        };
        let user = user.map_or(default.user, str::to_owned);
        let databases = [settings.get(DATABASE), Some(&default.database)].into_iter().flatten();
        let database = databases.chain([&user]).find(|name| !name.is_empty()).cloned().unwrap_or_default();
        Login { user, password: password.to_owned(), database }
    }
}

/// Leaves out the password.
impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at {}", self.user, self.database)
    }
}

/// What a request returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Returned {
    /// Whether a write changed a row.
    Changed(bool),
    /// The value that was read; `None` if the key is absent.
    Value(Option<Vec<u8>>),
}

impl Returned {
    /// The body of an answer.
    pub(crate) fn into_body(self) -> Vec<u8> {
        match self {
            Returned::Changed(true) => b"+".to_vec(),
            Returned::Changed(false) => b"-".to_vec(),
            Returned::Value(None) => b"0".to_vec(),
            Returned::Value(Some(mut value)) => {
                value.push(b'=');
                value
            }
        }
    }

    fn of_body(body: &[u8]) -> Result<Returned, Malformed> {
        match body {
            b"+" => Ok(Returned::Changed(true)),
            b"-" => Ok(Returned::Changed(false)),
            b"0" => Ok(Returned::Value(None)),
            [value @ .., b'='] => Ok(Returned::Value(Some(value.to_vec()))),
            _ => Err(Malformed("a result of an unknown kind".into())),
        }
    }

    /// Whether a conditional write would have changed the value that was read after it. Then the value is newer than
    /// the write, which must be repeated.
    pub(crate) fn contradicts(&self, call: &Call) -> bool {
        match (self, call) {
            (Returned::Value(current), Call::Cas { expected, .. }) => {
                current.as_deref() == expected.as_ref().map(String::as_bytes)
            }
            (Returned::Value(current), Call::Delete { .. }) => current.is_some(),
            _ => false,
        }
    }
}

/// Decodes the answer to `call`. There is no index and no term.
pub(crate) fn answer<'a>(call: &Call, body: &[u8]) -> Result<Reply<'a>, Malformed> {
    let index = 0;
    let answer = match (call, Returned::of_body(body)?) {
        (Call::Put { .. }, Returned::Changed(true)) => Answer::Written { index },
        (Call::Get { .. }, Returned::Value(value)) => Answer::Read { value: value.map(value_text), index },
        (Call::Delete { .. }, Returned::Changed(true)) => Answer::Deleted { index, existed: true },
        (Call::Delete { .. }, Returned::Value(None)) => Answer::Deleted { index, existed: false },
        (Call::Cas { .. }, Returned::Changed(true)) => Answer::Swapped { index },
        (Call::Cas { .. }, Returned::Value(value)) => {
            Answer::Mismatch { current: value.map(value_text), index }
        }
        (_, other) => return Err(Malformed(format!("unexpected result {other:?}"))),
    };
    Ok(Reply { answer, node: "", term: None })
}

/// A text in hexadecimal digits, so that no content can end a literal early.
pub(crate) fn hex(text: &str) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut hex = String::with_capacity(2 * text.len());
    for byte in text.bytes() {
        hex.push(DIGITS[usize::from(byte >> 4)].into());
        hex.push(DIGITS[usize::from(byte & 15)].into());
    }
    hex
}

/// The text that a request for the status returned.
pub(crate) fn status(body: &[u8]) -> Result<String, Malformed> {
    match Returned::of_body(body)? {
        Returned::Value(Some(value)) => Ok(value_text(value)),
        _ => Err(Malformed("the status is missing".into())),
    }
}

/// The value that a statement returned; `None` for NULL, and for a statement without rows.
pub(crate) fn value(body: &[u8]) -> Option<String> {
    status(body).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_credential_names_the_user_unless_a_setting_does() {
        let default = Login { user: "root".into(), password: String::new(), database: "test".into() };
        let settings = BTreeMap::from([(USER, "me"), (DATABASE, "mine")].map(|(k, v)| (k.into(), v.into())));
        let of = |credential, settings: &BTreeMap<String, String>| {
            let login = Login::new(credential, settings, default.clone());
            [login.user, login.password, login.database].join(" ")
        };
        assert_eq!(of(None, &BTreeMap::new()), "root  test");
        assert_eq!(of(Some("secret"), &settings), "me secret mine");
        assert_eq!(of(Some("sec:ret"), &settings), "me sec:ret mine");
        assert_eq!(of(Some("me:sec:ret"), &settings), "me sec:ret mine");
        assert_eq!(of(Some("you:sec:ret"), &BTreeMap::new()), "you sec:ret test");
        let without_database = Login { database: String::new(), ..default.clone() };
        assert_eq!(Login::new(Some("shop:"), &BTreeMap::new(), without_database).database, "shop");
    }

    #[test]
    fn answers_are_decoded() {
        let index = 0;
        let value = |value: Option<&str>| Returned::Value(value.map(|value| value.as_bytes().to_vec()));
        let cas = Call::Cas { key: "k".into(), expected: Some("old".into()), value: "new".into() };
        let get = Call::Get { key: "k".into() };
        let delete = Call::Delete { key: "k".into() };
        let of =
            |call: &Call, returned: Returned| answer(call, &returned.into_body()).map(|reply| reply.answer);
        for held in [None, Some(""), Some("0"), Some("="), Some("+")] {
            let read = Answer::Read { value: held.map(str::to_owned), index };
            assert_eq!(of(&get, value(held)).unwrap(), read);
        }
        assert_eq!(of(&cas, Returned::Changed(true)).unwrap(), Answer::Swapped { index });
        let absent = Answer::Deleted { index, existed: false };
        assert_eq!(of(&delete, value(None)).unwrap(), absent);
        assert!(of(&get, Returned::Changed(true)).is_err());
        assert!(of(&cas, Returned::Changed(false)).is_err());
        assert!(answer(&get, b"").is_err());
        assert!(value(Some("old")).contradicts(&cas) && !value(None).contradicts(&cas));
        assert!(value(Some("")).contradicts(&delete) && !value(None).contradicts(&delete));
    }
}
