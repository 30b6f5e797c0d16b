//! Finds passwords and tokens in any text, and keeps the secrets in the command line out of errors.

mod known;

use std::collections::BTreeMap;

pub use known::{mask_file, mask_known, remember, remember_options, secrets_of_setting};

/// The placeholder that is shown instead of a secret.
pub const MASK: &str = "***";

/// In URLs with these schemes, a word alone before the `@` is a secret, not a user.
const TOKEN_SCHEMES: [&str; 7] = ["raft", "nats", "tls", "redis", "rediss", "valkey", "valkeys"];

/// A name with one of these endings is that of a secret, in any letter case, and whatever `-` and `_` it has.
const SECRET_ENDINGS: [&str; 20] = [
    "password",
    "passwd",
    "passphrase",
    "pwd",
    "token",
    "secret",
    "secretkey",
    "apikey",
    "accesskey",
    "privatekey",
    "unsealkey",
    "authkey",
    "encryptionkey",
    "gossipkey",
    "basicauth",
    "credential",
    "credentials",
    "jwt",
    "authorization",
    "cookie",
];
/// Further names of secrets.
const SECRET_NAMES: [&str; 4] = ["auth", "pass", "requirepass", "masterauth"];

const QUOTES: [char; 2] = ['"', '\''];

/// An argument of unknown meaning, with [`MASK`] in place of what looks like a secret.
pub fn mask_argument(argument: &str) -> String {
    let mut secrets = named_secrets(argument);
    secrets.extend(secret_of_login(argument));
    // A setting with the wrong sign, unless it is a host and a port.
    let setting = argument.split_once(':').filter(|(name, value)| {
        is_secret(name) && !value.starts_with(['/', '*']) && value.parse::<u16>().is_err()
    });
    secrets.extend(setting.filter(|_| secrets.is_empty()).map(|(_, value)| value));
    replaced(argument, secrets)
}

/// The value of a setting, as outputs and records have it. A switch, as in `auth: yes`, is no secret.
pub fn mask_setting(name: &str, value: &str) -> String {
    let is_switch =
        ["", "true", "false", "yes", "no", "on", "off"].contains(&value.to_ascii_lowercase().as_str());
    let own_name = name.rsplit('.').next().unwrap_or(name);
    if is_secret(own_name) && !is_switch {
        MASK.to_owned()
    } else if value.contains("://") {
        mask_argument(value)
    } else {
        replaced(value, named_secrets(value))
    }
}

/// [`mask_setting`] for all settings of a store.
pub fn mask_settings(mut settings: BTreeMap<String, String>) -> BTreeMap<String, String> {
    for (name, value) in &mut settings {
        *value = mask_setting(name, value);
    }
    settings
}

/// A setting or an argument of a node, `name=value` or a word alone, as outputs and records have it.
pub fn mask_option(option: &str) -> String {
    match option.split_once('=').filter(|(name, _)| name.chars().all(is_in_name)) {
        Some((name, value)) => format!("{name}={}", mask_setting(name, value)),
        None => mask_setting("", option),
    }
}

/// The arguments of a node, as outputs and records have them. A secret may also be the argument after its flag.
pub fn mask_options(options: &[String]) -> Vec<String> {
    let flags = std::iter::once("").chain(options.iter().map(String::as_str));
    let masked = options.iter().zip(flags).map(|(option, before)| {
        if before.starts_with('-') && is_secret(before) && !option.starts_with('-') {
            mask_setting(before, option)
        } else {
            mask_option(option)
        }
    });
    masked.collect()
}

/// The program among the words of a user's command: the first that is no `NAME=value`. It is all that outputs and records show of the
/// command, since any other word may be a secret.
pub fn program_of(words: &[impl AsRef<str>]) -> Option<usize> {
    words.iter().position(|word| !begins_with_parameter(word.as_ref()))
}

