//! The settings in which a store file departs from the defaults of its store.

use schemars::JsonSchema;
use serde::Deserialize;

use super::Definition;
use crate::Settings;

/// A setting whose value in the file differs from the store's own default. The entry does not set that value, and only describes what the
/// commands and files of the nodes set.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NonDefault {
    /// The value in this file.
    pub is: String,
    /// The store's own default.
    pub default: String,
    /// Whether `chaos bench` uses the store's own default instead. Set it for timeouts, and for any other setting that affects the cost of
    /// a failover.
    #[serde(default)]
    pub restore: bool,
}

impl Definition {
    /// The settings of a run that are not the maker's defaults, as `name=value`: the `given` ones, and then those of this file.
    pub fn non_default_settings(&self, given: &Settings) -> Vec<String> {
        let is_default = |name: &String, value: &String| match self.non_defaults.get(name) {
            Some(known) => known.default == *value,
            None => self.settings.get(name).is_some_and(|default| default.value == *value),
        };
        let own = self.non_defaults.iter().map(|(name, known)| (name, &known.value.is));
        let own = own.filter(|(name, _)| !given.contains_key(*name));
        let all = given.iter().filter(|(name, value)| !is_default(name, value)).chain(own);
        all.map(|(name, value)| format!("{name}={value}")).collect()
    }

    /// The maker's values of the settings with `restore`.
    pub fn restored_defaults(&self) -> Settings {
        let restored = self.non_defaults.iter().filter(|(_, known)| known.restore);
        restored.map(|(name, known)| (name.clone(), known.default.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::StoreFile;

    const FILE: &str = "
name: a
ports: [p]
settings: { tick: 5, cache: 1M, mode: safe }
non_defaults:
  tick: { is: 5, default: 50, restore: true }
  cache: { is: 1M, default: 1G }
node: { command: [a, '{p}', '{with.tick}', '{with.cache}', '{with.mode}'] }
client: { builtin: redis }
";

    #[test]
    fn a_label_has_what_differs_from_the_makers_defaults_whoever_has_set_it() {
        let file = StoreFile::parse("a.yaml".as_ref(), FILE).unwrap();
        let label = |given: &[(&str, &str)]| {
            let given = given.iter().map(|(name, value)| ((*name).into(), (*value).into()));
            file.non_default_settings(&given.collect()).join(" ")
        };
        assert_eq!(label(&[]), "cache=1M tick=5");
        assert_eq!(label(&[("tick", "50"), ("mode", "safe")]), "cache=1M");
        assert_eq!(label(&[("tick", "7"), ("mode", "fast")]), "mode=fast tick=7 cache=1M");
        assert_eq!(file.restored_defaults(), [("tick".into(), "50".into())].into());
    }

    #[test]
    fn a_setting_that_with_cannot_change_is_refused() {
        let text = FILE.replace("  cache: { is", "  other: { is");
        let error = StoreFile::parse("a.yaml".as_ref(), &text).unwrap_err().to_string();
        assert!(error.contains("`--with` cannot set `other`"), "{error}");
    }
}
