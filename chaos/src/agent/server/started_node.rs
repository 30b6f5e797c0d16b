//! A node that was started on this host.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use serde_json::Value;

use super::nodes::{json, node_error, process_error};
use crate::agent::NodeOrder;
use crate::cluster::{self, ClusterError, Exit, FolderCopy, LocalProcess};

/// A prepared node.
pub(super) struct StartedNode {
    process: LocalProcess,
    /// Copies of its data by number.
    copies: BTreeMap<u32, FolderCopy>,
}

impl StartedNode {
    pub(super) fn new(process: LocalProcess) -> StartedNode {
        StartedNode {
            process,
            copies: BTreeMap::new(),
        }
    }

    pub(super) fn process(&self) -> &LocalProcess {
        &self.process
    }

    /// Kills it if it runs.
    pub(super) async fn kill(&mut self) -> Result<(), ClusterError> {
        match self.process.pid() {
            Some(_) => self.process.kill().await.map(drop),
            None => Ok(()),
        }
    }

    /// `folder` holds those of all nodes.
    pub(super) async fn carry_out(&mut self, order: NodeOrder, folder: &Path) -> Result<Value, ClusterError> {
        let process = &mut self.process;
        match order {
            NodeOrder::Prepare(_) => Err(process_error(process.name(), "is still running")),
            NodeOrder::AddArgument(argument) => {
                process.add_argument(&argument);
                Ok(Value::Null)
            }
            NodeOrder::Start => process.start().await.map(json),
            NodeOrder::Ready => process.ready().await.map(json),
            NodeOrder::Kill => process.kill().await.map(json),
            NodeOrder::Stop => process.stop().await.map(json),
            NodeOrder::Pause => process.pause().await.map(json),
            NodeOrder::PauseUnlessExiting => process.pause_unless_exiting().await.map(json),
            NodeOrder::Resume => process.resume().await.map(json),
            NodeOrder::CutPower { torn } => process.cut_power(torn).await.map(json),
            NodeOrder::AwaitPowerOff => process.await_power_off().await.map(json),
            NodeOrder::SendCommand(command) => process.send_command(command).await.map(json),
            NodeOrder::Answer => process.timed_answer().await.map(json),
            NodeOrder::LastAnswer => Ok(json(process.last_answer().await)),
            NodeOrder::AllowExit(exit_code) => {
                process.allow_exit(exit_code);
                Ok(Value::Null)
            }
            NodeOrder::AllowedExit { wait } => {
                let exit = process.allowed_exit(wait).await?;
                Ok(json(exit.map(Exit::into_raw)))
            }
            NodeOrder::EndedByItself => Ok(json(process.ended_by_itself().map(|exit| {
                let exit = exit.map(Exit::into_raw);
                exit.map_err(|error| node_error(&error, folder))
            }))),
            NodeOrder::CopyData(number) => {
                let copy = process.copy_data().await?;
                self.copies.insert(number, copy);
                Ok(Value::Null)
            }
            NodeOrder::RestoreCopy(number) => match self.copies.remove(&number) {
                Some(copy) => copy.restore().map(json),
                None => Err(process_error(process.name(), "has no such copy of its data")),
            },
            NodeOrder::DropCopy(number) => {
                self.copies.remove(&number);
                Ok(Value::Null)
            }
            NodeOrder::ReadByte { file, offset } => {
                let byte = read_byte(&folder.join(process.name()), &file, offset);
                byte.map(json).map_err(|error| {
                    let what = format!("cannot read {}: {error}", file.display());
                    process_error(process.name(), &what)
                })
            }
            NodeOrder::ReadLog => process.read_log().map(json),
            NodeOrder::End => process.end().await.map(json),
        }
    }
}

/// Reads a byte of a file that has to be inside of this folder.
fn read_byte(folder: &Path, file: &Path, offset: u64) -> io::Result<u8> {
    let file = fs::canonicalize(folder.join(file))?;
    if !file.starts_with(folder) {
        return Err(io::Error::other("it is not a file of this node"));
    }
    cluster::read_byte(&file, offset)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::path::PathBuf;

    use super::*;

    #[test]
    fn only_files_of_the_node_are_read() {
        let host = tempfile::tempdir().unwrap();
        let host = fs::canonicalize(host.path()).unwrap();
        let node = host.join("n1");
        fs::create_dir(&node).unwrap();
        for file in ["n1/log", "n10", "secret"] {
            fs::write(host.join(file), "ab").unwrap();
        }
        let read = |file: PathBuf, offset| read_byte(&node, &file, offset).ok();
        assert_eq!(read(node.join("log"), 1), Some(b'b'));
        assert_eq!(read(node.join("log"), 2), None, "it ends before");
        for file in [host.join("n10"), node.join("../secret"), node.join("missing")] {
            assert_eq!(read(file, 0), None);
        }
    }
}
