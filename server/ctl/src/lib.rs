//! Internal: `server ctl`, which inspects and changes a running cluster and finds the leader by itself. Everything here may
//! change with any release.
//!
//! It is a client: it knows the gRPC interface, and nothing of a node's internals. The public modules are what it shares with `server`.
//!
//! Exit codes: 0 done, 1 the cluster refused or timed out, or `status` found a problem, 2 bad flags, 5 no node was
//! reachable, or a backup could not be written.

pub mod address;
pub mod causes;
mod client;
mod health;
pub mod plural;
pub mod problems;
mod show;
pub mod support;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use edges::{say, streams};
use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::membership_service_client::MembershipServiceClient;
use proto::raft::{
    AddMemberRequest, DumpStateRequest, GetMembershipRequest, PromoteMemberRequest, RemoveMemberRequest,
    TakeSnapshotRequest, TransferLeadershipRequest, UpdateMemberRequest,
};
use serde_json::json;
use tokio::time::sleep;

use address::PeerAddress;
use client::{BackupArgs, Client, CtlError, Purpose};
use health::Health;
use support::Files;

/// An index in the log.
type Index = u64;

/// Delay between the attempts of `status`. With `--wait`, a member may lack what was committed since the previous attempt.
const STATUS_RETRY_DELAY: Duration = Duration::from_millis(500);
/// Writes may fail for this long before `status` reports it: disks stall, and a leader with a full disk transfers
/// leadership.
const WRITE_STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Inspect or manage a running cluster.
#[derive(Debug, Args)]
pub struct CtlArgs {
    /// Addresses of some nodes, separated by commas. Other nodes are found through them.
    #[arg(
        long,
        visible_alias = "endpoints",
        global = true,
        value_name = "HOST:PORT",
        value_delimiter = ',',
        default_value = "localhost:50051"
    )]
    endpoint: Vec<PeerAddress>,

    /// File with the admin token, for nodes started with --admin-token-file.
    #[arg(long, global = true, value_name = "FILE")]
    token_file: Option<PathBuf>,

    /// Certificate authority (PEM) of the nodes, for clusters with TLS.
    #[arg(long, global = true, value_name = "FILE")]
    tls_ca: Option<PathBuf>,

    /// Client certificate (PEM), for nodes that require one.
    #[arg(long, global = true, value_name = "FILE", requires_all = ["tls_key", "tls_ca"])]
    tls_cert: Option<PathBuf>,

    /// Private key of the certificate (PEM).
    #[arg(long, global = true, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,

    /// How long to keep trying.
    #[arg(long, global = true, value_name = "DURATION", default_value = "10s", value_parser = edges::units::duration)]
    timeout: Duration,

    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,

    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show role, term, progress and problems of every node.
    ///
    /// Exit codes: 0 the nodes of --endpoint belong to one cluster, most of its voters follow its leader, it accepts
    /// writes, and no nodes contradict each other; 1 one of these is not true, and the last line says why; 2 bad flags; 5 no node was reachable.
    ///
    /// Some nodes may be down or lack data even so. Use --wait before you stop the next node.
    Status {
        /// Wait until every member is up, follows the leader, has all data and can write to its disk, and all voters reach each other. If that takes longer
        /// than --timeout, exit with 1 and name the members that are not ready.
        #[arg(long)]
        wait: bool,
    },
    /// Show or change the members of the cluster.
    #[command(subcommand)]
    Member(Member),
    /// Transfer leadership to a node, or to the most up-to-date one.
    Transfer {
        /// Name of the node.
        node: Option<String>,
    },
    /// Take a snapshot on the first node of --endpoint, and compact its log.
    Snapshot,
    /// Write the whole state of the cluster to a file, for `server restore`. It includes all writes acknowledged
    /// before, and comes from the first node of --endpoint that can provide it.
    Backup(BackupArgs),
    /// Print the internal state of the first node of --endpoint as JSON: its log, members and digest.
    Dump {
        /// Index for the state digest; 0 for the last applied one. Old indexes may be unavailable.
        #[arg(long, value_name = "INDEX", default_value_t = 0)]
        digest_at: u64,
    },
}

