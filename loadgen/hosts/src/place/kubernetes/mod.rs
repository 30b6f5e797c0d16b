//! Pods of a Kubernetes cluster, one for each agent: new ones, which Jobs start, or those of an external cluster (`running`).
//!
//! Everything goes through `kubectl`, with the login of the user. Each agent has a container of its own, which is created first, and gets a
//! copy of this program. `kubectl exec` then starts the agent: unlike the output of a container's entrypoint, its traffic is not written to
//! a log.

mod external;
mod jobs;
mod names;
mod overrides;
mod pod;
mod pods;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::process::Stdio;
use std::time::Duration;

use notation::yaml::{Problem, Spanned};
use serde::Deserialize;
use serde_json::Value;
use tokio::process::Command;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use self::pod::{NotRunning, StartState};
use self::pods::Pods;
use super::command::{failed, last_lines, run};
use super::external::{port_problems, unused_field_problem};
use super::{AgentProgram, ExternalNodes, HostPipe, PlaceError, PlaceKind, Preview, Restart, Tell, Tls};

pub use self::names::{parse_image, parse_label};

/// The value of the label `whitewater` with which the owner of a namespace allows new pods in it, and the owner of a pod tests of what runs
/// there.
const CONSENT: &str = "allowed";
/// A user who exists in no image.
const DEFAULT_USER: u32 = 65_532;
/// Time for a cluster to answer.
const REQUEST_TIMEOUT: &str = "--request-timeout=20s";
/// Time for the pods to start, which includes pulling the image.
const START_TIMEOUT: Duration = Duration::from_secs(5 * 60);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// What an image has to contain.
const TOOLS: &str = "`sh`, `cat`, `chmod`, `sleep` and `wc`";

/// See [`InventoryFile::Kubernetes`](super::InventoryFile::Kubernetes).
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Kubernetes {
    /// The cluster and the login, by their name in the configuration of `kubectl`.
    context: Spanned<String>,
    /// The namespace of the pods. For new pods, its owner has to allow tests in it.
    namespace: Spanned<String>,
    /// The image of the agents' containers. It has to contain a shell; for new nodes also the store, unless that is `raft`; and for an
    /// external cluster `nft`.
    image: Spanned<String>,
    /// The UID of the agents in new pods.
    #[serde(default = "default_user")]
    user: Spanned<u32>,
    /// Fields that are merged into each new pod.
    pod: Option<Box<Spanned<Value>>>,
    /// Where agents accept the connections of other pods; by default, the system chooses.
    port: Option<Spanned<u16>>,
    /// Selects the pods of an external cluster by their labels.
    #[serde(default, deserialize_with = "crate::place::external::given")]
    running: Option<Spanned<String>>,
    /// The ports of each external node, if they differ from the store's defaults.
    ports: Option<Spanned<Vec<Spanned<u16>>>>,
    /// The TLS settings, if the external nodes demand TLS.
    tls: Option<Tls>,
    /// A file with a token, a password or `user:password`, if the external nodes demand a login.
    token_file: Option<Spanned<String>>,
    /// The pods of the last run, which the next run reuses. Boxed, because the other variants of `InventoryFile` are small.
    #[serde(skip)]
    pods: Mutex<Option<Box<Pods>>>,
}

fn default_user() -> Spanned<u32> {
    DEFAULT_USER.into()
}

