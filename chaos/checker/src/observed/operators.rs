//! The check `operator_answers`: a request that is answered as done shows in later answers, and one that is refused does not.

use std::collections::BTreeMap;

use record::answers::{Done, Invalid, OperatorCall, OperatorReply, OperatorRequest, OperatorResult};
use record::format::count;
use record::{Check, CheckName, EventKind, Function, Nanos, Role, Witness, place_of_member};

use super::finding::{Finding, conclude, node_at, witness};
use super::{Basis, Indexes};
use crate::history::{History, Operation};

type Found = Option<Box<Witness>>;

/// The changes of a member, in the only order in which each can happen, and at most once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Act {
    Add,
    Move,
    Promote,
    Remove,
}

/// What was requested and answered about one act.
#[derive(Default)]
struct Attempts<'a> {
    /// When the first request was sent that was not refused.
    possible_from: Option<Nanos>,
    /// The responses that say that it is done, and the first committed list of each term that shows it.
    done: Vec<&'a Done>,
    /// The address that a move has asked for.
    address: Option<&'a str>,
}

/// The members in a list.
#[derive(Clone, Copy)]
struct List<'a> {
    done: &'a Done,
    voters: &'a [String],
    others: &'a [String],
    addresses: &'a BTreeMap<String, String>,
    committed: Option<u64>,
}

struct Operators<'a> {
    history: &'a History,
    basis: &'a Basis<'a>,
    /// The acts that were requested for each member.
    members: BTreeMap<&'a str, BTreeMap<Act, Attempts<'a>>>,
    /// The acknowledged writes of each node, in order of invocation.
    writes: BTreeMap<&'a str, Vec<(u32, &'a Operation)>>,
}

/// `None` if no request was answered as done.
pub(super) fn check(history: &History, calls: &[&OperatorCall], basis: &Basis<'_>) -> Option<Check> {
    let until = basis.until.unwrap_or(Nanos::MAX);
    let done = calls.iter().filter_map(|call| match &call.reply {
        OperatorReply::Done(done) if done.time < until => Some((*call, done)),
        _ => None,
    });
    done.clone().next()?;
    let mut operators = Operators::of(history, calls, basis);
    done.clone().for_each(|(call, done)| operators.learn(call.begun, done));

    let lists = || done.clone().filter_map(|(_, done)| List::of(done));
    let violation = done
        .clone()
        .find_map(|(call, done)| operators.untrue_answer(call, done))
        .or_else(|| operators.unrequested_change(lists()))
        .or_else(|| operators.differing_lists(lists()))
        .or_else(|| operators.shared_condition(done.clone()))
        .or_else(|| operators.shared_term(done.clone().map(|(_, done)| done)));
    let passed = || {
        let lists = done.clone().filter(|(call, _)| call.request == OperatorRequest::Members).count();
        format!(
            "{} answered as done and {} of members agree with all other answers",
            count(done.clone().count() - lists, "request"),
            count(lists, "list")
        )
    };
    Some(conclude(CheckName::OperatorAnswers, violation.map(Finding::Violation), passed))
}

fn change_of(request: &OperatorRequest) -> Option<(Act, &str)> {
    match request {
        OperatorRequest::Add(member) => Some((Act::Add, member)),
        OperatorRequest::Move(member, _) => Some((Act::Move, member)),
        OperatorRequest::Promote(member) => Some((Act::Promote, member)),
        OperatorRequest::Remove(member) => Some((Act::Remove, member)),
        _ => None,
    }
}

impl<'a> List<'a> {
    fn of(done: &'a Done) -> Option<List<'a>> {
        let OperatorResult::Members { voters, others, addresses, committed } = &done.says else {
            return None;
        };
        Some(List { done, voters, others, addresses, committed: *committed })
    }

    fn names(self) -> impl Iterator<Item = &'a String> {
        self.voters.iter().chain(self.others)
    }

    /// What the list says that a node is.
    fn role(self, member: &str) -> &'static str {
        if self.voters.iter().any(|voter| voter == member) {
            "a voter"
        } else if self.others.iter().any(|other| other == member) {
            "a member without a vote"
        } else {
            "no member"
        }
    }

    /// The role of a node, with its address if the list has that.
    fn describe(self, member: &str) -> String {
        let address = self.addresses.get(member).map(|address| format!(" at {address}"));
        format!("{}{}", self.role(member), address.unwrap_or_default())
    }
}

/// Why a request had to be refused.
fn objection(invalid: Invalid) -> &'static str {
    match invalid {
        Invalid::Outdated => "the request depended on a configuration that another change had replaced",
        Invalid::WasAdded => "that node had been listed as a member before",
        Invalid::WasRemoved => "that node had been listed as removed before",
        Invalid::WasPromoted => "that node had been listed as a voter before",
        Invalid::Stranger => "nobody had asked to add that node",
        Invalid::NotAdded => {
            "the only request to add that node had failed, and a later leader had not listed it"
        }
        Invalid::Learner => "nobody had asked to make that node a voter",
        Invalid::LastVoter => "that node was the only voter",
        Invalid::SameAddress => "that node had this address already",
    }
}

