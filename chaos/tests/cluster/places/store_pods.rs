//! The reference store as `chaos manifests --store` prints it for Kubernetes, run by `podman kube play`.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::thread::panicking;

use serde::Deserialize;
use serde_json::{Value, json};

use super::lab::Lab;
use super::printed;
use crate::runs::{Scratch, chaos, text};

/// The pods of the store, and their addresses in the default network of Podman.
const PODS: [(&str, &str); 3] = [
    ("whitewater-store-1-0", "10.88.0.11"),
    ("whitewater-store-2-0", "10.88.0.12"),
    ("whitewater-store-3-0", "10.88.0.13"),
];

#[test]
#[ignore = "needs root, Podman with runc and catatonit, and a static `chaos` beside its `server`, whose path is in WHITEWATER_STATIC_CHAOS"]
fn the_store_for_kubernetes_serves_in_pods_and_leaves_none() {
    let sets = stateful_sets();
    let lab = Lab::with_store_image(container(&sets[0])["image"].as_str().unwrap());
    let scratch = Scratch::new();
    let file = write_pods(&scratch, &sets).display().to_string();
    let _logs = LogsOfFailure(&lab);

    let mut play = lab.podman(&["kube", "play", "--network=podman", "--log-driver=k8s-file"]);
    play.args(PODS.map(|(_, address)| format!("--ip={address}")));
    printed(&play.arg(&file).output().unwrap(), 0);
    for (set, (_, address)) in sets.iter().zip(PODS) {
        lab.wait_until_ready(container(set), address);
    }
    // What the manifests tell their users to do with `kubectl`.
    let status = "exec whitewater-store-1-0-server \
                  whitewater-server ctl --endpoint localhost:50051 status --wait --timeout 1m";
    let status: Vec<&str> = status.split_whitespace().collect();
    printed(&lab.podman(&status).output().unwrap(), 0);
    lab.write_and_read(&PODS);

    printed(&lab.podman(&["kube", "down", &file]).output().unwrap(), 0);
    let left = lab.podman(&["ps", "--all", "--quiet"]).output().unwrap();
    assert!(left.status.success() && left.stdout.is_empty(), "{left:?}");
    lab.wait_until_clean();
}

fn stateful_sets() -> Vec<Value> {
    let manifests = chaos(&["manifests", "--namespace", "demo", "--store"]).output();
    let manifests = printed(&manifests.unwrap(), 0);
    let objects = serde_yaml::Deserializer::from_str(&manifests);
    let objects = objects.map(|object| Value::deserialize(object).unwrap());
    let sets: Vec<Value> = objects.filter(|object| object["kind"] == "StatefulSet").collect();
    assert_eq!(sets.len(), PODS.len(), "{manifests}");
    sets
}

/// The only container in the pod of a StatefulSet.
fn container(set: &Value) -> &Value {
    &set["spec"]["template"]["spec"]["containers"][0]
}

/// Writes a file for `podman kube play`, and returns its path.
fn write_pods(scratch: &Scratch, sets: &[Value]) -> PathBuf {
    let token = write_token(scratch, &sets[0]);
    let objects = sets.iter().flat_map(|set| pod_with_claims(set, &token));
    let documents: Vec<String> = objects.map(|object| object.to_string()).collect();
    let file = scratch.folder.path().join("pods.yaml");
    fs::write(&file, documents.join("\n---\n")).unwrap();
    file
}

/// Writes a token with the rights that Kubernetes would give it, and returns its directory.
fn write_token(scratch: &Scratch, set: &Value) -> PathBuf {
    let folder = scratch.folder.path().join("token");
    let file = folder.join("token");
    fs::create_dir(&folder).unwrap();
    fs::write(&file, "secret\n").unwrap();
    let group = set["spec"]["template"]["spec"]["securityContext"]["fsGroup"].as_u64();
    chown(&file, None, Some(group.unwrap().try_into().unwrap())).unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o440)).unwrap();
    folder
}

/// What Kubernetes makes of a StatefulSet, which Podman does not know: a claim for each volume, and a pod. The pod differs
/// from the template where Podman lacks something else.
fn pod_with_claims(set: &Value, token: &Path) -> Vec<Value> {
    let name = format!("{}-0", set["metadata"]["name"].as_str().unwrap());
    let mut pod = set["spec"]["template"].clone();
    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!(name);
    // Podman has no Services, which give names to pods.
    pod["spec"]["hostAliases"] = host_aliases(set);

    let container = pod["spec"]["containers"][0].as_object_mut().unwrap();
    // The default of Kubernetes. Podman's default is to ask for a newer image.
    container.insert("imagePullPolicy".to_owned(), json!("IfNotPresent"));
    // Podman 4.3 also opens the ports in the lab itself, where only one pod can have each.
    container.remove("ports");

    let volumes = pod["spec"]["volumes"].as_array_mut().unwrap();
    // Podman 4.3 cannot mount a Secret.
    let secrets = volumes.iter_mut().filter(|volume| volume["secret"].is_object());
    for secret in secrets {
        *secret = json!({ "name": secret["name"], "hostPath": { "path": token } });
    }
    let mut objects = set["spec"]["volumeClaimTemplates"].as_array().unwrap().clone();
    for claim in &mut objects {
        let volume = claim["metadata"]["name"].as_str().unwrap().to_owned();
        let claim_name = format!("{volume}-{name}");
        claim["apiVersion"] = json!("v1");
        claim["kind"] = json!("PersistentVolumeClaim");
        claim["metadata"]["name"] = json!(claim_name);
        volumes.push(json!({ "name": volume, "persistentVolumeClaim": { "claimName": claim_name } }));
    }
    objects.push(pod);
    objects
}

/// The names by which the nodes know each other.
fn host_aliases(set: &Value) -> Value {
    let [service, namespace] = [&set["spec"]["serviceName"], &set["metadata"]["namespace"]];
    let domain = format!("{}.{}.svc", service.as_str().unwrap(), namespace.as_str().unwrap());
    PODS.iter()
        .map(|(pod, address)| json!({ "ip": address, "hostnames": [format!("{pod}.{domain}")] }))
        .collect()
}

/// Shows the pods and their logs if the test fails.
struct LogsOfFailure<'a>(&'a Lab);

impl Drop for LogsOfFailure<'_> {
    fn drop(&mut self) {
        if !panicking() {
            return;
        }
        let containers = PODS.map(|(pod, _)| format!("{pod}-server"));
        let logs = containers.iter().map(|container| vec!["logs", container.as_str()]);
        for arguments in [vec!["ps", "--all"]].into_iter().chain(logs) {
            let output = self.0.podman(&arguments).output().unwrap();
            let said = text(&output.stdout) + &text(&output.stderr);
            eprintln!("podman {}:\n{said}", arguments.join(" "));
        }
    }
}