impl PlaceKind for Kubernetes {
    fn problems(&self) -> Vec<Problem> {
        let wrong = |field: &Spanned<String>, what: &str, allowed: String| {
            Problem::error(field.location(), format!("`{}` is not the name of {what}", field.value))
                .note(allowed)
        };
        let all_contexts = "`kubectl config get-contexts` lists them";
        let context = self.context.is_empty();
        let context = context.then(|| wrong(&self.context, "a context", all_contexts.to_owned()));
        let namespace = parse_label(&self.namespace).err();
        let namespace = namespace.map(|allowed| wrong(&self.namespace, "a namespace", allowed));
        let image = parse_image(&self.image).err();
        let image = image.map(|allowed| wrong(&self.image, "an image", allowed));
        let mut problems: Vec<Problem> = [context, namespace, image].into_iter().flatten().collect();
        let ports = self.ports.as_ref();
        match &self.running {
            Some(labels) => {
                problems.extend(external::problem(labels));
                problems.extend(port_problems(ports.map(|ports| ports.as_slice())));
                let others = "the pods of an external cluster";
                problems.extend(unused_field_problem("user", self.user.location(), others));
                problems.extend(unused_field_problem(
                    "pod",
                    self.pod.as_deref().and_then(Spanned::location),
                    others,
                ));
            }
            None => {
                problems.extend(self.user_problem());
                problems.extend(self.pod.as_deref().and_then(overrides::problem));
                problems.extend(unused_field_problem("ports", ports.and_then(Spanned::location), "new pods"));
                let tls = self.tls.as_ref().and_then(Tls::location);
                problems.extend(unused_field_problem("tls", tls, "new pods"));
            }
        }
        problems
    }

    fn port(&self) -> Option<Spanned<u16>> {
        self.port
    }

    fn external(&self) -> Option<ExternalNodes> {
        let ports = self.ports.as_ref().map(|ports| ports.as_slice());
        let nodes = |_| ExternalNodes::new(Restart::OutOfReach, ports);
        self.running.as_ref().map(nodes)
    }

    fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    fn token_file(&self) -> Option<&Spanned<String>> {
        self.token_file.as_ref()
    }

    fn preview(&self, hosts: usize) -> Preview {
        let (image, place) = (&self.image.value, self.name());
        let login = self.command_for_owner(&["--namespace", &self.namespace.value]);
        let own = self.pod.as_ref().map(|own| format!(" and the fields `{}`", own.value));
        let own = own.unwrap_or_default();
        let (name, consent, start) = match &self.running {
            Some(labels) => (
                format!("`{}` in {place}", labels.value),
                "each of these pods",
                format!(
                    "add a container of `{image}` with NET_ADMIN to each pod, which stays in its description"
                ),
            ),
            None => (
                format!("the run in {place}"),
                "the namespace",
                format!("create a Job with a pod of `{image}`{own} for each host, and delete it afterwards"),
            ),
        };
        Preview {
            hosts: (1..=hosts).map(|host| format!("pod {host} of {name}")).collect(),
            steps: vec![
                format!("use `{login}`"),
                format!("go on only if {consent} has the label `whitewater: allowed`"),
                start,
                "copy this program into each of these containers, and run it as an agent".to_owned(),
            ],
        }
    }

    async fn prepare(
        &self,
        program: AgentProgram,
        hosts: usize,
        tell: Tell<'_>,
    ) -> Result<Vec<HostPipe>, PlaceError> {
        let running = match &self.running {
            Some(labels) => Some(self.find_running(labels, hosts).await?),
            None => {
                self.check_consent().await?;
                None
            }
        };
        let mut kept = self.pods.lock().await;
        let is_usable = match &*kept {
            Some(pods) if pods.names.len() >= hosts => self.machines(pods).await?.is_ok(),
            _ => false,
        };
        let pods = match kept.take() {
            Some(pods) if is_usable => pods,
            earlier => {
                // The new pods may need the resources of the old ones.
                drop(earlier);
                let pods = match running {
                    Some(running) => self.join(running, tell).await?,
                    None => self.create(hosts, tell).await?,
                };
                self.install(&pods, program.name, tell).await?;
                Box::new(pods)
            }
        };
        let pods = kept.insert(pods);
        let script = pod::agent_script(program, self.running.is_some());
        let pipes = pods.names.iter().take(hosts).map(|name| HostPipe {
            name: name.clone(),
            command: self.exec(name, &pods.container, &script),
            address: None,
        });
        Ok(pipes.collect())
    }
}

impl Kubernetes {
    /// The template for the new pods of a run.
    fn template(&self, group: &str) -> Value {
        let usual = pod::template(group, &self.image, self.user.value);
        match &self.pod {
            Some(own) => overrides::merged(usual, own),
            None => usual,
        }
    }

