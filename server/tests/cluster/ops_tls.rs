//! TLS: always mutual between nodes, and for clients as the flags say.
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::common::calls::{self, hello};
use crate::common::{Cluster, Node, WAIT_LIMIT, eventually, ports, said, server, timed};
use crate::ops_metrics;
use nix::sys::signal::Signal;
use proto::peer::peer_service_client::PeerServiceClient;
use proto::peer::{Frame, SnapshotFrame, SnapshotOffer, snapshot_frame};
use proto::raft::GetClusterStatusRequest;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};
use tonic::{Code, Status};

/// An authority and the certificates that it signs, as files.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    dir: PathBuf,
}

impl Authority {
    fn new(dir: &Path) -> Authority {
        fs::create_dir_all(dir).unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, dir.display().to_string());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let own = params.self_signed(&key).unwrap();
        fs::write(dir.join("ca.pem"), own.pem()).unwrap();
        Authority { issuer: Issuer::new(params, key), dir: dir.to_owned() }
    }

    fn sign(&self, name: &str) -> String {
        self.sign_for(name, &["localhost", "127.0.0.1"])
    }

    /// A certificate for these names and addresses.
    fn sign_for(&self, name: &str, subjects: &[&str]) -> String {
        let subjects: Vec<String> = subjects.iter().map(|subject| (*subject).to_owned()).collect();
        self.issue(name, &CertificateParams::new(subjects).unwrap())
    }

    /// Writes a certificate and its key, and returns the flags for them.
    fn issue(&self, name: &str, params: &CertificateParams) -> String {
        let key = KeyPair::generate().unwrap();
        let signed = params.signed_by(&key, &self.issuer).unwrap();
        fs::write(self.file(&format!("{name}.pem")), signed.pem()).unwrap();
        fs::write(self.file(&format!("{name}.key")), key.serialize_pem()).unwrap();
        let file = |end: &str| self.file(&format!("{name}.{end}")).display().to_string();
        format!(
            "--tls-cert {} --tls-key {} --tls-ca {}",
            file("pem"),
            file("key"),
            self.file("ca.pem").display()
        )
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// A client that trusts this authority, with a certificate or without.
    fn client(&self, identity: Option<&str>) -> ClientTlsConfig {
        let read = |name: &str| fs::read(self.file(name)).unwrap();
        let config = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(read("ca.pem")));
        match identity {
            None => config,
            Some(name) => config
                .identity(Identity::from_pem(read(&format!("{name}.pem")), read(&format!("{name}.key")))),
        }
    }
}

fn channel(port: u16, tls: Option<ClientTlsConfig>) -> Channel {
    let endpoint = match tls {
        None => Endpoint::from_shared(format!("http://localhost:{port}")).unwrap(),
        Some(tls) => {
            Endpoint::from_shared(format!("https://localhost:{port}")).unwrap().tls_config(tls).unwrap()
        }
    };
    endpoint.connect_timeout(Duration::from_secs(5)).connect_lazy()
}

async fn put(port: u16, tls: Option<ClientTlsConfig>) -> Result<(), Status> {
    let channel = channel(port, tls);
    let request = calls::put("k", "v");
    KeyValueServiceClient::new(channel).put(timed(request)).await.map(drop)
}

async fn put_somewhere(cluster: &Cluster, tls: &ClientTlsConfig) {
    eventually("a write over TLS", async || {
        let mut last = Err(Status::unknown("nobody was asked"));
        for port in &cluster.ports {
            last = put(*port, Some(tls.clone())).await;
            if last.is_ok() {
                return Ok(());
            }
        }
        last
    })
    .await;
}

#[tokio::test]
async fn nodes_replicate_over_tls_and_take_nothing_that_does_not_come_over_it() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let theirs = Authority::new(&dir.path().join("theirs"));
    let flags = ours.sign("node");
    let cluster = Cluster::start_with(3, &flags).await;
    put_somewhere(&cluster, &ours.client(None)).await;
    for port in &cluster.ports {
        assert!(put(*port, None).await.is_err(), "plain text is refused");
        assert!(
            put(*port, Some(theirs.client(None))).await.is_err(),
            "the client does not know this authority"
        );
    }
    // `server ctl` as the client.
    let ctl = |tls: &str| {
        let output = server(&format!("ctl --endpoint {} status {tls}", cluster.address(0)));
        (output.status.code(), said(&output))
    };
    let ca = ours.file("ca.pem").display().to_string();
    let (code, table) = ctl(&format!("--tls-ca {ca}"));
    assert_eq!((code, table.matches("voter").count()), (Some(0), 3), "{table}");
    let (code, said) = ctl("");
    assert_eq!(code, Some(5));
    assert!(said.contains("name its authority with --tls-ca"), "{said}");
}

