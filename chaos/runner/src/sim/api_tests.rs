//! The seeds of the generator use the whole API of the reference store, apart from what is listed here.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use engine::{auxiliary, operator};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value};
use proto::raft::BatchRequest;
use scenario::Generator;
use simulator::{Request, Response, Traffic};

use super::*;

const SEEDS_MAX: u64 = 200;
const SERVICES: [&str; 3] = ["raft.KeyValueService", "raft.AdminService", "raft.MembershipService"];
/// It reports on the connections of a node, which are not simulated.
const MISSING_CALL: &str = "GetClusterStatus";
/// What never occurs, by the reason.
const MISSING: [&[&str]; 4] = [
    // All values of the load are text.
    &["Event.value_bytes", "KeyValue.value_bytes"],
    // Only the load uses batches, and its groups have no sessions.
    &["Operation.session"],
    // Only the load uses batches, and a drawn load has no stale reads.
    &["BatchGet.consistency = STALE"],
    // A leader lists only members.
    &["ClusterMember.role = NOT_A_MEMBER"],
];
/// Words of each error in the table of `kv.proto` that a valid request can get, and of each reason to refuse an operator. That
/// a new leader has replaced a write is missing: a leader gives up its writes when it steps down, so it would have to apply its successor's
/// entries in the same turn.
const ERRORS: &[&str] = &[
    "is not the leader; ",
    "knows no leader",
    "this node is stopping",
    "a leadership transfer is in progress",
    "leadership was lost",
    "too many requests are queued",
    "disk is full",
    "the session is unknown, closed or evicted",
    "the command was already executed",
    "the deadline passed before",
    "the deadline passed while",
    "are no longer available",
    "the configuration has changed",
    "has just been elected",
    "another membership change is in progress",
    "the learner lacks",
    "this would stop the cluster",
    "no member has this name",
    "a member already has this name",
    "this member already votes",
    "was removed before",
    "already has the address",
    "this is the last voter",
    "no voter has this name",
    "is not connected to the leader",
    "the transfer timed out",
    "the snapshot could not be written",
];

/// What has not occurred yet.
struct Unseen {
    pool: DescriptorPool,
    names: BTreeSet<String>,
}

/// The names of a message: its own, those of its fields, and those of their values if they are enumerated.
fn add_names(message: &MessageDescriptor, names: &mut BTreeSet<String>) {
    names.insert(message.name().to_owned());
    for field in message.fields() {
        let name = format!("{}.{}", message.name(), field.name());
        match field.kind() {
            Kind::Enum(values) => {
                names.extend(values.values().map(|value| format!("{name} = {}", value.name())))
            }
            Kind::Message(inner) => add_names(&inner, names),
            _ => {}
        }
        names.insert(name);
    }
}

impl Unseen {
    fn all() -> Unseen {
        let (pool, mut names) = (DescriptorPool::decode(proto::DESCRIPTORS).unwrap(), BTreeSet::new());
        for service in SERVICES.map(|name| pool.get_service_by_name(name).unwrap()) {
            for method in service.methods().filter(|method| method.name() != MISSING_CALL) {
                add_names(&method.input(), &mut names);
                add_names(&method.output(), &mut names);
            }
        }
        names.extend(ERRORS.iter().map(|words| (*words).to_owned()));
        for missing in MISSING.concat() {
            assert!(names.remove(missing), "the API has no {missing}");
        }
        Unseen { pool, names }
    }

    fn see_fields(&mut self, message: &DynamicMessage) {
        let descriptor = message.descriptor();
        self.names.remove(descriptor.name());
        for field in descriptor.fields() {
            let (name, value) =
                (format!("{}.{}", descriptor.name(), field.name()), message.get_field(&field));
            let is_set = message.has_field(&field);
            match (field.kind(), &*value) {
                (Kind::Enum(values), Value::EnumNumber(number)) => {
                    self.names.remove(&format!("{name} = {}", values.get_value(*number).unwrap().name()));
                }
                (_, Value::Message(inner)) if is_set => self.see_fields(inner),
                (_, Value::List(items)) => {
                    items.iter().filter_map(Value::as_message).for_each(|inner| self.see_fields(inner))
                }
                _ => {}
            }
            if is_set {
                self.names.remove(&name);
            }
        }
    }

