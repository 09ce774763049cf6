//! Check `takes_over`: after an upgrade or rollback, the server accepts or rejects the existing
//! data as the upgrade path declares.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::caveat::Caveat;
use crate::checks::finding::{Tally, format_count};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage};
use crate::names::EvidenceSource;

/// Requires each version to accept another version's data, or to reject it if the upgrade path
/// declares that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TakesOverSpec {}

impl Check for TakesOverSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from(
            "each version to accept or reject the existing data as the upgrade path declares",
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let Some(path) = &scope.path else {
            return tally.finish_undecided("the plan has no upgrade path");
        };
        let mut accepted = 0;
        let mut rejected = 0;
        let mut caveats = BTreeSet::new();
        for fault in &scope.faults {
            let FaultSpec::Swap(swap) = fault else { continue };
            let version = path.version(swap.to);
            let declared = path.expected_outcome(swap);
            let stages: Vec<&FaultStage> =
                history.fault_steps(&swap.id).map(|(_, stage)| stage).collect();
            // Brokers restart one at a time, and each restart ends with `Healed`.
            let restarts =
                stages.split_inclusive(|stage| matches!(stage, FaultStage::Healed { .. }));
            let is_follow_up =
                |step: &[&FaultStage]| matches!(step.first(), Some(FaultStage::FollowUp { .. }));
            for restart in restarts.filter(|step| !is_follow_up(step)) {
                let refusal = restart.iter().find_map(|stage| match stage {
                    FaultStage::Refused { error: reason, .. } => Some(reason),
                    _ => None,
                });
                let is_ready =
                    matches!(restart.last(), Some(FaultStage::Healed { verified: true, .. }));
                match (refusal, declared) {
                    // A server that merely failed to start has not rejected the data.
                    (None, _) if !is_ready => {
                        tally.mark_check_undecided(format!("{version} never became ready"))
                    }
                    (Some(reason), _) if rejects_settings(history, version) => {
                        tally.fail_check(format!("{version} does not start: {reason}"));
                    }
                    (Some(reason), UpgradeOutcome::Refuses) => {
                        rejected += 1;
                        caveats.extend(refusal_caveat(path, swap, reason));
                    }
                    (None, UpgradeOutcome::TakesOver) => accepted += 1,
                    (Some(reason), UpgradeOutcome::TakesOver) => {
                        tally.fail_check(format!("{version} rejected the data: {reason}"));
                    }
                    (None, UpgradeOutcome::Refuses) => {
                        tally.fail_check(format!("{version} accepted data that it should reject"));
                    }
                }
                tally.count_item();
            }
        }
        let accepted = format_count(accepted, "time");
        let rejected = format_count(rejected, "time");
        let mut finding =
            tally.finish(format!("data accepted {accepted}, rejected as expected {rejected}"));
        caveats.into_iter().for_each(|caveat| finding.add_caveat(caveat));
        finding
    }
}

/// Such a version has not examined the data.
fn rejects_settings(history: &History, version: &str) -> bool {
    let mut events = history.global_events();
    events.any(|event| matches!(event, Event::RejectedSettings { pin, .. } if pin == version))
}

/// `None` if the scenario itself asks for the refusal, and so says that in its title.
fn refusal_caveat(path: &ServerUpgradePath, swap: &SwapSpec, reason: &str) -> Option<Caveat> {
    swap.expects.is_none().then(|| Caveat::RefusedData {
        version: format!("{} {}", path.server, path.version(swap.to)),
        written_by: path.version(swap.to.other()).to_owned(),
        last_log_line: reason.trim().lines().next_back().unwrap_or_default().to_owned(),
    })
}
