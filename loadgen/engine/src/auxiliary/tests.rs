use proto::metadata;
use record::EventKind;

use super::*;

/// A client of three nodes, and what it has reported.
struct Script(AuxiliaryClient, Vec<Report>);

impl Script {
    fn new(watches: u32, sessions: u32) -> Script {
        let config = AuxiliaryConfig {
            watches,
            scans: 0,
            sessions,
            timeout: Duration::from_secs(1),
            seed: 1,
            arguments: Arguments::Fixed,
        };
        let names = ["n1", "n2", "n3"].map(str::to_owned);
        Script(AuxiliaryClient::all(&config, "", &names).remove(0), Vec::new())
    }

    /// The next step after this result that is no pause.
    fn after(&mut self, mut result: StepResult) -> Step {
        loop {
            match self.0.step(result.take(), 0, &mut self.1) {
                Step::Sleep(_) => {}
                step => return step,
            }
        }
    }

    fn events(&self) -> Vec<EventKind> {
        let kind = |report: &Report| match report {
            Report::Event(event) => Some(event.kind),
            Report::Observation(_) | Report::Answer(_) => None,
        };
        self.1.iter().filter_map(kind).collect()
    }
}

fn watch_at(node: usize, start_index: u64) -> Step {
    let prefix = String::new();
    Step::Call(node, Request::Watch(WatchRequest { prefix, start_index }))
}

#[test]
fn a_watch_resumes_on_the_next_node_and_skips_only_what_no_node_has() {
    let mut watch = Script::new(1, 0);
    assert_eq!(watch.after(None), watch_at(0, 1));
    assert!(matches!(watch.after(Some(Ok(Response::Watch))), Step::Receive(_)));
    let message = WatchResponse { index: 7, ..WatchResponse::default() };
    assert!(matches!(watch.after(Some(Ok(Response::Changes(message)))), Step::Receive(_)));
    assert_eq!(watch.after(None), watch_at(1, 8), "after a silence");
    for (first, next) in [("30", watch_at(2, 8)), ("20", watch_at(0, 8)), ("40", watch_at(1, 20))] {
        let mut compacted = Status::out_of_range("");
        compacted.metadata_mut().insert(metadata::FIRST_INDEX, first.parse().unwrap());
        assert_eq!(watch.after(Some(Err(compacted))), next);
    }
}

#[test]
fn a_session_resends_a_write_until_it_has_a_response_even_after_it_was_stopped() {
    let mut session = Script::new(0, 1);
    session.after(None);
    let mut step = session.after(Some(Ok(Response::OpenSession(OpenSessionResponse::default()))));
    while let Step::Call(_, Request::Get(_)) = step {
        session.1.clear();
        step = session.after(Some(Ok(Response::Get(GetResponse::default()))));
        session.1.remove(0);
    }
    let Step::Call(0, write) = step else { panic!("{step:?}") };
    session.0.stop_writing();
    assert_eq!(session.after(Some(Err(timed_out()))), Step::Call(1, write.clone()));
    assert_eq!(session.events(), [EventKind::Invoke]);
    let response = match write {
        Request::Put(_) => Response::Put(PutResponse::default()),
        _ => Response::CompareAndSwap(CompareAndSwapResponse {
            swapped: true,
            ..CompareAndSwapResponse::default()
        }),
    };
    assert_eq!(session.after(Some(Ok(response))), Step::Done);
    assert_eq!(session.events(), [EventKind::Invoke, EventKind::Ok]);

    session.0.begin_final_read();
    assert!(matches!(session.after(None), Step::Call(1, Request::Get(_))));
    assert!(matches!(session.after(Some(Err(timed_out()))), Step::Call(2, Request::Get(_))));
    assert_eq!(session.after(Some(Ok(Response::Get(GetResponse::default())))), Step::Done);
}

#[test]
fn the_message_after_a_silence_claims_all_from_where_the_stream_had_stopped() {
    let mut watch = Script::new(1, 0);
    watch.after(None);
    watch.after(Some(Ok(Response::Changes(WatchResponse { index: 7, ..WatchResponse::default() }))));
    let silence = Refusal { time: 90, ..watch.0.silence().unwrap() };
    let late = |events| after_silence(&silence, 0, WatchResponse { index: 5, events, header: None });
    assert!(late(Vec::new()).is_none());
    let Some([Answer::WatchOpened(opened), Answer::Changes(message)]) = late(vec![Default::default()]) else {
        panic!("it is no short watch");
    };
    assert_eq!((opened.watch, opened.start_index), (message.watch, 8));
    assert_eq!((message.from, message.index, message.time, &*message.node), (8, 5, 90, "n1"));
}
