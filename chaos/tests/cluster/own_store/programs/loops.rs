//! The loops in `examples/clients` behave alike.

use std::process::Command;

use record::transaction::Step;
use stores::call::Call;
use stores::outcome::Answer;
use stores::target::{Acquisition, LockOptions, TransactionOptions};
use stores::wire::Security;

use super::{Bench, LIMIT, drivers};
use crate::runs::{Scratch, chaos, printed};

#[tokio::test]
async fn the_loop_in_python_conforms() {
    let bench = Bench::new(&["client.py", "whitewater.py"], "[python3, client.py]");
    drivers::are_handled(&bench, "python3 client.py");
    conforms(bench).await;
}

#[tokio::test]
#[ignore = "needs Go 1.27"]
async fn the_loop_in_go_conforms() {
    let bench = Bench::new(&["client.go", "whitewater.go"], "[./client]");
    build(&bench, "go", &["vet", "client.go", "whitewater.go"]);
    build(&bench, "go", &["build", "-o", "client", "client.go", "whitewater.go"]);
    drivers::are_handled(&bench, "./client");
    conforms(bench).await;
}

#[tokio::test]
#[ignore = "needs Java 25"]
async fn the_loop_in_java_conforms() {
    let bench = Bench::new(&["Client.java", "Whitewater.java"], "[java, -cp, ., Client]");
    build(&bench, "javac", &["-Xlint", "-Werror", "Client.java", "Whitewater.java"]);
    drivers::are_handled(&bench, "java -cp . Client");
    conforms(bench).await;
}

#[test]
#[ignore = "needs Go 1.27 and Java 25"]
fn the_clients_that_chaos_new_writes_compile() {
    for (language, build) in [("go", "go vet && go build"), ("java", "javac -Xlint -Werror *.java")] {
        let scratch = Scratch::new();
        let directory = scratch.folder.path();
        let mut new = chaos(&["new", "--store", "mine", "--client", language]);
        printed(&new.current_dir(directory).output().unwrap(), 0);
        let mut shell = Command::new("sh");
        shell.args(["-c", build]).current_dir(directory.join("mine-client"));
        printed(&shell.output().unwrap(), 0);
    }
}

fn build(bench: &Bench, program: &str, arguments: &[&str]) {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(bench.scratch.folder.path());
    printed(&command.output().unwrap(), 0);
}

async fn conforms(bench: Bench) {
    bench.target.start_client(LIMIT).await.unwrap();
    operations_give_their_answers(&bench).await;
    errors_keep_their_meaning(&bench).await;
    locks_give_their_answers(&bench).await;
    a_transaction_gives_its_lists(&bench).await;
    only_a_broken_connection_is_reopened(&bench).await;

    // The first write does not end before the second has begun.
    let (waits, releases) = tokio::join!(bench.write("waits", "v"), bench.write("releases", "v"));
    assert!(waits.is_ok() && releases.is_ok(), "{waits:?} {releases:?}");
    assert!(bench.log().contains("stray\n"));
    assert_eq!(bench.target.client_breaks(), []);

    let lacking = bench.call(0, Call::Delete { key: "k".into() }).await;
    let lacking = lacking.unwrap_err().to_string().to_lowercase();
    assert!(lacking.contains("has no method `delete") && lacking.ends_with("[broken client]"), "{lacking}");
}

async fn read(bench: &Bench, key: &str) -> Option<String> {
    match bench.call(0, Call::Get { key: key.into() }).await {
        Ok(Answer::Read { value, .. }) => value,
        other => panic!("{other:?}"),
    }
}

async fn operations_give_their_answers(bench: &Bench) {
    let [own, other] = [&bench.endpoints[0], &bench.endpoints[1]];
    let node = format!("n1 {} {own} {other} w 54000", own.replace(':', " "));
    assert_eq!(read(bench, "node").await, Some(node));

    let odd = "\"a\" \\ {b}\n\t\u{1} é 🌊";
    assert_eq!(read(bench, odd).await, None);
    for value in ["", odd, &"long".repeat(100_000)] {
        bench.write(odd, value).await.unwrap();
        assert_eq!(read(bench, odd).await.as_deref(), Some(value));
    }
    for (expected, value, swaps) in
        [(None, "a", true), (None, "b", false), (Some("b"), "c", false), (Some("a"), "d", true)]
    {
        let (key, expected, value) = ("k".into(), expected.map(str::to_owned), value.to_owned());
        let answer = bench.call(0, Call::Cas { key, expected, value }).await.unwrap();
        assert_eq!(answer.is_acknowledged_write(), swaps, "{answer:?}");
    }
    assert_eq!(read(bench, "k").await.as_deref(), Some("d"));

    let connection = bench.connection(0);
    connection.status(LIMIT).await.unwrap();
    let status = connection.last_exchange().unwrap().1.unwrap();
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert!(status["role"] == "leader" && status["term"] == 3 && status["digest"] == "d", "{status}");
}

async fn errors_keep_their_meaning(bench: &Bench) {
    let fails = bench.write("fails", "v").await.unwrap_err().to_string();
    assert_eq!(fails, "not the leader [fail by a.yaml:6]");
    let refused = bench.call(1, Call::Get { key: "k".into() }).await;
    let refused = refused.unwrap_err().to_string();
    assert!(refused.contains("refused") && refused.ends_with("[fail by a.yaml:6]"), "{refused}");

    let before = read(bench, "serial").await;
    assert_eq!(read(bench, "serial").await, before, "a client that works is kept");
    let throws = bench.write("throws", "v").await.unwrap_err().to_string();
    assert!(throws.ends_with("oops [unknown by a.yaml:6]"), "{throws}");
    assert_ne!(read(bench, "serial").await, before, "its connection may hold a late response");
}

async fn locks_give_their_answers(bench: &Bench) {
    let options = LockOptions { ttl: LIMIT, timeout: LIMIT, security: Security::default() };
    let locks = bench.target.locks(&bench.endpoints[0], &options).unwrap();
    // The client returns the TTL as the token.
    let (token, holder) = (Some(60_000), Some("a".to_owned()));
    assert_eq!(locks.acquire("l", "a").await, Ok(Acquisition::Granted { token, ttl: None }));
    assert_eq!(locks.acquire("l", "b").await, Ok(Acquisition::Refused { holder }));
    assert_eq!(locks.release("l", "b").await, Ok(false));
    assert_eq!(locks.release("l", "a").await, Ok(true));
}

async fn a_transaction_gives_its_lists(bench: &Bench) {
    let options = TransactionOptions { timeout: LIMIT, security: Security::default() };
    let mut client = bench.target.transactions(&bench.endpoints[0], &options).unwrap();
    let steps = |json| serde_json::from_str::<Vec<Step>>(json).unwrap();
    let asked = steps(r#"[["r","t",null],["append","t","1"],["r","t",null]]"#);
    let expected = steps(r#"[["r","t",[]],["append","t","1"],["r","t",["1"]]]"#);
    assert_eq!(client.execute(&asked, LIMIT).await, Ok(expected));
}

async fn only_a_broken_connection_is_reopened(bench: &Bench) {
    let before = read(bench, "serial").await;
    // Refusals must not wear a client out, however long they go on.
    let began = std::time::Instant::now();
    while began.elapsed().as_millis() < 1100 {
        bench.write("fails", "v").await.unwrap_err();
    }
    assert_eq!(read(bench, "serial").await, before);
    let broken = bench.write("disconnects", "v").await.unwrap_err();
    assert_eq!(broken.to_string(), "closed [fail by a.yaml:6]");
    assert_ne!(read(bench, "serial").await, before);
}
