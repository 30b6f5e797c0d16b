//! Mistakes in `isolation`, and in the operation `txn`.

use super::Check;

impl Check<'_> {
    pub(super) fn transactions(&mut self) {
        let file = self.file;
        if let Some(operations) = &file.client.operations
            && file.has_transactions()
            && file.client.builtin.is_some()
            && !file.has_built_in_transactions()
        {
            let advice = "leave out `txn`, or write a client program that has it";
            self.refuse(operations.location(), "this client has no transactions", advice);
        }
        if let Some(first) = file.isolation.first().filter(|_| !file.has_transactions()) {
            let advice = "leave out `isolation`, or use a client program with `txn` among its `operations`";
            self.refuse(first.location(), "`isolation` needs a client with transactions", advice);
        }
        for promise in &file.isolation {
            self.conditions(&promise.when);
            self.citation(&promise.source);
        }
    }
}
