//! Limits how many units start their processes at once. Many JVMs that start together finish no
//! sooner, and delay the running consumers past their poll intervals.

use tokio::sync::{Mutex, watch};

pub(crate) struct StartSlots {
    limit: usize,
    taken: watch::Sender<usize>,
    /// Serves the waiting units in order of arrival.
    queue: Mutex<()>,
}

/// A slot for starting a process, which is free again when this is dropped.
#[derive(Debug)]
pub(crate) struct StartSlot(watch::Sender<usize>);

impl StartSlots {
    /// A start also waits for servers, so there are more slots than cores.
    pub(crate) fn for_cores(cores: usize) -> Self {
        Self { limit: (cores * 3).div_ceil(2), taken: watch::Sender::new(0), queue: Mutex::new(()) }
    }

    pub(crate) async fn wait(&self) -> StartSlot {
        let _turn = self.queue.lock().await;
        // This cannot fail, because the sender lives as long as `self`.
        let _ = self.taken.subscribe().wait_for(|taken| *taken < self.limit).await;
        self.take()
    }

    /// Takes a slot even beyond the limit. A restart must not wait, which would change its fault.
    pub(crate) fn take(&self) -> StartSlot {
        self.taken.send_modify(|taken| *taken += 1);
        StartSlot(self.taken.clone())
    }
}

impl Drop for StartSlot {
    fn drop(&mut self) {
        self.0.send_modify(|taken| *taken -= 1);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_restart_does_not_wait_but_delays_the_next_unit() {
        let slots = StartSlots::for_cores(1);
        let first = slots.wait().await;
        let _second = slots.wait().await;
        assert!(slots.wait().now_or_never().is_none());

        let restart = slots.take();
        drop(first);
        assert!(slots.wait().now_or_never().is_none());
        drop(restart);
        assert!(slots.wait().now_or_never().is_some());
    }
}