/// An error without the secrets of this program's arguments.
pub(crate) fn mask_error(mut error: String) -> String {
    for argument in std::env::args_os().skip(1) {
        let argument = argument.to_string_lossy();
        // Secrets are matched with their delimiters, so that a password which is an ordinary word changes no other text.
        let named = named_secrets(&argument).into_iter().map(|secret| ("=", secret, ""));
        let login = secret_of_login(&argument).map(|secret| ("", secret, "@"));
        for (before, secret, after) in named.chain(login).filter(|(_, secret, _)| !secret.is_empty()) {
            for form in [secret.to_owned(), secret.escape_debug().to_string()] {
                error = error.replace(&format!("{before}{form}{after}"), &format!("{before}{MASK}{after}"));
            }
        }
    }
    error
}

/// The password in `user:password@host`, with or without a scheme. People do not percent-encode it, so it ends at the last `@`.
fn secret_of_login(text: &str) -> Option<&str> {
    let (before, host) = text.rsplit_once('@')?;
    let (scheme, login) = before.split_once("://").unwrap_or(("", before));
    // As in `burst:100@1s`, `image:tag@sha256:…` and `a:b/store.yaml@host`.
    let is_quantity = host.starts_with(|c: char| c.is_ascii_digit())
        && host.ends_with(['s', 'm', 'h'])
        && host.matches(char::is_alphabetic).all(|unit| "nuµmsh".contains(unit));
    let is_other =
        is_quantity || host.starts_with("sha256:") || login.ends_with(".yaml") || login.ends_with(".yml");
    // A text with a mask was already handled by a parser that knows the store.
    if is_other || text.contains(&format!("{MASK}@")) {
        return None;
    }
    let scheme = scheme.rsplit(['=', ',']).next()?.to_ascii_lowercase();
    let takes_token = TOKEN_SCHEMES.contains(&scheme.as_str());
    match login.split_once(':') {
        // In `raft://token@a:1,raft://token@b:1`, the first colon is that of a port.
        Some((user, _)) if takes_token && user.contains('@') => Some(login),
        Some((_, password)) => Some(password),
        None => takes_token.then_some(login),
    }
}

/// The values in `password=…`, also in the connection strings of libpq and ADO.NET.
pub fn named_secrets(text: &str) -> Vec<&str> {
    let signs = text.match_indices('=').map(|(at, _)| (text[..at].trim_end(), &text[at + 1..]));
    let named = signs.filter(|(before, _)| is_secret(&before[before.trim_end_matches(is_in_name).len()..]));
    named.map(|(_, after)| secret_value(after)).collect()
}

/// Masks `secrets`, which are slices of `text`, and may overlap.
pub fn replaced(text: &str, mut secrets: Vec<&str>) -> String {
    secrets.retain(|secret| !secret.is_empty());
    secrets.sort_by_key(|secret| secret.as_ptr());
    let (mut masked, mut done) = (String::new(), 0);
    for secret in secrets {
        let start = secret.as_ptr().addr() - text.as_ptr().addr();
        if start >= done {
            masked += &text[done..start];
            masked += MASK;
        }
        done = done.max(start + secret.len());
    }
    masked + &text[done..]
}

/// Whether the value of a parameter with this name is a secret.
pub fn is_secret(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    let plain = lower.replace(['-', '_'], "");
    SECRET_ENDINGS.iter().any(|ending| plain.ends_with(ending))
        || SECRET_NAMES.contains(&plain.as_str())
        || lower.replace('-', "_").ends_with("_pass")
}

/// The values in `password=a`, `"password": "a"` and `--password a`. One without quotes may have spaces, so it ends with the line.
fn secrets_in_line(line: &str) -> Vec<&str> {
    let is_separator = |c: char| !(c.is_ascii_alphanumeric() || "-_".contains(c));
    let mut start = 0;
    let values = line.match_indices(is_separator).filter_map(|(end, separator)| {
        let name = &line[std::mem::replace(&mut start, end + separator.len())..end];
        let after = line[end..].trim_start_matches(['"', '\'', '\\', ' ']);
        let value = after
            .strip_prefix([':', '='])
            .or_else(|| after.strip_prefix(",<<"))
            .or(name.starts_with('-').then_some(after));
        let value = value.filter(|_| is_secret(name) || line[..end].ends_with("Unseal Key"))?.trim_start();
        let quoted = QUOTES.into_iter().find_map(|quote| value.strip_prefix(quote)?.split_once(quote));
        Some(quoted.map(|(inner, _)| inner).filter(|inner| !inner.ends_with('\\')).unwrap_or(value))
    });
    values.collect()
}

