//! The pods of an external cluster.
//!
//! Each agent gets its own ephemeral container in such a pod. It shares the network of the pod, so the agent finds the ports of the store
//! there, but not its process. Signals would not help: a store is usually PID 1 of its container, which ignores signals from within. So the
//! agent stays when the store is started again.

use notation::yaml::{Problem, Spanned};
use serde_json::Value;
use tokio::process::Command;

use super::pod;
use super::pods::Pods;
use super::{CONSENT, Kubernetes, REQUEST_TIMEOUT, input, not_started};
use crate::place::{PlaceError, Tell, new_group_name};

/// Added to the profile `netadmin` of `kubectl debug`: only root can change the packet filter, even if the pod has another user.
const AS_ROOT: &str = r#"{ "securityContext": { "runAsUser": 0, "runAsNonRoot": false } }"#;
/// What it takes to add a container.
const NEEDED: &str = "this needs `kubectl` 1.31 or later, the right to patch `pods/ephemeralcontainers`, and a namespace that \
                      permits containers with NET_ADMIN";

/// Pods whose owner allows tests of what runs there.
#[derive(Debug)]
pub(super) struct RunningPods {
    /// The `--selector` argument for the pods.
    selector: String,
    /// The names of the pods, in alphabetical order.
    names: Vec<String>,
}

/// The problem with an empty label selector, which would select all pods.
pub(super) fn problem(labels: &Spanned<String>) -> Option<Problem> {
    let is_empty = labels.trim().is_empty();
    is_empty.then(|| {
        Problem::error(labels.location(), "no labels")
            .note("name those of the pods, as for `kubectl get pods --selector`: `running: app=etcd`")
    })
}

impl Kubernetes {
    /// The pods with these labels. An error unless there are exactly `nodes`, all of them run, and their owner allows tests.
    pub(super) async fn find_running(&self, labels: &str, nodes: usize) -> Result<RunningPods, PlaceError> {
        let selector = format!("--selector={labels}");
        let listed = self.list(&selector).await?;
        let names = self.check_running(&listed, labels, nodes)?;
        Ok(RunningPods { selector, names })
    }

    /// The names of the pods in this list of `kubectl get`.
    fn check_running(&self, listed: &[u8], labels: &str, nodes: usize) -> Result<Vec<String>, PlaceError> {
        let list: Value = serde_json::from_slice(listed).unwrap_or_default();
        let names = |is_meant: fn(&Value) -> bool| {
            let pods = pod::items(&list).iter().filter(|pod| is_meant(pod));
            let mut names: Vec<String> = pods.map(|pod| pod::name(pod).to_owned()).collect();
            names.sort();
            names
        };
        let private = names(|pod| pod["metadata"]["labels"]["whitewater"] != CONSENT);
        if !private.is_empty() {
            let reason = format!("the label `whitewater: allowed` is missing on {}", private.join(", "));
            return Err(self.error(reason, &self.advice_for_owner(&private)));
        }
        let idle = names(|pod| !is_running(pod));
        if !idle.is_empty() {
            let reason = format!("there are pods that do not run: {}", idle.join(", "));
            return Err(self.error(reason, "wait until all of them do, or correct `running`"));
        }
        let all = names(|_| true);
        if all.len() != nodes {
            let reason = format!(
                "`{labels}` selects {}, but {nodes} are needed",
                record::format::count(all.len(), "running pod")
            );
            let advice = "select the pod of each node with `running`, and give their number: `nodes` in a scenario, \
                          `--hosts` for load agents";
            return Err(self.error(reason, advice));
        }
        Ok(all)
    }

    fn advice_for_owner(&self, pods: &[String]) -> String {
        let pods: Vec<&str> = pods.iter().map(String::as_str).collect();
        let namespace = ["--namespace", self.namespace.as_str()];
        let words = [&namespace[..], &["label", "pods"], &pods[..], &["whitewater=allowed"]].concat();
        let command = self.command_for_owner(&words);
        format!("if tests may disturb what runs there, add it: `{command}`")
    }

    /// Adds a container to each of these pods.
    pub(super) async fn join(&self, running: RunningPods, tell: Tell<'_>) -> Result<Pods, PlaceError> {
        let RunningPods { selector, names } = running;
        tell(format!("adding a container to {}", names.join(", ")));
        let container = new_group_name();
        let ends = names.iter().map(|name| self.exec(name, &container, pod::END));
        let ends: Vec<Command> = ends.collect();
        let pods = Pods::new(names, selector, container, &ends).map_err(not_started)?;
        for name in &pods.names {
            let mut debug = self.debug(name, &pods.container);
            debug.stdin(input(AS_ROOT).map_err(not_started)?);
            self.run_kubectl(debug, NEEDED).await?;
        }
        Ok(pods)
    }

    /// The command that adds an ephemeral container to a pod. It reads a custom profile from standard input.
    fn debug(&self, pod: &str, container: &str) -> Command {
        self.kubectl(&[
            "debug",
            pod,
            &format!("--container={container}"),
            &format!("--image={}", self.image.value),
            "--profile=netadmin",
            "--custom=/dev/stdin",
            REQUEST_TIMEOUT,
            "--",
            "sh",
            "-c",
            pod::ENTRYPOINT,
        ])
    }
}

