//! What the parameters of a URL say about TLS, joined in one `sslmode`.
//!
//! Each parameter means what the manual of its driver says. Where drivers disagree, or two parameters about what to verify, the stricter
//! one counts.

use crate::store::dialect::{TlsRule, spelling};
use crate::store::settings::switch;

const CONTRADICTION: &str = "the URL turns TLS both on and off; remove one of the two";

/// The values of `sslmode`, with the meanings that they have in libpq, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

impl Mode {
    const EXPECTED: &str = "expected disable, prefer, require, verify-ca or verify-full";

    /// Parses a mode in the spelling of libpq, or of a driver for MySQL, MariaDB or Redis.
    pub(super) fn named(value: &str) -> Option<Mode> {
        Some(match spelling(value).as_str() {
            "disable" | "disabled" | "none" => Mode::Disable,
            "allow" | "prefer" | "preferred" | "prefered" => Mode::Prefer,
            "require" | "required" | "trust" | "skipverify" | "noverify" | "certnone" => Mode::Require,
            "verifyca" => Mode::VerifyCa,
            "verifyfull" | "verifyidentity" | "certrequired" => Mode::VerifyFull,
            _ => return None,
        })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Mode::Disable => "disable",
            Mode::Prefer => "prefer",
            Mode::Require => "require",
            Mode::VerifyCa => "verify-ca",
            Mode::VerifyFull => "verify-full",
        }
    }
}

/// The TLS parameters that have been parsed so far.
#[derive(Clone, Default)]
pub(super) struct Tls {
    /// The parameters, for messages.
    pub(super) written: Vec<String>,
    mode: Option<Mode>,
    /// Whether a scheme or a switch has turned TLS on or off.
    is_on: Option<bool>,
    /// The weakest mode that parameters imply if no other one sets a mode or a switch.
    least: Option<Mode>,
    verifies: Option<bool>,
    verifies_name: Option<bool>,
}

impl Tls {
    pub(super) fn add(&mut self, rule: TlsRule, name: &str, value: &str) -> Result<(), &'static str> {
        self.written.push(format!("{name}={value}"));
        let is_true = switch(value).ok_or("expected true or false");
        match rule {
            TlsRule::Switch if is_true.is_ok() => self.turn(is_true?)?,
            TlsRule::Certificate if spelling(value).starts_with("verify") => self.set_mode(value)?,
            TlsRule::Switch | TlsRule::Mode => self.set_mode(value)?,
            TlsRule::Required if is_true? => self.turn(true)?,
            TlsRule::Required => self.demand(Mode::Prefer),
            TlsRule::Certificate => {
                self.turn(true)?;
                self.verify(match spelling(value).trim_start_matches("cert") {
                    "none" => false,
                    // For a client, Python makes no difference between `optional` and `required`.
                    "optional" | "required" => true,
                    _ => return Err("expected none, optional or required"),
                });
            }
            TlsRule::Verify => {
                self.verify(is_true?);
                self.demand(Mode::Require);
            }
            TlsRule::SkipVerify => self.verify(!is_true?),
            TlsRule::VerifyName => self.verifies_name = self.verifies_name.max(Some(is_true?)),
        }
        Ok(())
    }

    fn set_mode(&mut self, value: &str) -> Result<(), &'static str> {
        let mode = Mode::named(value).ok_or(Mode::EXPECTED)?;
        if self.mode.replace(mode).is_some_and(|known| known != mode) {
            return Err("this setting is given twice, with different values");
        }
        Ok(())
    }

    pub(super) fn turn(&mut self, is_on: bool) -> Result<(), &'static str> {
        if self.is_on.replace(is_on) == Some(!is_on) {
            return Err(CONTRADICTION);
        }
        Ok(())
    }

    /// The resulting mode; `None` if nothing turns TLS on or off.
    pub(super) fn settled(&self) -> Result<Option<Mode>, &'static str> {
        let verified = if self.verifies_name == Some(false) { Mode::VerifyCa } else { Mode::VerifyFull };
        let mode = match (self.mode, self.is_on) {
            (Some(Mode::Disable), Some(true)) => return Err(CONTRADICTION),
            (Some(Mode::Disable), _) | (None, Some(false)) => return Ok(Some(Mode::Disable)),
            (Some(_), Some(false)) => return Err(CONTRADICTION),
            _ if self.verifies_name == Some(true) => Some(Mode::VerifyFull),
            (Some(Mode::Prefer), Some(true)) => Some(Mode::Require),
            (Some(mode), _) => Some(mode),
            (None, _) if self.verifies == Some(false) => Some(Mode::Require),
            (None, Some(true)) => Some(verified),
            (None, None) => self.least,
        };
        Ok(mode.map(|mode| match mode {
            Mode::Prefer | Mode::Require if self.verifies == Some(true) => verified,
            mode => mode,
        }))
    }

    fn demand(&mut self, mode: Mode) {
        self.least = self.least.max(Some(mode));
    }

    fn verify(&mut self, verifies: bool) {
        self.verifies = self.verifies.max(Some(verifies));
    }
}
