//! Where a store file says what the responses of its store mean. A verdict cites these places when it doubts an answer.

use crate::StoreFile;
use crate::model::{Exchange, Meaning};

/// The client of a store file, as far as a verdict is concerned. Each text names rules or a program, with file and line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adapter {
    /// `trust_errors` of the file.
    pub trusts_errors: bool,
    /// The rules or the program that report that a write was acknowledged.
    pub acknowledges: String,
    /// The rules or the program that take the value from the response to a read.
    pub finds_value: String,
    /// The rules or the program that report that a key is absent.
    pub finds_absent: String,
    /// The rules or the program that report that a compare-and-swap found another value.
    pub finds_mismatch: String,
}

impl Adapter {
    /// `None` for a built-in client, whose answers a verdict trusts.
    pub fn of(file: &StoreFile) -> Option<Adapter> {
        let cite = |exchanges: &[Option<&Exchange>], meaning: Meaning| {
            let Some(requests) = file.client.requests() else {
                return Some(file.cite(file.client.command.as_ref()?.location()));
            };
            let steps = exchanges.iter().flatten().flat_map(|first| first.chain());
            let rules = steps.flat_map(|step| &step.answers).chain(&requests.answers);
            let mut places: Vec<String> =
                rules.filter(|rule| *rule.is == meaning).map(|rule| file.cite(rule.location())).collect();
            places.dedup();
            Some(places.join(", "))
        };
        let requests = file.client.requests();
        let read = [requests.map(|requests| &*requests.read)];
        let writes = [
            requests.map(|requests| &*requests.write),
            requests.and_then(|requests| requests.cas.as_deref()),
            requests.and_then(|requests| requests.create.as_deref()),
        ];
        Some(Adapter {
            trusts_errors: file.trust_errors,
            acknowledges: cite(&writes, Meaning::Ok)?,
            finds_value: cite(&read, Meaning::Ok)?,
            finds_absent: cite(&read, Meaning::Absent)?,
            finds_mismatch: cite(&writes, Meaning::Mismatch)?,
        })
    }
}
