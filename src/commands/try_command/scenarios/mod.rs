//! Builds the scenarios of `ackproof try`: one for each combination of the fault matrix, a few
//! that change the workload or the topology instead of a request, and those of other traffic.

mod bad_messages;
mod builders;
mod combinations;
mod delivery;
pub(super) mod interrupted;
mod load;
mod other_paths;
mod other_topics;
mod outages;
pub(super) mod overlaps;
mod roles;
mod servers;
mod topology;
pub(super) mod traffic;
pub(super) mod upgrade;

pub(super) use self::bad_messages::{FILTERED_KILLED, MALFORMED};
pub(super) use self::combinations::RECOVERY_FAULT_ID;
pub(super) use self::other_topics::without_variant;
pub(super) use self::roles::{MISSING_DLQ, PLAIN_REDRIVE};
use self::traffic::TrafficRun;
use super::behaviour::Behaviour;
use super::description::Service;
use super::matrix::Matrix;
use crate::commands::generated::scenario::Scenario;
use crate::plan::trial::FAULT_FREE;
use crate::reports::service::comparison::{KILLED_UPGRADE, SAME_RESULTS};

const RACES: &str = "races between events that share data";
/// The scenarios outside the matrix that `--quick` runs, besides the first overlap.
const QUICK: [&str; 7] = [
    "published-twice",
    MALFORMED,
    "traffic-log",
    MISSING_DLQ,
    PLAIN_REDRIVE,
    SAME_RESULTS,
    KILLED_UPGRADE,
];

pub(super) struct Scenarios<'a> {
    pub service: &'a Service,
    pub behaviour: &'a Behaviour,
}

/// A scenario that can run. Its id is its name until it is selected.
pub(super) struct Candidate {
    pub scenario: Scenario,
    pub name: String,
    pub released_id: Option<String>,
    /// Whether its id is the released one even if `--only` does not ask for that.
    pub keeps_released_id: bool,
    pub has_bad_message: bool,
    /// False if it is equivalent to another scenario, or a pipeline leaves it to `--thorough`.
    pub is_default: bool,
    /// Whether it is saved, and selected by a prefix in `--only`, although it has an equivalent.
    pub is_near_equivalent: bool,
    /// Whether it is likely to find a bug, so that it starts early and `--quick` keeps it.
    pub is_quick: bool,
    /// Whether it waits for the result of another scenario, even with `--thorough`.
    pub is_premature: bool,
    /// Whether the interactions that first appear in it get faults of their own.
    pub is_prelude: bool,
    /// Whether the requests with which its process starts again get errors.
    pub shows_start_up: bool,
    pub traffic: Option<TrafficRun>,
}

/// Some scenarios, or why this service has none of them.
type Planned = Result<Vec<Scenario>, &'static str>;
type ToCandidate = fn(Scenario) -> Candidate;

impl Candidate {
    fn new(scenario: Scenario) -> Self {
        Self {
            name: scenario.id.clone(),
            is_quick: QUICK.contains(&scenario.id.as_str()),
            scenario,
            released_id: None,
            keeps_released_id: false,
            has_bad_message: false,
            is_default: true,
            is_near_equivalent: false,
            is_premature: false,
            is_prelude: false,
            shows_start_up: false,
            traffic: None,
        }
    }

    pub(super) fn is_selected_by_prefix(&self) -> bool {
        self.is_default || self.is_near_equivalent
    }

    /// Whether it combines several properties of traffic.
    pub(super) fn is_mixed(&self) -> bool {
        self.traffic.as_ref().is_some_and(|run| run.is_mixed)
    }

    pub(super) fn is_overlap(&self) -> bool {
        self.scenario.state_check().is_some_and(|spec| spec.is_overlap())
    }

    fn prelude(scenario: Scenario) -> Self {
        Self { is_prelude: true, ..Self::new(scenario) }
    }

    fn deferred(scenario: Scenario) -> Self {
        Self { is_default: false, ..Self::new(scenario) }
    }

    fn quick(scenario: Scenario) -> Self {
        Self { is_quick: true, ..Self::new(scenario) }
    }

    fn with_bad_message(scenario: Scenario) -> Self {
        Self { has_bad_message: true, ..Self::new(scenario) }
    }
}

impl Scenarios<'_> {
    /// The scenarios outside the matrix, each group with its subject.
    fn workloads(&self) -> [(&'static str, ToCandidate, Planned); 13] {
        let (slow, bad_message): (ToCandidate, ToCandidate) = if self.service.is_pipeline() {
            (Candidate::deferred, |scenario| Candidate {
                has_bad_message: true,
                ..Candidate::deferred(scenario)
            })
        } else {
            (Candidate::new, Candidate::with_bad_message)
        };
        // The saved suite writes all scenarios as changes to the first.
        [
            ("a duplicate", Candidate::prelude, self.duplicates()),
            ("replays", Candidate::new, self.replays()),
            ("bad messages", bad_message, self.bad_messages()),
            ("a broker restart", slow, self.broker_restart()),
            ("the loss of a broker in a cluster", Candidate::quick, self.node_losses()),
            ("a second instance", slow, self.rebalance_and_back()),
            ("a member without a partition", slow, self.idle_member()),
            ("an instance that leaves for good", slow, self.replaced_instance()),
            ("an emptied topic", slow, self.emptied_topic()),
            (RACES, Candidate::new, self.overlaps()),
            (RACES, Candidate::deferred, self.further_overlaps()),
            ("a failing DLQ", Candidate::new, self.missing_dlq()),
            ("an interrupted redrive", Candidate::new, self.plain_redrive()),
        ]
    }

    pub(super) fn candidates(&self) -> Vec<Candidate> {
        if let Some(upgrade) = &self.service.upgrade {
            return self.around_upgrade(upgrade.server);
        }
        let mut candidates = Vec::new();
        for (_, to_candidate, planned) in self.workloads() {
            candidates.extend(planned.into_iter().flatten().map(to_candidate));
        }
        candidates.extend(self.long_outage().into_iter().chain(self.leader_move()));
        if let Some(overlap) = candidates.iter_mut().find(|candidate| candidate.is_overlap()) {
            overlap.is_quick = true;
        }
        candidates.extend(self.for_inner_topics());
        for matrix in Matrix::all(self.service, self.behaviour) {
            candidates.extend(self.candidates_of(&matrix).into_iter().map(|(_, one)| one));
            candidates.extend(self.for_other_paths(&matrix));
            if matrix.flow.is_main() {
                candidates.extend(self.for_other_topics());
            }
        }
        candidates.extend(self.for_skipped_messages());
        candidates.extend(self.for_filtered_event());
        candidates.extend(self.for_interrupted_recoveries());
        candidates.extend(self.for_traffic());
        candidates.extend(self.for_upgrade());
        candidates
    }

    /// The subject and the reason of each group that this service lacks.
    pub(super) fn missing_workloads(&self) -> Vec<(&'static str, &'static str)> {
        let workloads = self.workloads().into_iter();
        workloads.filter_map(|(subject, _, planned)| Some((subject, planned.err()?))).collect()
    }

    fn require_source(&self) -> Result<(), &'static str> {
        require(!self.service.takes_requests(), "the events enter as requests")
    }

    pub(super) fn fault_free(&self) -> Scenario {
        let scenario = self.without_fault(FAULT_FREE, "The service runs without faults");
        if self.service.upgrade.is_some() { self.with_first_poison(scenario) } else { scenario }
    }
}

fn require(is_met: bool, otherwise: &'static str) -> Result<(), &'static str> {
    if is_met { Ok(()) } else { Err(otherwise) }
}
