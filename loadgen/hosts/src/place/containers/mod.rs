//! Containers on this machine, one for each agent: new ones, or those of an external cluster (`running`).
//!
//! New ones need a network on which they reach each other. Podman has one by default only for root; others create
//! one with `podman network create lab`, and add `options: [--network, lab]`.

mod external;

use std::ffi::OsStr;
use std::path::Path;
use std::process::Stdio;
use std::sync::OnceLock;

use serde::Deserialize;
use tokio::process::Command;

use super::command::{failed, run};
use super::external::{needless, port_problems};
use super::{
    AgentProgram, ExternalNodes, HostPipe, PlaceError, PlaceKind, Preview, Restart, Tell, Tls,
    new_group_name, node_name,
};
use crate::process::find_program;
use crate::yaml::{Problem, Spanned};

/// See [`InventoryFile::Containers`](super::InventoryFile::Containers).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Containers {
    /// For new containers; empty for an external cluster. For nodes, it has to contain the store, unless that is `raft`.
    #[serde(default)]
    image: Spanned<String>,
    /// The containers of an external cluster.
    running: Option<Spanned<Vec<Spanned<String>>>>,
    /// The ports of each of these nodes, if they are not the usual ones of the store.
    ports: Option<Spanned<Vec<Spanned<u16>>>>,
    /// Given if their clients need TLS.
    tls: Option<Tls>,
    /// By default, the first that is installed.
    engine: Option<ContainerEngine>,
    /// Arguments for `podman run` or `docker run`.
    #[serde(default)]
    options: Spanned<Vec<String>>,
    /// Set once this program has run in a container.
    #[serde(skip)]
    has_run: OnceLock<()>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum ContainerEngine {
    Podman,
    Docker,
}

impl PlaceKind for Containers {
    fn problems(&self) -> Vec<Problem> {
        let ports = self.ports.as_ref();
        let Some(running) = &self.running else {
            let ports = needless("ports", ports.and_then(Spanned::location), "new containers");
            let tls = needless("tls", self.tls.as_ref().and_then(Tls::location), "new containers");
            return self.image_problem().into_iter().chain(ports).chain(tls).collect();
        };
        let mut problems = external::problems(running);
        problems.extend(port_problems(ports.map(|ports| ports.as_slice())));
        let others = "the containers of an external cluster";
        problems.extend(needless("image", self.image.location(), others));
        problems.extend(needless("options", self.options.location(), others));
        problems
    }

    fn hosts(&self) -> Option<usize> {
        self.running.as_ref().map(|containers| containers.len())
    }

    fn external(&self) -> Option<ExternalNodes> {
        let ports = self.ports.as_ref().map(|ports| ports.as_slice());
        let nodes = |_| ExternalNodes::new(Restart::InNewNetwork, ports);
        self.running.as_ref().map(nodes)
    }

    fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    fn preview(&self, hosts: usize) -> Preview {
        let engine = self.engine().program();
        let Some(running) = &self.running else {
            let run = [engine, "run"].map(str::to_owned);
            let run = [
                &run[..],
                &self.options.value,
                std::slice::from_ref(&self.image.value),
            ]
            .concat();
            return Preview {
                hosts: (1..=hosts).map(|host| format!("new container {host}")).collect(),
                steps: vec![format!(
                    "start each container with `{}`, with this program mounted as its agent, and remove it afterwards",
                    record::format::command(&run)
                )],
            };
        };
        Preview {
            hosts: running
                .iter()
                .take(hosts)
                .map(|name| format!("container {}", name.value))
                .collect(),
            steps: vec![
                format!("go on only if `{engine}` shows the label `whitewater=allowed` on each container"),
                "run this program as an agent in the network of each container, as root of this machine"
                    .to_owned(),
            ],
        }
    }

