//! The public types of the built-in clients as views of their store files: `redis://` starts what `redis/store.yaml` says.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use storefile::{Placeholders, StoreFile};

use super::load::FileLaunch;
use super::{placeholders, programs};
use crate::etcd::client::Etcd;
use crate::galera::client::Galera;
use crate::nats::client::Nats;
use crate::postgres::client::Postgres;
use crate::redis::client::Redis;
use crate::store::Settings;
use crate::target::{BoxFuture, Installed, Launch, LocalError, NodeCommand, Package, Plan, Startup};
use crate::zookeeper::client::Zookeeper;
use crate::{etcd, galera, nats, postgres, redis, zookeeper};

/// Implements [`Launch`] for a client, from its module, its file and settings, and whether its probes name a leader.
macro_rules! view {
    ($client:ty, $module:ident, $parts:expr, has_leader: $has_leader:literal) => {
        impl $client {
            fn view(&self) -> FileLaunch {
                let parts: fn(&$client) -> (&'static StoreFile, Settings) = $parts;
                let (file, settings) = parts(self);
                FileLaunch {
                    file: file.for_load(),
                    settings,
                    has_leader: $has_leader,
                    withheld: |variable| $module::FILE.withholds(variable),
                }
            }
        }

        impl Launch for $client {
            fn ports(&self) -> usize {
                self.view().ports()
            }

            fn has_leader(&self) -> bool {
                $has_leader
            }

            fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
                self.view().files(plan, node)
            }

            fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
                self.view().command(plan, node)
            }

            fn last_arguments(&self) -> usize {
                self.view().last_arguments()
            }

            fn creates_data_folder(&self) -> bool {
                self.view().creates_data_folder()
            }

            fn durability(&self) -> &'static str {
                self.view().durability()
            }

            fn startup(
                &self,
                installed: &Installed,
                additional: &[String],
            ) -> Result<Option<Arc<dyn Startup>>, LocalError> {
                self.view().startup(installed, additional)
            }

            fn settings_error(&self, nodes: usize) -> Option<String> {
                self.view().settings_error(nodes)
            }

            fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> BoxFuture<'a, Option<()>> {
                Box::pin(async move { self.view().is_settled(plan, limit).await })
            }

            fn ready_timeout(&self) -> Duration {
                self.view().ready_timeout()
            }
        }
    };
}

view!(Etcd, etcd, |_| (*etcd::FILE, Settings::new()), has_leader: true);
view!(Redis, redis, |client| (client.file(), client.settings.clone()), has_leader: true);
view!(Nats, nats, |client| (*nats::FILE, client.settings.clone()), has_leader: true);
view!(Postgres, postgres, |client| (*postgres::FILE, client.servers.clone()), has_leader: true);
view!(Galera, galera, |client| (*galera::FILE, client.servers.clone()), has_leader: false);
// A node opens sessions only while there is a leader, but does not name it.
view!(Zookeeper, zookeeper, |client| (*zookeeper::FILE, client.settings.clone()), has_leader: false);

impl Redis {
    /// The configuration of a node: names and values, as in the server's configuration file. The first node is the
    /// primary.
    pub fn configuration(&self, plan: &Plan, node: usize) -> Vec<(String, String)> {
        let file = self.file().for_load();
        let command = file.node.command.as_ref().map_or(&[][..], |command| &command[1..]);
        let flags = placeholders(file, &Settings::new(), plan).words(node, command);
        let own = flags.chunk_by(|_, next| !next.starts_with("--"));
        let own = own.map(|words| (words[0].trim_start_matches('-').to_owned(), words[1..].join(" ")));
        let given = file.options.values().flat_map(|options| file.passed(options, &self.settings));
        own.chain(given.map(|setting| (setting.name.to_owned(), setting.value.to_owned()))).collect()
    }

    /// The program of the server, and the package that contains it.
    pub fn program(&self) -> (&'static str, Package) {
        let file = self.file();
        (&file.node.needs[0], programs::package(file))
    }
}

impl Zookeeper {
    /// Where Java finds ZooKeeper: in the release that `ZOOKEEPER_HOME` names, or else in Debian's package.
    pub fn class_path() -> String {
        Placeholders::without_nodes(*zookeeper::FILE, &Settings::new()).fill(0, "{classes}")
    }
}
