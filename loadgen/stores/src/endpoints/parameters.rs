//! Turns the login, the path and the query of a URL into settings with one name each.

use hosts::security::Secret;
use percent_encoding::percent_decode_str;

use super::InvalidEndpoints;
use super::tls::Tls;
use super::url::{self, Url};
use crate::store::Settings;
use crate::store::dialect::{Dialect, Login, PASSWORD, Rule, SSL_MODE, USER};

/// What the URLs of a target say besides its nodes.
#[derive(Clone, Default)]
pub(super) struct Parameters {
    pub(super) settings: Settings,
    pub(super) password: Option<Secret>,
    /// Warnings about parameters that have no effect.
    pub(super) warnings: Vec<String>,
    pub(super) tls: Tls,
}

impl Parameters {
    /// Takes a query as it is: for a local cluster, the servers decide what its names mean.
    pub(super) fn add_plain(&mut self, query: &str) -> Result<(), InvalidEndpoints> {
        for parameter in url::parameters(query) {
            let (name, value) = name_and_value(parameter)?;
            self.set(&name, value)?;
        }
        Ok(())
    }

    /// Takes a query for running nodes. The names for which `is_own` holds are not translated.
    pub(super) fn add_query(
        &mut self,
        query: &str,
        dialect: &Dialect,
        is_own: impl Fn(&str) -> bool,
    ) -> Result<(), InvalidEndpoints> {
        for parameter in url::parameters(query) {
            let (name, value) = name_and_value(parameter)?;
            match dialect.rule(&name).filter(|_| !is_own(&name)) {
                None => self.set(&name, value)?,
                Some(Rule::Is(PASSWORD)) => self.set_password(value)?,
                Some(Rule::Tls(rule)) => {
                    self.tls.add(rule, &name, &value).map_err(|why| invalid(parameter, why))?
                }
                Some(Rule::Is(usual)) => self.set(usual, value)?,
                Some(Rule::Only(values, _)) if values.contains(&value.to_ascii_lowercase().as_str()) => {}
                Some(Rule::Only(_, advice)) => {
                    return Err(invalid(parameter, format!("this is not supported; {advice}")));
                }
                Some(Rule::NoEffect(why)) => self.warnings.push(format!("`{name}` has no effect: {why}")),
            }
        }
        Ok(())
    }

    pub(super) fn add_login(&mut self, login: &str, dialect: &Dialect) -> Result<(), InvalidEndpoints> {
        let (user, password) = match (login.split_once(':'), dialect.login) {
            (Some(parts), _) => parts,
            (None, Login::UserFirst | Login::UserAlways) => (login, ""),
            (None, Login::SecretFirst | Login::Token) => ("", login),
        };
        if !user.is_empty() {
            self.set(USER, decoded(user)?)?;
        }
        self.set_password(decoded(password)?)
    }

    pub(super) fn add_path(&mut self, url: &Url<'_>, dialect: &Dialect) -> Result<(), InvalidEndpoints> {
        let path = url.path.trim_end_matches('/');
        match dialect.path {
            _ if path.is_empty() => Ok(()),
            Some(setting) => self.set(setting, decoded(path)?),
            None => Err(InvalidEndpoints::InvalidAddress {
                address: format!("{}/{path}", url.nodes),
                reason: match url.scheme {
                    Some(_) => {
                        "nothing may follow the port, because this store has no databases; --key-prefix keeps keys apart"
                    }
                    None => {
                        "nothing may follow the port, unless the scheme of a store comes first, as in zookeeper://"
                    }
                },
            }),
        }
    }

    /// Combines the scheme and all TLS parameters into one `sslmode`.
    pub(super) fn settle_tls(&mut self, has_tls_scheme: bool) -> Result<(), InvalidEndpoints> {
        if has_tls_scheme {
            self.tls.turn(true).map_err(|why| invalid(SSL_MODE, why))?;
        }
        let mode = self.tls.settled().map_err(|why| invalid(SSL_MODE, why))?;
        mode.map_or(Ok(()), |mode| self.set(SSL_MODE, mode.name().to_owned()))
    }

    fn set(&mut self, name: &str, value: String) -> Result<(), InvalidEndpoints> {
        if value.is_empty() {
            return Err(invalid(name, "expected a setting as name=value"));
        }
        if self.settings.get(name).is_some_and(|known| *known != value) {
            return Err(invalid(name, "this setting is given twice, with different values"));
        }
        self.settings.insert(name.to_owned(), value);
        Ok(())
    }

    fn set_password(&mut self, password: String) -> Result<(), InvalidEndpoints> {
        if password.is_empty() {
            return Ok(());
        }
        if self.password.as_ref().is_some_and(|known| known.expose() != password) {
            return Err(invalid(PASSWORD, "all nodes need the same one"));
        }
        self.password = Some(Secret::new(password));
        Ok(())
    }
}

fn name_and_value(parameter: &str) -> Result<(String, String), InvalidEndpoints> {
    match parameter.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((decoded(name)?, decoded(value)?)),
        _ => Err(invalid(parameter, "expected a setting as name=value")),
    }
}

/// Percent-decodes a text. A percent sign without two hexadecimal digits stands for itself.
fn decoded(text: &str) -> Result<String, InvalidEndpoints> {
    match percent_decode_str(text).decode_utf8() {
        Ok(decoded) if !decoded.contains(char::is_control) => Ok(decoded.into_owned()),
        _ => Err(invalid(
            &text.escape_debug().to_string(),
            "this is not UTF-8 without control characters; write a percent sign as %25",
        )),
    }
}

pub(super) fn invalid(given: &str, reason: impl Into<String>) -> InvalidEndpoints {
    InvalidEndpoints::InvalidSetting { given: given.to_owned(), reason: reason.into() }
}
