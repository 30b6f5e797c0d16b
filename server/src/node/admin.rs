//! Admin requests: translates them for the replica, and its outcomes into messages.

use tokio::sync::oneshot;

use super::requests::Failure;
use super::service::Service;
use crate::config::PeerAddress;
use crate::raft::{Change, ChangeRefused, Index, NodeId, Position, Term, TransferRefused};
use crate::replica::{AdminOutcome, AdminRefused, PendingRequest, SnapshotResult};
use crate::snapshot::Stored;

pub(crate) type Reply = oneshot::Sender<Result<AdminDone, Failure>>;

impl PendingRequest for Reply {
    fn is_cancelled(&self) -> bool {
        self.is_closed()
    }
}

/// An admin request.
pub enum Admin {
    /// Changes the members.
    Change {
        change: MemberChange,
        /// Make the change only if this is the index of the newest configuration.
        expected: Option<Index>,
    },
    /// Transfers leadership.
    Transfer {
        /// The new leader; `None` for the best candidate.
        name: Option<String>,
    },
    /// Takes a snapshot.
    Snapshot,
}

/// A change of the cluster's members.
#[expect(missing_docs, reason = "the names of the calls and their fields")]
pub enum MemberChange {
    Add { name: String, address: String },
    Promote { name: String },
    Remove { name: String },
    Update { name: String, address: String },
}

/// The result of a successful admin request.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "the fields of the responses")]
pub enum AdminDone {
    /// The configuration at this index is in effect.
    Changed {
        index: Index,
        term: Term,
    },
    /// Another node is the leader now.
    Transferred {
        term: Term,
        leader: String,
    },
    Snapshot {
        last: Position,
        bytes: u64,
    },
}

