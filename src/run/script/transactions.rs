//! Kafka transactions, with the error handling that the clients document: abort after a failure,
//! and replace the producer if that fails too. These methods expect the producer's turn.

use super::session::Session;
use super::state::Transaction;
use crate::checks::spec::script::{Action, Step};
use crate::run::worker::calls::Arguments;

/// A producer that cannot begin has had a fatal error, so the second attempt is a new producer's.
const BEGIN_ATTEMPTS: u32 = 2;

impl Session<'_> {
    /// Returns the name of a producer whose open transaction has not failed.
    pub(super) async fn begin_transaction(self) -> Option<String> {
        if self.has_transaction_failed() {
            self.end_transaction(Action::AbortTransaction).await;
        }
        for _ in 0..BEGIN_ATTEMPTS {
            let producer = self.open_producer().await?;
            let is_open = self.state().transaction.is_some();
            if is_open || self.call_producer(Action::BeginTransaction).await {
                self.state().transaction.get_or_insert_with(Transaction::default);
                return Some(producer);
            }
            self.close_producer().await;
        }
        None
    }

    pub(super) async fn end_transaction(self, action: Action) {
        if self.state().transaction.is_none() {
            return;
        }
        let can_commit = action == Action::CommitTransaction && !self.has_transaction_failed();
        if can_commit && self.call_producer(Action::CommitTransaction).await {
            self.forget_transaction(true);
        } else if self.call_producer(Action::AbortTransaction).await {
            self.forget_transaction(false);
        } else {
            self.close_producer().await;
        }
    }

    pub(super) fn forget_transaction(self, is_committed: bool) {
        let mut state = self.state();
        let Some(transaction) = state.transaction.take() else { return };
        state.messages.end_transaction(is_committed);
        if !is_committed {
            for event in &transaction.events {
                state.messages.stop_expecting(event);
            }
        }
    }

    /// The worker reads the consumer's group metadata, so the consumer must be idle.
    pub(super) async fn send_offsets(self, step: &Step) {
        let _turn = self.take_consumer_turn().await;
        if self.state().messages.held.is_empty() {
            return;
        }
        let Some(producer) = self.begin_transaction().await else { return };
        self.wait_for_idle_consumers().await;
        let groups = self.state().messages.take(step);
        for group in groups {
            if self.has_transaction_failed() {
                break;
            }
            self.wait_for_idle_consumers().await;
            let consumer = group[0].client.clone();
            let deliveries = group.iter().map(|delivery| delivery.delivery).collect();
            let arguments = Arguments::Offsets { consumer, deliveries };
            self.call(Action::SendOffsets, &producer, &arguments).await;
        }
    }

    /// Aborts a transaction that a closed producer or a late request has left open, as restarting
    /// the application would. It would otherwise hold up consumers until it times out.
    pub(super) async fn abort_leftover_transaction(self) {
        let script = self.unit.script;
        let is_abandoned = self.state().has_abandoned_transaction;
        if is_abandoned || script.has_transactions() && script.uses(Action::Disrupt) {
            self.open_producer().await;
            self.close_producer().await;
        }
    }

    fn has_transaction_failed(self) -> bool {
        self.state().transaction.as_ref().is_some_and(|transaction| transaction.has_failed)
    }
}
