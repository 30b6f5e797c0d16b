//! `server ctl backup`: writes the state of a running cluster to a file.
//!
//! The data goes to a temporary file, and is read back and checked as by a node. Only then it is renamed, or copied to a pipe or a device.
//! After any error, no file is left behind.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use edges::output::{Destination, StagedFile};
use edges::signals::{STOP, Signal, Signals};
use proto::raft::maintenance_service_client::MaintenanceServiceClient;
use proto::raft::{BackupChunk, BackupHead, BackupRequest};
use serde_json::json;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Streaming};

use super::{Client, CtlError, Purpose, RETRY_DELAY, reasons};
use crate::causes::causes;
use crate::plural::plural;
use crate::support::Files;

/// Timeout without data from a node, unless --timeout is longer: writing a large snapshot takes a while.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(60);

/// The target of a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct BackupArgs {
    /// File to write. It appears only when the backup is complete and checked, and only its owner may read it.
    ///
    /// `-` is standard output. For that, a pipe or a device, the backup is first checked in $TMPDIR.
    file: PathBuf,

    /// Replace an existing file.
    #[arg(long)]
    overwrite: bool,
}

/// A finished backup.
#[derive(Debug)]
pub(crate) struct Backup {
    file: PathBuf,
    head: BackupHead,
    keys: usize,
    sessions: usize,
    digest: u64,
}

/// Why a node provided no backup.
enum Failed {
    /// Another node may provide the backup, or this node on a retry.
    Temporary(String),
    /// Retrying cannot help.
    Permanent(CtlError),
}

impl From<CtlError> for Failed {
    fn from(error: CtlError) -> Failed {
        Failed::Permanent(error)
    }
}

impl Client {
    /// Fetches a backup from the first node that provides one, and writes the file.
    pub(crate) async fn backup(&self, args: &BackupArgs, files: &dyn Files) -> Result<Backup, CtlError> {
        // Open before signals are caught, because opening may wait for the reader of a pipe.
        let destination = args.open()?;
        let Ok(mut signals) = Signals::listen(&STOP) else {
            return Err(CtlError::File("cannot listen for signals".to_owned()));
        };
        let done = async {
            let (staged, backup) = self.fetch_from_any_node(args, &destination, files).await?;
            args.deliver(staged, &destination).await.map(|()| backup)
        };
        let left = if destination.is_file() { "nothing was written" } else { "the backup is incomplete" };
        // Dropping the future removes the temporary file.
        tokio::select! {
            done = done => done,
            signal = signals.recv() => Err(CtlError::Incomplete(match signal {
                Signal::SIGINT => format!("interrupted; {left}"),
                Signal::SIGHUP => format!("the terminal is gone; {left}"),
                _ => format!("terminated; {left}"),
            })),
        }
    }

    async fn fetch_from_any_node(
        &self,
        args: &BackupArgs,
        destination: &Destination,
        files: &dyn Files,
    ) -> Result<(StagedFile, Backup), CtlError> {
        let until = Instant::now() + self.timeout;
        let (mut errors, mut reached) = (BTreeMap::new(), false);
        for (tried, address) in self.endpoints.iter().cycle().enumerate() {
            // Try every node once, however long the first one took.
            if tried >= self.endpoints.len() && Instant::now() >= until {
                break;
            }
            let failed = match self.connect(address).await {
                Ok(channel) => {
                    reached = true;
                    self.fetch(
                        address,
                        MaintenanceServiceClient::new(channel),
                        args,
                        destination,
                        files,
                        until,
                    )
                    .await
                }
                Err(why) => Err(Failed::Temporary(why)),
            };
            match failed {
                Ok(backup) => return Ok(backup),
                Err(Failed::Permanent(error)) => return Err(error),
                Err(Failed::Temporary(why)) => drop(errors.insert(address, why)),
            }
            sleep(RETRY_DELAY).await;
        }
        let why = reasons(errors);
        Err(if reached {
            CtlError::Incomplete(format!("nothing was written; no node provided a backup: {why}"))
        } else {
            CtlError::Unreachable(why)
        })
    }

    async fn fetch(
        &self,
        address: &str,
        mut node: MaintenanceServiceClient<tonic::transport::Channel>,
        args: &BackupArgs,
        destination: &Destination,
        files: &dyn Files,
        until: Instant,
    ) -> Result<(StagedFile, Backup), Failed> {
        let mut request = self.authorised(BackupRequest {});
        let left = until.saturating_duration_since(Instant::now());
        // Limits the time until the response starts, not the transfer.
        request.set_timeout(left.max(self.answer_timeout()));
        let chunks = match node.backup(request).await {
            Ok(answer) => answer.into_inner(),
            Err(status) => {
                let permanent = [Code::Unauthenticated, Code::PermissionDenied, Code::Unimplemented];
                return Err(if permanent.contains(&status.code()) {
                    Failed::Permanent(self.refused(address, status, Purpose::Read).await)
                } else {
                    Failed::Temporary(self.describe(address, &status).await)
                });
            }
        };
        let mut staged = StagedFile::create(destination).map_err(|error| args.failed(&error))?;
        let head = self.receive(chunks, &mut staged).await?;
        let backup = args.check(&staged, files, head)?;
        Ok((staged, backup))
    }

