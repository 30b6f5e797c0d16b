//! The state of a key, as the codec hands it to the target.

use crate::target::Malformed;

/// The last message of a key: one that was found, or one that was written.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Entry {
    /// Whether the operation wrote the message.
    pub(super) written: bool,
    /// The message's sequence number; 0 if there is none.
    pub(super) sequence: u64,
    /// The value found, `None` if the key was absent. Empty after a write, which only tells whether there was one before.
    pub(super) value: Option<Vec<u8>>,
}

impl Entry {
    /// Encodes the entry as two flags, the sequence, and the value.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut body = vec![self.written.into(), self.value.is_some().into()];
        body.extend_from_slice(&self.sequence.to_le_bytes());
        body.extend_from_slice(self.value.as_deref().unwrap_or_default());
        body
    }

    pub(super) fn decode(body: &[u8]) -> Result<Entry, Malformed> {
        let Some(([written, exists, sequence @ ..], value)) = body.split_first_chunk::<10>() else {
            return Err(Malformed("the result of an operation is too short".into()));
        };
        Ok(Entry {
            written: *written != 0,
            sequence: u64::from_le_bytes(*sequence),
            value: (*exists != 0).then(|| value.to_vec()),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_bytes_are_decoded_or_refused(body in prop::collection::vec(any::<u8>(), 0..20)) {
            match Entry::decode(&body) {
                Ok(entry) => prop_assert_eq!(Entry::decode(&entry.encode()).unwrap(), entry),
                Err(_) => prop_assert!(body.len() < 10),
            }
        }
    }
}
