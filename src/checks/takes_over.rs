//! Check `takes_over`: each version did with the data of another one what its path says.
//! Receipts of swaps and the path of the plan come in; versions that did otherwise come out.
//! It must never take a server that was never started on those data for one that refused them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::names::Grade;
use crate::spec::FaultSpec;
use crate::spec::swap::Ending;

/// Requires each version to accept another version's data, or to reject it if the upgrade path
/// declares that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TakesOverSpec {}

impl Check for TakesOverSpec {
    fn name(&self) -> &'static str {
        "takes_over"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from(
            "each version to accept or reject the existing data as the upgrade path declares",
        );
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        let Some(path) = &scope.path else {
            return tally.unknown("the plan has no upgrade path");
        };
        let (mut taken, mut refused) = (0, 0);
        let swaps = scope.faults.iter().filter_map(|fault| match fault {
            FaultSpec::Swap(spec) => Some(spec),
            _ => None,
        });
        for swap in swaps {
            let (pin, wanted) = (path.version(swap.to), path.ending(swap));
            let stages: Vec<&FaultStage> =
                history.fault_steps(&swap.id).map(|(_, stage)| stage).collect();
            // One broker after the other, each until it is ready again.
            for one in stages.split_inclusive(|stage| matches!(stage, FaultStage::Healed { .. })) {
                let said = one.iter().find_map(|stage| match stage {
                    FaultStage::Refused { said, .. } => Some(said),
                    _ => None,
                });
                let is_ready =
                    matches!(one.last(), Some(FaultStage::Healed { verified: true, .. }));
                match (said, wanted) {
                    (None, _) if !is_ready => tally.doubt(format!("{pin} never became ready")),
                    (Some(_), Ending::Refuses) => refused += 1,
                    (None, Ending::TakesOver) => taken += 1,
                    (Some(said), Ending::TakesOver) => {
                        tally.breach(format!("{pin} rejected the data: {said}"));
                    }
                    (None, Ending::Refuses) => {
                        tally.breach(format!("{pin} accepted data that it should reject"));
                    }
                }
                tally.examined();
            }
        }
        let taken = counted(taken, "time");
        tally.decide(format!(
            "data accepted {taken}, rejected as expected {}",
            counted(refused, "time")
        ))
    }
}
