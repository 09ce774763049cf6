//! Back-pressure on a worker that writes messages faster than the runner records them.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

const OUTSTANDING_MAX: u32 = 4;

/// Stands for a batch of messages that have not been handled. Dropping it returns it.
#[derive(Debug)]
pub struct Credit(Credits);

#[derive(Debug, Clone, Default)]
pub(super) struct Credits {
    state: Arc<Mutex<State>>,
    changed: Arc<Condvar>,
}

#[derive(Debug, Default)]
struct State {
    outstanding: u32,
    is_lifted: bool,
}

impl State {
    fn is_exhausted(&self) -> bool {
        self.outstanding >= OUTSTANDING_MAX && !self.is_lifted
    }
}

impl Credits {
    /// Blocks while too many are outstanding.
    pub(super) fn take(&self) -> Credit {
        let state = self.changed.wait_while(self.lock(), |state| state.is_exhausted());
        state.unwrap_or_else(PoisonError::into_inner).outstanding += 1;
        Credit(self.clone())
    }

    /// Removes the limit, so that the last lines of a process are queued before its exit.
    pub(super) fn lift(&self) {
        self.lock().is_lifted = true;
        self.changed.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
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
        let credits = Credits::default();
        let mut taken: Vec<Credit> = (0..OUTSTANDING_MAX).map(|_| credits.take()).collect();
        let reading = credits.clone();
        let reader = std::thread::spawn(move || reading.take());
        taken.pop();
        taken.push(reader.join().expect("a credit"));
        assert!(credits.lock().is_exhausted());
        credits.lift();
        assert!(!credits.lock().is_exhausted());
    }
}
