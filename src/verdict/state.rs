//! Judges units by their final state: finds their references, and reports the comparison.

use std::borrow::Cow;

use super::{Counts, Graded, Marks};
use crate::checks::state::Attribution;
use crate::checks::{AlwaysOn, Finding};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::source::Source;
use crate::names::settings::SettingNames;
use crate::names::{Grade, Role};
use crate::plan::{Unit, UnitKind};
use crate::suite::model::SubscriptionType;

/// Completes the `state` finding of a unit that has one.
pub(super) fn compare(
    unit: &Unit,
    history: &History,
    source: Source<'_>,
    names: SettingNames,
    findings: &mut Vec<Finding>,
) -> Option<Attribution> {
    let spec = unit.state()?;
    // A service may rewrite the messages that it publishes, and reports no producer ACKs.
    let publishes = unit.workers.values().any(|w| w.program.is_some() && w.role == Role::Producer);
    if publishes || unit.topology.dead_letter.is_some() || unit.puts_off().is_some() {
        findings.retain(|finding| finding.check != AlwaysOn::Published.name());
    }
    if history.self_managed().next().is_some() {
        findings.retain(|finding| finding.check != "offsets");
    }
    let reference = |nth: usize| match spec.references.get(nth) {
        Some(id) => source.whole(id)?.ok(),
        None => (unit.kind == UnitKind::Baseline).then_some(Cow::Borrowed(history)),
    };
    let (Some(first), Some(second)) = (reference(0), reference(1)) else {
        return Some(Attribution::default());
    };
    let (finding, attribution) =
        spec.compare(history, [first.as_ref(), second.as_ref()], is_ordered(unit), names);
    *findings.iter_mut().find(|own| own.check == "state")? = finding;
    Some(attribution)
}

pub(crate) fn is_ordered(unit: &Unit) -> bool {
    // Pulsar can give a new active consumer later messages while the previous one still works.
    let may_switch = unit.chaos().is_some() && unit.programs().any(|own| !own.single_instance);
    let is_shared = unit.topology.destinations.values().any(|own| match own.subscription {
        SubscriptionType::Exclusive => false,
        SubscriptionType::Failover if !may_switch => false,
        SubscriptionType::ShareGroup => true,
        SubscriptionType::Failover | SubscriptionType::Shared | SubscriptionType::KeyShared => {
            unit.broker.semantics().has_per_message_acks
        }
    });
    !is_shared && unit.topology.partitions == 1
}

/// An event may write any number of rows, so only the comparison shows losses and duplicates.
pub(super) fn recount(found: &Attribution, marks: &mut Marks, counts: &mut Counts) {
    (marks.lost, marks.doubled) = (found.lost.clone(), found.doubled.clone());
    let graded =
        |n: usize| found.is_complete.then_some(Graded { value: n as u64, grade: Grade::Ledger });
    (counts.lost, counts.duplicates) = (graded(found.lost.len()), graded(found.doubled.len()));
    counts.unresolved = None;
}

pub(super) fn forced(history: &History) -> &'static str {
    let mut during = history.events().take_while(|event| !matches!(event, Event::Settle { .. }));
    match during.any(|event| matches!(event, Event::Evicted { .. })) {
        true => "; the runner forced the rebalance instead of waiting for a timeout",
        false => "",
    }
}
