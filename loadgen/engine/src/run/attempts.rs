//! Records refused attempts in the history: writes that a store file says were refused, and compare-and-swaps that the store rejected.
//!
//! Either kind of refusal may be wrong. If the write were sent again as it is, it could take effect twice, and the history would not show
//! why. So each refused attempt ends an operation of the history, and the next one has a value of its own.

use std::sync::Arc;

use stores::outcome::{Failure, Outcome};

use super::in_flight::Pending;
use crate::client::Call;
use crate::history::{EventTemplate, HistoryLog};
use crate::workload::Workload;

/// One write of the plan, with the attempt that is open in the history.
pub(super) struct Attempts {
    pub(super) call: Call,
    pub(super) template: EventTemplate,
    /// The write's number in the plan.
    number: u64,
    refusals: u32,
    history: Arc<HistoryLog>,
    workload: Arc<Workload>,
}

impl Attempts {
    /// `None` for a read, and without a history.
    pub(super) fn of(
        pending: &Pending,
        refusals: u32,
        history: &Arc<HistoryLog>,
        workload: &Arc<Workload>,
    ) -> Option<Attempts> {
        let template = pending.template.as_ref().filter(|_| pending.call.is_write())?;
        Some(Attempts {
            call: pending.call.clone(),
            template: template.clone(),
            number: pending.number,
            refusals,
            history: Arc::clone(history),
            workload: Arc::clone(workload),
        })
    }

    /// Records that `node` has refused the open attempt, and opens the next one.
    pub(super) fn renew(&mut self, failure: &Failure, node: Option<&str>) -> Call {
        let (refused, by) = (Outcome::Failed(failure.clone()), (node.map(str::to_owned), None));
        self.history.append(self.template.completion_of(&refused, by, &self.workload).0);
        self.refusals += 1;
        if let Call::Put { key, value } | Call::Cas { key, value, .. } = &mut self.call {
            *value = self.workload.value_after(self.refusals, self.number, key);
        }
        let template = EventTemplate::of(self.template.process, &self.call, &self.workload);
        self.template = template.expect("a write has one key");
        self.history.append(self.template.invocation());
        self.call.clone()
    }
}
