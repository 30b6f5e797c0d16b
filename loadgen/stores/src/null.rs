//! `null://`: a target without a store. Every operation is answered immediately, inside this process.
//!
//! It measures the generator's own cost per operation in time and allocations, and so its possible share of a store's
//! results. There is no state: reads find no value, every compare-and-swap succeeds, and all indexes are 0. Its
//! histories are therefore not linearizable.

use record::Operation;

use crate::call::Call;
use crate::outcome::Answer;
use crate::target::{Malformed, NodeStatus, Reply, Target};

/// The target `null://`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Null;

impl Target for Null {
    fn scheme(&self) -> &'static str {
        "null"
    }

    fn supports(&self, _operation: Operation) -> bool {
        true
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        if !body.is_empty() {
            return Err(Malformed(format!("an in-process target received {} bytes", body.len())));
        }
        let index = 0;
        let answer = match call {
            Call::Put { .. } => Answer::Written { index },
            Call::Get { .. } => Answer::Read { value: None, index },
            Call::Cas { .. } => Answer::Swapped { index },
            Call::Delete { .. } => Answer::Deleted { index, existed: false },
            Call::Scan { .. } => Answer::Scanned { entries: 0, index },
        };
        Ok(Reply { answer, node: "", term: None })
    }

    fn probed(&self, _body: &[u8]) -> Result<NodeStatus, Malformed> {
        Ok(NodeStatus { software: "nothing".into(), ..NodeStatus::default() })
    }

    fn is_in_process(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_operation_is_answered_without_any_bytes() {
        let key: std::sync::Arc<str> = "k".into();
        let calls = [
            Call::Get { key: key.clone() },
            Call::Put { key: key.clone(), value: "v".into() },
            Call::Cas { key: key.clone(), expected: Some("u".into()), value: "v".into() },
            Call::Delete { key: key.clone() },
            Call::Scan { start: key, limit: 3 },
        ];
        for call in &calls {
            let mut body = Vec::new();
            Null.encode(call, &mut body);
            let reply = Null.answer(call, &body).unwrap();
            assert_eq!(reply.answer.index(), 0);
            assert_eq!(reply.answer.is_acknowledged_write(), call.is_write(), "{call:?}");
            assert!(Null.answer(call, b"x").is_err());
        }
    }
}
