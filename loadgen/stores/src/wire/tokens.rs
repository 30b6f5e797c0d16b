//! The token of a gRPC connection, and a new one when the node refuses it: from its file, which may have been rotated, or from a login.

use std::io;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use hosts::security::{Renewal, Secret, split_login};
use tonic::Code;

use super::{Answer, CallError, CodecError, Connection, Method, Options, Security};

/// Time limit for a login. Servers hash passwords slowly on purpose.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// How a store exchanges a user's password for a token.
#[derive(Debug)]
pub struct Login {
    pub(crate) method: Method,
    /// Appends the request for a user and a password.
    pub(crate) encode: fn(&str, &str, &mut Vec<u8>),
    /// The token in the response.
    pub(crate) token: fn(&[u8]) -> Option<String>,
    /// The error for a wrong user or password.
    pub(crate) refused: &'static str,
    /// The error of a cluster that needs no login.
    pub(crate) not_needed: &'static str,
}

/// Name and value of a metadata field.
pub(crate) type Field = (&'static str, Secret);
/// Makes the metadata field for a token.
pub(crate) type NewField = Box<dyn Fn(&str) -> (&'static str, String) + Send + Sync>;

/// The tokens for one node.
pub(crate) struct Tokens {
    pub(crate) renewal: Arc<Renewal>,
    pub(crate) login: Option<&'static Login>,
    pub(crate) field: NewField,
    /// Errors that mean a refused token, whatever their status.
    pub(crate) errors: &'static [&'static str],
}

impl std::fmt::Debug for Tokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tokens").finish_non_exhaustive()
    }
}

/// The token that one socket sends with all its calls.
pub(super) struct Lease {
    tokens: Arc<Tokens>,
    token: Secret,
}

impl Tokens {
    /// The token for a new socket. Logs in if there is none.
    pub(super) async fn lease(
        self: &Arc<Self>,
        address: &str,
        options: &Options,
        security: &Security,
    ) -> io::Result<Lease> {
        let _alone = self.renewal.logging_in.lock().await;
        let issued = self.issued().clone();
        let given = self.renewal.token.current();
        let token = match (issued, self.login, split_login(given.expose())) {
            (Some(issued), ..) => issued,
            (None, Some(login), (Some(user), password)) => {
                let mut security = security.clone();
                security.credential = None;
                let connection = Connection::secured(address, options.clone(), security);
                let issued = login.ask(&connection, user, password).await?;
                *self.issued() = Some(issued.clone());
                issued
            }
            _ => given.clone(),
        };
        let tokens = Arc::clone(self);
        Ok(Lease { tokens, token })
    }

    /// The metadata field with the token, for a call on another kind of connection; `None` for a cluster that needs no login.
    pub(crate) async fn field_for(
        self: &Arc<Self>,
        address: &str,
        options: &Options,
        security: &Security,
    ) -> io::Result<Option<Field>> {
        Ok(self.lease(address, options, security).await?.field())
    }

    /// Takes the text of an error of such a call. If it refuses the token, the next call logs in again.
    pub(crate) fn forget_if_refused(&self, message: &str) {
        // etcd says of a watch with an expired token that it lacks the permission.
        if self.errors.iter().chain(&["permission denied"]).any(|error| message.contains(error)) {
            *self.issued() = None;
        }
    }

    fn issued(&self) -> MutexGuard<'_, Option<Secret>> {
        self.renewal.issued.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Lease {
    /// The metadata field with the token; `None` for a cluster that needs no login.
    pub(super) fn field(&self) -> Option<Field> {
        let token = Some(self.token.expose()).filter(|token| !token.is_empty())?;
        let (name, value) = (self.tokens.field)(token);
        Some((name, Secret::new(value)))
    }

    /// Whether the node has refused the token, and a new socket would have another one. The call then counts as not sent.
    pub(super) fn has_ended(&self, result: &mut Result<Answer, CallError>) -> bool {
        let (Err(CallError::Status(status)), tokens) = (&*result, &self.tokens) else {
            return false;
        };
        let is_known = tokens.errors.iter().any(|error| status.message.contains(error));
        if !is_known && status.grpc_code() != Code::Unauthenticated {
            return false;
        }
        tokens.issued().take_if(|issued| *issued == self.token);
        // An issued token always differs from the password.
        let has_ended = tokens.renewal.token.current() != self.token;
        if has_ended {
            let reason = format!("the token has ended ({})", status.message);
            *result = Err(CallError::NotSent { reason });
        }
        has_ended
    }
}

impl Login {
    /// Logs in. Returns an empty token if the cluster needs none.
    async fn ask(&self, connection: &Connection, user: &str, password: &str) -> io::Result<Secret> {
        let encode = |body: &mut Vec<u8>| (self.encode)(user, password, body);
        let call = connection.call(self.method, Some(LOGIN_TIMEOUT), encode);
        let answer = tokio::time::timeout(LOGIN_TIMEOUT, call).await;
        match answer
            .map_err(|_| io::Error::other(format!("no answer to the login within {LOGIN_TIMEOUT:?}")))?
        {
            Ok(answer) => (self.token)(answer.body())
                .map(Secret::new)
                .ok_or_else(|| io::Error::other("the answer to the login has no token")),
            Err(CallError::Status(status)) if status.message.contains(self.not_needed) => {
                Ok(Secret::default())
            }
            Err(CallError::Status(status)) if status.message.contains(self.refused) => {
                Err(io::Error::other(CodecError::Settings(format!(
                    "the server refuses the login: {}; check user and password, in the URL or in --token-file",
                    status.message
                ))))
            }
            Err(error @ CallError::Status(_)) => {
                Err(io::Error::other(format!("the login has failed: {error}")))
            }
            Err(error) => Err(io::Error::other(error.to_string())),
        }
    }
}
