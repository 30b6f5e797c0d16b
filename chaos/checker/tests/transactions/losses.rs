//! The histories of runs: lost appends, and failures that are in doubt.

use checker::transactions::judge;
use checker::transactions::{History, Isolation};
use record::EventKind::{self, Fail, Info, Invoke, Ok as Done};
use record::transaction::{Step, TransactionEvent};

use super::loaded;

/// Transactions that run one after the other.
#[derive(Default)]
struct Run {
    events: Vec<TransactionEvent>,
}

fn append(key: &str, element: impl ToString) -> Step {
    let (key, element) = (key.to_owned(), element.to_string());
    Step::Append { key, element }
}

fn read(key: &str, list: &[u32]) -> Step {
    let (key, list) = (key.to_owned(), Some(list.iter().map(u32::to_string).collect()));
    Step::Read { key, list }
}

impl Run {
    fn then(mut self, outcome: EventKind, steps: &[Step]) -> Run {
        for kind in [Invoke, outcome] {
            let event = TransactionEvent::new(0, kind, self.events.len() as u64, steps.to_vec());
            let node = Some("n1".to_owned());
            self.events.push(TransactionEvent { node, ..event });
        }
        self
    }

    fn finally(self, reads: &[Step]) -> Run {
        let mut run = self.then(Done, reads);
        run.events.last_mut().unwrap().is_final = true;
        run
    }

    fn history(&self) -> History {
        History::of_events(&self.events).unwrap()
    }
}

fn anomaly(history: &History) -> Option<String> {
    judge(history, Isolation::StrictSerializable).anomaly()
}

#[test]
fn the_final_reads_show_what_is_lost_in_events_and_in_their_file() {
    let run = Run::default()
        .then(Done, &[append("x", 1), append("unread", 1)])
        .then(Done, &[append("x", 2)])
        .then(Info, &[append("x", 3)])
        .then(Done, &[read("x", &[1, 2, 3])])
        .then(Info, &[append("x", 4)])
        .then(Fail, &[append("never", 1)])
        .finally(&[read("x", &[1])])
        .then(Done, &[append("x", 5)]);
    let lines = run.events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n");
    let (history, of_file) = (run.history(), loaded(lines.collect::<String>()));
    let losses = history.losses();
    assert_eq!(of_file.losses(), losses);
    assert_eq!(judge(&of_file, Isolation::default()), judge(&history, Isolation::default()));
    assert_eq!((losses.acknowledged, &losses.unread_keys[..]), (2, &["unread".to_owned()][..]));
    let [lost] = &losses.lost[..] else { panic!("{losses:?}") };
    let facts =
        (lost.transaction, &*lost.key, &*lost.element, lost.node.as_deref(), lost.invoked, lost.acknowledged);
    assert_eq!(facts, (1, "x", "2", Some("n1"), 2, 3));
    assert_eq!(
        history.proof_of_loss(lost).sentence(),
        "T1 was acknowledged at 0.000000003 s, before T2 began at 0.000000012 s; T2 read key x as [1], without the 2 that T1 appended; \
         that was the final read, so the append of T1 is lost; T3 appended values that were read"
    );
}

#[test]
fn an_aborted_read_goes_away_if_failures_are_in_doubt() {
    let run = Run::default().then(Fail, &[append("x", 1)]).then(Done, &[read("x", &[1])]);
    let mut history = run.history();
    assert!(judge(&history, Isolation::ReadCommitted).rests_on_failure());
    history.doubt_failures();
    assert_eq!(anomaly(&history), None);
}

#[test]
fn an_invalid_event_is_named_by_its_number() {
    let run = Run::default().then(Fail, &[append("x", 1)]).then(Done, &[append("x", 1)]);
    let error = History::of_events(&run.events).unwrap_err().to_string();
    assert!(error.starts_with("event 4: 1 is appended to key x twice"), "{error}");
}
