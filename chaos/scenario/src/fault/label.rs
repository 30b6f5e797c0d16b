//! What the timeline calls a fault.

use super::PlannedFault;
use crate::testbed::Testbed;

/// One line for reports: the fault with its target as resolved.
pub(super) fn label(fault: &PlannedFault, names: &[String]) -> String {
    let targets = names.join(" ");
    let asked = fault.aim();
    match asked == targets || names.is_empty() {
        true => fault.kind.describe(&asked),
        false if fault.kind.node_effects().adds_member => fault.kind.describe(&targets),
        false => fault.kind.describe(&format!("{asked} {targets}")),
    }
}

/// Like [`label`], with the kinds of the targets; `None` if the store has no kinds, or the fault names one.
pub(super) fn label_with_kinds(
    testbed: &impl Testbed,
    fault: &PlannedFault,
    nodes: &[usize],
) -> Option<String> {
    let mut kinds: Vec<&str> = nodes.iter().map(|node| testbed.kind_of(*node)).collect::<Option<_>>()?;
    kinds.dedup();
    let names = Vec::from_iter(nodes.iter().map(|node| testbed.name(*node)));
    let is_telling = fault.of.is_none() && fault.target != crate::syntax::Target::All && !kinds.is_empty();
    is_telling.then(|| format!("{} ({})", label(fault, &names), kinds.join(", ")))
}
