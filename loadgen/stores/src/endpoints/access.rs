//! TLS and the login of a client, from its target and its files.

use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;

use hosts::security::client::{Security, SecurityFiles, Sources};
use hosts::security::{MASK, SYSTEM, Secret, Verify};

use super::Endpoints;
use super::tls::Mode;
use crate::store::dialect::{Login, SSL_CERT, SSL_KEY, SSL_MODE, SSL_ROOT_CERT, USER};
use crate::target::Target;
use crate::wire::CodecError;

/// The settings that are read here.
pub(super) const SETTINGS: [&str; 5] = [USER, SSL_MODE, SSL_ROOT_CERT, SSL_CERT, SSL_KEY];

/// Time limit for a node to say whether it offers TLS.
const OFFER_TIMEOUT: Duration = Duration::from_secs(2);

impl Endpoints {
    /// The TLS and login of a client: what the target says, together with these files.
    ///
    /// With `sslmode=prefer`, this blocks until a node has said whether it offers TLS. If the target names a user and there is no password,
    /// the store's usual environment variable supplies the password, such as `PGPASSWORD`.
    ///
    /// # Errors
    /// If the target and the files contradict each other, or a file is invalid.
    pub fn security(&self, mut files: SecurityFiles) -> Result<Security, String> {
        if self.parameters.settings.values().any(|value| value == MASK) {
            return Err(format!("`{MASK}` in {self} stands for a hidden value: write that value"));
        }
        if self.addresses.is_empty() || self.has_client_program {
            return match self.addresses.len() {
                _ if files == SecurityFiles::default() => Ok(Security::default()),
                0 => Err(format!(
                    "--tls-ca and --token-file need an existing cluster, and {self} names no nodes"
                )),
                _ => Err(format!(
                    "--tls-ca and --token-file do not reach the client program of {self}: give it what it needs in the store file"
                )),
            };
        }
        for (setting, flag, file) in [
            (SSL_ROOT_CERT, "--tls-ca", &mut files.ca),
            (SSL_CERT, "--tls-cert", &mut files.certificate),
            (SSL_KEY, "--tls-key", &mut files.key),
        ] {
            let Some(given) = self.setting(setting).map(PathBuf::from) else {
                continue;
            };
            if file.as_ref().is_some_and(|file| *file != given) {
                return Err(format!("`{setting}` and {flag} name different files: leave out one"));
            }
            *file = Some(given);
        }
        if files.certificate.is_some() != files.key.is_some() {
            return Err(format!("`{SSL_CERT}` and `{SSL_KEY}` need each other: name both files, or none"));
        }
        if files.ca.is_none() && self.mode().is_none() {
            self.refuse_tls_of_environment()?;
        }
        let mut mode = self.mode();
        if self.dialect.is_libpq && files.ca.is_none() && mode != Some(Mode::Disable) {
            files.ca = std::env::var_os("PGSSLROOTCERT").filter(|file| !file.is_empty()).map(PathBuf::from);
            mode = mode.or(files.ca.is_some().then_some(Mode::Prefer));
        }
        let (verify, user) = (self.settle_tls(mode, &mut files)?, self.setting(USER));
        let sources = Sources {
            password: self.password(files.token.is_some(), user.is_some())?,
            user: user.map(str::to_owned),
            verify,
            files,
        };
        Security::try_from(sources).map_err(|error| error.to_string())
    }

    /// What the user should know about the target and its [`Endpoints::security`].
    pub fn warnings(&self, security: &Security) -> Vec<String> {
        let mut warnings = self.parameters.warnings.clone();
        let written = self.parameters.tls.written.join("&");
        if Sources::from(security.clone()).verify == Some(Verify::Nothing) {
            warnings.push(format!(
                "`{written}` encrypts, but does not verify who answers; `{SSL_MODE}=verify-full` does"
            ));
        }
        if self.mode() == Some(Mode::Prefer) && !security.uses_tls() {
            warnings.push(format!("the nodes offer no TLS, and `{written}` goes on without"));
        }
        warnings
    }

    fn setting(&self, name: &str) -> Option<&str> {
        let is_of_file = self.file.as_ref().is_some_and(|(_, file)| file.settings.contains_key(name));
        let value = self.parameters.settings.get(name);
        value.filter(|_| !is_of_file).map(String::as_str)
    }

    fn mode(&self) -> Option<Mode> {
        self.setting(SSL_MODE).and_then(Mode::named)
    }

    /// The environment does not change a run, but a password must not go unencrypted where the store's own tools would refuse that.
    fn refuse_tls_of_environment(&self) -> Result<(), String> {
        let demand = self.dialect.tls_variable.and_then(|variable| {
            let mode = Mode::named(&std::env::var(variable).ok()?)?;
            (!matches!(mode, Mode::Disable | Mode::Prefer)).then_some((variable, mode.name()))
        });
        demand.map_or(Ok(()), |(variable, mode)| {
            Err(format!(
                "{variable} demands TLS, and {self} has none: add `{SSL_MODE}={mode}` to the URL, or `{SSL_MODE}=disable`"
            ))
        })
    }

