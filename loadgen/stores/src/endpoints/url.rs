//! Splits a target into its parts, and finds the secrets among them. Any text can be split, so the secrets of a malformed URL are masked
//! too.

use edges::secrets::{begins_with_parameter, is_secret, named_secrets, replaced, secret_value};

use super::scheme;
use crate::store::dialect::Login;

/// `scheme://login@nodes/path?query`, not decoded.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Url<'a> {
    pub(super) scheme: Option<&'a str>,
    pub(super) login: Option<&'a str>,
    pub(super) nodes: &'a str,
    /// The path, without the first slash.
    pub(super) path: &'a str,
    pub(super) query: &'a str,
}

/// The URLs in a list such as `nats://a,nats://b`; at least one. `etcd://https://a` is two, of which the first is empty.
pub(super) fn split(given: &str) -> Vec<Url<'_>> {
    let (mut urls, mut rest) = (Vec::new(), given);
    loop {
        if let Some((outer, inner)) = rest.split_once("://")
            && begins_with_scheme(rest)
            && begins_with_scheme(inner)
        {
            urls.push(Url { scheme: Some(outer), ..Url::default() });
            rest = inner;
        }
        let mut commas = rest.match_indices(',').map(|(at, _)| at);
        let next = commas.find(|at| begins_with_scheme(rest[at + 1..].trim_start()));
        // Without nodes, such a list is the value of a setting.
        let Some(at) = next.filter(|_| !Url::of(rest).nodes.is_empty()) else {
            urls.push(Url::of(rest));
            return urls;
        };
        urls.push(Url::of(rest[..at].trim_end()));
        rest = rest[at + 1..].trim_start();
    }
}

impl<'a> Url<'a> {
    /// People do not encode passwords, so the login ends at the last `@` before the query, whatever it contains.
    fn of(text: &'a str) -> Url<'a> {
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) if !scheme.contains(['@', '?']) => (Some(scheme), rest),
            _ => (None, text),
        };
        let mut marks = rest.match_indices('?').map(|(at, _)| (&rest[..at], &rest[at + 1..]));
        let query = marks.find(|(before, after)| {
            !after.contains('@')
                || (ends_with_nodes(before)
                    && begins_with_parameter(after)
                    && (before.is_empty() || is_query(scheme, after)))
        });
        let (rest, query) = query.unwrap_or((rest, ""));
        let (login, rest) = match rest.rsplit_once('@') {
            Some((login, rest)) => (Some(login), rest),
            None => (None, rest),
        };
        let (nodes, path) = rest.split_once('/').unwrap_or((rest, ""));
        Url { scheme, login, nodes, path, query }
    }

    fn secrets(&self) -> Vec<&'a str> {
        let nodes = self.nodes.split(',');
        let mut secrets: Vec<&str> = nodes.filter_map(instead_of_port).collect();
        let store = self.scheme.and_then(scheme::find);
        let is_user =
            store.is_some_and(|store| matches!(store.dialect.login, Login::UserFirst | Login::UserAlways));
        secrets.extend(self.login.and_then(|login| match login.split_once(':') {
            Some((_, password)) => Some(password),
            None => (!is_user).then_some(login),
        }));
        secrets
    }
}

fn begins_with_scheme(text: &str) -> bool {
    let after = text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '+');
    after.len() < text.len() && after.starts_with("://")
}

/// Whether a text with an `@` is a query rather than the rest of a password: the store knows the parameter that has it.
fn is_query(scheme: Option<&str>, text: &str) -> bool {
    let holder = parameters(text).into_iter().find(|one| one.contains('@'));
    let (name, value) = holder.and_then(|one| one.split_once('=')).unwrap_or_default();
    let store = scheme.and_then(scheme::find);
    value.contains("://") || is_secret(name) || store.is_none_or(|store| store.dialect.rule(name).is_some())
}

fn ends_with_nodes(text: &str) -> bool {
    let after_login = text.rsplit('@').next().unwrap_or_default();
    let mut nodes = after_login.split('/').next().unwrap_or_default().split(',');
    nodes.all(|node| !node.starts_with(':') && !node.ends_with(':') && instead_of_port(node).is_none())
}

/// What follows the colon if that is no port: it may be the password of a URL that lacks its host.
fn instead_of_port(node: &str) -> Option<&str> {
    let (_, port) = node.trim().split_once(':')?;
    let after_digits = port.trim_start_matches(|c: char| c.is_ascii_digit());
    let is_number = after_digits.is_empty() || (after_digits != port && after_digits.starts_with([' ', ';']));
    let is_ipv6 = port.contains(':') && node.trim().chars().all(|c| c.is_ascii_hexdigit() || c == ':');
    let is_placeholder = port.starts_with('{') || port.starts_with("${");
    (!is_number && !is_ipv6 && !is_placeholder && !node.trim().starts_with('[')).then_some(port)
}

/// Each `name=value` of a query.
pub(super) fn parameters(query: &str) -> Vec<&str> {
    let (mut parameters, mut rest) = (Vec::new(), query);
    while !rest.is_empty() {
        let end = match rest.split_once('=') {
            Some((name, value)) if is_secret(name) && !name.contains('&') => {
                name.len() + 1 + secret_value(value).len()
            }
            _ => rest.find('&').unwrap_or(rest.len()),
        };
        parameters.extend((end > 0).then(|| &rest[..end]));
        rest = rest.get(end + 1..).unwrap_or_default();
    }
    parameters
}

/// The path and the nodes of a target that names a store file.
pub fn split_file(given: &str) -> Option<(&str, &str)> {
    let is_path = |path: &&str| (path.ends_with(".yaml") || path.ends_with(".yml")) && !path.contains("://");
    let given = given.split('?').next()?;
    let whole = Some((given, "")).filter(|(path, _)| is_path(path));
    whole.or(given.rsplit_once('@').filter(|(path, _)| is_path(path)))
}

/// A target with `***` in place of each password and token.
pub fn mask(target: &str) -> String {
    let mut secrets = named_secrets(target);
    let queries = match split_file(target) {
        Some(_) => Vec::from_iter(target.split_once('?').map(|(_, query)| query)),
        None => {
            let urls = split(target);
            secrets.extend(urls.iter().flat_map(Url::secrets));
            urls.iter().map(|url| url.query).collect()
        }
    };
    // A setting may be a URL itself.
    let values = queries.into_iter().flat_map(parameters);
    let values = values.filter_map(|parameter| Some(parameter.split_once('=')?.1));
    let urls = values.filter(|value| value.contains("://")).flat_map(split);
    secrets.extend(urls.flat_map(|url| url.secrets()));
    replaced(target, secrets)
}

/// Like [`mask`], for a text that need not be a target: a login counts only after a scheme.
pub fn mask_text(text: &str) -> String {
    if text.contains("://") { mask(text) } else { replaced(text, named_secrets(text)) }
}
