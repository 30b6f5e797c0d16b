//! `{env.NAME}` in the values of an option file, with the syntax of store files.

use std::env;
use std::ffi::OsString;
use std::path::Path;

use edges::secrets::{replaced, secrets_of_setting};
use notation::{encoding, template, variables};

/// The values of an option with their variables filled in. Returns an error message if the command line would then show a secret.
pub(super) fn fill(option: &str, texts: &[String], file: &str) -> Result<Vec<String>, String> {
    let filled = fill_masking(texts, None);
    for variable in texts.iter().flat_map(|text| variables::names(text)) {
        if env::var(variable).is_err() {
            edges::say!(
                "warning: the variable {variable} is not set, so it is empty in `{option}` of {file}"
            );
        } else if shown(option, &filled) != shown(option, &fill_masking(texts, Some(variable))) {
            return Err(format!(
                "the variable {variable} holds a secret, which `{option}` would show in the list of processes and in the record; \
                 write `{{env.{variable}.url}}` as the password of a URL, or use `token-file`"
            ));
        }
    }
    Ok(filled)
}

/// The uses of an option as the list of processes and the record have them.
pub(super) fn shown(option: &str, values: &[String]) -> Vec<OsString> {
    let words = values.iter().map(|value| format!("--{option}={value}").into());
    stores::arguments::masked(&Vec::from_iter(words))
}

/// Fills in all variables, and the one that is `masked` without its secrets.
fn fill_masking(texts: &[String], masked: Option<&str>) -> Vec<String> {
    let value_of = |placeholder: &str| {
        let variable = variables::named_by(placeholder)?;
        let value = env::var(variable).unwrap_or_default();
        // `PWD` and `TLS_PRIVATE_KEY` have the names of secrets, and hold paths.
        let is_path = value.contains('/') && Path::new(&value).exists();
        if masked != Some(variable) || is_path {
            return variables::value(placeholder);
        }
        let value = replaced(&value, secrets_of_setting(variable, &value));
        Some(encoding::encode(value, &encoding::split(placeholder).1))
    };
    texts.iter().map(|text| template::fill(text, &value_of)).collect()
}
