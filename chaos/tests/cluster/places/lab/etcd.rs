//! etcd as a cluster in the lab that no run has started.

use std::fs;
use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use super::cluster::{Cluster, Member, ON_HOSTS};
use super::{Lab, scripts, static_etcd};
use crate::runs::text;

static RUNS_ON_HOSTS: Cluster = Cluster { program: "etcd", members: ON_HOSTS, read, write };
static RUNS_IN_CONTAINERS: Cluster = Cluster {
    // As in `etcd_containers.sh`.
    members: [("etcd1", "10.88.0.11"), ("etcd2", "10.88.0.12"), ("etcd3", "10.88.0.13")],
    program: "etcd",
    read,
    write,
};
/// Prints a line with its process id for each etcd.
const FIND_PROCESSES: &str = "grep -l '^etcd$' /proc/[0-9]*/comm";
/// Sends a request to the HTTP gateway of a member: its address, the method, and the body. With this version of HTTP,
/// the connection ends with the response. Nobody needs a certificate at this port.
const ASK: &str = r#"exec 3<>"/dev/tcp/$1/2378" &&
printf 'POST /v3/kv/%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s' "$2" "${#3}" "$3" >&3 &&
cat <&3"#;
/// Seconds for a response. A suspended member accepts connections and says nothing.
const ANSWER_TIMEOUT: &str = "5";

impl Lab {
    /// Five hosts, and on the first three an etcd cluster with data, whose owner allows tests.
    pub(crate) fn with_running_etcd() -> Lab {
        Lab::with_hosts().with_cluster_on_hosts(&RUNS_ON_HOSTS, "etcd.sh")
    }

    /// Like `with_running_etcd`, with one more flag for each member.
    pub(crate) fn with_etcd_flag(flag: &str) -> Lab {
        let lab = Lab::with_hosts();
        fs::write(lab.folder.path().join("etcd.flags"), flag).unwrap();
        lab.with_cluster_on_hosts(&RUNS_ON_HOSTS, "etcd.sh")
    }

    /// Like `with_running_etcd`, but clients and members need certificates.
    pub(crate) fn with_encrypted_etcd() -> Lab {
        let lab = Lab::with_hosts();
        issue_certificates(lab.folder.path());
        lab.with_cluster_on_hosts(&RUNS_ON_HOSTS, "etcd.sh")
    }

    /// An etcd cluster with data in three containers, and a fourth container whose owner does not allow tests.
    pub(crate) fn with_etcd_containers() -> Lab {
        // The agents do not run in the containers, so this `chaos` need not be static.
        let lab = Lab::start("containers.sh", env!("CARGO_BIN_EXE_chaos").into());
        let mut start = lab.command(Path::new("sh"));
        let script = scripts().join("etcd_containers.sh");
        start.arg(script).arg(lab.folder.path()).arg(static_etcd());
        assert!(start.status().unwrap().success());
        lab.with_data(&RUNS_IN_CONTAINERS)
    }

    /// Writes a value of `length` characters of Base64, as the owner. Returns whether etcd has taken it.
    pub(crate) fn put_into_etcd(&self, length: usize) -> bool {
        let order = json!({ "key": "b3JkZXJz", "value": "A".repeat(length) });
        ask(self, ON_HOSTS[0].1, "put", &order).is_some()
    }

    /// A fingerprint that changes with every process of etcd that starts, and with every write.
    pub(crate) fn state_of_etcd(&self) -> Vec<String> {
        let members = self.cluster.unwrap().members;
        let mut find = self.command(Path::new("sh"));
        let processes = text(&find.args(["-c", FIND_PROCESSES]).output().unwrap().stdout);
        assert!(processes.lines().count() >= members.len(), "{processes}");
        let answer = members.iter().find_map(|(_, address)| read_all(self, address));
        vec![processes, answer.unwrap()["header"]["revision"].to_string()]
    }
}

/// Writes the certificates of an authority, of all members, and of a client.
pub(super) fn issue_certificates(folder: &Path) {
    let mut authority = CertificateParams::new(Vec::new()).unwrap();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "lab");
    let key = KeyPair::generate().unwrap();
    fs::write(folder.join("ca.pem"), authority.self_signed(&key).unwrap().pem()).unwrap();
    let authority = Issuer::new(authority, key);
    let members = ON_HOSTS.map(|(host, address)| (host, vec![host, address, "127.0.0.1"]));
    for (name, subjects) in members.into_iter().chain([("client", Vec::new())]) {
        let subjects: Vec<String> = subjects.into_iter().map(str::to_owned).collect();
        let key = KeyPair::generate().unwrap();
        let issued = CertificateParams::new(subjects).unwrap().signed_by(&key, &authority);
        fs::write(folder.join(format!("{name}.pem")), issued.unwrap().pem()).unwrap();
        fs::write(folder.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    }
}

fn read(lab: &Lab, address: &str) -> Option<Vec<Value>> {
    let keys = read_all(lab, address)?["kvs"].as_array().cloned();
    Some(keys.unwrap_or_default())
}

fn read_all(lab: &Lab, address: &str) -> Option<Value> {
    // From the first key to the last one.
    ask(lab, address, "range", &json!({ "key": "AA==", "range_end": "AA==" }))
}

fn write(lab: &Lab, members: &[Member]) {
    // `orders` is `before`, in Base64.
    let order = json!({ "key": "b3JkZXJz", "value": "YmVmb3Jl" });
    ask(lab, members[0].1, "put", &order).unwrap();
}

fn ask(lab: &Lab, address: &str, method: &str, body: &Value) -> Option<Value> {
    let mut ask = lab.command(Path::new("timeout"));
    ask.args([ANSWER_TIMEOUT, "bash", "-c", ASK, "bash", address, method]);
    let printed = text(&ask.arg(body.to_string()).output().unwrap().stdout);
    let (_, answer) = printed.split_once("\r\n\r\n")?;
    let answer: Value = serde_json::from_str(answer).ok()?;
    // An error response has no header.
    answer.get("header").is_some().then_some(answer)
}
