//! Small records that only values and real time can judge: each has a wrong answer, and a twin with a right one.

use record::answers::{
    Answer, Cause, Done, Invalid, OperatorCall, OperatorReply, OperatorRequest, OperatorResult, Page,
    Refusal, Refused, SESSIONS_LIMIT, SessionAnswer, SessionReply, WatchOpened,
};
use record::{
    Change, Check, CheckStatus, Event, EventKind, Function, Nanos, Observation, ScanAnswer, StampReply,
    StampedAnswer, Value, WatchMessage,
};

use super::BY_VALUES;
use crate::history::History;
use crate::{Basis, Indexes, check_answers};

/// A record, from lines that each begin with two times. `a=1` is a value of a key, and `a=` its absence.
#[derive(Default)]
struct Record {
    events: Vec<Event>,
    observations: Vec<Observation>,
    answers: Vec<Answer>,
}

fn change(word: &str) -> Change {
    let (key, value) = word.split_once('=').unwrap();
    let (value, index) = value.split_once('@').unwrap_or((value, "0"));
    Change {
        key: key.to_owned(),
        value: (!value.is_empty()).then(|| value.to_owned()),
        index: index.parse().unwrap(),
    }
}

impl Record {
    fn check(text: &str) -> Vec<Check> {
        let mut record = Record::default();
        for line in text.split(';') {
            let words: Vec<&str> = line.split_whitespace().collect();
            record.add((words[0].parse().unwrap(), words[1].parse().unwrap()), words[2], &words[3..]);
        }
        let history = History::new(&record.events).unwrap();
        let basis = Basis {
            settled_at: text.contains("settled").then_some(90),
            scans_are_fresh: !text.contains("weak"),
            indexes: if text.contains("compared") { Indexes::Compared } else { Indexes::Unused },
            ..BY_VALUES
        };
        check_answers(&history, &record.observations, &record.answers, &basis)
    }

    fn add(&mut self, (begun, time): (Nanos, Nanos), what: &str, words: &[&str]) {
        let changes = |words: &[&str]| words.iter().map(|word| change(word)).collect::<Vec<_>>();
        let (node, number) = ("n1".to_owned(), |at: usize| words[at].parse::<u64>().unwrap());
        let message = |watch, from, prefix: &str, changes| WatchMessage {
            watch,
            prefix: prefix.to_owned(),
            time,
            node: "n1".to_owned(),
            from,
            index: from,
            changes,
        };
        let scan = || ScanAnswer {
            begun,
            time,
            node: "n1".to_owned(),
            start: String::new(),
            end: None,
            index: 0,
            entries: changes(words),
        };
        let answer = match what {
            "settled" | "weak" | "compared" => return,
            "limit" => Answer::Limits([(SESSIONS_LIMIT.to_owned(), number(0))].into()),
            // The first time is the sequence number.
            "stamped" => {
                let reply = words[0].parse().map_or(StampReply::Expired, StampReply::Done);
                let (session, sequence, key) = (7, begun, "a".to_owned());
                return self.observations.push(Observation::Stamped(StampedAnswer {
                    session,
                    sequence,
                    key,
                    time,
                    node,
                    reply,
                }));
            }
            // The first time is the id of the session.
            "spare" => Answer::Session(SessionAnswer {
                session: begun,
                key: "a".to_owned(),
                time,
                node,
                says: session_reply(begun, words),
            }),
            "write" | "maybe" | "failed" | "read" | "swap" | "unsent" => {
                return self.operation((begun, time), what, words);
            }
            // The first time is the id of the watch, and then comes the index from which it continues.
            "watch" => {
                return self.observations.push(Observation::Watch(message(
                    begun as u32,
                    number(0),
                    "",
                    changes(&words[1..]),
                )));
            }
            "scan" => return self.observations.push(Observation::Scan(scan())),
            "stale" => Answer::StaleScan(scan()),
            "short" => {
                self.answers.push(Answer::WatchOpened(WatchOpened {
                    watch: 9,
                    start_index: number(0),
                    time: begun,
                }));
                Answer::Changes(message(9, number(0), words[1], changes(&words[2..])))
            }
            "page" => Answer::Page(Page {
                time,
                node,
                start: "b".to_owned(),
                end: "f".to_owned(),
                limit: 2,
                keys: number(0) as u32,
                next_start: words[1].to_owned(),
                is_downgraded: false,
            }),
            "session" => Answer::Session(SessionAnswer {
                session: 7,
                key: "a".to_owned(),
                time,
                node,
                says: session_reply(begun, words),
            }),
            "compacted" | "forgotten" => {
                let (request, cause) = match what {
                    "compacted" => (Refused::Watch { start_index: 5 }, Cause::Compacted(number(0))),
                    _ => (Refused::Write { sequence: 5, acknowledged: number(0) }, Cause::ReplyForgotten),
                };
                Answer::Refusal(Refusal {
                    time,
                    node,
                    key: String::new(),
                    request,
                    cause,
                    message: String::new(),
                })
            }
            _ => Answer::Operator(operator_call((begun, time), what, words)),
        };
        self.answers.push(answer);
    }