/// Whether a pod runs and is not being deleted. A deleted pod stays in the phase `Running` for a while.
fn is_running(pod: &Value) -> bool {
    pod["status"]["phase"] == "Running" && pod["metadata"]["deletionTimestamp"].is_null()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::place::{Inventory, InventoryFile, Restart};

    const FILE: &str =
        "kubernetes:\n  { context: staging, namespace: shop, image: nft, running: app=etcd }\n";

    fn kubernetes() -> Kubernetes {
        match Inventory::parse("staging.yaml", FILE).map(|place| place.file) {
            Ok(InventoryFile::Kubernetes(kubernetes)) => kubernetes,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn pods_are_selected_by_their_labels_and_their_processes_are_out_of_reach() {
        let place = Inventory::parse("staging.yaml", FILE).unwrap();
        let running = place.running().unwrap();
        assert_eq!(running.restart, Restart::OutOfReach);
        assert_eq!(running.ports(&[2379, 2380]), [2379, 2380]);
        // Only the cluster knows the number of pods.
        assert_eq!(place.hosts(), None);
        let with_ports = FILE.replace(" }", ", ports: [12379, 12380] }");
        let running = Inventory::parse("staging.yaml", &with_ports).unwrap().running();
        assert_eq!(running.unwrap().ports(&[2379, 2380]), [12379, 12380]);
    }

    #[test]
    fn mistakes_are_shown_with_their_line() {
        for (fields, expected) in [
            ("running: ''", "no labels"),
            ("running: ' '", "no labels"),
            // A null value must not start new pods instead.
            ("running: null", "found no value for `running`, expected a text"),
            ("running: app=etcd, user: 101", "`user` has no effect on the pods of an external cluster"),
            ("running: app=etcd, ports: [0, 2380]", "0 is not a port"),
        ] {
            let file = FILE.replace("running: app=etcd", fields);
            let error = Inventory::parse("staging.yaml", &file).unwrap_err().to_string();
            assert!(error.contains(expected) && error.contains("┌ staging.yaml:2:"), "{error}");
        }
    }

    /// What `kubectl get` says of a pod that can be tested.
    fn etcd(name: &str) -> Value {
        json!({
            "metadata": { "name": name, "labels": { "app": "etcd", "whitewater": "allowed" } },
            "status": { "phase": "Running" },
        })
    }

    fn check(pods: &[Value]) -> Result<Vec<String>, String> {
        let listed = json!({ "items": pods }).to_string();
        let checked = kubernetes().check_running(listed.as_bytes(), "app=etcd", 3);
        checked.map_err(|error| error.to_string())
    }

    #[test]
    fn the_pods_are_in_alphabetical_order() {
        let names = check(&["etcd-2", "etcd-0", "etcd-1"].map(etcd));
        assert_eq!(names.unwrap(), ["etcd-0", "etcd-1", "etcd-2"]);
    }

    #[test]
    fn pods_that_cannot_be_tested_are_named() {
        let pods = ["etcd-0", "etcd-1", "etcd-2"].map(etcd);
        let mut private = pods.clone();
        private[0]["metadata"]["labels"]["whitewater"] = json!("no");
        private[2]["metadata"]["labels"] = Value::Null;
        let command =
            "`kubectl --context staging --namespace shop label pods etcd-0 etcd-2 whitewater=allowed`";
        let error = check(&private).unwrap_err();
        assert!(error.starts_with("cannot use staging/shop: ") && error.ends_with(command), "{error}");

        let (mut pending, mut leaving) = (pods.clone(), pods.clone());
        pending[1]["status"]["phase"] = json!("Pending");
        leaving[1]["metadata"]["deletionTimestamp"] = json!("2026-12-21T10:00:00Z");
        for idle in [pending, leaving] {
            let error = check(&idle).unwrap_err();
            assert!(error.contains("do not run: etcd-1; "), "{error}");
        }
    }

    #[test]
    fn each_node_needs_a_pod() {
        let pods = ["etcd-0", "etcd-1", "etcd-2", "etcd-3"].map(etcd);
        for (pods, expected) in [
            (&pods[..], "`app=etcd` selects 4 running pods, but 3 are needed"),
            (&pods[..1], "`app=etcd` selects 1 running pod, but 3 are needed"),
            (&pods[..0], "`app=etcd` selects 0 running pods, but 3 are needed"),
        ] {
            let error = check(pods).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn an_agent_gets_a_container_that_may_change_the_packet_filter() {
        let command = kubernetes().debug("etcd-0", "whitewater-1");
        let words = command.as_std().get_args();
        let words: Vec<&str> = words.map(|word| word.to_str().unwrap()).collect();
        let (entrypoint, words) = words.split_last().unwrap();
        assert_eq!(
            words.join(" "),
            "--context=staging --namespace=shop debug etcd-0 --container=whitewater-1 --image=nft --profile=netadmin \
             --custom=/dev/stdin --request-timeout=20s -- sh -c"
        );
        assert_eq!(*entrypoint, pod::ENTRYPOINT);
        let user: Value = serde_json::from_str(AS_ROOT).unwrap();
        assert_eq!(user["securityContext"]["runAsUser"], 0);
    }
}