    async fn prepare(
        &self,
        program: AgentProgram,
        hosts: usize,
        tell: Tell<'_>,
    ) -> Result<Vec<HostPipe>, PlaceError> {
        if let Some(running) = &self.running {
            let containers = &running[..hosts.min(running.len())];
            return external::join(self.engine().program(), containers, program).await;
        }
        let file = std::env::current_exe().map_err(PlaceError::OwnProgram)?;
        let run_name = new_group_name();
        if self.has_run.get().is_none() {
            let test = self.command(&file, program.name, &format!("{run_name}-test"), &["--version"]);
            self.test(test, tell).await?;
        }
        let pipes = (0..hosts).map(|host| {
            let name = format!("{run_name}-{}", node_name(host));
            HostPipe {
                command: self.command(&file, program.name, &name, program.arguments),
                name,
                address: None,
            }
        });
        Ok(pipes.collect())
    }
}

impl Containers {
    fn image_problem(&self) -> Option<Problem> {
        let (image, place) = (&self.image.value, self.image.location());
        if place.is_none() {
            let note = "name the image of new containers, or the containers of an external cluster";
            return Some(Problem::error(None, "neither `image` nor `running` is given").note(note));
        }
        let is_name = !image.is_empty() && !image.starts_with('-');
        let problem = || {
            Problem::error(place, format!("`{image}` is not the name of an image"))
                .note("arguments for the container engine belong into `options`")
        };
        (!is_name).then(problem)
    }

    fn engine(&self) -> ContainerEngine {
        self.engine.unwrap_or_else(ContainerEngine::installed)
    }

    /// Fetches the image, and shows whether the program runs in it.
    async fn test(&self, mut test: Command, tell: Tell<'_>) -> Result<(), PlaceError> {
        let image = format!("`{}`", self.image.value);
        tell(format!(
            "starting a first container of {image}, which is fetched if it is not here"
        ));
        let tested = run(test.stdin(Stdio::null())).await?;
        if !tested.status.success() {
            return Err(failed(&image, &tested, "correct `image` or `options`"));
        }
        // Nobody else sets it.
        let _ = self.has_run.set(());
        Ok(())
    }

    /// Runs this program in a new container, which ends with it. `file` is the program here, and `program` its name there.
    fn command(&self, file: &Path, program: &str, container: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(self.engine().program());
        command
            .args([
                "run",
                "--rm",
                "--interactive",
                "--init=false",
                "--name",
                container,
            ])
            .arg("--volume")
            .arg(format!("{}:/{program}:ro", file.display()))
            .args(["--entrypoint", &format!("/{program}")])
            // Otherwise everything that is sent over the connection is also written to a log.
            .args(["--log-driver", "none"])
            // SELinux would refuse to run a program of this machine.
            .args(["--security-opt", "label=disable"])
            .args(&self.options.value)
            .arg(&self.image.value)
            .args(arguments);
        command
    }
}

impl ContainerEngine {
    fn program(self) -> &'static str {
        match self {
            ContainerEngine::Podman => "podman",
            ContainerEngine::Docker => "docker",
        }
    }

    /// The first that is installed. Without any, the start of the first one says so.
    fn installed() -> ContainerEngine {
        let path = std::env::var_os("PATH");
        let mut engines = [ContainerEngine::Podman, ContainerEngine::Docker].into_iter();
        let found =
            engines.find(|engine| find_program(OsStr::new(engine.program()), path.as_deref()).is_some());
        found.unwrap_or(ContainerEngine::Podman)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::super::{Inventory, InventoryFile};
    use super::*;

    #[test]
    fn a_container_runs_this_program() {
        let text = "containers: { image: debian:12, engine: docker, options: [--network, lab] }";
        let InventoryFile::Containers(containers) = Inventory::parse("lab.yaml", text).unwrap().file else {
            panic!("another place")
        };
        let file = Path::new("/target/release/chaos");
        let command = containers.command(file, "chaos", "whitewater-1-n1", &["agent"]);
        let command = command.as_std();
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let words: Vec<&str> = words.map(|word| word.to_str().unwrap()).collect();
        assert_eq!(
            words.join(" "),
            "docker run --rm --interactive --init=false --name whitewater-1-n1 --volume /target/release/chaos:/chaos:ro \
             --entrypoint /chaos --log-driver none --security-opt label=disable --network lab debian:12 agent"
        );
    }

    #[test]
    fn an_argument_is_no_image() {
        let error = Inventory::parse("lab.yaml", "containers: { image: --privileged }").unwrap_err();
        let expected = "`--privileged` is not the name of an image";
        assert!(error.to_string().contains(expected), "{error}");
    }
}
