//! The record of an `expect` query.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// What one query returned after the service had stopped. Its text is redacted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QueryResult {
    /// Its position in `expect`, from 0.
    pub(crate) index: usize,
    /// On one line, without comments.
    pub(crate) query: String,
    /// One above [`Self::MAX_ROWS`] stands for any greater number.
    pub(crate) row_count: u64,
    /// The first rows, such as `pack_id=e-0007, count=1`.
    pub(crate) rows: Vec<String>,
    /// The events whose ids are in the counted rows.
    pub(crate) events: BTreeSet<String>,
    /// Why it could not run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
}

impl QueryResult {
    pub(crate) const MAX_ROWS: u64 = 1_000;
}
