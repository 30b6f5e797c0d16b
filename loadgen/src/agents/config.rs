//! The run that several agents share. Agents receive its settings rather than its arguments, so only the coordinator
//! parses them.

use engine::client::{Client, ClientOptions};
use engine::run::{self, IN_FLIGHT_MAX, LoadConfig, Share};
use engine::schedule::Arrivals;
use serde::{Deserialize, Serialize};
use stores::endpoints::Endpoints;

use crate::preflight::{self, Work};
use crate::session::SessionOptions;

/// A run of several agents. The same settings always give the same run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SharedRun {
    /// The store and its nodes, as the agents reach them, in the format of [`Endpoints`].
    pub target: String,
    /// Client options of each agent.
    pub client: ClientOptions,
    /// Start even if some nodes are unreachable, as long as one answers.
    pub allow_unreachable: bool,
    /// The whole load. Each agent reads a replayed plan from its own file of the same name.
    pub load: LoadConfig,
}

impl SharedRun {
    /// The part of one agent: a share of the plan or of the clients, and of the operations in flight.
    pub(super) fn part(mut self, share: Share) -> Result<SharedRun, String> {
        let in_flight = match self.load.arrivals {
            Arrivals::Closed { clients } => clients.max(self.load.max_in_flight),
            _ => self.load.max_in_flight,
        };
        if in_flight as u64 > IN_FLIGHT_MAX {
            return Err(format!(
                "{in_flight} operations in flight exceed the limit of {IN_FLIGHT_MAX} per agent"
            ));
        }
        self.load.share = Some(share);
        // Before the division below, because this check counts the shares.
        run::check(&self.load).map_err(|error| error.to_string())?;
        self.load.max_in_flight = share.part_of(self.load.max_in_flight);
        if self.load.max_in_flight == 0 {
            return Err(format!("--max-in-flight must be at least the number of agents, {}", share.of));
        }
        Ok(self)
    }

    /// The store and its nodes. Fails if none are named, which means a local cluster elsewhere.
    pub(crate) fn endpoints(&self) -> Result<Endpoints, String> {
        // A store file would make an agent read the files of its host, and run their programs, for whoever connects to it.
        if stores::endpoints::split_file(&self.target).is_some() {
            return Err("agents take no store file: use `loadgen run`".to_owned());
        }
        let endpoints: Endpoints =
            self.target.parse().map_err(|error: stores::endpoints::InvalidEndpoints| error.to_string())?;
        if endpoints.wants_local_cluster() {
            return Err(format!("agents share one store: name its nodes, as in {endpoints}HOST:PORT"));
        }
        Ok(endpoints)
    }

