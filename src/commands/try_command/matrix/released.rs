//! The scenario ids of 0.1.0 and 0.2.0. They keep selecting their combinations.

use super::Disruption::{
    Cancelled, Disconnected, Error, FailingThen, KeepsFailing, KilledAfter, KilledBefore, Outage,
    RateLimited, ResponseLost, Sigterm, Slow, Takeover, Timeout, Unreachable,
};
use super::Position::{Backlog, LastOfKey, NewGroup, WithSuccessors};
use super::flow::{has_same_server, is_database_commit, is_statement};
use super::{Combination, Matrix, Setting};
use crate::commands::generated::scenario::PRODUCER;
use crate::names::interaction::{Dependency, Interaction, Operation};

#[derive(Debug, Clone)]
pub(in crate::commands::try_command) struct ReleasedId {
    pub text: String,
    /// Such an id counts an event's statements, commits or calls, so an edit changes its meaning.
    pub is_numbered: bool,
}

/// The id of `step`, if it is one of `steps`. They are numbered only if there are several.
fn id_among(stem: &str, steps: impl IntoIterator<Item = usize>, step: usize) -> Option<ReleasedId> {
    let steps = Vec::from_iter(steps);
    let number = steps.iter().position(|other| *other == step)? + 1;
    let is_numbered = steps.len() > 1;
    let text = if is_numbered { format!("{stem}-{number}") } else { stem.to_owned() };
    Some(ReleasedId { text, is_numbered })
}

fn is_postgres_statement(interaction: &Interaction) -> bool {
    is_statement(interaction) && !interaction.is_with_store()
}

impl Matrix<'_> {
    pub(in crate::commands::try_command) fn released_id(
        &self,
        combination: Combination,
    ) -> Option<ReleasedId> {
        let interaction = &self.step(combination).interaction;
        if self.service.is_pipeline() || self.service.takes_requests() {
            return None;
        }
        if combination.position == NewGroup {
            return id_among("new-group", self.flow.first_work(), combination.step);
        }
        match (interaction.dependency, interaction.operation) {
            (Dependency::Tcp, _) => None,
            _ if interaction.is_with_store() => None,
            (Dependency::Http, _) => self.call_id(combination),
            (Dependency::Broker, Operation::Publish) => self.publish_id(combination),
            _ if !self.flow.is_main() => None,
            (Dependency::Database, Operation::Commit) => self.commit_id(combination),
            (Dependency::Database, _) => self.statement_id(combination),
            (Dependency::Broker, _) => self.ack_id(combination),
        }
    }

    fn statement_id(&self, combination: Combination) -> Option<ReleasedId> {
        let Combination { step, disruption, position } = combination;
        let first = self.flow.first(is_postgres_statement);
        let first_write = self.flow.first_change(step);
        let (stem, chosen) = match (disruption, position) {
            (Error, LastOfKey) => {
                return id_among("statement-fails", self.flow.select(is_postgres_statement), step);
            }
            (KilledBefore, LastOfKey) => ("killed-at-work", first),
            (Sigterm, LastOfKey) => ("sigterm", first),
            (Cancelled, _) => ("statement-timeout", first),
            (Unreachable, _) => ("database-outage", first),
            (Error, Backlog) => ("partitions-statement-fails", first),
            (Outage, _) => ("read-only", first_write),
            (KeepsFailing, WithSuccessors) | (FailingThen(_), _) => {
                (disruption.name(), first_write)
            }
            _ => return None,
        };
        id_among(stem, chosen, step)
    }

    fn commit_id(&self, combination: Combination) -> Option<ReleasedId> {
        let commits = self.flow.select(|step| is_database_commit(step) && !step.is_with_store());
        let stem = match (combination.disruption, combination.position) {
            (KilledBefore, LastOfKey) => "killed-before-commit",
            (KilledAfter, LastOfKey) => "killed-after-commit",
            (Error, LastOfKey) => "commit-fails",
            (Disconnected, _) => "connection-lost",
            (ResponseLost, LastOfKey) => "commit-unknown",
            (Slow, Backlog) => "slow-commit",
            (Takeover, _) => {
                return id_among("ack-timeout", commits.first().copied(), combination.step);
            }
            _ => return None,
        };
        id_among(stem, commits, combination.step)
    }

    fn ack_id(&self, combination: Combination) -> Option<ReleasedId> {
        let stem = match (combination.disruption, combination.position) {
            (KilledBefore, LastOfKey) => "killed-before-ack",
            (KilledAfter, LastOfKey) => "killed-after-ack",
            (KilledAfter, Backlog) => "partitions-killed",
            (Error, LastOfKey) => "ack-refused",
            _ => return None,
        };
        id_among(stem, self.flow.first_of(Operation::Acknowledge), combination.step)
    }

    fn publish_id(&self, combination: Combination) -> Option<ReleasedId> {
        let Self { service, flow, .. } = self;
        let is_output = flow.worker == service.publisher() && !service.consumer.outputs.is_empty();
        let is_producer = flow.worker == PRODUCER;
        let stem = match (flow.setting, combination.disruption) {
            _ if combination.position != LastOfKey => return None,
            (Setting::Normal, KilledBefore) if is_output => "output-killed-before-publish",
            (Setting::Normal, KilledAfter) if is_output => "output-killed-after-publish",
            (Setting::Normal, Error) if is_output => "output-refused",
            (Setting::Normal, Outage) if is_output => "output-outage",
            (Setting::Normal, KilledBefore) if is_producer => "producer-killed-before-publish",
            (Setting::Normal, KilledAfter) if is_producer => "producer-killed-after-publish",
            (Setting::Redrive, KilledBefore) => "redrive-killed-before-publish",
            (Setting::Redrive, KilledAfter) => "redrive-killed-after-publish",
            (Setting::Poison, Error) => "dlq-refused",
            _ => return None,
        };
        id_among(stem, flow.first_of(Operation::Publish), combination.step)
    }

    fn call_id(&self, combination: Combination) -> Option<ReleasedId> {
        let Combination { step, disruption, position } = combination;
        let interaction = &self.flow.steps[step].interaction;
        let is_write = interaction.operation == Operation::Call;
        let each = self.flow.select(|other| has_same_server(other, interaction));
        let first = Vec::from_iter(self.flow.first_change(step));
        let (suffix, steps) = match disruption {
            _ if position != LastOfKey || !matches!(self.flow.setting, Setting::Normal) => {
                return None;
            }
            Error => ("fails", each),
            KilledBefore | KilledAfter | ResponseLost if is_write => (disruption.name(), each),
            Disconnected => ("request-lost", first),
            Timeout | RateLimited | Outage => (disruption.name(), first),
            _ => return None,
        };
        id_among(&format!("http-{}-{suffix}", interaction.object), steps, step)
    }
}
