//! The risk `expiring-keys`: keys that are taken for a cache or a rate limit end with other values
//! than without faults. An effect can have a time to live too, so only the user can tell.

use super::{Assessment, Evidence, Risk, RiskRun};
use crate::checks::service::recorded_tables;
use crate::evidence::event::table::{Purpose, Table};

/// One assessment for each table that is left out only because its keys expire.
pub(super) fn assess(run: &RiskRun<'_>) -> Vec<Assessment> {
    let RiskRun { spec, histories, .. } = *run;
    // With a list of effects, the user has left out the other tables.
    let is_assumed_cache = |table: &Table| {
        matches!(table.purpose, Some(Purpose::ExpiringCopy | Purpose::RateLimit))
            && spec.tables.is_empty()
            && !spec.ignores(table)
    };
    let has_cache = histories.all().into_iter().flat_map(recorded_tables).any(is_assumed_cache);
    if !has_cache || !spec.defaults.contains(Risk::ExpiringKeys) {
        return Vec::new();
    }
    let mut assessments = Vec::new();
    for versions in spec.written_tables(histories) {
        let [_, expected, _] = &versions;
        if !is_assumed_cache(expected) {
            continue;
        }
        assessments.push(match spec.compare_table(&versions, histories).into_result() {
            Ok(differences) if differences.is_empty() => Assessment::Absent,
            Ok(_) => Assessment::Observed(Evidence::ChangedKeys { table: expected.label() }),
            Err(_) => Assessment::NoEvidence,
        });
    }
    assessments
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::policy::Defaults;
    use super::super::tests::{history, plain_run};
    use super::*;
    use crate::checks::service::StateSpec;
    use crate::checks::service::tests::table;

    fn is_observed(spec: &StateSpec, purpose: Purpose, rows: &str) -> bool {
        let [run, serial] = [rows, "key=sales value=3"].map(|rows| {
            let keys = Table { purpose: Some(purpose), ..table("counters", rows) };
            history(3, &[(90, json!({"table": keys}))])
        });
        let run = plain_run(spec, &run, &serial);
        assess(&run).iter().any(|assessment| matches!(assessment, Assessment::Observed(_)))
    }

    #[test]
    fn only_a_difference_in_keys_that_the_user_has_not_left_out_counts() {
        let (same, raised) = ("key=sales value=3", "key=sales value=4");
        let spec = StateSpec { defaults: Defaults::current(), ..StateSpec::default() };
        assert!(is_observed(&spec, Purpose::RateLimit, raised));
        assert!(is_observed(&spec, Purpose::ExpiringCopy, ""));
        assert!(!is_observed(&spec, Purpose::RateLimit, same));
        assert!(!is_observed(&spec, Purpose::ShortLived, raised));
        let ignoring = StateSpec { ignore: vec![String::from("counters")], ..spec.clone() };
        assert!(!is_observed(&ignoring, Purpose::RateLimit, raised));
        let with_effects = StateSpec { tables: vec![String::from("payments")], ..spec };
        assert!(!is_observed(&with_effects, Purpose::RateLimit, raised));
    }
}
