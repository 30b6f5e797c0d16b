//! Options from `--config` and `--ycsb`, and a load that runs until it is stopped.

use std::collections::BTreeSet;
use std::fs;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use record::RunFolder;
use serde_json::Value;
use tempfile::TempDir;
use tokio::time::timeout;

use crate::common::secrets::{PASSWORD, assert_no_file_has_the_password};
use crate::common::*;

/// Runs a command in a directory in which `file` has this text. Returns what it has printed.
async fn ends(folder: &TempDir, text: &str, line: &str, code: i32) -> String {
    fs::write(folder.path().join("file"), text).unwrap();
    let _ = fs::remove_dir_all(folder.path().join("run"));
    let mut command = loadgen(&words(line));
    let output = command
        .current_dir(folder)
        .envs([("JOB", "nightly"), ("STORE_TOKEN", PASSWORD)])
        .env("PWD", folder.path())
        .env_remove("GITHUB_STEP_SUMMARY")
        .output();
    let output = timeout(TEST_TIMEOUT, output).await.unwrap().unwrap();
    let printed = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{line}: {printed}");
    printed
}

/// The recorded command after the program, and the configuration.
fn recorded(folder: &TempDir) -> (String, Value) {
    let run = RunFolder::open(folder.path().join("run")).unwrap();
    let manifest = run.read_manifest().unwrap().unwrap();
    (manifest.command[1..].join(" "), manifest.configuration)
}

const CONFIG: &str = "\
target: null://
rate: 500
operations: 20
timeout: 1m
key_prefix: 007
mix: { get: 1, put: 3 }
no-report: true
strict: false
thresholds:
  - goodput:count>1m
";

#[tokio::test]
async fn a_file_gives_options_and_thresholds_and_the_command_line_takes_precedence() {
    let folder = TempDir::new().unwrap();
    ends(&folder, CONFIG, "run --config file --seed 1 -o run", 99).await;
    assert_eq!(
        recorded(&folder).0,
        "run --key-prefix=007 --mix=get=1,put=3 --no-report --operations=20 --rate=500 --target=null:// \
         --threshold=goodput:count>1m --timeout=1m --seed 1"
    );
    ends(&folder, CONFIG, "run --closed -n 30 --config=file -t errors:count<1 -o run", 99).await;
    let (command, configuration) = recorded(&folder);
    assert!(!command.contains("--rate") && configuration["operations"] == 30, "{command}");
    ends(&folder, CONFIG, "compare --target null:// --target null:// --trials 1 -- --config file", 99).await;
}

#[tokio::test]
async fn a_mistake_in_a_file_is_refused_with_its_line() {
    let folder = TempDir::new().unwrap();
    for (flag, text, words) in [
        ("config", "rate: 5\nduraton: 1s\n", ["file:2:", "did you mean `duration`?"]),
        ("config", "rate: fast\n", ["file:1:", "`rate` is not valid"]),
        ("config", "overflow: drop\n", ["file:1:", "use one of queue, shed, abort"]),
        ("config", "closed: 3\n", ["file:1:", "true or false"]),
        ("config", "rate: [1, 2]\n", ["file:1:", "a single value"]),
        ("config", "config: file\n", ["file:1:", "not an option"]),
        ("ycsb", "# A\nrequestdistribution=bell\n", ["file:2:", "use uniform or zipfian"]),
        ("ycsb", "workload=site.ycsb.workloads.TimeSeriesWorkload\n", ["file:1:", "CoreWorkload"]),
        ("ycsb", "rate: 5\n", ["file has no property", "recordcount"]),
    ] {
        let printed = ends(&folder, text, &format!("run --target null:// --{flag} file"), 2).await;
        assert!(words.iter().all(|word| printed.contains(word)), "{text}: {printed}");
    }
}

#[tokio::test]
async fn a_token_in_a_file_is_in_no_output() {
    let (stub, folder) = (Stub::start(1).await, TempDir::new().unwrap());
    let text = format!(
        "target: raft://{PASSWORD}@{}\nrate: 500\noperations: 20\ntimeout: 1m\n",
        stub.endpoints()[0]
    );
    let printed = ends(&folder, &text, "run --config file -o run", 0).await;
    assert!(printed.contains("raft://***@") && !printed.contains(PASSWORD), "{printed}");
    assert!(assert_no_file_has_the_password(&folder.path().join("run")) > 2);
    let printed = ends(&folder, &text.replace("target", "taget"), "run --config file", 2).await;
    assert!(!printed.contains(PASSWORD), "{printed}");
}

#[tokio::test]
async fn variables_are_filled_in_and_a_secret_only_where_it_is_masked() {
    let (stub, folder) = (Stub::start(1).await, TempDir::new().unwrap());
    let text = format!(
        "target: 'raft://{{env.STORE_TOKEN.url}}@{}'\nkey-prefix: '{{env.JOB}}-{{env.WHITEWATER_UNSET}}{{tag}}'\nout: '{{env.PWD}}/run'",
        stub.endpoints()[0]
    );
    let printed = ends(&folder, &text, "run --config file -r 500 -n 20 --timeout 1m", 0).await;
    assert!(printed.contains("WHITEWATER_UNSET is not set") && !printed.contains(PASSWORD), "{printed}");
    let command = recorded(&folder).0;
    assert!(command.contains("--key-prefix=nightly-{tag} ") && command.contains("raft://***@"), "{command}");
    assert!(assert_no_file_has_the_password(&folder.path().join("run")) > 2);
    for (text, said) in [
        ("key-prefix: '{env.STORE_TOKEN}'", "holds a secret"),
        ("name: '{env.STORE_TOKEN.base64}'", "holds a secret"),
        ("rate: '{env.STORE_TOKEN}'", "holds a secret"),
        ("node-arg: [--word, '{env.STORE_TOKEN}']", "holds a secret"),
        ("target: 'nothing://user:{env.STORE_TOKEN}@127.0.0.1:0'", "nothing"),
        ("name: {env.JOB}", "in quotes"),
    ] {
        let printed = ends(&folder, text, "run --config file", 2).await;
        assert!(printed.contains(said) && !printed.contains(PASSWORD), "{text}: {printed}");
    }
}

