//! A cluster in the lab that no run has started.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::Value;

use super::{Lab, scripts};
use crate::runs::text;

/// The name of a host or container, and its address.
pub(super) type Member = (&'static str, &'static str);

pub(super) const ON_HOSTS: [Member; 3] = [("h1", "10.77.0.11"), ("h2", "10.77.0.12"), ("h3", "10.77.0.13")];

/// What differs between the stores.
pub(super) struct Cluster {
    /// The name of the store's processes.
    pub(super) program: &'static str,
    pub(super) members: [Member; 3],
    /// Reads all keys with their values and revisions through the member at this address, which has to reach a majority
    /// for that. Nothing if it does not serve.
    pub(super) read: fn(&Lab, &str) -> Option<Vec<Value>>,
    /// Writes a key.
    pub(super) write: fn(&Lab, &[Member]),
}

impl Lab {
    /// Starts a cluster with data on the first three hosts, as their owner, who allows tests. `script` starts the member of
    /// a host.
    pub(super) fn with_cluster_on_hosts(self, cluster: &'static Cluster, script: &str) -> Lab {
        // `running.yaml` has this name.
        fs::copy(scripts().join(script), self.folder.path().join("store.sh")).unwrap();
        for (host, _) in cluster.members {
            self.on(host, "touch /etc/whitewater-allowed && sh /run/lab/store.sh");
        }
        self.with_data(cluster)
    }

    /// Five hosts, and on the first three a cluster of this store of `any_store.sh` that is about to serve.
    pub(crate) fn with_running(store: &str) -> Lab {
        Lab::with_programs_and_running(&[], store)
    }

    /// Like `with_running`, with these programs in place of those of this machine.
    pub(crate) fn with_programs_and_running(programs: &[(&str, &Path)], store: &str) -> Lab {
        let lab = Lab::with_hosts();
        for (name, program) in programs {
            lab.install(name, program);
        }
        let script = fs::read_to_string(scripts().join("any_store.sh")).unwrap();
        fs::write(lab.folder.path().join("store.sh"), format!("set -- {store}\n{script}")).unwrap();
        let mut more = "token_file: token,".to_owned();
        if store.ends_with("-tls") {
            super::etcd::issue_certificates(lab.folder.path());
            more += " tls: { ca: ca.pem },";
        }
        let login = match store.trim_end_matches("-tls") {
            "redis" | "valkey" | "nats" | "postgres" => Some("secret"),
            "galera" => Some("tester:secret"),
            _ => None,
        };
        if let Some(login) = login {
            let [token, place] = ["token", "running.yaml"].map(|name| lab.folder.path().join(name));
            fs::write(&token, login).unwrap();
            fs::set_permissions(&token, Permissions::from_mode(0o600)).unwrap();
            let text = fs::read_to_string(&place).unwrap();
            fs::write(place, text.replace("restart:", &format!("{more} restart:"))).unwrap();
        }
        for (host, _) in ON_HOSTS {
            lab.on(host, "touch /etc/whitewater-allowed && sh /run/lab/store.sh");
        }
        lab
    }

    /// Waits until the cluster serves, and writes a key.
    pub(super) fn with_data(mut self, cluster: &'static Cluster) -> Lab {
        self.cluster = Some(cluster);
        self.wait_until_clean();
        (cluster.write)(&self, &cluster.members);
        self
    }

    /// Runs a script on a host, as its owner, and returns what it has printed.
    pub(crate) fn on(&self, host: &str, script: &str) -> String {
        let mut login = self.command(Path::new("ssh"));
        login.arg("-F").arg(self.folder.path().join("ssh_config"));
        let output = login.args([host, script]).output().unwrap();
        assert!(output.status.success(), "{script} on {host}: {output:?}");
        text(&output.stdout)
    }

    /// Like `on`, but on the machine on which `chaos` runs.
    pub(crate) fn here(&self, script: &str) -> String {
        let output = self.command(Path::new("sh")).args(["-c", script]).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        text(&output.stdout)
    }

    /// Writes a file for `--on` like `running.yaml`, but with this command for `restart`. Returns its name.
    pub(crate) fn with_restart(&self, command: &str) -> &'static str {
        let (name, folder) = ("restart.yaml", self.folder.path());
        let running = fs::read_to_string(folder.join("running.yaml")).unwrap();
        let changed = running.replace("sh /run/lab/store.sh", &Value::from(command).to_string());
        fs::write(folder.join(name), changed).unwrap();
        name
    }

    /// All keys in the cluster, with their values and revisions. Also works while a fault affects one of the members.
    pub(crate) fn keys(&self) -> Vec<Value> {
        let cluster = self.cluster.unwrap();
        let mut members = cluster.members.iter();
        let keys = members.find_map(|(_, address)| (cluster.read)(self, address));
        keys.unwrap()
    }

    /// The packet filter tables of all hosts and containers.
    pub(crate) fn tables(&self) -> Vec<String> {
        let mut list = self.command(Path::new("ip"));
        list.args(["-all", "netns", "exec", "nft", "list", "tables"]);
        let output = list.output().unwrap();
        // `ip` succeeds even if there is no `nft`.
        assert!(output.stderr.is_empty(), "{output:?}");
        let printed = text(&output.stdout);
        let tables = printed.lines().filter(|line| line.starts_with("table "));
        tables.map(str::to_owned).collect()
    }

    /// What runs have done to the cluster and not healed: tables that are left, and members that do not serve.
    pub(crate) fn unhealed(&self) -> Vec<String> {
        let Some(cluster) = self.cluster else {
            return Vec::new();
        };
        let members = cluster.members.iter();
        let silent = members.filter(|(_, address)| (cluster.read)(self, address).is_none());
        let silent = silent.map(|(host, _)| format!("{} on {host} does not serve", cluster.program));
        self.tables().into_iter().chain(silent).collect()
    }
}
