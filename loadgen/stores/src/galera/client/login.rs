//! Continues a login after its first message, for a user whose authentication plugin is not the one that the client tried.

use super::packet::{self, CACHING_SHA2, NATIVE_PASSWORD, Packet};
use crate::target::sql::{Login, Report, refusal};
use crate::wire::CodecError;

/// Authentication plugins that get the password in clear text: an older one of MySQL, and the one for LDAP and PAM.
const IN_CLEAR_TEXT: [&str; 2] = ["sha256_password", "mysql_clear_password"];

/// The two answers to the hash of [`CACHING_SHA2`]: it matches the server's cache, or the password has to follow.
const FAST_AUTHENTICATION: &[u8] = &[1, 3];
const FULL_AUTHENTICATION: &[u8] = &[1, 4];

/// The codes with which a server refuses a login: access denied, also to a user who must use TLS or the Unix socket; TLS demanded of all;
/// a host that is not allowed; a password that has expired; an account that is locked, in MySQL and in MariaDB.
const LOGIN_REFUSED: [&str; 7] = ["1045", "1698", "3159", "1130", "1862", "3118", "4151"];
/// The codes for too many connections: to the server, of any user, and of this user.
const TOO_MANY_CONNECTIONS: [&str; 3] = ["1040", "1203", "1226"];

/// What the client does next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Send(Vec<u8>),
    Wait,
}

/// `None` if the packet does not continue the login.
pub(super) fn answer(
    packet: &Packet<'_>,
    login: &Login,
    with_tls: bool,
) -> Result<Option<Answer>, CodecError> {
    let Login { user, password, .. } = login;
    let in_clear_text = |method: &str| {
        if with_tls {
            Ok([password.as_bytes(), &[0]].concat())
        } else {
            Err(CodecError::Settings(format!(
                "the server wants the password of `{user}` itself (`{method}`), which is only sent over TLS; pass --tls-ca"
            )))
        }
    };
    let answer = match packet.auth_switch() {
        Some((method, salt)) if method == NATIVE_PASSWORD => packet::scramble(password, salt),
        Some((method, salt)) if method == CACHING_SHA2 => packet::scramble_sha2(password, salt),
        Some((method, _)) if IN_CLEAR_TEXT.contains(&&*method) => in_clear_text(&method)?,
        Some((method, _)) => {
            return Err(CodecError::Settings(format!(
                "the server wants the login `{method}` for the user `{user}`, which is not supported; \
                 create the user with `{NATIVE_PASSWORD}` or `{CACHING_SHA2}`, or name another one in --token-file"
            )));
        }
        None if packet.body == FULL_AUTHENTICATION => in_clear_text(CACHING_SHA2)?,
        None => return Ok((packet.body == FAST_AUTHENTICATION).then_some(Answer::Wait)),
    };
    Ok(Some(Answer::Send(answer)))
}

/// The error if the server refuses the connection.
pub(super) fn refused(error: &Report, with_tls: bool) -> CodecError {
    if TOO_MANY_CONNECTIONS.contains(&&*error.code) {
        CodecError::Full(error.to_string())
    } else {
        refusal(error, &LOGIN_REFUSED, with_tls)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer_to(body: &[u8], with_tls: bool) -> Result<Option<Answer>, CodecError> {
        let login = Login { user: "me".into(), password: "secret".into(), database: "mine".into() };
        answer(&Packet { sequence: 2, body }, &login, with_tls)
    }

    #[test]
    fn a_cached_password_is_hidden() {
        let Ok(Some(Answer::Send(hash))) = answer_to(b"\xfecaching_sha2_password\0salt\0", false) else {
            panic!("the method is supported");
        };
        assert_eq!((hash.len(), &hash[..4]), (32, &[206, 140, 134, 81][..]));
        assert_eq!(answer_to(FAST_AUTHENTICATION, false), Ok(Some(Answer::Wait)));
        assert_eq!(answer_to(b"\0\0\0\x02\0\0\0", false), Ok(None));
    }

    #[test]
    fn the_password_itself_needs_tls() {
        for (request, method) in [
            (FULL_AUTHENTICATION, CACHING_SHA2),
            (b"\xfesha256_password\0salt\0", "sha256_password"),
            (b"\xfemysql_clear_password\0", "mysql_clear_password"),
        ] {
            assert_eq!(answer_to(request, true), Ok(Some(Answer::Send(b"secret\0".to_vec()))));
            let refused = answer_to(request, false).unwrap_err().to_string();
            assert!(refused.contains(method) && refused.contains("--tls-ca"), "{refused}");
        }
    }

    #[test]
    fn another_login_is_refused() {
        let Err(CodecError::Settings(refused)) = answer_to(b"\xfeed25519\0salt\0", true) else {
            panic!("another user may help");
        };
        assert!(refused.contains("`ed25519` for the user `me`"), "{refused}");
    }
}
