//! The conversation with a script's worker: sends calls, records replies and notices hangs.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::{Duration, Instant};

use super::ScriptUnit;
use super::hang_timer::{HangTimer, PROBE_INTERVAL, Probe};
use super::pool::{CallWorker, WorkerOutput};
use super::traffic::Traffic;
use crate::env::EnvError;
use crate::evidence::event::script::{Delivery, Invocation, ScriptRecord};
use crate::evidence::event::{Event, Exit};
use crate::names::{CallOutcome, Cause, Properties};
use crate::run::servers::ClassifiedError;
use crate::spec::kill::SIGKILL;
use crate::spec::script::Action;
use crate::wait;
use crate::workers::calls::{Arguments, Reply, Request};

/// Why a script cannot continue.
pub(super) enum Halt {
    /// The client hung or crashed, and the history says so.
    Recorded,
    Error(ClassifiedError),
}

impl From<EnvError> for Halt {
    fn from(error: EnvError) -> Self {
        Self::Error(error.into())
    }
}

pub(super) struct Session<'a> {
    pub(super) unit: &'a ScriptUnit<'a>,
    pub(super) worker: CallWorker,
    pub(super) traffic: Traffic,
    pub(super) producer: Option<String>,
    /// The open consumers, oldest first.
    pub(super) consumers: Vec<String>,
    pub(super) consumer_options: Properties,
    pub(super) is_paused: bool,
    pub(super) sent_events: u32,
    /// Received messages that are neither acknowledged nor nacked, oldest first.
    pub(super) held: Vec<Delivery>,
    /// Events that were sent, nacked or left by a consumer, and have not been delivered since.
    pub(super) awaited: BTreeSet<String>,
    /// Messages that were held at a `redeliver_all`, a `rewind` or a close, until they come again.
    pub(super) due_again: Vec<Delivery>,
    pub(super) delivery_count: u32,
    /// The ids of the calls that returned an error.
    pub(super) failed_calls: BTreeSet<u32>,
    last_id: u32,
    running_calls: BTreeMap<u32, Invocation>,
    /// The id of the `send` of each event that has no result yet.
    unconfirmed: BTreeMap<String, u32>,
    awaits_pong: bool,
    is_reusable: bool,
}

impl<'a> Session<'a> {
    pub(super) fn new(unit: &'a ScriptUnit<'a>, worker: CallWorker, traffic: Traffic) -> Self {
        Self {
            unit,
            worker,
            traffic,
            producer: None,
            consumers: Vec::new(),
            consumer_options: Properties::new(),
            is_paused: false,
            sent_events: 0,
            held: Vec::new(),
            awaited: BTreeSet::new(),
            due_again: Vec::new(),
            delivery_count: 0,
            failed_calls: BTreeSet::new(),
            last_id: 0,
            running_calls: BTreeMap::new(),
            unconfirmed: BTreeMap::new(),
            awaits_pong: false,
            is_reusable: true,
        }
    }

    /// After a failed call, the library may have left threads behind.
    pub(super) fn into_reusable_worker(self) -> Option<CallWorker> {
        (self.is_reusable && !self.awaits_pong).then_some(self.worker)
    }

    pub(super) fn record(&self, record: ScriptRecord) {
        self.unit.recorder.record(Event::Script(record));
    }

    pub(super) fn new_invocation(&mut self, action: Action, client: &str) -> Invocation {
        self.last_id += 1;
        Invocation {
            id: self.last_id,
            action,
            client: client.to_owned(),
            thread: client.to_owned(),
            events: Vec::new(),
            deliveries: Vec::new(),
            count: None,
        }
    }

    /// Queues a call on one of the client's threads, and returns its id.
    pub(super) fn invoke(
        &mut self,
        action: Action,
        client: &str,
        thread_number: usize,
        arguments: &Arguments,
    ) -> u32 {
        let mut invocation = self.new_invocation(action, client);
        let id = invocation.id;
        if thread_number > 0 {
            invocation.thread = format!("{client}.{thread_number}");
        }
        match arguments {
            Arguments::Send { items } => {
                invocation.events = items.iter().map(|item| item.event.clone()).collect();
                self.unconfirmed.extend(invocation.events.iter().map(|event| (event.clone(), id)));
                self.awaited.extend(invocation.events.iter().cloned());
            }
            Arguments::Messages { deliveries, .. } => invocation.deliveries.clone_from(deliveries),
            Arguments::Receive { count, .. } => invocation.count = Some(*count),
            _ => {}
        }
        self.record(ScriptRecord::Invoked(invocation.clone()));
        let thread = &invocation.thread;
        self.worker.send(&Request::Call { id, thread, client, call: action, arguments });
        self.running_calls.insert(id, invocation);
        id
    }

    /// Makes one call, and returns whether it succeeded.
    pub(super) async fn call(
        &mut self,
        action: Action,
        client: &str,
        arguments: &Arguments,
    ) -> Result<bool, Halt> {
        let id = self.invoke(action, client, 0, arguments);
        self.wait_for_calls().await?;
        Ok(!self.failed_calls.contains(&id))
    }

    pub(super) async fn wait_for_calls(&mut self) -> Result<(), Halt> {
        self.wait_for_all(|session| session.running_calls.keys().copied().collect()).await
    }

    pub(super) async fn wait_for_publish_results(&mut self) -> Result<(), Halt> {
        self.wait_for_all(|session| session.unconfirmed.values().copied().collect()).await
    }

