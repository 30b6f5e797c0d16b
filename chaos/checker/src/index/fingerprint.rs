//! Fingerprints of values: numbers of a fixed size, which are cheap to store and compare.

use std::hash::{DefaultHasher, Hasher};

/// The fingerprint of a value. Equal strings have equal fingerprints.
///
/// Different strings of up to fifteen bytes always have different fingerprints; the values of the load generator are shorter. Two
/// longer strings collide with a probability of 2⁻¹²⁰.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Fingerprint(u128);

/// The last byte of the fingerprint of a long string. For a short string, that byte is its length.
const HASHED: u8 = 0x80;

impl Fingerprint {
    /// The fingerprint of an absent key.
    pub(super) const ABSENT: Fingerprint = Fingerprint(u128::MAX);

    pub(super) fn of(text: Option<&str>) -> Fingerprint {
        let Some(text) = text else {
            return Fingerprint::ABSENT;
        };
        let mut packed = [0; 16];
        let last = match packed.get_mut(..text.len()) {
            Some(room) if text.len() < 16 => {
                room.copy_from_slice(text.as_bytes());
                text.len() as u8
            }
            _ => {
                for (half, salt) in packed.as_chunks_mut::<8>().0.iter_mut().zip(0..) {
                    let mut hasher = DefaultHasher::new();
                    hasher.write_u8(salt);
                    hasher.write(text.as_bytes());
                    half.copy_from_slice(&hasher.finish().to_le_bytes());
                }
                HASHED
            }
        };
        packed[15] = last;
        Fingerprint(u128::from_le_bytes(packed))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::Fingerprint;

    #[test]
    fn different_strings_have_different_fingerprints() {
        let long = "x".repeat(15);
        let texts = ["", "\0", "\0\0", "a", "a\0", "ab", &long, &(long.clone() + "x"), &(long.clone() + "y")];
        let mut fingerprints: HashSet<Fingerprint> =
            texts.iter().map(|text| Fingerprint::of(Some(text))).collect();
        fingerprints.insert(Fingerprint::of(None));
        assert_eq!(fingerprints.len(), texts.len() + 1);
        assert_eq!(Fingerprint::of(Some(&long)), Fingerprint::of(Some(&"x".repeat(15))));
    }
}