#[derive(Debug, Subcommand)]
enum Member {
    /// List the members, from the configuration in the leader's log.
    List,
    /// Add a node, started with --join, as a learner: it replicates the log but does not vote.
    Add {
        /// Name of the node.
        node: String,
        /// Address at which peers and clients reach the node.
        address: PeerAddress,
        #[command(flatten)]
        only: Precondition,
    },
    /// Make a learner that has caught up a voter.
    Promote {
        /// Name of the node.
        node: String,
        #[command(flatten)]
        only: Precondition,
    },
    /// Change the address of a node, if the node responds there. A node that restarts at a new address reports it by itself; use this
    /// for addresses that it does not know, such as proxy addresses.
    Update {
        /// Name of the node.
        node: String,
        /// Address at which peers and clients reach the node.
        address: PeerAddress,
        /// Change the address without a response: the node is down, or the address does not work from here.
        #[arg(long)]
        no_check: bool,
        #[command(flatten)]
        only: Precondition,
    },
    /// Remove a node, even the leader. Its name cannot be used again.
    Remove {
        /// Name of the node.
        node: String,
        #[command(flatten)]
        only: Precondition,
    },
}

/// The precondition of a membership change.
#[derive(Debug, Args)]
struct Precondition {
    /// Fail if the members have changed since `member list` showed the configuration at this index.
    #[arg(long = "if-index", value_name = "INDEX")]
    index: Option<u64>,
}

/// Runs a command and prints its result.
pub fn run(args: CtlArgs, files: &dyn Files) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            say!("error: cannot start the runtime: {error}");
            return ExitCode::from(5);
        }
    };
    let json = args.json;
    match runtime.block_on(execute(args, files)) {
        Ok(done) => {
            streams::print(format!("{}\n", done.text.trim_end()));
            done.exit_code
        }
        Err(error) if json => {
            streams::say_whole(json!({"error": error.to_string(), "kind": error.kind()}));
            ExitCode::from(error.exit_code())
        }
        Err(error) => {
            say!("error: {error}");
            ExitCode::from(error.exit_code())
        }
    }
}

/// The output and the exit code of a command.
struct Output {
    text: String,
    exit_code: ExitCode,
}

impl From<String> for Output {
    fn from(text: String) -> Output {
        Output { text, exit_code: ExitCode::SUCCESS }
    }
}

async fn execute(args: CtlArgs, files: &dyn Files) -> Result<Output, CtlError> {
    let token = args.token_file.as_deref().map(|file| files.token(file)).transpose();
    let token = token.map_err(CtlError::Usage)?;
    let endpoints: Vec<String> = args.endpoint.iter().map(|endpoint| endpoint.address.clone()).collect();
    let make_endpoint = files.tls(args.tls_ca.as_deref(), args.tls_cert.as_deref(), args.tls_key.as_deref());
    let mut client = Client::new(
        endpoints.clone(),
        token,
        make_endpoint.map_err(CtlError::Usage)?,
        args.tls_ca.is_some(),
        args.timeout,
    );
    let json = args.json;
    match args.command {
        Command::Status { wait } => {
            let health = check_health(&client, &endpoints, args.timeout, wait).await?;
            let text = if json { show::status_json(&health) } else { show::status(&health) };
            let exit_code = ExitCode::from(u8::from(health.problem.is_some()));
            Ok(Output { text, exit_code })
        }
        Command::Dump { digest_at } => {
            let request = DumpStateRequest { digest_index: digest_at };
            let dump = client.dump(request).await?;
            Ok(show::dump_json(&dump).into())
        }
        Command::Snapshot => {
            let taken = client.take_snapshot(TakeSnapshotRequest {}).await?;
            let node = taken.header.unwrap_or_default().node_id;
            let (index, bytes) = (taken.last_index, taken.bytes);
            let text = if json {
                json!({"node_id": node, "last_index": index, "last_term": taken.last_term, "bytes": bytes})
                    .to_string()
            } else {
                format!("{node} has a snapshot up to index {index}, {bytes} bytes")
            };
            Ok(text.into())
        }
        Command::Backup(args) => Ok(client.backup(&args, files).await?.show(json).into()),
        Command::Transfer { node } => {
            let node_id = node.unwrap_or_default();
            let request = TransferLeadershipRequest { node_id };
            let done = client.on_leader(Purpose::Transfer, &request, |channel, request| async move {
                AdminServiceClient::new(channel).transfer_leadership(request).await
            });
            let done = done.await?;
            let (leader, term) = (done.leader_id, done.header.unwrap_or_default().term);
            let text = if json {
                json!({"leader_id": leader, "term": term}).to_string()
            } else {
                format!("{leader} leads now, in term {term}")
            };
            Ok(text.into())
        }
        Command::Member(member) => Ok(change_member(&mut client, member, json).await?.into()),
    }
}

