//! Turns each step of a script into calls.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::session::{Halt, Session};
use crate::env::EnvError;
use crate::evidence::event::script::Delivery;
use crate::evidence::secrets::resolve_references;
use crate::names::{BrokerKind, Properties};
use crate::run::workload;
use crate::spec::script::{Action, Step};
use crate::wait;
use crate::workers::calls::{Arguments, DeadLetterPolicy};

/// Consumers receive in turns of this length, because each must poll for a rebalance to finish.
pub(super) const RECEIVE_TURN_MS: u32 = 250;
const DEFAULT_RECEIVE_MS: u32 = 2_000;
/// The default while messages are known to be due, so that a busy machine does not skip steps.
const PATIENT_RECEIVE_MS: u32 = 6_000;
const DEFAULT_RETRY_DELAY_MS: u32 = 100;

impl Session<'_> {
    pub(super) async fn run_script(&mut self) -> Result<(), Halt> {
        for step in &self.unit.script.steps {
            self.run_step(step).await?;
        }
        self.drain().await
    }

    pub(super) async fn run_step(&mut self, step: &Step) -> Result<(), Halt> {
        match step.action {
            Action::OpenProducer => self.open_producer().await.map(drop),
            Action::Send => self.send(step).await,
            Action::Flush | Action::CloseProducer => self.call_producer(step.action).await,
            Action::OpenConsumer => self.open_consumer().await,
            Action::CloseConsumer => self.close_oldest_consumer().await,
            Action::Wait => {
                let length = Duration::from_millis(step.ms.unwrap_or(0).into());
                self.listen_during(wait::sleep_until(Instant::now() + length)).await
            }
            action if action.is_fault() => self.inject(step).await,
            action if action.receives() => self.receive(step).await,
            action if action.takes_messages() => self.settle(step).await,
            action => self.call_each_consumer(action).await,
        }
    }

    /// Returns the producer's name, unless it cannot be opened.
    pub(super) async fn open_producer(&mut self) -> Result<Option<String>, Halt> {
        if self.producer.is_none() {
            let name = format!("producer-{}", self.worker.new_client_number());
            let arguments = Arguments::OpenProducer {
                topic: self.unit.names.source.clone(),
                options: resolve_secrets(&self.unit.script.producer)?,
            };
            let is_open = self.call(Action::OpenProducer, &name, &arguments).await?;
            self.producer = is_open.then_some(name);
        }
        Ok(self.producer.clone())
    }

    pub(super) async fn send(&mut self, step: &Step) -> Result<(), Halt> {
        let first = self.sent_events + 1;
        self.sent_events += step.count.unwrap_or(1);
        let Some(producer) = self.open_producer().await? else { return Ok(()) };
        let mut items_by_thread = BTreeMap::<usize, Vec<_>>::new();
        for (index, ordinal) in (first..=self.sent_events).enumerate() {
            let (_, item) = workload::generate(self.unit.unit, ordinal);
            items_by_thread.entry(thread_number(step, index)).or_default().push(item);
        }
        for (thread, items) in items_by_thread {
            self.invoke(Action::Send, &producer, thread, &Arguments::Send { items });
        }
        self.wait_for_calls().await
    }

    async fn call_producer(&mut self, action: Action) -> Result<(), Halt> {
        let Some(producer) = self.producer.clone() else { return Ok(()) };
        if action == Action::CloseProducer {
            self.producer = None;
        }
        self.call(action, &producer, &Arguments::None).await.map(drop)
    }

    pub(super) async fn open_consumer(&mut self) -> Result<(), Halt> {
        let unit = self.unit;
        let destination = unit.unit.topology.destinations.values().next();
        let pulsar_destination = destination.filter(|_| unit.unit.broker == BrokerKind::Pulsar);
        let arguments = Arguments::OpenConsumer {
            topic: unit.names.source.clone(),
            subscription: unit.subscription().to_owned(),
            subscription_type: pulsar_destination.map(|destination| destination.subscription),
            options: resolve_secrets(&unit.script.consumer)?,
            dead_letter: unit.script.max_deliveries.map(|max_deliveries| DeadLetterPolicy {
                topic: unit.names.dead_letter.clone(),
                retry_topic: unit.script.uses(Action::Retry).then(|| unit.names.retry.clone()),
                max_deliveries,
            }),
        };
        let name = format!("consumer-{}", self.worker.new_client_number());
        if self.call(Action::OpenConsumer, &name, &arguments).await? {
            self.consumers.push(name);
        }
        Ok(())
    }

    pub(super) async fn close_oldest_consumer(&mut self) -> Result<(), Halt> {
        if self.consumers.is_empty() {
            return Ok(());
        }
        let consumer = self.consumers.remove(0);
        self.is_paused &= !self.consumers.is_empty();
        self.call(Action::CloseConsumer, &consumer, &Arguments::None).await?;
        self.expect_again(|delivery| delivery.client == consumer);
        Ok(())
    }

    /// Expects these held messages to be delivered again.
    fn expect_again(&mut self, is_selected: impl Fn(&Delivery) -> bool) {
        for delivery in self.held.extract_if(.., |delivery| is_selected(delivery)) {
            self.awaited.insert(delivery.event.clone());
            self.due_again.push(delivery);
        }
    }

    async fn call_each_consumer(&mut self, action: Action) -> Result<(), Halt> {
        let mut calls = Vec::new();
        for consumer in self.consumers.clone() {
            calls.push((self.invoke(action, &consumer, 0, &Arguments::None), consumer));
        }
        self.wait_for_calls().await?;
        match action {
            Action::Pause => self.is_paused = !self.consumers.is_empty(),
            Action::Resume => self.is_paused = false,
            Action::RedeliverAll | Action::Rewind => {
                // After a failed call, the consumer still holds its messages.
                calls.retain(|(id, _)| !self.failed_calls.contains(id));
                for (_, consumer) in calls {
                    self.expect_again(|delivery| delivery.client == consumer);
                }
            }
            Action::CommitPosition => self.held.clear(),
            _ => {}
        }
        Ok(())
    }

    async fn receive(&mut self, step: &Step) -> Result<(), Halt> {
        if self.consumers.is_empty() {
            self.open_consumer().await?;
        }
        let target = self.delivery_count + step.count.unwrap_or(1);
        let started = Instant::now();
        while self.delivery_count < target && !self.consumers.is_empty() {
            let expects_messages = !self.awaited.is_empty() && !self.is_paused;
            let default_ms = if expects_messages { PATIENT_RECEIVE_MS } else { DEFAULT_RECEIVE_MS };
            let elapsed_ms = u32::try_from(started.elapsed().as_millis()).unwrap_or(u32::MAX);
            let remaining_ms = step.ms.unwrap_or(default_ms).saturating_sub(elapsed_ms);
            if remaining_ms == 0 {
                break;
            }
            let count = target - self.delivery_count;
            self.receive_turn(step.action, count, remaining_ms.min(RECEIVE_TURN_MS)).await?;
        }
        Ok(())
    }

    /// Lets all consumers receive at the same time.
    pub(super) async fn receive_turn(
        &mut self,
        action: Action,
        count: u32,
        timeout_ms: u32,
    ) -> Result<(), Halt> {
        let turn_end = Instant::now() + Duration::from_millis(timeout_ms.into());
        let failures_before = self.failed_calls.len();
        for consumer in self.consumers.clone() {
            self.invoke(action, &consumer, 0, &Arguments::Receive { count, timeout_ms });
        }
        self.wait_for_calls().await?;
        if self.failed_calls.len() > failures_before {
            // A call that fails at once must not fill the history.
            self.listen_during(wait::sleep_until(turn_end)).await?;
        }
        Ok(())
    }

    /// Acknowledges, nacks, retries or seeks to the held messages that the step selects.
    async fn settle(&mut self, step: &Step) -> Result<(), Halt> {
        let action = step.action;
        let mut selected = select(&self.held, step);
        if action == Action::AckCumulative {
            // Otherwise the ACK would hide that the client has dropped a redelivery.
            selected.retain(|chosen| !follows_any(chosen, &self.due_again));
        }
        let delay_ms = (action == Action::Retry).then(|| step.ms.unwrap_or(DEFAULT_RETRY_DELAY_MS));
        self.held.retain(|held| !selected.iter().any(|chosen| is_released(held, chosen, action)));
        if !action.acknowledges() {
            self.awaited.extend(selected.iter().map(|delivery| delivery.event.clone()));
        }
        let mut calls = Vec::new();
        for (index, group) in group_into_calls(selected, action).into_iter().enumerate() {
            let deliveries = group.iter().map(|delivery| delivery.delivery).collect();
            let arguments = Arguments::Messages { deliveries, delay_ms };
            let id = self.invoke(action, &group[0].client, thread_number(step, index), &arguments);
            calls.push((id, group));
        }
        self.wait_for_calls().await?;
        // A message that did not reach the retry topic is still the application's to handle.
        calls.retain(|(id, _)| action == Action::Retry && self.failed_calls.contains(id));
        for delivery in calls.into_iter().flat_map(|(_, group)| group) {
            self.awaited.remove(&delivery.event);
            self.held.push(delivery);
        }
        Ok(())
    }
}

