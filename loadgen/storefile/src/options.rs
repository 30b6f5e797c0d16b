//! The settings of a run: which ones a file takes, and how they pass through to the store.

use std::collections::BTreeMap;

use notation::yaml::nearest;
use notation::{encoding, template};

use crate::model::{Definition, Options};

/// Values by name.
pub type Settings = BTreeMap<String, String>;

/// The placeholder in the arguments of [`Options`] that expands to several arguments.
pub(crate) const VALUE_WORDS: &str = "value.words";

/// What a text means as a switch in YAML.
pub fn yaml_switch(text: &str) -> Option<bool> {
    match text.to_lowercase().as_str() {
        "true" | "yes" | "y" | "on" => Some(true),
        "false" | "no" | "n" | "off" => Some(false),
        _ => None,
    }
}

impl Definition {
    /// All settings of the store: the given ones, and the defaults of the others, with their variables replaced.
    pub fn resolve(&self, given: &Settings) -> Settings {
        let defaults = self.settings.iter().filter(|(name, _)| !given.contains_key(*name));
        let defaults = defaults.map(|(name, default)| (name.clone(), notation::variables::fill(default)));
        defaults.chain(given.clone()).collect()
    }

    /// Like [`Self::resolve`], but fails if a name or a value is not allowed.
    pub fn settings_with(&self, given: &Settings) -> Result<Settings, String> {
        for (name, value) in given {
            if self.reserved.iter().any(|one| one.eq_ignore_ascii_case(name)) {
                return Err(format!(
                    "`{name}` cannot be set: the run chooses the addresses, directories and logins of its nodes, and how they replicate; leave it out"
                ));
            }
            if !self.takes(name) {
                return Err(self.unknown_setting(name));
            }
            if let Some(allowed) = self.allowed.get(name).filter(|allowed| !allowed.contains(value)) {
                return Err(format!(
                    "`{name}: {}`: the values are `{}`",
                    edges::secrets::mask_setting(name, value),
                    allowed.join("`, `")
                ));
            }
        }
        Ok(self.resolve(given))
    }

    /// Whether `with` may have a setting of this name.
    pub fn takes(&self, name: &str) -> bool {
        self.settings.contains_key(name)
            || self.options.values().any(|options| options.name_of(name).is_some())
    }

    /// Whether this line of a node's log says that one of these settings is not in force.
    pub fn ignores_setting(&self, settings: &Settings, line: &str) -> bool {
        self.options.values().any(|options| {
            let found = options.ignored.as_ref().and_then(|pattern| pattern.regex().captures(line)?.get(1));
            found.is_some_and(|name| {
                let mut passed = self.passed(options, settings);
                passed.any(|setting| setting.name.eq_ignore_ascii_case(name.as_str()))
            })
        })
    }

    fn unknown_setting(&self, unknown: &str) -> String {
        let mut known: Vec<String> = self.settings.keys().cloned().collect();
        for options in self.options.values() {
            known.extend(options.names.iter().cloned());
            known.extend(options.prefix.iter().map(|prefix| format!("{prefix}*")));
        }
        let advice = match nearest(unknown, known.iter().map(String::as_str)) {
            Some(meant) => format!("did you mean `{meant}`? It has {}", known.join(", ")),
            None if known.is_empty() => "its store file declares no `settings`".to_owned(),
            None => format!("it has {}", known.join(", ")),
        };
        format!("{} has no setting `{unknown}`; {advice}", *self.name)
    }

    /// The settings that pass through these options.
    pub fn passed<'a>(
        &'a self,
        options: &'a Options,
        settings: &'a Settings,
    ) -> impl Iterator<Item = PassedSetting<'a>> {
        let undeclared = settings.iter().filter(|(name, _)| !self.settings.contains_key(*name));
        undeclared.filter_map(move |(name, value)| {
            let words = options.switches.as_ref().filter(|_| !options.texts.contains(name));
            let switch = words.zip(yaml_switch(value));
            Some(PassedSetting {
                name: options.name_of(name)?,
                value: switch.map_or(value, |([on, off], is_on)| if is_on { on } else { off }),
                is_switch: switch.is_some(),
            })
        })
    }
}

impl Options {
    /// `{name}` for a setting, if these options take it.
    fn name_of<'a>(&self, setting: &'a str) -> Option<&'a str> {
        let is_named = self.names.iter().any(|name| name == setting);
        match &self.prefix {
            _ if is_named => Some(setting),
            Some(prefix) => setting.strip_prefix(prefix.as_str()),
            None => self.names.is_empty().then_some(setting),
        }
    }
}

