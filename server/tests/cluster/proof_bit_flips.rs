//! A flipped bit anywhere in one node's files never changes what the cluster answers.
//!
//! Each round: one node of three is stopped, one bit of one of its files is flipped, and it is started again. It may
//! refuse to start (exit codes 2, 5 and 6) or join. Whatever it does, every key must read right through every node that
//! answers, writes go on, and a node that joined has the digest of the others.
//!
//! A node that refused gets its directory back from a copy, which is safe because it has sent no message since. One that joined keeps
//! its directory: restoring an older copy would be a fault of another kind.
//!
//! `WHITEWATER_ROUNDS` says how many further flips, `WHITEWATER_SEED` repeats the choices.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{Cluster, copy_dir, eventually};
use crate::proof_support::read;
use crate::wal_support::Rng;
use nix::sys::signal::Signal;

/// One for each kind of file.
const FLIPS: usize = 8;
const KEYS: usize = 24;
/// Writes between two flips, so that there is something new to lose.
const WRITES: usize = 60;

/// Files of a data directory with something in them that a node reads.
fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        for item in fs::read_dir(&folder).unwrap() {
            let path = item.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if fs::metadata(&path).unwrap().len() > 0 && !is_set_aside(&path) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Damaged files are kept for people; no node reads them again.
fn is_set_aside(path: &Path) -> bool {
    path.file_name().unwrap().to_string_lossy().starts_with("damaged-")
}

/// What a file is for: its name without numbers.
fn kind(path: &Path) -> String {
    let name = path.file_name().unwrap().to_string_lossy();
    name.chars().filter(|c| !c.is_ascii_digit()).collect()
}

/// A random offset in a file: in its header, near the end of the data, anywhere in between, or in the trailing zeros.
fn position(random: &mut Rng, bytes: &[u8]) -> usize {
    let written = bytes.iter().rposition(|byte| *byte != 0).map_or(1, |at| at + 1);
    let at = match random.below(8) {
        0 | 1 => random.below(64),
        2 | 3 => written as u64 - 1 - random.below(written.min(512) as u64),
        4 => random.below(bytes.len() as u64),
        _ => random.below(written as u64),
    };
    (at as usize).min(bytes.len() - 1)
}

#[derive(Debug, PartialEq)]
enum StartOutcome {
    Refused,
    Joined,
}

/// Whether the started node joined the cluster or refused to run.
async fn outcome(cluster: &mut Cluster, at: usize) -> StartOutcome {
    eventually("the damaged node to make up its mind", async || {
        if let Some(status) = cluster.node(at).ended() {
            let code = status.code();
            assert!(matches!(code, Some(2 | 5 | 6)), "ended with {status}: {}", cluster.node(at).log());
            return Ok(StartOutcome::Refused);
        }
        match cluster.status(at).await {
            Ok(status) if !status.leader_id.is_empty() => Ok(StartOutcome::Joined),
            Ok(_) => Err("it knows no leader".to_owned()),
            Err(status) => Err(status.to_string()),
        }
    })
    .await
}

/// Reads every key through these nodes.
async fn check(cluster: &Cluster, nodes: &[usize], expected: &BTreeMap<String, String>) {
    for at in nodes {
        for (key, value) in expected {
            let what = format!("node {at} to read {key}");
            let (found, _, read) =
                eventually(&what, async || read(&mut cluster.client(*at), key).await).await;
            assert_eq!((found, &read), (true, value), "{key} through node {at}");
        }
    }
}

#[tokio::test]
async fn a_flipped_bit_never_changes_what_the_cluster_answers() {
    let mut random = Rng::new(testkit::seed());
    let flags = "--election-timeout 100ms --snapshot-entries 40 --snapshot-trailing 20";
    let mut cluster = Cluster::start_with(3, flags).await;
    cluster.leader().await;
    let mut expected = BTreeMap::new();
    let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
    for round in 0..FLIPS + testkit::rounds(0) as usize {
        let mut cluster_client = cluster.cluster_client();
        for number in 0..WRITES {
            let (key, value) = (format!("key {}", number % KEYS), format!("{round}/{number}"));
            cluster_client.put(&key, &value).await;
            expected.insert(key, value);
        }
        let victim = round % 3;
        match random.below(2) {
            0 => cluster.kill(victim),
            _ => {
                cluster.node(victim).signal(Signal::SIGTERM);
                cluster.node(victim).exit().await;
            }
        }
        flip_and_check(&mut cluster, victim, &mut random, &mut kinds, &mut expected).await;
    }
    println!("flips by kind of file: {kinds:?}");
    assert!(kinds.len() >= 3, "only {kinds:?}");
}

async fn flip_and_check(
    cluster: &mut Cluster,
    victim: usize,
    random: &mut Rng,
    kinds: &mut BTreeMap<String, usize>,
    expected: &mut BTreeMap<String, String>,
) {
    let dir = cluster.data_dir(victim);
    let copies = tempfile::tempdir().unwrap();
    copy_dir(&dir, copies.path());
    let files = files(&dir);
    // Choose the kind of file with the fewest flips so far: there are many segments, but only one identity.
    let fewest = files.iter().map(|path| kinds.get(&kind(path)).copied().unwrap_or(0)).min().unwrap();
    let rare: Vec<&PathBuf> =
        files.iter().filter(|path| kinds.get(&kind(path)).copied().unwrap_or(0) == fewest).collect();
    let path = *random.choose(&rare);
    *kinds.entry(kind(path)).or_default() += 1;
    let mut bytes = fs::read(path).unwrap();
    let (at, bit) = (position(random, &bytes), random.below(8));
    bytes[at] ^= 1 << bit;
    fs::write(path, bytes).unwrap();

    cluster.launch(victim);
    let started = outcome(cluster, victim).await;
    println!("bit {bit} of byte {at} of {}: {started:?}", path.display());
    let others: Vec<usize> = (0..3).filter(|at| *at != victim).collect();
    check(cluster, &others, expected).await;
    for number in 0..10 {
        let (key, value) = (format!("key {number}"), format!("after {started:?} {at}/{number}"));
        cluster.cluster_client().put(&key, &value).await;
        expected.insert(key, value);
    }
    if started == StartOutcome::Refused {
        fs::remove_dir_all(&dir).unwrap();
        copy_dir(copies.path(), &dir);
        cluster.launch(victim);
    }
    cluster.leader().await;
    check(cluster, &[0, 1, 2], expected).await;
    cluster.converge().await;
    eventually("it to have everything back", async || {
        let suspect = cluster.status(victim).await.unwrap().suspect_index;
        (suspect == 0).then_some(()).ok_or(suspect)
    })
    .await;
}