    fn operation(&mut self, (begun, time): (Nanos, Nanos), what: &str, words: &[&str]) {
        let Change { key, value, index } = change(words[0]);
        let one = value.clone().map_or(Value::Absent, Value::One);
        let (f, asked, answered) = match (what, &value) {
            ("read", _) => (Function::Read, Value::Absent, one),
            ("swap" | "unsent", _) => {
                let pair = Value::Pair(value, Some(words[1].to_owned()));
                (Function::Cas, pair.clone(), pair)
            }
            (_, None) => (Function::Delete, Value::Absent, Value::Absent),
            _ => (Function::Write, one.clone(), one),
        };
        let outcome = match what {
            "maybe" => EventKind::Info,
            "failed" | "unsent" => EventKind::Fail,
            _ => EventKind::Ok,
        };
        let process = self.events.len() as u64;
        self.events.push(Event::bare(process, EventKind::Invoke, f, key.clone(), asked, begun));
        self.events.push(Event {
            node: Some("n2".to_owned()),
            index: (index > 0).then_some(index),
            term: (index > 0).then_some(1),
            ..Event::bare(process, outcome, f, key, answered, time)
        });
    }
}

fn session_reply(begun: Nanos, words: &[&str]) -> SessionReply {
    match words {
        ["opened"] => SessionReply::Opened,
        ["maybe"] => SessionReply::MaybeOpened,
        ["closed", existed] => SessionReply::Closed { existed: existed.parse().unwrap() },
        ["deleted", existed] => {
            SessionReply::Deleted { sequence: 1, begun, existed: existed.parse().unwrap() }
        }
        ["found", value] => SessionReply::Mismatch { sequence: 1, current: Some((*value).to_owned()) },
        _ => SessionReply::AcceptedAfterClose,
    }
}

/// `n1` answers requests about `n4`, and `n2` lists the members and takes snapshots. After the first word, `if=5` is a condition, `index=5`
/// the index of a committed list, `at=x` an address, `term=2` a term, and `invalid` marks a request that must be refused.
fn operator_call((begun, time): (Nanos, Nanos), what: &str, words: &[&str]) -> OperatorCall {
    let member = "n4".to_owned();
    let listed = |role| Vec::from_iter((words[0] == role).then(|| "n4".to_owned()));
    let option = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let (request, node, says) = match what {
        "move" => (OperatorRequest::Move(member, "new".to_owned()), "n1", OperatorResult::Changed),
        "add" => (OperatorRequest::Add(member), "n1", OperatorResult::Changed),
        "promote" => (OperatorRequest::Promote(member), "n1", OperatorResult::Changed),
        "remove" => (OperatorRequest::Remove(member), "n1", OperatorResult::Changed),
        "snapshot" => (OperatorRequest::Snapshot, "n2", OperatorResult::Snapshot(words[0].parse().unwrap())),
        "transfer" => (OperatorRequest::Transfer(member), "n1", OperatorResult::Leader(words[0].to_owned())),
        _ => (
            OperatorRequest::Members,
            "n2",
            OperatorResult::Members {
                voters: listed("voter"),
                others: listed("learner"),
                addresses: option("at").map(|at| ("n4".to_owned(), at.to_owned())).into_iter().collect(),
                committed: option("index").map(|index| index.parse().unwrap()),
            },
        ),
    };
    let reply = match words[0] {
        "refused" => OperatorReply::Refused,
        "unknown" => OperatorReply::Unknown,
        _ => OperatorReply::Done(Done {
            time,
            node: node.to_owned(),
            term: option("term").map_or(1, |term| term.parse().unwrap()),
            says,
        }),
    };
    OperatorCall {
        begun,
        request,
        expected: option("if").map(|index| index.parse().unwrap()),
        invalid: words.contains(&"invalid").then_some(Invalid::WasRemoved),
        reply,
    }
}

