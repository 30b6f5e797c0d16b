//! `setup` and `node.after_start`: the commands that are repeated until they succeed.

use notation::template;
use storefile::model::Setup;

use super::{Launcher, requests};
use crate::target::Plan;

impl Launcher {
    /// The parts of the set-up, each as its node and its number. One after those of `setup` only runs `node.after_start`.
    pub(super) fn setup_order(&self, nodes: usize) -> Vec<(usize, usize)> {
        let Some(setup) = &self.file.setup else {
            return Vec::new();
        };
        let own = setup.nodes(nodes).flat_map(|node| (0..setup.parts()).map(move |part| (node, part)));
        own.chain(self.defers_after_start().then(|| (0, setup.parts()))).collect()
    }

    /// Whether `node.after_start` needs what `setup` keeps, and so waits for that at the first start.
    fn defers_after_start(&self) -> bool {
        let firsts = self.file.kinds.iter().map(|kind| kind.members().start).chain([0]);
        let texts =
            firsts.filter_map(|node| self.file.after_start_of(node)).flat_map(|command| command.iter());
        texts.flat_map(|text| template::names(text)).any(|name| self.file.is_kept(name))
    }

    fn has_kept_all(&self) -> bool {
        self.file.setup.iter().flat_map(|setup| setup.kept()).count() == self.state.lock().kept.len()
    }

    /// Runs `node.after_start` once, unless it has to wait for `setup`.
    pub(super) async fn run_after_start(&self, plan: &Plan, node: usize) -> Result<(), String> {
        let is_due = !self.defers_after_start() || self.has_kept_all();
        let Some(command) = self.file.after_start_of(node).filter(|_| is_due) else {
            return Ok(());
        };
        let ran = self.step(plan, node, command).succeed(self.file.starts_within()).await;
        let ran = ran.map(drop).map_err(|what| format!("`node.after_start`: {what}"));
        self.state.lock().failure = ran.clone().err();
        ran
    }

    /// Tries one part of [`Launcher::setup_order`] once.
    pub(super) async fn try_setup(&self, plan: &Plan, node: usize, part: usize) -> Result<(), String> {
        let Some(setup) = &self.file.setup else {
            return Ok(());
        };
        if self.defers_after_start() && self.has_kept_all() {
            let done = self.state.lock().after_starts;
            for node in done..plan.seats.len() {
                self.run_after_start(plan, node).await?;
                self.state.lock().after_starts += 1;
            }
        }
        if part == setup.parts() {
            return Ok(());
        }
        let tried = self.try_part(setup, plan, node, part).await;
        self.state.lock().failure = tried.as_ref().err().map(|what| format!("`setup`: {what}"));
        tried
    }

    async fn try_part(
        &self,
        setup: &'static Setup,
        plan: &Plan,
        node: usize,
        part: usize,
    ) -> Result<(), String> {
        let (limit, values) = (self.file.starts_within(), self.values(plan));
        let output = match setup.command() {
            Some(command) if part == 0 => self.step(plan, node, command).succeed(limit).await?.output,
            command => {
                let request = setup.requests().get(part - usize::from(command.is_some())).copied();
                self.request(&values, node, request.ok_or("there is no such part")?, limit).await?
            }
        };
        let kept = &mut self.state.lock().kept;
        for (name, extraction) in setup.kept() {
            if kept.contains_key(name) {
                continue;
            }
            match requests::extract(extraction, output.trim().to_owned(), &|name| values.value(node, name)) {
                Ok(value) => drop(kept.insert(name.clone(), value)),
                // A later part may have it.
                Err(_) if part + 1 < setup.parts() => {}
                Err(error) => {
                    let place = self.file.cite(extraction.location());
                    return Err(format!(
                        "cannot keep `{name}` ({place}): {error}; the output was: {:.300}",
                        edges::secrets::mask_known(output.trim())
                    ));
                }
            }
        }
        if kept.is_empty() {
            return Ok(());
        }
        let settings = self.settings.clone().into_iter().chain(kept.clone());
        super::target(self.file, &settings.collect()).map(drop)
    }
}
