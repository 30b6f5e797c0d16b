//! TLS, client certificates and tokens with a real etcd.

use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use engine::client::{Client, ClientOptions, SecurityFiles};
use prost::Message;
use stores::etcd::client::Etcd;
use stores::target::{Installed, Plan, Ports, Target};
use stores::wire::{CallError, Connection, Method, Options, Security};
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use crate::common::{TEST_TIMEOUT, loadgen, words};
use crate::local_clusters::EXECUTABLE;

const POLL_INTERVAL: Duration = Duration::from_millis(25);
const OPTIONS: Options = Options { connect_timeout: TEST_TIMEOUT, keep_alive: TEST_TIMEOUT, waiting_max: 1 };
const TLS: &str = "--tls-ca cert --tls-cert cert --tls-key key";

/// The needed part of the requests of the service `Auth`.
#[derive(Message)]
struct AuthRequest {
    /// The name of a user or a role.
    #[prost(string, tag = "1")]
    name: String,
    /// The user's password, or the role to grant.
    #[prost(string, tag = "2")]
    argument: String,
}

#[derive(Message)]
struct AuthenticateResponse {
    #[prost(string, tag = "2")]
    token: String,
}

/// One member that accepts only TLS. Its certificate, `cert` in its directory, is also the CA certificate and the client certificate.
struct Member {
    _process: Child,
    address: String,
    connection: Connection,
    security: Security,
    folder: TempDir,
    _ports: Ports,
}

impl Member {
    async fn start(arguments: &[&str]) -> Member {
        let (folder, mut ports) = (tempfile::tempdir().unwrap(), Ports::default());
        let file = |name| folder.path().join(name);
        let (cert, key) = (file("cert"), file("key"));
        issue(&cert, &key);
        issue(&file("other"), &file("other-key"));
        let launch = Etcd.launch().unwrap();
        let plan = Plan::new(folder.path(), 1, &ports.take(launch.ports()).unwrap());
        let address = plan.seats[0].address();
        let mut node = launch.arguments(&plan, 0, &[]);
        for argument in &mut node {
            if *argument == format!("http://{address}") {
                *argument = format!("https://{address}");
            }
        }
        let mut command = Command::from(Installed::new(EXECUTABLE.into(), None).run("etcd".as_ref()));
        command.args(node).args(["--cert-file=cert", "--key-file=key"]).args(arguments);
        command.current_dir(&folder).stderr(File::create(file("log")).unwrap());
        let security = Security::default().with_tls(&cert, Some((&cert, &key))).unwrap();
        let member = Member {
            _process: command.kill_on_drop(true).spawn().unwrap(),
            connection: Connection::secured(&address, OPTIONS, security.clone()),
            security,
            address,
            folder,
            _ports: ports,
        };
        let ready = timeout(TEST_TIMEOUT, async {
            while member.call("/etcdserverpb.Auth/UserList", "", "").await.is_err() {
                sleep(POLL_INTERVAL).await;
            }
        });
        let log = || fs::read_to_string(member.folder.path().join("log")).unwrap();
        ready.await.unwrap_or_else(|_| panic!("etcd does not answer: {}", log()));
        member
    }

    async fn call(&self, method: &'static str, name: &str, argument: &str) -> Result<Vec<u8>, CallError> {
        let request = AuthRequest { name: name.to_owned(), argument: argument.to_owned() };
        let encode = |body: &mut Vec<u8>| body.extend(request.encode_to_vec());
        let answer = self.connection.call(Method::new(method), Some(TEST_TIMEOUT), encode);
        Ok(answer.await?.body().to_vec())
    }

    /// Enables authentication, and returns a token.
    async fn demand_tokens(&self) -> String {
        for (method, name, argument) in [
            ("/etcdserverpb.Auth/UserAdd", "root", "secret"),
            ("/etcdserverpb.Auth/RoleAdd", "root", ""),
            ("/etcdserverpb.Auth/UserGrantRole", "root", "root"),
            ("/etcdserverpb.Auth/AuthEnable", "", ""),
        ] {
            self.call(method, name, argument).await.expect(method);
        }
        self.token().await
    }

    async fn end_tokens(&self) {
        let security = self.security.clone().with_credential("token", self.token().await);
        let connection = Connection::secured(&self.address, OPTIONS, security);
        let disable = Method::new("/etcdserverpb.Auth/AuthDisable");
        connection.call(disable, Some(TEST_TIMEOUT), |_| {}).await.unwrap();
        self.call("/etcdserverpb.Auth/AuthEnable", "", "").await.unwrap();
    }

