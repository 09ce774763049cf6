//! The steps on a script's producer. The methods that they call expect the producer's turn.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use super::session::Session;
use super::steps::{length_of, thread_number};
use crate::checks::spec::script::{Action, Shape, Step};
use crate::host::wait;
use crate::run::unit::workload;
use crate::run::worker::calls::{Arguments, SendItem};

/// A paced `send` makes its calls at least this far apart.
const PACE_INTERVAL: Duration = Duration::from_millis(10);
/// The pause before another attempt to open a client.
pub(super) const REOPEN_INTERVAL: Duration = Duration::from_millis(500);

impl Session<'_> {
    pub(super) async fn run_producer_step(self, step: &Step) {
        if step.action == Action::Send {
            return self.send(step).await;
        }
        let _turn = self.shared.producer_turn.lock().await;
        match step.action {
            Action::OpenProducer => drop(self.open_producer().await),
            Action::BeginTransaction => drop(self.begin_transaction().await),
            Action::SendOffsets => self.send_offsets(step).await,
            Action::CloseProducer => self.close_producer().await,
            action if action.ends_transaction() => self.end_transaction(action).await,
            action => {
                self.call_producer(action).await;
            }
        }
    }

    /// Returns the producer's name, unless it cannot be opened.
    pub(super) async fn open_producer(self) -> Option<String> {
        if self.state().producer.is_none() {
            let name = format!("producer-{}", self.worker.new_client_number());
            let arguments = Arguments::OpenProducer {
                topic: self.unit.names.source.clone(),
                options: self.shared.producer_options.clone(),
            };
            if self.call(Action::OpenProducer, &name, &arguments).await {
                let mut state = self.state();
                state.producer = Some(name);
                state.has_failed_publish = false;
                state.has_abandoned_transaction = false;
            }
        }
        self.state().producer.clone()
    }

    pub(super) async fn close_producer(self) {
        self.call_producer(Action::CloseProducer).await;
        self.state().producer = None;
        if self.state().transaction.is_some() {
            self.forget_transaction(false);
            self.state().has_abandoned_transaction = true;
        }
    }

    /// Returns whether a producer is open, and the call succeeded.
    pub(super) async fn call_producer(self, action: Action) -> bool {
        let Some(producer) = self.state().producer.clone() else { return false };
        self.call(action, &producer, &Arguments::None).await
    }

    /// Other steps can use the producer between the calls of a paced send.
    async fn send(self, step: &Step) {
        let count = step.count.unwrap_or(1);
        let length = length_of(step);
        let mut turn = self.shared.producer_turn.lock().await;
        let mut started = None;
        let mut sent = 0;
        loop {
            let elapsed = started.as_ref().map_or(Duration::ZERO, Instant::elapsed);
            let due = due_events(count, length, elapsed).max(sent + 1);
            let has_producer = self.send_part(step, sent..due).await;
            sent = due;
            if sent >= count {
                return;
            }
            drop(turn);
            // The time to open the producer does not count.
            let next_due = *started.get_or_insert_with(Instant::now) + length * sent / count;
            let pause = if has_producer { PACE_INTERVAL } else { REOPEN_INTERVAL };
            wait::sleep_until(next_due.max(Instant::now() + pause)).await;
            turn = self.shared.producer_turn.lock().await;
        }
    }

    /// Sends the step's events with these indexes. Returns false if there is no usable producer.
    pub(super) async fn send_part(self, step: &Step, indexes: Range<u32>) -> bool {
        let producer = if self.unit.script.has_transactions() {
            self.begin_transaction().await
        } else {
            self.open_producer().await
        };
        let Some(producer) = producer else { return false };
        let mut calls = Vec::new();
        for (thread, items) in self.items_by_thread(step, indexes) {
            calls.push(self.invoke(Action::Send, &producer, thread, &Arguments::Send { items }));
        }
        self.wait_for_calls(calls).await;
        true
    }

    /// Generates the messages, and notes that they are on their way.
    fn items_by_thread(self, step: &Step, indexes: Range<u32>) -> BTreeMap<usize, Vec<SendItem>> {
        let first_ordinal = self.first_ordinal();
        let topics = self.unit.script.topics_of(step);
        let mut state = self.state();
        let mut items = BTreeMap::<usize, Vec<SendItem>>::new();
        for index in indexes {
            let (_, mut message) = workload::generate(self.unit.unit, first_ordinal + index);
            let topic = topics[index as usize % topics.len()];
            message.topic = (topic > 1).then(|| self.unit.topic_name(topic));
            state.messages.on_send(&message.event, topic);
            if let Some(transaction) = &mut state.transaction {
                transaction.events.insert(message.event.clone());
            }
            let item = SendItem { message, tombstone: step.shape == Some(Shape::Tombstone) };
            items.entry(thread_number(step, index as usize)).or_default().push(item);
        }
        items
    }

    /// The ordinal of the first event of this handle's step.
    pub(super) fn first_ordinal(self) -> u32 {
        self.unit.script.events_before(self.step_index.unwrap_or(0)) + 1
    }
}

/// How many of the events that are spread over `length` are due. The first is due at once.
fn due_events(count: u32, length: Duration, elapsed: Duration) -> u32 {
    if elapsed >= length {
        return count;
    }
    let earlier = u128::from(count) * elapsed.as_micros() / length.as_micros();
    u32::try_from(earlier + 1).unwrap_or(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_paced_send_spreads_its_events_evenly() {
        let due = |ms| due_events(100, Duration::from_secs(1), Duration::from_millis(ms));
        assert_eq!([0, 9, 500, 999, 5000].map(due), [1, 1, 51, 100, 100]);
        assert_eq!(due_events(100, Duration::ZERO, Duration::ZERO), 100);
    }
}
