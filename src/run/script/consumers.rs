//! The steps on a script's consumers, except receiving. The methods that they call expect the
//! consumers' turn.

use std::time::Instant;

use tokio::sync::MutexGuard;

use super::session::Session;
use super::state::Consumer;
use super::steps::thread_number;
use crate::checks::spec::script::{Action, Step};
use crate::evidence::event::script::Delivery;
use crate::names::BrokerKind;
use crate::run::worker::calls::{Arguments, ConsumerArguments, DeadLetterPolicy};

const DEFAULT_RETRY_DELAY_MS: u32 = 100;

impl<'a> Session<'a> {
    pub(super) async fn run_consumer_step(self, step: &Step) {
        if step.action.receives() {
            return self.receive(step).await;
        }
        let _turn = self.take_consumer_turn().await;
        let topics = self.unit.script.topics_of(step);
        match step.action {
            Action::OpenConsumer | Action::Assign => {
                self.open_consumers(&topics, step.count.unwrap_or(1)).await;
            }
            Action::Subscribe => {
                self.subscribe(topics).await;
            }
            Action::CloseConsumer => self.close_oldest_consumers(1).await,
            Action::CommitAsync if self.unit.is_share_group() => {
                self.call_each_consumer(step.action).await;
            }
            Action::Retry => {
                // A message that did not reach the retry topic is still the application's.
                let failed = self.settle(step).await;
                self.state().messages.hold_again(failed);
            }
            action if action.takes_messages() => drop(self.settle(step).await),
            action => self.call_each_consumer(action).await,
        }
    }

