//! `pod`: the user's overrides, which are merged into each new pod.

use notation::yaml::{Problem, Spanned};
use serde_json::Value;

use super::pod::{self, CONTAINER};

/// The fields that a run relies on: a JSON pointer into the pod, and the name of that field in messages.
const FIXED: [(&str, &str); 6] = [
    ("/metadata/labels/app.kubernetes.io~1instance", "the label `app.kubernetes.io/instance`"),
    ("/spec/restartPolicy", "`restartPolicy`"),
    ("/spec/containers/0/name", "the first container"),
    ("/spec/containers/0/image", "the `image` of the agent"),
    ("/spec/containers/0/command", "the `command` of the agent"),
    ("/spec/containers/0/args", "the `args` of the agent"),
];
const EXAMPLE: &str =
    "write them as in a manifest, such as `pod: { spec: { nodeSelector: { pool: test } } }`";

/// Merges the user's overrides into a pod.
pub(super) fn merged(mut pod: Value, own: &Value) -> Value {
    let agent = containers(own).iter().find(|one| one["name"] == CONTAINER);
    let limits = agent.and_then(|agent| agent["resources"]["limits"].as_object());
    let requests = pod.pointer_mut("/spec/containers/0/resources/requests");
    // A request must not exceed its limit, and without one, Kubernetes takes the limit.
    if let Some((limits, Value::Object(requests))) = limits.zip(requests) {
        requests.retain(|resource, _| !limits.contains_key(resource));
    }
    merge(&mut pod, own);
    pod
}

/// Maps are merged, and `null` removes a field. Entries of lists are merged if they have the same `name`, and added otherwise.
fn merge(base: &mut Value, own: &Value) {
    match (base, own) {
        (Value::Object(base), Value::Object(own)) => {
            for (key, value) in own {
                if value.is_null() {
                    base.remove(key);
                } else {
                    merge(base.entry(key).or_insert(Value::Null), value);
                }
            }
        }
        (Value::Array(base), Value::Array(own)) if base.iter().all(|entry| entry["name"].is_string()) => {
            for entry in own {
                let is_same =
                    |known: &&mut Value| entry["name"].is_string() && known["name"] == entry["name"];
                match base.iter_mut().find(is_same) {
                    Some(known) => merge(known, entry),
                    None => base.push(entry.clone()),
                }
            }
        }
        (base, own) => *base = own.clone(),
    }
}

fn containers(pod: &Value) -> &[Value] {
    let containers = pod["spec"]["containers"].as_array();
    containers.map(Vec::as_slice).unwrap_or_default()
}

/// The first mistake that is known without the cluster.
pub(super) fn problem(own: &Spanned<Value>) -> Option<Problem> {
    let problem = |message: String, note: &str| Some(Problem::error(own.location(), message).note(note));
    let Some(fields) = own.as_object() else {
        return problem("`pod` takes fields of a pod".to_owned(), EXAMPLE);
    };
    if let Some(key) = fields.keys().find(|key| !["metadata", "spec"].contains(&key.as_str())) {
        return problem(format!("`pod` has `metadata` and `spec`, but no `{key}`"), EXAMPLE);
    }
    let usual = pod::template("group", "image", 1);
    let merged = merged(usual.clone(), own);
    let mut fixed = FIXED.iter();
    if let Some((_, field)) = fixed.find(|(path, _)| merged.pointer(path) != usual.pointer(path)) {
        return problem(format!("`pod` cannot change {field}"), "a run relies on it: leave it out");
    }
    if containers(&merged).iter().all(|one| one["name"].is_string() && one["image"].is_string()) {
        return None;
    }
    problem(
        "a further container needs a `name` and an `image`".to_owned(),
        &format!("to change that of the agent, write `name: {CONTAINER}`"),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::place::{Inventory, InventoryFile};

    use super::*;

    fn pod_with(fields: &str) -> Result<Value, String> {
        let text = format!("kubernetes:\n  {{ context: a, namespace: b, image: c, pod: {fields} }}\n");
        match Inventory::parse("pods.yaml", &text).map(|place| place.file) {
            Ok(InventoryFile::Kubernetes(kubernetes)) => Ok(kubernetes.template("run-1")),
            Ok(other) => panic!("{other:?}"),
            Err(error) => Err(error.to_string()),
        }
    }

    #[test]
    fn fields_are_added_and_the_others_stay() {
        let pod = pod_with(
            "{ metadata: { labels: { team: db }, annotations: { inject: 'false' } }, spec: { \
             tolerations: [{ operator: Exists }], imagePullSecrets: [{ name: registry }], \
             securityContext: { runAsUser: null }, volumes: [{ name: tmp, emptyDir: { sizeLimit: 1Gi } }], \
             containers: [{ name: mesh, image: d }, { name: node, resources: { limits: { cpu: 200m } } }] } }",
        );
        let pod = pod.unwrap();
        let (labels, spec) = (&pod["metadata"]["labels"], &pod["spec"]);
        assert_eq!([&labels["team"], &labels[pod::GROUP_LABEL]], ["db", "run-1"]);
        assert_eq!(pod["metadata"]["annotations"], json!({ "inject": "false" }));
        assert_eq!(spec["tolerations"], json!([{ "operator": "Exists" }]));
        assert_eq!(spec["imagePullSecrets"], json!([{ "name": "registry" }]));
        let rights = spec["securityContext"].as_object().unwrap();
        assert!(rights.contains_key("runAsNonRoot") && !rights.contains_key("runAsUser"));
        assert_eq!(spec["volumes"], json!([{ "name": "tmp", "emptyDir": { "sizeLimit": "1Gi" } }]));
        let [agent, mesh] = containers(&pod) else { panic!("{pod}") };
        assert_eq!([&agent["image"], &mesh["image"]], ["c", "d"]);
        let resources = json!({ "limits": { "cpu": "200m" }, "requests": { "memory": "512Mi" } });
        assert_eq!(agent["resources"], resources);
    }

    #[test]
    fn mistakes_are_shown_with_their_line() {
        for (fields, expected) in [
            ("[]", "`pod` takes fields of a pod"),
            ("{ nodeSelector: { a: b } }", "but no `nodeSelector`"),
            ("{ spec: { restartPolicy: Always } }", "cannot change `restartPolicy`"),
            ("{ metadata: { labels: null } }", "cannot change the label"),
            ("{ spec: { containers: 1 } }", "cannot change the first container"),
            ("{ spec: { containers: [{ name: node, args: [a] }] } }", "the `args` of the agent"),
            ("{ spec: { containers: [{ resources: {} }] } }", "write `name: node`"),
            ("{}, running: app=etcd", "`pod` has no effect"),
        ] {
            let error = pod_with(fields).unwrap_err();
            assert!(error.contains(expected) && error.contains("pods.yaml:2:"), "{error}");
        }
    }
}
