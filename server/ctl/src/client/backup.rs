//! `server ctl backup`: writes the state of a running cluster to a file.
//!
//! The data goes to a temporary file beside the target, is synced, and is read back and checked as by a node. Only then
//! it is renamed. After any error, nothing is left behind.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use proto::raft::maintenance_service_client::MaintenanceServiceClient;
use proto::raft::{BackupChunk, BackupHead, BackupRequest};
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};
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
    /// Another node may provide it, or this one later.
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
        args.check()?;
        let signals = [
            SignalKind::interrupt(),
            SignalKind::terminate(),
            SignalKind::hangup(),
        ]
        .map(signal);
        let [Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)] = signals else {
            return Err(CtlError::File("cannot listen for signals".to_owned()));
        };
        // Dropping the future removes the temporary file.
        tokio::select! {
            done = self.fetch_from_any_node(args, files) => done,
            _ = interrupt.recv() => Err(CtlError::Incomplete("interrupted; nothing was written".to_owned())),
            _ = hangup.recv() => Err(CtlError::Incomplete("the terminal is gone; nothing was written".to_owned())),
            _ = terminate.recv() => Err(CtlError::Incomplete("terminated; nothing was written".to_owned())),
        }
    }

    async fn fetch_from_any_node(&self, args: &BackupArgs, files: &dyn Files) -> Result<Backup, CtlError> {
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
                    self.fetch(MaintenanceServiceClient::new(channel), args, files, until)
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
        mut node: MaintenanceServiceClient<tonic::transport::Channel>,
        args: &BackupArgs,
        files: &dyn Files,
        until: Instant,
    ) -> Result<Backup, Failed> {
        let mut request = self.authorised(BackupRequest {});
        let left = until.saturating_duration_since(Instant::now());
        // Limits the time until the response starts, not the transfer.
        request.set_timeout(left.max(self.answer_timeout()));
        let chunks = match node.backup(request).await {
            Ok(answer) => answer.into_inner(),
            Err(status) => {
                let permanent = [Code::Unauthenticated, Code::PermissionDenied, Code::Unimplemented];
                return Err(if permanent.contains(&status.code()) {
                    Failed::Permanent(self.refused(status, Purpose::Read))
                } else {
                    Failed::Temporary(self.describe(&status))
                });
            }
        };
        let mut part = PartialFile::create(&args.file)?;
        let head = self.receive(chunks, &mut part).await?;
        part.sync()?;
        let backup = part.check(args, files, head)?;
        part.put_in_place(args)?;
        Ok(backup)
    }

    /// Writes the received data to the temporary file, and checks that it is complete.
    async fn receive(
        &self,
        mut chunks: Streaming<BackupChunk>,
        part: &mut PartialFile,
    ) -> Result<BackupHead, Failed> {
        let receive_timeout = RECEIVE_TIMEOUT.max(self.timeout);
        let (mut head, mut received_bytes) = (None, 0);
        loop {
            let chunk = match timeout(receive_timeout, chunks.message()).await {
                Ok(Ok(chunk)) => chunk,
                Ok(Err(status)) => return Err(Failed::Temporary(self.describe(&status))),
                Err(_) => {
                    return Err(Failed::Temporary(format!(
                        "it sent nothing for {receive_timeout:?}"
                    )));
                }
            };
            let Some(chunk) = chunk else { break };
            part.write(&chunk.data)?;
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
    fn check(&self) -> Result<(), CtlError> {
        let shown = self.file.display();
        let why = if self.file.is_dir() || self.file.file_name().is_none() {
            format!("{shown} is a directory; name the file to write")
        } else if !directory_of(&self.file).is_dir() {
            format!(
                "there is no directory {} to write the backup to",
                directory_of(&self.file).display()
            )
        } else if !self.overwrite && fs::symlink_metadata(&self.file).is_ok() {
            exists(&self.file)
        } else {
            return Ok(());
        };
        Err(CtlError::Usage(why))
    }
}

fn exists(file: &Path) -> String {
    format!(
        "{} exists already; choose another name, or replace it with --overwrite",
        file.display()
    )
}

fn directory_of(file: &Path) -> &Path {
    match file.parent() {
        Some(directory) if directory != Path::new("") => directory,
        _ => Path::new("."),
    }
}

/// The temporary file of a backup. Dropping it removes the file.
struct PartialFile {
    file: File,
    path: PathBuf,
}

impl PartialFile {
    /// Creates a new file beside the target, with a random name.
    fn create(wanted: &Path) -> Result<PartialFile, CtlError> {
        let mut name = wanted.file_name().unwrap_or_default().to_owned();
        let random = getrandom::u64().expect("the kernel provides random numbers");
        name.push(format!(".{random:016x}.part"));
        let path = wanted.with_file_name(name);
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)
            .map_err(|error| failed("create", &path, &error))?;
        Ok(PartialFile { file, path })
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), CtlError> {
        let written = self.file.write_all(bytes);
        written.map_err(|error| failed("write", &self.path, &error))
    }

    fn sync(&self) -> Result<(), CtlError> {
        let synced = self.file.sync_all();
        synced.map_err(|error| failed("sync", &self.path, &error))
    }

    /// Reads the file back, and checks its checksums and the position that the node announced.
    fn check(&self, args: &BackupArgs, files: &dyn Files, head: BackupHead) -> Result<Backup, Failed> {
        let loaded = files.backup(&self.path).map_err(|error| {
            Failed::Temporary(format!(
                "it sent damaged data{}; its newest snapshot may be damaged, so try another node",
                causes(&*error)
            ))
        })?;
        if (loaded.last_index, loaded.last_term) != (head.last_index, head.last_term) {
            let why = format!(
                "it announced index {} and sent {}",
                head.last_index, loaded.last_index
            );
            return Err(Failed::Temporary(why));
        }
        Ok(Backup {
            file: args.file.clone(),
            head,
            keys: loaded.keys,
            sessions: loaded.sessions,
            digest: loaded.digest,
        })
    }

    /// Renames the file to its target, durably.
    fn put_in_place(self, args: &BackupArgs) -> Result<(), CtlError> {
        let file = &args.file;
        let named = if args.overwrite {
            fs::rename(&self.path, file)
        } else {
            name_new(&self.path, file)
        };
        let sync_name = || match File::open(directory_of(file))?.sync_all() {
            // Some file systems, such as directories shared with a virtual machine, cannot.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
            synced => synced,
        };
        match named.and_then(|()| sync_name()) {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(CtlError::Usage(exists(file))),
            Err(error) => Err(failed("put in place", file, &error)),
        }
    }
}

/// Renames a file, but never replaces an existing one.
fn name_new(path: &Path, name: &Path) -> io::Result<()> {
    match fs::hard_link(path, name) {
        // The old name is removed when the temporary file is dropped.
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(error),
        // Some file systems have no hard links.
        Err(_) if fs::symlink_metadata(name).is_ok() => Err(io::ErrorKind::AlreadyExists.into()),
        Err(_) => fs::rename(path, name),
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        // The file is gone if it was renamed.
        let _ = fs::remove_file(&self.path);
    }
}

fn failed(action: &str, path: &Path, error: &io::Error) -> CtlError {
    CtlError::File(format!("cannot {action} {}: {error}", path.display()))
}

impl Backup {
    /// The result as text or JSON.
    pub(crate) fn show(&self, json: bool) -> String {
        let Backup {
            file,
            head,
            keys,
            sessions,
            digest,
        } = self;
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
            format!(
                "{} holds the state up to index {index} (term {term}), from {node}: {}, {}, {bytes} bytes",
                file.display(),
                plural(keys, "key"),
                plural(sessions, "session")
            )
        }
    }
}
