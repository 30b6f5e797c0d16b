//! SCRAM-SHA-256 (RFC 5802 and 7677) without channel binding: the client proves that it knows the password, and then
//! checks that the server knows it as well.
//!
//! The SCRAM of `postgres-protocol` refuses more than 100,000 iterations, and OWASP recommends 600,000.

use std::borrow::Cow;
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::rand::{SecureRandom, SystemRandom};
use ring::{digest, hmac, pbkdf2};

use crate::wire::CodecError;

/// The name of the SASL mechanism.
pub(super) const MECHANISM: &str = "SCRAM-SHA-256";

pub(super) const UNPROVEN: &str = "the server does not prove that it knows the password";

/// Most iterations that a server may ask for; the default is 4096.
const ITERATIONS_MAX: u32 = 1_000_000;

/// A login in progress.
pub(super) struct Scram {
    password: String,
    /// The first message, without its header.
    first: String,
    /// The signature that the server's final message must have.
    expected: Option<String>,
}

/// Leaves out the password.
impl std::fmt::Debug for Scram {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(MECHANISM)
    }
}

impl Scram {
    /// Begins a login. PostgreSQL takes the user's name from the startup message.
    pub(super) fn new(password: &str) -> Result<Scram, CodecError> {
        let mut nonce = [0; 18];
        let filled = SystemRandom::new().fill(&mut nonce);
        filled
            .map_err(|_| CodecError::Closed("the system has no random numbers for the login".to_owned()))?;
        // Like the server, this takes a password as it is if SASLprep refuses it.
        let password = stringprep::saslprep(password).unwrap_or(Cow::Borrowed(password));
        Ok(Scram {
            password: password.into_owned(),
            first: format!("n=,r={}", STANDARD.encode(nonce)),
            expected: None,
        })
    }

    /// The first message.
    pub(super) fn first(&self) -> String {
        format!("n,,{}", self.first)
    }

    /// The second and last message, which answers the server's first.
    pub(super) fn prove(&mut self, challenge: &[u8]) -> Result<String, CodecError> {
        let malformed = || CodecError::protocol("the server's challenge for the password is invalid");
        let challenge = std::str::from_utf8(challenge).map_err(|_| malformed())?;
        let field = |name: &str| {
            let mut fields = challenge.split(',');
            fields.find_map(|field| field.strip_prefix(name)).ok_or_else(malformed)
        };
        let nonce = field("r=")?;
        let salt = STANDARD.decode(field("s=")?).map_err(|_| malformed())?;
        let iterations = field("i=")?.parse().ok();
        let iterations = iterations.filter(|iterations: &NonZeroU32| iterations.get() <= ITERATIONS_MAX);
        let own_nonce = self.first.rsplit_once("r=").map_or("", |(_, nonce)| nonce);
        if !nonce.starts_with(own_nonce) {
            return Err(malformed());
        }

        let salted = salted((self.password.clone(), salt, iterations.ok_or_else(malformed)?));
        let client_key = sign(&salted, b"Client Key");
        let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());
        let unproven = format!("c=biws,r={nonce}");
        let dialogue = format!("{},{challenge},{unproven}", self.first);
        let signature = sign(stored_key.as_ref(), dialogue.as_bytes());
        let proof: Vec<u8> = client_key
            .as_ref()
            .iter()
            .zip(signature.as_ref())
            .map(|(key, signature)| key ^ signature)
            .collect();
        let server_key = sign(&salted, b"Server Key");
        let expected = sign(server_key.as_ref(), dialogue.as_bytes());
        self.expected = Some(format!("v={}", STANDARD.encode(expected)));
        Ok(format!("{unproven},p={}", STANDARD.encode(proof)))
    }

    /// Checks the server's last message.
    pub(super) fn check(&self, proof: &[u8]) -> Result<(), CodecError> {
        match &self.expected {
            Some(expected) if expected.as_bytes() == proof => Ok(()),
            _ => Err(CodecError::protocol(UNPROVEN)),
        }
    }
}

/// A password, its salt, and the number of iterations.
type Recipe = (String, Vec<u8>, NonZeroU32);
type Salted = [u8; digest::SHA256_OUTPUT_LEN];

/// The last result is kept, as RFC 5802 allows. It takes long on purpose, and after a failover all clients log in again at once.
fn salted(recipe: Recipe) -> Salted {
    static LAST: Mutex<Option<(Recipe, Salted)>> = Mutex::new(None);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    last.take_if(|(known, _)| *known != recipe);
    let (_, salted) = last.get_or_insert_with(|| {
        let ((password, salt, iterations), mut salted) = (&recipe, Salted::default());
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, *iterations, salt, password.as_bytes(), &mut salted);
        (recipe, salted)
    });
    *salted
}

fn sign(key: &[u8], text: &[u8]) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> Scram {
        Scram { password: "pencil".into(), first: "n=user,r=rOprNGfwEbeRWgbNEkqO".into(), expected: None }
    }

    #[test]
    fn a_kept_result_serves_only_its_own_recipe() {
        let of = |password: &str, salt, iterations| {
            salted((password.to_owned(), vec![salt], NonZeroU32::new(iterations).unwrap()))
        };
        let first = of("a", 1, 1);
        for (password, salt, iterations) in [("b", 1, 1), ("a", 2, 1), ("a", 1, 2)] {
            assert_ne!(of(password, salt, iterations), first);
            assert_eq!([of("a", 1, 1), of("a", 1, 1)], [first; 2]);
        }
    }

    #[test]
    fn the_example_of_rfc_7677_is_reproduced() {
        let mut scram = example();
        let nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let challenge = format!("r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        let proof = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
        assert_eq!(scram.prove(challenge.as_bytes()).unwrap(), format!("c=biws,r={nonce},p={proof}"));
        assert_eq!(scram.check(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="), Ok(()));
    }

    #[test]
    fn a_server_may_ask_for_many_iterations() {
        let prove = |iterations: u32| {
            let challenge = format!("r=rOprNGfwEbeRWgbNEkqOx,s=W22ZaJ0SNY7soEsUEjb6gQ==,i={iterations}");
            example().prove(challenge.as_bytes())
        };
        assert!(prove(600_000).is_ok());
        assert!(prove(1_000_001).is_err());
    }

    #[test]
    fn an_impostor_is_refused() {
        for challenge in [
            "",
            "r=other,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
            "r=rOprNGfwEbeRWgbNEkqOx,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=0",
            "r=rOprNGfwEbeRWgbNEkqOx,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4000000000",
            "r=rOprNGfwEbeRWgbNEkqOx,s=?,i=4096",
        ] {
            assert!(example().prove(challenge.as_bytes()).is_err(), "{challenge}");
        }
        assert!(example().check(b"v=").is_err());
    }
}
