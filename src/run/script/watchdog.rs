//! Probes the worker and the broker while a call is slow, and gives up on a call that has hung.

use std::time::Instant;

use super::hang_timer::{PROBE_INTERVAL, Probe};
use super::session::{Halt, Session};
use super::timeouts::Timeouts;
use crate::evidence::event::script::ScriptRecord;
use crate::host::wait;
use crate::run::worker::calls::Request;

impl Session<'_> {
    /// Returns only after a hang.
    pub(super) async fn watch_for_hangs(self) -> Result<(), Halt> {
        loop {
            let interval_start = Instant::now();
            self.start_hang_timers();
            wait::sleep_until(interval_start + PROBE_INTERVAL).await;
            if self.had_fault_since(interval_start) {
                let mut state = self.state();
                *state.fault_time.get_or_insert_default() += PROBE_INTERVAL;
                // The client's own timeouts may start again with its next attempt.
                state.hang_timers.clear();
            }
            if self.state().hang_timers.is_empty() {
                continue;
            }
            let worker_responds = self.ping_worker();
            self.state().broker_probe_start = Some(Instant::now());
            let broker_responds = self.unit.servers.responds().await;
            self.state().broker_probe_start = None;
            self.advance_hang_timers(Probe { worker_responds, broker_responds })?;
        }
    }

    fn had_fault_since(self, time: Instant) -> bool {
        let is_in_server_step = self.state().is_in_server_step;
        is_in_server_step
            || self.unit.servers.needs_start()
            || self.faults.is_active()
            || self.last_fault_end().is_some_and(|end| end >= time)
    }

    pub(super) fn last_fault_end(self) -> Option<Instant> {
        self.faults.last_end().max(self.state().last_server_step_end)
    }

    fn start_hang_timers(self) {
        let mut state = self.state();
        for party in state.oldest_calls().into_keys() {
            state.hang_timers.entry(party).or_default();
        }
    }

    fn advance_hang_timers(self, probe: Probe) -> Result<(), Halt> {
        let mut state = self.state();
        for (party, (id, action)) in state.oldest_calls() {
            let timeout = Timeouts::new(self.unit, &state).hang(action);
            let Some(timer) = state.hang_timers.get_mut(&party) else { continue };
            timer.record(probe);
            if let Some(waited) = timer.hung_for(timeout) {
                self.record(ScriptRecord::GaveUp { id, waited_ms: wait::millis(waited) });
                return Err(Halt::Recorded);
            }
        }
        Ok(())
    }

    /// Returns whether the worker has answered the previous ping, and if so sends the next.
    fn ping_worker(self) -> bool {
        let was_awaited = std::mem::replace(&mut self.state().awaits_pong, true);
        if !was_awaited {
            self.worker.send(&Request::Ping);
        }
        !was_awaited
    }
}
