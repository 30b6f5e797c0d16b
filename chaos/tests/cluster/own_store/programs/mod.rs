//! Client programs: the shipped loops, programs that break, and whole runs.

mod breaks;
mod drivers;
mod loops;
mod runs;

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use storefile::StoreFile;
use stores::call::Call;
use stores::outcome::Answer;
use stores::store::Settings;
use stores::target::{ClusterView, Installed, NodeConnection, Target};
use stores::wire::{CallError, Options, Security};

use crate::runs::Scratch;

/// The directory of the programs.
const HERE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/own_store/programs");
/// How long a test waits for an answer.
const LIMIT: Duration = Duration::from_secs(60);

/// A client program for two nodes that do not run.
struct Bench {
    target: Arc<dyn Target>,
    /// Addresses on which nothing listens.
    endpoints: Vec<String>,
    _ports: stores::target::Ports,
    scratch: Scratch,
}

impl Bench {
    /// Copies files from [`HERE`] to the working directory of `command`.
    fn new(files: &[&str], command: &str) -> Bench {
        let scratch = Scratch::new();
        let directory = scratch.folder.path();
        for file in files {
            fs::copy(Path::new(HERE).join(file), directory.join(file)).unwrap();
        }
        let text = format!(
            "name: a\nports: [api]\nsettings: {{ word: w }}\nnode: {{ command: [a, '{{api}}'] }}\nclient:\n  command: {command}\n  \
             operations: [read, write, cas, create, delete, status]\n"
        );
        let file = StoreFile::parse(&directory.join("a.yaml"), &text).unwrap();
        let mut ports = stores::target::Ports::default();
        let endpoints = ports.take(2).unwrap().into_iter();
        let endpoints: Vec<String> = endpoints.map(|port| format!("127.0.0.1:{port}")).collect();
        let installed = Installed::new(env!("CARGO_BIN_EXE_chaos").into(), None);
        let cluster = ClusterView {
            folder: Some(directory.to_owned()),
            ..ClusterView::of_endpoints(&endpoints, installed)
        };
        let target = stores::declared::target(file, &Settings::new()).unwrap();
        Bench { target: target.for_cluster(&cluster).unwrap(), endpoints, _ports: ports, scratch }
    }

    fn connection(&self, node: usize) -> NodeConnection {
        let options = Options { connect_timeout: LIMIT, keep_alive: LIMIT, waiting_max: 1 };
        NodeConnection::new(&self.target, &self.endpoints[node], options, Security::default())
    }

    async fn call(&self, node: usize, call: Call) -> Result<Answer, CallError> {
        let connection = self.connection(node);
        let answer = tokio::time::timeout(LIMIT, connection.call(&call, false, LIMIT)).await;
        Ok(self.target.answer(&call, answer.unwrap()?.body()).unwrap().answer)
    }

    async fn write(&self, key: &str, value: &str) -> Result<Answer, CallError> {
        let (key, value) = (key.into(), value.to_owned());
        self.call(0, Call::Put { key, value }).await
    }

    /// The standard error of the first process of the load.
    fn log(&self) -> String {
        fs::read_to_string(self.scratch.path("clients/load-1.log")).unwrap()
    }
}