/// A line that a store or a command has printed, without the known secrets and what looks like one.
pub fn mask_line(line: &str) -> String {
    let urls = line.split_whitespace().filter(|word| word.contains("://"));
    replaced(
        line,
        [secrets_in_line(line), known::known_in(line), urls.filter_map(secret_of_login).collect()].concat(),
    )
}

/// A message about a line of a YAML file, without the secrets of that line. It may quote them whole, or word by word.
pub fn mask_yaml_message(message: &str, line: &str) -> String {
    let secrets = secrets_in_yaml(line).into_iter().map(|secret| secret.trim_matches(QUOTES));
    let words = secrets
        .flat_map(|secret| secret.split(' ').take_while(|word| !word.starts_with('-')).chain([secret]));
    // A variable holds no secret, and a short word may be one of the message.
    let words = words.filter(|word| word.len() > 3 && !word.starts_with(['$', '{']));
    replaced(message, words.flat_map(|word| message.matches(word)).collect())
}

/// Placeholders are no secrets.
fn secrets_in_yaml(line: &str) -> Vec<&str> {
    let values = secrets_in_line(line)
        .into_iter()
        // In a list of arguments, a secret is the entry after its flag.
        .map(|value| value.strip_prefix(',').map_or(value, str::trim_start))
        .filter(|value| !is_placeholder(value.trim_start_matches(QUOTES)))
        .map(|value| yaml_scalar(line, value));
    let logins = line.split([' ', '\'', '"']).filter(|word| word.contains("://")).filter_map(secret_of_login);
    values.chain(logins.filter(|secret| !is_placeholder(secret))).collect()
}

/// A line of a YAML file with a `*` for each character of its secrets, so that its columns stay.
pub fn mask_yaml_line(line: &str) -> String {
    let ranges = Vec::from_iter(secrets_in_yaml(line).into_iter().map(|secret| {
        let start = secret.as_ptr().addr() - line.as_ptr().addr();
        start..start + secret.len()
    }));
    let shown = |(at, c)| {
        if ranges.iter().any(|range| range.contains(&at)) { '*' } else { c }
    };
    line.char_indices().map(shown).collect()
}

/// The scalar that begins with `value`, a slice of `line`. It is empty for a map that names its own secrets.
fn yaml_scalar<'a>(line: &'a str, value: &'a str) -> &'a str {
    let (before, rest) = line.split_at(value.as_ptr().addr() - line.as_ptr().addr());
    if before.ends_with(QUOTES) {
        // A doubled quote does not end the text.
        return if rest[value.len()..].starts_with("''") { rest } else { value };
    }
    if value.starts_with(['{', '[']) {
        let names_secrets =
            value.starts_with('{') && value.contains(": ") && !secrets_in_line(value).is_empty();
        return if names_secrets { &value[..0] } else { value };
    }
    if !before.contains(['{', '[']) || value.starts_with(QUOTES) {
        return value;
    }
    // In a map, what follows a comma is the rest of the secret unless it has a key.
    let is_in_map = before.rfind('{') > before.rfind('[');
    let mut commas = value.match_indices(", ").map(|(at, comma)| (at, &value[at + comma.len()..]));
    let has_key = |after: &str| after.split(", ").next().is_some_and(|entry| entry.contains(": "));
    let end = commas.find(|(_, after)| !is_in_map || has_key(after));
    let entry = end.map_or(value, |(at, _)| &value[..at]);
    entry.trim_end_matches(['}', ']', ' '])
}

/// Whether a value begins with a placeholder, as in `{with.password}` or `Bearer {env.TOKEN}`.
fn is_placeholder(value: &str) -> bool {
    let mut schemes = ["Bearer ", "Basic ", "Token "].into_iter();
    let value = schemes.find_map(|scheme| value.strip_prefix(scheme)).unwrap_or(value);
    let braces = value.strip_prefix('{').and_then(|rest| rest.split_once('}'));
    braces.is_some_and(|(name, after)| {
        let is_whole = after.is_empty() || after.starts_with(['\'', '"', ',', ' ', ']', '}']);
        is_whole && !name.is_empty() && name.chars().all(is_in_name)
    })
}

