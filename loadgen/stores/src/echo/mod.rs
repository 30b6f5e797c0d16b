//! `echo://`: a bare tonic server that echoes requests, without a store behind it.
//!
//! It measures the minimum cost of gRPC on this machine; whatever a store needs beyond that is the store's own cost. A message has one
//! field with the key and value, and one with the kind of operation, so that answers have a realistic size. A write is answered with the
//! first bytes of its payload. A read is answered with the whole payload of the last write, or with the key if there was none.
//!
//! The server stores no data, so reads find no value. Operations that need a store (compare-and-swap, scan) are not
//! supported, and a mix with them is refused.
//!
//! This file is also the example for new targets with gRPC, because it has everything that is needed and no more: see
//! [`crate`].

pub mod server;

use record::{Operation, OutcomeKind};
use tonic::Code;

use crate::call::Call;
use crate::outcome::{Answer, Disposition};
use crate::target::protobuf::{Fields, put_message, put_number};
use crate::target::{Installed, Launch, Malformed, NodeStatus, Plan, Reply, Target};
use crate::wire::{Method, RpcStatus};

/// The target `echo://`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Echo;

/// Path of the only method.
const PATH: &str = "/whitewater.Echo/Echo";
/// Field numbers of the message.
const PAYLOAD: u32 = 1;
const KIND: u32 = 2;
/// Kinds of messages; kind 0 is echoed in full.
const WRITE: u32 = 1;
const READ: u32 = 2;
/// Length of the answer to a write: about the size of an index and a term.
const WRITTEN_BYTES: usize = 16;
const PROBE_PAYLOAD: &str = "who is there";

const METHOD: Method = Method::new(PATH);

impl Target for Echo {
    fn scheme(&self) -> &'static str {
        "echo"
    }

    fn supports(&self, operation: Operation) -> bool {
        use Operation::{Delete, Get, Insert, Put, Rmw};
        matches!(operation, Get | Put | Insert | Delete | Rmw)
    }

    fn method(&self, _call: &Call) -> Method {
        METHOD
    }

    fn encode(&self, call: &Call, body: &mut Vec<u8>) {
        let (key, value) = payload_parts(call);
        put_message(PAYLOAD, body, |payload| {
            payload.extend_from_slice(key.as_bytes());
            payload.extend_from_slice(value.as_bytes());
        });
        put_number(KIND, kind(call).into(), body);
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let (key, value) = payload_parts(call);
        let request = key.bytes().chain(value.bytes());
        let received = payload(body)?;
        let expected = match kind(call) {
            WRITE => received.iter().copied().eq(request.take(WRITTEN_BYTES)),
            // A read returns the payload of any earlier write.
            _ => key.is_empty() || !received.is_empty(),
        };
        if !expected {
            return Err(Malformed("the echo differs from the request".into()));
        }
        let index = 0;
        let answer = match call {
            Call::Put { .. } => Answer::Written { index },
            Call::Get { .. } => Answer::Read { value: None, index },
            Call::Delete { .. } => Answer::Deleted { index, existed: false },
            Call::Cas { .. } | Call::Scan { .. } => {
                return Err(Malformed("the echo server supports neither compare-and-swap nor scan".into()));
            }
        };
        Ok(Reply { answer, node: "", term: None })
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        match status.grpc_code() {
            // The server is overloaded. Operations have no effect, so a retry is safe.
            Code::ResourceExhausted => Disposition::Again,
            _ => Disposition::Ambiguous(OutcomeKind::Unlabelled),
        }
    }

    fn probe(&self) -> Method {
        METHOD
    }

    fn encode_probe(&self, body: &mut Vec<u8>) {
        put_message(PAYLOAD, body, |payload| {
            payload.extend_from_slice(PROBE_PAYLOAD.as_bytes());
        });
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        if payload(body)? == PROBE_PAYLOAD.as_bytes() {
            Ok(NodeStatus::default())
        } else {
            Err(Malformed("the echo differs from the request".into()))
        }
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(Box::new(Echo))
    }
}