/// A record with `{wrong|right}` in it, and a part of the detail of the only check that fails on the wrong one.
#[rustfmt::skip]
const CASES: &[(&str, &str)] = &[
    // Watches.
    ("1 2 write a=1; 0 9 watch 1 a={2|1}", "never written"),
    ("1 2 {failed|maybe} a=1; 0 9 watch 1 a=1", "had failed"),
    ("{10|8} 12 write a=1; 0 9 watch 1 a=1", "not written until"),
    ("1 2 write a=1; 0 8 watch 1 a=1; 0 9 watch 2 {a=1|}", "twice"),
    ("1 {2|3} write a=1; 3 4 write b=1; 0 9 watch 1 b=1 a=1", "after b = 1, although it had taken effect"),
    ("1 2 write a=1; 3 4 write b=1; 0 9 watch {1|5} b=1", "but not a = 1"),
    ("1 2 maybe a=1; 2 3 read a={1|}; 4 5 write b=1; 0 9 watch 1 b=1", "but not a = 1"),
    ("1 2 write a=1; 3 4 write b=1; 5 6 write c=1; 0 8 watch 1 a=1; 0 9 watch {2|3} c=1", "but not b = 1"),
    ("1 2 write a=1; 3 4 {write|maybe} a=; 5 6 write b=1; 0 9 watch 1 a=1 b=1", "explains why a was absent"),
    ("1 2 write a=1; 3 4 {failed|maybe} a=; 0 9 watch 1 a=1 a=", "no further delete"),
    ("1 2 write a=1; 3 4 write a=; 0 9 watch 1 a=1 a= {a=|}", "no further delete"),
    ("1 2 write a=; 0 9 watch 1 {a=|}", "had never been written"),
    ("1 5 write a=1; 1 5 swap a=1 2; 0 9 watch 1 {a=2 a=1|a=1 a=2}", "expected 1"),
    ("1 3 write a=1; 1 3 write a=2; 4 5 read a={1|2}; 6 7 write b=1; 0 9 watch 1 a=1 a=2 b=1", "explains why a was 1"),
    ("1 5 write a=1; 1 5 write b=1; 0 9 watch 1 a=1 b=1; 1 9 watch 1 {b=1 a=1|a=1 b=1}", "opposite order"),
    ("1 5 write a=1; 1 5 maybe b=1; 1 5 write c=1; 0 9 watch 1 a=1 b=1 c=1; 1 9 watch 1 a=1 {|b=1} c=1", "in its place"),
    ("1 2 write a=1; 3 4 write b=1; 0 9 watch 1 a=1 {|b=1}; 0 0 settled", "never received b = 1"),
    ("1 2 write a=1; 3 4 write a=2; 5 6 {read|unsent} a=1 3; 7 8 write b=1; 0 9 watch 1 a=1 a=2 b=1", "explains why a was 1"),
    // Short watches.
    ("1 2 write a=1; 1 2 write b=1; 0 9 short 1 a a=1 {b=1|}", "only watches keys that start with a"),
    ("2 3 write a=1; 4 5 write a=2; {1|2} 9 short 0 a a=2", "but not a = 1"),
    ("1 2 write a=1; 3 4 write a=2; 0 8 watch 1 a=1@4 a=2@5; 5 9 short 4 a {|a=1} a=2", "as its first change"),
    ("0 9 compacted {5|6}", "named 5 as the first index"),
    // Scans.
    ("1 2 write a=1; 3 4 write a=2; {5|4} 9 scan a=1", "not requested until"),
    ("1 2 write a=1; 3 4 write a=2; 5 9 scan a=1{|; 0 0 weak}", "not requested until"),
    ("1 2 write a=1; 3 4 write a=; 5 9 {scan|stale} a=1", "a was absent"),
    ("1 2 write a=1; 3 4 {failed|maybe} a=; 5 9 scan", "nothing for a"),
    ("1 2 write a=; 3 4 write a=1; 5 9 scan {|a=1}", "nothing for a"),
    ("1 2 write a=1; 3 4 write a=2; 5 6 write b=1; 7 9 stale a={1|2} b=1", "b = 1 in the same scan"),
    ("1 5 maybe a=1; 0 6 watch 1 a=1; {7|5} 9 scan", "nothing for a"),
    ("1 2 write a=1; 3 8 write a=2; 3 8 write b=1; 4 7 scan a=1 b=1; 0 9 watch 1 a=1 {a=2 b=1|b=1 a=2}", "no such moment"),
    ("1 8 write a=1; 1 8 write b=1; 1 8 write b=2; 2 7 scan b=1; 0 9 watch 1 {a=1 b=1|b=1 a=1} b=2", "nothing for a and b = 1"),
    ("0 9 page {3|2} c", "its limit was 2"),
    ("0 9 page 2 {b|c}", "not after its start"),
    ("0 9 page 2 {f|e}", "its range ends before f"),
    // Sessions.
    ("1 2 write a=1; 3 4 write a=; 3 4 session deleted {false|true}", "found no value, but a was 1"),
    ("1 2 write a=1; 3 4 write a=; 5 6 write a=; 5 6 session deleted {true|false}", "every value of the key was gone"),
    ("1 2 session found 1; 3 4 session found {2|1}", "had answered that it found 1"),
    ("1 2 session opened; 3 4 session {opened|closed true}", "given out before"),
    ("1 2 session closed {false|true}", "did not know session 7"),
    ("1 2 session {accepted|opened}", "which was closed"),
    ("0 9 forgotten {4|5}", "only acknowledged those up to 4"),
    ("1 2 stamped 5; 1 3 stamped {6|5}", "was entry 5 by n1"),
    ("1 2 stamped 5; 1 3 stamped 5; 2 9 stamped {expired|6}", "which was in use"),
    ("0 0 limit 4; 1 2 stamped 5; 1 3 stamped 5; 20 4 spare opened; 21 {1|5} spare opened; 2 9 stamped expired", "which was in use"),
    ("0 0 limit 4; 1 2 stamped 5; 1 3 stamped 5; 20 4 spare opened; 0 {10|1} spare maybe; 2 9 stamped expired", "which was in use"),
    ("0 0 limit 2; 1 2 stamped 5; 1 3 stamped 5; 2 8 stamped expired; 2 9 stamped {6|expired}", "which had expired"),
    // Indexes that are only compared.
    ("1 2 write a=1; 0 8 watch 1 a=1@4; 3 9 scan a=1@{5|4}; 0 0 compared", "as entry 4 and as entry 5"),
    ("1 2 write a=1; 1 2 write b=1; 3 9 scan a=1@4 b=1@{4|3}; 0 0 compared", "entry 4 was"),
    // Operators.
    ("1 2 remove done; 3 4 add {done|unknown} invalid", "had been listed as removed"),
    ("1 2 add done if=5; 3 4 promote done if={5|6}", "had added n4 in that one"),
    ("1 2 add unknown; 3 4 members none index=5; 5 6 members learner index={5|6}", "in the committed configuration at index 5"),
    ("1 2 add done; 3 4 move {refused|unknown}; 5 6 members learner at=new", "no request can have moved it"),
    ("1 2 add done; 3 4 move done; 5 6 write a=1; 7 8 members learner at={old|new}", "had moved it"),
    ("1 2 add {done|unknown}; 3 4 add done", "had already added it"),
    ("1 2 add done; 3 4 remove {done|refused}; 5 6 promote done", "had already removed it"),
    ("1 2 add {refused|unknown}; 3 4 promote done", "every request to add it had been refused"),
    ("1 2 add {refused|unknown}; 3 4 members learner", "no request can have added it"),
    ("1 2 add done; 3 4 promote {refused|unknown}; 5 6 members voter", "no request can have promoted it"),
    ("1 2 remove {refused|unknown}; 3 4 members none", "no request can have removed it"),
    ("1 2 add done; {3|1} 4 write a=1; 5 6 members none", "no member, but n1 at 0.000000002 s had added it"),
    ("1 2 remove done; 3 4 write a=1; 5 6 members {voter|none}", "had removed it"),
    ("1 2 members voter; 3 4 members {none|voter}", "is no member, but n2 at 0.000000002 s answered that it is a voter"),
    ("1 2 members voter; 3 4 members {learner|voter}", "no change of it was requested"),
    ("1 2 members none; 3 4 members {voter|none}", "no change of it was requested"),
    ("1 2 transfer {n3|n4}", "named n3 as the leader"),
    // What an answer has said stays known.
    ("1 2 add unknown; 3 4 members learner {index=5|}; 5 6 members none", "had listed it as added"),
    ("1 2 add unknown; 3 4 members learner {index=5|}; 5 6 add done", "had already listed it as added"),
    ("1 2 remove unknown; 3 4 members none {index=5|}; 5 6 members voter", "had listed it as removed"),
    ("1 2 add unknown; 3 4 members learner index=5; 5 6 remove unknown; 7 8 members none {index=6|}; 9 9 members learner", "as removed"),
    ("1 2 add done term=2; 3 4 members none term={2|1}; 0 0 compared", "had added it"),
    ("1 2 write a=1@4; 3 4 write b=1@5; 5 6 snapshot {4|5}; 7 8 write c=1@6; 0 0 compared", "its snapshot reaches index 4"),
    ("1 2 transfer n4 term={1|2}; 3 4 members voter; 0 0 compared", "that n2 leads term 1, but n1 at 0.000000002 s answered that n4 does"),
];

#[test]
fn a_wrong_answer_fails_one_check_and_its_twin_none() {
    for (text, words) in CASES {
        let (before, rest) = text.split_once('{').unwrap();
        let (choices, after) = rest.split_once('}').unwrap();
        let (wrong, right) = choices.split_once('|').unwrap();
        let [wrong, right] = [wrong, right].map(|choice| {
            let mut checks = Record::check(&format!("{before}{choice}{after}"));
            checks.retain(|check| check.status != CheckStatus::Pass);
            checks
        });
        assert!(matches!(&wrong[..], [check] if check.detail.contains(words)), "{text}: {wrong:#?}");
        assert!(right.is_empty(), "{text}: {right:#?}");
    }
}
