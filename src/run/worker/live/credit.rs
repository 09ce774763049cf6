//! Back-pressure on a worker that writes messages faster than the runner records them.

use std::sync::Arc;

use parking_lot::{Condvar, Mutex, MutexGuard};

const OUTSTANDING_MAX: u32 = 4;

/// Represents a batch of messages that have not been handled. Dropping it returns it to its pool.
#[derive(Debug)]
pub(crate) struct Credit(CreditPool);

#[derive(Debug, Clone, Default)]
pub(super) struct CreditPool {
    state: Arc<Mutex<State>>,
    changed: Arc<Condvar>,
}

#[derive(Debug, Default)]
struct State {
    outstanding: u32,
    is_unlimited: bool,
}

impl State {
    fn is_exhausted(&self) -> bool {
        self.outstanding >= OUTSTANDING_MAX && !self.is_unlimited
    }
}

impl CreditPool {
    /// Blocks while too many are outstanding.
    pub(super) fn acquire(&self) -> Credit {
        let mut state = self.lock();
        self.changed.wait_while(&mut state, |state| state.is_exhausted());
        state.outstanding += 1;
        Credit(self.clone())
    }

    /// Lets the last lines of a process be queued before its exit.
    pub(super) fn remove_limit(&self) {
        self.lock().is_unlimited = true;
        self.changed.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Drop for Credit {
    fn drop(&mut self) {
        self.0.lock().outstanding -= 1;
        self.0.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_waits_for_a_credit_or_for_the_exit() {
        let credits = CreditPool::default();
        let mut taken: Vec<Credit> = (0..OUTSTANDING_MAX).map(|_| credits.acquire()).collect();
        let reader_credits = credits.clone();
        let reader = std::thread::spawn(move || reader_credits.acquire());
        taken.pop();
        taken.push(reader.join().expect("a credit"));
        assert!(credits.lock().is_exhausted());
        credits.remove_limit();
        assert!(!credits.lock().is_exhausted());
    }
}
