//! Released names of the methods in `wait`.

use crate::wait::Deadline;

impl Deadline {
    pub fn went_forward(&self) {
        self.note_progress();
    }

    pub fn is_last(&self) -> bool {
        self.is_at_hard_limit()
    }
}
