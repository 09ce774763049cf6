//! Names the three histories that the `state` check compares.

use crate::evidence::History;

/// The judged run, and the two serial runs that it is compared with.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Histories<'a> {
    pub(crate) run: &'a History,
    /// The serial run that has the expected state.
    pub(crate) first: &'a History,
    /// The serial run that shows which values vary without a fault.
    pub(crate) second: &'a History,
}

impl<'a> Histories<'a> {
    pub(crate) fn new(run: &'a History, [first, second]: [&'a History; 2]) -> Self {
        Self { run, first, second }
    }

    pub(super) fn references(self) -> [&'a History; 2] {
        [self.first, self.second]
    }

    /// The judged run, and then the serial runs.
    pub(super) fn all(self) -> [&'a History; 3] {
        [self.run, self.first, self.second]
    }
}
