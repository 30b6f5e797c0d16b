//! Containers on this machine, one for each agent: new ones, or those of an external cluster (`running`).
//!
//! New containers need a network on which they reach each other. Podman has one by default only for root; other users create one with
//! `podman network create lab`, and add `options: [--network, lab]`.

mod external;

use std::ffi::OsStr;
use std::path::Path;
use std::process::Stdio;
use std::sync::OnceLock;

use notation::yaml::{Problem, Spanned};
use serde::Deserialize;
use tokio::process::Command;

use super::command::{ENGINE_FAILED, failed, run};
use super::external::{port_problems, unused_field_problem};
use super::{
    AgentProgram, ExternalNodes, HostPipe, PlaceError, PlaceKind, Preview, Restart, Tell, Tls,
    new_group_name, node_name,
};
use crate::process::find_program;

/// Creates a container, copies a file into it, runs it, and removes it. The subshell goes on to its end even if the shell is killed. The
/// arguments are the engine, the exit code for its errors, the container, the file, its path there, and the arguments of `create`.
const RUN_WITH_COPY: &str = r#"engine=$1 failed=$2 container=$3 file=$4 copy=$5; shift 5
(
    if { "$engine" create "$@" && "$engine" cp "$file" "$container:$copy"; } </dev/null >/dev/null
    then "$engine" start --attach --interactive "$container"; code=$?
    else code=$failed
    fi
    "$engine" rm --force --volumes "$container" </dev/null >/dev/null 2>&1
    exit "$code"
)
exit $?"#;
/// The volume for the copy of this program. A volume can be written even if the container is read-only.
const VOLUME: &str = "/.whitewater";

/// See [`InventoryFile::Containers`](super::InventoryFile::Containers).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Containers {
    /// The image of new containers; empty for an external cluster. For nodes, it has to contain the store, unless that is `raft`.
    #[serde(default)]
    image: Spanned<String>,
    /// The containers of an external cluster.
    running: Option<Spanned<Vec<Spanned<String>>>>,
    /// The ports of each external node, if they differ from the store's defaults.
    ports: Option<Spanned<Vec<Spanned<u16>>>>,
    /// The TLS settings, if the external nodes demand TLS.
    tls: Option<Tls>,
    /// A file with a token, a password or `user:password`, if the external nodes demand a login.
    token_file: Option<Spanned<String>>,
    /// The container engine; by default, the first that is installed.
    engine: Option<ContainerEngine>,
    /// Arguments for `podman run` or `docker run`.
    #[serde(default)]
    options: Spanned<Vec<String>>,
    /// Set once this program has run in a container.
    #[serde(skip)]
    delivery: OnceLock<Delivery>,
}