/// The name that the history and the samples have for a member.
fn place(member: &str) -> &str {
    place_of_member(member).unwrap_or(member)
}

impl Act {
    fn done(self) -> &'static str {
        match self {
            Act::Add => "added",
            Act::Move => "moved",
            Act::Promote => "promoted",
            Act::Remove => "removed",
        }
    }

    /// What an answer has said about it, such as "added it".
    fn said_by(self, done: &Done) -> String {
        match done.says {
            OperatorResult::Members { .. } => format!("listed it as {}", self.done()),
            _ => format!("{} it", self.done()),
        }
    }
}

impl<'a> Operators<'a> {
    fn of(history: &'a History, calls: &[&'a OperatorCall], basis: &'a Basis<'a>) -> Operators<'a> {
        let mut operators = Operators { history, basis, members: BTreeMap::new(), writes: BTreeMap::new() };
        // A deposed leader may begin the addition of a new node, whatever the condition. Other invalid requests repeat valid ones.
        for call in calls.iter().filter(|call| matches!(call.invalid, None | Some(Invalid::Outdated))) {
            let Some((act, member)) = change_of(&call.request) else {
                continue;
            };
            let attempts = operators.members.entry(member).or_default().entry(act).or_default();
            if let OperatorRequest::Move(_, address) = &call.request {
                attempts.address = Some(address);
            }
            if call.reply != OperatorReply::Refused {
                attempts.possible_from.get_or_insert(call.begun);
            }
            if let OperatorReply::Done(done) = &call.reply {
                attempts.done.push(done);
            }
        }
        for (number, operation) in (0..).zip(history.operations()) {
            let is_write = operation.f != Function::Read && operation.outcome == EventKind::Ok;
            if let Some(node) = history.node(operation).filter(|_| is_write) {
                operators.writes.entry(node).or_default().push((number, operation));
            }
        }
        for writes in operators.writes.values_mut() {
            writes.sort_by_key(|(_, write)| write.start);
        }
        operators
    }

    /// The changes that a committed list shows are done, also if their requests got no answer.
    fn learn(&mut self, begun: Nanos, done: &'a Done) {
        let Some(list) = List::of(done).filter(|list| list.committed.is_some()) else {
            return;
        };
        let mut shown = Vec::new();
        for (&member, acts) in &self.members {
            let (is_new, is_listed) = (self.is_newcomer(member), list.names().any(|name| name == member));
            let was_member = || match acts.get(&Act::Add) {
                Some(added) => is_new && added.done.iter().any(|added| self.must_know(added, begun, done)),
                None => true,
            };
            let is_shown = |(act, attempts): &(&Act, &Attempts<'_>)| match act {
                _ if attempts
                    .done
                    .last()
                    .is_some_and(|last| last.term == done.term && last.node == done.node) =>
                {
                    false
                }
                Act::Add => is_new && is_listed,
                Act::Move => {
                    is_new && list.addresses.get(member).is_some_and(|at| Some(&**at) == attempts.address)
                }
                Act::Promote => is_new && list.voters.iter().any(|voter| voter == member),
                Act::Remove => !is_listed && was_member(),
            };
            shown.extend(acts.iter().filter(is_shown).map(|(act, _)| (member, *act)));
        }
        for (member, act) in shown {
            self.members.entry(member).or_default().entry(act).or_default().done.push(done);
        }
    }

    /// Whether an act may have happened by `time`.
    fn is_possible(&self, member: &str, act: Act, time: Nanos) -> bool {
        let attempts = self.members.get(member).and_then(|acts| acts.get(&act));
        attempts.is_some_and(|attempts| attempts.possible_from.is_some_and(|from| from <= time))
    }

    /// Whether a node was not among the first members: somebody has asked to add it, and not only to undo its removal.
    fn is_newcomer(&self, member: &str) -> bool {
        let acts = &self.members[member];
        let begun = |act| acts.get(&act).and_then(|attempts| attempts.possible_from);
        acts.contains_key(&Act::Add)
            && begun(Act::Remove).is_none_or(|removed| begun(Act::Add).is_some_and(|added| added <= removed))
    }

    fn violation(&self, member: &str, done: &Done, said: &str, operations: &[u32]) -> Found {
        let sentence = format!("{} answered {said}", node_at(&done.node, done.time));
        Some(witness(self.history, member, sentence, operations))
    }

    /// What one answer says against the requests and the answers before it.
    fn untrue_answer(&self, call: &OperatorCall, done: &Done) -> Found {
        let change = change_of(&call.request);
        if let Some(invalid) = call.invalid {
            let (what, member) = match &call.request {
                OperatorRequest::Transfer(to) => ("transferred leadership to", to.as_str()),
                _ => change.map(|(act, member)| (act.done(), member))?,
            };
            let said = format!("that it had {what} {member}, but {}", objection(invalid));
            return self.violation(member, done, &said, &[]);
        }
        match (&call.request, &done.says) {
            (OperatorRequest::Transfer(to), OperatorResult::Leader(leader)) => {
                self.untrue_transfer(if to.is_empty() { leader } else { to }, leader, done)
            }
            (_, OperatorResult::Snapshot(index)) => self.outdated_snapshot(call.begun, *index, done),
            (_, OperatorResult::Members { .. }) => self.untrue_members(call.begun, List::of(done)?),
            _ => self.impossible_change(change?, call.begun, done),
        }
    }

    /// Of the changes that depend on one configuration, only one can be made.
    fn shared_condition(&self, mut done: impl Iterator<Item = (&'a OperatorCall, &'a Done)>) -> Found {
        let mut first = BTreeMap::new();
        done.find_map(|(call, done)| {
            let (index, (act, member)) = (call.expected?, change_of(&call.request)?);
            let (other_act, other, earlier) = first.insert(index, (act, member, done))?;
            let said = format!(
                "that it had {} {member} in the configuration at index {index}, but {} had {} {other} in that one",
                act.done(),
                node_at(&earlier.node, earlier.time),
                other_act.done()
            );
            self.violation(member, done, &said, &[])
        })
    }

    /// A term has one leader: only that lists the members, and a transfer names it.
    fn shared_term(&self, done: impl Iterator<Item = &'a Done>) -> Found {
        let mut first = BTreeMap::new();
        done.filter(|_| self.basis.indexes != Indexes::Unused).find_map(|done| {
            let leader = match &done.says {
                OperatorResult::Members { .. } => &done.node,
                OperatorResult::Leader(leader) => leader,
                OperatorResult::Changed | OperatorResult::Snapshot(_) => return None,
            };
            let (other, earlier) = *first.entry(done.term).or_insert((leader, done));
            let earlier = (other != leader).then(|| node_at(&earlier.node, earlier.time))?;
            let said =
                format!("that {leader} leads term {}, but {earlier} answered that {other} does", done.term);
            self.violation(leader, done, &said, &[])
        })
    }

    /// All lists of one committed configuration are equal.
    fn differing_lists(&self, mut lists: impl Iterator<Item = List<'a>>) -> Found {
        let mut first = BTreeMap::new();
        lists.find_map(|list| {
            let index = list.committed?;
            let other = *first.entry(index).or_insert(list);
            let is_equal = |member: &&String| list.role(member) == other.role(member) && list.addresses.get(*member) == other.addresses.get(*member);
            let member = list.names().chain(other.names()).find(|member| !is_equal(member))?;
            let said = format!(
                "that {member} is {} in the committed configuration at index {index}, but {} answered that it is {}",
                list.describe(member),
                node_at(&other.done.node, other.done.time),
                other.describe(member)
            );
            self.violation(member, list.done, &said, &[])
        })
    }

    /// A change cannot be done again, nor after a later one, nor to a node that was never added.
    fn impossible_change(&self, (act, member): (Act, &str), begun: Nanos, done: &Done) -> Found {
        let said = |but: String| {
            self.violation(member, done, &format!("that it had {} {member}, but {but}", act.done()), &[])
        };
        for (other, attempts) in self.members[member].range(act..) {
            if let Some(earlier) = attempts.done.iter().find(|earlier| earlier.time < begun) {
                let witness = node_at(&earlier.node, earlier.time);
                return said(format!("{witness} had already {}", other.said_by(earlier)));
            }
        }
        let is_stranger = self.is_newcomer(member) && !self.is_possible(member, Act::Add, done.time);
        is_stranger.then(|| said("every request to add it had been refused".to_owned()))?
    }

    /// A list of members has no change that was refused, and every change that its node must know.
    fn untrue_members(&self, begun: Nanos, listed: List<'_>) -> Found {
        let list = listed.done;
        self.members.iter().find_map(|(member, acts)| {
            let is_voter = listed.voters.iter().any(|voter| voter == member);
            let is_possible = |act| self.is_possible(member, act, list.time);
            let is_listed = listed.names().any(|name| name == member);
            let address = listed.addresses.get(*member).map(String::as_str);
            let has_moved =
                address.is_some() && address == acts.get(&Act::Move).and_then(|moved| moved.address);
            let said = |but: String| {
                let said = format!("that {member} is {}, but {but}", listed.describe(member));
                self.violation(member, list, &said, &[])
            };
            let shown = match (self.is_newcomer(member), is_listed) {
                (true, true) if is_voter && is_possible(Act::Add) => Some(Act::Promote),
                (true, true) if has_moved && is_possible(Act::Add) => Some(Act::Move),
                (true, true) => Some(Act::Add),
                (false, false) if !acts.contains_key(&Act::Add) => Some(Act::Remove),
                _ => None,
            };
            if let Some(act) = shown.filter(|act| !is_possible(*act)) {
                return said(format!("no request can have {} it: all were refused", act.done()));
            }
            let is_gone = !is_listed && is_possible(Act::Remove);
            let mut missing = acts.iter().filter(|(act, _)| match act {
                Act::Add => !is_listed && !is_gone,
                Act::Move => address.is_some() && !has_moved,
                Act::Promote => !is_voter && !is_possible(Act::Remove),
                Act::Remove => is_listed,
            });
            missing.find_map(|(act, attempts)| {
                let done = attempts.done.iter().find(|done| self.must_know(done, begun, list))?;
                said(format!("{} had {}", node_at(&done.node, done.time), act.said_by(done)))
            })
        })
    }

    /// All lists agree about the nodes that no request has named.
    fn unrequested_change(&self, mut lists: impl Iterator<Item = List<'a>>) -> Found {
        let first = lists.next()?;
        lists.find_map(|list| {
            let names = first.names().chain(list.names());
            let mut unnamed = names.filter(|name| !self.members.contains_key(name.as_str()));
            unnamed.find_map(|member| {
                let (before, role) = (first.role(member), list.role(member));
                let witness = (role != before).then(|| node_at(&first.done.node, first.done.time))?;
                let said = format!(
                    "that {member} is {role}, but {witness} answered that it is {before}, and no change of it was requested"
                );
                self.violation(member, list.done, &said, &[])
            })
        })
    }

    /// Whether the node that was asked for a list at `begun` must know a change. A deposed leader need not. But it is none if it has
    /// made that change, has committed a later write, or has a term that is no lower.
    fn must_know(&self, change: &Done, begun: Nanos, list: &Done) -> bool {
        let has_written = || {
            let later = self.writes_after(&list.node, change.time).iter();
            let mut before_list = later.take_while(|(_, write)| write.start < begun);
            before_list.any(|(_, write)| write.end().is_some_and(|end| end < begun))
        };
        let has_term = self.basis.indexes.reaches(list.term, change.term);
        change.time < begun && (list.node == change.node || has_term || has_written())
    }

    /// The writes that a member has acknowledged and that were invoked after `time`.
    fn writes_after(&self, member: &str, time: Nanos) -> &[(u32, &'a Operation)] {
        let writes = self.writes.get(place(member)).map_or(&[][..], Vec::as_slice);
        &writes[writes.partition_point(|(_, write)| write.start <= time)..]
    }

    /// A transfer is done if the requested member leads, in the term of the response.
    fn untrue_transfer(&self, to: &str, leader: &str, done: &Done) -> Found {
        let but = if leader == to {
            let mut samples = self.basis.samples.iter().filter(|_| self.basis.indexes.are_ordered());
            let other = samples.find(|sample| {
                (sample.role, sample.term) == (Role::Leader, done.term) && sample.node != place(to)
            })?;
            format!("{} led its term {}", node_at(&other.node, other.time), done.term)
        } else {
            format!("named {leader} as the leader")
        };
        self.violation(to, done, &format!("that it had transferred leadership to {to}, but {but}"), &[])
    }

    /// A snapshot includes what its node had acknowledged before. That the node has not restarted shows only if it still leads that term.
    fn outdated_snapshot(&self, begun: Nanos, index: u64, done: &Done) -> Found {
        let (_, later) = self.writes_after(&done.node, done.time).first()?;
        if self.basis.indexes == Indexes::Unused || u64::from(later.term) != done.term {
            return None;
        }
        // Without the order of indexes, a write is later if it began after the one at that index was acknowledged.
        let is_last = |write: &Operation| write.f != Function::Delete && write.index() == Some(index);
        let last = self.writes.values().flatten().find(|(_, write)| is_last(write));
        let is_later = |write: &Operation| match last.and_then(|(_, last)| last.end()) {
            _ if self.basis.indexes.are_ordered() => write.index() > Some(index),
            end => end.is_some_and(|end| end < write.start),
        };
        let (number, write) = self.writes[place(&done.node)].iter().find(|(_, write)| {
            write.term == later.term
                && write.index().is_some()
                && write.end().is_some_and(|end| end < begun)
                && is_later(write)
        })?;
        let said = format!(
            "that its snapshot reaches index {index}, but it had acknowledged entry {} before the request",
            write.index()?
        );
        self.violation(self.history.key(write.key), done, &said, &[*number])
    }
}
