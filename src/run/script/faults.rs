//! Injects the faults of a script. Each is recorded like a call, whose error says that the
//! injection was not confirmed.

use std::time::{Duration, Instant};

use super::session::{Halt, Session};
use crate::evidence::event::script::ScriptRecord;
use crate::names::event_id::event_id;
use crate::names::{Properties, TopicRole};
use crate::proxy::{ConnectionScope, NetworkCondition};
use crate::spec::admin::AdminAction;
use crate::spec::script::{Action, Step};
use crate::wait;

/// How long the proxy refuses connections for a `disconnect`.
const OUTAGE: Duration = Duration::from_millis(100);

/// The reason why an injection is not confirmed.
type Unconfirmed = Option<String>;

impl Session<'_> {
    pub(super) async fn inject(&mut self, step: &Step) -> Result<(), Halt> {
        let has_clients = self.producer.is_some() || !self.consumers.is_empty();
        if step.action == Action::Disconnect && !has_clients {
            return Ok(());
        }
        if step.action == Action::TerminateDeadLetterTopics && self.consumers.is_empty() {
            // The consumer creates the retry topic.
            self.open_consumer().await?;
        }
        let invocation = self.new_invocation(step.action, "");
        let id = invocation.id;
        self.record(ScriptRecord::Invoked(invocation));
        let error = match step.action {
            Action::Disconnect => self.disconnect().await?,
            Action::Unload => {
                self.administer(TopicRole::Source, AdminAction::UnloadAndTrim).await?
            }
            Action::TerminateDeadLetterTopics => self.terminate_dead_letter_topics().await?,
            _ => self.send_and_lose(step).await?,
        };
        self.record(ScriptRecord::Returned { id, error, effective: Properties::new() });
        Ok(())
    }

    /// It needs no receipt: every connection that exists is reset, and a client may have none.
    async fn disconnect(&mut self) -> Result<Unconfirmed, Halt> {
        self.traffic.connections.set_condition(ConnectionScope::All, NetworkCondition::Refused);
        self.listen_during(wait::sleep_until(Instant::now() + OUTAGE)).await?;
        self.traffic.connections.set_condition(ConnectionScope::All, NetworkCondition::Whole);
        Ok(None)
    }

    async fn administer(
        &mut self,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<Unconfirmed, Halt> {
        let unit = self.unit;
        let request = unit.broker.administer(&unit.names, topic, action);
        Ok(match self.listen_during(request).await? {
            Ok(outcome) => (!outcome.holds).then_some(outcome.text),
            Err(error) => Some(error.to_string()),
        })
    }

    async fn terminate_dead_letter_topics(&mut self) -> Result<Unconfirmed, Halt> {
        let action = AdminAction::TerminateTopic;
        let dlq_error = self.administer(TopicRole::DeadLetter, action).await?;
        if dlq_error.is_some() || !self.unit.script.uses(Action::Retry) {
            return Ok(dlq_error);
        }
        self.administer(TopicRole::Retry, action).await
    }

    async fn send_and_lose(&mut self, step: &Step) -> Result<Unconfirmed, Halt> {
        // Earlier events must not share the lost frame.
        self.wait_for_publish_results().await?;
        self.traffic.set_event_to_lose(Some(event_id(self.sent_events + 1)));
        self.send(step).await?;
        self.wait_for_publish_results().await?;
        let not_lost = self.traffic.set_event_to_lose(None);
        Ok(not_lost.map(|event| format!("the proxy saw no publish of {event}")))
    }
}
