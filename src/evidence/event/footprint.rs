//! The record of one step of a serial run.

use serde::{Deserialize, Serialize};

use super::table::TableKind;

/// Everything between a publish and the service's next rest. The statements, calls and ACKs of
/// that period have records of their own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Footprint {
    pub(crate) event: String,
    /// The period, on the clock of `Record::at_us`.
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
    /// The longest time in which the service rested, although a write was still to come.
    pub(crate) longest_pause_us: u64,
    pub(crate) tables: Vec<TableFootprint>,
}

/// The writes to one table, topic or endpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TableFootprint {
    pub(crate) label: String,
    pub(crate) kind: TableKind,
    pub(crate) writes: u64,
    /// `None` if the rows were not read.
    pub(crate) rows: Option<RowCounts>,
}

/// How the rows at the end of a footprint differ from those at its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RowCounts {
    pub(crate) added: u64,
    pub(crate) changed: u64,
    pub(crate) removed: u64,
}
