//! Runs the steps of a script in order, and lets those in the background overlap later ones.

use std::future::pending;
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, join};
use futures_util::stream::{FuturesUnordered, StreamExt};

use super::session::Session;
use super::timeouts::publish_timeout;
use crate::checks::spec::script::{Action, Step};
use crate::host::wait;

/// Enough for a producer to send its last batch by itself.
const BATCH_TIMEOUT: Duration = Duration::from_secs(2);
/// A publish that fails sooner after a fault does not show that its producer has failed for good.
const RECOVERY_TIME: Duration = Duration::from_millis(2_100);
/// How long a call can hold up the script while the only broker is down.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(2);

/// The steps that have begun. Each gives its index when it ends.
type RunningSteps<'a> = FuturesUnordered<BoxFuture<'a, usize>>;

impl<'a> Session<'a> {
    pub(super) async fn run_steps(self) {
        let mut running = RunningSteps::new();
        for (index, step) in self.unit.script.steps.iter().enumerate() {
            let session = Self { step_index: Some(index), ..self };
            if step.action == Action::Heal {
                session.heal(&mut running).await;
                session.let_producer_recover().await;
                continue;
            }
            running.push(Box::pin(async move {
                session.run_step(step).await;
                index
            }));
            if step.background {
                continue;
            }
            let has_ended =
                async { while running.next().await.is_some_and(|ended| ended != index) {} };
            tokio::select! {
                () = has_ended => {}
                () = self.wait_until_blocked(step) => {}
            }
        }
        self.heal(&mut running).await;
    }

    async fn run_step(self, step: &Step) {
        match step.action {
            Action::Wait => {
                self.state().is_in_wait_step = true;
                wait::sleep_until(Instant::now() + length_of(step)).await;
                self.state().is_in_wait_step = false;
            }
            action if action.is_fault() => self.inject(step).await,
            action if action.is_producer_call() => self.run_producer_step(step).await,
            _ => self.run_consumer_step(step).await,
        }
    }

    /// A call that waits for a stopped broker must not hold up the step that starts it.
    async fn wait_until_blocked(self, step: &Step) {
        if step.action.is_by_runner() {
            return pending().await;
        }
        wait::sleep_until(Instant::now() + length_of(step) + BLOCKED_TIMEOUT).await;
        while !self.unit.servers.needs_start() {
            wait::sleep_until(Instant::now() + BLOCKED_TIMEOUT).await;
        }
    }

    async fn heal(self, running: &mut RunningSteps<'a>) {
        // Background calls may need the broker. Their steps are polled first, so that a pending
        // `stop_broker` keeps its turn.
        let background = async { while running.next().await.is_some() {} };
        let restart = async {
            drop(self.shared.server_turn.lock().await);
            if self.unit.servers.needs_start() {
                self.inject(&Step::from(Action::StartBroker)).await;
            }
        };
        join(background, restart).await;
        // A `send` returns before its request is on the wire, where a fault may wait for it.
        if self.unit.script.uses(Action::Disrupt) {
            self.allow_publishes(BATCH_TIMEOUT).await;
        }
        self.faults.heal().await;
    }

    async fn let_producer_recover(self) {
        let Some(fault_end) = self.last_fault_end() else { return };
        if self.state().has_failed_publish {
            self.allow_pending_publishes().await;
            wait::sleep_until(fault_end + RECOVERY_TIME).await;
        }
    }

    /// Gives the producer time for its last batch and, after a fault, for its retries.
    pub(super) async fn allow_pending_publishes(self) {
        let retry_time = publish_timeout(&self.state().producer_options);
        let retry_time = if self.last_fault_end().is_some() { retry_time } else { Duration::ZERO };
        if self.state().producer.is_some() {
            self.allow_publishes(BATCH_TIMEOUT + retry_time).await;
        }
    }
}

pub(super) fn length_of(step: &Step) -> Duration {
    Duration::from_millis(step.ms.unwrap_or(0).into())
}

/// 0 is the client's main thread, which keeps the order of its calls.
pub(super) fn thread_number(step: &Step, index: usize) -> usize {
    match step.threads {
        Some(threads @ 2..) => 1 + index % threads as usize,
        _ => 0,
    }
}