    /// Leaves a CA in `files` exactly if TLS is used. Returns what is verified, if that is not everything.
    fn settle_tls(&self, mode: Option<Mode>, files: &mut SecurityFiles) -> Result<Option<Verify>, String> {
        let has_files = files.ca.is_some() || files.certificate.is_some();
        let names_system = files.ca.as_deref() == Some(Path::new(SYSTEM));
        let verify = match mode {
            // With the system's CAs, libpq demands TLS.
            Some(Mode::Prefer) if names_system && self.dialect.is_libpq => None,
            // Anybody can get a certificate from one of the system's CAs, so those count only together with the name of the host.
            Some(Mode::VerifyCa) if names_system || files.ca.is_none() => None,
            None if files.ca.is_none() && has_files => {
                return Err(format!(
                    "a client certificate needs TLS: add --tls-ca with the authority of the nodes, or `--tls-ca {SYSTEM}`"
                ));
            }
            Some(Mode::Disable) if has_files => {
                return Err(format!("{self} turns TLS off: leave out that, or the certificates"));
            }
            None | Some(Mode::Disable) => return Ok(None),
            Some(Mode::Prefer) if !self.target.asks_for_tls() => {
                return Err(format!(
                    "`{SSL_MODE}=prefer`: a port of this store has TLS or not; write disable or verify-full"
                ));
            }
            Some(Mode::Prefer) if !self.offers_tls() => {
                (files.ca, files.certificate, files.key) = (None, None, None);
                return Ok(None);
            }
            Some(Mode::Prefer | Mode::Require) => match &files.ca {
                None => Some(Verify::Nothing),
                Some(_) if names_system => None,
                Some(_) => Some(Verify::Authority),
            },
            Some(Mode::VerifyCa) => Some(Verify::Authority),
            Some(Mode::VerifyFull) => None,
        };
        files.ca.get_or_insert_with(|| SYSTEM.into());
        Ok(verify)
    }

    /// The first node that answers decides for all.
    fn offers_tls(&self) -> bool {
        let mut nodes = self.addresses.iter();
        nodes.find_map(|node| offers_tls(&*self.target, node)).unwrap_or(true)
    }

    /// The password that is not in a file.
    fn password(&self, has_file: bool, has_user: bool) -> Result<Option<Secret>, String> {
        let given = self.parameters.password.as_ref();
        let is_masked = given.is_some_and(|password| password.expose() == MASK);
        if self.dialect.login == Login::UserAlways && given.is_some() && !has_user {
            return Err(format!("{self} has a password without a user: write user:password@"));
        }
        if let Some(password) = given.filter(|_| !is_masked) {
            if has_file {
                return Err(format!(
                    "the URL has a password or token, and so has --token-file: leave out one. To name only the user, write ?{USER}=NAME"
                ));
            }
            return Ok(Some(password.clone()));
        }
        if has_file || !(has_user || is_masked) {
            return Ok(None);
        }
        let variable = self.dialect.password_variable;
        match variable.and_then(|variable| std::env::var(variable).ok()) {
            Some(password) if !password.is_empty() => Ok(Some(Secret::new(password))),
            _ if is_masked => Err(format!(
                "`{MASK}` in the URL stands for a password or token that is not shown: pass it with --token-file{}",
                variable.map(|name| format!(", or in {name}")).unwrap_or_default()
            )),
            _ => Ok(None),
        }
    }
}

/// Asks a node for TLS in the protocol of its store, and hangs up before the handshake. `None` without an answer.
fn offers_tls(target: &dyn Target, address: &str) -> Option<bool> {
    let mut candidates = address.to_socket_addrs().ok()?;
    let mut stream = candidates.find_map(|node| TcpStream::connect_timeout(&node, OFFER_TIMEOUT).ok())?;
    stream.set_read_timeout(Some(OFFER_TIMEOUT)).ok()?;
    let (mut codec, mut received, mut unsent) = (target.codec(None)?, Vec::new(), Vec::new());
    codec.open(&mut unsent);
    loop {
        let (mut plain, mut buffer) = (Vec::new(), [0; 1024]);
        match codec.negotiate_tls(&received, &mut plain, &mut unsent) {
            Ok(true) => return Some(true),
            Ok(false) => stream.write_all(&plain).ok()?,
            Err(error) => return matches!(error, CodecError::Settings(_)).then_some(false),
        }
        let bytes = stream.read(&mut buffer).ok().filter(|bytes| *bytes > 0)?;
        received.extend_from_slice(&buffer[..bytes]);
    }
}
