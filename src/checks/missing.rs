//! The reasons why several checks cannot decide.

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
