//! Lets `server ctl` read tokens, certificates and backups with the code of a node.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use ctl::support::{AttachToken, BackupContents, Files, MakeEndpoint, UNKNOWN_LOSS_INDEX};

use crate::disk::ReadOnlyDisk;
use crate::raft::Position;
use crate::token::Token;
use crate::{snapshot, tls};

const _: () = assert!(UNKNOWN_LOSS_INDEX == Position::UNKNOWN_LOSS.index);

/// Reads files as a node does.
pub(crate) struct NodeFiles;

impl Files for NodeFiles {
    fn token(&self, file: &Path) -> Result<AttachToken, String> {
        let token = Token::read(file)?;
        Ok(Box::new(move |metadata| token.attach(metadata)))
    }

    fn tls(
        &self,
        ca: Option<&Path>,
        cert: Option<&Path>,
        key: Option<&Path>,
    ) -> Result<MakeEndpoint, String> {
        let tls = tls::client(ca, cert, key)?;
        Ok(Box::new(move |address| tls::endpoint(address, tls.as_ref())))
    }

    fn backup(&self, file: &Path) -> Result<BackupContents, Box<dyn Error>> {
        let loaded = snapshot::read(Arc::new(ReadOnlyDisk), file)?;
        Ok(BackupContents {
            last_index: loaded.meta.last.index,
            last_term: loaded.meta.last.term,
            keys: loaded.store.live_keys(),
            sessions: loaded.store.sessions(),
            digest: loaded.store.digest(),
        })
    }
}