/// The health of the cluster. With `wait`, retries until every member is ready, or until the timeout.
async fn check_health(
    client: &Client,
    endpoints: &[String],
    timeout: Duration,
    wait: bool,
) -> Result<Health, CtlError> {
    let started = Instant::now();
    let mut committed = wait.then_some(Index::MAX);
    loop {
        let found = client.health().await;
        let found = found.map(|((nodes, reported), leader)| {
            Health::new(endpoints, nodes, reported, leader, committed.as_mut())
        });
        let retry_for = match &found {
            Ok(health) if health.problem.is_none() => Duration::ZERO,
            _ if wait => timeout,
            Ok(health) if health.leader.is_some() => timeout.min(WRITE_STALL_TIMEOUT),
            _ => Duration::ZERO,
        };
        if started.elapsed() >= retry_for {
            return found;
        }
        sleep(STATUS_RETRY_DELAY).await;
    }
}

async fn change_member(client: &mut Client, member: Member, json: bool) -> Result<String, CtlError> {
    let (changed, what) = match member {
        Member::List => {
            let request = GetMembershipRequest {};
            let found = client.on_leader(Purpose::Read, &request, |channel, request| async move {
                AdminServiceClient::new(channel).get_membership(request).await
            });
            let found = found.await?;
            return Ok(if json { show::members_json(&found) } else { show::members(&found) });
        }
        Member::Add { node, address, only } => {
            let missing = match client.answers(&address.address).await {
                Ok(()) => String::new(),
                Err(why) => format!(
                    "; no node responds at {} yet ({why}): start it there with --join",
                    address.address
                ),
            };
            let what = format!("{node} is a learner now; promote it when it has caught up{missing}");
            let request =
                AddMemberRequest { node_id: node, address: address.address, expected_index: only.index };
            let done = client.on_leader(Purpose::Change, &request, |channel, request| async move {
                AdminServiceClient::new(channel).add_member(request).await
            });
            (done.await?, what)
        }
        Member::Promote { node, only } => {
            let what = format!("{node} votes now");
            let request = PromoteMemberRequest { node_id: node, expected_index: only.index };
            let done = client.on_leader(Purpose::Change, &request, |channel, request| async move {
                AdminServiceClient::new(channel).promote_member(request).await
            });
            (done.await?, what)
        }
        Member::Update { node, address, no_check, only } => {
            if !no_check {
                client.check_address(&node, &address.address).await?;
            }
            let what = format!("{node} is reached at {} now", address.address);
            let request =
                UpdateMemberRequest { node_id: node, address: address.address, expected_index: only.index };
            let done = client.on_leader(Purpose::Change, &request, |channel, request| async move {
                MembershipServiceClient::new(channel).update_member(request).await
            });
            (done.await?, what)
        }
        Member::Remove { node, only } => {
            let what = format!("{node} is removed; stop it");
            let request = RemoveMemberRequest { node_id: node, expected_index: only.index };
            let done = client.on_leader(Purpose::Change, &request, |channel, request| async move {
                AdminServiceClient::new(channel).remove_member(request).await
            });
            (done.await?, what)
        }
    };
    Ok(if json {
        json!({"index": changed.index}).to_string()
    } else {
        format!("{what} (configuration at index {})", changed.index)
    })
}
