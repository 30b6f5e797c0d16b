//! TLS with PostgreSQL, MariaDB and NATS, which begin in plain text: against mock servers that send the same messages as the real ones.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Instant;
use std::{fs, thread};

use engine::client::{Call, Client, ClientOptions, Security, SecurityFiles};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use stores::endpoints::Endpoints;
use stores::outcome::{Answer, Outcome};
use tokio::time::timeout;

use crate::common::{TEST_TIMEOUT, loadgen};

type Encrypted = StreamOwned<ServerConnection, TcpStream>;

/// A server with a new certificate, and the file of the authority that has issued it.
fn certified() -> (ServerConfig, tempfile::NamedTempFile) {
    let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let authority = tempfile::NamedTempFile::new().unwrap();
    fs::write(&authority, issued.cert.pem()).unwrap();
    let key = PrivateKeyDer::try_from(issued.signing_key.serialize_der()).unwrap();
    let provider = Arc::new(hosts::security::provider());
    let config = ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap();
    let config = config.with_no_client_auth();
    let mut config = config.with_single_cert(vec![issued.cert.der().clone()], key).unwrap();
    // PostgreSQL 17 refuses clients that announce something else.
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    (config, authority)
}

/// The value that a client with TLS reads from a server that does this `before` and `after` the handshake.
async fn value_read(scheme: &str, before: fn(&mut TcpStream), after: fn(&mut Encrypted)) -> Option<String> {
    let (config, authority) = certified();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("{scheme}://{}", listener.local_addr().unwrap());
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        before(&mut stream);
        let session = ServerConnection::new(Arc::new(config)).unwrap();
        after(&mut StreamOwned::new(session, stream));
    });

    let files = SecurityFiles { ca: Some(authority.path().to_owned()), ..SecurityFiles::default() };
    let options = ClientOptions {
        retries: Some(0),
        timeout: TEST_TIMEOUT,
        security: Security::try_from(files).unwrap(),
        ..ClientOptions::default()
    };
    let endpoints: Endpoints = url.parse().unwrap();
    let client = Client::of(endpoints.target().clone(), endpoints.addresses(), options).unwrap();
    let get = Call::Get { key: "k".into() };
    let value = match client.execute(&get, Instant::now() + TEST_TIMEOUT).await.outcome {
        Outcome::Ok(Answer::Read { value, .. }) => value,
        other => panic!("{other:?}"),
    };
    server.join().unwrap();
    value
}

fn agree(stream: &mut TcpStream) {
    let mut request = [0; 8];
    stream.read_exact(&mut request).unwrap();
    assert_eq!(request, [0, 0, 0, 8, 4, 210, 22, 47]);
    stream.write_all(b"S").unwrap();
}

