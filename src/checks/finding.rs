//! Builds a check's `Finding` from its per-event results, and formats the counts in its text.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use super::{Extent, Finding, FindingResult};
use crate::names::EvidenceSource;

/// How many events or reasons a message lists. `Finding::events` is not truncated.
pub(super) const MAX_LISTED: usize = 10;

/// Collects the failed and undecided items of one check.
#[derive(Debug)]
pub(super) struct Tally {
    check: &'static str,
    expected: String,
    grade: EvidenceSource,
    item_count: u64,
    failed_events: BTreeSet<String>,
    undecided_events: BTreeSet<String>,
    /// Each reason, with the result that it supports.
    reasons: Vec<(FindingResult, String)>,
}

impl Tally {
    /// `grade` is the strongest evidence source that the check can report.
    pub(super) fn new(check: &'static str, expected: String, grade: EvidenceSource) -> Self {
        Self {
            check,
            expected,
            grade,
            item_count: 0,
            failed_events: BTreeSet::new(),
            undecided_events: BTreeSet::new(),
            reasons: Vec::new(),
        }
    }

    /// Counts one examined item, whatever its result.
    pub(super) fn count_item(&mut self) {
        self.item_count += 1;
    }

    pub(super) fn item_count(&self) -> u64 {
        self.item_count
    }

    /// Whether it has neither examined nor reported anything.
    pub(super) fn is_empty(&self) -> bool {
        self.item_count == 0 && self.reasons.is_empty()
    }

    /// Notes an evidence source that the check used. The finding reports the weakest one.
    pub(super) fn limit_grade(&mut self, grade: EvidenceSource) {
        self.grade = self.grade.min(grade);
    }

    pub(super) fn fail_event(&mut self, event: &str) {
        self.failed_events.insert(event.to_owned());
    }

    pub(super) fn fail_with_reason(&mut self, event: &str, reason: impl Display) {
        self.fail_event(event);
        self.reasons.push((FindingResult::Violated, format!("{event}: {reason}")));
    }

    pub(super) fn mark_undecided(&mut self, event: &str, reason: impl Display) {
        self.undecided_events.insert(event.to_owned());
        self.reasons.push((FindingResult::Indeterminate, format!("{event}: {reason}")));
    }

    /// Records a failure that concerns no particular event.
    pub(super) fn fail_check(&mut self, reason: impl Display) {
        self.reasons.push((FindingResult::Violated, reason.to_string()));
    }

    /// Records missing evidence that concerns no particular event.
    pub(super) fn mark_check_undecided(&mut self, reason: impl Display) {
        self.reasons.push((FindingResult::Indeterminate, reason.to_string()));
    }

    /// Ends the check early with an indeterminate finding.
    pub(super) fn finish_undecided(self, reason: impl Display) -> Finding {
        let observed = format!("insufficient evidence: {reason}");
        self.conclude(FindingResult::Indeterminate, observed, Extent::EndedEarly)
    }

    /// Builds the finding. A failure takes precedence over undecided items, and a check that
    /// examined nothing does not pass.
    pub(super) fn finish(mut self, summary: impl Display) -> Finding {
        let has_reason = |wanted| self.reasons.iter().any(|(result, _)| *result == wanted);
        let has_failed = !self.failed_events.is_empty() || has_reason(FindingResult::Violated);
        let is_undecided = has_reason(FindingResult::Indeterminate);
        let extent =
            if self.is_empty() && !has_failed { Extent::NoItems } else { Extent::AllItems };
        let result = if has_failed {
            FindingResult::Violated
        } else if is_undecided || self.item_count == 0 {
            FindingResult::Indeterminate
        } else {
            FindingResult::Holds
        };
        let mut observed = summary.to_string();
        if self.item_count == 0 {
            observed.push_str("; no items were checked");
        }
        if self.reasons.len() > MAX_LISTED {
            // Failures come first, so that undecided items cannot push them off the list.
            self.reasons.sort_by_key(|(result, _)| *result);
        }
        for (_, reason) in self.reasons.iter().take(MAX_LISTED) {
            observed.push_str("; ");
            observed.push_str(reason);
        }
        if self.reasons.len() > MAX_LISTED {
            observed.push_str(&format!("; and {} more", self.reasons.len() - MAX_LISTED));
        }
        self.conclude(result, observed, extent)
    }

    fn conclude(self, result: FindingResult, observed: String, extent: Extent) -> Finding {
        let Self { expected, grade, item_count: examined, .. } = self;
        let has_failed = result == FindingResult::Violated;
        let events = if has_failed { self.failed_events } else { self.undecided_events };
        let check = self.check.to_owned();
        let caveats = Vec::new();
        Finding { check, result, examined, expected, observed, events, grade, extent, caveats }
    }
}

/// Merges one check's findings for the key slices of a large history. `base` is its finding for
/// the global records alone, which every slice includes.
pub(crate) fn merge_slices(base: Finding, mut slices: Vec<Finding>) -> Finding {
    if slices.iter().all(|slice| *slice == base) {
        return base;
    }
    let total = slices.len();
    let base_items = base.examined;
    let slice_items = slices.iter().map(|slice| slice.examined.saturating_sub(base_items));
    let examined = base_items + slice_items.sum::<u64>();
    let grade = slices.iter().map(|slice| slice.grade).min().unwrap_or(base.grade);
    // A slice may contain none of the events that the check selects.
    slices.retain(|slice| slice.extent != Extent::NoItems);
    let Some(result) = slices.iter().map(|slice| slice.result).min() else { return base };
    slices.retain(|slice| slice.result == result);
    let count = slices.len();
    let first = slices[0].observed.clone();
    let events: BTreeSet<String> = slices.into_iter().flat_map(|slice| slice.events).collect();
    let event_count = format_count(events.len() as u64, "event");
    let summary = match result {
        FindingResult::Holds => format!("{} passed", format_count(examined, "item")),
        FindingResult::Violated => format!("{event_count} failed"),
        FindingResult::Indeterminate => format!("{event_count} undecided"),
    };
    let observed = format!("{summary} in {count} of {total} key slices; first such slice: {first}");
    let (extent, caveats) = (Extent::AllItems, Vec::new());
    Finding { result, examined, observed, events, grade, extent, caveats, ..base }
}

