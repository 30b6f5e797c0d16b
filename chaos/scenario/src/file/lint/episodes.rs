//! Checks of episodes and of the background.

use std::collections::BTreeMap;
use std::time::Duration;

use judge::fault::Impact;
use notation::yaml::nearest;

use super::super::{Links, Location, Problem, Scenario, Shape, Span, Spanned, Target};
use super::faults::check_target;
use super::overlaps::{RESTART_NOTE, restart_while_growing};
use super::positive;
use crate::fault::episode::{Episode, NodeSelector, Nodes, Relation, Step, Trigger};
use crate::fault::{Context, Fault, INJECTIONS_MAX};
use crate::testbed::Route;

/// The steps of one episode or of the background, with what they may refer to.
struct Scope<'a> {
    scenario: &'a Scenario,
    roles: &'a BTreeMap<String, Spanned<Nodes>>,
    steps: &'a [Spanned<Step>],
    problems: &'a mut Vec<Problem>,
}

pub(super) fn check_episodes(scenario: &Scenario, problems: &mut Vec<Problem>) {
    if let Some(time) = &scenario.failover_time {
        positive(time, "a failover", problems);
    }
    let mut background = Scope { scenario, roles: &BTreeMap::new(), steps: &scenario.background, problems };
    background.check_background();
    for episode in &scenario.episodes {
        let mut scope = Scope { scenario, roles: &episode.roles, steps: &episode.steps, problems };
        scope.check_episode(episode);
        super::load::check_load(scenario, episode, problems);
    }
}

/// Checks that the episodes fit into the run, if their lengths are known.
pub(super) fn check_fit(scenario: &Scenario, problems: &mut Vec<Problem>) {
    if scenario.lacks_failover_time() {
        return;
    }
    let longest = |episode: &Episode| episode.longest(scenario.failover_time_or_nominal());
    let fits = |episode: &Episode| longest(episode) < scenario.duration.0;
    // The generator draws episodes before a run has measured `T`.
    let report = if scenario.episodes.iter().any(fits) { Problem::warning } else { Problem::error };
    for episode in &scenario.episodes {
        if !fits(episode) {
            let (longest, run) = (Span(longest(episode)), scenario.duration.value);
            let message = format!("the episode may take {longest}, but the run lasts {run}");
            let note = "raise `duration`: the load ends earlier anyway when the episodes are over";
            problems.push(report(episode.name.location(), message).note(note));
        }
    }
}