fn resolve_secrets(options: &Properties) -> Result<Properties, EnvError> {
    let mut resolved = options.clone();
    for value in resolved.values_mut() {
        *value = resolve_references(value).map_err(|error| EnvError::new("script", error))?;
    }
    Ok(resolved)
}

/// 0 is the client's main thread, which keeps the order of its calls.
fn thread_number(step: &Step, index: usize) -> usize {
    match step.threads {
        Some(threads @ 2..) => 1 + index % threads as usize,
        _ => 0,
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
        _ if action.is_cumulative() => is_same_stream && held.position <= chosen.position,
        _ => held.delivery == chosen.delivery,
    }
}

/// One call for each message, or for each consumer if the call takes a list.
fn group_into_calls(selected: Vec<Delivery>, action: Action) -> Vec<Vec<Delivery>> {
    if !matches!(action, Action::AckList | Action::Commit | Action::CommitAsync) {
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
        let ack = Step::from(Action::Ack);
        assert_eq!(numbers(Step { skip: Some(1), every: Some(3), count: Some(2), ..ack }), [2, 5]);
        assert_eq!(numbers(Step { skip: Some(7), ..ack }), [8, 9]);
        assert_eq!(numbers(Step { skip: Some(7), ..Step::from(Action::Seek) }), [8]);
        assert!(numbers(Step { skip: Some(9), ..ack }).is_empty());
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