#[tokio::test]
async fn the_limits_of_a_file_reach_the_run() {
    let folder = TempDir::new().unwrap();
    let throttled = "recordcount=10\ntarget=100\nmaxexecutiontime=1\noperationcount=2000000000";
    let line = "run --target null:// --timeout 1m --no-report -o run";
    let flags = "--ycsb file --clients 4 --arrival constant";
    let printed = ends(&folder, throttled, &format!("{line} {flags}"), 0).await;
    assert!(printed.contains("time limit first, after 100 of"), "{printed}");
    assert_eq!(recorded(&folder).1["load"]["max_in_flight"], 4);
    ends(&folder, "max-in-flight: 3", &format!("{line} --config file --closed -n 50"), 0).await;
    assert_eq!(recorded(&folder).1["load"]["arrivals"]["closed"]["clients"], 3);
}

/// The fixtures are never rewritten. Release d67d1d04 has recorded the options in the `.txt` files for them.
#[tokio::test]
async fn the_files_of_a_release_keep_their_meaning() {
    let folder = TempDir::new().unwrap();
    for (flag, text, options) in [
        (
            "config",
            include_str!("fixtures/d67d1d04/options.yaml"),
            include_str!("fixtures/d67d1d04/options.txt"),
        ),
        ("ycsb", include_str!("fixtures/d67d1d04/workload"), include_str!("fixtures/d67d1d04/workload.txt")),
    ] {
        ends(&folder, text, &format!("run --{flag} file --target=null:// --timeout=1m --seed=1 -o run"), 0)
            .await;
        let command = recorded(&folder).0;
        assert_eq!(BTreeSet::from_iter(command.split(' ')), BTreeSet::from_iter(options.lines()));
    }
}

#[tokio::test]
async fn a_workload_of_ycsb_is_that_of_its_preset() {
    const WORKLOAD_B: &str = "\
# Read mostly\r
recordcount=1000
operationcount = 50
workload: site.ycsb.workloads.CoreWorkload
maxscanlength 100
readproportion=0.95
updateproportion=0.05
requestdistribution=\\
    zipfian
table=usertable
";
    let folder = TempDir::new().unwrap();
    let line = "run --target null:// --timeout 1m --no-report -o run --key-prefix k";
    let printed = ends(&folder, WORKLOAD_B, &format!("{line} --ycsb file"), 0).await;
    assert!(printed.contains("have no effect: table\n"), "{printed}");
    let (command, from_file) = recorded(&folder);
    assert!(
        command.contains("--clients=1 --mix=get=950000,put=50000") && from_file["operations"] == 50,
        "{command}"
    );
    ends(&folder, "", &format!("{line} --preset ycsb-b --mix get=950000,put=50000 --closed -c 1 -n 50"), 0)
        .await;
    let [from_file, from_preset] = [from_file, recorded(&folder).1].map(|mut configuration| {
        let mut workload = configuration["load"]["workload"].take();
        workload["tag"].take();
        workload
    });
    assert!(from_file["keys"] == 1000 && from_file == from_preset, "{from_file} {from_preset}");
    ends(&folder, WORKLOAD_B, &format!("{line} --ycsb file --rate 500"), 0).await;
    assert!(!recorded(&folder).0.contains("--closed"));
    let stub = Stub::start(1).await;
    let line = format!("load --endpoints {} --ycsb file --key-space 20", stub.endpoints()[0]);
    assert!(ends(&folder, WORKLOAD_B, &line, 0).await.contains("20 records written"));
}

#[tokio::test]
async fn a_load_that_runs_until_it_is_stopped_ends_with_the_result_of_its_thresholds() {
    for (threshold, code) in [("errors:count<1", 0), ("goodput:count>1m", 99)] {
        let (stub, folder) = (Stub::start(1).await, TempDir::new().unwrap());
        let line = format!(
            "run --endpoints {} --rate 200 --timeout 1m --until-stopped -t {threshold} -o run",
            stub.endpoints()[0]
        );
        let mut command = loadgen(&words(&line));
        let child =
            command.current_dir(&folder).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        until(|| stub.executed() >= 60).await;
        kill(Pid::from_raw(child.id().unwrap() as i32), Signal::SIGTERM).unwrap();
        let output = timeout(TEST_TIMEOUT, child.wait_with_output()).await.unwrap().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        let run = RunFolder::open(folder.path().join("run")).unwrap();
        assert!(!run.read_manifest().unwrap().unwrap().partial);
        let load = run.read_load().unwrap().unwrap();
        assert!(load.counts.ok >= 50 && load.counts.ok == load.planned, "{:?}", load.counts);
    }
}
