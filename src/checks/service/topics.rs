//! The rules for topics, which are at-least-once.

use super::changes::RowChange;
use super::diff::Difference;
use super::rows;
use super::rules::Case;
use crate::evidence::event::table::TableKind;

pub(super) fn is_copy(difference: &Difference, case: &Case<'_>) -> bool {
    let RowChange::Count { expected, actual, .. } = difference.change else { return false };
    case.expected().kind.is_topic() && expected > 0 && actual > expected
}

/// A fault may send any event to the DLQ, but a copy of an expected dead letter must match it.
pub(super) fn is_extra_dead_letter(difference: &Difference, case: &Case<'_>) -> bool {
    let RowChange::Count { expected: 0, events, .. } = &difference.change else { return false };
    case.expected().kind == TableKind::Dlq
        && rows(case.expected()).iter().all(|usual| usual.events.is_disjoint(events))
}
