//! The manifests of a hunt: an indexed Job with one pod for each shard, and a pod that hands out their results.

use clap::Args;
use hosts::place::parse_label;
use record::Shard;

use super::super::hunt::HuntArgs;

const JOB: &str = include_str!("hunt.yaml");
const RESULTS: &str = include_str!("hunt-results.yaml");

/// The image of Whitewater has no `tar`.
pub(super) const RESULTS_IMAGE: &str = "docker.io/library/busybox:1.37";
/// The processors that a shard requests.
const PROCESSORS: u32 = 2;
/// For the run under way, and the data of the nodes of a few finds.
const GIBIBYTES_PER_SHARD: u32 = 5;
/// The host name of a pod is that of its Job with the index, and has at most 63 characters. So has the name of the pod for the results.
const NAME_LENGTH_MAX: usize = 55;
/// The flags that the Job sets.
const OWN_FLAGS: [&str; 3] = ["--shard=1/1", "--out=results", "--resume"];

#[derive(Debug, Args)]
#[command(next_help_heading = "Hunt")]
pub(super) struct HuntJobArgs {
    /// Print an indexed Job instead, which runs `chaos hunt` in N shards, and a volume for the results. It does not create the namespace.
    #[arg(long = "hunt", value_name = "N", group = "workload", group = "of_hunt")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(Shard::COUNT_MAX)))]
    pub(super) shards: Option<u32>,

    /// Print a pod instead, from which `kubectl cp` copies the results of that Job.
    #[arg(long = "hunt-results", group = "workload", group = "of_hunt")]
    pub(super) results: bool,

    /// Name of the Job and of its volume claim.
    #[arg(long, value_name = "NAME", value_parser = parse_name, default_value = "whitewater-hunt", requires = "of_hunt")]
    name: String,

    /// Storage class of the volume, which has to offer ReadWriteMany [default: that of the cluster].
    #[arg(long, value_name = "NAME", value_parser = parse_class, requires = "shards")]
    storage_class: Option<String>,

    /// Options of `chaos hunt`, such as `-- --target etcd --for 8h`.
    #[arg(last = true, value_name = "HUNT_OPTIONS", requires = "shards")]
    options: Vec<String>,
}

fn parse_name(text: &str) -> Result<String, String> {
    if text.len() > NAME_LENGTH_MAX {
        return Err(format!("allowed: up to {NAME_LENGTH_MAX} characters"));
    }
    parse_label(text)
}

fn parse_class(text: &str) -> Result<String, String> {
    text.split('.').try_for_each(|part| parse_label(part).map(drop))?;
    Ok(text.to_owned())
}

impl HuntJobArgs {
    /// The Job and its claim. Returns an error message if its pods would refuse the options.
    pub(super) fn job(&self, shards: u32, namespace: &str, image: &str) -> Result<String, String> {
        let mut options = self.options.clone();
        if let Some(jobs) = self.parsed()?.jobs_within(PROCESSORS) {
            // A pod sees all processors of its machine.
            options.push(format!("--jobs={jobs}"));
        }
        // Kubernetes expands `$(NAME)`, and turns `$$` into `$`. A string of JSON is one of YAML.
        let quoted = options.iter().map(|word| serde_json::Value::from(word.replace('$', "$$")));
        let lines: String = quoted.map(|word| format!("            - {word}\n")).collect();
        let class = self.storage_class.as_ref();
        let class = class.map(|class| format!("  storageClassName: \"{class}\"\n"));
        Ok(self
            .filled(JOB, namespace, image)
            .replace("{shards}", &shards.to_string())
            .replace("{processors}", &PROCESSORS.to_string())
            .replace("{storage}", &(shards * GIBIBYTES_PER_SHARD).to_string())
            .replace("  storageClassName: {storage-class}\n", &class.unwrap_or_default())
            // The options come last, because they may contain anything.
            .replace("{arguments}\n", &lines))
    }

    /// The pod for `kubectl cp`.
    pub(super) fn results_pod(&self, namespace: &str, image: &str) -> String {
        self.filled(RESULTS, namespace, image)
    }

    fn filled(&self, template: &str, namespace: &str, image: &str) -> String {
        template.replace("{name}", &self.name).replace("{namespace}", namespace).replace("{image}", image)
    }

    /// The options, as a pod reads them.
    fn parsed(&self) -> Result<HuntArgs, String> {
        let parse = |own: &[&str]| {
            let words = ["chaos", "hunt"].iter().chain(own).map(|word| (*word).to_owned());
            HuntArgs::parse(&Vec::from_iter(words.chain(self.options.iter().cloned())))
        };
        if self.options.iter().any(|word| record::format::printable(word) != *word) {
            return Err("error: an option of the hunt has a control character; remove it".to_owned());
        }
        parse(&[]).map_err(|error| format!("{error}; `chaos hunt --help` lists what may follow `--`"))?;
        let arguments = parse(&OWN_FLAGS)
            .map_err(|_| "error: the Job sets --shard, --out and --resume itself; leave them out")?;
        if arguments.names_place() {
            return Err("error: a pod of the Job runs its nodes itself, and only keeps its directory; leave out --on, and give --junit and \
                        --summary to `reports merge`"
                .to_owned());
        }
        Ok(arguments)
    }
}