    /// Waits for the results of all publishes, but only this long.
    pub(super) async fn allow_publishes(&mut self, limit: Duration) -> Result<(), Halt> {
        let end = Instant::now() + limit;
        while !self.unconfirmed.is_empty() {
            tokio::select! {
                output = self.worker.next_output() => self.handle(output)?,
                () = wait::sleep_until(end) => break,
            }
        }
        Ok(())
    }

    /// Handles replies until `outstanding` gives no more ids of calls.
    async fn wait_for_all(&mut self, outstanding: impl Fn(&Self) -> Vec<u32>) -> Result<(), Halt> {
        let mut timer = HangTimer::default();
        let mut next_probe = Instant::now() + PROBE_INTERVAL;
        while let Some(oldest) = outstanding(self).into_iter().min() {
            let before = (self.running_calls.len(), self.unconfirmed.len());
            tokio::select! {
                output = self.worker.next_output() => self.handle(output)?,
                () = wait::sleep_until(next_probe) => {
                    let worker_responds = self.ping_worker();
                    let broker = self.unit.broker;
                    let broker_responds = self.listen_during(broker.ask()).await?.is_ok();
                    timer.record(Probe { worker_responds, broker_responds });
                    next_probe = Instant::now() + PROBE_INTERVAL;
                }
            }
            if before != (self.running_calls.len(), self.unconfirmed.len()) {
                timer = HangTimer::default();
            }
            if let Some(waited) = timer.hung_for() {
                self.record(ScriptRecord::GaveUp { id: oldest, waited_ms: wait::millis(waited) });
                return Err(Halt::Recorded);
            }
        }
        Ok(())
    }

    /// Returns whether the worker has answered the previous ping, and if so sends the next.
    fn ping_worker(&mut self) -> bool {
        let worker_answered = !self.awaits_pong;
        if worker_answered {
            self.awaits_pong = true;
            self.worker.send(&Request::Ping);
        }
        worker_answered
    }

    /// Keeps recording the worker's replies, so that their times stay accurate.
    pub(super) async fn listen_during<T>(
        &mut self,
        task: impl Future<Output = T>,
    ) -> Result<T, Halt> {
        let mut task = pin!(task);
        loop {
            tokio::select! {
                result = &mut task => return Ok(result),
                output = self.worker.next_output() => self.handle(output)?,
            }
        }
    }

    fn handle(&mut self, output: WorkerOutput) -> Result<(), Halt> {
        match output {
            WorkerOutput::Reply(reply) => self.handle_reply(reply),
            WorkerOutput::Invalid(problem) => Err(self.protocol_error(&problem)),
            // The runner has sent no signal, so SIGKILL is taken to be from the OOM killer.
            WorkerOutput::Exit(Exit::Signal(SIGKILL)) => {
                let error = EnvError::new("worker", "it was killed");
                Err(Halt::Error(ClassifiedError { cause: Cause::Oom, error }))
            }
            WorkerOutput::Exit(exit @ Exit::Signal(_)) => {
                let process = self.worker.process().clone();
                let exited = Event::WorkerExited { process, exit, signalled_by_us: None };
                self.unit.recorder.record(exited);
                Err(Halt::Recorded)
            }
            WorkerOutput::Exit(exit) => Err(self.protocol_error(&format!("exited with {exit}"))),
        }
    }

    fn handle_reply(&mut self, reply: Reply) -> Result<(), Halt> {
        match reply {
            Reply::Returned { id, error, unsupported, effective } => {
                let Some(call) = self.running_calls.remove(&id) else {
                    return Err(self.protocol_error(&format!("answered call {id}, which it lacks")));
                };
                if unsupported == Some(true) {
                    let problem = format!("`{}`: {}", call.action, error.unwrap_or_default());
                    return Err(
                        EnvError::new("the worker does not support the call", problem).into()
                    );
                }
                self.on_return(&call, error, effective.unwrap_or_default());
            }
            Reply::Sent { event, outcome, position, error } => {
                self.unconfirmed.remove(&event);
                if outcome != CallOutcome::Ok {
                    self.awaited.remove(&event);
                }
                self.record(ScriptRecord::Sent { event, outcome, position, error });
            }
            Reply::Delivered(delivery) => {
                self.record(ScriptRecord::Delivered(delivery.clone()));
                self.awaited.remove(&delivery.event);
                self.due_again.retain(|due| due.event != delivery.event);
                self.delivery_count += 1;
                self.held.push(delivery);
                let limit = self.unit.unit.limits.deliveries;
                if u64::from(self.delivery_count) > limit {
                    let problem =
                        format!("more than {limit} deliveries; raise `limits.deliveries`");
                    return Err(EnvError::new("script", problem).into());
                }
            }
            Reply::Rebalanced { client } => self.record(ScriptRecord::Rebalanced { client }),
            Reply::Pong {} => self.awaits_pong = false,
        }
        Ok(())
    }

    fn on_return(&mut self, call: &Invocation, error: Option<String>, effective: Properties) {
        if error.is_some() {
            self.failed_calls.insert(call.id);
            self.is_reusable = false;
            // The rest of a failed `send` never reached the library.
            self.unconfirmed.retain(|_, send| *send != call.id);
        } else if call.action == Action::OpenConsumer {
            self.consumer_options.clone_from(&effective);
        }
        self.record(ScriptRecord::Returned { id: call.id, error, effective });
    }

    fn protocol_error(&self, problem: &str) -> Halt {
        Halt::Error(self.worker.protocol_error(problem))
    }
}
