//! Tells what a run of `try` did not test, from the scenarios that got no verdict.

use super::scenarios::{Group, Scenarios};
use crate::checks::format_count;
use crate::drivers::generated::scenario::Scenario;
use crate::names::Outcome;
use crate::verdict::CellReport;

/// The name of a group, and the ids of its scenarios or why it has none.
type GroupIds = (&'static str, Result<Vec<String>, &'static str>);

pub(super) fn ids_of(scenarios: &[Scenario]) -> Vec<String> {
    scenarios.iter().map(|scenario| scenario.id.clone()).collect()
}

/// One line for each gap. Skipped cells are left out, because the report lists them with reasons.
/// `repeated_ids` are those of the scenarios for further input topics.
pub(super) fn untested(
    scenarios: &Scenarios<'_>,
    repeated_ids: &[String],
    cells: &[CellReport],
) -> Vec<String> {
    let outcome_of = |id: &str| {
        let cell = cells.iter().find(|cell| cell.scenario == format!("try/{id}"))?;
        Some(cell.outcome)
    };
    let mut groups: Vec<GroupIds> = Vec::new();
    for Group { name, scenarios } in scenarios.groups() {
        groups.push((name, scenarios.map(|scenarios| ids_of(&scenarios))));
    }
    let mut gaps = gaps_in(groups, repeated_ids, outcome_of);
    gaps.extend(scenarios.limits().into_iter().map(str::to_owned));
    gaps
}

/// `outcome_of` returns `None` for a scenario that was not selected.
fn gaps_in(
    mut groups: Vec<GroupIds>,
    repeated_ids: &[String],
    outcome_of: impl Fn(&str) -> Option<Outcome>,
) -> Vec<String> {
    if !repeated_ids.is_empty() {
        groups.push(("further input topics", Ok(repeated_ids.to_vec())));
        let reason = "only duplicates, crashes and failed statements are repeated";
        groups.push(("other faults on further input topics", Err(reason)));
    }
    let mut gaps = Vec::new();
    let mut unselected = 0;
    for (name, ids) in groups {
        let ids = match ids {
            Ok(ids) => ids,
            Err(reason) => {
                gaps.push(format!("{name} ({reason})"));
                continue;
            }
        };
        let mut inconclusive = Vec::new();
        for id in &ids {
            match outcome_of(id.as_str()) {
                None => unselected += 1,
                Some(Outcome::Inconclusive) => inconclusive.push(id.as_str()),
                Some(_) => {}
            }
        }
        if !inconclusive.is_empty() {
            gaps.push(format!("{name} (no verdict for {})", inconclusive.join(", ")));
        }
    }
    if unselected > 0 {
        gaps.insert(0, format!("{} that --only leaves out", format_count(unselected, "scenario")));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome_of(id: &str) -> Option<Outcome> {
        match id {
            "passed" => Some(Outcome::Pass),
            "failed" => Some(Outcome::Fail),
            "unclear" | "unclear-topic-2" => Some(Outcome::Inconclusive),
            _ => None,
        }
    }

    #[test]
    fn gaps_are_the_scenarios_without_a_verdict() {
        let crashes = ["passed", "failed", "unclear", "unselected"].map(String::from).to_vec();
        let groups = vec![("crashes", Ok(crashes)), ("a DLQ", Err("add --dlq"))];
        let gaps = gaps_in(groups, &[], outcome_of);
        let unselected = "1 scenario that --only leaves out";
        assert_eq!(gaps, [unselected, "crashes (no verdict for unclear)", "a DLQ (add --dlq)"]);
    }

    #[test]
    fn the_scenarios_for_further_topics_count_too() {
        let repeated_ids = ["unclear-topic-2", "unselected-topic-2"].map(String::from);
        let gaps = gaps_in(Vec::new(), &repeated_ids, outcome_of);
        assert_eq!(gaps[0], "1 scenario that --only leaves out");
        assert_eq!(gaps[1], "further input topics (no verdict for unclear-topic-2)");
        assert!(gaps[2].starts_with("other faults on further input topics"), "{gaps:?}");
    }
}