    fn user_problem(&self) -> Option<Problem> {
        (self.user.value == 0).then(|| {
            Problem::error(self.user.location(), "agents in new pods do not run as root")
                .note("give the number of another user")
        })
    }

    /// Nothing is created in a namespace whose owner has not allowed it.
    async fn check_consent(&self) -> Result<(), PlaceError> {
        let namespace = self.namespace.as_str();
        let label = "--output=jsonpath={.metadata.labels.whitewater}";
        let get = self.kubectl(&["get", "namespace", namespace, label, REQUEST_TIMEOUT]);
        let advice =
            format!("check `context`; `chaos manifests --namespace {namespace}` prints what is needed there");
        if self.run_kubectl(get, &advice).await? == CONSENT.as_bytes() {
            return Ok(());
        }
        let command = self.command_for_owner(&["label", "namespace", namespace, "whitewater=allowed"]);
        let reason = "this namespace lacks the label `whitewater: allowed`".to_owned();
        Err(self.error(reason, &format!("if tests may run in it, add that: `{command}`")))
    }

    /// A command for the owner of the cluster to run by hand.
    fn command_for_owner(&self, words: &[&str]) -> String {
        let words = [&["kubectl", "--context", self.context.as_str()][..], words].concat();
        let words: Vec<String> = words.into_iter().map(str::to_owned).collect();
        record::format::command(&words)
    }

    /// Copies this program into all pods as soon as they run.
    async fn install(&self, pods: &Pods, program: &str, tell: Tell<'_>) -> Result<(), PlaceError> {
        let machines = self.wait_until_running(pods, tell).await?;
        let machines: Vec<String> = machines.into_iter().collect();
        tell(format!("copying this program to the pods, which run on {}", machines.join(", ")));
        self.copy_to(pods, program).await
    }