/// How this program gets into a container.
#[derive(Debug, Clone, Copy)]
enum Delivery {
    Mount,
    /// For an engine that does not see the files of this program: one on another machine, or outside of the container of a CI job.
    Copy,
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
            let ports = unused_field_problem("ports", ports.and_then(Spanned::location), "new containers");
            let tls =
                unused_field_problem("tls", self.tls.as_ref().and_then(Tls::location), "new containers");
            return self.image_problem().into_iter().chain(ports).chain(tls).collect();
        };
        let mut problems = external::problems(running);
        problems.extend(port_problems(ports.map(|ports| ports.as_slice())));
        let others = "the containers of an external cluster";
        problems.extend(unused_field_problem("image", self.image.location(), others));
        problems.extend(unused_field_problem("options", self.options.location(), others));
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

    fn token_file(&self) -> Option<&Spanned<String>> {
        self.token_file.as_ref()
    }

    fn preview(&self, hosts: usize) -> Preview {
        let engine = self.engine().program();
        let Some(running) = &self.running else {
            let run = [engine, "run"].map(str::to_owned);
            let run = [&run[..], &self.options.value, std::slice::from_ref(&self.image.value)].concat();
            return Preview {
                hosts: (1..=hosts).map(|host| format!("new container {host}")).collect(),
                steps: vec![format!(
                    "start each container with `{}`, with this program as its agent, and remove it afterwards",
                    record::format::command(&run)
                )],
            };
        };
        Preview {
            hosts: running.iter().take(hosts).map(|name| format!("container {}", name.value)).collect(),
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
        let delivery = match self.delivery.get() {
            Some(known) => *known,
            None => self.test(&file, program.name, &run_name, tell).await?,
        };
        let pipes = (0..hosts).map(|host| {
            let name = format!("{run_name}-{}", node_name(host));
            HostPipe {
                command: self.command(delivery, &file, program.name, &name, program.arguments),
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

    /// Pulls the image, and finds out whether this program can be mounted or has to be copied.
    async fn test(
        &self,
        file: &Path,
        program: &str,
        run_name: &str,
        tell: Tell<'_>,
    ) -> Result<Delivery, PlaceError> {
        let image = format!("`{}`", self.image.value);
        tell(format!("starting a first container of {image}, which is fetched if it is not here"));
        let test = |delivery, name: &str| {
            let mut test =
                self.command(delivery, file, program, &format!("{run_name}-{name}"), &["--version"]);
            async move { run(test.stdin(Stdio::null())).await }
        };
        if test(Delivery::Mount, "test").await?.status.success() {
            return Ok(*self.delivery.get_or_init(|| Delivery::Mount));
        }
        let copied = test(Delivery::Copy, "copy").await?;
        if !copied.status.success() {
            return Err(failed(&image, &copied, "correct `image` or `options`"));
        }
        tell("the engine cannot mount this program, so each container gets a copy".to_owned());
        Ok(*self.delivery.get_or_init(|| Delivery::Copy))
    }

    /// Runs this program in a new container, which ends with it. `file` is the program here, and `program` its name there.
    fn command(
        &self,
        delivery: Delivery,
        file: &Path,
        program: &str,
        container: &str,
        arguments: &[&str],
    ) -> Command {
        let engine = self.engine().program();
        let (mut command, path) = match delivery {
            Delivery::Mount => {
                let (mut command, path) = (Command::new(engine), format!("/{program}"));
                // Unlike `--volume`, this creates nothing if the engine lacks the file. Its fields are CSV.
                let source = file.display().to_string().replace('"', r#""""#);
                command.args([
                    "run",
                    "--mount",
                    &format!(r#"type=bind,"source={source}",target={path},readonly"#),
                ]);
                (command, path)
            }
            Delivery::Copy => {
                let (mut command, path) = (Command::new("sh"), format!("{VOLUME}/{program}"));
                command.args(["-c", RUN_WITH_COPY, "sh", engine, &ENGINE_FAILED.to_string(), container]);
                command.arg(file).args([&path, "--volume", VOLUME]);
                (command, path)
            }
        };
        command
            .args(["--rm", "--interactive", "--init=false", "--name", container])
            .args(["--entrypoint", &path])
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

    /// The first engine that is installed. Without any it is Podman, whose failed start then reports the problem.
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
    use super::super::{Inventory, InventoryFile};
    use super::*;

    fn agent(delivery: Delivery) -> Command {
        let text = "containers: { image: debian:12, engine: docker, options: [--network, lab] }";
        let InventoryFile::Containers(containers) = Inventory::parse("lab.yaml", text).unwrap().file else {
            panic!("another place")
        };
        containers.command(delivery, Path::new("/a:b,c/chaos"), "chaos", "n1", &["agent"])
    }

    #[test]
    fn a_container_runs_this_program() {
        let command = agent(Delivery::Mount);
        let command = command.as_std();
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let words: Vec<&str> = words.map(|word| word.to_str().unwrap()).collect();
        assert_eq!(
            words.join(" "),
            "docker run --mount type=bind,\"source=/a:b,c/chaos\",target=/chaos,readonly --rm --interactive --init=false --name n1 \
             --entrypoint /chaos --log-driver none --security-opt label=disable --network lab debian:12 agent"
        );
    }

    #[tokio::test]
    async fn a_container_with_a_copy_is_removed_whatever_fails() {
        let folder = tempfile::tempdir().unwrap();
        let engine = "#!/bin/sh\necho \"$1\" >>\"$0.log\"\n[ \"$1\" != \"$FAILS\" ]\n";
        // The script is not written by this process, whose children could keep it open.
        let mut write = Command::new("sh");
        write.args(["-c", r#"printf %s "$0" >docker && chmod +x docker"#, engine]);
        assert!(write.current_dir(&folder).status().await.unwrap().success());
        let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        for (fails, code, expected) in [
            ("nothing", 0, "create\ncp\nstart\nrm\n"),
            ("start", 1, "create\ncp\nstart\nrm\n"),
            ("cp", ENGINE_FAILED, "create\ncp\nrm\n"),
        ] {
            let log = folder.path().join("docker.log");
            std::fs::write(&log, "").unwrap();
            let output = run(agent(Delivery::Copy).env("PATH", &path).env("FAILS", fails)).await;
            assert_eq!(output.unwrap().status.code(), Some(code));
            assert_eq!(std::fs::read_to_string(log).unwrap(), expected);
        }
    }

    #[test]
    fn an_argument_is_no_image() {
        let error = Inventory::parse("lab.yaml", "containers: { image: --privileged }").unwrap_err();
        let expected = "`--privileged` is not the name of an image";
        assert!(error.to_string().contains(expected), "{error}");
    }
}
