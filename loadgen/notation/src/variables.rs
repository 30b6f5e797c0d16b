//! `{env.NAME}`: the value of an environment variable in a file. Every kind of file gets such values here, and
//! [`misplaced_variables`](crate::yaml::misplaced_variables) refuses them in the fields that would keep them as text.

use edges::secrets::{remember, secrets_of_setting};

use crate::{encoding, template};

/// The variable that a placeholder names, such as `TOKEN` for `env.TOKEN.url`.
pub fn named_by(placeholder: &str) -> Option<&str> {
    let name = encoding::split(placeholder).0.strip_prefix("env.")?;
    (!name.is_empty() && !name.contains('.')).then_some(name)
}

/// The variables in a text.
pub fn names(text: &str) -> impl Iterator<Item = &str> {
    template::names(text).filter_map(named_by)
}

/// The first variable in a text that is not set.
pub fn first_unset(text: &str) -> Option<&str> {
    names(text).find(|name| std::env::var(name).is_err())
}

/// The value of a placeholder that names a variable, with its encodings; empty if the variable is not set.
pub fn value(placeholder: &str) -> Option<String> {
    let plain = std::env::var(named_by(placeholder)?).unwrap_or_default();
    Some(encoding::encode(plain, &encoding::split(placeholder).1))
}

/// A text with its variables replaced. The secrets among them are masked in all output from now on.
pub fn fill(text: &str) -> String {
    // Other texts keep their backslashes.
    if !text.contains("{env.") {
        return text.to_owned();
    }
    for name in names(text) {
        let plain = std::env::var(name).unwrap_or_default();
        // `PWD` and `TLS_PRIVATE_KEY` have the names of secrets, and hold paths.
        if !(plain.contains('/') && std::path::Path::new(&plain).exists()) {
            for secret in secrets_of_setting(name, &plain) {
                encoding::ENCODINGS.iter().for_each(|(_, encoding)| remember(&encoding.apply(secret)));
            }
        }
    }
    template::fill(text, &value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_variables_are_replaced() {
        let path = std::env::var("PATH").unwrap_or_default();
        assert_eq!(fill("{env.PATH}:{other}"), format!("{path}:{{other}}"));
        assert_eq!(fill(r"\{env.PATH}"), "{env.PATH}");
        assert_eq!(fill(r"a\{b}"), r"a\{b}");
        assert_eq!(first_unset("{env.PATH.url} {env.NOBODY_SETS_THIS.hex}"), Some("NOBODY_SETS_THIS"));
    }
}