    /// Waits until all pods run, and returns the names of their machines.
    async fn wait_until_running(&self, pods: &Pods, tell: Tell<'_>) -> Result<BTreeSet<String>, PlaceError> {
        let deadline = Instant::now() + START_TIMEOUT;
        let mut is_told = false;
        loop {
            match self.machines(pods).await? {
                Ok(machines) => return Ok(machines),
                Err(NotRunning { why, state: StartState::Failed }) => {
                    return Err(self.error(why, &format!("check `image`, which has to contain {TOOLS}")));
                }
                Err(NotRunning { why, .. }) if Instant::now() > deadline => {
                    let why = format!("a pod has not started within {START_TIMEOUT:?}: {why}");
                    return Err(self.error(why, "check that the cluster has the resources for it; `pod` takes tolerations and a node selector"));
                }
                Err(NotRunning { why, state: StartState::Unschedulable }) if !is_told => {
                    tell(format!("waiting up to {START_TIMEOUT:?} for room in the cluster: {why}"));
                    is_told = true;
                }
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn machines(&self, pods: &Pods) -> Result<Result<BTreeSet<String>, NotRunning>, PlaceError> {
        let listed = self.list(&pods.selector).await?;
        Ok(pod::machines(&listed, &pods.names, &pods.container))
    }

    /// What is known about the selected pods, as JSON.
    async fn list(&self, selector: &str) -> Result<Vec<u8>, PlaceError> {
        let get = self.kubectl(&["get", "pods", selector, "--output=json", REQUEST_TIMEOUT]);
        let advice = "check the connection to the cluster, and the file given with --on";
        self.run_kubectl(get, advice).await
    }

    /// Copies this program into all pods at once.
    async fn copy_to(&self, pods: &Pods, program: &str) -> Result<(), PlaceError> {
        let mut copies = JoinSet::new();
        for name in &pods.names {
            let this_program = File::open("/proc/self/exe").map_err(PlaceError::OwnProgram)?;
            let bytes = this_program.metadata().map_err(PlaceError::OwnProgram)?.len();
            let mut copy = self.exec(name, &pods.container, &pod::copy_script(program, bytes));
            copy.stdin(this_program);
            let name = name.clone();
            copies.spawn(async move {
                let copied = run(&mut copy).await?;
                if copied.status.success() {
                    return Ok(());
                }
                let advice =
                    format!("try again if the connection has broken; `image` has to contain {TOOLS}");
                Err(failed(&name, &copied, &advice))
            });
        }
        copies.join_all().await.into_iter().collect()
    }

    /// Runs a script in a container of a pod.
    fn exec(&self, pod: &str, container: &str, script: &str) -> Command {
        let container = format!("--container={container}");
        self.kubectl(&["exec", "--stdin", pod, &container, "--", "sh", "-c", script])
    }

    /// Runs `kubectl`, and returns what it prints. `advice` is for an error.
    async fn run_kubectl(&self, mut kubectl: Command, advice: &str) -> Result<Vec<u8>, PlaceError> {
        let output = run(&mut kubectl).await?;
        if output.status.success() { Ok(output.stdout) } else { Err(self.error(last_lines(&output), advice)) }
    }

    /// `kubectl` for this namespace and no other.
    fn kubectl(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command
            .arg(format!("--context={}", self.context.value))
            .arg(format!("--namespace={}", self.namespace.value))
            .args(arguments)
            .stdin(Stdio::null());
        command
    }

    /// The name of the namespace in messages.
    fn name(&self) -> String {
        format!("{}/{}", self.context.value, self.namespace.value)
    }

    fn error(&self, reason: String, advice: &str) -> PlaceError {
        PlaceError::Host { host: self.name(), said: reason, advice: advice.to_owned() }
    }
}

fn not_started(source: io::Error) -> PlaceError {
    PlaceError::NotStarted { program: "kubectl".to_owned(), source }
}

/// This text as the standard input of a command.
fn input(text: &str) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::super::{Inventory, InventoryFile};
    use super::*;

    const FILE: &str = "kubernetes: { context: staging, namespace: chaos-test, image: debian:12 }";

    fn kubernetes(text: &str) -> Kubernetes {
        match Inventory::parse("staging.yaml", text).map(|place| place.file) {
            Ok(InventoryFile::Kubernetes(kubernetes)) => kubernetes,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn every_command_names_the_context_and_the_namespace() {
        let command = kubernetes(FILE).exec("whitewater-1-n1", "node", "exit");
        let command = command.as_std();
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let words: Vec<&str> = words.map(|word| word.to_str().unwrap()).collect();
        assert_eq!(
            words.join(" "),
            "kubectl --context=staging --namespace=chaos-test exec --stdin whitewater-1-n1 --container=node -- sh -c exit"
        );
    }

    #[test]
    fn the_agents_run_as_a_user_who_can_be_changed() {
        assert_eq!(kubernetes(FILE).user.value, DEFAULT_USER);
        let other = FILE.replace(" }", ", user: 101 }");
        assert_eq!(kubernetes(&other).user.value, 101);
    }

    /// Otherwise, `kubectl` would use its current context and namespace.
    #[test]
    fn the_context_and_the_namespace_have_to_be_named() {
        for (wrong, expected) in [
            (FILE.replace("context: staging, ", ""), "missing field `context`"),
            (FILE.replace("namespace: chaos-test, ", ""), "missing field `namespace`"),
            (FILE.replace("staging", "''"), "`` is not the name of a context"),
            (FILE.replace("chaos-test", "''"), "`` is not the name of a namespace"),
            (FILE.replace("chaos-test", "--all"), "`--all` is not the name of a namespace"),
            (FILE.replace("debian:12", "-it"), "`-it` is not the name of an image"),
            (FILE.replace(" }", ", user: 0 }"), "do not run as root"),
            (FILE.replace(" }", ", ports: [2379] }"), "`ports` has no effect on new pods"),
            (FILE.replace(" }", ", users: 1 }"), "allowed: context, namespace, image, user"),
        ] {
            let error = Inventory::parse("staging.yaml", &wrong).unwrap_err().to_string();
            assert!(error.contains(expected) && error.contains("┌ staging.yaml"), "{error}");
        }
    }

    #[test]
    fn a_manifest_is_read_from_its_start() {
        let read = io::read_to_string(input("{}").unwrap()).unwrap();
        assert_eq!(read, "{}");
    }
}
