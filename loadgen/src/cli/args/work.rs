//! The workload.

use clap::Args;
use engine::workload::{KeyChoice, Mix, Preset, ValueSize, WorkloadConfig};

use super::super::option_files::OptionFileArgs;
use super::super::units;

/// Key prefix of the records that `loadgen load` writes.
pub(in super::super) const LOADED_PREFIX: &str = "k";

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Workload")]
pub(in super::super) struct WorkArgs {
    /// Named workload: ycsb-a to ycsb-f, ycsb-f-cas, etcd-put or etcd-range.
    #[arg(long, value_parser = preset, value_name = "NAME", long_help = preset_help())]
    pub(in super::super) preset: Option<Preset>,
    /// Operations and their weights [default: put=50,get=50]
    ///
    /// Operations: get, put, insert, cas, delete, scan, rmw (read-modify-write).
    #[arg(long, value_parser = units::mix, value_name = "OP=WEIGHT,…")]
    pub(in super::super) mix: Option<Mix>,
    /// Key distribution, such as zipfian or sequential [default: uniform]
    ///
    /// One of uniform, zipfian or zipfian:THETA, zipfian-ycsb, latest, hotspot:KEYS/OPERATIONS, sequential, exponential
    /// or exponential:PERCENTILE,FRACTION.
    #[arg(long, value_parser = key_choice, value_name = "CHOICE")]
    pub(in super::super) keys: Option<KeyChoice>,
    /// Number of keys [default: 1000]
    #[arg(long, value_parser = units::count, value_name = "N", alias = "key-space-size")]
    pub(in super::super) key_space: Option<u64>,
    /// Key length in bytes; the key number is padded with zeros [default: as short as possible]
    #[arg(long, value_parser = units::bytes, value_name = "BYTES", hide_short_help = true)]
    pub(in super::super) key_size: Option<usize>,
    /// Key prefix, followed by the key number. If keys already had values before the run, its history cannot be
    /// checked: the checker assumes that every key is absent at the start [default: unique per run]
    #[arg(long, value_name = "TEXT", hide_short_help = true)]
    pub(in super::super) key_prefix: Option<String>,
    /// Value length in bytes, such as 64..4096 [default: 256]
    ///
    /// A number, a range (64..4096), weighted sizes (64:70,1024:30), or lognormal:MEDIAN,SIGMA.
    #[arg(long, value_parser = value_size, value_name = "SIZE", alias = "val-size")]
    pub(in super::super) value_size: Option<ValueSize>,
    /// Random share of each value's padding, from 0 to 1; the rest is compressible [default: 1]
    #[arg(long, value_name = "SHARE", hide_short_help = true)]
    pub(in super::super) entropy: Option<f64>,
    /// Maximum number of keys per scan; each scan draws its length from 1 to this [default: 100]
    #[arg(long, value_name = "N", hide_short_help = true)]
    pub(in super::super) scan_length_max: Option<u32>,
    /// Write all records before the measurement.
    ///
    /// Presets that need records do so by default.
    #[arg(long, conflicts_with = "no_preload")]
    pub(in super::super) preload: bool,
    /// Do not write the records that a preset needs: `loadgen load` has written them, with the key prefix `k` unless
    /// --key-prefix is given.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) no_preload: bool,
    #[command(flatten)]
    files: OptionFileArgs,
}

impl WorkArgs {
    /// `name` is unique to the run and becomes part of its keys and values.
    pub(in super::super) fn workload(&self, name: &str) -> WorkloadConfig {
        let mut config = WorkloadConfig {
            key_prefix: match (&self.key_prefix, self.no_preload) {
                (Some(prefix), _) => prefix.clone(),
                (None, true) => LOADED_PREFIX.into(),
                // Unique keys, so that none holds a value of an earlier run: the checker assumes that they are absent.
                (None, false) => format!("k{name}-"),
            },
            tag: format!("{name}-"),
            ..WorkloadConfig::default()
        };
        if let Some(preset) = self.preset {
            preset.apply(&mut config);
        }
        let WorkArgs { mix, keys, value_size, .. } = self.clone();
        config.mix = mix.unwrap_or(config.mix);
        config.key_choice = keys.unwrap_or(config.key_choice);
        config.keys = self.key_space.unwrap_or(config.keys);
        config.key_size = self.key_size.or(config.key_size);
        config.value_size = value_size.unwrap_or(config.value_size);
        config.entropy = self.entropy.unwrap_or(config.entropy);
        config.scan_length_max = self.scan_length_max.unwrap_or(config.scan_length_max);
        config
    }

    /// Whether to write the records before the run.
    pub(in super::super) fn preload(&self) -> bool {
        let wanted = self.preset.is_some_and(Preset::needs_records);
        self.preload || (wanted && !self.no_preload)
    }
}

fn preset_help() -> String {
    let mut help = String::from("Named workload; the other flags override its parts:");
    for preset in Preset::ALL {
        help.push_str(&format!("\n- {}: {}", preset.as_str(), preset.about()));
    }
    help
}

fn preset(text: &str) -> Result<Preset, String> {
    text.parse().map_err(|error: engine::workload::WorkloadError| error.to_string())
}

fn key_choice(text: &str) -> Result<KeyChoice, String> {
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(format!(
            "`{text}` is a number: --keys takes a distribution; use --key-space {text} for the number of keys"
        ));
    }
    text.parse().map_err(|error: engine::workload::WorkloadError| error.to_string())
}

fn value_size(text: &str) -> Result<ValueSize, String> {
    text.parse().map_err(|error: engine::workload::WorkloadError| error.to_string())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct TestArgs {
        #[command(flatten)]
        work: WorkArgs,
    }

    #[test]
    fn only_a_run_without_preload_shares_the_keys_of_loadgen_load() {
        let prefix = |arguments: &[&str]| {
            let arguments = ["loadgen"].iter().chain(arguments);
            TestArgs::try_parse_from(arguments).unwrap().work.workload("tag").key_prefix
        };
        assert_eq!(prefix(&["--preset", "ycsb-c"]), "ktag-");
        assert_eq!(prefix(&["--preset", "ycsb-c", "--no-preload"]), LOADED_PREFIX);
        assert_eq!(prefix(&["--no-preload", "--key-prefix", "mine"]), "mine");
    }
}
