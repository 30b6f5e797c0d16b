//! Errors in the identification of peers.

use std::path::PathBuf;

use super::recognition::{DataLoss, Process};
use crate::identity::IdentityError;

/// Why a peer was not identified.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MembersError {
    #[error(
        "{name} is not one of this cluster's nodes ({known}); start the right node with its own data \
         directory, or add {name} with `server ctl member add`"
    )]
    NotAMember { name: String, known: String },
    #[error("the node at {address} says it is {name}, but --peers calls it {expected}; correct --peers")]
    WrongName { address: String, name: String, expected: String },
    #[error("the node at {address} is this node itself; remove that address from --peers")]
    OwnAddress { address: String },
    #[error(
        "two nodes call themselves {name}: at {first} and at {second}; give one of them another --node-id"
    )]
    DuplicateName { name: String, first: String, second: String },
    #[error("the names {one} and {other} have the same hash; rename one of them")]
    SameHash { one: String, other: String },
    #[error(
        "another store uses the name {name}, whose own process is alive: stop the second process, or give it another --node-id and \
         an empty data directory and add it with `server ctl member add`"
    )]
    OtherStore {
        name: String,
        /// Whether there is a link to the first process. Always false if the second one is of the first release.
        is_second: bool,
    },
    #[error(
        "two processes call themselves {name} and have copies of one data directory: the one at {first} still runs, so the one at \
         {second} is refused. Stop the one whose --data-dir was made by copying, and remove that copy. The refused one may be the \
         original, if that was down when the copy was started"
    )]
    TwoProcesses { name: String, first: Process, second: Process },
    #[error(
        "another process calls itself {name}, and the first one is connected but does not answer: the other one has to wait until \
         that connection ends"
    )]
    NoAnswer { name: String },
    #[error(
        "{name} came back {}: it gets its data back from the leader and does not vote before",
        match loss {
            DataLoss::OtherStore(_) => "with another store, because its data directory was lost or replaced",
            DataLoss::Incarnation(_) => "with an older copy of its data directory",
        }
    )]
    LostData { name: String, loss: DataLoss },
    #[error(
        "{name} belongs to cluster {other}, this node to cluster {own}: they exchange nothing. Each may hold writes that the \
         other lacks, so delete neither before you know which one you need. Then correct --peers, or start the other node with an empty \
         data directory and add it with `server ctl member add`"
    )]
    OtherCluster { name: String, own: String, other: String },
    #[error("already connected through another address")]
    LinkedAlready,
    #[error(
        "{name} was removed from this cluster and cannot come back under that name; start a new node with an empty data \
         directory and another --node-id, and add it with `server ctl member add`"
    )]
    Removed { name: String },
    #[error(
        "{} is damaged: {line:?} is not a name with a store ID; remove this file, and the names are learned again", path.display()
    )]
    Damaged { path: PathBuf, line: String },
    #[error(transparent)]
    Disk(#[from] IdentityError),
}
