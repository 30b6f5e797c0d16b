//! Layout of faults and node roles in rows, independent of the output format.

use std::collections::BTreeMap;

use record::{CheckName, CheckStatus, FaultWindow, Nanos, NodeInfo, NodeSample, Role, Verdict, format};

/// Maximum rows of the fault lane, so that the other charts stay on the screen.
const ROWS_MAX: usize = 24;

/// Faults of one kind that do not overlap.
pub(crate) struct FaultRow<'a> {
    pub(crate) kind: &'a str,
    pub(crate) first_of_kind: bool,
    pub(crate) faults: Vec<usize>,
}

/// One row per kind, and more where faults of a kind overlap, up to a limit. Also returns the number of faults that did
/// not fit.
pub(crate) fn fault_rows(faults: &[FaultWindow]) -> (Vec<FaultRow<'_>>, usize) {
    fault_rows_up_to(ROWS_MAX, faults)
}

/// [`fault_rows`] without the limit.
pub(crate) fn all_fault_rows(faults: &[FaultWindow]) -> Vec<FaultRow<'_>> {
    fault_rows_up_to(usize::MAX, faults).0
}

fn fault_rows_up_to(rows_max: usize, faults: &[FaultWindow]) -> (Vec<FaultRow<'_>>, usize) {
    let mut kinds: Vec<&str> = Vec::new();
    for fault in faults {
        if !kinds.contains(&fault.kind.as_str()) {
            kinds.push(&fault.kind);
        }
    }
    let mut rows: Vec<FaultRow<'_>> = Vec::new();
    let mut hidden = 0;
    for kind in kinds {
        let first = rows.len();
        let mut of_kind: Vec<usize> = (0..faults.len()).filter(|n| faults[*n].kind == kind).collect();
        of_kind.sort_by_key(|n| faults[*n].injecting);
        for number in of_kind {
            let fits = |row: &FaultRow<'_>| {
                let last = row.faults.last().map(|last| &faults[*last]);
                last.and_then(|last| last.healed).is_some_and(|healed| healed <= faults[number].injecting)
            };
            if let Some(row) = rows[first..].iter_mut().find(|row| fits(row)) {
                row.faults.push(number);
            } else if rows.len() < rows_max {
                rows.push(FaultRow { kind, first_of_kind: rows.len() == first, faults: vec![number] });
            } else {
                hidden += 1;
            }
        }
    }
    (rows, hidden)
}

/// A period in which a node reported the same role, term and incarnation.
pub(crate) struct Segment {
    pub(crate) from: Nanos,
    pub(crate) to: Nanos,
    pub(crate) role: Role,
    pub(crate) term: u64,
    pub(crate) incarnation: Option<String>,
}

impl Segment {
    pub(crate) fn is_answer(&self) -> bool {
        !matches!(self.role, Role::Down | Role::Unreachable)
    }
}

/// What a store reports of its nodes. The samples have a role and a term even if it reports neither.
#[derive(Clone, Copy)]
pub(crate) struct Reported {
    pub(crate) has_roles: bool,
    pub(crate) has_terms: bool,
}

impl Reported {
    pub(crate) fn of(samples: &[NodeSample], verdict: Option<&Verdict>) -> Reported {
        let mut checks = verdict.iter().flat_map(|verdict| &verdict.checks);
        let lacks_terms = checks
            .any(|check| check.name == CheckName::OneLeaderPerTerm && check.status == CheckStatus::Skipped);
        let has_terms = !lacks_terms && samples.iter().any(|sample| sample.term > 0);
        let has_role =
            |sample: &NodeSample| matches!(sample.role, Role::Leader | Role::Candidate | Role::PreCandidate);
        Reported { has_roles: has_terms || samples.iter().any(has_role), has_terms }
    }

    pub(crate) fn role(self, role: Role) -> &'static str {
        if role == Role::Follower && !self.has_roles { "up" } else { format::role(role) }
    }

    pub(crate) fn term(self, segment: &Segment) -> Option<u64> {
        (self.has_terms && segment.is_answer()).then_some(segment.term)
    }

    /// `leader, term 2`, `up`, `down`.
    pub(crate) fn describe(self, segment: &Segment) -> String {
        let role = self.role(segment.role);
        self.term(segment).map_or_else(|| role.to_owned(), |term| format!("{role}, term {term}"))
    }
}

