//! `chaos manifests`.

mod hunt;

use std::process::ExitCode;

use clap::{ArgGroup, Args};
use hosts::place::{parse_image, parse_label};

use self::hunt::{HuntJobArgs, RESULTS_IMAGE};
use super::usage_error;

const NAMESPACE: &str = include_str!("namespace.yaml");
const SERVICE_ACCOUNT: &str = include_str!("service-account.yaml");
const ROLE: &str = include_str!("role.yaml");
const STORE: &str = include_str!("store.yaml");
const STORE_NODE: &str = include_str!("store-node.yaml");

/// The nodes of the store.
const STORE_NODES: u32 = 3;
/// The image that `.ci/package` makes.
const STORE_IMAGE: &str = concat!("localhost/whitewater:", env!("CARGO_PKG_VERSION"));

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("workload"), group = ArgGroup::new("of_hunt"))]
pub(super) struct ManifestArgs {
    /// Namespace for the tests, the store or the hunt.
    #[arg(long, value_name = "NAME", value_parser = parse_label)]
    namespace: String,

    /// Create this service account in the namespace, with the rights that `chaos run --on` needs there.
    #[arg(long, value_name = "NAME", value_parser = parse_label, conflicts_with_all = ["user", "workload"])]
    service_account: Option<String>,

    /// Give this user the rights that `chaos run --on` needs in the namespace.
    #[arg(long, value_name = "NAME", value_parser = parse_user, conflicts_with = "workload")]
    user: Option<String>,

    /// Print a cluster of the reference store instead, with instructions. It does not create the namespace.
    #[arg(long, group = "workload")]
    store: bool,

    /// Image of the store or the hunt [default: localhost/whitewater:VERSION; busybox for --hunt-results].
    #[arg(long, value_parser = parse_image, requires = "workload")]
    image: Option<String>,

    #[command(flatten)]
    hunt: HuntJobArgs,
}

/// Names of users can contain nearly everything.
fn parse_user(text: &str) -> Result<String, String> {
    let is_allowed = |letter: char| !letter.is_control() && !r#""\"#.contains(letter);
    if !text.is_empty() && text.chars().all(is_allowed) {
        Ok(text.to_owned())
    } else {
        Err("allowed: a name without quotation marks, backslashes and control characters".to_owned())
    }
}

pub(super) fn main(arguments: &ManifestArgs) -> ExitCode {
    match manifests(arguments) {
        Ok(text) => edges::streams::print(text),
        Err(error) => return usage_error(error),
    }
    ExitCode::SUCCESS
}

/// What the options ask for, or an error message.
fn manifests(arguments: &ManifestArgs) -> Result<String, String> {
    let (within, hunt) = (&arguments.namespace, &arguments.hunt);
    let image = |default| arguments.image.as_deref().unwrap_or(default);
    Ok(match hunt.shards {
        Some(shards) => hunt.job(shards, within, image(STORE_IMAGE))?,
        None if hunt.results => hunt.results_pod(within, image(RESULTS_IMAGE)),
        None if arguments.store => store(within, image(STORE_IMAGE)),
        None => namespace(arguments),
    })
}

