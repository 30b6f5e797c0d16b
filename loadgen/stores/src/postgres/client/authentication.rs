//! The login: trust, MD5, SCRAM-SHA-256 without channel binding, or the password itself inside TLS, as LDAP, PAM and RADIUS need it. With
//! SCRAM, the server has to prove that it knows the password, too.

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;

use super::message::append;
use super::scram::{MECHANISM, Scram, UNPROVEN};
use crate::target::sql::Login;
use crate::wire::CodecError;

/// A login in progress.
#[derive(Debug, Default)]
pub(super) struct Authentication {
    /// The SCRAM state, from the beginning of a SASL exchange until the server's proof.
    scram: Option<Scram>,
    pub(super) with_tls: bool,
}

impl Authentication {
    /// Answers a message of the server up to and including its first `ReadyForQuery`. Ignores messages that are not about the login.
    pub(super) fn answer(
        &mut self,
        message: &Message,
        login: &Login,
        buffer: &mut BytesMut,
        out: &mut Vec<u8>,
    ) -> Result<(), CodecError> {
        let Login { user, password, .. } = login;
        let unsupported = |method: &str| {
            Err(CodecError::Settings(format!(
                "the server wants a login that is not supported ({method}); \
                 allow scram-sha-256, md5, password or trust in its pg_hba.conf, or name another user in --token-file"
            )))
        };
        match (message, &mut self.scram) {
            (
                Message::AuthenticationCleartextPassword
                | Message::AuthenticationMd5Password(_)
                | Message::AuthenticationSasl(_),
                _,
            ) if password.is_empty() => {
                return Err(CodecError::Settings(format!(
                    "the server wants a password for the user `{user}`; put `user:password` into a file for --token-file"
                )));
            }
            (Message::AuthenticationSaslContinue(challenge), Some(scram)) => {
                let proof = scram.prove(challenge.data())?;
                append(buffer, out, |buffer| frontend::sasl_response(proof.as_bytes(), buffer));
            }
            (Message::AuthenticationSaslFinal(proof), Some(scram)) => {
                scram.check(proof.data())?;
                self.scram = None;
            }
            (
                Message::AuthenticationOk
                | Message::AuthenticationCleartextPassword
                | Message::AuthenticationMd5Password(_)
                | Message::AuthenticationSasl(_)
                | Message::ReadyForQuery(_),
                Some(_),
            )
            | (Message::AuthenticationSaslContinue(_) | Message::AuthenticationSaslFinal(_), None) => {
                return Err(CodecError::protocol(UNPROVEN));
            }
            (Message::AuthenticationMd5Password(request), None) => {
                let hash = md5_hash(user.as_bytes(), password.as_bytes(), request.salt());
                append(buffer, out, |buffer| frontend::password_message(hash.as_bytes(), buffer));
            }
            (Message::AuthenticationSasl(offer), None) => {
                if !offer.mechanisms().any(|name| Ok(name == MECHANISM)).unwrap_or(false) {
                    return unsupported("SASL without SCRAM-SHA-256");
                }
                let scram = Scram::new(password)?;
                append(buffer, out, |buffer| {
                    frontend::sasl_initial_response(MECHANISM, scram.first().as_bytes(), buffer)
                });
                self.scram = Some(scram);
            }
            (Message::AuthenticationCleartextPassword, None) if self.with_tls => {
                // Strings are NUL-terminated.
                let password = password.split('\0').next().unwrap_or_default();
                append(buffer, out, |buffer| frontend::password_message(password.as_bytes(), buffer));
            }
            (Message::AuthenticationCleartextPassword, None) => {
                return Err(CodecError::Settings(
                    "the server wants the password in clear text (`password`, `ldap`, `pam` or `radius` in its pg_hba.conf), \
                     which is only sent over TLS; pass --tls-ca"
                        .to_owned(),
                ));
            }
            (
                Message::AuthenticationGss
                | Message::AuthenticationGssContinue(_)
                | Message::AuthenticationKerberosV5
                | Message::AuthenticationSspi,
                _,
            ) => return unsupported("Kerberos"),
            (Message::AuthenticationScmCredential, _) => return unsupported("credentials of the socket"),
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use ring::{hmac, pbkdf2};

    use super::*;
    use crate::postgres::client::message;

    const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";

    struct Client(Authentication, Login);

    impl Client {
        fn new(password: &str) -> Client {
            let login = Login { user: "me".into(), password: password.into(), database: "mine".into() };
            Client(Authentication::default(), login)
        }

        /// The body of the client's answer to the authentication request with this number.
        fn answer(&mut self, number: u8, data: &str) -> Result<String, CodecError> {
            let bytes = [&[b'R', 0, 0, 0, data.len() as u8 + 8, 0, 0, 0, number], data.as_bytes()].concat();
            let mut buffer = BytesMut::new();
            let (request, _) = message::read(&bytes, false, &mut buffer).unwrap().unwrap();
            let mut out = Vec::new();
            self.0.answer(&request, &self.1, &mut buffer, &mut out)?;
            Ok(String::from_utf8_lossy(out.get(5..).unwrap_or_default()).into_owned())
        }

        /// Begins a SASL exchange, and returns the client's nonce.
        fn begin(&mut self) -> String {
            let first = self.answer(10, "SCRAM-SHA-256\0\0").unwrap();
            first.split_once("n,,n=,r=").unwrap().1.to_owned()
        }
    }

    /// Whether a client accepts the proof of a server that has stored this password (RFC 5802, section 3).
    fn agree(of_client: &str, of_server: &str) -> bool {
        let mut client = Client::new(of_client);
        let nonce = client.begin();
        let server_first = format!("r={nonce}more,s={SALT},i=2");
        let client_final = client.answer(11, &server_first).unwrap();
        let (without_proof, _) = client_final.split_once(",p=").unwrap();
        let (mut salted, salt) = ([0; 32], STANDARD.decode(SALT).unwrap());
        pbkdf2::derive(
            pbkdf2::PBKDF2_HMAC_SHA256,
            NonZeroU32::new(2).unwrap(),
            &salt,
            of_server.as_bytes(),
            &mut salted,
        );
        let sign =
            |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
        let auth_message = format!("n=,r={nonce},{server_first},{without_proof}");
        let signature = sign(sign(&salted, "Server Key").as_ref(), &auth_message);
        client.answer(12, &format!("v={}", STANDARD.encode(signature))).is_ok()
            && client.answer(0, "").is_ok()
    }

    #[test]
    fn a_password_is_normalised_as_the_server_does() {
        assert!(agree("pencil", "pencil") && !agree("pencil", "pen"));
        // The examples of RFC 4013, section 3: a soft hyphen, and the Roman numeral nine.
        assert!(agree("I\u{ad}X", "IX") && agree("\u{2168}", "IX"));
    }

    #[test]
    fn an_impostor_is_refused() {
        for challenge in ["", "r=other,s=SALT,i=4096", "r=NONCEx,s=SALT,i=4000000000", "r=NONCEx,s=?,i=4096"]
        {
            let mut client = Client::new("pencil");
            let challenge = challenge.replace("SALT", SALT).replace("NONCE", &client.begin());
            assert!(client.answer(11, &challenge).is_err(), "{challenge}");
        }
        for (number, data) in [(12, "v="), (0, "")] {
            let mut client = Client::new("pencil");
            client.begin();
            assert_eq!(client.answer(number, data), Err(CodecError::protocol(UNPROVEN)));
        }
    }

    #[test]
    fn a_password_in_clear_text_needs_tls() {
        let mut client = Client::new("secret");
        assert!(client.answer(3, "").unwrap_err().to_string().contains("--tls-ca"));
        client.0.with_tls = true;
        assert_eq!(client.answer(3, "").unwrap(), "secret\0");
    }

    #[test]
    fn an_md5_login_hides_the_password() {
        let answer = Client::new("secret").answer(5, "\x01\x02\x03\x04");
        assert_eq!(answer.unwrap(), "md58322d584bf59f0253d58346307bb6ba3\0");
    }
}
