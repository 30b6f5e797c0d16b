//! Logins with an NKey: the client signs the server's nonce with Ed25519, so the seed never leaves this process.
//! <https://docs.nats.io/running-a-nats-service/configuration/securing_nats/auth_intro/nkey_auth>

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{Ed25519KeyPair, KeyPair as _};

use crate::target::crc16::crc16;

/// The alphabet of Base32 (RFC 4648), in which keys are written without padding.
const ALPHABET: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
/// The length of a seed, and the prefix of a user's seed.
const SEED_CHARS: usize = 58;
const USER_SEED: &str = "SU";
/// The first byte of a user's public key, which makes its first letter `U`.
const USER: u8 = 20 << 3;

/// The seed of a user, and the JWT that precedes it in a `.creds` file.
#[derive(Clone, Copy)]
pub(super) struct Nkey<'a> {
    seed: &'a str,
    jwt: Option<&'a str>,
}

impl<'a> Nkey<'a> {
    /// `None` for a token or a password.
    pub(super) fn of(credential: &'a str) -> Option<Nkey<'a>> {
        let is_seed = |word: &&str| {
            word.len() == SEED_CHARS
                && word.starts_with(USER_SEED)
                && word.bytes().all(|c| ALPHABET.contains(&c))
        };
        Some(Nkey {
            seed: credential.split(' ').find(is_seed)?,
            jwt: credential.split(' ').find(|word| word.starts_with("eyJ")),
        })
    }

    /// The fields of `CONNECT` that prove the identity; `None` if the seed is damaged.
    pub(super) fn sign(self, nonce: &str) -> Option<[(&'static str, String); 2]> {
        let bytes = decode(self.seed)?;
        let (content, checksum) = bytes.split_last_chunk()?;
        if crc16(content) != u16::from_le_bytes(*checksum) {
            return None;
        }
        let pair = Ed25519KeyPair::from_seed_unchecked(content.get(2..)?).ok()?;
        let identity = match self.jwt {
            Some(jwt) => ("jwt", jwt.to_owned()),
            None => {
                let public = [&[USER], pair.public_key().as_ref()].concat();
                ("nkey", encode(&[&public[..], &crc16(&public).to_le_bytes()].concat()))
            }
        };
        Some([identity, ("sig", URL_SAFE_NO_PAD.encode(pair.sign(nonce.as_bytes())))])
    }
}

fn decode(text: &str) -> Option<Vec<u8>> {
    let digit = |letter| ALPHABET.iter().position(|known| *known == letter).map(|digit| digit as u8);
    let digits: Vec<u8> = text.bytes().map(digit).collect::<Option<_>>()?;
    Some(regroup(&digits, 5, 8))
}

/// Encodes in Base32. The number of bytes must be a multiple of five.
fn encode(bytes: &[u8]) -> String {
    let digits = regroup(bytes, 8, 5).into_iter();
    digits.map(|digit| char::from(ALPHABET[usize::from(digit)])).collect()
}

/// Numbers of `from` bits as numbers of `to` bits. Bits that are left over are dropped.
fn regroup(numbers: &[u8], from: u8, to: usize) -> Vec<u8> {
    let bits_of = |number: u8| (0..from).rev().map(move |bit| (number >> bit) & 1);
    let bits: Vec<u8> = numbers.iter().copied().flat_map(bits_of).collect();
    let groups = bits.chunks_exact(to);
    groups.map(|group| group.iter().fold(0, |number, bit| (number << 1) | bit)).collect()
}

#[cfg(test)]
mod tests {
    use ring::signature::{ED25519, UnparsedPublicKey};

    use super::*;

    /// The seed of the bytes 0 to 31, and its public key.
    const SEED: &str = "SUAAAAICAMCAKBQHBAEQUCYMBUHA6EARCIJRIFIWC4MBSGQ3DQOR4H776Y";
    const PUBLIC: &str = "UAB2CB576PHBBPQ5ODORRZ2LYCMWPZGWGCN2KDK7DXOIMZASKUY3RLKK";

    #[test]
    fn the_nonce_is_signed_for_the_public_key() {
        let [identity, (_, signature)] = Nkey::of(SEED).unwrap().sign("nonce").unwrap();
        assert_eq!(identity, ("nkey", PUBLIC.to_owned()));
        let (public, signature) = (decode(PUBLIC).unwrap(), URL_SAFE_NO_PAD.decode(signature).unwrap());
        let key = UnparsedPublicKey::new(&ED25519, &public[1..33]);
        assert_eq!(key.verify(b"nonce", &signature), Ok(()));
        let [identity, _] = Nkey::of(&format!("eyJa.b.c {SEED}")).unwrap().sign("nonce").unwrap();
        assert_eq!(identity, ("jwt", "eyJa.b.c".to_owned()));
    }

    #[test]
    fn a_damaged_seed_is_no_token() {
        assert_eq!(Nkey::of(&SEED.replacen("AA", "AB", 1)).unwrap().sign("nonce"), None);
        assert!(Nkey::of("SUPER:secret").is_none());
    }
}