/// The secret value at the start of `text`. It ends only where another parameter begins.
pub fn secret_value(text: &str) -> &str {
    let mut ends = text.match_indices('&').map(|(at, _)| at);
    let end = ends.find(|at| begins_with_parameter(&text[at + 1..]));
    &text[..end.unwrap_or(text.len())]
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || "_-.".contains(c)
}

/// Whether a text begins with `name=`.
pub fn begins_with_parameter(text: &str) -> bool {
    let after = text.trim_start_matches(is_in_name);
    after.len() < text.len() && after.starts_with('=')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_and_arguments_of_nodes_lose_only_their_secrets() {
        let masked = |line: &str| mask_options(&Vec::from_iter(line.split(' ').map(str::to_owned))).join(" ");
        assert_eq!(
            masked(
                "db.password=a&b=c --requirepass word url=pg://me:word@a/b --token --x auth=yes save=60:1@2 -D"
            ),
            "db.password=*** --requirepass *** url=pg://me:***@a/b --token --x auth=yes save=60:1@2 -D"
        );
    }

    #[test]
    fn a_line_of_yaml_keeps_its_columns_and_its_placeholders() {
        for (line, masked) in [
            ("with: { api_key: wörd, nodes: 0 }", "with: { api_key: ****, nodes: 0 }"),
            ("with: { password: 'a, b}', x: 0 }", "with: { password: '*****', x: 0 }"),
            ("with: { password: a[b }", "with: { password: *** }"),
            ("password: a, {b}c", "password: *******"),
            ("password: {a}b", "password: ****"),
            ("password: 'it''s'", "password: '******"),
            ("auth: { user: a, password: b }", "auth: { user: a, password: * }"),
            ("command: ['--password={with.pw}', a]", "command: ['--password={with.pw}', a]"),
            ("a: { password: b, c, user: d }", "a: { password: ****, user: d }"),
            ("token: [abc, def]", "token: **********"),
            ("password: '{x}!y'", "password: '*****'"),
            ("command: [a, --password, word]", "command: [a, --password, ****]"),
            ("command: [--token, '{token}', a]", "command: [--token, '{token}', a]"),
            ("taget: raft://word@a:1", "taget: raft://****@a:1"),
            ("Authorization: 'Bearer {with.tokn}'", "Authorization: 'Bearer {with.tokn}'"),
        ] {
            assert_eq!(mask_yaml_line(line), masked);
        }
    }

    #[test]
    fn only_what_looks_like_a_secret_is_masked() {
        for (argument, masked) in [
            ("app:word@host", "app:***@host"),
            ("password:word", "password:***"),
            ("db-pass=word", "db-pass=***"),
            ("--endpoint=app:a,b=c@d@10.0.0.1:1", "--endpoint=app:***@10.0.0.1:1"),
            ("app:1234@tcp(a:1)/shop", "app:***@tcp(a:1)/shop"),
            ("raft://token@a", "raft://***@a"),
            ("raft://token@a:1,raft://token@b:1", "raft://***@b:1"),
            ("a:1,raft://token@b:1", "a:1,raft://***@b:1"),
            ("a:1?password=word&b=c", "a:1?password=***&b=c"),
        ] {
            assert_eq!(mask_argument(argument), masked);
        }
        for argument in ["burst:100@1s", "ssh://me@a:22", "me@a:22", "etcd:3@sha256:ab", "a:b/my.yaml@c:1"] {
            assert_eq!(mask_argument(argument), argument);
        }
    }

    #[test]
    fn a_message_does_not_quote_the_secrets_of_its_line() {
        for (line, message) in [
            ("with: password=WORD", "found `password=WORD` for `with`"),
            ("target: 'redis://:WORD@a'", "`redis://:WORD@a` is unknown"),
            ("command: a --password WORD --port 1000", "write [a, --password, WORD, --port, 1000]"),
            ("headers: 'X-Token: WORD'", "found `X-Token: WORD`"),
        ] {
            assert_eq!(mask_yaml_message(message, line), message.replace("WORD", MASK));
        }
    }
}
