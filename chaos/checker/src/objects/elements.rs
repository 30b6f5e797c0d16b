//! Names the element that is missing, extra or out of order in a read of a set or list.

use hashbrown::{HashMap, HashSet};
use record::format::count;

use super::prefix::{Argument, Prefix};
use crate::witness::display_value;

pub(super) fn of_set(prefix: &Prefix<'_>) -> Option<Argument> {
    let elements = Elements::new(prefix, "add");
    let plain = elements.extra().or_else(|| elements.against_change());
    plain
        .or_else(|| prefix.reads.iter().rev().find_map(|read| elements.against_set(*read)))
        .or_else(|| elements.skipped())
}

pub(super) fn of_list(prefix: &Prefix<'_>) -> Option<Argument> {
    let elements = Elements::new(prefix, "append");
    let plain = elements.extra().or_else(|| elements.against_change());
    plain
        .or_else(|| elements.miscounted())
        .or_else(|| elements.reordered())
        .or_else(|| prefix.reads.iter().rev().find_map(|read| elements.against_list(*read)))
        .or_else(|| elements.skipped())
}

/// The result of the accused read, and the changes of each element.
struct Elements<'a> {
    prefix: &'a Prefix<'a>,
    /// The function that adds an element.
    add: &'static str,
    returned: Vec<&'a str>,
    counts: HashMap<&'a str, usize>,
    /// By function and element, in order of invocation.
    changes: HashMap<(&'a str, &'a str), Vec<usize>>,
}

