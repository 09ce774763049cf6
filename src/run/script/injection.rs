//! Passes the faults of a script to the proxy or the servers. Each is recorded like a call, whose
//! error says that the injection was not confirmed.

use std::time::Instant;

use super::session::Session;
use crate::checks::spec::script::{Action, Step};
use crate::evidence::event::script::ScriptRecord;
use crate::names::Properties;
use crate::names::event_id::event_id;

impl Session<'_> {
    pub(super) async fn inject(self, step: &Step) {
        match step.action {
            Action::Disrupt => self.faults.arm(self.record_fault(step), step),
            Action::Disconnect if !self.has_clients() => {}
            Action::Disconnect => self.faults.disconnect(self.record_fault(step)).await,
            Action::SendAndLose => self.send_and_lose(step).await,
            _ => self.run_server_step(step).await,
        }
    }

    /// A client that is still opening or closing counts.
    fn has_clients(self) -> bool {
        let state = self.state();
        state.producer.is_some() || !state.consumers.is_empty() || !state.running_calls.is_empty()
    }

    /// Returns the fault's id.
    fn record_fault(self, step: &Step) -> u32 {
        let mut invocation = self.new_invocation(step.action, "");
        if step.action.takes_topics() {
            invocation.topics = self.unit.explicit_topic_names(&self.unit.script.topics_of(step));
        }
        let id = invocation.id;
        self.record(ScriptRecord::Invoked(invocation));
        self.state().fault_time.get_or_insert_default();
        id
    }

    async fn send_and_lose(self, step: &Step) {
        let _turn = self.shared.producer_turn.lock().await;
        let id = self.record_fault(step);
        // Other events must not share the lost frame.
        self.wait_for_publish_results().await;
        self.faults.lose_publish(id, event_id(self.first_ordinal()));
        self.send_part(step, 0..1).await;
        self.wait_for_publish_results().await;
        self.faults.disarm(id);
    }

    async fn run_server_step(self, step: &Step) {
        if step.action == Action::TerminateDeadLetterTopics {
            // The consumer creates the retry topic.
            let _turn = self.take_consumer_turn().await;
            self.ensure_consumer().await;
        }
        let _turn = self.shared.server_turn.lock().await;
        let Some(injection) = self.unit.servers.inject(step) else { return };
        let id = self.record_fault(step);
        self.state().is_in_server_step = true;
        let error = injection.await;
        self.record(ScriptRecord::Returned { id, error, effective: Properties::new() });

        let mut state = self.state();
        state.is_in_server_step = false;
        state.last_server_step_end = Some(Instant::now());
        if step.action == Action::AddPartition {
            state.added_partitions += 1;
        }
    }
}
