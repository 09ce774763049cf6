//! The trait that every built-in check implements. Its result says more than a [`Finding`], so
//! the public [`Check`] is derived from it.

use super::caveat::Caveat;
use super::{Check, Finding, Scope};
use crate::evidence::History;

/// The lists of checks implement it, with the name of each check's file.
pub(crate) trait Named {
    /// The check's name in YAML.
    fn name(&self) -> &'static str;
}

pub(crate) trait Rule: Named {
    fn apply(&self, history: &History, scope: &Scope) -> Examination;
}

impl<T: Rule> Check for T {
    fn name(&self) -> &'static str {
        Named::name(self)
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        self.apply(history, scope).finding
    }
}

/// A finding, with the facts that it has only as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Examination {
    pub(crate) finding: Finding,
    pub(crate) extent: Extent,
    pub(crate) caveats: Vec<Caveat>,
}

/// How far a check got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    AllItems,
    /// It found nothing to examine or to report.
    NoItems,
    /// It lacked the evidence to examine all of its items.
    EndedEarly,
}

impl Examination {
    pub(super) fn new(finding: Finding, extent: Extent) -> Self {
        Self { finding, extent, caveats: Vec::new() }
    }

    pub(crate) fn add_caveat(&mut self, caveat: Caveat) {
        self.finding.observed.push_str(&caveat.to_clause());
        self.caveats.push(caveat);
    }
}

/// Evidence that several checks need, and that a history lacks.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum Missing {
    #[error("the final reads did not complete")]
    FinalReads,
    #[error("the source topic was not fully read")]
    SourceLog,
    #[error("the audit table was not fully read")]
    AuditTable,
    #[error("worker reports do not distinguish between groups or subscriptions")]
    GroupOfReports,
    #[error("the committed offset or cursor of `{0}` was not read")]
    Cursor(String),
}

/// The values whose condition is true.
pub(crate) fn applicable<T, const N: usize>(candidates: [(bool, T); N]) -> Vec<T> {
    candidates.into_iter().filter_map(|(applies, value)| applies.then_some(value)).collect()
}
