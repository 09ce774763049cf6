//! Released names of the methods in `env`.

use crate::env::EnvError;
use crate::env::ports::PortAllocator;
use crate::env::run_lock::{Keep, RunLock};

impl PortAllocator {
    pub fn free(&self) -> Result<u16, EnvError> {
        self.allocate()
    }

    pub fn for_listener(&self) -> Result<u16, EnvError> {
        self.allocate_for_listener()
    }
}

impl RunLock {
    pub fn take(keep: Keep) -> Result<Self, EnvError> {
        Self::acquire(keep)
    }
}
