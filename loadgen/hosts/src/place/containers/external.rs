//! The containers of an external cluster.
//!
//! The agent of such a container runs on this machine, but in the network namespace of the container. There it finds the ports of the
//! store, and shares everything else with this machine: the process of the store, `nft`, and a shell.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Stdio;

use notation::yaml::{Problem, Spanned};
use tokio::process::Command;

use crate::place::command::{last_lines, run};
use crate::place::{AgentProgram, HostPipe, PlaceError};
use crate::process::own_uid;

/// What the container engine prints about a container: its state, the PID of its first process, and the label with which its owner allows
/// tests. The container ID is in a second line.
const FORMAT: &str =
    r#"{{.State.Status}} {{.State.Pid}} {{index .Config.Labels "whitewater"}}{{println}}{{.ID}}"#;
/// The value of the label `whitewater` that allows tests.
const CONSENT: &str = "allowed";
/// The state of a container in which something can be tested.
const RUNNING: &str = "running";

/// Mistakes in the names of the containers.
pub(super) fn problems(containers: &Spanned<Vec<Spanned<String>>>) -> Vec<Problem> {
    let mut problems = Vec::new();
    if containers.is_empty() {
        let problem = Problem::error(containers.location(), "no containers");
        problems.push(problem.note("name each one, as in `running: [etcd1, etcd2, etcd3]`"));
    }
    let mut names = BTreeSet::new();
    for container in containers.iter() {
        let name = container.as_str();
        let problem = |message: String| Problem::error(container.location(), message);
        if name.is_empty() || name.starts_with('-') {
            let note = "`podman ps` or `docker ps` shows the names";
            problems.push(problem(format!("`{name}` is not the name of a container")).note(note));
        } else if !names.insert(name) {
            let note = "each node needs a container of its own";
            problems.push(problem(format!("`{name}` is given twice")).note(note));
        }
    }
    problems
}

/// How to start an agent for each of these containers. An error if one of them does not run, or its owner does not allow
/// tests.
pub(super) async fn join(
    engine: &str,
    containers: &[Spanned<String>],
    program: AgentProgram,
) -> Result<Vec<HostPipe>, PlaceError> {
    let file = std::env::current_exe().map_err(PlaceError::OwnProgram)?;
    let mut pipes = Vec::new();
    for container in containers {
        let process = find(engine, container).await?;
        pipes.push(HostPipe {
            name: container.value.clone(),
            command: agent(&process, &file, program),
            address: None,
        });
    }
    let is_root = own_uid() == 0;
    if is_root {
        Ok(pipes)
    } else {
        Err(PlaceError::Refused(format!(
            "only root can enter the networks of the containers of an external cluster; run `{}` as root",
            program.name
        )))
    }
}

/// The PID of the first process in a container that runs, and whose owner allows tests.
async fn find(engine: &str, container: &str) -> Result<String, PlaceError> {
    let error = |reason: String, advice: String| PlaceError::Host {
        host: container.to_owned(),
        said: reason,
        advice,
    };
    let mut inspect = Command::new(engine);
    inspect.args(["container", "inspect", "--format", FORMAT, container]);
    let output = run(inspect.stdin(Stdio::null())).await?;
    if !output.status.success() {
        let advice = format!(
            "`{engine} ps` has to list it for this user; if it belongs to another program, name that with `engine` in the \
             file given with --on"
        );
        return Err(error(last_lines(&output), advice));
    }
    let shown = String::from_utf8_lossy(&output.stdout);
    let mut lines = shown.lines();
    let mut fields = lines.next().unwrap_or_default().splitn(3, ' ');
    let mut next = || fields.next().unwrap_or_default();
    let (state, process, label) = (next(), next(), next());
    if label != CONSENT {
        let reason = "this container lacks the label `whitewater=allowed`".to_owned();
        let advice = format!(
            "if tests may disturb what runs there, create it again with that label: `{engine} run --label \
             whitewater=allowed`, or `labels: [whitewater=allowed]` for Compose"
        );
        return Err(error(reason, advice));
    }
    if state != RUNNING {
        let reason = format!("its state is `{state}`, not `{RUNNING}`");
        return Err(error(reason, "start all containers before the test".to_owned()));
    }
    // Any other user is refused anyway, and may not see the process.
    if own_uid() == 0 && !is_in_container(process, lines.next_back().unwrap_or_default()) {
        let reason = format!("its process {process} is not one of this machine: the engine runs elsewhere");
        let advice = "run this program on the machine of the engine, outside of a container".to_owned();
        return Err(error(reason, advice));
    }
    Ok(process.to_owned())
}