/// `e-0001, e-0002 and 3 more`, or `none`.
pub(crate) fn format_ids<'a>(ids: impl IntoIterator<Item = &'a String>) -> String {
    let ids: Vec<&str> = ids.into_iter().map(String::as_str).collect();
    if ids.is_empty() {
        String::from("none")
    } else if ids.len() > MAX_LISTED {
        format!("{} and {} more", ids[..MAX_LISTED].join(", "), ids.len() - MAX_LISTED)
    } else {
        ids.join(", ")
    }
}

/// `1 event`, `3 events`.
pub(crate) fn format_count(number: u64, noun: &str) -> String {
    format!("{number} {}", pluralize(number, noun))
}

/// `fault kill`. Generated scenarios give their only fault the id `fault`, which is not repeated.
pub(crate) fn format_fault(id: &str) -> String {
    if id == "fault" { String::from("the fault") } else { format!("fault {id}") }
}

/// The name of an evidence source for people. Pulsar users would take `ledger` for BookKeeper's.
pub(crate) fn source_label(source: EvidenceSource) -> String {
    if source == EvidenceSource::Database { String::from("database") } else { source.to_string() }
}

/// The singular or plural of a regular noun, to agree with `number`.
pub(super) fn pluralize(number: u64, noun: &str) -> String {
    match noun.strip_suffix('y') {
        _ if number == 1 => noun.to_owned(),
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{stem}ies"),
        _ => format!("{noun}s"),
    }
}

/// `2 events with 1 effect, 1 event with 2 effects, 1 event possibly never published`.
pub(super) fn format_distribution(
    events_by_count: &BTreeMap<u64, u64>,
    noun: &str,
    unsent: u64,
) -> String {
    let mut parts = Vec::new();
    for (&count, &events) in events_by_count {
        parts.push(format!("{} with {}", format_count(events, "event"), format_count(count, noun)));
    }
    if unsent > 0 {
        parts.push(format!("{} possibly never published", format_count(unsent, "event")));
    }
    if parts.is_empty() { String::from("no events") } else { parts.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally() -> Tally {
        Tally::new("c", String::from("e"), EvidenceSource::Broker)
    }

    #[test]
    fn check_without_items_does_not_pass() {
        let finding = tally().finish("nothing");
        assert_eq!(finding.result, FindingResult::Indeterminate);
        assert!(finding.observed.contains("no items were checked"), "{}", finding.observed);
    }

    #[test]
    fn the_extent_does_not_depend_on_the_text() {
        assert_eq!(tally().finish("o").extent, Extent::NoItems);
        assert_eq!(tally().finish_undecided("o").extent, Extent::EndedEarly);
        let mut undecided = tally();
        undecided.mark_check_undecided("no items were checked");
        assert_eq!(undecided.finish("insufficient evidence: o").extent, Extent::AllItems);
    }

    #[test]
    fn failure_takes_precedence_over_an_undecided_event() {
        let mut tally = tally();
        tally.count_item();
        tally.mark_undecided("a", "unread");
        tally.fail_with_reason("b", "gone");
        tally.limit_grade(EvidenceSource::Claimed);
        tally.limit_grade(EvidenceSource::Wire);
        let finding = tally.finish("o");
        assert_eq!(finding.result, FindingResult::Violated);
        assert_eq!(finding.events.into_iter().collect::<Vec<_>>(), ["b"]);
        assert_eq!(finding.grade, EvidenceSource::Claimed);
        assert_eq!(finding.observed, "o; a: unread; b: gone");
    }

    #[test]
    fn undecided_items_do_not_hide_the_reason_for_a_failure() {
        let mut tally = tally();
        tally.count_item();
        (0..MAX_LISTED).for_each(|number| tally.mark_undecided(&number.to_string(), "?"));
        tally.fail_with_reason("b", "gone");
        let observed = tally.finish("o").observed;
        assert!(observed.starts_with("o; b: gone; 0: ?; "), "{observed}");
        assert!(observed.ends_with("; 8: ?; and 1 more"), "{observed}");
    }

    #[test]
    fn long_lists_are_truncated_with_a_count() {
        let ids: Vec<String> = (0..12).map(|n| n.to_string()).collect();
        assert_eq!(format_ids(&ids), "0, 1, 2, 3, 4, 5, 6, 7, 8, 9 and 2 more");
        assert_eq!(format_ids(&ids[..10]), "0, 1, 2, 3, 4, 5, 6, 7, 8, 9");
        assert_eq!(format_ids(&ids[..0]), "none");
        assert_eq!(format_count(1, "event"), "1 event");
        assert_eq!(format_count(0, "event"), "0 events");
        let observed = |ids: &[String]| {
            let mut tally = tally();
            ids.iter().for_each(|id| tally.mark_undecided(id, "?"));
            tally.finish("o").observed
        };
        assert!(observed(&ids).ends_with("; and 2 more"));
        assert!(observed(&ids[..10]).ends_with("; 9: ?"));
    }
}
