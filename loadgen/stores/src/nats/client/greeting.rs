//! The handshake: the server's `INFO`, and the client's `CONNECT`.

use hosts::security::split_login;
use serde::Deserialize;
use serde_json::json;

use super::nkey::Nkey;
use crate::wire::CodecError;

/// A server's `INFO`.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Server {
    pub(super) server_id: String,
    pub(super) server_name: String,
    pub(super) version: String,
    pub(super) client_id: u64,
    /// Whether the server has JetStream itself. Otherwise it may still pass requests on to a server that has.
    #[serde(default)]
    pub(super) jetstream: bool,
    #[serde(default)]
    tls_required: bool,
    #[serde(default)]
    tls_available: bool,
    /// The nonce that the owner of an NKey has to sign.
    nonce: Option<String>,
}

/// The state of TLS when `INFO` arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tls {
    Off,
    /// The handshake follows, as it does by default.
    Wanted,
    /// The handshake came first: `handshake_first`, or a proxy that terminates TLS.
    Established,
}

impl Server {
    /// Reads `INFO`. It is an error if only one side wants TLS, so that no password is sent in plain text by mistake.
    pub(super) fn read(about: &str, tls: Tls) -> Result<Server, CodecError> {
        let server: Server = serde_json::from_str(about).map_err(|error| {
            CodecError::Protocol(format!("cannot decode what the server says about itself: {error}"))
        })?;
        let mismatch = match tls {
            Tls::Off if server.tls_required => {
                "the server requires TLS; pass the CA certificate with --tls-ca"
            }
            Tls::Wanted if !server.tls_required && !server.tls_available => {
                "the server does not offer TLS; add a block `tls` to its configuration, or leave out --tls-ca"
            }
            _ => return Ok(server),
        };
        Err(CodecError::Settings(mismatch.to_owned()))
    }

    /// The line `CONNECT`. The credential is a token, `user:password`, or an NKey.
    pub(super) fn connect(&self, credential: Option<&str>) -> Result<String, CodecError> {
        let mut options = json!({
            "name": "whitewater", "lang": "rust", "version": env!("CARGO_PKG_VERSION"),
            "verbose": false, "pedantic": false, "headers": true, "no_responders": true,
        });
        let credential = credential.unwrap_or_default();
        if let Some(nkey) = Nkey::of(credential) {
            let refused = |why: &str| CodecError::Settings(format!("{why}; check --token-file"));
            let nonce = self.nonce.as_deref();
            let nonce = nonce.ok_or_else(|| refused("the server has no users with an NKey"))?;
            let fields = nkey.sign(nonce);
            for (name, value) in fields.ok_or_else(|| refused("the checksum of the NKey's seed is wrong"))? {
                options[name] = value.into();
            }
        } else if let (Some(user), password) = split_login(credential) {
            options["user"] = user.into();
            options["pass"] = password.into();
        } else if !credential.is_empty() {
            options["auth_token"] = split_login(credential).1.into();
        }
        Ok(format!("CONNECT {options}\r\n"))
    }
}

/// The error that ends a connection after `-ERR`, such as `'Authorization Violation'`.
pub(super) fn refusal(reason: &str) -> CodecError {
    let refused = format!("the server refuses the connection: {reason}");
    let is_about = |words: &str| reason.to_lowercase().contains(words);
    let advice = if is_about("permissions violation") {
        "the user of --token-file has to publish to `$KV.whitewater.>` and `$JS.API.>`, and to subscribe to `_INBOX.>`"
    } else if is_about("auth") {
        "check --token-file"
    } else if is_about("connections exceeded") {
        return CodecError::Full(reason.to_owned());
    } else {
        return CodecError::Closed(refused);
    };
    CodecError::Settings(format!("{refused}; {advice}"))
}