impl Service<'_> {
    /// Takes an admin request.
    pub fn on_admin(&mut self, admin: Admin, reply: Reply) {
        let begun = match admin {
            Admin::Snapshot => self.replica.request_snapshot(reply),
            Admin::Transfer { name } => {
                let to = name.map(|name| NodeId::of(&name));
                self.replica.transfer(to, reply)
            }
            Admin::Change { change, expected } => match self.checked(change) {
                Ok(change) => self.replica.change(change, expected, reply),
                Err(failure) => return drop(reply.send(Err(failure))),
            },
        };
        if let Err((reply, refused)) = begun {
            let _ = reply.send(Err(self.refusal(refused)));
        }
    }

    /// Reports the end of a snapshot to the replica, and answers the requests for it. `newest` is the snapshot that the disk has now, or
    /// why there is none.
    pub fn snapshot_ended(&mut self, result: SnapshotResult, newest: Result<&Stored, String>) {
        let done = newest
            .map_err(Failure::Failed)
            .map(|stored| AdminDone::Snapshot { last: stored.meta.last, bytes: stored.bytes });
        for reply in self.replica.snapshot_taken(result) {
            let _ = reply.send(done.clone());
        }
    }

    /// Validates a change and translates it for the log.
    fn checked(&self, change: MemberChange) -> Result<Change, Failure> {
        Ok(match change {
            MemberChange::Add { name, address } => {
                self.check_address(&name, &address)?;
                let (name, address) = (name.into(), address.into());
                Change::AddLearner { name, address }
            }
            MemberChange::Promote { name } => Change::Promote(NodeId::of(&name)),
            MemberChange::Remove { name } => Change::Remove(NodeId::of(&name)),
            MemberChange::Update { name, address } => {
                self.check_address(&name, &address)?;
                let (node, address) = (NodeId::of(&name), address.into());
                Change::Move { node, address }
            }
        })
    }

    fn check_address(&self, name: &str, address: &str) -> Result<(), Failure> {
        let parsed = format!("{name}={address}").parse::<PeerAddress>();
        parsed.map_err(Failure::NotAllowed)?;
        let core = self.replica.core();
        let members = core.configuration().map(|(_, known)| &known.members);
        let taken = members.and_then(|members| members.values().find(|member| &*member.address == address));
        match taken {
            Some(member) => Err(Failure::NotAllowed(format!(
                "{} already has the address {address}; give the address of the new node",
                member.name
            ))),
            None => Ok(()),
        }
    }

    /// Translates a refusal of the replica.
    fn refusal(&self, refused: AdminRefused) -> Failure {
        match refused {
            AdminRefused::Stopping => Failure::Stopping,
            AdminRefused::Overloaded => Failure::Overloaded,
            AdminRefused::NothingApplied => {
                Failure::Failed("there is no data to take a snapshot of yet".to_owned())
            }
            AdminRefused::Outdated { newest, expected } => Failure::NotAllowed(format!(
                "the configuration has changed: the newest is at index {newest}, not {expected}; check the members and retry"
            )),
            AdminRefused::Change(refused) => self.change_failure(refused),
            AdminRefused::Transfer(refused) => self.transfer_failure(refused),
        }
    }

    fn change_failure(&self, refused: ChangeRefused) -> Failure {
        let why = match refused {
            ChangeRefused::NotLeader(leader) => return self.not_leader(leader),
            ChangeRefused::Transferring => return Failure::Transferring,
            ChangeRefused::TooEarly => {
                return Failure::Failed("this leader has just been elected; retry shortly".to_owned());
            }
            ChangeRefused::InProgress => {
                return Failure::Failed(
                    "another membership change is in progress; retry when it is finished".to_owned(),
                );
            }
            ChangeRefused::NoConfiguration => return no_configuration(),
            ChangeRefused::Behind(lag) => {
                return Failure::Failed(format!(
                    "the learner lacks {lag} entries; retry when it has caught up"
                ));
            }
            ChangeRefused::NoMajority(missing) => {
                return Failure::Failed(format!(
                    "this would stop the cluster, because no majority of its voters would be connected and up to date without {}; \
                     start what is missing and wait until it has caught up, or first remove what is lost for good",
                    missing.join(" and ")
                ));
            }
            ChangeRefused::HasConfiguration => "the cluster already has a configuration",
            ChangeRefused::NotAMember => "no member has this name; `ctl member list` shows all of them",
            ChangeRefused::AlreadyAMember => "a member already has this name",
            ChangeRefused::AlreadyAVoter => "this member already votes",
            ChangeRefused::WasRemoved => {
                "a node of this name was removed before and may have lost its votes and acknowledged entries; choose another name"
            }
            ChangeRefused::SameNumber => {
                "the name has the same hash as another member's; choose another name"
            }
            ChangeRefused::NoAddress => {
                "a member needs an address at which the others reach it; restart this node with --advertise if it has none"
            }
            ChangeRefused::SameAddress => "this member already has this address",
            ChangeRefused::LastVoter => "this is the last voter",
        };
        Failure::NotAllowed(why.to_owned())
    }

    fn transfer_failure(&self, refused: TransferRefused) -> Failure {
        let (not_allowed, failed) = (Failure::NotAllowed, Failure::Failed);
        match refused {
            TransferRefused::NotLeader(leader) => self.not_leader(leader),
            TransferRefused::InProgress(_) => Failure::Transferring,
            TransferRefused::LeadsAlready => not_allowed("this node already is the leader".to_owned()),
            TransferRefused::NotAVoter => {
                not_allowed("no voter has this name; `ctl member list` shows all members".to_owned())
            }
            TransferRefused::NotConnected => failed("that node is not connected to the leader".to_owned()),
            TransferRefused::Nobody => failed("no other node can lead at present".to_owned()),
        }
    }

    /// Translates the outcome of an accepted request.
    pub(super) fn outcome(&self, outcome: AdminOutcome) -> Result<AdminDone, Failure> {
        let term = self.replica.core().term();
        let name = |id| self.directory.name_and_address(id).0;
        match outcome {
            AdminOutcome::Changed(index) => Ok(AdminDone::Changed { index, term }),
            AdminOutcome::Transferred(leader) => Ok(AdminDone::Transferred { term, leader: name(leader) }),
            AdminOutcome::OtherLeader(leader) => {
                Err(Failure::Failed(format!("leadership moved to {} instead, in term {term}", name(leader))))
            }
            AdminOutcome::StillLeads => {
                let why = "the transfer timed out; this node is still the leader";
                Err(Failure::Failed(why.to_owned()))
            }
            AdminOutcome::Unknown => Err(Failure::LeadershipLost { term }),
            AdminOutcome::Stopped => Err(Failure::Interrupted),
        }
    }
}

/// The error while the log holds no configuration yet.
pub(super) fn no_configuration() -> Failure {
    let why = "the leader has not connected to every node of the cluster yet, so there is no configuration; start the missing \
               nodes";
    Failure::Failed(why.to_owned())
}
