//! The messages that a script's application holds or still expects, and how steps select them.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::spec::script::{Action, Step};
use crate::evidence::event::script::Delivery;

#[derive(Default)]
pub(super) struct Messages {
    /// Received messages that are neither acknowledged nor nacked, oldest first.
    pub(super) held: Vec<Delivery>,
    /// Messages whose offsets are in the open transaction. They are held again if it aborts.
    in_transaction: Vec<Delivery>,
    /// Events that were sent, nacked or left by a consumer, and have not been delivered since.
    pub(super) awaited: BTreeSet<String>,
    /// The awaited events that have never been delivered.
    pub(super) undelivered: BTreeSet<String>,
    /// Messages that their consumer has given up, until they are redelivered.
    due_again: Vec<Delivery>,
    topic_by_event: BTreeMap<String, u32>,
    pub(super) delivery_count: u32,
}

impl Messages {
    pub(super) fn on_send(&mut self, event: &str, topic: u32) {
        self.awaited.insert(event.to_owned());
        self.undelivered.insert(event.to_owned());
        self.topic_by_event.insert(event.to_owned(), topic);
    }

    pub(super) fn topic_of(&self, event: &str) -> Option<u32> {
        self.topic_by_event.get(event).copied()
    }

    pub(super) fn stop_expecting(&mut self, event: &str) {
        self.awaited.remove(event);
        self.undelivered.remove(event);
    }

    pub(super) fn on_delivery(&mut self, delivery: Delivery) {
        self.stop_expecting(&delivery.event);
        self.due_again.retain(|due| due.event != delivery.event);
        self.delivery_count += 1;
        self.held.push(delivery);
    }

    /// Expects these held messages to be delivered again.
    pub(super) fn expect_again(&mut self, is_selected: impl Fn(&Delivery) -> bool) {
        self.in_transaction.retain(|delivery| !is_selected(delivery));
        for delivery in self.held.extract_if(.., |delivery| is_selected(delivery)) {
            self.awaited.insert(delivery.event.clone());
            self.due_again.push(delivery);
        }
    }

    /// Takes back messages whose call has failed.
    pub(super) fn hold_again(&mut self, deliveries: Vec<Delivery>) {
        for delivery in deliveries {
            self.awaited.remove(&delivery.event);
            self.held.push(delivery);
        }
    }

    pub(super) fn release_all(&mut self) {
        self.held.clear();
        self.in_transaction.clear();
    }

    pub(super) fn end_transaction(&mut self, is_committed: bool) {
        let deliveries = std::mem::take(&mut self.in_transaction);
        if !is_committed {
            self.held.extend(deliveries);
            self.held.sort_by_key(|delivery| delivery.delivery);
        }
    }

    /// Stops holding the messages that the step selects, and returns those of each call.
    pub(super) fn take(&mut self, step: &Step) -> Vec<Vec<Delivery>> {
        let action = step.action;
        let mut selected = select(&self.held, step);
        if action == Action::AckCumulative {
            // Otherwise the ACK would hide that the client has dropped a redelivery.
            selected.retain(|chosen| !follows_any(chosen, &self.due_again));
        }
        let is_taken =
            |held: &Delivery| selected.iter().rev().any(|chosen| is_released(held, chosen, action));
        let taken: Vec<Delivery> = self.held.extract_if(.., |held| is_taken(held)).collect();
        if action == Action::SendOffsets {
            self.in_transaction.extend(taken);
        } else {
            // Committing them after an abort would move the offset backwards.
            self.in_transaction.retain(|held| !is_taken(held));
        }
        if action.nacks() || matches!(action, Action::Retry | Action::Seek) {
            self.awaited.extend(selected.iter().map(|delivery| delivery.event.clone()));
        }
        group_into_calls(selected, action)
    }
}

fn select(held: &[Delivery], step: &Step) -> Vec<Delivery> {
    let default_count = if step.action == Action::Seek { 1 } else { held.len() };
    let count = step.count.map_or(default_count, |count| count as usize);
    let candidates = held.iter().skip(step.skip.unwrap_or(0) as usize);
    candidates.step_by(step.every.unwrap_or(1).max(1) as usize).take(count).cloned().collect()
}