    /// Connects to the store, and fails unless it executes the operations of the run.
    pub(super) async fn connect(&self) -> Result<Client, String> {
        let options = SessionOptions {
            endpoints: self.endpoints()?,
            client: self.client.clone(),
            nodes: None,
            has_dedicated_cores: false,
            node_arguments: Vec::new(),
            allow_unreachable: self.allow_unreachable,
        };
        let session = preflight::open(options, &Work::of(&self.load)).await;
        Ok(session.map_err(|error| error.to_string())?.client.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use engine::schedule::{Rate, parse_stages};
    use engine::workload::{KeyChoice, Mix, WorkloadConfig};
    use record::Operation;

    use super::*;

    fn shared(load: LoadConfig) -> SharedRun {
        SharedRun {
            target: "raft://127.0.0.1:1".into(),
            client: ClientOptions::default(),
            allow_unreachable: false,
            load,
        }
    }

    /// A round trip through the wire format.
    fn sent(run: &SharedRun) -> SharedRun {
        serde_json::from_str(&serde_json::to_string(run).unwrap()).unwrap()
    }

    #[test]
    fn settings_survive_serialization() {
        let plan = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(plan.path(), "0\n5\n70\n").unwrap();
        let arrivals = [
            Arrivals::Poisson { rate: Rate::per_1000_seconds(2500) },
            Arrivals::Stages {
                stages: parse_stages("1500ms@1k,10s->8k").unwrap(),
                spacing: engine::schedule::Spacing::Constant,
            },
            Arrivals::Burst { size: 7, every: Duration::from_nanos(1_000_000_001) },
            Arrivals::Replay(engine::schedule::Replay::read(plan.path()).unwrap()),
            Arrivals::Closed { clients: 3 },
        ];
        for arrivals in arrivals {
            let load = LoadConfig {
                arrivals,
                warmup: Duration::from_micros(1_500_001),
                client_cores: Some(1),
                workload: WorkloadConfig {
                    mix: Mix::new([(Operation::Cas, 3), (Operation::Scan, 1)]).unwrap(),
                    key_choice: KeyChoice::Zipfian { theta: 0.99 },
                    key_size: Some(20),
                    value_size: "64:70,1k:30".parse().unwrap(),
                    ..WorkloadConfig::default()
                },
                ..LoadConfig::default()
            };
            let run = shared(load);
            assert_eq!(format!("{:?}", sent(&run)), format!("{run:?}"));
        }
        std::fs::write(plan.path(), "0\n5\n").unwrap();
        let replay = Arrivals::Replay(engine::schedule::Replay::read(plan.path()).unwrap());
        let text = serde_json::to_string(&replay).unwrap();
        std::fs::write(plan.path(), "0\n").unwrap();
        let error = serde_json::from_str::<Arrivals>(&text).unwrap_err().to_string();
        assert!(error.contains("1 arrival here and 2 elsewhere"), "{error}");
    }

    #[test]
    fn agents_reject_invalid_settings() {
        let text = serde_json::to_string(&shared(LoadConfig::default())).unwrap();
        for (right, wrong, words) in [
            (r#""get":50,"put":50"#, "", "mix is empty"),
            (r#""key_choice":"uniform""#, r#""key_choice":"zipf""#, "is not known"),
            (r#""duration":"30s""#, r#""duration":"30""#, "time unit"),
            (r#""overflow":"queue""#, r#""overflow":"wait""#, "unknown variant"),
        ] {
            assert!(text.contains(right), "{right}: {text}");
            let error = serde_json::from_str::<SharedRun>(&text.replace(right, wrong));
            let error = error.unwrap_err().to_string();
            assert!(error.contains(words), "{wrong}: {error}");
        }
        let endless = shared(LoadConfig {
            arrivals: Arrivals::Closed { clients: usize::MAX },
            ..LoadConfig::default()
        });
        let error = endless.part(Share::default()).unwrap_err();
        assert!(error.contains("exceed the limit"), "{error}");
    }

    #[test]
    fn the_parts_of_all_agents_add_up() {
        let closed = shared(LoadConfig {
            arrivals: Arrivals::Closed { clients: 5 },
            max_in_flight: 7,
            ..LoadConfig::default()
        });
        let parts = (0..3).map(|index| closed.clone().part(Share { index, of: 3 }).unwrap());
        assert_eq!(parts.map(|part| part.load.max_in_flight).sum::<usize>(), 7);
        let error = closed.clone().part(Share { index: 5, of: 6 }).unwrap_err();
        assert!(error.contains("clients"), "{error}");
        assert!(closed.part(Share { index: 4, of: 5 }).is_ok());

        let narrow = shared(LoadConfig { max_in_flight: 1, ..LoadConfig::default() });
        let error = narrow.part(Share { index: 1, of: 2 }).unwrap_err();
        assert!(error.contains("--max-in-flight"), "{error}");

        let mut inserts = shared(LoadConfig::default());
        inserts.load.workload.mix = Mix::new([(Operation::Insert, 1), (Operation::Get, 1)]).unwrap();
        let error = inserts.clone().part(Share { index: 0, of: 2 }).unwrap_err();
        assert!(error.contains("insert"), "{error}");
        assert!(inserts.part(Share { index: 0, of: 1 }).is_ok());
    }
}
