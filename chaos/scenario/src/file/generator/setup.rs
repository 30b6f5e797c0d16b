//! What is drawn once for a run: its size, the settings of its store, and its load.

use storefile::model::Episodes;

use super::choice::{Read, Topic, Weighted, decide};
use super::library::{Auxiliary, Load, Runs};
use crate::file::model::{Arguments, KEY_SIZE_MIN};
use crate::file::{Cluster, Problem, Scenario, Setting, Spanned, Workload, lint};
use crate::store::Settings;

/// Whether a field has its default because nobody has chosen a value.
fn is_open<T: PartialEq>(field: &Spanned<T>, default: &Spanned<T>) -> bool {
    field.location().is_none() && field == default
}

impl Scenario {
    /// Takes the first size that the rest of the scenario fits.
    pub(super) fn draw_size(&mut self, runs: &Runs, store: &Episodes, seed: u64) {
        let given = self.cluster.nodes;
        let default = self.cluster.target.nearest_size(Cluster::default().nodes.value);
        if !is_open(&given, &default.into()) {
            return;
        }
        let mut sizes = runs.sizes.clone();
        sizes.retain(|size| store.nodes.contains(size));
        sizes.extend(store.nodes.iter().filter(|size| !runs.sizes.contains(size)));
        for size in Topic::Size.deal(&sizes, 1, seed, 0) {
            self.cluster.nodes = self.cluster.target.nearest_size(size).into();
            if lint::accepts(self) {
                return;
            }
        }
        self.cluster.nodes = given;
    }

    /// Takes one entry of each list, unless the user has given one of its settings.
    pub(super) fn draw_settings(&mut self, store: &Episodes, seed: u64) {
        let given = self.given_settings(&[]);
        for (number, entries) in (0..).zip(store.settings.values()) {
            let target = &self.cluster.target;
            let is_given = |entry: &Settings| {
                let mut names = target.given_settings(entry, &[]).into_keys();
                names.any(|name| given.contains_key(&name))
            };
            if entries.iter().any(is_given) {
                continue;
            }
            let dealt = Topic::Settings.deal(entries, 1, seed, number);
            if let Some(entry) = dealt.iter().find(|entry| self.objection_to(entry).is_none()) {
                let settings =
                    entry.iter().map(|(name, value)| (name.clone(), Setting::written(value.clone()).into()));
                self.cluster.with.extend(settings);
            }
        }
    }

    /// Why these settings must not be added to those of the scenario.
    fn objection_to(&self, entry: &Settings) -> Option<String> {
        let (store, before) = (&self.cluster.target, self.cluster.settings());
        let after: Settings = before.clone().into_iter().chain(entry.clone()).collect();
        let allowed = |settings| self.guarantees(&store.given_settings(settings, &[])).allowances;
        let error = store.settings_error(&after);
        error.or_else(|| store.size_error(&after, self.cluster.nodes.value)).or_else(|| {
            let before = allowed(&before);
            let is_weaker = allowed(&after).iter().any(|allowance| !before.contains(allowance));
            is_weaker.then(|| "they weaken what the store guarantees".to_owned())
        })
    }

    /// Reports the settings that the store lists for runs, and that no run could have.
    pub(super) fn check_drawn_settings(&self, store: &Episodes, problems: &mut Vec<Problem>) {
        let mut plain = self.clone();
        plain.cluster.with.clear();
        for (name, entries) in &store.settings {
            for why in entries.iter().filter_map(|entry| plain.objection_to(entry)) {
                let message = format!(
                    "settings in `episodes.settings.{name}` of the store file cannot be drawn: {why}"
                );
                let problem = Problem::error(self.cluster.target.location(), message);
                problems.push(problem.note("correct them there, or leave them out"));
            }
        }
    }

    /// Fills in the parts of the workload that the user has left open. `has_operator`: store and place allow one.
    pub(super) fn draw_load(&mut self, runs: &Runs, store: &Episodes, has_operator: bool, seed: u64) {
        let (rng, default) = (&mut Topic::Load.rng(seed, 0), Workload::default());
        let workload = &mut self.workload;
        let Auxiliary { watches, scans, sessions, arguments, operator, vary_nodes } =
            decide(&runs.auxiliary, rng).drawn();
        workload.arguments =
            workload.arguments.or(Some(arguments).filter(|drawn| *drawn != Arguments::Fixed));
        if has_operator && workload.operator.is_none() {
            workload.operator = operator.map(Spanned::from);
        }
        if has_operator && workload.arguments == Some(Arguments::Varied) {
            workload.vary_nodes = workload.vary_nodes.or(vary_nodes);
        }
        // The counts are 0 already for clients that are not offered.
        for (count, default, drawn) in [
            (&mut workload.watches, &default.watches, watches),
            (&mut workload.scans, &default.scans, scans),
            (&mut workload.sessions, &default.sessions, sessions),
        ] {
            if is_open(count, default) {
                *count = drawn.into();
            }
        }
        let has_no_load = workload.groups.is_empty()
            && is_open(&workload.mix, &default.mix)
            && is_open(&workload.keys, &default.keys)
            && workload.fresh_keys.is_none()
            && is_open(&workload.clients, &default.clients)
            && is_open(&workload.closed, &default.closed)
            && workload.rate.is_none_or(|rate| is_open(&rate, &Workload::DEFAULT_RATE.into()));
        if !has_no_load {
            return;
        }
        for load in Topic::Load.deal(&Weighted::copies(&runs.loads), 1, seed, 0) {
            let Load { groups, value_size, key_size } = load.decide(rng).drawn();
            let mut loaded = self.clone();
            (loaded.workload.groups, loaded.workload.rate) = (groups, None);
            if is_open(&loaded.workload.value_size, &default.value_size) {
                loaded.workload.value_size = value_size.into();
            }
            let key_size = key_size.map(|size| size.min(store.key_size_max));
            let key_size = key_size.filter(|size| *size >= KEY_SIZE_MIN).map(Spanned::from);
            loaded.workload.key_size = loaded.workload.key_size.or(key_size);
            // A very long run may write too many keys.
            if lint::accepts(&loaded) {
                *self = loaded;
                return;
            }
        }
    }
}