    fn see_message<M: prost::Message>(&mut self, message: &M) {
        let name = std::any::type_name::<M>().rsplit("::").next().unwrap();
        // Reflection is slow, and most messages soon have nothing new. Some of these have other messages in them.
        let is_open = |unseen: &String| {
            unseen.starts_with(name)
                || INNER.iter().any(|(outer, inner)| *outer == name && unseen.starts_with(inner))
        };
        if self.names.iter().any(is_open) {
            let descriptor = self.pool.get_message_by_name(&format!("raft.{name}")).unwrap();
            self.see_fields(&DynamicMessage::decode(descriptor, &*message.encode_to_vec()).unwrap());
        }
    }

    fn see(&mut self, traffic: Traffic<'_>) {
        macro_rules! see_one_of {
            ($value:expr, $($variant:path),+) => {
                match $value {
                    $($variant(message) => self.see_message(message),)+
                    #[allow(unreachable_patterns)]
                    _ => {}
                }
            };
        }
        use auxiliary::{Request as A, Response as B};
        use operator::{Request as C, Response as D};
        match traffic {
            Traffic::Request(Request::Client(call)) => see_one_of!(
                call,
                A::Watch,
                A::Scan,
                A::OpenSession,
                A::CloseSession,
                A::Get,
                A::Put,
                A::Delete,
                A::CompareAndSwap
            ),
            Traffic::Request(Request::Operator(call)) => see_one_of!(
                call,
                C::GetMembership,
                C::AddMember,
                C::PromoteMember,
                C::RemoveMember,
                C::UpdateMember,
                C::TransferLeadership,
                C::TakeSnapshot
            ),
            Traffic::Request(Request::Batch(operation)) => {
                self.see_message(&BatchRequest { operations: vec![operation.clone()] })
            }
            Traffic::Reply(Ok(Response::Client(reply))) => see_one_of!(
                reply,
                B::Changes,
                B::Scan,
                B::OpenSession,
                B::CloseSession,
                B::Get,
                B::Put,
                B::Delete,
                B::CompareAndSwap
            ),
            Traffic::Reply(Ok(Response::Operator(reply))) => {
                see_one_of!(reply, D::Membership, D::Changed, D::Transferred, D::Snapshot)
            }
            Traffic::Reply(Ok(Response::Batch(batch))) => self.see_message(batch),
            Traffic::Reply(Err(error)) => {
                self.names.retain(|words| !error.message().contains(words.as_str()))
            }
        }
    }
}

/// Messages, each with the beginning of the names of some that it contains.
const INNER: [(&str, &str); 7] = [
    ("PutRequest", "Stamp"),
    ("ScanResponse", "KeyValue"),
    ("WatchResponse", "Event"),
    ("BatchRequest", "Batch"),
    ("BatchRequest", "Operation."),
    ("BatchResponse", "Operation"),
    ("GetMembershipResponse", "ClusterMember"),
];

/// It ends with the first seed after which nothing is left.
#[test]
#[ignore = "takes minutes"]
fn long_proof_every_field_and_every_kind_of_response_occurs_in_200_seeds() {
    let text = format!("name: a\nduration: 25s\nfaults: {{ episodes: {} }}", Generator::VERSION);
    let scenario = Scenario::parse("a.yaml", &text).unwrap();
    let unseen = Rc::new(RefCell::new(Unseen::all()));
    for seed in 1..=SEEDS_MAX {
        let drawn = as_simulated(&scenario, seed);
        let mut run = Run::prepare(&drawn, seed, StopConditions::of(&drawn.demands, false), None);
        let shared = Rc::clone(&unseen);
        run.testbed.simulation.tap(Box::new(move |traffic| shared.borrow_mut().see(traffic)));
        run.execute(&drawn);
        if unseen.borrow().names.is_empty() {
            println!("all have occurred by seed {seed}");
            return;
        }
    }
    panic!("these never occur: {:#?}", unseen.borrow().names);
}
