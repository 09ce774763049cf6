//! The `balance` check: a key's running balance must stay at or above a minimum. It replays the
//! effects in commit order, because the final sum is the same in any order.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{EffectAmount, final_reads_done};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{AuditRow, ReadKind};
use crate::names::EvidenceSource;

/// Checks each key's running balance after every effect, for each consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BalanceSpec {
    /// The lowest balance allowed at any time.
    pub(crate) never_below: i64,
}

impl Check for BalanceSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("no key's running balance below {}", self.never_below);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided(Missing::AuditTable);
        }
        let mut rows: Vec<&AuditRow> = history.audit_rows(ReadKind::Final).collect();
        rows.sort_by_key(|row| row.audit_seq);
        let mut balances: BTreeMap<(&str, String), i64> = BTreeMap::new();
        // An update or delete must first undo the row's previous amount.
        let mut amounts_by_row: BTreeMap<i64, i64> = BTreeMap::new();
        for row in rows {
            let Some(values) = EffectAmount::from_audit_row(row) else {
                tally.mark_undecided(&row.event, "its audit row has no per-event amount");
                continue;
            };
            tally.count_item();
            let amount = if row.operation == "DELETE" { 0 } else { values.amount };
            let previous = amounts_by_row.insert(values.id, amount).unwrap_or(0);
            let balance = balances.entry((&row.destination, values.entity.clone())).or_default();
            *balance = balance.saturating_add(amount).saturating_sub(previous);
            if *balance < self.never_below {
                let key = &values.entity;
                let reason = format!("{key} reached {balance} for `{}`", row.destination);
                tally.fail_with_reason(&row.event, reason);
            }
        }
        tally.finish(format!("{} tracked", format_count(balances.len() as u64, "balance")))
    }
}
