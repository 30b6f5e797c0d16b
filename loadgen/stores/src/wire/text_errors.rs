//! Joins the methods of a codec whose errors are texts with those whose errors are typed.

use crate::wire::CodecError;

/// Classifies the error of a codec that has only the methods with errors as text. By their contract, a text that names one of these
/// options means that the node is reachable, and refuses this client.
pub(crate) fn codec_error(text: String) -> CodecError {
    if text.contains("--tls-") || text.contains("--token-file") {
        CodecError::Settings(text)
    } else {
        CodecError::Protocol(text)
    }
}

/// Implements a method of `Codec` whose error is a text by its typed successor, which the codec must override.
macro_rules! with_text_error {
    (receive) => {
        fn receive(
            &mut self,
            received: &[u8],
            out: &mut Vec<u8>,
        ) -> Result<Option<(usize, $crate::wire::Received)>, String> {
            self.decode(received, out).map_err(|error| error.to_string())
        }
    };
    (start_tls) => {
        fn start_tls(
            &mut self,
            received: &[u8],
            plain: &mut Vec<u8>,
            out: &mut Vec<u8>,
        ) -> Result<bool, String> {
            self.negotiate_tls(received, plain, out).map_err(|error| error.to_string())
        }
    };
}
pub(crate) use with_text_error;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Codec, Received, Request};

    /// A codec that has only the methods with errors as text, and always fails with this text.
    #[derive(Debug)]
    struct Failing(&'static str);

    impl Codec for Failing {
        fn start_tls(&mut self, _: &[u8], _: &mut Vec<u8>, _: &mut Vec<u8>) -> Result<bool, String> {
            Err(self.0.to_owned())
        }

        fn request(&mut self, _: u64, _: &Request, _: &mut Vec<u8>) {}

        fn receive(&mut self, _: &[u8], _: &mut Vec<u8>) -> Result<Option<(usize, Received)>, String> {
            Err(self.0.to_owned())
        }
    }

    #[test]
    fn a_text_that_names_an_option_is_a_refusal() {
        let check = |text: &'static str, variant: fn(String) -> CodecError| {
            let (mut codec, mut out) = (Failing(text), Vec::new());
            assert_eq!(codec.decode(b"", &mut out), Err(variant(text.to_owned())));
            let agreed = codec.negotiate_tls(b"", &mut Vec::new(), &mut out);
            assert_eq!(agreed, Err(variant(text.to_owned())));
        };
        check("wrong password; check --token-file", CodecError::Settings);
        check("pass --tls-ca", CodecError::Settings);
        check("an unknown message", CodecError::Protocol);
    }
}
