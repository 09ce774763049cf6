//! Released names of the methods in `names`.

use crate::names::{Failpoint, RowStatus};

impl Failpoint {
    pub fn armed_as(self) -> Self {
        self.worker_failpoint()
    }
}

impl RowStatus {
    pub fn waits(self) -> bool {
        self.awaits_publish()
    }
}
