//! Returns the files of the nodes.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use proto::chaos::FilePart;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tonic::Status;
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;

use crate::agent::upload::UPLOADS;

/// The most data in a piece of a file.
const PART_BYTES_MAX: usize = 64 << 10;
const PARTS_QUEUED_MAX: usize = 16;
/// The name of the data directory inside a node's directory.
const DATA: &str = "data";

type Parts = mpsc::Sender<Result<FilePart, Status>>;

/// Reads the files of all nodes, whose directories are in `nodes`; with `logs_only`, without their data. Sockets and
/// pipes are left out. The first file that cannot be read ends the stream.
pub(super) fn read_files(nodes: PathBuf, logs_only: bool) -> ReceiverStream<Result<FilePart, Status>> {
    let (parts, stream) = mpsc::channel(PARTS_QUEUED_MAX);
    spawn_blocking(move || {
        if let Err((path, error)) = send_folders(&nodes, logs_only, &parts) {
            let what = format!("cannot read {}: {error}", path.display());
            // If this fails, nobody waits for the files any more.
            let _ = parts.blocking_send(Err(Status::failed_precondition(what)));
        }
    });
    ReceiverStream::new(stream)
}

fn send_folders(root: &Path, logs_only: bool, parts: &Parts) -> Result<(), (PathBuf, io::Error)> {
    // Breadth first: the logs of all nodes come before their data, which may have a file that cannot be read.
    let mut folders = VecDeque::from([root.to_owned()]);
    while let Some(folder) = folders.pop_front() {
        let is_node = folder.parent() == Some(root);
        let failed = |error| (folder.clone(), error);
        for entry in fs::read_dir(&folder).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let path = entry.path();
            if (logs_only && is_node && path.ends_with(DATA)) || path == root.join(UPLOADS) {
                continue;
            }
            // A link to a directory may lead anywhere.
            if entry.file_type().map_err(failed)?.is_dir() {
                folders.push_back(path);
            } else if folder != root && path.is_file() {
                send_file(root, &path, parts).map_err(|error| (path, error))?;
            }
        }
    }
    Ok(())
}

fn send_file(root: &Path, path: &Path, parts: &Parts) -> io::Result<()> {
    let name = path.strip_prefix(root).unwrap_or(path).to_string_lossy().into_owned();
    let mut file = File::open(path)?;
    let mut is_first = true;
    loop {
        let mut data = Vec::with_capacity(PART_BYTES_MAX);
        let mut part = file.by_ref().take(PART_BYTES_MAX as u64);
        if part.read_to_end(&mut data)? == 0 && !is_first {
            return Ok(());
        }
        is_first = false;
        let part = FilePart { path: name.clone(), data: data.into() };
        let sent = parts.blocking_send(Ok(part));
        sent.map_err(|_| io::ErrorKind::BrokenPipe)?;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::os::unix::fs::symlink;
    use std::os::unix::net::UnixListener;

    use tonic::codegen::tokio_stream::StreamExt;

    use super::*;

    /// All files that arrive, and the error that has ended the stream.
    async fn read(nodes: &Path, logs_only: bool) -> (BTreeMap<String, Vec<u8>>, Option<Status>) {
        let mut files: BTreeMap<String, Vec<u8>> = BTreeMap::new();
        let mut parts = read_files(nodes.to_owned(), logs_only);
        while let Some(part) = parts.next().await {
            match part {
                Ok(FilePart { path, data }) => {
                    assert!(data.len() <= PART_BYTES_MAX);
                    files.entry(path).or_default().extend(&data);
                }
                Err(error) => return (files, Some(error)),
            }
        }
        (files, None)
    }

    #[tokio::test]
    async fn files_arrive_in_pieces_with_or_without_the_data() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = folder.path();
        let long: Vec<u8> = (0..3 * PART_BYTES_MAX + 1).map(|number| number as u8).collect();
        fs::create_dir_all(nodes.join("n1/data/wal")).unwrap();
        fs::write(nodes.join("n1/data/wal/1"), &long).unwrap();
        fs::write(nodes.join("n1/log"), "").unwrap();
        fs::write(nodes.join("in-use"), "belongs to no node").unwrap();
        let _socket = UnixListener::bind(nodes.join("n1/socket")).unwrap();

        let log = ("n1/log".to_owned(), Vec::new());
        let data = ("n1/data/wal/1".to_owned(), long);
        for (logs_only, expected) in [(true, vec![log.clone()]), (false, vec![log, data])] {
            let (files, error) = read(nodes, logs_only).await;
            assert!(error.is_none(), "{error:?}");
            assert!(files == BTreeMap::from_iter(expected), "{logs_only}");
        }
    }

    #[tokio::test]
    async fn a_file_that_cannot_be_read_is_named_and_keeps_no_log_back() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = folder.path();
        for node in ["n1", "n4"] {
            fs::create_dir_all(nodes.join(node).join(DATA)).unwrap();
            fs::write(nodes.join(node).join("log"), node).unwrap();
            // Nothing is mapped at address 0, so even root cannot read it.
            symlink("/proc/self/mem", nodes.join(node).join("data/broken")).unwrap();
        }
        let (files, error) = read(nodes, false).await;
        assert!(error.unwrap().message().contains("data/broken"));
        assert!(files.contains_key("n1/log") && files.contains_key("n4/log"));
        let (_, error) = read(Path::new("/no/such/nodes"), false).await;
        assert!(error.unwrap().message().contains("/no/such/nodes"));
    }
}