    pub(super) async fn take_consumer_turn(self) -> MutexGuard<'a, ()> {
        let turn = self.shared.consumer_turn.lock().await;
        self.wait_for_idle_consumers().await;
        turn
    }

    /// A poll that keeps a member in its group takes no turn, but can change what is held.
    pub(super) async fn wait_for_idle_consumers(self) {
        self.wait_until(|state| state.consumer_calls().next().is_none()).await;
    }

    /// Opens a consumer of all topics if none is open. Returns whether one is open then.
    pub(super) async fn ensure_consumer(self) -> bool {
        let is_open = !self.state().consumers.is_empty();
        is_open || self.open_consumers(&self.unit.all_topics(), 1).await
    }

    /// Opens them at the same time, and returns whether all of them opened.
    pub(super) async fn open_consumers(self, topics: &[u32], count: u32) -> bool {
        let (action, count) = if self.unit.script.uses(Action::Assign) {
            // Two consumers of one partition would overwrite each other's commits.
            self.close_oldest_consumers(usize::MAX).await;
            (Action::Assign, 1)
        } else {
            (Action::OpenConsumer, count)
        };
        let arguments = Arguments::OpenConsumer(self.consumer_arguments(action, topics));
        let known_partitions = self.state().added_partitions;
        let mut calls = Vec::new();
        for _ in 0..count {
            let name = format!("consumer-{}", self.worker.new_client_number());
            calls.push((self.invoke(action, &name, 0, &arguments), name));
        }
        let mut are_all_open = true;
        for (id, name) in calls {
            if !self.wait_for_call(id).await {
                are_all_open = false;
                continue;
            }
            let topics = topics.to_vec();
            let consumer = Consumer { name, topics, last_poll: Instant::now(), known_partitions };
            let mut state = self.state();
            state.had_several_consumers |= !state.consumers.is_empty();
            state.consumers.push(consumer);
        }
        are_all_open
    }

    fn consumer_arguments(self, action: Action, topics: &[u32]) -> ConsumerArguments {
        let unit = self.unit;
        let destination = unit.unit.topology.destinations.values().next();
        let subscription_type = match unit.unit.broker {
            BrokerKind::Kafka => None,
            BrokerKind::Pulsar => destination.map(|destination| destination.subscription),
        };
        ConsumerArguments {
            topic: unit.names.source.clone(),
            topics: unit.explicit_topic_names(topics),
            subscription: unit.subscription().to_owned(),
            subscription_type,
            share_group: unit.is_share_group(),
            partitions: (action == Action::Assign).then_some(unit.unit.topology.partitions),
            options: self.shared.consumer_options.clone(),
            dead_letter: unit.script.max_deliveries.map(|max_deliveries| DeadLetterPolicy {
                topic: unit.names.dead_letter.clone(),
                retry_topic: unit.script.uses(Action::Retry).then(|| unit.names.retry.clone()),
                max_deliveries,
            }),
        }
    }

    /// Changes the topics of the newest consumer, and returns whether that succeeded.
    pub(super) async fn subscribe(self, topics: Vec<u32>) -> bool {
        let Some(name) = self.state().consumer_names().pop() else { return false };
        self.accept_shared_records().await;
        let topic_names = self.unit.topic_names(&topics);
        let arguments = Arguments::Subscribe { topics: topic_names.clone() };
        if !self.call(Action::Subscribe, &name, &arguments).await {
            return false;
        }
        let mut state = self.state();
        state.messages.expect_again(|held| {
            held.client == name && !topic_names.contains(&held.position.topic)
        });
        if let Some(consumer) = state.consumers.last_mut() {
            consumer.topics = topics;
        }
        true
    }

    /// Closes up to this many at the same time.
    pub(super) async fn close_oldest_consumers(self, count: usize) {
        let mut names = self.state().consumer_names();
        names.truncate(count);
        self.state().consumers.retain(|consumer| !names.contains(&consumer.name));
        let mut calls = Vec::new();
        for name in &names {
            calls.push(self.invoke(Action::CloseConsumer, name, 0, &Arguments::None));
        }
        self.wait_for_calls(calls).await;
        let mut state = self.state();
        state.is_paused &= !state.consumers.is_empty();
        state.messages.expect_again(|held| names.contains(&held.client));
    }

    pub(super) async fn call_each_consumer(self, action: Action) {
        let names = self.state().consumer_names();
        match action {
            Action::Pause => self.state().is_paused = !names.is_empty(),
            Action::Resume => self.state().is_paused = false,
            Action::CommitPosition | Action::CommitAsync if !self.has_explicit_acknowledgment() => {
                self.state().messages.release_all();
            }
            _ => {}
        }
        let arguments = match action {
            Action::CommitAsync => Arguments::Messages { deliveries: Vec::new(), delay_ms: None },
            _ => Arguments::None,
        };
        let mut calls = Vec::new();
        for name in names {
            calls.push((self.invoke(action, &name, 0, &arguments), name));
        }
        for (id, name) in calls {
            // After a failed call, the consumer still holds its messages.
            let has_succeeded = self.wait_for_call(id).await;
            if has_succeeded && matches!(action, Action::RedeliverAll | Action::Rewind) {
                self.state().messages.expect_again(|held| held.client == name);
            }
        }
    }

    /// Makes the step's call on the held messages that it selects. Returns those of failed calls.
    pub(super) async fn settle(self, step: &Step) -> Vec<Delivery> {
        if self.unit.is_share_group() && !self.has_explicit_acknowledgment() {
            return Vec::new();
        }
        let action = step.action;
        let delay_ms = (action == Action::Retry).then(|| step.ms.unwrap_or(DEFAULT_RETRY_DELAY_MS));
        let groups = self.state().messages.take(step);
        let mut calls = Vec::new();
        for (index, group) in groups.into_iter().enumerate() {
            let deliveries = group.iter().map(|delivery| delivery.delivery).collect();
            let arguments = Arguments::Messages { deliveries, delay_ms };
            let id = self.invoke(action, &group[0].client, thread_number(step, index), &arguments);
            calls.push((id, group));
        }
        let mut failed = Vec::new();
        for (id, group) in calls {
            if !self.wait_for_call(id).await {
                failed.extend(group);
            }
        }
        failed
    }

    /// A share consumer holds nothing beyond its next poll. In implicit mode the poll accepts its
    /// records, and in explicit mode the poll fails unless each has been acknowledged.
    pub(super) async fn accept_shared_records(self) {
        if self.unit.is_share_group() {
            self.settle(&Step::from(Action::Ack)).await;
            self.state().messages.release_all();
        }
    }

    /// Only in this mode may a share consumer acknowledge single records.
    fn has_explicit_acknowledgment(self) -> bool {
        let state = self.state();
        let mode = state.consumer_options.get("share.acknowledgement.mode");
        self.unit.is_share_group() && mode.is_some_and(|mode| mode.eq_ignore_ascii_case("explicit"))
    }
}
