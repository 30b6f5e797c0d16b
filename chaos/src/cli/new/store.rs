//! The files that `chaos new --store` and `--store-from` write.

use clap::ValueEnum;
use stores::declared::requests::grpc;

/// The kind of client of a new store file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum ClientKind {
    /// HTTP requests in the file itself.
    #[default]
    Http,
    /// A program in Python.
    Python,
    /// A program in Go.
    Go,
    /// A program in Java.
    Java,
}

/// The generated files of a new store.
pub(super) struct Draft {
    /// Paths and contents; the store file is first.
    pub(super) files: Vec<(String, String)>,
    /// The command that builds the client program, if it needs one.
    pub(super) build: Option<String>,
}

/// A client program to begin with. `DIRECTORY` in its commands stands for where its files are.
struct Skeleton {
    files: &'static [(&'static str, &'static str)],
    command: &'static str,
    build: Option<&'static str>,
}

impl ClientKind {
    fn skeleton(self) -> Option<Skeleton> {
        Some(match self {
            ClientKind::Http => return None,
            ClientKind::Python => Skeleton {
                files: &[
                    ("client.py", include_str!("templates/client.py")),
                    ("whitewater.py", include_str!("../../../examples/clients/whitewater.py")),
                ],
                command: "[python3, '{here}/DIRECTORY/client.py']",
                build: None,
            },
            ClientKind::Go => Skeleton {
                files: &[
                    ("client.go", include_str!("templates/client.go")),
                    ("whitewater.go", include_str!("../../../examples/clients/whitewater.go")),
                    ("go.mod", "module client\n\ngo 1.27\n"),
                ],
                command: "['{here}/DIRECTORY/client']",
                build: Some("(cd DIRECTORY && go build)"),
            },
            ClientKind::Java => Skeleton {
                files: &[
                    ("Client.java", include_str!("templates/Client.java")),
                    ("Whitewater.java", include_str!("../../../examples/clients/Whitewater.java")),
                ],
                command: "[java, -cp, '{here}/DIRECTORY', Client]",
                build: Some("javac DIRECTORY/*.java"),
            },
        })
    }
}

/// A commented store file, and its client program if it has one.
pub(super) fn blank(name: &str, kind: ClientKind) -> Draft {
    let (skeleton, directory) = (kind.skeleton(), format!("{name}-client"));
    let placed = |command: &str| command.replace("DIRECTORY", &directory);
    let client = match &skeleton {
        Some(skeleton) => {
            include_str!("templates/program.yaml").replace("COMMAND", &placed(skeleton.command))
        }
        None => include_str!("templates/http.yaml").to_owned(),
    };
    let mut files = vec![store_file(name, &client)];
    let programs = skeleton.iter().flat_map(|skeleton| skeleton.files);
    files.extend(programs.map(|(file, text)| (format!("{directory}/{file}"), (*text).to_owned())));
    Draft { files, build: skeleton.and_then(|skeleton| skeleton.build).map(placed) }
}

/// A commented store file with a client for the services in a `.proto` file, or at an address.
pub(super) fn with_grpc(name: &str, source: &str) -> Result<Draft, String> {
    let is_address = source.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let client = if is_address {
        let runtime = hunt::scheduler::runtime();
        runtime.map_err(|error| error.to_string())?.block_on(grpc::draft_of_node(source))?
    } else {
        grpc::draft_of_file(source)?
    };
    Ok(Draft { files: vec![store_file(name, &client)], build: None })
}

fn store_file(name: &str, client: &str) -> (String, String) {
    let text = include_str!("templates/store.yaml").replace("NAME", name);
    (format!("{name}.yaml"), text.replace("CLIENT\n", client))
}

/// The file of a built-in store, with another name.
pub(super) fn copy(original: &str, name: &str) -> Draft {
    let text = stores::builtin::text(original).expect("the command line accepts no other names");
    let lines = text.lines().map(|line| {
        if line.starts_with("name:") { format!("name: '{name}'\n") } else { format!("{line}\n") }
    });
    Draft { files: vec![(format!("{name}.yaml"), lines.collect())], build: None }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use storefile::StoreFile;

    use super::*;

    fn parse(text: &str) -> &'static StoreFile {
        StoreFile::parse(Path::new("new.yaml"), text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn what_is_written_is_a_valid_store_file() {
        for name in ["my-store", "null"] {
            let blanks = ClientKind::value_variants().iter().map(|kind| blank(name, *kind));
            let copies = stores::builtin::names().into_iter().map(|original| copy(original, name));
            for draft in blanks.chain(copies) {
                assert_eq!(parse(&draft.files[0].1).name.value, name);
            }
        }
    }

    #[test]
    fn a_copy_runs_the_scenarios_of_its_original_with_the_same_faults_and_deadlines() {
        use scenario::{INCLUDED, Store};

        for name in stores::builtin::names() {
            let original = Store::built_in(name).expect("it is built in");
            let stores = [original, Store::File(parse(&copy(name, "copy").files[0].1))];
            for included in INCLUDED {
                let [original, copy] = stores.each_ref().map(|store| {
                    let mut scenario = included.load(Some(store)).ok()?;
                    scenario.failover_time = Some(scenario::syntax::Span(scenario.duration.0 / 20).into());
                    let mut run = scenario.for_run(None, 1).timed_for(runner::Engine::Process);
                    let measures_deadlines = run.measures_deadlines();
                    run.cluster.target = Store::Raft.into();
                    Some((run, measures_deadlines))
                });
                assert_eq!(original, copy, "{} on {name}", included.name);
            }
        }
    }

    #[test]
    fn a_proto_file_gives_a_client() {
        let draft = with_grpc("my-store", "../proto/kv.proto").unwrap();
        assert_eq!(parse(&draft.files[0].1).operations().len(), 5);
        assert!(with_grpc("my-store", "absent.proto").is_err_and(|error| error.contains("cannot read")));
    }

    /// Explanations have no colon after their first word.
    #[test]
    fn the_fields_in_comments_are_valid_too() {
        let text = &blank("my-store", ClientKind::Http).files[0].1;
        let lines = text.lines().map(|line| {
            let (indent, comment) = line.split_once("# ").unwrap_or_default();
            let first = comment.split(' ').find(|word| !word.is_empty()).unwrap_or_default();
            let is_field = first == "-" || first.ends_with(':');
            if indent.trim().is_empty() && is_field {
                format!("{indent}{comment}\n")
            } else {
                format!("{line}\n")
            }
        });
        let file = parse(&lines.collect::<String>());
        assert!(file.setup.is_some() && file.guarantees.len() == 1 && file.operations().len() == 4);
    }
}
