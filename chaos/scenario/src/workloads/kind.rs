//! A workload without its types, as the rest of the suite sees it.

use analysis::timeline::Judged;
use judge::Requests;
use record::{CheckName, Nanos, RecordError, RunFolder};
use stores::target::BoxFuture;

use super::checks;
use super::clients::Clients;
use super::workload::{Info, Operation, Workload};
use super::{Chosen, Histories, Plan, Rehearsal, Rules, Start};
use crate::store::Store;
use crate::syntax::{Location, Problem, Spanned};

/// One workload of the list. Where a method needs its settings, it does nothing in a scenario without them.
pub trait Kind: Sync {
    /// Its field under `workload`.
    fn name(&self) -> &'static str;
    /// Its history in a run folder.
    fn file(&self) -> &'static str;
    fn info(&self) -> Info;
    /// `None` unless it is chosen; then where the scenario's file has it.
    fn place(&self, chosen: &Chosen) -> Option<Option<Location>>;
    /// Adds it as a hunt draws it, or removes it.
    fn set(&self, chosen: &mut Chosen, is_drawn: bool);
    fn lint(&self, plan: &Plan<'_>, problems: &mut Vec<Problem>);
    /// See [`Workload::load`].
    fn load(&self, chosen: &Chosen) -> (u32, f64);
    fn rehearse<'a>(&'a self, rehearsal: Rehearsal<'a>) -> BoxFuture<'a, Result<(), String>>;
    fn start(&self, start: &Start<'_>, clients: &mut Clients);
    fn is_enough(&self, plan: &Plan<'_>, histories: &Histories) -> bool;
    fn cut_off(&self, histories: &mut Histories, now: Nanos);
    fn write(&self, plan: &Plan<'_>, histories: &Histories, folder: &RunFolder) -> Result<(), RecordError>;
    /// Returns whether the file is known to be missing or truncated.
    fn read(&self, histories: &mut Histories, folder: &RunFolder) -> Result<bool, RecordError>;
    fn lines(&self, histories: &Histories) -> usize;
    /// See [`Workload::needs_facts`].
    fn needs_facts(&self, name: CheckName, is_cut: bool, has_skews: bool) -> bool;
    /// Its checks by the first two rules.
    fn judge(&self, histories: &Histories, rules: Rules<'_>) -> Judged;
    /// Its kinds of requests for the third rule.
    fn requests<'a>(&self, plan: &Plan<'_>, histories: &'a Histories, by_key: bool) -> Vec<Requests<'a>>;

    /// Whether a store has a client for it.
    fn is_offered(&self, store: &Store) -> bool {
        store.file().is_some_and(self.info().is_offered)
    }
}

/// A line of the list.
pub(super) struct Entry<W: Workload> {
    pub(super) name: &'static str,
    pub(super) file: &'static str,
    pub(super) settings: fn(&Chosen) -> Option<&Spanned<W>>,
    pub(super) settings_mut: fn(&mut Chosen) -> &mut Option<Spanned<W>>,
    pub(super) history: fn(&Histories) -> &[W::Operation],
    pub(super) history_mut: fn(&mut Histories) -> &mut Vec<W::Operation>,
}

impl<W: Workload> Entry<W> {
    /// Its settings, if the store has a client for it.
    fn of<'a>(&self, plan: &'a Plan<'_>) -> Option<&'a W> {
        let settings = (self.settings)(&plan.chosen).filter(|_| self.is_offered(plan.store));
        settings.map(|settings| &settings.value)
    }
}

impl<W: Workload> Kind for Entry<W> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn file(&self) -> &'static str {
        self.file
    }

    fn info(&self) -> Info {
        W::INFO
    }

    fn place(&self, chosen: &Chosen) -> Option<Option<Location>> {
        (self.settings)(chosen).map(Spanned::location)
    }

    fn set(&self, chosen: &mut Chosen, is_drawn: bool) {
        *(self.settings_mut)(chosen) = is_drawn.then(|| W::drawn().into());
    }

    fn lint(&self, plan: &Plan<'_>, problems: &mut Vec<Problem>) {
        if let Some(workload) = self.of(plan) {
            workload.lint(plan, problems);
        }
    }

    fn load(&self, chosen: &Chosen) -> (u32, f64) {
        (self.settings)(chosen).map_or((0, 0.0), |workload| workload.load())
    }

    fn rehearse<'a>(&'a self, rehearsal: Rehearsal<'a>) -> BoxFuture<'a, Result<(), String>> {
        match self.of(rehearsal.plan) {
            Some(workload) => workload.rehearse(rehearsal),
            None => Box::pin(std::future::ready(Ok(()))),
        }
    }

    fn start(&self, start: &Start<'_>, clients: &mut Clients) {
        if let Some(workload) = self.of(start.plan) {
            workload.start(clients.launch(start, self.name, self.history_mut));
        }
    }

    fn is_enough(&self, plan: &Plan<'_>, histories: &Histories) -> bool {
        self.of(plan).is_none_or(|workload| workload.is_enough(plan, (self.history)(histories)))
    }

    fn cut_off(&self, histories: &mut Histories, now: Nanos) {
        for operation in (self.history_mut)(histories) {
            operation.cut_off(now);
        }
    }

    fn write(&self, plan: &Plan<'_>, histories: &Histories, folder: &RunFolder) -> Result<(), RecordError> {
        self.of(plan)
            .map_or(Ok(()), |workload| workload.write(plan, (self.history)(histories), folder, self.file))
    }

    fn read(&self, histories: &mut Histories, folder: &RunFolder) -> Result<bool, RecordError> {
        let (history, is_cut) = W::read(folder, self.file)?;
        *(self.history_mut)(histories) = history;
        Ok(is_cut)
    }

    fn lines(&self, histories: &Histories) -> usize {
        W::lines((self.history)(histories))
    }

    fn needs_facts(&self, name: CheckName, is_cut: bool, has_skews: bool) -> bool {
        W::needs_facts(name, is_cut, has_skews)
    }

    fn judge(&self, histories: &Histories, rules: Rules<'_>) -> Judged {
        let judge = |workload| checks::judge::<W>(workload, (self.history)(histories), rules);
        self.of(rules.plan).map(judge).unwrap_or_default()
    }

    fn requests<'a>(&self, plan: &Plan<'_>, histories: &'a Histories, by_key: bool) -> Vec<Requests<'a>> {
        let due = self.of(plan).filter(|workload| workload.reaches_any_node(plan));
        due.map_or(Vec::new(), |_| checks::requests::<W>((self.history)(histories), by_key))
    }
}