/// Role segments by node, in the order of the manifest; nodes that are only in the samples come last.
pub(crate) fn role_segments(samples: &[NodeSample], known: &[NodeInfo]) -> Vec<(String, Vec<Segment>)> {
    let mut by_node: BTreeMap<&str, Vec<&NodeSample>> = BTreeMap::new();
    for sample in samples {
        by_node.entry(&sample.node).or_default().push(sample);
    }
    if by_node.is_empty() {
        return Vec::new();
    }
    let mut order: Vec<&str> = known.iter().map(|node| node.id.as_str()).collect();
    order.extend(by_node.keys().copied().filter(|node| !known.iter().any(|k| k.id == *node)));
    let all = order.into_iter().map(|node| {
        let mut samples = by_node.remove(node).unwrap_or_default();
        samples.sort_by_key(|s| s.time);
        (node.to_owned(), segments(&samples))
    });
    all.collect()
}

fn segments(samples: &[&NodeSample]) -> Vec<Segment> {
    // A sample is valid until the next one, but for at most five times the median sampling interval.
    let mut gaps: Vec<Nanos> = samples.windows(2).map(|pair| pair[1].time - pair[0].time).collect();
    gaps.sort_unstable();
    let median_gap = gaps.get(gaps.len() / 2).copied().unwrap_or(0);
    let mut segments: Vec<Segment> = Vec::new();
    for (n, sample) in samples.iter().enumerate() {
        let next = samples.get(n + 1).map_or(sample.time, |next| next.time);
        let valid_until = sample.time.saturating_add(median_gap.saturating_mul(5));
        let to = next.min(valid_until);
        match segments.last_mut() {
            Some(last)
                if last.role == sample.role
                    && last.term == sample.term
                    && last.incarnation == sample.incarnation
                    && last.to == sample.time =>
            {
                last.to = to;
            }
            _ => segments.push(Segment {
                from: sample.time,
                to,
                role: sample.role,
                term: sample.term,
                incarnation: sample.incarnation.clone(),
            }),
        }
    }
    segments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(time: Nanos, role: Role, term: u64) -> NodeSample {
        NodeSample { term, ..NodeSample::bare("n1", time, role) }
    }

    #[test]
    fn equal_samples_become_one_segment_and_gaps_stay_blank() {
        let samples: Vec<NodeSample> = [
            (0, Role::Follower, 1),
            (10, Role::Follower, 1),
            (20, Role::Leader, 2),
            (30, Role::Leader, 2),
            (1000, Role::Leader, 2),
        ]
        .map(|(time, role, term)| sample(time, role, term))
        .into();
        let refs: Vec<&NodeSample> = samples.iter().collect();
        let found: Vec<(Nanos, Nanos)> = segments(&refs).iter().map(|s| (s.from, s.to)).collect();
        assert_eq!(found, [(0, 20), (20, 80), (1000, 1000)]);
    }

    #[test]
    fn overlapping_faults_of_a_kind_get_rows_of_their_own() {
        let fault = |kind: &str, from, to| FaultWindow {
            kind: kind.into(),
            label: kind.into(),
            targets: vec![],
            injecting: from,
            injected: None,
            healing: None,
            healed: to,
            lacks_heal: false,
            evidence: vec![],
            recovery: Default::default(),
        };
        let faults = [
            fault("kill", 0, Some(10)),
            fault("kill", 20, None),
            fault("kill", 25, Some(30)),
            fault("latency", 5, Some(6)),
        ];
        let (rows, hidden) = fault_rows(&faults);
        let shape: Vec<(&str, bool, Vec<usize>)> =
            rows.into_iter().map(|r| (r.kind, r.first_of_kind, r.faults)).collect();
        assert_eq!(shape, [("kill", true, vec![0, 1]), ("kill", false, vec![2]), ("latency", true, vec![3])]);
        assert_eq!(hidden, 0);
    }
}
