//! What a new pod consists of, and what runs in the container of an agent. Its image has to contain a shell, `cat`, `chmod`, `sleep` and
//! `wc`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::place::AgentProgram;

/// The only container of a new pod.
pub(super) const CONTAINER: &str = "node";
/// The label with the name that all pods of a run share.
pub(super) const GROUP_LABEL: &str = "app.kubernetes.io/instance";
/// The waiting reasons of a container that will run soon.
const PREPARATIONS: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// The entrypoint of a container. It does nothing, and ends if there was no agent for ten minutes: usually, the pod is deleted before, or
/// [`END`] has run, but whoever has started it may have lost the connection.
pub(super) const ENTRYPOINT: &str = r#"trap "exit 0" TERM
idle=0
while [ "$idle" -lt 600 ]; do
    sleep 1
    idle=$((idle + 1))
    if [ -e /tmp/end ]; then idle=600; fi
    if read agent < /tmp/agent && kill -0 "$agent"; then idle=0; fi
done 2> /dev/null"#;

/// Lets the entrypoint end as soon as there is no agent.
pub(super) const END: &str = ": > /tmp/end";

/// The script that starts the agent, and records its PID for the entrypoint. `is_allowed` is set if the owner of what runs in the pod
/// allows tests of it.
pub(super) fn agent_script(program: AgentProgram, is_allowed: bool) -> String {
    let mut arguments = program.arguments.to_vec();
    if program.takes_folder {
        arguments.extend(["--folder", "/tmp"]);
    }
    arguments.extend(program.consent.filter(|_| is_allowed));
    format!("echo $$ > /tmp/agent && exec /tmp/{} {}", program.name, arguments.join(" "))
}

/// Stores standard input as this program. The size is checked, because a connection that breaks looks like the end of the file.
pub(super) fn copy_script(program: &str, bytes: u64) -> String {
    format!(
        r#"set -eu
cat > /tmp/{program}
test "$(wc -c < /tmp/{program})" -eq {bytes}
chmod 755 /tmp/{program}
/tmp/{program} --version > /dev/null"#
    )
}

/// The labels of all Jobs and pods of a run.
pub(super) fn labels(group: &str) -> Value {
    json!({ GROUP_LABEL: group, "app.kubernetes.io/managed-by": "whitewater" })
}

/// The pod of a Job. It runs as this user, who has no rights on the machine or in the cluster.
pub(super) fn template(group: &str, image: &str, user: u32) -> Value {
    json!({
        "metadata": { "labels": labels(group) },
        "spec": {
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 5,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "topologySpreadConstraints": [{
                "topologyKey": "kubernetes.io/hostname",
                "maxSkew": 1,
                "whenUnsatisfiable": "ScheduleAnyway",
                "labelSelector": { "matchLabels": { GROUP_LABEL: group } },
            }],
            "securityContext": {
                "runAsNonRoot": true,
                "runAsUser": user,
                "seccompProfile": { "type": "RuntimeDefault" },
            },
            "containers": [{
                "name": CONTAINER,
                "image": image,
                "command": ["sh", "-c", ENTRYPOINT],
                "resources": { "requests": { "cpu": "500m", "memory": "512Mi" } },
                "securityContext": {
                    "allowPrivilegeEscalation": false,
                    "capabilities": { "drop": ["ALL"] },
                },
                "volumeMounts": [{ "name": "tmp", "mountPath": "/tmp" }],
            }],
            "volumes": [{ "name": "tmp", "emptyDir": {} }],
        },
    })
}

/// The objects in a list of `kubectl get`.
pub(super) fn items(list: &Value) -> &[Value] {
    list["items"].as_array().map(Vec::as_slice).unwrap_or_default()
}

pub(super) fn name(pod: &Value) -> &str {
    text(&pod["metadata"]["name"])
}

/// Why the container of an agent does not run.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct NotRunning {
    pub(super) why: String,
    pub(super) state: StartState,
}

/// Whether a container may still run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StartState {
    Starting,
    /// No machine has the resources. The cluster may add one, or other pods may end.
    Unschedulable,
    /// The container will not run without intervention.
    Failed,
}

/// The names of the machines on which these pods run, if this container runs in each. `json` is what `kubectl get` says of them.
pub(super) fn machines(
    json: &[u8],
    pods: &[String],
    container: &str,
) -> Result<BTreeSet<String>, NotRunning> {
    let list: Value = serde_json::from_slice(json).unwrap_or_default();
    let listed = items(&list);
    let machines = pods.iter().map(|wanted| {
        let pod = listed.iter().find(|pod| name(pod) == wanted);
        let pod = pod.ok_or_else(|| NotRunning {
            why: format!("somebody has deleted {wanted}"),
            state: StartState::Failed,
        });
        machine(pod?, container)
    });
    machines.collect()
}

