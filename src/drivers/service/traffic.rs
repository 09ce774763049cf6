//! Learns from the frames of the fault-free runs how a service handles one event.

use std::collections::BTreeSet;

use super::description::Service;
use crate::drivers::generated::scenario::KEYS;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::event_id::event_id;
use crate::names::{SQL, ServerKind, kind_matches};
use crate::run::admission::fixed_port;
use crate::run::subjects::service::consumption::has_group;
use crate::wire::{EventFrameFilter, is_acknowledgment, response_kind_for};

#[derive(Debug)]
pub(super) struct Traffic {
    /// Database commits for one event.
    pub commits: u32,
    /// SQL statements for one event, without those that begin and end transactions.
    pub statements: u32,
    pub sql_has_event_id: bool,
    /// The number of distinct message keys.
    pub keys: usize,
    /// Kafka's response frame to the service's offset commit.
    pub ack_response: Option<String>,
    /// Whether the service listens on a port that a second instance would also need.
    pub has_fixed_port: bool,
    /// False if the service stores its own offsets.
    pub acknowledges: bool,
    /// Whether the broker divides the work between instances.
    pub has_group: bool,
}

impl Traffic {
    /// Assumed until the fault-free runs have ended.
    pub(super) const TYPICAL: Self = Self {
        commits: 1,
        statements: 1,
        keys: KEYS as usize,
        sql_has_event_id: true,
        ack_response: None,
        has_fixed_port: false,
        acknowledges: true,
        has_group: true,
    };

    pub(super) fn of(service: &Service, histories: &[History]) -> Self {
        let runs: Vec<Self> = histories.iter().map(|run| Self::of_run(service, run)).collect();
        // A statement or commit that occurs in only one run is background work.
        let statements = runs.iter().map(|run| run.statements).min().unwrap_or(0);
        let fewest_commits =
            runs.into_iter().min_by_key(|run| run.commits).unwrap_or(Self::TYPICAL);
        let events = histories.iter().take(1).flat_map(History::planned_events);
        let keys: BTreeSet<&String> = events.map(|event| &event.key).collect();
        let mut self_managed = histories.iter().flat_map(History::self_managed_destinations);
        Self {
            statements,
            keys: keys.len(),
            has_fixed_port: fixed_port(histories).is_some(),
            acknowledges: self_managed.next().is_none(),
            has_group: has_group(histories, service.broker),
            ..fewest_commits
        }
    }

    fn of_run(service: &Service, history: &History) -> Self {
        let target = event_id(service.target_event());
        let mut handling = EventFrameFilter::default();
        let mut traffic =
            Self { commits: 0, statements: 0, sql_has_event_id: false, ..Self::TYPICAL };
        let mut all_commits = 0_u32;
        let mut all_statements = 0_u32;
        let is_start_up = |record: &&Event| !matches!(record, Event::Subscribed { .. });
        for record in history.events().skip_while(is_start_up) {
            let Event::FramePassed { server, frame, events, .. } = record else { continue };
            let commits = u32::from(kind_matches(frame, "Commit"));
            let statements = u32::from(kind_matches(frame, SQL));
            all_commits += commits;
            all_statements += statements;
            if !handling.includes(&target, *server, frame, events) {
                continue;
            }
            traffic.commits += commits;
            traffic.statements += statements;
            traffic.sql_has_event_id |= *server == ServerKind::Postgres && events.contains(&target);
            if *server == ServerKind::Kafka && is_acknowledgment(*server, frame) {
                traffic.ack_response = response_kind_for(*server, frame);
            }
        }
        if !traffic.sql_has_event_id {
            traffic.commits = all_commits.div_ceil(service.events);
            traffic.statements = all_statements.div_ceil(service.events);
        }
        traffic
    }
}
