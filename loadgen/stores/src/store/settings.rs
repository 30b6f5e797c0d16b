//! The settings of a store as texts: as the user wrote them, and as a running node reports them.

use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) use storefile::yaml_switch;

/// Values by name.
pub type Settings = BTreeMap<String, String>;

/// What a text means as a switch, in any spelling that YAML or a store has for it.
pub(crate) fn switch(text: &str) -> Option<bool> {
    match text.to_lowercase().as_str() {
        "1" | "t" => Some(true),
        "0" | "f" => Some(false),
        word => yaml_switch(word),
    }
}

/// The value of a setting as a switch.
pub(crate) fn switch_of(settings: &Settings, name: &str) -> Option<bool> {
    switch(settings.get(name)?)
}

/// Whether a setting has this value.
pub(crate) fn has(settings: &Settings, name: &str, value: &str) -> bool {
    settings.get(name).is_some_and(|given| is_same(given, value))
}

/// A duration such as `2m`, or a number of seconds.
pub(crate) fn duration(text: &str) -> Option<Duration> {
    let text = unquoted(text);
    let seconds = text.parse().ok().map(Duration::from_secs);
    seconds.or_else(|| humantime::parse_duration(text).ok())
}

/// A duration such as `2s`, or a number of milliseconds.
pub(crate) fn milliseconds(text: &str) -> Option<Duration> {
    let milliseconds = unquoted(text).parse().ok().map(Duration::from_millis);
    milliseconds.or_else(|| duration(text))
}

/// Whether two texts spell the same value.
pub fn is_same(one: &str, other: &str) -> bool {
    let words = |text| unquoted(text).split_whitespace().map(str::to_lowercase);
    let as_switch = switch(unquoted(one));
    // Stores differ in the unit of a mere number.
    let as_durations = [duration, milliseconds].map(|parse| (parse(one), parse(other)));
    words(one).eq(words(other))
        || (as_switch.is_some() && as_switch == switch(unquoted(other)))
        || as_durations.iter().any(|(one, other)| one.is_some() && one == other)
}

pub(crate) fn unquoted(text: &str) -> &str {
    text.trim_matches(['"', '\''])
}

/// The settings in a command line: `--name=value`, `--name value`, `--name` for a switch, and Java's `-Dname=value`.
pub fn in_arguments(arguments: &[String]) -> Settings {
    let mut settings = Settings::new();
    let mut arguments = arguments.iter().peekable();
    while let Some(argument) = arguments.next() {
        let flag = argument.strip_prefix("-D").or_else(|| argument.strip_prefix('-'));
        let Some(flag) = flag.map(|flag| flag.trim_start_matches('-')) else {
            continue;
        };
        let (name, value) = flag.split_once('=').unwrap_or_else(|| {
            let value = arguments.next_if(|next| !next.starts_with('-'));
            (flag, value.map_or("true", String::as_str))
        });
        settings.insert(name.to_owned(), value.to_owned());
    }
    settings
}

/// Why a setting cannot stand in any configuration file or command line.
pub fn malformed(name: &str, value: &str) -> Option<String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if name.is_empty() || name.starts_with('-') || !name.chars().all(is_plain) {
        return Some(format!(
            "{name:?} is no name of a setting: use letters, digits, `-`, `_` and `.`, and no leading dashes"
        ));
    }
    let has_control = value.chars().any(char::is_control);
    has_control.then(|| {
        format!("the value of `{name}` has a line break or another control character; write it on one line")
    })
}

/// Settings for tests.
#[cfg(test)]
pub(crate) fn of(pairs: &[(&str, &str)]) -> Settings {
    let pairs = pairs.iter();
    pairs.map(|(name, value)| ((*name).into(), (*value).into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_compared_by_what_they_mean() {
        for (one, other) in
            [("ON", "1"), ("Always", "always"), ("2m", "120s"), ("90", "1m 30s"), ("\"\"", "")]
        {
            assert!(is_same(one, other), "{one} {other}");
        }
        for (one, other) in [("yes", "no"), ("always", "2m"), ("2", "1"), ("local", "on")] {
            assert!(!is_same(one, other), "{one} {other}");
        }
    }

    #[test]
    fn every_form_of_a_flag_is_a_setting() {
        let arguments = ["etcd", "--a=1", "-b", "--c", "no", "-Dzookeeper.d=x=y", "--e"].map(str::to_owned);
        let expected = [("a", "1"), ("b", "true"), ("c", "no"), ("zookeeper.d", "x=y"), ("e", "true")];
        assert_eq!(in_arguments(&arguments), of(&expected));
    }
}
