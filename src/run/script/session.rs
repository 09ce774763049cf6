//! The conversation with a script's worker: sends calls and waits for their results. The steps,
//! `replies` and `watchdog` run concurrently on one task, and share the session's state.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Mutex as AsyncMutex, Notify};

use super::ScriptUnit;
use super::faults::RequestFaults;
use super::pool::CallWorker;
use super::state::{RunningCall, State};
use crate::checks::spec::script::Action;
use crate::evidence::event::Event;
use crate::evidence::event::script::{Invocation, ScriptRecord};
use crate::evidence::secrets::resolve_references;
use crate::host::env::EnvError;
use crate::names::Properties;
use crate::run::worker::calls::{Arguments, Request};
use crate::servers::pool::ClassifiedError;

/// Waiting this long for the response to a ping costs less than a new worker.
const LAST_PONG_TIMEOUT: Duration = Duration::from_secs(2);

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

/// The data behind all handles of a session.
#[derive(Default)]
pub(super) struct Shared {
    state: Mutex<State>,
    pub(super) replied: Notify,
    /// The options to open clients with. They can contain secrets.
    pub(super) producer_options: Properties,
    pub(super) consumer_options: Properties,
    /// These locks are fair, so background steps keep their order on the producer, the consumers
    /// and the servers. A step that needs two takes them in that order.
    pub(super) producer_turn: AsyncMutex<()>,
    pub(super) consumer_turn: AsyncMutex<()>,
    pub(super) server_turn: AsyncMutex<()>,
}

impl Shared {
    pub(super) fn new(unit: &ScriptUnit<'_>) -> Result<Self, EnvError> {
        let script = unit.script;
        let mut producer_options = resolve_secrets(&script.producer)?;
        if script.has_transactions() {
            let id = format!("{}-producer", unit.names.source);
            producer_options.insert(String::from("transactional.id"), id);
        }
        let state = State {
            producer_options: script.producer.clone(),
            consumer_options: script.consumer.clone(),
            ..State::default()
        };
        let consumer_options = resolve_secrets(&script.consumer)?;
        Ok(Self { state: Mutex::new(state), producer_options, consumer_options, ..Self::default() })
    }
}

fn resolve_secrets(options: &Properties) -> Result<Properties, EnvError> {
    let mut resolved = options.clone();
    for value in resolved.values_mut() {
        *value = resolve_references(value).map_err(|error| EnvError::new("script", error))?;
    }
    Ok(resolved)
}

/// A handle through which one step makes its calls.
#[derive(Clone, Copy)]
pub(super) struct Session<'a> {
    pub(super) unit: &'a ScriptUnit<'a>,
    pub(super) worker: &'a CallWorker,
    pub(super) faults: &'a RequestFaults,
    pub(super) shared: &'a Shared,
    /// `None` for the runner's own calls.
    pub(super) step_index: Option<usize>,
}

impl<'a> Session<'a> {
    pub(super) async fn run(self) -> Result<(), Halt> {
        let script = async {
            self.run_steps().await;
            self.drain().await?;
            let pong = self.wait_until(|state| !state.awaits_pong);
            let _ = tokio::time::timeout(LAST_PONG_TIMEOUT, pong).await;
            Ok::<(), Halt>(())
        };
        tokio::select! {
            biased;
            result = self.listen() => result,
            // If the runtime made a step yield before it asks for its turn, it could be overtaken.
            result = tokio::task::coop::unconstrained(script) => result,
            result = self.watch_for_hangs() => result,
            never = self.watch_load() => match never {},
            never = self.keep_members_polling() => match never {},
        }
    }

    /// Most methods lock it too, so drop the guard before calling one.
    pub(super) fn state(self) -> MutexGuard<'a, State> {
        self.shared.state.lock()
    }

    pub(super) fn is_worker_reusable(self) -> bool {
        let state = self.state();
        !state.is_worker_tainted && !state.awaits_pong && state.running_calls.is_empty()
    }

    pub(super) fn record(self, record: ScriptRecord) {
        self.unit.recorder.record(Event::Script(record));
    }

    pub(super) fn new_invocation(self, action: Action, client: &str) -> Invocation {
        let mut state = self.state();
        state.last_id += 1;
        Invocation {
            id: state.last_id,
            action,
            client: client.to_owned(),
            thread: client.to_owned(),
            events: Vec::new(),
            deliveries: Vec::new(),
            count: None,
            topics: Vec::new(),
            step: self.step_index,
        }
    }

    /// Queues a call on one of the client's threads, and returns its id.
    pub(super) fn invoke(
        self,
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
                invocation.events = items.iter().map(|item| item.message.event.clone()).collect();
                let events = invocation.events.iter().map(|event| (event.clone(), id));
                self.state().unconfirmed.extend(events);
            }
            Arguments::Messages { deliveries, .. } | Arguments::Offsets { deliveries, .. } => {
                invocation.deliveries.clone_from(deliveries);
            }
            Arguments::Receive { count, .. } => invocation.count = Some(*count),
            Arguments::OpenConsumer(consumer) => invocation.topics.clone_from(&consumer.topics),
            Arguments::Subscribe { topics } => invocation.topics.clone_from(topics),
            Arguments::None | Arguments::OpenProducer { .. } => {}
        }
        self.state().running_calls.insert(id, RunningCall::from(&invocation));
        let thread = &invocation.thread.clone();
        self.record(ScriptRecord::Invoked(invocation));
        self.worker.send(&Request::Call { id, thread, client, call: action, arguments });
        id
    }

    /// Makes one call, and returns whether it succeeded.
    pub(super) async fn call(self, action: Action, client: &str, arguments: &Arguments) -> bool {
        self.wait_for_call(self.invoke(action, client, 0, arguments)).await
    }

    /// Returns whether it succeeded.
    pub(super) async fn wait_for_call(self, id: u32) -> bool {
        self.wait_until(|state| !state.running_calls.contains_key(&id)).await;
        !self.state().failed_calls.contains(&id)
    }

    /// Returns whether they all succeeded.
    pub(super) async fn wait_for_calls(self, ids: Vec<u32>) -> bool {
        let mut have_succeeded = true;
        for id in ids {
            have_succeeded &= self.wait_for_call(id).await;
        }
        have_succeeded
    }

    pub(super) async fn wait_for_publish_results(self) {
        self.state().awaits_publishes = true;
        self.wait_until(|state| state.unconfirmed.is_empty()).await;
        self.state().awaits_publishes = false;
    }

    /// Waits for the results of all publishes, but only this long.
    pub(super) async fn allow_publishes(self, limit: Duration) {
        let results = self.wait_until(|state| state.unconfirmed.is_empty());
        let _ = tokio::time::timeout(limit, results).await;
    }

    /// Only a reply of the worker may make the condition true.
    pub(super) async fn wait_until(self, condition: impl Fn(&State) -> bool) {
        loop {
            let replied = self.shared.replied.notified();
            let is_met = condition(&self.state());
            if is_met {
                return;
            }
            replied.await;
        }
    }
}
