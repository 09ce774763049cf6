//! Tells what a run of `try` did not test, from the scenarios that got no verdict.

use super::scenarios::{Group, Scenarios};
use crate::checks::format_count;
use crate::drivers::generated::scenario::Scenario;
use crate::names::Outcome;
use crate::verdict::CellReport;

/// One line for each gap. Skipped cells are left out, because the report lists them with reasons.
pub(super) fn untested(scenarios: &Scenarios<'_>, cells: &[CellReport]) -> Vec<String> {
    let outcome_of = |scenario: &Scenario| {
        let cell = cells.iter().find(|cell| cell.scenario == format!("try/{}", scenario.id))?;
        Some(cell.outcome)
    };
    let mut gaps = gaps_in(scenarios.groups(), outcome_of);
    gaps.extend(scenarios.limits().into_iter().map(str::to_owned));
    gaps
}

/// `outcome_of` returns `None` for a scenario that was not selected.
fn gaps_in(groups: Vec<Group>, outcome_of: impl Fn(&Scenario) -> Option<Outcome>) -> Vec<String> {
    let mut gaps = Vec::new();
    let mut unselected = 0;
    for Group { name, scenarios } in groups {
        let scenarios = match scenarios {
            Ok(scenarios) => scenarios,
            Err(reason) => {
                gaps.push(format!("{name} ({reason})"));
                continue;
            }
        };
        let mut inconclusive = Vec::new();
        for scenario in &scenarios {
            match outcome_of(scenario) {
                None => unselected += 1,
                Some(Outcome::Inconclusive) => inconclusive.push(scenario.id.as_str()),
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
    use crate::names::BrokerKind;
    use crate::suite::model::SubscriptionType;

    #[test]
    fn gaps_are_the_scenarios_without_a_verdict() {
        let scenario = |id| Scenario::new(id, BrokerKind::Kafka, "g", SubscriptionType::Shared, 1);
        let crashes = Ok(["passed", "failed", "unclear", "unselected"].map(scenario).into());
        let groups = vec![
            Group { name: "crashes", scenarios: crashes },
            Group { name: "a DLQ", scenarios: Err("add --dlq") },
        ];
        let gaps = gaps_in(groups, |scenario| match scenario.id.as_str() {
            "passed" => Some(Outcome::Pass),
            "failed" => Some(Outcome::Fail),
            "unclear" => Some(Outcome::Inconclusive),
            _ => None,
        });
        let unselected = "1 scenario that --only leaves out";
        assert_eq!(gaps, [unselected, "crashes (no verdict for unclear)", "a DLQ (add --dlq)"]);
    }
}
