//! The options of `loadgen run` that fail a comparison, and the exit codes of its findings.

use record::Load;
use reports::cli::Sides;
use reports::{Finding, FindingKind, findings_in};

use super::args::FailOn;
use super::{CORRUPTION, INVALID, THRESHOLD};

/// The options of `loadgen run` that make a result fail.
#[derive(Debug, Clone, Default)]
pub(super) struct Gates {
    pub(super) strict: bool,
    pub(super) fail_on: Vec<FailOn>,
}

impl Gates {
    /// The findings in the runs under test. Only for recorded ratios, the base is under test too.
    pub(super) fn findings(&self, sides: &Sides, tests_base: bool) -> Vec<Finding> {
        let all = Vec::from_iter(sides.base.iter().chain(&sides.new));
        let mut findings = findings_in(&all[if tests_base { 0 } else { sides.base.len() }..], self.strict);
        // A run that is not valid spoils the comparison on either side.
        let is_named =
            |load: &Load| FailOn::of(&load.verdict).is_some_and(|verdict| self.fail_on.contains(&verdict));
        findings.extend(Finding::in_runs(
            FindingKind::Invalid,
            "--fail-on names the verdict",
            &all,
            is_named,
        ));
        findings
    }
}

pub(super) fn code_of(finding: &Finding) -> u8 {
    match finding.kind {
        FindingKind::Corrupt | FindingKind::MissingValues => CORRUPTION,
        FindingKind::Invalid | FindingKind::NoConclusion => INVALID,
        FindingKind::Failed => THRESHOLD,
    }
}
