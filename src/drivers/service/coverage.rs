//! Tells what a run of `try` did not test, from the scenarios that got no verdict.

use super::scenarios::{Group, Scenarios};
use crate::checks::format_count;
use crate::drivers::generated::scenario::Scenario;
use crate::names::Outcome;
use crate::verdict::CellReport;

/// The name of a group, and the ids of its scenarios or why it has none.
type GroupIds = (&'static str, Result<Vec<String>, &'static str>);

fn ids_of(scenarios: &[Scenario]) -> Vec<String> {
    scenarios.iter().map(|scenario| scenario.id.clone()).collect()
}

/// One line for each gap. Skipped cells are left out, because the report lists them with reasons.
pub(super) fn untested(scenarios: &Scenarios<'_>, cells: &[CellReport]) -> Vec<String> {
    let outcome_of = |id: &str| {
        let cell = cells.iter().find(|cell| cell.scenario == format!("try/{id}"))?;
        Some(cell.outcome)
    };
    let mut groups: Vec<GroupIds> = Vec::new();
    for Group { name, scenarios } in scenarios.groups() {
        groups.push((name, scenarios.map(|scenarios| ids_of(&scenarios))));
    }
    let mut gaps = gaps_in(groups, outcome_of);
    gaps.extend(scenarios.limits().into_iter().map(str::to_owned));
    gaps
}

/// `outcome_of` returns `None` for a scenario that was not selected.
fn gaps_in(groups: Vec<GroupIds>, outcome_of: impl Fn(&str) -> Option<Outcome>) -> Vec<String> {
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
            "unclear" => Some(Outcome::Inconclusive),
            _ => None,
        }
    }

    #[test]
    fn gaps_are_the_scenarios_without_a_verdict() {
        let crashes = ["passed", "failed", "unclear", "unselected"].map(String::from).to_vec();
        let groups = vec![("crashes", Ok(crashes)), ("a DLQ", Err("add --dlq"))];
        let gaps = gaps_in(groups, outcome_of);
        let unselected = "1 scenario that --only leaves out";
        assert_eq!(gaps, [unselected, "crashes (no verdict for unclear)", "a DLQ (add --dlq)"]);
    }
}