    async fn token(&self) -> String {
        let answer = self.call("/etcdserverpb.Auth/Authenticate", "root", "secret").await;
        AuthenticateResponse::decode(&answer.unwrap()[..]).unwrap().token
    }

    /// Runs `loadgen` in the member's directory. Returns the exit code and the messages.
    async fn run(&self, options: &str) -> (Option<i32>, String) {
        self.run_as("", options).await
    }

    /// Like `run`, with a login in the URL.
    async fn run_as(&self, login: &str, options: &str) -> (Option<i32>, String) {
        let line = format!(
            "run --target etcd://{login}{} --rate 50 --arrival constant --duration 1s --timeout 1m --drain 1m \
             --threshold errors:count<1 --no-report {options}",
            self.address
        );
        let output = loadgen(&words(line.trim())).current_dir(&self.folder).output();
        let output = timeout(TEST_TIMEOUT, output).await.unwrap().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        (output.status.code(), printed.into_owned())
    }

    /// All operations succeed, and the record counts no other requests.
    async fn accepts(&self, options: &str) {
        let (code, printed) = self.run(&format!("{options} --out run")).await;
        assert_eq!(code, Some(0), "{printed}");
        let load = fs::read_to_string(self.folder.path().join("run/load.json")).unwrap();
        let load: serde_json::Value = serde_json::from_str(&load).unwrap();
        assert_eq!(load["counts"]["ok"], 50, "{printed}");
        assert_eq!(load["endpoints"][0]["ok"], 50, "{load}");
    }

    async fn refuses(&self, options: &str, advice: &str) {
        let (code, printed) = self.run(options).await;
        assert_eq!(code, Some(5), "{printed}");
        assert!(printed.contains(&self.address) && printed.contains(advice), "{printed}");
    }
}

fn issue(cert: &Path, key: &Path) {
    let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(cert, issued.cert.pem()).unwrap();
    fs::write(key, issued.signing_key.serialize_pem()).unwrap();
}

#[tokio::test]
#[ignore = "needs etcd (Debian: etcd-server)"]
async fn etcd_works_with_a_client_certificate_and_is_recognised_without() {
    let etcd = Member::start(&["--client-cert-auth", "--trusted-ca-file=cert"]).await;
    etcd.accepts(TLS).await;
    etcd.refuses("", "requires TLS").await;
    etcd.refuses("--tls-ca other", "check --tls-ca").await;
    etcd.refuses("--tls-ca cert", "--tls-cert and --tls-key").await;
}

#[tokio::test]
#[ignore = "needs etcd (Debian: etcd-server)"]
async fn etcd_works_with_a_token_and_no_run_starts_without() {
    let etcd = Member::start(&[]).await;
    fs::write(etcd.folder.path().join("token"), etcd.demand_tokens().await).unwrap();
    fs::write(etcd.folder.path().join("wrong"), "wrong.1").unwrap();
    etcd.accepts("--tls-ca cert --token-file token").await;
    for options in ["--tls-ca cert", "--tls-ca cert --token-file wrong"] {
        etcd.refuses(options, "pass a new one with --token-file").await;
    }
}

/// etcd forgets all tokens when authentication is disabled.
#[tokio::test]
#[ignore = "needs etcd (Debian: etcd-server)"]
async fn a_token_that_has_ended_is_replaced_by_a_login_or_from_its_file() {
    let etcd = Member::start(&[]).await;
    let file = |name| etcd.folder.path().join(name);
    fs::write(file("token"), etcd.demand_tokens().await).unwrap();
    fs::write(file("login"), "root:secret").unwrap();
    let (code, printed) = etcd.run_as("root:secret@", "--tls-ca cert").await;
    assert!(code == Some(0) && !printed.contains("secret"), "{printed}");
    let (code, printed) = etcd.run_as("root:other@", "--tls-ca cert").await;
    assert!(code == Some(5) && printed.contains("invalid user ID or password"), "{printed}");

    let clients = ["token", "login"].map(|name| {
        let files =
            SecurityFiles { ca: Some(file("cert")), token: Some(file(name)), ..SecurityFiles::default() };
        let options =
            ClientOptions { connections: 1, security: files.try_into().unwrap(), ..ClientOptions::default() };
        Client::of(Arc::new(Etcd), &[&etcd.address], options).unwrap()
    });
    for round in 0..3 {
        for client in &clients {
            let result = client.put("k", "v", Instant::now() + TEST_TIMEOUT).await;
            assert!(result.is_ok() && (round == 0 || result.retries > 0), "{result:?}");
        }
        etcd.end_tokens().await;
        fs::write(file("token"), etcd.token().await).unwrap();
    }
}
