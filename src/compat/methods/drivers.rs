//! Released names of the methods in `drivers`.

use std::path::Path;

use crate::drivers::pipeline::baseline::BaselineReport;
use crate::drivers::pipeline::fail_fast::FirstFailure;
use crate::drivers::pipeline::pins_lock::Lock;
use crate::plan::Plan;
use crate::verdict::RunRecord;

impl BaselineReport {
    pub fn fits(&self, plan: &Plan) -> Result<(), String> {
        self.check_comparable(plan)
    }
}

impl FirstFailure {
    pub fn of(plan: &Plan, out: &Path, run: RunRecord) -> Self {
        Self::new(plan, out, run)
    }

    pub fn cell(&self) -> Option<String> {
        self.failed_cell()
    }
}

impl Lock {
    pub fn add_to(self, path: &Path) -> Result<(), String> {
        self.merge_into(path)
    }

    pub fn differs_from(&self, actual: &Self) -> Vec<String> {
        self.differences(actual)
    }
}
