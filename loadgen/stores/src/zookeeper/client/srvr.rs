//! `srvr`, a four-letter word: the version of a node, and whether it leads.
//!
//! A node answers such a command only as the first bytes of a connection, and then closes it. `srvr` needs no permission:
//! ZooKeeper 3.8 answers it even if `4lw.commands.whitelist` names only others.

use crate::wire::{Codec, CodecError, Received, Request};

/// How the answer begins, unless the command is not allowed.
const VERSION: &str = "Zookeeper version: ";
const MODE: &str = "Mode: ";

/// A connection for one `srvr`.
#[derive(Debug, Default)]
pub(super) struct Srvr {
    asked: Option<u64>,
}

impl Codec for Srvr {
    fn pipeline_max(&self) -> usize {
        1
    }

    fn request(&mut self, number: u64, _request: &Request, out: &mut Vec<u8>) {
        self.asked = Some(number);
        out.extend_from_slice(b"srvr");
    }

    fn decode(
        &mut self,
        received: &[u8],
        _out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        // Closes this connection, so that the next command gets one of its own.
        let number =
            self.asked.ok_or_else(|| CodecError::protocol("the node has answered, and accepts no more"))?;
        if !is_complete(received) {
            return Ok(None);
        }
        self.asked = None;
        let result = Ok(received.to_vec());
        Ok(Some((received.len(), Received::Result { number, result })))
    }
}

/// Whether the line with the mode has arrived, or the single line of a refusal.
fn is_complete(received: &[u8]) -> bool {
    let text = String::from_utf8_lossy(received);
    let mut lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    lines.any(|line| line.starts_with(MODE)) || !text.starts_with(VERSION) && text.contains('\n')
}

/// What a node says about itself.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct About {
    /// The version, such as `3.8.0`.
    pub(super) version: Option<String>,
    /// Whether the node is the leader, or the only node.
    pub(super) leads: bool,
}

impl About {
    /// Reads the answer, which is a refusal or empty if the node allows no such commands.
    pub(super) fn read(answer: &[u8]) -> About {
        let text = String::from_utf8_lossy(answer);
        let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
        // The version is followed by the hash of a commit.
        let version = field(VERSION).and_then(|version| version.split(['-', ',']).next());
        About {
            version: version.map(str::to_owned),
            leads: matches!(field(MODE), Some("leader" | "standalone")),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_connection_answers_once() {
        let mut out = Vec::new();
        let answer = b"Zookeeper version: 3.8.0-1, built on x\nZxid: 0x1\nMode: leader\nNode count: 5\n";
        let mut codec = Srvr::default();
        codec.request(7, &Request::Status, &mut out);
        assert_eq!(out, b"srvr");
        assert_eq!(codec.decode(&answer[..60], &mut out), Ok(None));
        let (length, received) = codec.decode(answer, &mut out).unwrap().unwrap();
        let result = Ok(answer.to_vec());
        assert_eq!((length, received), (answer.len(), Received::Result { number: 7, result }));
        assert!(codec.decode(b"", &mut out).is_err());
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_bytes_are_read(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
            About::read(&bytes);
            let mut codec = Srvr { asked: Some(0) };
            let complete = codec.decode(&bytes, &mut Vec::new()).unwrap().is_some();
            prop_assert_eq!(complete, bytes.contains(&b'\n'));
        }
    }
}
