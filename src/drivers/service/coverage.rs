//! Accounts for every combination of a run of `try`, and tells what was not tested.

use std::collections::{BTreeMap, BTreeSet};

use super::matrix::{Matrix, Obstacle, Status};
use super::scenarios::Scenarios;
use super::selection::{Choice, Entry};
use super::steps::MAX_REPETITIONS;
use crate::checks::format_count;
use crate::drivers::generated::scenario::CONSUMER;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::names::{Cause, Outcome, serialized_name};
use crate::verdict::CellReport;

pub(super) const MATRIX_FILE: &str = "matrix.tsv";
const MAX_LISTED_INTERACTIONS: usize = 8;

pub(super) struct Coverage<'a> {
    pub scenarios: Scenarios<'a>,
    pub entries: &'a [Entry],
    pub cells: &'a [CellReport],
}

impl Coverage<'_> {
    fn cell_of(&self, entry: &Entry) -> Option<&CellReport> {
        let scenario = format!("try/{}", entry.candidate.scenario.id);
        self.cells.iter().find(|cell| cell.scenario == scenario)
    }

    fn matrices(&self) -> Vec<Matrix<'_>> {
        Matrix::all(self.scenarios.service, self.scenarios.traffic)
    }

    /// One line for each gap. Skipped cells are left out, because the report lists them.
    pub(super) fn untested(&self) -> Vec<String> {
        let mut reasons = self.scenarios.missing_workloads();
        for matrix in self.matrices() {
            for status in matrix.combinations().into_iter().map(|one| matrix.status(one)) {
                if let Status::LeftOut(Obstacle::Untested { subject, reason }) = status {
                    reasons.push((subject, reason));
                }
            }
        }
        reasons.extend(self.missing_interactions());
        let mut listed = BTreeSet::new();
        reasons.retain(|gap| listed.insert(*gap));

        let mut gaps = self.scenarios_without_verdict();
        gaps.extend(reasons.iter().map(|(subject, reason)| format!("{subject} ({reason})")));
        gaps.extend(self.untargeted_requests());
        let program = &self.scenarios.service.consumer;
        gaps.push(unseen_effects(!program.http.is_empty(), !program.probes.is_empty()).to_owned());
        gaps
    }

    fn scenarios_without_verdict(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        for (choice, noun, reason) in [
            (Choice::NotSelected, "scenario", "that --only leaves out"),
            (
                Choice::BeyondLimit,
                "scenario",
                "beyond the size of a suite (divide them with --only)",
            ),
            (Choice::Equivalent, "equivalent combination", "(add --thorough; see matrix.tsv)"),
        ] {
            let count = self.entries.iter().filter(|entry| entry.choice == choice).count();
            if count > 0 {
                gaps.push(format!("{} {reason}", format_count(count as u64, noun)));
            }
        }
        let mut undecided = Vec::new();
        let mut cancelled = 0;
        for entry in self.entries.iter().filter(|entry| entry.choice == Choice::Selected) {
            match self.cell_of(entry).map(|cell| (cell.outcome, cell.cause)) {
                None | Some((_, Some(Cause::Cancelled))) => cancelled += 1,
                Some((Outcome::Inconclusive, _)) => undecided.push(&*entry.candidate.scenario.id),
                Some(_) => {}
            }
        }
        if cancelled > 0 {
            gaps.push(format!("{} (the run ended early)", format_count(cancelled, "scenario")));
        }
        if !undecided.is_empty() {
            gaps.push(format!("{} (no verdict)", undecided.join(", ")));
        }
        gaps
    }

    /// What a user may expect to be tested, although the service does not do it or cannot show it.
    fn missing_interactions(&self) -> Vec<(&'static str, &'static str)> {
        let Scenarios { service, traffic } = self.scenarios;
        let interactions = || traffic.normal.steps.iter().map(|step| &step.interaction);
        let lacks = |dependency| interactions().all(|one| one.dependency != dependency);
        let lacks_calls = !service.consumer.http.is_empty() && lacks(Dependency::Http);
        let has_other_topics = !service.for_other_topics().is_empty();
        let has_later_events = service.can_hold_back && service.target_event() < service.events;
        let has_one_message = service.samples.messages.len() <= 1;
        let gaps = [
            (lacks(Dependency::Database), "faults at the database", "no statement was seen"),
            (lacks_calls, "faults at HTTP calls", "no event led to a call"),
            (has_one_message, "code that only other messages reach", "add --samples"),
            (!traffic.acknowledges, "faults at the ACK", "the service acknowledges nothing"),
            (
                !has_later_events,
                "traffic after most faults",
                "needs more samples and the default producer",
            ),
            (
                has_other_topics,
                "other faults on further input topics",
                "only duplicates, crashes and errors are repeated",
            ),
        ];
        gaps.into_iter().filter(|gap| gap.0).map(|(_, subject, reason)| (subject, reason)).collect()
    }

    fn untargeted_requests(&self) -> Vec<String> {
        let Scenarios { service, traffic } = self.scenarios;
        let steps = || traffic.normal.steps.iter();
        let looped = steps().filter(|step| step.nth == MAX_REPETITIONS);
        let unaimed = steps().filter(|step| step.event_near(service.target_event()).is_none());
        let groups: [(Vec<&Interaction>, &str); 4] = [
            (
                traffic.normal.irregular.iter().collect(),
                "only at start-up or shutdown, or not in every run",
            ),
            (
                traffic.sporadic.iter().collect(),
                "only after a fault that is not combined with others",
            ),
            (looped.map(|step| &step.interaction).collect(), "after the eighth for one event"),
            (
                unaimed.map(|step| &step.interaction).collect(),
                "at a chosen event: no event id, so the first was used",
            ),
        ];
        let lines = groups.into_iter().filter(|(interactions, _)| !interactions.is_empty());
        lines.map(|(interactions, reason)| format!("{} ({reason})", list(&interactions))).collect()
    }

    /// The content of [`MATRIX_FILE`].
    pub(super) fn table(&self) -> String {
        let entries: BTreeMap<&String, &Entry> =
            self.entries.iter().map(|entry| (&entry.candidate.name, entry)).collect();
        let id_of = |name: String| {
            entries.get(&name).map_or(name.clone(), |entry| entry.candidate.scenario.id.clone())
        };
        let mut table = String::from("combination\tresult\tscenario or reason\n");
        for matrix in self.matrices() {
            for combination in matrix.combinations() {
                let name = matrix.name(combination);
                let cell = entries.get(&name).and_then(|entry| self.cell_of(entry));
                let result = match (cell, matrix.status(combination)) {
                    (Some(cell), _) => {
                        format!("{}\t{}", serialized_name(&cell.outcome), id_of(name.clone()))
                    }
                    (None, Status::Runs) => format!("not run\t{}", id_of(name.clone())),
                    (None, Status::EquivalentTo(other)) => {
                        format!("equivalent\t{}", id_of(matrix.name(other)))
                    }
                    (None, Status::LeftOut(Obstacle::CannotOccur(reason))) => {
                        format!("cannot occur\t{reason}")
                    }
                    (None, Status::LeftOut(Obstacle::Untested { reason, .. })) => {
                        format!("not tested\t{reason}")
                    }
                };
                table += &format!("{name}\t{result}\n");
            }
        }
        table
    }
}

/// A commit goes without saying beside its write.
fn list(interactions: &[&Interaction]) -> String {
    let has_write = interactions.iter().any(|one| one.operation == Operation::Write);
    let shown = interactions.iter().filter(|one| !has_write || one.operation != Operation::Commit);
    let describe = |one: &&Interaction| match one.worker.as_str() {
        CONSUMER => one.to_string(),
        worker => format!("{one} by the {worker}"),
    };
    let names = Vec::from_iter(shown.map(describe).collect::<BTreeSet<_>>());
    match names.split_at_checked(MAX_LISTED_INTERACTIONS) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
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
