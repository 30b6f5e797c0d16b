//! The data of all nodes before their first start: made once, and copied.
//!
//! The first node founds its cluster before the copies are made. They then know a position in its order of writes, so the nodes only need
//! what came after it. Otherwise each of them would fetch everything from another node.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use super::observe::Status;
use super::{TEMPORARY_FILES, USER, is_root};
use crate::store::full_path;
use crate::target::{Exit, NodeSpec, Plan};

/// For the first start, and for the stop after it.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Creates the data of all nodes. `first` is the command that starts the first one.
pub(super) async fn prepare(plan: &Plan, first: std::process::Command) -> Result<(), String> {
    let node_spec = &plan.seats[0];
    let data = full_path(&node_spec.data);
    check_access(&data)?;
    // The script splits a path at its blanks, and would change the owner of other directories.
    let failed = |error| {
        format!(
            "cannot link to {} from a temporary directory: {error}",
            data.display()
        )
    };
    let open = Permissions::from_mode(0o755);
    let short = tempfile::Builder::new()
        .permissions(open)
        .tempdir_in("/tmp")
        .map_err(failed)?;
    let link = short.path().join("data");
    symlink(&data, &link).map_err(failed)?;
    let mut create = Command::new("mariadb-install-db");
    create
        .args([
            "--no-defaults",
            "--auth-root-authentication-method=normal",
            "--skip-test-db",
        ])
        .arg(format!("--datadir={}/", link.display()));
    if is_root() {
        create.arg(format!("--user={USER}")).env_remove(TEMPORARY_FILES);
    }
    run(create).await?;
    found_cluster(node_spec, first.into()).await?;
    for other in &plan.seats[1..] {
        copy(&data, &other.data).await?;
    }
    Ok(())
}

/// The servers of root run as another user, who must be able to enter all directories above the data.
fn check_access(data: &Path) -> Result<(), String> {
    const OTHERS_ENTER: u32 = 0o1;
    let is_closed = |folder: &&Path| fs::metadata(folder).is_ok_and(|about| about.mode() & OTHERS_ENTER == 0);
    match data.ancestors().skip(1).find(is_closed) {
        Some(closed) if is_root() => Err(format!(
            "the user `{USER}`, as whom MariaDB runs, cannot enter {}; choose another directory (--out for chaos, TMPDIR for loadgen), or do not run as root",
            closed.display()
        )),
        _ => Ok(()),
    }
}

/// Runs a program to its end.
async fn run(mut command: Command) -> Result<(), String> {
    let name = command.as_std().get_program().display().to_string();
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
    let output = output.map_err(|error| format!("cannot run {name}: {error}"))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(format!(
            "{name} failed ({}): {}",
            Exit::from(output.status),
            String::from_utf8_lossy(&output.stderr).trim()
        ))
    }
}

/// Starts the first node, waits until it serves, and stops it.
async fn found_cluster(node_spec: &NodeSpec, mut command: Command) -> Result<(), String> {
    let failed = |what: &str| {
        format!(
            "the first node {what}; last lines of its log: {}",
            node_spec.log_tail()
        )
    };
    let log = File::create(&node_spec.log).map_err(|error| failed(&format!("has no log: {error}")))?;
    let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    let mut node = command
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| failed(&format!("cannot be started: {error}")))?;
    let address = node_spec.address();
    tokio::select! {
        () = wait_until_ready(&address) => {}
        _ = node.wait() => return Err(failed("ended at its first start")),
        () = sleep(FOUNDING_TIMEOUT) => return Err(failed("did not respond after its first start")),
    }
    if let Some(pid) = node.id() {
        // If it has just ended, the next start will show why.
        let _ = kill(Pid::from_raw(pid as i32), Signal::SIGTERM);
    }
    match timeout(FOUNDING_TIMEOUT, node.wait()).await {
        Ok(Ok(status)) if status.success() => Ok(()),
        _ => Err(failed("did not stop in order after its first start")),
    }
}

async fn wait_until_ready(address: &str) {
    while !Status::ask(address).await.is_some_and(|status| status.is_ready) {
        sleep(POLL_INTERVAL).await;
    }
}

/// Copies the data of the first node. Only that one may found the cluster.
async fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let mut copy = Command::new("cp");
    copy.args(["--archive", "--no-target-directory"])
        .arg(from)
        .arg(to);
    run(copy).await?;
    let state = to.join("grastate.dat");
    let changed = fs::read_to_string(&state)
        .map(|text| text.replace("safe_to_bootstrap: 1", "safe_to_bootstrap: 0"))
        .and_then(|text| fs::write(&state, text));
    changed.map_err(|error| format!("cannot change {}: {error}", state.display()))
}
