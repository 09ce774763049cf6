//! Released names of the methods in `verdict`.

use crate::evidence::history::History;
use crate::names::Outcome;
use crate::verdict::RunReport;
use crate::verdict::client_behaviour::ClientBehaviour;
use crate::verdict::crash_map::CrashWindow;

impl RunReport {
    pub fn counts_as_broken(&self, outcome: Outcome) -> bool {
        self.counts_as_failure(outcome)
    }
}

impl ClientBehaviour {
    pub fn of(history: &History) -> Self {
        Self::from_history(history)
    }

    pub fn texts(&self) -> [(&'static str, String); 7] {
        self.labelled_values()
    }
}

impl CrashWindow {
    pub fn opens(&self) -> String {
        self.describe_start()
    }

    pub fn closes(&self) -> String {
        self.describe_end()
    }
}