/// Whether one of the others comes before it in its partition.
fn follows_any(delivery: &Delivery, others: &[Delivery]) -> bool {
    others
        .iter()
        .any(|other| other.is_in_partition_of(delivery) && other.position < delivery.position)
}

/// Whether the application stops holding a message when it acts on the chosen one.
fn is_released(held: &Delivery, chosen: &Delivery, action: Action) -> bool {
    let is_same_stream = held.client == chosen.client && held.is_in_partition_of(chosen);
    match action {
        Action::Seek => is_same_stream && held.position >= chosen.position,
        _ if action.is_cumulative() || action == Action::SendOffsets => {
            is_same_stream && held.position <= chosen.position
        }
        _ => held.delivery == chosen.delivery,
    }
}

/// One call for each message, or for each consumer if the call takes a list.
fn group_into_calls(selected: Vec<Delivery>, action: Action) -> Vec<Vec<Delivery>> {
    if !matches!(
        action,
        Action::AckList | Action::Commit | Action::CommitAsync | Action::SendOffsets
    ) {
        return selected.into_iter().map(|delivery| vec![delivery]).collect();
    }
    let mut by_consumer = BTreeMap::<String, Vec<Delivery>>::new();
    for delivery in selected {
        by_consumer.entry(delivery.client.clone()).or_default().push(delivery);
    }
    by_consumer.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(number: u32, partition: u32) -> Delivery {
        Delivery {
            client: String::from("consumer-1"),
            delivery: number,
            event: format!("e-{number:04}"),
            position: format!("orders/{partition}@{number}").parse().expect("a position"),
            partition,
            redelivery_count: None,
            fingerprint: String::new(),
        }
    }

    #[test]
    fn a_step_skips_strides_and_counts() {
        let all: Vec<Delivery> = (1..=9).map(|number| held(number, 0)).collect();
        let numbers = |step: Step| -> Vec<u32> {
            select(&all, &step).iter().map(|delivery| delivery.delivery).collect()
        };
        let ack = || Step::from(Action::Ack);
        assert_eq!(
            numbers(Step { skip: Some(1), every: Some(3), count: Some(2), ..ack() }),
            [2, 5]
        );
        assert_eq!(numbers(Step { skip: Some(7), ..ack() }), [8, 9]);
        assert_eq!(numbers(Step { skip: Some(7), ..Step::from(Action::Seek) }), [8]);
        assert!(numbers(Step { skip: Some(9), ..ack() }).is_empty());
    }

    /// The held messages after the offsets of the first two of four were in a transaction.
    fn held_after_transaction(between: Option<Step>, is_committed: bool) -> Vec<u32> {
        let mut messages = Messages::default();
        (1..=4).for_each(|number| messages.on_delivery(held(number, 0)));
        messages.take(&Step { skip: Some(1), count: Some(1), ..Step::from(Action::SendOffsets) });
        if let Some(step) = between {
            messages.take(&step);
        }
        messages.end_transaction(is_committed);
        messages.held.iter().map(|delivery| delivery.delivery).collect()
    }

    #[test]
    fn an_abort_returns_messages_unless_a_later_commit_covers_them() {
        assert_eq!(held_after_transaction(None, true), [3, 4]);
        assert_eq!(held_after_transaction(None, false), [1, 2, 3, 4]);
        let commit = Step { count: Some(1), ..Step::from(Action::Commit) };
        assert_eq!(held_after_transaction(Some(commit), false), [4]);
    }

    #[test]
    fn a_message_follows_only_earlier_ones_of_its_partition() {
        assert!(follows_any(&held(5, 0), &[held(4, 0)]));
        assert!(!follows_any(&held(5, 0), &[held(4, 1), held(5, 0), held(6, 0)]));
    }

    #[test]
    fn a_commit_releases_earlier_messages_of_its_partition_only() {
        let chosen = held(5, 0);
        assert!(is_released(&held(4, 0), &chosen, Action::Commit));
        assert!(!is_released(&held(4, 1), &chosen, Action::Commit));
        assert!(!is_released(&held(6, 0), &chosen, Action::Commit));
        assert!(is_released(&held(6, 0), &chosen, Action::Seek));
        assert!(!is_released(&held(4, 0), &chosen, Action::Ack));
    }
}