fn machine(pod: &Value, container: &str) -> Result<String, NotRunning> {
    let status = &pod["status"];
    let statuses = [&status["containerStatuses"], &status["ephemeralContainerStatuses"]];
    let mut containers = statuses.into_iter().filter_map(Value::as_array).flatten();
    let status_of_container = containers.find(|status| status["name"] == container);
    let state = status_of_container.map_or(&Value::Null, |status| &status["state"]);
    if state["running"].is_object() {
        return Ok(text(&pod["spec"]["nodeName"]).to_owned());
    }
    let (details, is_final) = if state["waiting"].is_object() {
        let waiting = &state["waiting"];
        (waiting, !PREPARATIONS.contains(&text(&waiting["reason"])))
    } else if state["terminated"].is_object() {
        (&state["terminated"], true)
    } else if status["phase"] == "Pending" {
        // The pod waits to be scheduled.
        (&status["conditions"][0], false)
    } else {
        // A container that was added to a pod has no status at first.
        (status, status["phase"] != "Running")
    };
    let parts = [name(pod), text(&details["reason"]), text(&details["message"])];
    let parts: Vec<&str> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    Err(NotRunning {
        why: parts.join(": "),
        state: if is_final {
            StartState::Failed
        } else if details["reason"] == "Unschedulable" {
            StartState::Unschedulable
        } else {
            StartState::Starting
        },
    })
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_has_no_rights_and_is_not_started_again() {
        let spec = &template("run-1", "debian:12", 1000)["spec"];
        assert_eq!(spec["automountServiceAccountToken"], false);
        assert_eq!(spec["restartPolicy"], "Never");
        let rights = &spec["securityContext"];
        assert_eq!([&rights["runAsNonRoot"], &rights["runAsUser"]], [&json!(true), &json!(1000)]);
        let container = &spec["containers"][0];
        assert_eq!(container["securityContext"]["allowPrivilegeEscalation"], false);
        assert!(container["resources"]["requests"]["memory"].is_string());
    }

    #[test]
    fn an_agent_that_takes_a_folder_gets_that_of_the_pod() {
        let mut program = AgentProgram {
            name: "chaos",
            arguments: &["agent"],
            takes_folder: true,
            consent: Some("--allowed"),
        };
        let script = agent_script(program, false);
        assert!(script.ends_with("exec /tmp/chaos agent --folder /tmp"), "{script}");
        program.takes_folder = false;
        assert!(agent_script(program, false).ends_with("exec /tmp/chaos agent"));
        assert!(agent_script(program, true).ends_with("exec /tmp/chaos agent --allowed"));
    }

    #[test]
    fn pods_of_a_run_spread_over_the_machines() {
        let pod = template("run-1", "debian:12", 1000);
        let spread = &pod["spec"]["topologySpreadConstraints"][0];
        assert_eq!(spread["topologyKey"], "kubernetes.io/hostname");
        let selected = spread["labelSelector"]["matchLabels"].as_object().unwrap();
        let mut selected = selected.iter();
        assert!(selected.all(|(name, value)| pod["metadata"]["labels"][name] == *value));
    }

    /// What `kubectl get` says of one pod in this state.
    fn listed(status: Value) -> Vec<u8> {
        let pod =
            json!({ "metadata": { "name": "n1" }, "spec": { "nodeName": "worker-1" }, "status": status });
        json!({ "items": [pod] }).to_string().into()
    }

    /// The machine of the pod `n1`.
    fn machine(json: &[u8]) -> Result<String, NotRunning> {
        let machines = machines(json, &["n1".to_owned()], CONTAINER)?;
        Ok(machines.into_iter().collect())
    }

    fn with_container(state: Value) -> Value {
        let other = json!({ "name": "proxy", "state": { "running": {} } });
        json!({ "phase": "Pending", "containerStatuses": [other, { "name": "node", "state": state }] })
    }

    #[test]
    fn a_pod_runs_when_its_container_does() {
        let running = listed(with_container(json!({ "running": {} })));
        assert_eq!(machine(&running).as_deref(), Ok("worker-1"));
        let missing = machines(&running, &["n1", "n2"].map(str::to_owned), CONTAINER).unwrap_err();
        assert!(missing.state == StartState::Failed && missing.why.ends_with("n2"), "{missing:?}");
    }

    #[test]
    fn a_container_that_was_added_to_a_running_pod_starts_a_little_later() {
        let added = |statuses: Value| {
            let store = json!({ "name": "etcd", "state": { "running": {} } });
            machine(&listed(json!({
                "phase": "Running",
                "containerStatuses": [store],
                "ephemeralContainerStatuses": statuses,
            })))
        };
        assert_eq!(added(Value::Null).unwrap_err().state, StartState::Starting);
        let state = json!({ "running": {} });
        assert_eq!(added(json!([{ "name": CONTAINER, "state": state }])).as_deref(), Ok("worker-1"));
    }

    #[test]
    fn a_pod_that_does_not_run_has_a_reason_and_a_start_state() {
        let unscheduled = json!({
            "phase": "Pending",
            "conditions": [{ "type": "PodScheduled", "reason": "Unschedulable", "message": "Insufficient cpu" }],
        });
        let waiting = |reason: &str| with_container(json!({ "waiting": { "reason": reason } }));
        let ended = json!({ "terminated": { "reason": "StartError", "message": "no \"sh\" in $PATH" } });
        for (status, why, state) in [
            (unscheduled, "n1: Unschedulable: Insufficient cpu", StartState::Unschedulable),
            (json!({ "phase": "Pending" }), "n1", StartState::Starting),
            (waiting("ContainerCreating"), "n1: ContainerCreating", StartState::Starting),
            (waiting("ErrImagePull"), "n1: ErrImagePull", StartState::Failed),
            (with_container(ended), "n1: StartError: no \"sh\" in $PATH", StartState::Failed),
            (json!({ "phase": "Failed", "reason": "Evicted" }), "n1: Evicted", StartState::Failed),
        ] {
            let expected = NotRunning { why: why.to_owned(), state };
            assert_eq!(machine(&listed(status)), Err(expected));
        }
    }
}