#[tokio::test]
async fn with_client_auth_a_client_shows_a_certificate_of_the_authority() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let theirs = Authority::new(&dir.path().join("theirs"));
    let flags = format!("{} --tls-client-auth", ours.sign("node"));
    ours.sign("client");
    theirs.sign("client");
    let cluster = Cluster::start_with(3, &flags).await;
    put_somewhere(&cluster, &ours.client(Some("client"))).await;
    assert!(put(cluster.ports[0], Some(ours.client(None))).await.is_err());
    let read = |name: &str| fs::read(theirs.file(name)).unwrap();
    let stranger = ours.client(None).identity(Identity::from_pem(read("client.pem"), read("client.key")));
    assert!(put(cluster.ports[0], Some(stranger)).await.is_err());
}

#[tokio::test]
async fn a_node_without_a_certificate_of_the_authority_is_no_peer() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let theirs = Authority::new(&dir.path().join("theirs"));
    let ports = ports::take(2);
    let start = |at: usize, tls: &str| {
        let name = format!("node{}", at + 1);
        let line = format!("--port {} --peers localhost:{} {tls}", ports[at], ports[1 - at]);
        Node::start(&name, &dir.path().join(&name), &line)
    };
    let mut first = start(0, &ours.sign("node1"));
    let mut second = start(1, &theirs.sign("node2"));
    first.log_contains("no link to this peer").await;
    second.log_contains("no link to this peer").await;
    second.kill();
    // Without any TLS at all.
    let mut second = start(1, "");
    second.log_contains("no link to this peer").await;
    assert!(!first.log().contains("link up") && !second.log().contains("link up"));
    let status = KeyValueServiceClient::new(
        Endpoint::from_shared(format!("https://localhost:{}", ports[0]))
            .unwrap()
            .tls_config(ours.client(None))
            .unwrap()
            .connect_lazy(),
    )
    .get_cluster_status(timed(GetClusterStatusRequest {}))
    .await;
    assert_eq!(status.unwrap().into_inner().leader_id, "");
}

#[tokio::test]
async fn files_that_make_no_tls_are_refused_before_anything_is_touched() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let good = ours.sign("node");
    ours.sign("other");
    let mixed = good.replace("node.key", "other.key");
    let nothing = good.replace("node.pem", "nothing.pem");
    let swapped = good.replace("ca.pem", "node.key");
    for (flags, told) in [
        (mixed.as_str(), "make no TLS"),
        (nothing.as_str(), "cannot read"),
        (swapped.as_str(), "holds no CERTIFICATE"),
        ("--tls-client-auth", "--tls-cert"),
    ] {
        let line = format!("--port 0 --single-node {flags}");
        let data = dir.path().join("data");
        let said = Node::start("node1", &data, &line).refuses_with(2).await;
        assert!(said.contains(told), "{flags:?}: {said}");
        assert!(!data.exists());
    }
}

/// The responses of a node to a caller that claims to be `name`: for a stream and for a snapshot offer.
async fn claims(port: u16, tls: ClientTlsConfig, name: &str, store_id: u64) -> [Result<(), Status>; 2] {
    let hello = hello(name, store_id);
    let mut client = PeerServiceClient::new(channel(port, Some(tls)));
    let frame = Frame { hello: Some(hello.clone()), ..Default::default() };
    let exchanged = client.exchange(timed(tokio_stream::iter([frame]))).await;
    let offer = SnapshotOffer {
        hello: Some(hello),
        // An outdated term: a caller that passes authentication is refused for that reason.
        term: 0,
        last_term: 0,
        last_index: 1,
        snapshot_id: 1,
        total_bytes: 1,
    };
    let frame = SnapshotFrame { kind: Some(snapshot_frame::Kind::Offer(offer)) };
    let offered = client.send_snapshot(timed(tokio_stream::iter([frame]))).await;
    [exchanged.map(drop), offered.map(drop)]
}

