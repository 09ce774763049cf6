//! Records the time in which a script's worker waited for a CPU or its broker was slow, so that a
//! timeout on a busy machine is not blamed on the client.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use super::session::Session;
use crate::evidence::event::Event;
use crate::host::process::cpu::TreeSampler;
use crate::host::wait;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const MIN_RECORDED: Duration = Duration::from_millis(50);

impl Session<'_> {
    pub(super) async fn watch_load(self) -> Infallible {
        let mut sampled_at = Instant::now();
        let mut sampler = TreeSampler::new(self.worker.pid(), sampled_at);
        // A reused worker has also waited during its earlier scripts.
        let _ = sampler.sample();
        loop {
            wait::sleep_until(sampled_at + SAMPLE_INTERVAL).await;
            let period_start = std::mem::replace(&mut sampled_at, Instant::now());
            let period = sampled_at - period_start;
            let cpu_wait = sampler.sample().map_or(Duration::ZERO, |sample| sample.starved);
            let probe_start = self.state().broker_probe_start;
            let broker_wait = probe_start.map_or(Duration::ZERO, |start| start.elapsed());
            let runner_wait = period.saturating_sub(SAMPLE_INTERVAL);
            let starved = cpu_wait.max(broker_wait).max(runner_wait).min(period);
            if starved >= MIN_RECORDED {
                self.unit.recorder.record(Event::Starved {
                    period_us: wait::micros(period),
                    starved_us: wait::micros(starved),
                    while_ready_us: wait::micros(starved),
                });
            }
        }
    }
}
