//! The rounds of `try --watch`. The user's files change between them, so a process-wide cache of
//! those files, or of the service's behaviour, lasts for one round. Other commands have one round.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};

static CURRENT: AtomicU64 = AtomicU64::new(0);

pub(crate) fn current() -> u64 {
    CURRENT.load(Ordering::SeqCst)
}

/// No unit may be running.
pub(crate) fn start_next() {
    CURRENT.fetch_add(1, Ordering::SeqCst);
}

/// A value that each new round resets to its default.
pub(crate) struct PerRound<T> {
    value: Mutex<T>,
    round: AtomicU64,
}

impl<T: Default> PerRound<T> {
    pub(crate) const fn new(empty: T) -> Self {
        Self { value: Mutex::new(empty), round: AtomicU64::new(0) }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        self.lock_in(current())
    }

    fn lock_in(&self, round: u64) -> MutexGuard<'_, T> {
        let mut value = self.value.lock();
        if self.round.swap(round, Ordering::SeqCst) != round {
            *value = T::default();
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_lasts_for_one_round() {
        let cache = PerRound::new(Vec::new());
        cache.lock_in(1).push("schema");
        assert_eq!(*cache.lock_in(1), ["schema"]);
        assert!(cache.lock_in(2).is_empty());
    }
}