fn codes(answers: [Result<(), Status>; 2]) -> [Code; 2] {
    answers.map(|answer| answer.map_or_else(|status| status.code(), |()| Code::Ok))
}

#[tokio::test]
async fn a_peer_shows_a_certificate_for_the_node_that_it_claims_to_be() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let flags = ours.sign("node");
    for name in ["node2", "node3", "elsewhere"] {
        ours.sign_for(name, &[name]);
    }
    let mut cluster = Cluster::start_with(3, &flags).await;
    put_somewhere(&cluster, &ours.client(None)).await;
    for at in 0..3 {
        cluster.node(at).log_contains("link up").await;
    }
    let port = cluster.ports[0];
    let text = fs::read_to_string(cluster.data_dir(1).join("identity")).unwrap();
    let store_id = u64::from_str_radix(text.split(' ').next().unwrap(), 16).unwrap();
    let claim = async |identity: Option<&str>| claims(port, ours.client(identity), "node2", store_id).await;

    // A certificate of the authority is needed, and one for that node: by its name, or by the host where it is.
    let none = claim(None).await;
    assert_eq!(codes(none), [Code::Unauthenticated; 2]);
    for other in ["node3", "elsewhere"] {
        let refused = eventually("node1 to have found node2", async || {
            let answers = claim(Some(other)).await;
            match answers
                .clone()
                .map(|answer| answer.is_err_and(|status| status.code() == Code::PermissionDenied))
            {
                [true, true] => Ok(answers),
                _ => Err(answers),
            }
        })
        .await;
        for status in refused.map(Result::unwrap_err) {
            assert!(status.message().contains("valid neither for node2 nor for localhost"), "{status}");
        }
    }
    cluster.node(0).log_contains("says it is node2, but its certificate").await;
    for own in ["node2", "node"] {
        assert_eq!(codes(claim(Some(own)).await), [Code::Ok, Code::Aborted], "{own}");
    }
}

#[tokio::test]
async fn new_connections_in_all_directions_use_renewed_certificates() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let next = Authority::new(&dir.path().join("next"));
    next.sign("node");
    let former = ours.client(None);
    let flags = format!("{} --snapshot-entries 20 --snapshot-trailing 0", ours.sign("node"));
    let mut cluster = Cluster::start_with(3, &flags).await;
    put_somewhere(&cluster, &former).await;
    cluster.kill(2);

    // This invalidates all certificates that were signed before.
    for name in ["node.pem", "node.key", "ca.pem"] {
        fs::copy(next.file(name), ours.file(name)).unwrap();
    }
    let renewed = next.client(None);
    for at in 0..2 {
        cluster.node(at).log_contains("the certificates have changed").await;
        assert!(put(cluster.ports[at], Some(former.clone())).await.is_err());
    }
    for _ in 0..50 {
        put_somewhere(&cluster, &renewed).await;
    }
    // The third node knows only the new certificates. It is dialled, dials, and is sent a snapshot.
    cluster.launch(2);
    cluster.node(2).log_contains("snapshot installed").await;
    cluster.node(2).log_contains("link up").await;
    for at in 0..2 {
        let log = cluster.node(at).log();
        assert_eq!(log.matches("the certificates have changed").count(), 1, "{log}");
    }
}

