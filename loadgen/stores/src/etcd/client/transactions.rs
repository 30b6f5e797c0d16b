//! etcd has no append. So one `Txn` reads all keys, and a second one writes the longer lists if no key has changed since.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use record::transaction::Step;

use super::{Etcd, TXN, disposition, pair_in_transaction};
use crate::target::protobuf::{Fields, put_message, put_number, put_number_always, put_text};
use crate::target::transactions::{decode_list, encode_element};
use crate::target::{
    BoxFuture, Lists, Malformed, NodeConnection, Target, TransactionClient, TransactionError,
    TransactionOptions,
};
use crate::wire;

/// `Compare.CompareTarget.MOD`.
const TARGET_MOD_REVISION: u64 = 2;

pub(super) struct Transactions {
    connection: NodeConnection,
    timeout: Duration,
}

/// A key of a transaction.
#[derive(Default)]
struct Entry {
    /// 0 if the key is absent.
    mod_revision: u64,
    value: String,
    is_changed: bool,
}

type Entries<'a> = BTreeMap<&'a str, Entry>;

impl TransactionClient for Transactions {
    fn attempt<'a>(
        &'a mut self,
        steps: &'a [Step],
        may_commit: &'a mut bool,
    ) -> BoxFuture<'a, Result<Lists, TransactionError>> {
        Box::pin(async move {
            let (mut entries, mut lists) = (self.read(steps).await?, Vec::new());
            for step in steps {
                let entry = entries.entry(step.key()).or_default();
                match step {
                    Step::Read { .. } => lists.push(decode_list(&entry.value)),
                    Step::Append { element, .. } => {
                        entry.value += &encode_element(element);
                        entry.is_changed = true;
                    }
                }
            }
            if entries.values().any(|entry| entry.is_changed) {
                *may_commit = true;
                self.commit(&entries).await?;
            }
            Ok(lists)
        })
    }
}

impl Transactions {
    pub(super) fn new(address: &str, options: &TransactionOptions) -> Transactions {
        let target: Arc<dyn Target> = Arc::new(Etcd);
        Transactions {
            connection: NodeConnection::new(&target, address, options.wire(), options.security.clone()),
            timeout: options.timeout,
        }
    }

    async fn read<'a>(&self, steps: &'a [Step]) -> Result<Entries<'a>, TransactionError> {
        let mut entries: Entries<'a> = steps.iter().map(|step| (step.key(), Entry::default())).collect();
        let mut body = Vec::new();
        for key in entries.keys() {
            put_message(2, &mut body, |success| put_message(1, success, |get| put_text(1, key, get)));
        }
        let response = self.send(&body).await?;
        let (mut fields, mut unread) = (Fields::of(response.body()), entries.values_mut());
        while let Some((field, value)) = fields.next()? {
            if field == 3
                && let Some(entry) = unread.next()
                && let Some(found) = pair_in_transaction(value.bytes())?
            {
                (entry.mod_revision, entry.value) = (found.mod_revision, found.value.to_owned());
            }
        }
        if unread.next().is_some() {
            return Err(Malformed("a read has no response".into()).into());
        }
        Ok(entries)
    }

    async fn commit(&self, entries: &Entries<'_>) -> Result<(), TransactionError> {
        let mut body = Vec::new();
        for (key, entry) in entries {
            put_message(1, &mut body, |is_unchanged| {
                put_number(2, TARGET_MOD_REVISION, is_unchanged);
                put_text(3, key, is_unchanged);
                put_number_always(6, entry.mod_revision, is_unchanged);
            });
        }
        for (key, entry) in entries.iter().filter(|(_, entry)| entry.is_changed) {
            put_message(2, &mut body, |success| {
                put_message(2, success, |put| {
                    put_text(1, key, put);
                    put_text(2, &entry.value, put);
                });
            });
        }
        let response = self.send(&body).await?;
        let mut fields = Fields::of(response.body());
        while let Some((field, succeeded)) = fields.next()? {
            if field == 2 && succeeded.number() != 0 {
                return Ok(());
            }
        }
        Err(TransactionError::Conflict("a key has changed since it was read".to_owned()))
    }

    async fn send(&self, body: &[u8]) -> Result<wire::Answer, TransactionError> {
        let response = self.connection.rpc(TXN, self.timeout, body).await;
        response.map_err(|error| TransactionError::of_call(&error, disposition))
    }
}
