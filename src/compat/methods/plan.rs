//! Released names of the methods in `plan`.

use std::collections::BTreeSet;

use crate::checks::ExtraEvidence;
use crate::plan::{Cell, Plan, Unit};
use crate::suite::model::WorkerSpec;

impl Cell {
    pub fn subjects(&self) -> impl Iterator<Item = &String> + Clone {
        self.subject_ids()
    }
}

impl Plan {
    pub fn only(self, cell_ids: &BTreeSet<String>) -> Self {
        self.keep_cells(cell_ids)
    }
}

impl Unit {
    pub fn puts_off(&self) -> Option<&str> {
        self.retry_topic_destination()
    }

    pub fn needs(&self, evidence: ExtraEvidence<'_>) -> bool {
        self.needs_evidence(evidence)
    }

    pub fn may_end(&self, worker: &str, code: i32) -> bool {
        self.may_exit_with(worker, code)
    }

    pub fn manifests(&self) -> impl Iterator<Item = &String> {
        self.manifest_names()
    }

    pub fn manifest_of(&self, worker: &WorkerSpec) -> &String {
        self.manifest_name_for(worker)
    }
}
