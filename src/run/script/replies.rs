//! Records the replies of a script's worker as they arrive, and applies them to the state.

use super::session::{Halt, Session};
use super::state::{Party, RunningCall};
use crate::checks::spec::kill::SIGKILL;
use crate::checks::spec::script::Action;
use crate::evidence::event::script::{AssignmentChange, Delivery, ScriptRecord};
use crate::evidence::event::{Event, Exit};
use crate::host::env::EnvError;
use crate::names::{CallOutcome, Cause, Properties};
use crate::run::worker::calls::Reply;
use crate::run::worker::live::WorkerMessage;
use crate::run::worker::protocol::FromWorker;
use crate::servers::pool::ClassifiedError;

impl Session<'_> {
    /// Returns only if the script cannot continue.
    pub(super) async fn listen(self) -> Result<(), Halt> {
        loop {
            match self.worker.next_message().await {
                Some(WorkerMessage::Credit(_)) => continue,
                Some(WorkerMessage::Reply(_, reply)) => self.handle_reply(reply)?,
                other => return Err(self.halt_for(other)),
            }
            self.shared.replied.notify_waiters();
        }
    }

    fn halt_for(self, message: Option<WorkerMessage>) -> Halt {
        let problem = match message {
            // The runner has sent no signal, so SIGKILL is taken to be from the OOM killer.
            Some(WorkerMessage::Ended(_, Exit::Signal(SIGKILL))) => {
                let error = EnvError::new("worker", "it was killed");
                return Halt::Error(ClassifiedError { cause: Cause::Oom, error });
            }
            Some(WorkerMessage::Ended(_, exit @ Exit::Signal(_))) => {
                let process = self.worker.process().clone();
                let exited = Event::WorkerExited { process, exit, signalled_by_us: None };
                self.unit.recorder.record(exited);
                return Halt::Recorded;
            }
            Some(WorkerMessage::Ended(_, exit)) => format!("exited with {exit}"),
            Some(WorkerMessage::Garbage(_, error)) => error.to_string(),
            Some(WorkerMessage::Message(_, FromWorker::Bye { error: Some(error), .. })) => {
                format!("reported a fatal error: {error}")
            }
            _ => String::from("left the call protocol"),
        };
        self.protocol_error(&problem)
    }

    fn handle_reply(self, reply: Reply) -> Result<(), Halt> {
        match reply {
            Reply::Returned { id, error, unsupported, effective } => {
                let Some(call) = self.state().running_calls.remove(&id) else {
                    return Err(self.protocol_error(&format!("answered call {id}, which it lacks")));
                };
                if unsupported == Some(true) {
                    let problem = format!("`{}`: {}", call.action, error.unwrap_or_default());
                    let error =
                        EnvError::new("the worker refuses the call or its options", problem);
                    return Err(error.into());
                }
                let effective = effective.unwrap_or_default();
                self.on_return(&call, &effective);
                if error.is_some() {
                    self.on_failure(id, call.action);
                }
                self.record(ScriptRecord::Returned { id, error, effective });
            }
            Reply::Sent { event, outcome, position, error } => {
                self.on_publish_result(&event, outcome);
                self.record(ScriptRecord::Sent { event, outcome, position, error });
            }
            Reply::Delivered(delivery) => self.on_delivery(delivery)?,
            Reply::Rebalanced { client, change } => {
                if let Some(AssignmentChange::Revoked(gone) | AssignmentChange::Lost(gone)) =
                    &change
                {
                    // An application must not commit or seek in a partition that it has lost.
                    self.state().messages.expect_again(|held| {
                        let partition = (held.position.topic.clone(), held.partition);
                        held.client == client && gone.contains(&partition)
                    });
                }
                self.record(ScriptRecord::Rebalanced { client, change });
            }
            Reply::Pong {} => self.state().awaits_pong = false,
        }
        Ok(())
    }

    fn on_return(self, call: &RunningCall, effective: &Properties) {
        let mut state = self.state();
        state.hang_timers.remove(&call.party);
        match call.party {
            Party::Producer => state.producer_options.extend(effective.clone()),
            Party::Consumer(_) => state.consumer_options.extend(effective.clone()),
        }
    }

    fn on_failure(self, id: u32, action: Action) {
        let mut state = self.state();
        state.failed_calls.insert(id);
        // Other errors are routine in faults and rebalances. Closing the client cleans up.
        let may_leak_client = action.opens_consumer()
            || matches!(
                action,
                Action::OpenProducer | Action::CloseProducer | Action::CloseConsumer
            );
        if may_leak_client {
            state.is_worker_tainted = true;
        }
        // The rest of a failed `send` never reached the library.
        let mut unsent = state.unconfirmed.clone();
        unsent.retain(|_, send| *send == id);
        for event in unsent.keys() {
            state.unconfirmed.remove(event);
            state.messages.stop_expecting(event);
        }
        if let Some(transaction) = &mut state.transaction {
            transaction.has_failed |= action.is_producer_call();
        }
    }

    fn on_publish_result(self, event: &str, outcome: CallOutcome) {
        let mut state = self.state();
        state.unconfirmed.remove(event);
        state.hang_timers.remove(&Party::Producer);
        if outcome != CallOutcome::Ok {
            state.has_failed_publish = true;
            state.messages.stop_expecting(event);
            if let Some(transaction) = &mut state.transaction {
                transaction.has_failed |= transaction.events.contains(event);
            }
        }
    }

    fn on_delivery(self, delivery: Delivery) -> Result<(), EnvError> {
        self.record(ScriptRecord::Delivered(delivery.clone()));
        let mut state = self.state();
        state.messages.on_delivery(delivery);
        let limit = self.unit.unit.limits.deliveries;
        if u64::from(state.messages.delivery_count) > limit {
            let problem = format!("more than {limit} deliveries; raise `limits.deliveries`");
            return Err(EnvError::new("script", problem));
        }
        Ok(())
    }

    fn protocol_error(self, problem: &str) -> Halt {
        Halt::Error(self.worker.protocol_error(problem))
    }
}
