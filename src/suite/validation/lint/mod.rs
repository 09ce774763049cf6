//! The contract lint: finds scenarios that are well formed but would prove nothing. It does not
//! repeat problems that `validate` reports.

mod coverage;
mod dead_letters;
mod handler_outcomes;
mod redelivery;
mod termination;

pub(in crate::suite) use handler_outcomes::{MAX_HANDLER_RULES, selection_mask};

use crate::suite::validation::validator::Validator;

/// Clauses that the lint cites, each with the scenario under `suites/` that tests it, if any.
const CLAUSE_SCENARIOS: &[(&str, Option<&str>)] = &[
    ("ACK-1", Some("findings/nack-in-batch")),
    ("ACK-3", Some("at-least-once/sigkill-before-ack")),
    ("INB-1", Some("inbox/kept-long-enough")),
    ("DLQ-1", Some("dead-letter/missing-subscription")),
    ("DLQ-2", Some("dead-letter/client-policy-type-exclusive")),
    ("DLQ-4", Some("dead-letter/causes-part-ways")),
    ("DLT-2", Some("dead-letter/missing-topic")),
    ("DLT-3", None),
    ("INB-2", Some("inbox/same-event-at-once")),
    ("LIFE-1", Some("at-least-once/frozen-consumer")),
    ("LIFE-2", Some("ack-timeout/past-limit")),
    ("LIFE-3", Some("shutdown/sigterm")),
    ("PRD-2", Some("publishing/confirmation-lost")),
    ("RDR-3", Some("redrive/interrupted")),
    ("VER-1", Some("upgrade/there-and-back")),
];

pub(super) fn lint(validator: &mut Validator) {
    redelivery::lint(validator);
    dead_letters::lint(validator);
    coverage::lint(validator);
    termination::lint(validator);
}

/// The note that refers a problem to a contract clause and to the scenario that tests it.
pub(super) fn clause_note(clause: &str) -> String {
    match CLAUSE_SCENARIOS.iter().find(|(listed, _)| *listed == clause) {
        Some((_, Some(id))) => format!("see contract clause {clause}, tested by `{id}`"),
        _ => format!("see contract clause {clause}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suite::{load, scenario_id};

    #[test]
    fn clauses_cite_a_scenario_that_tests_them_if_there_is_one() {
        let loaded = load(&["suites"]);
        for (clause, cited) in CLAUSE_SCENARIOS {
            let candidates: Vec<String> = loaded
                .scenarios()
                .filter(|(_, _, scenario)| scenario.clauses.iter().any(|c| c.value == *clause))
                .map(|(suite, _, scenario)| scenario_id(&suite.file, scenario))
                // Reproductions of upstream bug reports are examples, and may not run here.
                .filter(|id| !id.starts_with("reports/"))
                .collect();
            match cited {
                Some(id) => assert!(candidates.contains(&id.to_string()), "{id} lacks {clause}"),
                None => assert!(candidates.is_empty(), "{clause}: cite one of {candidates:?}"),
            }
        }
    }
}
