//! Data for the page's script, which verifies by itself that no order explains the operations of a witness.
//!
//! The script does not use the checker's result. It gets the operations of the witness, and all others that may have
//! written a value that these observed. The remaining operations are irrelevant: a read returns the value of the last
//! write before it, and all candidates for that are included.

use record::{Event, EventKind, Function, Witness};
use serde_json::{Value, json};

use crate::detail::{Operation, WitnessContext, seen, written};

/// Maximum number of operations, because the script tries all orders.
const OPERATIONS_MAX: usize = 20;

/// The operations as JSON; `None` if they are not those of a register, or too many.
pub(super) fn of(witness: &Witness, context: &WitnessContext) -> Option<String> {
    let writers = context.writers.as_ref()?;
    let register = [Function::Read, Function::Write, Function::Cas, Function::Delete];
    if !witness.operations.iter().all(|(invoke, _)| register.contains(&invoke.f) && invoke.key == witness.key)
    {
        return None;
    }
    let own = witness.operations.iter().filter_map(|operation| operation_json(operation, true));
    let others = writers.iter().filter_map(|operation| operation_json(operation, false));
    let all: Vec<Value> = own.chain(others).collect();
    (2..=OPERATIONS_MAX).contains(&all.len()).then(|| Value::Array(all).to_string())
}

/// `from` and `to` are nanoseconds; `sees` and `writes` are lists of at most one value, in which `null` is an absent key.
fn operation_json(operation: &Operation, own: bool) -> Option<Value> {
    let (invoke, end) = operation;
    let ended = end.as_ref().map(|end| end.kind);
    // Of other operations only the written value counts. Fewer constraints never make an order impossible.
    let sees = seen(operation).filter(|_| own);
    let writes = written(invoke).filter(|_| ended != Some(EventKind::Fail));
    if sees.is_none() && writes.is_none() {
        return None;
    }
    let certain = ended.is_some_and(|ended| ended != EventKind::Info);
    Some(json!({
        "name": name(invoke),
        "from": invoke.time,
        "to": end.as_ref().filter(|_| certain).map(|end| end.time),
        "sees": sees.into_iter().collect::<Vec<_>>(),
        "writes": writes.into_iter().collect::<Vec<_>>(),
    }))
}

fn name(invoke: &Event) -> String {
    format!("{} by process {}", invoke.f.as_str(), invoke.process)
}
