//! Probes of a store that is scripted.

use std::time::Duration;

use engine::auxiliary::{Request, Response};
use judge::facts::NodeService::{self, Read, Session, Watch};
use proto::raft::{GetResponse, OpenSessionResponse, PutResponse, WatchResponse};
use record::Event;
use tonic::Status;

use super::{ProbeClients, ProbePlan, Prober, Rounds};
use crate::testbed::fake::Fake;
use crate::testbed::run_now;

const DEADLINE: Duration = Duration::from_secs(2);

/// A store of one key.
#[derive(Default)]
struct Register {
    value: String,
    index: u64,
    /// The first watch begins with another write than the one asked for, which a failover has dropped.
    has_lost_a_write: bool,
    /// Every session gets the same id.
    repeats_sessions: bool,
}

impl ProbeClients<Fake> for Register {
    async fn request(
        &mut self,
        _: &mut Fake,
        _: usize,
        request: Request,
        _: Duration,
    ) -> Result<Response, Status> {
        Ok(match request {
            Request::Put(put) => {
                (self.value, self.index) = (put.value, self.index + 1);
                Response::Put(PutResponse { index: self.index, ..PutResponse::default() })
            }
            Request::Get(_) => Response::Get(GetResponse {
                found: true,
                value: self.value.clone(),
                ..GetResponse::default()
            }),
            Request::OpenSession(_) => Response::OpenSession(OpenSessionResponse {
                session_id: if self.repeats_sessions { 1 } else { self.index },
                ..OpenSessionResponse::default()
            }),
            Request::Watch(watch) => {
                let is_lost = std::mem::take(&mut self.has_lost_a_write);
                let event = proto::raft::Event {
                    key: watch.prefix,
                    value: Some(if is_lost { "another" } else { &self.value }.to_owned()),
                    ..Default::default()
                };
                Response::Changes(WatchResponse { events: vec![event], ..WatchResponse::default() })
            }
            other => panic!("{other:?} is not in the plan"),
        })
    }

    fn record(&mut self, _: &mut Fake, _: Event) {}
}

fn prober(store: Register, services: &[NodeService], may_lose_writes: bool) -> Prober<Register> {
    let plan = ProbePlan {
        services: services.to_vec(),
        left_out: Vec::new(),
        must_catch_up: true,
        is_recorded: false,
        may_lose_writes,
    };
    Prober::new(store, plan, "key")
}

/// The wrong answer that two rounds find, if any.
fn wrong_answer(mut prober: Prober<Register>) -> Option<String> {
    let mut testbed = Fake::new(3);
    run_now(prober.round(&mut testbed, &[0], DEADLINE));
    run_now(prober.last_round(&mut testbed, DEADLINE));
    let miss = prober.into_report().miss?;
    assert!(miss.is_wrong, "{miss:?}");
    Some(miss.why)
}

#[test]
fn a_watch_without_the_last_write_is_wrong_unless_the_store_may_lose_writes() {
    let store = || Register { has_lost_a_write: true, ..Register::default() };
    let why = wrong_answer(prober(store(), &[Watch], false)).unwrap();
    assert!(why.ends_with("on began with key = another"), "{why}");
    assert_eq!(wrong_answer(prober(store(), &[Watch], true)), None);
    assert_eq!(wrong_answer(prober(Register::default(), &[Watch], false)), None);
}

#[test]
fn a_repeated_session_id_is_wrong_unless_the_store_may_lose_writes() {
    let store = || Register { repeats_sessions: true, ..Register::default() };
    let why = wrong_answer(prober(store(), &[Session], false)).unwrap();
    assert_eq!(why, "a new session got the id 1 of an earlier one");
    assert_eq!(wrong_answer(prober(store(), &[Session], true)), None);
    assert_eq!(wrong_answer(prober(Register::default(), &[Session], false)), None);
}

#[test]
fn the_statements_are_those_of_the_last_round() {
    for (is_down_at_the_end, expected) in
        [(false, "all 3 nodes showed reads"), (true, "2 nodes showed reads")]
    {
        let mut testbed = Fake::new(3);
        let mut prober = prober(Register::default(), &[Read, Session], false);
        testbed.running[2] = false;
        assert!(run_now(prober.round(&mut testbed, &[0], DEADLINE)));
        testbed.running[2] = !is_down_at_the_end;
        run_now(prober.last_round(&mut testbed, DEADLINE));
        let statements = prober.into_report().statements();
        assert_eq!(statements[..2], [expected, "one node served a new session"]);
    }
}