/// Whether the local process with this PID belongs to the container. With a remote engine, the PID names an unrelated process.
fn is_in_container(process: &str, container_id: &str) -> bool {
    ["cgroup", "mountinfo"].iter().any(|file| {
        let text = std::fs::read(format!("/proc/{process}/{file}"));
        text.is_ok_and(|text| String::from_utf8_lossy(&text).contains(container_id))
    })
}

/// The command that runs `file` as an agent on this machine, in the network namespace of a process.
fn agent(process: &str, file: &Path, program: AgentProgram) -> Command {
    let mut command = Command::new("nsenter");
    command
        .args(["--target", process, "--net", "--"])
        .arg(file)
        .args(program.arguments)
        .args(program.consent)
        // After a login by `ssh`, this variable has an address of this machine, which the agent would take for its own.
        .env_remove("SSH_CONNECTION");
    command
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::place::{Inventory, Restart};

    fn parse(fields: &str) -> Result<Inventory, String> {
        let text = format!("containers:\n  {fields}\n");
        Inventory::parse("box.yaml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn each_container_is_a_host_that_cannot_be_started_again() {
        let place = parse("running: [etcd1, etcd2, etcd3]").unwrap();
        assert_eq!(place.hosts(), Some(3));
        let running = place.running().unwrap();
        assert_eq!(running.restart, Restart::InNewNetwork);
        assert_eq!(running.ports(&[2379, 2380]), [2379, 2380]);
        let place = parse("{ running: [etcd1], ports: [12379, 12380] }").unwrap();
        assert_eq!(place.running().unwrap().ports(&[2379, 2380]), [12379, 12380]);

        let place = parse("image: debian:12").unwrap();
        assert!(place.running().is_none() && place.hosts().is_none());
    }

    #[test]
    fn mistakes_are_shown_with_their_line() {
        for (fields, expected) in [
            ("running: []", "no containers"),
            ("running: [etcd1, --latest]", "`--latest` is not the name of a container"),
            ("running: [etcd1, etcd2, etcd1]", "`etcd1` is given twice"),
            ("{ running: [etcd1], ports: [0, 2380] }", "0 is not a port"),
            ("{ running: [etcd1], image: debian:12 }", "`image` has no effect"),
            ("{ running: [etcd1], options: [--network, lab] }", "`options` has no effect"),
            ("{ image: debian:12, ports: [2379] }", "`ports` has no effect"),
        ] {
            let error = parse(fields).unwrap_err();
            assert!(error.contains(expected) && error.contains("┌ box.yaml:2:"), "{error}");
        }
        let error = parse("engine: podman").unwrap_err();
        assert!(error.contains("neither `image` nor `running`"), "{error}");
    }

    #[test]
    fn a_process_with_the_same_id_as_one_of_another_machine_is_not_entered() {
        assert!(!is_in_container(&std::process::id().to_string(), &"5e".repeat(32)));
    }

    #[test]
    fn an_agent_enters_only_the_network_of_a_container() {
        let program = AgentProgram {
            name: "chaos",
            arguments: &["agent"],
            takes_folder: true,
            consent: Some("--allowed"),
        };
        let command = agent("4711", Path::new("/usr/bin/chaos"), program);
        let command = command.as_std();
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let words: Vec<&str> = words.map(|word| word.to_str().unwrap()).collect();
        assert_eq!(words.join(" "), "nsenter --target 4711 --net -- /usr/bin/chaos agent --allowed");
        let removed = command.get_envs().find(|(name, _)| *name == "SSH_CONNECTION");
        assert_eq!(removed.unwrap().1, None);
    }
}