impl Launch for Echo {
    fn nodes(&self) -> (usize, usize) {
        (1, 1)
    }

    fn has_leader(&self) -> bool {
        false
    }

    fn arguments(&self, plan: &Plan, node: usize, additional: &[String]) -> Vec<String> {
        let port = plan.seats[node].ports[0].to_string();
        [&["node-echo", "--port", &port].map(str::to_owned), additional].concat()
    }

    fn software(&self, _: &Installed, _probed: &NodeStatus) -> String {
        concat!("bare tonic echo of whitewater ", env!("CARGO_PKG_VERSION")).into()
    }

    fn durability(&self) -> &'static str {
        "nothing is kept"
    }
}

fn kind(call: &Call) -> u32 {
    match call {
        Call::Put { .. } | Call::Cas { .. } | Call::Delete { .. } => WRITE,
        Call::Get { .. } | Call::Scan { .. } => READ,
    }
}

/// Key and value, which together are the payload.
fn payload_parts(call: &Call) -> (&str, &str) {
    match call {
        Call::Put { key, value } | Call::Cas { key, value, .. } => (key, value),
        Call::Get { key } | Call::Delete { key } => (key, ""),
        Call::Scan { start, .. } => (start, ""),
    }
}

fn payload(body: &[u8]) -> Result<&[u8], Malformed> {
    let mut payload: &[u8] = &[];
    let mut fields = Fields::of(body);
    while let Some((field, value)) = fields.next()? {
        if field == PAYLOAD {
            payload = value.bytes();
        }
    }
    Ok(payload)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use prost::Message;

    use super::*;
    use crate::echo::server::EchoMessage;

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn the_server_decodes_requests_and_its_answers_are_valid(key in ".*", value in ".*") {
            let put = Call::Put { key: key.as_str().into(), value: value.clone() };
            let mut body = Vec::new();
            Echo.encode(&put, &mut body);
            let message = EchoMessage::decode(&*body).unwrap();
            let both = format!("{key}{value}");
            prop_assert_eq!(&message.payload[..], both.as_bytes());
            let echo = EchoMessage { payload: message.payload.slice(..both.len().min(WRITTEN_BYTES)), kind: 0 };
            let again = echo.encode_to_vec();
            prop_assert_eq!(Echo.answer(&put, &again).unwrap().answer, Answer::Written { index: 0 });
        }
    }

    #[test]
    fn a_different_echo_is_an_error() {
        let delete = |key: &str| Call::Delete { key: key.into() };
        let mut body = Vec::new();
        Echo.encode(&delete("abc"), &mut body);
        assert!(Echo.answer(&delete("abc"), &body).is_ok());
        for other in ["ab", "abcd", "xyz", ""] {
            assert!(Echo.answer(&delete(other), &body).is_err(), "{other:?}");
        }
        let get = Call::Get { key: "abc".into() };
        assert!(Echo.answer(&get, &body).is_ok());
        assert!(Echo.answer(&get, &[]).is_err());
        assert!(Echo.probed(&body).is_err());
        let mut hello = Vec::new();
        Echo.encode_probe(&mut hello);
        assert!(Echo.probed(&hello).is_ok());
    }

    #[test]
    fn only_an_overload_error_is_unambiguous() {
        for code in 1..=17 {
            let status = RpcStatus { code, message: String::new(), metadata: Vec::new() };
            let certain = Echo.disposition(&status) == Disposition::Again;
            assert_eq!(certain, code == Code::ResourceExhausted as u32, "{code}");
        }
    }

    #[test]
    fn operations_that_need_a_store_are_not_supported() {
        let unsupported = Operation::ALL.into_iter().filter(|operation| !Echo.supports(*operation));
        assert_eq!(unsupported.collect::<Vec<_>>(), [Operation::Cas, Operation::Scan]);
    }
}