#[tokio::test]
async fn changed_files_that_make_no_tls_leave_the_former_certificates_in_force() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let theirs = Authority::new(&dir.path().join("theirs"));
    let line = format!("--port 0 --single-node {}", ours.sign("node"));
    let mut node = Node::start("node1", &dir.path().join("node1"), &line);
    let port = node.port().await;
    let write = async || put(port, Some(ours.client(None))).await;
    eventually("a write", write).await;

    let good = fs::read(ours.file("node.pem")).unwrap();
    ours.sign("other");
    theirs.sign("node");
    let copy = |from: PathBuf, name: &str| assert!(fs::copy(from, ours.file(name)).unwrap() > 0);
    let half = || fs::write(ours.file("node.pem"), &good[..good.len() / 2]).unwrap();
    let gone = || fs::remove_file(ours.file("node.pem")).unwrap();
    let mixed = || copy(ours.file("other.pem"), "node.pem");
    let foreign = || {
        copy(theirs.file("node.pem"), "node.pem");
        copy(theirs.file("node.key"), "node.key");
    };
    let breaks: [(&dyn Fn(), &str); 4] = [
        (&half, "node.pem is damaged or not written to its end"),
        (&gone, "node.pem: No such file"),
        (&mixed, "node.key is not the key of"),
        (&foreign, "other nodes would refuse the certificate"),
    ];
    for (change, told) in breaks {
        change();
        node.signal(Signal::SIGHUP);
        node.log_contains(told).await;
        write().await.unwrap();
    }
    let log = node.log();
    assert!(log.contains("the former ones stay in force"), "{log}");
    assert!(!log.contains("the certificates have changed"), "{log}");

    // Complete, matching files are loaded, whatever was there before.
    copy(ours.file("other.pem"), "node.pem");
    copy(ours.file("other.key"), "node.key");
    node.log_contains("the certificates have changed").await;
    write().await.unwrap();
    node.signal(Signal::SIGHUP);
    node.log_contains("have not changed").await;
    node.signal(Signal::SIGTERM);
    assert_eq!(node.exit().await.code(), Some(0));
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_status_does_not_call_a_cluster_ready_whose_voters_could_not_reach_each_other_again() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Authority::new(&dir.path().join("old")), Authority::new(&dir.path().join("new")));
    let both = dir.path().join("both.pem");
    let authorities = [&old, &new].map(|authority| fs::read(authority.file("ca.pem")).unwrap());
    fs::write(&both, authorities.concat()).unwrap();
    // The third node does not learn of the new authority.
    let forgotten = old.sign("third");
    let flags = old.sign("node").replace(old.file("ca.pem").to_str().unwrap(), both.to_str().unwrap());
    let mut cluster = Cluster::start_with(3, &flags).await;
    cluster.kill(2);
    cluster.launch_with(2, &forgotten);
    let line = format!("ctl --tls-ca {} --endpoint {} status --wait", both.display(), cluster.address(0));
    let is_ready = || {
        let output = server(&format!("{line} --timeout {}s", WAIT_LIMIT.as_secs()));
        assert!(output.status.success(), "{}", said(&output));
    };
    let is_not_ready = async |why: &str| {
        eventually(why, async || {
            let output = server(&format!("{line} --timeout 500ms"));
            let is_told = output.status.code() == Some(1) && said(&output).contains(why);
            is_told.then_some(()).ok_or(said(&output))
        })
        .await;
    };
    is_ready();

    new.sign("node");
    for name in ["node.pem", "node.key"] {
        fs::copy(new.file(name), old.file(name)).unwrap();
    }
    is_not_ready("node1 cannot open a new connection").await;
    cluster.node(0).log_contains("new connections to it fail").await;
    cluster.kill(0);
    cluster.launch(0);
    cluster.node(2).log_contains("this node refuses its certificate").await;
    is_not_ready("node3 has no link to").await;

    fs::copy(&both, old.file("ca.pem")).unwrap();
    is_ready();
}

#[tokio::test]
async fn a_node_says_that_its_certificate_has_expired_and_takes_a_new_one() {
    let dir = tempfile::tempdir().unwrap();
    let ours = Authority::new(&dir.path().join("ours"));
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    params.not_after = date_time_ymd(2001, 1, 1);
    let flags = format!("--port 0 --metrics-port 0 --single-node {}", ours.issue("node", &params));
    let mut node = Node::start("node1", &dir.path().join("node1"), &flags);
    let (port, metrics) = ops_metrics::ports(&node).await;
    let told = "expired at 2001-01-01T00:00:00Z";
    node.log_contains(told).await;
    assert!(node.log().lines().any(|line| line.contains("ERROR") && line.contains(told)));
    let page = ops_metrics::scrape(metrics).await;
    assert!(page.contains("tls_certificate_expiry_timestamp_seconds 978307200\n"), "{page}");

    ours.sign("node");
    node.signal(Signal::SIGHUP);
    eventually("a write", async || put(port, Some(ours.client(None))).await).await;
}
