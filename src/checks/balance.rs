//! Check `balance`: the sum of a key's amounts never falls below a number.
//! Effects in the order of the audit trail come in; those that took a sum below it come out.
//! It must never judge by the final sum alone: likes and unlikes come to the same in any order.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{Amount, final_reads_done};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{AuditRow, ReadWhy};
use crate::names::Grade;

/// Checks each key's running balance after every effect, for each consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BalanceSpec {
    /// The lowest balance allowed at any time.
    pub never_below: i64,
}

impl Check for BalanceSpec {
    fn name(&self) -> &'static str {
        "balance"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("no key's running balance below {}", self.never_below);
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the audit table was not fully read");
        }
        let mut rows: Vec<&AuditRow> = history.audit(ReadWhy::Final).collect();
        rows.sort_by_key(|row| row.audit_seq);
        let mut sums: BTreeMap<(&str, String), i64> = BTreeMap::new();
        // What each row holds now, to be taken back when it is changed.
        let mut held: BTreeMap<i64, i64> = BTreeMap::new();
        for row in rows {
            let Some(values) = Amount::of(row) else {
                tally.undecided(&row.event, "its audit row has no per-event amount");
                continue;
            };
            tally.examined();
            let before = held.remove(&values.id).unwrap_or(0);
            let amount = if row.operation == "DELETE" { 0 } else { values.amount };
            held.insert(values.id, amount);
            let sum = sums.entry((&row.destination, values.entity.clone())).or_default();
            *sum = sum.saturating_add(amount).saturating_sub(before);
            if *sum < self.never_below {
                let why = format!("{} reached {sum} for `{}`", values.entity, row.destination);
                tally.broken_because(&row.event, why);
            }
        }
        tally.decide(format!("{} tracked", counted(sums.len() as u64, "balance")))
    }
}
