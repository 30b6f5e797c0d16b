//! Connections that fail although their server can be reached.

use std::io;

use super::CodecError;
use super::socket::TlsError;

/// Why a connection failed although its server can be reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectRefusal {
    /// See [`CodecError::Settings`].
    Settings,
    /// See [`CodecError::Full`].
    Full,
    /// The server speaks TLS, but not with this client.
    Tls,
}

impl ConnectRefusal {
    pub(super) fn of(error: &io::Error) -> Option<ConnectRefusal> {
        let cause = error.get_ref()?;
        match cause.downcast_ref() {
            Some(CodecError::Settings(_)) => Some(ConnectRefusal::Settings),
            Some(CodecError::Full(_)) => Some(ConnectRefusal::Full),
            _ => cause.is::<TlsError>().then_some(ConnectRefusal::Tls),
        }
    }
}