/// A namespace for tests, with the rights of whoever is to run them.
fn namespace(arguments: &ManifestArgs) -> String {
    let namespace = &arguments.namespace;
    let mut text = NAMESPACE.to_owned();
    let mut subject = None;
    if let Some(name) = &arguments.service_account {
        text += &SERVICE_ACCOUNT.replace("{service-account}", name);
        subject = Some(format!(r#"{{ kind: ServiceAccount, name: "{name}", namespace: "{namespace}" }}"#));
    }
    if let Some(name) = &arguments.user {
        subject = Some(format!(r#"{{ kind: User, apiGroup: rbac.authorization.k8s.io, name: "{name}" }}"#));
    }
    // The name of a user comes last, because it may contain anything.
    let text = text.replace("{namespace}", namespace);
    let role = ROLE.replace("{namespace}", namespace);
    let role = subject.map(|subject| role.replace("{subject}", &subject));
    text + &role.unwrap_or_default()
}

/// A cluster of the reference store.
fn store(namespace: &str, image: &str) -> String {
    let address = |node: &str| format!("{node}-0.whitewater-store.{namespace}.svc:50051");
    let nodes: Vec<String> = (1..=STORE_NODES).map(|number| format!("whitewater-store-{number}")).collect();
    let manifests = nodes.iter().map(|node| {
        let peers = nodes.iter().filter(|peer| *peer != node);
        let peers: Vec<String> = peers.map(|peer| address(peer)).collect();
        STORE_NODE
            .replace("{node}", node)
            .replace("{address}", &address(node))
            .replace("{peers}", &peers.join(","))
    });
    let text = STORE.to_owned() + &manifests.collect::<String>();
    text.replace("{namespace}", namespace).replace("{image}", image)
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde::Deserialize;
    use serde_json::{Value, json};
    use server::config;

    use super::super::{Cli, Command};
    use super::*;

    fn parse(arguments: &[&str]) -> Result<ManifestArgs, clap::Error> {
        let command = ["chaos", "manifests"].iter().chain(arguments);
        match Cli::try_parse_from(command)?.command {
            Command::Manifests(arguments) => Ok(arguments),
            other => panic!("{other:?}"),
        }
    }

    /// The objects in a text, which may leave nothing to fill in.
    fn objects(text: &str) -> Vec<Value> {
        for name in ["namespace", "service-account", "subject", "node", "address", "peers", "image"] {
            assert!(!text.contains(&format!("{{{name}}}")), "{text}");
        }
        let documents = serde_yaml::Deserializer::from_str(text);
        documents.map(|document| Value::deserialize(document).unwrap()).collect()
    }

    fn kinds(objects: &[Value]) -> Vec<&str> {
        objects.iter().map(|object| object["kind"].as_str().unwrap()).collect()
    }

    #[test]
    fn the_namespace_allows_tests() {
        // A name that YAML would take for a number.
        let objects = objects(&namespace(&parse(&["--namespace", "007"]).unwrap()));
        assert_eq!(kinds(&objects), ["Namespace"]);
        assert_eq!(objects[0]["metadata"]["name"], "007");
        assert_eq!(objects[0]["metadata"]["labels"]["whitewater"], "allowed");
    }

    #[test]
    fn whoever_runs_tests_gets_rights_in_the_namespace_only() {
        let arguments = ["--namespace", "chaos-test", "--service-account", "ci"];
        let objects = objects(&namespace(&parse(&arguments).unwrap()));
        assert_eq!(kinds(&objects), ["Namespace", "ServiceAccount", "Role", "RoleBinding"]);
        assert!(objects[1..].iter().all(|object| object["metadata"]["namespace"] == "chaos-test"));
        assert_eq!(objects[2]["rules"][0]["resourceNames"], json!(["chaos-test"]));
        let account = json!({ "kind": "ServiceAccount", "name": "ci", "namespace": "chaos-test" });
        assert_eq!(objects[3]["subjects"], json!([account]));
    }

    #[test]
    fn the_role_creates_and_deletes_jobs_and_only_reads_and_enters_their_pods() {
        let objects = objects(&namespace(&parse(&["--namespace", "a", "--user", "b"]).unwrap()));
        let rules = objects[1]["rules"].as_array().unwrap().iter();
        let rights: Vec<Value> = rules.map(|rule| json!([rule["resources"], rule["verbs"]])).collect();
        let expected = [
            json!([["namespaces"], ["get"]]),
            json!([["jobs"], ["create", "list", "delete"]]),
            json!([["pods"], ["get", "list"]]),
            json!([["events"], ["list"]]),
            json!([["pods/exec"], ["create", "get"]]),
        ];
        assert_eq!(rights, expected);
    }

    #[test]
    fn a_user_can_have_any_name() {
        for name in ["alice@example.com", "oidc:{namespace}", "CN=a, O=b: #c"] {
            let arguments = parse(&["--namespace", "chaos-test", "--user", name]).unwrap();
            let text = namespace(&arguments);
            let last = text.rsplit("---\n").next().unwrap();
            let binding: Value = serde_yaml::from_str(last).unwrap();
            assert_eq!(binding["subjects"][0]["name"], name);
        }
    }

    #[test]
    fn names_that_would_change_the_text_are_refused() {
        for wrong in [
            &["--namespace", "a\nb"][..],
            &["--namespace", "a\"b"],
            &["--namespace", "a", "--user", "b\"c"],
            &["--namespace", "a", "--service-account", "B"],
            &["--namespace", "a", "--store", "--image", "b c"],
            &["--namespace", "a", "--image", "b"],
            &["--namespace", "a", "--store", "--user", "b"],
            &["--store"],
            &["--namespace", "a", "--store", "--hunt", "2"],
            &["--namespace", "a", "--hunt", "0"],
            &["--namespace", "a", "--hunt", "2", "--name", "b\"c"],
            &["--namespace", "a", "--hunt", "2", "--storage-class", "b c"],
            &["--namespace", "a", "--name", "b"],
            &["--namespace", "a", "--", "--for", "1h"],
        ] {
            assert!(parse(wrong).is_err(), "{wrong:?}");
        }
    }

    fn hunt(options: &[&str]) -> Result<String, String> {
        manifests(
            &parse(&[&["--namespace", "a", "--hunt", "3", "--name", "007", "--"], options].concat()).unwrap(),
        )
    }

    #[test]
    fn each_pod_of_a_hunt_resumes_its_own_shard_on_the_volume_that_hands_out_the_results() {
        let hostile = "--node-arg=$(HOME) \"a\": {name} #";
        let printed = objects(&hunt(&["--for", "8h", hostile]).unwrap());
        assert_eq!(kinds(&printed), ["PersistentVolumeClaim", "Job"]);
        let (claim, job) = (&printed[0]["metadata"]["name"], &printed[1]);
        assert_eq!(
            (&job["spec"]["completionMode"], &job["spec"]["completions"]),
            (&json!("Indexed"), &json!(3))
        );
        let expected = json!([
            "--shard=$(JOB_COMPLETION_INDEX)/3",
            "--out=/results/shard-$(JOB_COMPLETION_INDEX)",
            "--resume",
            "--for",
            "8h",
            hostile.replace('$', "$$"),
            "--jobs=1"
        ]);
        assert_eq!(container(job)["args"], expected);
        let reader = parse(&["--namespace", "a", "--hunt-results", "--name", "007"]).unwrap();
        let reader = objects(&manifests(&reader).unwrap()).remove(0);
        for pod in [&job["spec"]["template"]["spec"], &reader["spec"]] {
            assert_eq!(pod["volumes"][0]["persistentVolumeClaim"]["claimName"], *claim);
            assert_eq!(pod["containers"][0]["volumeMounts"][0]["mountPath"], "/results");
        }
        assert!(hunt(&["--engine", "sim"]).unwrap().contains("--jobs=2"));
    }

    #[test]
    fn options_that_would_fail_in_every_pod_are_refused() {
        for (options, why) in [
            (&["--fro", "1h"][..], "unexpected argument '--fro'"),
            (&["--for", "0s"], "is not between"),
            (&["--out", "elsewhere"], "the Job sets"),
            (&["--shard", "1/2"], "the Job sets"),
            (&["--junit", "a.xml"], "`reports merge`"),
            (&["--node-arg=a\u{85}b"], "control character"),
        ] {
            let error = hunt(options).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }

    /// The only container in the pod of a node.
    fn container(node: &Value) -> &Value {
        &node["spec"]["template"]["spec"]["containers"][0]
    }

    /// The flags of a node, as the server reads them.
    fn flags(node: &Value) -> config::Args {
        let flags = container(node)["args"].as_array().unwrap();
        let flags = flags.iter().map(|flag| flag.as_str().unwrap());
        let flags = config::Args::try_parse_from(["server"].into_iter().chain(flags));
        let flags = flags.unwrap_or_else(|error| panic!("{error}"));
        flags.check().unwrap();
        flags
    }

    #[test]
    fn the_server_understands_the_flags_of_the_store() {
        let arguments = parse(&["--namespace", "demo", "--store"]).unwrap();
        let objects = objects(&manifests(&arguments).unwrap());
        let expected = ["Service", "PodDisruptionBudget"];
        assert_eq!(kinds(&objects[..2]), expected);
        let nodes = &objects[2..];
        assert_eq!(kinds(nodes), ["StatefulSet"; STORE_NODES as usize]);
        let all_flags: Vec<config::Args> = nodes.iter().map(flags).collect();
        for (node, flags) in nodes.iter().zip(&all_flags) {
            assert_eq!(flags.exposure(), None);
            assert_eq!(node["metadata"]["name"], flags.node_id.0);
            let others = all_flags.iter().filter(|other| other.node_id != flags.node_id);
            let others: Vec<_> = others.filter_map(|other| other.advertise.clone()).collect();
            assert_eq!(flags.peers, others);
        }
    }

    #[test]
    fn ports_volumes_and_labels_of_the_store_fit_together() {
        let objects = objects(&store("demo", "store:1"));
        let service = &objects[0]["spec"];
        for node in &objects[2..] {
            let (container, flags) = (container(node), flags(node));
            assert_eq!(container["image"], "store:1");
            let ports = [Some(flags.port), flags.metrics_port];
            for (number, port) in ports.into_iter().enumerate() {
                assert_eq!(container["ports"][number]["containerPort"], json!(port));
                assert_eq!(service["ports"][number]["port"], json!(port));
            }
            for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
                assert_eq!(container[probe]["grpc"]["port"], json!(flags.port));
            }
            let mounts = container["volumeMounts"].as_array().unwrap();
            let paths = [flags.data_dir.unwrap(), flags.admin_token_file.unwrap()];
            for (path, mount) in paths.iter().zip(mounts) {
                assert!(path.starts_with(mount["mountPath"].as_str().unwrap()), "{path:?}");
            }
            let labels = &node["spec"]["template"]["metadata"]["labels"];
            for selector in [&service["selector"], &node["spec"]["selector"]["matchLabels"]] {
                let mut selected = selector.as_object().unwrap().iter();
                assert!(selected.all(|(name, value)| labels[name] == *value), "{labels}");
            }
        }
    }
}