#[tokio::test]
async fn postgres_is_asked_for_tls_before_the_login() {
    let serve = |stream: &mut Encrypted| {
        read_until(stream, b"UTF8\0\0");
        stream.write_all(b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I").unwrap();
        // The client waits after this message.
        read_until(stream, b"S\0\0\0\x04");
        let row = b"1\0\0\0\x042\0\0\0\x04D\0\0\0\x0b\0\x01\0\0\0\x01v";
        let end = b"C\0\0\0\x0dSELECT 1\0Z\0\0\0\x05I";
        stream.write_all(&[&row[..], end].concat()).unwrap();
    };
    assert_eq!(value_read("postgres", agree, serve).await.as_deref(), Some("v"));
}

/// Reads until the client has sent something that ends like this.
fn read_until(stream: &mut impl Read, end: &[u8]) {
    let mut received = Vec::new();
    while !received.ends_with(end) {
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        received.extend(byte);
    }
}

fn greet(stream: &mut TcpStream) {
    // The server announces all capability flags.
    send(stream, 0, &[&b"\x0a10.11\0"[..], &[0xff; 60]].concat());
    let (sequence, request) = receive(stream);
    assert_eq!((sequence, request.len(), request[1] & 8), (1, 32, 8));
}

#[tokio::test]
async fn mariadb_is_asked_for_tls_between_its_greeting_and_the_login() {
    let serve = |stream: &mut Encrypted| {
        let done = b"\0\0\0\x02\0\0\0";
        let (sequence, login) = receive(stream);
        assert!(sequence == 2 && login[32..].starts_with(b"root\0"));
        send(stream, 3, done);
        // The settings of the session, and the query.
        receive(stream);
        send(stream, 1, done);
        receive(stream);
        let end = b"\xfe\0\0\x02\0";
        for (sequence, body) in (1..).zip([&b"\x01"[..], b"\x03def", end, b"\x01v", end]) {
            send(stream, sequence, body);
        }
    };
    assert_eq!(value_read("galera", greet, serve).await.as_deref(), Some("v"));
}

const INFO: &[u8] = b"INFO {\"server_id\":\"a\",\"server_name\":\"a\",\"version\":\"2\",\"client_id\":1,\"tls_required\":true}\r\n";

#[tokio::test]
async fn nats_may_introduce_itself_before_or_after_the_handshake() {
    fn serve(stream: &mut Encrypted) {
        read_until(stream, b"PING\r\n");
        stream.write_all(b"PONG\r\n").unwrap();
        read_until(stream, b"}\r\n");
        let stored = r#"{"message":{"seq":1,"data":"dg=="}}"#;
        write!(stream, "MSG _INBOX.a.1.0-1 1 {}\r\n{stored}\r\n", stored.len()).unwrap();
    }
    let by_default = value_read("nats", |stream| stream.write_all(INFO).unwrap(), serve);
    assert_eq!(by_default.await.as_deref(), Some("v"));
    let introduce_and_serve = |stream: &mut Encrypted| {
        stream.write_all(INFO).unwrap();
        serve(stream);
    };
    let handshake_first = value_read("nats", |_| (), introduce_and_serve);
    assert_eq!(handshake_first.await.as_deref(), Some("v"));
}

fn send(stream: &mut impl Write, sequence: u8, body: &[u8]) {
    let header = [body.len() as u8, 0, 0, sequence];
    stream.write_all(&[&header[..], body].concat()).unwrap();
}

/// The sequence number and the contents of the next packet.
fn receive(stream: &mut impl Read) -> (u8, Vec<u8>) {
    let mut header = [0; 4];
    stream.read_exact(&mut header).unwrap();
    let [length, more, _, sequence] = header;
    let mut body = vec![0; usize::from(u16::from_le_bytes([length, more]))];
    stream.read_exact(&mut body).unwrap();
    (sequence, body)
}

/// What `loadgen run` says if it cannot use a server that does this.
async fn error_message(
    scheme: &str,
    security: &[&str],
    serve: impl FnOnce(&mut TcpStream) + Send + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("{scheme}://{}", listener.local_addr().unwrap());
    let server = thread::spawn(move || serve(&mut listener.accept().unwrap().0));
    let out = tempfile::tempdir().unwrap();
    let mut command = loadgen(&["run", "--rate", "5", "--duration", "1s", "--target", &url]);
    let output = command.args(security).arg("--out").arg(out.path().join("run")).output();
    let output = timeout(TEST_TIMEOUT, output).await.unwrap().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(5), "{said}");
    server.join().unwrap();
    said
}

#[tokio::test]
async fn a_certificate_of_another_authority_is_no_missing_node() {
    for (scheme, before) in
        [("postgres", agree as fn(&mut TcpStream)), ("galera", greet as fn(&mut TcpStream))]
    {
        let ((config, _), (_, other)) = (certified(), certified());
        let security = ["--tls-ca", other.path().to_str().unwrap()];
        let said = error_message(scheme, &security, move |stream| {
            before(stream);
            let mut session = ServerConnection::new(Arc::new(config)).unwrap();
            // The client refuses the certificate.
            assert!(session.complete_io(stream).is_err());
        });
        let said = said.await;
        assert!(said.contains("invalid peer certificate"), "{said}");
        assert!(said.contains("check --tls-ca") && said.contains("--tls-cert and --tls-key"), "{said}");
    }
}

#[tokio::test]
async fn the_authorities_of_psql_count() {
    let ((config, _), (_, other)) = (certified(), certified());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("postgres://{}?sslmode=require", listener.local_addr().unwrap());
    thread::spawn(move || {
        let mut stream = listener.accept().unwrap().0;
        agree(&mut stream);
        let _ = ServerConnection::new(Arc::new(config)).unwrap().complete_io(&mut stream);
    });
    let out = tempfile::tempdir().unwrap();
    let mut command = loadgen(&["run", "--rate", "5", "--duration", "1s", "--target", &url, "--out"]);
    let output = command.arg(out.path().join("run")).env("PGSSLROOTCERT", other.path()).output();
    let said = String::from_utf8(timeout(TEST_TIMEOUT, output).await.unwrap().unwrap().stderr).unwrap();
    assert!(said.contains("invalid peer certificate"), "{said}");
}

#[tokio::test]
async fn a_server_that_demands_tls_is_no_missing_node() {
    let postgres = error_message("postgres", &[], |stream| {
        read_until(stream, b"UTF8\0\0");
        let report = b"SFATAL\0C28000\0Mno encryption\0\0";
        let header = [b'E', 0, 0, 0, report.len() as u8 + 4];
        stream.write_all(&[&header[..], report].concat()).unwrap();
    });
    let galera = error_message("galera", &[], |stream| {
        send(stream, 0, &[&b"\x0a10.11\0"[..], &[0xff; 60]].concat());
        receive(stream);
        send(stream, 2, b"\xff\x57\x0c#08004insecure transport");
    });
    for said in [postgres.await, galera.await] {
        assert!(
            said.contains("cannot be used with these settings") && said.contains("pass --tls-ca"),
            "{said}"
        );
    }
}