/// A setting that is passed through to the store, in the store's own spelling.
#[derive(Debug, Clone, Copy, Default)]
pub struct PassedSetting<'a> {
    /// `{name}`.
    pub name: &'a str,
    /// `{value}`.
    pub value: &'a str,
    is_switch: bool,
}

impl PassedSetting<'_> {
    /// The value of `{name}`, `{value}` or `{value.typed}` for this setting.
    pub(crate) fn placeholder(self, placeholder: &str) -> Option<String> {
        // A store may read `0600` as octal.
        let is_number = self.value.parse::<i64>().is_ok_and(|number| number.to_string() == self.value);
        let (name, encodings) = encoding::split(placeholder);
        let plain = match name {
            "name" => self.name.to_owned(),
            "value.typed" if !is_number && !self.is_switch => serde_json::Value::from(self.value).to_string(),
            "value" | "value.typed" => self.value.to_owned(),
            _ => return None,
        };
        Some(encoding::encode(plain, &encodings))
    }

    /// The setting as a line of a configuration file.
    pub(crate) fn line(self, each: &str, options: &Options) -> String {
        let value = |name: &str| match name {
            "value" if self.value.is_empty() => Some(options.empty.clone()),
            name => self.placeholder(name),
        };
        template::fill(each, &value)
    }

    /// The setting as command-line arguments.
    pub(crate) fn arguments(self, options: &Options) -> Vec<String> {
        let words = options.arguments.iter().flat_map(|text| match template::whole(text) {
            Some(VALUE_WORDS) => self.value.split(' ').map(str::to_owned).collect(),
            _ => vec![template::fill(text, &|name| self.placeholder(name))],
        });
        words.collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::{Placeholders, StoreFile};

    const FILE: &str = r#"
name: a
ports: [p]
settings: { mode: fast }
allowed: { mode: [fast, safe] }
options:
  flags: { names: [sync, label, save], arguments: ['--{name}', '{value.words}'], switches: ['yes', 'no'], texts: [label] }
  lines: { prefix: db., each: '{name}={value} {value.typed}', empty: none, ignored: 'dropped (\w+)' }
reserved: [db.Port]
choices:
  safety: { if: '{with.mode}', is: safe, then: [--safe, '{with.mode}'] }
node:
  files: { a.conf: '{lines}' }
  command: [a, '{flags}', '{safety}', '{arguments}', '{p}']
client: { builtin: redis }
"#;

    fn values(given: &[(&str, &str)]) -> Result<Placeholders, String> {
        let file = StoreFile::parse("a.yaml".as_ref(), FILE).unwrap();
        let given = given.iter().map(|(name, value)| ((*name).into(), (*value).into()));
        Ok(Placeholders::without_nodes(file, &file.settings_with(&given.collect())?))
    }

    #[test]
    fn settings_pass_through_as_arguments_and_lines() {
        let words = |given| {
            let values = values(given).unwrap();
            let command = values.file.node.command.as_ref().unwrap();
            values.words_with(0, command, &["-x".to_owned()]).join("|")
        };
        assert_eq!(words(&[]), "a|-x|{p}");
        let given = [("sync", "on"), ("label", "on"), ("save", "60 {p}"), ("mode", "safe")];
        assert_eq!(words(&given), "a|--label|on|--save|60|{p}|--sync|yes|--safe|safe|-x|{p}");
        let given = [("db.a", "0600"), ("db.b", "7"), ("db.c", ""), ("db.d", "\": #")];
        let lines = values(&given).unwrap().fill(0, "{lines}");
        assert_eq!(lines, "a=0600 \"0600\"\nb=7 7\nc=none \"\"\nd=\": # \"\\\": #\"");
    }

    #[test]
    fn a_log_only_counts_against_settings_that_were_given() {
        let values = values(&[("db.a", "1"), ("sync", "on")]).unwrap();
        let ignores = |line| values.file.ignores_setting(&values.settings, line);
        assert_eq!(
            ["dropped a", "dropped b", "dropped sync", "took a"].map(ignores),
            [true, false, false, false]
        );
    }

    #[test]
    fn other_settings_and_values_are_refused() {
        let error = |name, value| values(&[(name, value)]).unwrap_err();
        assert!(error("db.port", "1").starts_with("`db.port` cannot be set"));
        assert_eq!(error("mode", "slow"), "`mode: slow`: the values are `fast`, `safe`");
        assert!(error("synk", "1").ends_with("did you mean `sync`? It has mode, sync, label, save, db.*"));
    }
}
