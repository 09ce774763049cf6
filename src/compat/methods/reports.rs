//! Released names of the methods in `reports`.

use std::collections::BTreeSet;
use std::io::IsTerminal;

use crate::reports::client_comparison::{ClientComparison, ComparisonRow};
use crate::reports::conformance::{Conformance, Implementation};
use crate::reports::console::Style;
use crate::reports::diff::{
    Aspect, Budget, Budgets, Cell, Diff, DiffOptions, Report, Run, RunBasis, RunDifference,
};
use crate::reports::progress::{Progress, ProgressEvent};
use crate::verdict::RunReport;

impl ClientComparison {
    pub fn of(rows: impl IntoIterator<Item = (String, String, ComparisonRow)>) -> Self {
        Self::from_rows(rows)
    }
}

impl Conformance {
    pub fn of(report: &RunReport, plan_sha256: &str, implementation: Implementation) -> Self {
        Self::from_report(report, plan_sha256, implementation)
    }
}

impl Implementation {
    pub fn check(&self) -> Result<(), String> {
        self.validate()
    }
}

impl Style {
    pub fn of(stream: &impl IsTerminal) -> Self {
        Self::for_stream(stream)
    }
}

impl Diff {
    pub fn of(old: &Report, new: &Report, options: &DiffOptions) -> Self {
        Self::compare(old, new, options)
    }
}

impl RunDifference {
    pub fn sentence(&self) -> String {
        self.describe()
    }
}

impl Budgets {
    pub fn with(requested: &[Budget]) -> Self {
        Self::with_defaults(requested)
    }
}

impl Cell {
    pub fn numbers(&self) -> impl Iterator<Item = (&String, Option<u64>)> {
        self.metrics()
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.metric(name)
    }
}

impl Run {
    pub fn differs_from(
        &self,
        new_basis: RunBasis,
        accepted: &BTreeSet<Aspect>,
    ) -> Vec<RunDifference> {
        self.differences_from(new_basis, accepted)
    }
}

impl Progress {
    pub fn tell(&self, event: &ProgressEvent) {
        self.show(event);
    }
}
