//! Chooses what the checks of watches, scans, sessions and operators' requests may rely on in a run.

use std::collections::HashMap;

use analysis::history::without_answers;
use analysis::timeline::{CheckContext, Timeline, Unknown};
use analysis::{Period, seconds};
use checker::history::History;
use checker::{Basis, Indexes, check_answers};
use record::answers::{Answer, OperatorReply, Refused};
use record::{Check, CheckName, CheckStatus, EvidenceLevel, Nanos, Observation};
use storefile::guarantees::Allows;

use crate::brief::Brief;

/// What clients and the operator were told beside the history.
#[derive(Clone, Copy)]
pub struct Answers<'a> {
    pub observations: &'a [Observation],
    pub answers: &'a [Answer],
    pub final_reads_from: Option<Nanos>,
}

impl Answers<'_> {
    /// The checks in a run, given the results of the checks of its history.
    pub fn check(
        self,
        brief: &Brief,
        history: &History,
        context: CheckContext<'_>,
        of_history: &[Check],
    ) -> Vec<Check> {
        let timeline = context.timeline;
        if !timeline.has_suspects() {
            return self.check_around_losses(brief, history, context, of_history);
        }
        let (observations, answers) = self.without_doubted(timeline);
        let sound = Answers {
            observations: &observations,
            answers: &answers,
            final_reads_from: self.final_reads_from.filter(|_| !self.watch_follows_suspect(timeline)),
        };
        let history = without_answers(history, |node, time| timeline.is_suspect(node, time));
        sound.check_around_losses(brief, &history, context, of_history)
    }

    /// Checks the answers before the first loss, and the scans after the last. A watch cannot go on beyond a loss: it names its place by an
    /// index.
    fn check_around_losses(
        self,
        brief: &Brief,
        history: &History,
        context: CheckContext<'_>,
        of_history: &[Check],
    ) -> Vec<Check> {
        let is_shown = of_history.iter().any(|check| check.status == CheckStatus::NotPromised);
        let losses = losses(context).filter(|losses| {
            is_shown || context.timeline.assumptions.grant(Unknown::Loss, || seconds(losses.from))
        });
        let Some(losses) = losses else {
            return self.check_until(brief, history, context, of_history, None);
        };
        let mut checks = self.check_until(brief, history, context, of_history, Some(losses.from));
        let scans = self
            .observations
            .iter()
            .filter(|one| matches!(one, Observation::Scan(scan) if scan.begun > losses.until));
        let later =
            Answers { observations: &Vec::from_iter(scans.cloned()), answers: &[], final_reads_from: None };
        if !later.observations.is_empty() {
            let history = without_answers(history, |_, time| time <= losses.until);
            let found = later.check_until(brief, &history, context, of_history, Some(Nanos::MAX));
            for scans in found.into_iter().filter(|check| check.name == CheckName::Scans) {
                checks.retain(|check| check.name != scans.name || check.has_failed());
                checks.extend(checks.iter().all(|check| check.name != scans.name).then_some(scans));
            }
        }
        checks
    }

    /// Whether a watch may be behind because of a suspect node: that has sent its last message, or has told it where to go on.
    fn watch_follows_suspect(self, timeline: &Timeline<'_>) -> bool {
        let last =
            HashMap::<_, _>::from_iter(self.observations.iter().filter_map(
                |observation| match observation {
                    Observation::Watch(message) => Some((message.watch, message)),
                    _ => None,
                },
            ));
        let refusals = self.answers.iter().filter_map(|answer| match answer {
            Answer::Refusal(one) if matches!(one.request, Refused::Watch { .. }) => {
                Some((&one.node, one.time))
            }
            _ => None,
        });
        let mut answers = last.values().map(|one| (&one.node, one.time)).chain(refusals);
        answers.any(|(node, time)| timeline.is_suspect(Some(node), time))
    }

    /// A watch then goes on after a gap, as it does after a compaction.
    fn without_doubted(self, timeline: &Timeline<'_>) -> (Vec<Observation>, Vec<Answer>) {
        let counts = |node: &str, time| !timeline.is_suspect(Some(node), time);
        let observations = self.observations.iter().filter(|observation| match observation {
            Observation::Watch(message) => counts(&message.node, message.time),
            Observation::Scan(scan) => counts(&scan.node, scan.time),
            Observation::Stamped(answer) => counts(&answer.node, answer.time),
        });
        let mut answers = self.answers.to_vec();
        answers.retain_mut(|answer| match answer {
            Answer::WatchOpened(_) | Answer::Limits(_) => true,
            Answer::Changes(message) => counts(&message.node, message.time),
            Answer::Page(page) => counts(&page.node, page.time),
            Answer::StaleScan(scan) => counts(&scan.node, scan.time),
            Answer::Session(answer) => counts(&answer.node, answer.time),
            Answer::Refusal(refusal) => counts(&refusal.node, refusal.time),
            Answer::Operator(call) => {
                if matches!(&call.reply, OperatorReply::Done(done) if !counts(&done.node, done.time)) {
                    call.reply = OperatorReply::Unknown;
                }
                true
            }
        });
        (observations.cloned().collect(), answers)
    }

    fn check_until(
        self,
        brief: &Brief,
        history: &History,
        context: CheckContext<'_>,
        of_history: &[Check],
        until: Option<Nanos>,
    ) -> Vec<Check> {
        let is_reference = brief.tolerance.is_reference;
        // A read that is known to be stale says nothing against a watch.
        let is_in_order =
            |check: &Check| check.name != CheckName::Linearizable || check.status == CheckStatus::Pass;
        let may_be_stale =
            context.guarantees.is_weak() || context.guarantees.allows(Allows::StaleReadsInFailover);
        let basis = Basis {
            indexes: match (brief.demands.evidence(), until) {
                // After a loss, the store gives out the same indexes again.
                (_, Some(_)) => Indexes::Unused,
                (EvidenceLevel::History | EvidenceLevel::Service, _) => Indexes::Compared,
                _ if is_reference => Indexes::OfChanges,
                _ => Indexes::OfValues,
            },
            reads_are_fresh: !brief.load.asks_for_stale_reads
                && brief.checks.linearizable
                && !may_be_stale
                && of_history.iter().all(is_in_order),
            scans_are_fresh: !may_be_stale,
            settled_at: self.final_reads_from.filter(|_| until.is_none()),
            until,
            samples: context.timeline.samples,
        };
        let mut checks = check_answers(history, self.observations, self.answers, &basis);
        if let Some(until) = until.filter(|until| *until < Nanos::MAX) {
            self.name_unjudged(until, &mut checks);
        }
        checks
    }

    /// Says in each check that the answers from `until` on were left out, also if no earlier one remains.
    fn name_unjudged(self, until: Nanos, checks: &mut Vec<Check>) {
        let unjudged = format!("not judged from {} on, when the store may have lost writes", seconds(until));
        for check in checks.iter_mut().filter(|check| check.status == CheckStatus::Pass) {
            check.detail += &format!("; {unjudged}");
        }
        for observation in self.observations {
            let name = match observation {
                Observation::Watch(_) => CheckName::Watches,
                Observation::Scan(_) => CheckName::Scans,
                Observation::Stamped(_) => CheckName::ExactlyOnce,
            };
            if checks.iter().all(|check| check.name != name) {
                checks.push(name.check(CheckStatus::Skipped, unjudged.clone()));
            }
        }
    }

    /// The checks in a folder without a scenario.
    pub fn check_alone(self, history: &History, level: EvidenceLevel) -> Vec<Check> {
        let basis = Basis {
            indexes: if level == EvidenceLevel::All {
                // The store is unknown.
                Indexes::OfValues
            } else {
                Indexes::Compared
            },
            reads_are_fresh: false,
            scans_are_fresh: true,
            settled_at: self.final_reads_from,
            until: None,
            samples: &[],
        };
        check_answers(history, self.observations, self.answers, &basis)
    }
}

/// From when until when the store may have lost writes without breaking a promise.
fn losses(context: CheckContext<'_>) -> Option<Period> {
    let rollbacks = context.timeline.rollbacks.iter().filter(|rollback| {
        rollback.is_loss() && context.demands.against(rollback.allowance.allows).is_none()
    });
    let of_nodes = context.timeline.unsynced_losses.iter().map(|(at, _)| Period { from: *at, until: *at });
    let all = rollbacks.map(|rollback| rollback.period).chain(of_nodes);
    all.reduce(|one, other| Period { from: one.from.min(other.from), until: one.until.max(other.until) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::tests::scans;

    #[test]
    fn a_service_without_a_judged_answer_is_listed_as_skipped() {
        let answers = Answers { observations: &scans(2), answers: &[], final_reads_from: None };
        let mut checks = vec![CheckName::Watches.check(CheckStatus::Pass, "in order".to_owned())];
        answers.name_unjudged(0, &mut checks);
        assert_eq!(checks.len(), 2);
        assert!(checks[1].name == CheckName::Scans && checks[1].status == CheckStatus::Skipped);
        assert!(checks.iter().all(|check| check.detail.contains("not judged from")));
    }
}