    /// Writes the received data to the temporary file, and checks that it is complete.
    async fn receive(
        &self,
        mut chunks: Streaming<BackupChunk>,
        staged: &mut StagedFile,
    ) -> Result<BackupHead, Failed> {
        let receive_timeout = RECEIVE_TIMEOUT.max(self.timeout);
        let (mut head, mut received_bytes) = (None, 0);
        loop {
            let chunk = match timeout(receive_timeout, chunks.message()).await {
                Ok(Ok(chunk)) => chunk,
                Ok(Err(status)) => return Err(Failed::Temporary(status.message().to_owned())),
                Err(_) => {
                    return Err(Failed::Temporary(format!("it sent nothing for {receive_timeout:?}")));
                }
            };
            let Some(chunk) = chunk else { break };
            staged.write_all(&chunk.data).map_err(|error| {
                CtlError::File(format!("cannot write {}: {error}", staged.path().display()))
            })?;
            received_bytes += chunk.data.len() as u64;
            head = head.or(chunk.head);
        }
        let head: BackupHead = head.unwrap_or_default();
        if received_bytes == head.total_bytes && received_bytes > 0 {
            Ok(head)
        } else {
            let why = format!("it sent {received_bytes} of {} bytes", head.total_bytes);
            Err(Failed::Temporary(why))
        }
    }
}

impl BackupArgs {
    /// Checks the target before the transfer.
    fn open(&self) -> Result<Destination, CtlError> {
        let destination = Destination::open(&self.file).map_err(|error| self.failed(&error))?;
        if destination.is_terminal() {
            return Err(CtlError::Usage(
                "a backup is not text; redirect it to a file or a program".to_owned(),
            ));
        }
        if destination.existing_bytes().is_some() && !self.overwrite {
            return Err(self.failed(&io::ErrorKind::AlreadyExists.into()));
        }
        Ok(destination)
    }

    /// Reads the file back, and checks its checksums and the position that the node announced.
    fn check(&self, staged: &StagedFile, files: &dyn Files, head: BackupHead) -> Result<Backup, Failed> {
        let loaded = files.backup(staged.path()).map_err(|error| {
            Failed::Temporary(format!(
                "it sent damaged data{}; its newest snapshot may be damaged, so try another node",
                causes(&*error)
            ))
        })?;
        if (loaded.last_index, loaded.last_term) != (head.last_index, head.last_term) {
            let why = format!("it announced index {} and sent {}", head.last_index, loaded.last_index);
            return Err(Failed::Temporary(why));
        }
        Ok(Backup {
            file: self.file.clone(),
            head,
            keys: loaded.keys,
            sessions: loaded.sessions,
            digest: loaded.digest,
        })
    }

    async fn deliver(&self, staged: StagedFile, destination: &Destination) -> Result<(), CtlError> {
        let overwrite = self.overwrite;
        let delivered = if destination.is_file() {
            staged.deliver(overwrite)
        } else {
            // On a thread that nobody waits for, so that a signal ends the process even if the reader has stalled.
            let (sender, receiver) = oneshot::channel();
            std::thread::spawn(move || sender.send(staged.deliver(overwrite)));
            receiver.await.unwrap_or_else(|error| Err(io::Error::other(error)))
        };
        delivered.map_err(|error| self.failed(&error))
    }

    fn failed(&self, error: &io::Error) -> CtlError {
        use io::ErrorKind::{AlreadyExists, IsADirectory, NotADirectory, NotFound};
        let file = self.file.display();
        match error.kind() {
            AlreadyExists => CtlError::Usage(format!(
                "{file} exists already; choose another name, or replace it with --overwrite"
            )),
            IsADirectory | NotADirectory | NotFound => {
                CtlError::Usage(format!("cannot write {file}: {error}"))
            }
            _ => CtlError::File(format!("cannot write {file}: {error}")),
        }
    }
}

impl Backup {
    /// The result as text or JSON.
    pub(crate) fn show(&self, json: bool) -> String {
        let Backup { file, head, keys, sessions, digest } = self;
        let node = head.header.clone().unwrap_or_default().node_id;
        let (index, term, bytes) = (head.last_index, head.last_term, head.total_bytes);
        if json {
            json!({
                "file": file.display().to_string(),
                "node_id": node,
                "last_index": index,
                "last_term": term,
                "keys": keys,
                "sessions": sessions,
                "state_digest": format!("{digest:016x}"),
                "bytes": bytes,
            })
            .to_string()
        } else {
            let name = if file.as_os_str() == "-" { "the backup".into() } else { file.to_string_lossy() };
            format!(
                "{name} holds the state up to index {index} (term {term}), from {node}: {}, {}, {bytes} bytes",
                plural(keys, "key"),
                plural(sessions, "session")
            )
        }
    }
}
