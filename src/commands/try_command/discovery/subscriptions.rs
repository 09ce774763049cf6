//! Learns which service reads which topic, besides the workload's.

use super::rules::Rules;
use super::usage::Usage;
use crate::commands::try_command::description::Service;
use crate::evidence::event::names::ReadTopic;
use crate::reports::text::escape_line;
use crate::suite::definition::pipeline::Subscription;

/// Returns whether a service has a new subscription.
pub(super) fn learn(service: &mut Service, usage: &Usage, rules: &Rules) -> bool {
    let names = &rules.names;
    let adapt = |mut reads: Vec<ReadTopic>| {
        // A scenario must be able to withhold the DLQ.
        reads.retain(|read| Some(&read.topic) != names.dlq.as_ref());
        // A topic with heartbeats is never drained for good.
        for read in &mut reads {
            if rules.ordinary_topics.contains(&read.topic) && !names.outputs.contains(&read.topic) {
                read.group = None;
            }
        }
        reads
    };
    let mut entry_reads = adapt(usage.read.clone());
    if !service.takes_requests() {
        // Its other topics are inputs, unless they have the replies of a later service.
        entry_reads.retain(|read| service.is_pipeline() && names.outputs.contains(&read.topic));
    }
    let mut has_changed = add_new(&mut service.consumer.subscriptions, entry_reads);
    for member in &mut service.others {
        let reads = usage.read_by_others.get(member.name).cloned().unwrap_or_default();
        has_changed |= add_new(&mut member.program.subscriptions, adapt(reads));
    }
    has_changed
}

/// The groups of a topic are learned once, because a service can make up others at each start.
fn add_new(known: &mut Vec<Subscription>, mut reads: Vec<ReadTopic>) -> bool {
    reads.retain(|read| known.iter().all(|subscription| subscription.topic != read.topic));
    let has_new = !reads.is_empty();
    known.extend(reads.into_iter().map(|ReadTopic { topic, group }| Subscription { topic, group }));
    // Listeners start in any order.
    known.sort();
    has_new
}

/// One phrase for each subscription.
pub(super) fn describe(service: &Service) -> Vec<String> {
    let mut phrases = Vec::new();
    for (name, program) in service.members() {
        for Subscription { topic, group } in &program.subscriptions {
            let group = group.as_ref().map(|group| format!(" as {group}")).unwrap_or_default();
            phrases.push(escape_line(&format!("{name} reads {topic}{group}")));
        }
    }
    phrases
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_topic_is_learned_with_all_its_groups_and_a_later_group_is_not() {
        let read =
            |topic: &str, group: &str| ReadTopic { topic: topic.into(), group: Some(group.into()) };
        let mut known = Vec::new();
        assert!(add_new(&mut known, vec![read("orders", "cache-1f"), read("orders", "billing")]));
        assert!(!add_new(&mut known, vec![read("orders", "cache-9c")]));
        assert!(add_new(&mut known, vec![read("refunds", "billing")]));
        let groups = Vec::from_iter(known.iter().filter_map(|one| one.group.as_deref()));
        assert_eq!(groups, ["billing", "cache-1f", "billing"]);
    }
}
