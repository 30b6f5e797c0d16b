//! What the client needs of the code of `server`, which depends on this package.

use std::error::Error;
use std::path::Path;

use tonic::metadata::MetadataMap;
use tonic::transport::Endpoint;

/// The index that a node reports when an unknown part of its log may be missing.
pub const UNKNOWN_LOSS_INDEX: u64 = (1 << 62) - 1;

/// Adds the admin token to the metadata of a call.
pub type AttachToken = Box<dyn Fn(&mut MetadataMap)>;

/// Makes the endpoint of an address, with or without TLS.
pub type MakeEndpoint = Box<dyn Fn(&str) -> Result<Endpoint, tonic::transport::Error>>;

/// Reads files as a node does.
pub trait Files {
    /// Reads the admin token.
    fn token(&self, file: &Path) -> Result<AttachToken, String>;

    /// Reads the authority of the nodes and the client's certificate. Without an authority, endpoints have no TLS.
    fn tls(&self, ca: Option<&Path>, cert: Option<&Path>, key: Option<&Path>)
    -> Result<MakeEndpoint, String>;

    /// Reads a backup, and checks its checksums.
    fn backup(&self, file: &Path) -> Result<BackupContents, Box<dyn Error>>;
}

/// What a backup holds.
#[derive(Debug)]
pub struct BackupContents {
    /// Index of the last entry that the backup includes.
    pub last_index: u64,
    /// Term of that entry.
    pub last_term: u64,
    /// Number of keys that are not deleted.
    pub keys: usize,
    /// Number of sessions.
    pub sessions: usize,
    /// Digest of the state.
    pub digest: u64,
}
