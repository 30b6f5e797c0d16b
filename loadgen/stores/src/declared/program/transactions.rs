//! The request `txn`. It goes to the processes of the load.

use std::time::Duration;

use record::transaction::Step;
use serde_json::{Value, json};

use super::Route;
use super::protocol::RequestKind;
use crate::declared::answer;
use crate::target::{BoxFuture, Lists, TransactionClient, TransactionError};

pub(super) struct Transactions {
    pub(super) route: Route,
    pub(super) timeout: Duration,
}

impl TransactionClient for Transactions {
    fn attempt<'a>(
        &'a mut self,
        steps: &'a [Step],
        may_commit: &'a mut bool,
    ) -> BoxFuture<'a, Result<Lists, TransactionError>> {
        Box::pin(async move {
            *may_commit = true;
            let request = json!({ "f": "txn", "steps": steps });
            let result = self.route.send(RequestKind::Transaction, request, self.timeout).await;
            let answer = result.map_err(|error| TransactionError::of_call(&error, answer::disposition))?;
            Ok(serde_json::from_slice(answer.body()).expect("the dispatch has encoded it"))
        })
    }
}

/// The lists in the `steps` of an answer to the line `request`. A forgotten list must not pass for an empty one: that would be a loss.
pub(super) fn lists(request: &str, answered: &Value) -> Result<Lists, String> {
    const FORM: &str =
        "the answer to `txn` needs `steps`: those of the request, with a list of strings for each read";
    let mut request: Value = serde_json::from_str(request).expect("it was written as JSON");
    let asked: Vec<Step> =
        serde_json::from_value(request["steps"].take()).expect("they were written as steps");
    let answered: Vec<Step> = serde_json::from_value(answered.clone()).map_err(|_| FORM)?;
    if asked.len() != answered.len() {
        return Err(FORM.to_owned());
    }
    let mut lists = Vec::new();
    for (asked, answered) in asked.into_iter().zip(answered) {
        match (asked, answered) {
            (Step::Read { key, .. }, Step::Read { key: same, list: Some(list) }) if key == same => {
                lists.push(list)
            }
            (asked @ Step::Append { .. }, answered) if asked == answered => {}
            _ => return Err(FORM.to_owned()),
        }
    }
    Ok(lists)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_repeats_every_step_with_a_list_for_each_read() {
        let request = r#"{"steps":[["append","a","1"],["r","b",null]]}"#;
        let valid = json!([["append", "a", "1"], ["r", "b", ["2"]]]);
        assert_eq!(lists(request, &valid), Ok(vec![vec!["2".to_owned()]]));
        for wrong in [
            Value::Null,
            json!([["append", "a", "1"]]),
            json!([["append", "a", "1"], ["r", "b", null]]),
            json!([["append", "a", "1"], ["r", "b", [2]]]),
            json!([["append", "a", "1"], ["r", "a", []]]),
            json!([["append", "a", "2"], ["r", "b", []]]),
        ] {
            assert!(lists(request, &wrong).is_err(), "{wrong}");
        }
    }
}
