//! Every kind of request has the same deadline, whatever delays its clients within their timeout.

use record::transaction::{Step, TransactionEvent};
use record::{EventKind, Function};
use scenario::workloads::Histories;
use scenario::workloads::locks::{LockOperation, LockOutcome, Verb};
use scenario::workloads::transactions::Transaction;

use super::liveness::{NONE, SECOND, action, busy, fails_if, kill, scenario, violated, violated_with};

/// The tenths of a second of a load, each with whether it lies between 5 s and `until`.
fn attempts(until: u64) -> impl Iterator<Item = (u64, bool)> {
    (0..200).map(move |tenth| (tenth * SECOND / 10, (50..until * 10).contains(&tenth)))
}

#[test]
fn transactions_that_write_have_to_commit_while_a_majority_is_available() {
    let fail = |workload: &str, away: &[&str], until| {
        let record = busy(&[kill(away, 5 * SECOND, 15 * SECOND)], |_, _, _| EventKind::Ok);
        let mut histories = Histories::default();
        for (at, fails) in attempts(until) {
            let (key, element) = ("t".to_owned(), at.to_string());
            let read = Step::Read { key: key.clone(), list: None };
            for (step, end) in [(Step::Append { key, element }, fails_if(fails)), (read, EventKind::Ok)] {
                histories.transactions.push(Transaction {
                    invocation: TransactionEvent::new(0, EventKind::Invoke, at, vec![step]),
                    completion: Some(TransactionEvent::new(0, end, at + 1, Vec::new())),
                });
            }
        }
        let more =
            format!("cluster: {{ target: etcd }}\nworkload: {{ timeout: 1s, transactions: {workload} }}");
        violated_with(&scenario(&more), record, &histories)
    };
    assert_eq!(fail("{}", &["n3"], 15), ["serves_clients"]);
    assert_eq!(fail("{}", &["n3"], 8), NONE);
    assert_eq!(fail("{}", &["n2", "n3"], 15), NONE);
    assert_eq!(fail("{ at: n3 }", &["n3"], 15), NONE);
}

#[test]
fn each_request_for_a_lock_has_to_be_answered_while_a_majority_is_available() {
    let fail = |f, until| {
        let record = busy(&[kill(&["n3"], 5 * SECOND, 15 * SECOND)], |_, _, _| EventKind::Ok);
        let mut histories = Histories::default();
        histories.locks.extend(attempts(until).map(|(at, fails)| LockOperation {
            client: 0,
            f,
            name: at.to_string(),
            owner: at.to_string(),
            node: "n1".to_owned(),
            invoked: at,
            completed: at + 1,
            outcome: match f {
                _ if fails => LockOutcome::Fail { error: String::new() },
                Verb::Acquire => LockOutcome::Granted { token: None, ttl: SECOND },
                Verb::Renew => LockOutcome::Renewed,
                Verb::Release => LockOutcome::Released,
            },
        }));
        violated_with(
            &scenario("cluster: { target: etcd }\nworkload: { timeout: 1s, locks: {} }"),
            record,
            &histories,
        )
    };
    for f in [Verb::Acquire, Verb::Renew, Verb::Release] {
        assert_eq!(fail(f, 15), ["serves_clients"]);
        assert_eq!(fail(f, 8), NONE);
    }
}

#[test]
fn slow_links_of_clients_stop_no_deadline_while_requests_fit_into_their_timeout() {
    for (delay, timeout, is_due) in
        [("60ms", "1s", true), ("300ms", "1s", false), ("200ms", "3s", true), ("1s", "10s", false)]
    {
        let (window, mut slow) = kill(&["n1"], SECOND, 19 * SECOND);
        slow.kind = action(&format!("latency: {{ target: n1, links: clients, delay: {delay}"));
        let record =
            busy(&[(window, slow)], |f, _, at| fails_if(f == Function::Write && (5..9).contains(&at)));
        let failed = violated(&scenario(&format!("workload: {{ timeout: {timeout} }}")), record);
        assert_eq!(failed.contains(&"recovers_within".to_owned()), is_due, "{delay}, {timeout}");
    }
}
