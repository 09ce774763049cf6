//! Derives the scenarios of `ackproof try` from the service's options and its fault-free traffic.
//!
//! Each submodule has the scenarios of one dimension of the fault space. To add one, pass its id,
//! title and fault to [`Scenarios::with_fault`] there.

mod broker;
mod builders;
mod database;
mod delivery;
mod http;
mod other_topics;
mod ownership;
mod roles;

pub(super) use self::other_topics::without_topic;
use super::description::Service;
use super::traffic::Traffic;
use crate::drivers::generated::scenario::Scenario;

pub(super) struct Scenarios<'a> {
    pub service: &'a Service,
    pub traffic: &'a Traffic,
}

/// Related scenarios, or why this service has none of them.
pub(super) struct Group {
    pub name: &'static str,
    pub scenarios: Planned,
}

impl Group {
    fn scenarios_of(groups: Vec<Self>) -> Vec<Scenario> {
        groups.into_iter().flat_map(|group| group.scenarios.unwrap_or_default()).collect()
    }
}

type Planned = Result<Vec<Scenario>, &'static str>;

impl Scenarios<'_> {
    pub(super) fn groups(&self) -> Vec<Group> {
        let mut groups = self.target_topic_groups();
        groups.extend(self.other_topic_groups());
        groups
    }

    /// The groups for the topic that has the service's target event.
    fn target_topic_groups(&self) -> Vec<Group> {
        // The saved suite writes all scenarios as changes to the first, which must have no fault.
        let groups = [
            ("duplicates and replays", Ok(self.duplicates())),
            ("crashes during database work", self.database_crashes()),
            ("SQL errors and database outages", self.database_errors()),
            ("faults at HTTP calls", self.http_faults()),
            ("faults at the ACK", self.ack_faults()),
            ("a broker restart", Ok(vec![self.broker_restart()])),
            ("a new group", self.new_group()),
            ("a second instance", self.second_instance()),
            ("several partitions", self.several_partitions()),
            ("instances that work side by side", self.concurrent_instances()),
            ("interrupted retries", self.interrupted_retries()),
            ("a failing DLQ", self.dlq_faults()),
            ("published messages", self.output_faults()),
            ("crashes of the producer", Ok(self.producer_crashes())),
            ("an interrupted redrive", self.interrupted_redrives()),
        ];
        groups.into_iter().map(|(name, scenarios)| Group { name, scenarios }).collect()
    }

    pub(super) fn all(&self) -> Vec<Scenario> {
        Group::scenarios_of(self.groups())
    }

    pub(super) fn fault_free(&self) -> Scenario {
        self.without_fault("fault-free", "The service runs without faults")
    }

    /// The faults that the groups leave out although they apply to this service.
    pub(super) fn limits(&self) -> Vec<&'static str> {
        let Traffic { commits, statements, sql_has_event_id, .. } = *self.traffic;
        let endpoints = &self.service.consumer.http;
        let most_calls = endpoints.iter().map(|endpoint| self.calls_to(&endpoint.name).len()).max();
        let has_probes = !self.service.consumer.probes.is_empty();
        let limits = [
            (
                most_calls > Some(http::MAX_CALLS as usize),
                "HTTP calls after the eighth of one event",
            ),
            (commits > database::MAX_COMMITS, "commits after the eighth of one event"),
            (statements > database::MAX_STATEMENTS, "statements after the eighth of one event"),
            (
                commits > 0 && !sql_has_event_id,
                "faults at a chosen event: the SQL has no event id, so the first one was used",
            ),
            (true, unseen_effects(!endpoints.is_empty(), has_probes)),
        ];
        limits.into_iter().filter_map(|(applies, limit)| applies.then_some(limit)).collect()
    }

    fn require_database(&self) -> Result<(), &'static str> {
        require(self.traffic.commits > 0, "no commit was seen")
    }

    fn require_acks(&self) -> Result<(), &'static str> {
        require(self.traffic.acknowledges, "the service acknowledges nothing")
    }

    fn require_group(&self) -> Result<(), &'static str> {
        require(self.traffic.has_group, "the service has no group or subscription")
    }
}

fn require(is_met: bool, otherwise: &'static str) -> Result<(), &'static str> {
    if is_met { Ok(()) } else { Err(otherwise) }
}

/// The effects that no effect source of the service shows.
fn unseen_effects(has_endpoints: bool, has_probes: bool) -> &'static str {
    match (has_endpoints, has_probes) {
        (false, false) => "effects outside PostgreSQL and the broker",
        (true, false) => "effects outside PostgreSQL, the broker and the --http endpoints",
        (false, true) => "effects outside PostgreSQL and the broker that no --probe prints",
        (true, true) => {
            "effects outside PostgreSQL, the broker and the --http endpoints that no --probe prints"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::unseen_effects;

    #[test]
    fn a_declared_effect_source_is_not_listed_as_untested() {
        for declared in [(false, false), (true, false), (false, true), (true, true)] {
            let line = unseen_effects(declared.0, declared.1);
            assert_eq!((line.contains("--http"), line.contains("--probe")), declared);
        }
    }
}
