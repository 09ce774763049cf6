//! Holds runs back while the CPUs are busy. More of them would only slow each other down, and each
//! would need a worker process, which is costly to start.

use std::time::{Duration, Instant};

use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

use crate::host::env::health;
use crate::host::wait;

/// The idle time that admits one more run, in clock ticks of 10 ms.
const IDLE_TICKS_PER_RUN: u64 = 3;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Throttle {
    /// These are granted at any load, so that a search advances beside other work.
    assured_slots: Semaphore,
    queue: Mutex<()>,
    idle_ticks: fn() -> Option<u64>,
}

impl Throttle {
    pub(super) fn new(assured_slots: usize) -> Self {
        Self {
            assured_slots: Semaphore::new(assured_slots),
            queue: Mutex::new(()),
            idle_ticks: health::idle_ticks,
        }
    }

    /// Waits until a run may start. The run keeps the result until it ends.
    pub(super) async fn admit(&self) -> Option<SemaphorePermit<'_>> {
        let _turn = self.queue.lock().await;
        tokio::select! {
            biased;
            permit = self.assured_slots.acquire() => permit.ok(),
            () = self.wait_for_idle_time() => None,
        }
    }

    async fn wait_for_idle_time(&self) {
        let Some(first) = (self.idle_ticks)() else { return };
        while (self.idle_ticks)().is_some_and(|ticks| ticks < first + IDLE_TICKS_PER_RUN) {
            wait::sleep_until(Instant::now() + SAMPLE_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_busy_machine_gets_only_the_assured_runs() {
        let throttle = Throttle { idle_ticks: || Some(7), ..Throttle::new(1) };
        let first = throttle.admit().await;
        assert!(throttle.admit().now_or_never().is_none());
        drop(first);
        assert!(throttle.admit().now_or_never().is_some());
    }

    #[tokio::test]
    async fn idle_time_admits_another_run() {
        static TICKS: AtomicU64 = AtomicU64::new(0);
        let idle_ticks = || Some(TICKS.fetch_add(1, Ordering::Relaxed));
        let throttle = Throttle { idle_ticks, ..Throttle::new(0) };
        assert!(throttle.admit().await.is_none());
        assert!(TICKS.load(Ordering::Relaxed) > IDLE_TICKS_PER_RUN);
    }
}