impl Scope<'_> {
    fn error(&mut self, place: Option<Location>, message: impl Into<String>, note: impl Into<String>) {
        self.problems.push(Problem::error(place, message.into()).note(note.into()));
    }

    fn nodes(&self) -> usize {
        self.scenario.cluster.nodes.value as usize
    }

    fn check_background(&mut self) {
        let episodes = &self.scenario.episodes;
        for step in self.steps {
            let (fault, place) = (&step.kind, step.location());
            let times = [step.length, step.within, step.offset].into_iter().flatten();
            let mut timing = (times.map(|time| time.location()))
                .chain(step.triggers().map(Spanned::location))
                .chain(step.relations().map(|(_, id)| id.location()));
            if let Some(place) = timing.next() {
                let note = "allowed: the fields of its kind, `target` and `between`; a step with times belongs in an episode";
                self.error(place, "a step of the background has no start or end of its own", note);
            } else if !step.kind.is_lasting() {
                let message = format!("`{}` has no duration, so it cannot stay in force", fault.name());
                self.error(place, message, "move it into an episode");
            } else if step.kind.keeps_from_serving() && episodes.is_empty() {
                self.error(
                    place,
                    "this fault keeps a node from serving for the whole run",
                    "move it to `faults`, with `at` and `for`",
                );
            } else if step.kind.keeps_from_serving() && episodes.iter().any(|episode| episode.wait) {
                let message =
                    "this fault keeps a node from serving, and the episodes would wait for that in vain";
                self.error(place, message, "move it into an episode, or give all episodes `wait: false`");
            } else {
                self.check_fault(step);
            }
        }
    }

    fn check_episode(&mut self, episode: &Episode) {
        let name = &episode.name;
        if !Scenario::is_valid_name(name) {
            let message = format!("`{}` is not a valid name for an episode", name.value);
            self.error(name.location(), message, format!("allowed: {}", Scenario::NAME_RULE));
        }
        if let Some(times) = episode.times.filter(|times| !(1..=INJECTIONS_MAX).contains(&times.value)) {
            let message = format!("an episode that runs {} times", times.value);
            self.error(times.location(), message, format!("allowed: 1 to {INJECTIONS_MAX}"));
        }
        match self.steps.first() {
            None => self.error(
                name.location(),
                "an episode without steps",
                "add a step, or leave the episode out",
            ),
            Some(first) if self.steps.iter().all(|step| step.is_open_ended()) => {
                let note = "add `for`, such as `for: 2T`; a step without it lasts until the others are over";
                self.error(first.location(), "no step says how long this episode lasts", note);
            }
            Some(_) => {}
        }
        let before = self.problems.len();
        self.check_roles();
        // A role might contain itself.
        if self.problems.len() > before {
            return;
        }
        for (index, step) in self.steps.iter().enumerate() {
            self.check_start(step, &self.steps[..index]);
            self.check_end(step);
            self.check_fault(step);
            let (nodes, fault) = (self.nodes(), &step.kind);
            let mut others = self.steps.iter().map(|other| &other.kind);
            if let Some(message) = others.find_map(|other| restart_while_growing(other, fault, nodes)) {
                self.error(step.location(), message, RESTART_NOTE);
            }
        }
    }

    fn check_roles(&mut self) {
        for (name, nodes) in self.roles {
            let place = nodes.location();
            if !matches!(NodeSelector::from(name.as_str()), NodeSelector::Role(_)) {
                let note = format!(
                    "choose another name, as in `old: {name}`; a step can also aim at `{name}` without a role"
                );
                self.error(
                    place,
                    format!("`{name}` has a meaning of its own, so no role can have this name"),
                    note,
                );
            } else if !Scenario::is_valid_name(name) {
                let note = format!("allowed: {}", Scenario::NAME_RULE);
                self.error(place, format!("`{name}` is not a valid name for a role"), note);
            }
            self.check_role(nodes);
            let is_role = |who: &NodeSelector| matches!(who, NodeSelector::Role(_));
            let is_group = |who: &&NodeSelector| matches!(who, NodeSelector::Role(name) if self.roles.get(name).is_some_and(|nodes| nodes.0.iter().any(is_role)));
            if let Some(group) = nodes.0.iter().find(is_group) {
                let message = format!("`{group}` consists of roles, so it cannot be part of another role");
                self.error(place, message, "list its members here");
            }
        }
    }

    /// Which episode runs before another is not known, so any role may be inherited.
    fn check_role(&mut self, nodes: &Spanned<Nodes>) {
        let [NodeSelector::Previous(role)] = &nodes.0[..] else {
            return self.check_names(&nodes.0, nodes.location(), false);
        };
        if !Scenario::is_valid_name(role) {
            let note = "allowed after `previous.`: `target`, `successor`, or a role of the episode before";
            self.error(nodes.location(), format!("`{role}` is not a valid name for a role"), note);
        }
    }

    /// Checks that the selectors name existing nodes or roles. `source` is valid only with an event.
    fn check_names(&mut self, names: &[NodeSelector], place: Option<Location>, has_event: bool) {
        if names.is_empty() {
            self.error(place, "an empty list of nodes", "name a role, or a target such as `leader`");
        }
        for who in names {
            match who {
                NodeSelector::Target(target) => {
                    self.problems.extend(check_target(self.scenario, *target, place))
                }
                NodeSelector::Source if !has_event => {
                    let note = "it is allowed as the target of a step that has an event in `on`";
                    self.error(place, "`source` is the node of an event, and there is none here", note);
                }
                NodeSelector::Previous(_) => {
                    let note =
                        format!("give it a role of its own, as in `roles: {{ a: {who} }}`, and use that");
                    self.error(place, format!("`{who}` cannot stand in a step or in a list"), note);
                }
                NodeSelector::Role(name) if !self.roles.contains_key(name) => {
                    let mut allowed: Vec<&str> = self.roles.keys().map(String::as_str).collect();
                    allowed.append(&mut NodeSelector::words());
                    self.unknown(place, format!("there is no role `{name}`"), name, &allowed);
                }
                _ => {}
            }
        }
    }

    fn unknown(&mut self, place: Option<Location>, message: String, found: &str, allowed: &[&str]) {
        let problem = Problem::error(place, message).note(match allowed {
            [] => "give an earlier step an `id`".to_owned(),
            _ => format!("allowed: {}", allowed.join(", ")),
        });
        self.problems.push(match nearest(found, allowed.iter().copied()) {
            Some(meant) => problem.hint(format!("did you mean `{meant}`?")),
            None => problem,
        });
    }

    fn check_start(&mut self, step: &Step, earlier: &[Spanned<Step>]) {
        let ids: Vec<&str> = earlier.iter().filter_map(|step| Some(step.id.as_ref()?.as_str())).collect();
        if let Some(id) = step.id.as_ref().filter(|id| ids.contains(&id.as_str())) {
            self.error(
                id.location(),
                format!("an earlier step has the id `{}` too", id.value),
                "choose another",
            );
        }
        let mut relations = step.relations();
        let Some((relation, id)) = relations.next() else {
            return;
        };
        let place = id.location();
        if let Some((_, second)) = relations.next() {
            let note = "allowed: one of `with`, `during` and `after`";
            return self.error(second.location(), "a step can refer to only one other", note);
        }
        let Some((_, index)) = step.anchor(earlier) else {
            return self.unknown(place, format!("no earlier step has the id `{}`", id.value), id, &ids);
        };
        let (anchor, id) = (&earlier[index], &id.value);
        let is_at_once = step.offset.is_none() && step.on.is_none();
        match relation {
            Relation::After if anchor.is_open_ended() => {
                self.error(place, format!("`{id}` lasts until all other steps are over"), "give it a `for`");
            }
            Relation::During if !anchor.kind.is_lasting() => {
                self.error(place, format!("`{id}` has no duration"), "use `after`");
            }
            Relation::With if !is_at_once => {}
            Relation::With | Relation::During => {
                let (fault, other) = (&step.kind, &anchor.kind);
                if other.node_effects().is_outage()
                    && fault.needs_running_node()
                    && !(fault.node_effects().removes_member || other.node_effects().removes_member)
                    && self.always_meet(step, anchor)
                {
                    let message = format!("this step needs a process that `{id}` has taken away");
                    self.error(place, message, format!("use `after: {id}`, or aim at another node"));
                }
            }
            Relation::After => {}
        }
    }

    /// Whether both steps have a target in common that is always the same node.
    fn always_meet(&self, one: &Step, other: &Step) -> bool {
        let fixed = |step: &Step| -> Vec<NodeSelector> {
            let names = step.sides().flat_map(|nodes| &nodes.0).cloned();
            let is_fixed = |who: &NodeSelector| {
                matches!(
                    who,
                    NodeSelector::Role(_)
                        | NodeSelector::Successor
                        | NodeSelector::Target(Target::Node(_) | Target::All)
                )
            };
            names.filter(is_fixed).collect()
        };
        fixed(one).iter().any(|who| fixed(other).contains(who))
    }

    fn check_end(&mut self, step: &Spanned<Step>) {
        for trigger in step.triggers() {
            if let Trigger::Event(_, Some(who)) = &trigger.value {
                self.check_names(std::slice::from_ref(who), trigger.location(), false);
            }
        }
        if let Some(until) = step.until.as_ref().filter(|until| matches!(until.value, Trigger::File(_))) {
            self.error(
                until.location(),
                "an operation on a file cannot end a step",
                "let a step begin `on` it",
            );
        }
        for (time, what) in [(step.length, "a fault"), (step.within, "a wait")] {
            if let Some(time) = time.filter(|time| time.is_zero()) {
                self.error(time.location(), format!("{what} of no length"), "allowed: 0.001T, 1us and more");
            }
        }
        let until = step.until.as_ref().map(Spanned::location);
        match (step.length.map(|length| length.location()), until) {
            (Some(place), _) | (_, Some(place)) if !step.kind.is_lasting() => {
                let message = format!("`{}` has no duration", step.kind.name());
                self.error(place, message, "leave out `for` and `until`");
            }
            (None, Some(place)) => {
                self.error(place, "`until` may never come", "add `for`, the longest that the fault may last");
            }
            (None, None) if step.hold => {
                let note = "add `for` to a fault that lasts, or leave out `hold`";
                self.error(step.location(), "`hold` prolongs a `for`, and there is none", note);
            }
            _ => {}
        }
    }

    /// Checks the nodes of a step, and the fields of its kind.
    fn check_fault(&mut self, step: &Spanned<Step>) {
        let before = self.problems.len();
        let has_event = matches!(step.on.as_deref(), Some(Trigger::Event(..) | Trigger::File(_)));
        if let Some(target) = &step.target {
            self.check_names(&target.0, target.location(), has_event);
        }
        if let Some(sides) = &step.between {
            for side in &sides.value {
                self.check_names(&side.0, sides.location(), has_event);
            }
        }
        if let Some(via) = step.kind.via() {
            self.check_names(&via.0, via.location(), has_event);
        }
        if self.problems.len() == before {
            self.check_aim(step);
            self.check_groups(step);
        }
        let failover_time = self.scenario.failover_time_or_nominal();
        let delay = step.kind.times().first().copied();
        let is_comparable = self.scenario.failover_time.is_some()
            || delay
                .zip(step.length)
                .is_some_and(|(delay, length)| !delay.is_relative() && !length.is_relative());
        let length = if is_comparable { step.length_at(failover_time) } else { Duration::ZERO };
        let cluster = Context {
            nodes: self.scenario.cluster.nodes.value,
            place: step.location(),
            target: None,
            length,
        };
        let mut found = Vec::new();
        step.kind.scaled(failover_time).check(cluster, &mut found);
        for mut problem in found {
            problem.place = problem.place.or(step.location());
            self.problems.push(problem);
        }
    }

    /// Checks that a step has the nodes that its kind needs.
    fn check_aim(&mut self, step: &Spanned<Step>) {
        let fault = &step.kind;
        let (name, route) = (step.kind.name(), fault.on_links().map(|links| links.route));
        if route == Some(Route::All(Links::Peers)) && self.nodes() < 2 {
            let message = "this fault acts on links between nodes, and the cluster has only one node";
            return self.error(step.location(), message, "add nodes, or `links: clients`");
        }
        match (&step.target, &step.between) {
            (Some(_), Some(sides)) => {
                self.error(sides.location(), "`between` replaces `target`", "leave one of them out")
            }
            (None, Some(sides)) => self.check_between(sides, fault),
            (Some(target), None) if !fault.has_target() => {
                self.error(target.location(), format!("`{name}` has no target"), "leave out `target`");
            }
            (Some(_), None) => {}
            (None, None) if !fault.has_target() || fault.impact() == Impact::Cluster => {}
            (None, None) => {
                let note =
                    "add `target`: a role of the episode, a target such as `leader`, or a list of these";
                self.error(step.location(), format!("`{name}` needs a target"), note);
            }
        }
    }

    /// Lets the kind of a step refuse names that may stand for several nodes.
    fn check_groups(&mut self, step: &Step) {
        for group in step.target.iter().chain(step.kind.via()) {
            let size = group.count_max(self.roles, self.nodes());
            if size > 1 {
                step.kind.check_group(group, size, self.problems);
            }
        }
    }

    fn check_between(&mut self, sides: &Spanned<Vec<Nodes>>, fault: &Fault) {
        let (place, name) = (sides.location(), fault.name());
        match (&sides[..], fault.on_links().map(|links| links.route)) {
            (_, None) => self.error(place, format!("`{name}` is no fault of links"), "use `target`"),
            (
                [one, other],
                Some(Route::Cut(Shape::Isolate | Shape::Split | Shape::OneWay) | Route::All(Links::Peers)),
            ) => {
                let is_twice = |who: &&NodeSelector| {
                    one.0.contains(*who) && **who != NodeSelector::Target(Target::Random)
                };
                if let Some(who) = other.0.iter().find(is_twice) {
                    self.error(
                        place,
                        format!("`{who}` is on both sides"),
                        "name two roles, as in `between: [a, b]`",
                    );
                }
            }
            ([_, _], Some(Route::Cut(shape))) => {
                let note = "allowed: no `shape` for both directions, or `shape: one-way`";
                self.error(place, format!("`{shape}` is not a cut between two sides"), note);
            }
            ([_, _], Some(_)) => {
                self.error(place, "`between` is about links between nodes", "leave out `links`")
            }
            (all, Some(_)) => {
                let message = format!("`between` needs two sides, not {}", all.len());
                self.error(place, message, "write `between: [a, b]`, or with a group `between: [a, [b, c]]`");
            }
        }
    }
}