impl<'a> Elements<'a> {
    fn new(prefix: &'a Prefix<'a>, add: &'static str) -> Elements<'a> {
        let returned = Vec::from_iter(prefix.results(prefix.accused));
        let (mut counts, mut changes) = (HashMap::new(), HashMap::<_, Vec<usize>>::new());
        for element in &returned {
            *counts.entry(*element).or_default() += 1;
        }
        for &change in &prefix.changes {
            let function = prefix.calls[change].op.function;
            changes.entry((function, prefix.argument(change))).or_default().push(change);
        }
        Elements { prefix, add, returned, counts, changes }
    }

    /// An element that nobody had added.
    fn extra(&self) -> Option<Argument> {
        let (prefix, add) = (self.prefix, self.add);
        let element = *self.returned.iter().find(|one| self.all(add, one).is_empty())?;
        let adds_it =
            |call: &usize| prefix.calls[*call].op.function == add && prefix.argument(*call) == element;
        let later = (0..prefix.calls.len()).find(adds_it);
        let why = match later {
            Some(later) => format!("whose {add} only began at {}", prefix.began(later)),
            None => format!("which was never {add}ed, unless by an operation that failed"),
        };
        Some(Argument::new(later, format!(", with {}, {why}", name(element))))
    }

    /// An acknowledged change that the result does not reflect.
    fn against_change(&self) -> Option<Argument> {
        let prefix = self.prefix;
        prefix.changes.iter().find_map(|&change| {
            let (function, element) = (prefix.calls[change].op.function, prefix.argument(change));
            let is_ignored = self.has(element) != (function == self.add) && self.is_settled(element, change);
            is_ignored.then(|| {
                let (how, when) = (self.with_or_without(element), prefix.ended(change));
                Argument::new([change], format!(", {how}, whose {function} had been acknowledged at {when}"))
            })
        })
    }

    /// An element on which the result disagrees with another read of a set.
    fn against_set(&self, read: usize) -> Option<Argument> {
        let prefix = self.prefix;
        let (other, when) = (HashSet::<&str>::from_iter(prefix.results(read)), prefix.ended(read));
        let missing = || prefix.results(read).filter(|one| !self.has(one));
        let extra = || self.returned.iter().copied().filter(|one| !other.contains(one));
        let reason = if let Some(element) = missing().chain(extra()).find(|one| self.is_settled(one, read)) {
            let state = if self.has(element) { "gone" } else { "read" };
            format!(", {}, which had been {state} at {when}", self.with_or_without(element))
        } else {
            let stays = |one: &&'a str| self.all("delete", one).is_empty();
            let (missing, extra) = (name(missing().find(stays)?), name(extra().find(stays)?));
            format!(
                ", with {extra} but without {missing}, although a read at {when} had {missing} without {extra}"
            )
        };
        Some(Argument::new([read], reason))
    }

    /// The first position at which the result disagrees with another read of a list.
    fn against_list(&self, read: usize) -> Option<Argument> {
        let prefix = self.prefix;
        let (at, other) =
            prefix.results(read).enumerate().find(|(at, other)| self.returned.get(*at) != Some(other))?;
        let (position, other, when) = (at + 1, name(other), prefix.ended(read));
        let reason = match self.returned.get(at) {
            Some(own) => {
                format!(", with {} as element {position}, where {other} had been read at {when}", name(own))
            }
            None if prefix.precedes(read, prefix.accused) => {
                format!(", without {other} as element {position}, which had been read at {when}")
            }
            None => return None,
        };
        Some(Argument::new([read], reason))
    }

    /// An element that a list has more or less often than it was appended.
    fn miscounted(&self) -> Option<Argument> {
        let (prefix, mut tried) = (self.prefix, HashSet::new());
        self.returned.iter().filter(|one| tried.insert(**one)).find_map(|element| {
            let (times, mut appends) = (self.counts[element], self.all(self.add, element).to_vec());
            let why = if times > appends.len() {
                format!("only {} of it had begun", count(appends.len(), "append"))
            } else {
                appends.retain(|append| prefix.precedes(*append, prefix.accused));
                (times < appends.len())
                    .then(|| format!("{} of it had been acknowledged", count(appends.len(), "append")))?
            };
            let reason =
                format!(", with {} of {}, although {why}", count(times, "occurrence"), name(element));
            Some(Argument::new(appends, reason))
        })
    }

    /// Two elements of a list whose appends were in the opposite order.
    fn reordered(&self) -> Option<Argument> {
        let mut latest = None;
        for element in &self.returned {
            let appends = self.all(self.add, element);
            if let (&[append], Some(latest)) = (appends, latest)
                && self.prefix.precedes(append, latest)
            {
                return Some(self.overtaken(append, latest, "before"));
            }
            latest = latest.max(appends.first().copied());
        }
        None
    }

    /// A missing element that was added before one in the result.
    fn skipped(&self) -> Option<Argument> {
        let prefix = self.prefix;
        let latest = *self.returned.iter().filter_map(|one| self.all(self.add, one).first()).max()?;
        let skipped = prefix.changes.iter().find(|change| {
            let element = prefix.argument(**change);
            prefix.precedes(**change, latest) && !self.has(element) && self.all("delete", element).is_empty()
        })?;
        Some(self.overtaken(*skipped, latest, "but without"))
    }

    fn overtaken(&self, earlier: usize, later: usize, relation: &str) -> Argument {
        let (prefix, add) = (self.prefix, self.add);
        let [first, second] = [earlier, later].map(|call| name(prefix.argument(call)));
        let reason = format!(
            ", with {second} {relation} {first}, although the {add} of {first} had been acknowledged at {}, and that of {second} only \
             began at {}",
            prefix.ended(earlier),
            prefix.began(later)
        );
        Argument::new([earlier, later], reason)
    }

    /// Whether `call` precedes the accused read, and no change between them explains what the result says about this element.
    fn is_settled(&self, element: &'a str, call: usize) -> bool {
        let prefix = self.prefix;
        let explaining = self.all(if self.has(element) { self.add } else { "delete" }, element);
        prefix.precedes(call, prefix.accused)
            && explaining.iter().rev().all(|change| prefix.precedes(*change, call))
    }

    fn all(&self, function: &'a str, element: &'a str) -> &[usize] {
        self.changes.get(&(function, element)).map_or(&[], Vec::as_slice)
    }

    fn has(&self, element: &str) -> bool {
        self.counts.contains_key(element)
    }

    fn with_or_without(&self, element: &str) -> String {
        let word = if self.has(element) { "with" } else { "without" };
        format!("{word} {}", name(element))
    }
}

fn name(element: &str) -> String {
    display_value(Some(element))
}
