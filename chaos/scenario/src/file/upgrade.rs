//! Nodes that come back with other settings or other programs.

use std::path::Path;

use record::transaction::Isolation;
use storefile::guarantees::{Allows, Guarantees};

use super::{Faults, Problem, Scenario};
use crate::fault::{Changes, Fault, Release};
use crate::store::Settings;

/// The new release, as the command line names it.
#[derive(Debug, Clone, Copy, Default)]
pub struct NewRelease<'a> {
    pub programs: Option<&'a Path>,
    pub settings: &'a [(String, String)],
    /// Whether the scenario is read only to be listed or copied, which needs no release.
    pub is_optional: bool,
}

impl Scenario {
    /// Replaces `release` with what it stands for. Directories become absolute: they start at the scenario, which is at `path`.
    pub(super) fn resolve_releases(&mut self, path: &Path, new: NewRelease<'_>) -> Result<(), Problem> {
        let absolute = |directory: &Path| {
            std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned()).display().to_string()
        };
        let (is_named, mut is_used) = (new.programs.is_some() || !new.settings.is_empty(), false);
        for upgrade in self.faults_mut().filter_map(Fault::upgrade_mut) {
            if let Some(programs) =
                upgrade.programs.as_mut().filter(|programs| !programs.starts_with("{env."))
            {
                programs.value = absolute(&path.with_file_name(&programs.value));
            }
            let Some(release) = upgrade.release.take() else {
                continue;
            };
            let refuse = |message: &str, note: &str| Problem::error(release.location(), message).note(note);
            if upgrade.settings.is_some() || upgrade.programs.is_some() {
                return Err(refuse(
                    "`release` stands for `settings` and `programs`",
                    "leave it out, or those",
                ));
            }
            *upgrade.settings = Some(release.with_value(Changes::default()));
            if *release == Release::New {
                if !is_named && !new.is_optional {
                    let note = "name the directory of its programs with --upgrade-to, or its settings with --upgrade-with";
                    return Err(Problem {
                        is_lack: true,
                        ..refuse("nothing says what the new release is", note)
                    });
                }
                is_used = true;
                *upgrade.settings = Some(release.with_value(Changes(new.settings.iter().cloned().collect())));
                *upgrade.programs = new.programs.map(|directory| release.with_value(absolute(directory)));
            }
        }
        if is_named && !is_used {
            let to = new.programs.map(|directory| format!(" to {}", directory.display())).unwrap_or_default();
            let problem = Problem::error(
                None,
                format!("no fault has `release: new`, so nothing would be upgraded{to}"),
            );
            return Err(
                problem.note("run the scenario `upgrade`, or leave out --upgrade-to and --upgrade-with")
            );
        }
        Ok(())
    }

    fn faults_mut(&mut self) -> impl Iterator<Item = &mut Fault> {
        let listed = match &mut self.faults {
            Faults::Listed(faults) => &mut faults[..],
            _ => &mut [],
        };
        let steps =
            self.background.iter_mut().chain(self.episodes.iter_mut().flat_map(|episode| &mut episode.steps));
        listed.iter_mut().map(|fault| &mut fault.value.kind).chain(steps.map(|step| &mut step.value.kind))
    }

    /// How the nodes of each fault come back, if not as they were, with the place of that fault.
    pub fn relaunches(&self) -> impl Iterator<Item = (crate::testbed::Relaunch, Option<super::Location>)> {
        let listed = self.faults.iter().map(|fault| (&fault.kind, fault.location()));
        let all = listed.chain(self.steps().map(|step| (&step.kind, step.location())));
        all.filter_map(|(fault, place)| Some((fault.relaunch()?, place)))
    }

    /// What a node guarantees that has had the `first` settings, and comes back with these `changes`.
    pub(super) fn guarantees_after(&self, first: &Settings, changes: &Settings) -> Guarantees {
        let changes = self.cluster.target.given_settings(changes, &[]);
        self.guarantees(&first.clone().into_iter().chain(changes).collect())
    }

    /// What holds at every node throughout a run that begins with these settings.
    pub fn weakest_guarantees(&self, first: &Settings) -> Guarantees {
        let mut all = self.guarantees(first);
        for later in self.relaunches().map(|(relaunch, _)| self.guarantees_after(first, &relaunch.settings)) {
            let [mut one, other] = [&all, &later].map(Guarantees::promised_isolation);
            let implies = |one: Option<Isolation>, other: Option<Isolation>| {
                other.is_none_or(|other| one.is_some_and(|one| one.implies(other)))
            };
            if !implies(other.model, one.model) {
                let is_weaker = implies(one.model, other.model);
                (one.manual, one.model) =
                    (other.manual, if is_weaker { other.model } else { Some(Isolation::ReadCommitted) });
            }
            let with_stale_reads = [&all, &later].into_iter().filter(|own| own.allows(Allows::StaleReads));
            all.monotonic_reads =
                with_stale_reads.map(|own| own.monotonic_reads).reduce(Option::and).flatten();
            (all.isolation, all.strongest_read) = (Some(one), all.strongest_read.or(later.strongest_read));
            all.allowances.extend(Vec::from_iter(
                later.allowances.into_iter().filter(|new| !all.allowances.contains(new)),
            ));
            all.expiries
                .extend(Vec::from_iter(later.expiries.into_iter().filter(|new| !all.expiries.contains(new))));
        }
        all
    }
}

/// Checks the settings with which nodes come back.
pub(super) fn check(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let (store, first) = (&scenario.cluster.target, scenario.cluster.settings());
    for (relaunch, place) in scenario.relaunches().filter(|_| store.own_command().is_none()) {
        if relaunch.settings.values().any(|value| value.contains(edges::secrets::MASK)) {
            problems.push(
                Problem::error(place, "a password or token in `settings` was not recorded")
                    .note("write `{env.NAME}` in the place of ***"),
            );
        } else if store.settings_error(&first).is_none() {
            let error = store.settings_error(&first.clone().into_iter().chain(relaunch.settings).collect());
            problems.extend(error.map(|message| Problem::error(place, message)));
        }
    }
}
