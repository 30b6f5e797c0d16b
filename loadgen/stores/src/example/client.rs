//! The client of `line-store` (`loadgen/src/target/example/program.rs`).
//!
//! Each request and each response is a line, and begins with the number of the request. Keys have no spaces, values no line breaks.
//!
//! | request | response |
//! |---|---|
//! | `7 put KEY VALUE` | `7 ok` |
//! | `8 get KEY` | `8 value VALUE`, or `8 absent` |
//! | `9 status` | `9 writes 1`: how many it has applied |
//! | anything else | `10 error REASON` |
//!
//! To get `--target lines://`, add `Lines` to [`crate::targets`].

use record::Operation;

use crate::call::Call;
use crate::outcome::Answer;
use crate::target::{Launch, Malformed, NodeCommand, NodeStatus, Package, Plan, Program, Reply, Target};
use crate::wire::{Codec, Received, Request, RpcStatus};

/// The program of a node, and how to get it.
pub const PROGRAM: (&str, Package) = ("line-store", Package::Other("only the tests have it"));

/// The target `lines://`.
#[derive(Debug)]
pub struct Lines;

impl Target for Lines {
    fn scheme(&self) -> &'static str {
        "lines"
    }

    fn supports(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Put | Operation::Get)
    }

    fn codec(&self, _credential: Option<&str>) -> Option<Box<dyn Codec>> {
        Some(Box::new(LineCodec))
    }

    /// `body` is the result of the codec. A store without indexes answers with 0.
    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let (text, index) = (String::from_utf8_lossy(body), 0);
        let value = text.strip_prefix("value ").map(str::to_owned);
        let answer = match call {
            Call::Put { .. } if text == "ok" => Answer::Written { index },
            Call::Get { .. } if text == "absent" || value.is_some() => Answer::Read { value, index },
            _ => return Err(Malformed(format!("unexpected response `{text}`"))),
        };
        let (node, term) = ("", None);
        Ok(Reply { answer, node, term })
    }

    /// The only node leads.
    fn probed(&self, _body: &[u8]) -> Result<NodeStatus, Malformed> {
        Ok(NodeStatus { node: "n1".to_owned(), leader: "n1".to_owned(), software: PROGRAM.0.to_owned() })
    }

    fn launch(&self) -> Option<&dyn Launch> {
        Some(self)
    }
}

/// One connection. If responses had no numbers, it would keep the numbers of the requests in a queue, as in `redis/client/resp.rs`.
#[derive(Debug)]
struct LineCodec;

impl Codec for LineCodec {
    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        let line = match request {
            Request::Status => format!("{number} status\n"),
            Request::Call { call, .. } => match call {
                Call::Put { key, value } => format!("{number} put {key} {value}\n"),
                Call::Get { key } => format!("{number} get {key}\n"),
                // A mix with other operations is refused before the run.
                _ => format!("{number} unsupported\n"),
            },
        };
        out.extend_from_slice(line.as_bytes());
    }

    fn receive(&mut self, received: &[u8], _out: &mut Vec<u8>) -> Result<Option<(usize, Received)>, String> {
        let Some(end) = received.iter().position(|byte| *byte == b'\n') else {
            return Ok(None);
        };
        let line = String::from_utf8_lossy(&received[..end]);
        let (number, rest) = line.split_once(' ').unwrap_or_default();
        let number = number.parse().map_err(|_| "the server is no line-store")?;
        let result = match rest.strip_prefix("error ") {
            Some(reason) => Err(RpcStatus::of_store(reason)),
            None => Ok(rest.into()),
        };
        Ok(Some((end + 1, Received::Result { number, result })))
    }
}

impl Launch for Lines {
    fn nodes(&self) -> (usize, usize) {
        (1, 1)
    }

    /// Nodes of a larger cluster also need each other's addresses: see `Plan::addresses`.
    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let (node_spec, (name, package)) = (&plan.seats[node], PROGRAM);
        let withheld = |_: &str| false;
        NodeCommand {
            program: Program::Installed { name, package, withheld },
            arguments: vec![node_spec.address(), node_spec.data.display().to_string()],
        }
    }

    fn durability(&self) -> &'static str {
        "an acknowledged write is in a file, but not synced"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_may_arrive_in_parts_or_from_another_kind_of_server() {
        let receive = |bytes: &[u8]| LineCodec.receive(bytes, &mut Vec::new());
        assert_eq!(receive(b"7 o"), Ok(None));
        let (number, result) = (7, Ok(b"ok".to_vec()));
        assert_eq!(receive(b"7 ok\n8 a"), Ok(Some((5, Received::Result { number, result }))));
        assert!(receive(b"HTTP/1.1 400 Bad Request\r\n").is_err());
    }
}
