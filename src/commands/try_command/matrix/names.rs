//! The name and the title of a combination. A name has the form
//! `[ROLE-]DISRUPTION-OPERATION[-SERVER][-OBJECT][-POSITION]`, so it survives an edit of the
//! service.

use std::collections::BTreeSet;

use super::{Combination, Disruption, Matrix, Position, Setting};
use crate::checks::spec::interaction::InteractionFault;
use crate::commands::try_command::description::Service;
use crate::commands::try_command::scenarios::FILTERED_KILLED;
use crate::commands::try_command::scenarios::interrupted::{
    EVICTED, KILLED_AGAIN, RETRY_OVERTAKEN,
};
use crate::commands::try_command::scenarios::overlaps::OVERLAP_PREFIX;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::wire::postgres::fallback::READ_COMMANDS;

pub(in crate::commands::try_command) const POISON_PREFIX: &str = "dlq-";
pub(in crate::commands::try_command) const REDRIVE_PREFIX: &str = "redrive-";
pub(in crate::commands::try_command) const RECOVERY_PREFIX: &str = "recovery-";
pub(in crate::commands::try_command) const START_UP_PREFIX: &str = "start-up-";
/// The scenarios that depend on the topics between services, which only a run shows.
const LATE_STEMS: [&str; 4] = ["published-twice-", "old-event-", "replay-", "broker-restart"];

/// Whether a value of `--only` can select names that start with `prefix`.
pub(in crate::commands::try_command) fn overlaps(selector: &str, prefix: &str) -> bool {
    selector.starts_with(prefix) || prefix.starts_with(selector)
}

/// Whether the start of a name is long enough to include its disruption.
pub(in crate::commands::try_command) fn has_disruption(stem: &str) -> bool {
    let words = format!("-{stem}-");
    Disruption::ALL.iter().any(|one| words.contains(&format!("-{}-", one.name())))
}

/// The scenarios of a role that only an option adds.
struct OptionalRole {
    prefix: &'static str,
    option: &'static str,
    is_present: bool,
}

fn optional_roles(service: &Service) -> [OptionalRole; 4] {
    let roles = [
        (POISON_PREFIX, "--poison", service.consumer.poison.is_some()),
        (REDRIVE_PREFIX, "--redrive", service.redriver.is_some()),
        ("relay-", "--relay", service.relay.is_some()),
        ("producer-", "--producer", service.producer.is_some()),
    ];
    roles.map(|(prefix, option, is_present)| OptionalRole { prefix, option, is_present })
}

/// The absent option that would add scenarios whose names start with this.
pub(in crate::commands::try_command) fn missing_option(
    selector: &str,
    service: &Service,
) -> Option<&'static str> {
    let mut absent = optional_roles(service).into_iter().filter(|role| !role.is_present);
    absent.find(|role| overlaps(selector, role.prefix)).map(|role| role.option)
}

/// Whether the service could have a scenario whose name starts with this.
pub(in crate::commands::try_command) fn is_possible(selector: &str, service: &Service) -> bool {
    let has_inner_topics = service.is_pipeline() || service.takes_requests();
    let observed_stems = [OVERLAP_PREFIX, EVICTED, KILLED_AGAIN, RETRY_OVERTAKEN, FILTERED_KILLED];
    if observed_stems.iter().any(|stem| overlaps(selector, stem))
        || has_inner_topics && LATE_STEMS.iter().any(|stem| overlaps(selector, stem))
    {
        return true;
    }
    let mut roles = vec![String::new(), RECOVERY_PREFIX.to_owned(), START_UP_PREFIX.to_owned()];
    let present = optional_roles(service).into_iter().filter(|role| role.is_present);
    roles.extend(present.map(|role| role.prefix.to_owned()));
    if service.is_pipeline() {
        roles.retain(|role| !role.is_empty());
        for (name, _) in service.members() {
            roles.extend(
                ["", POISON_PREFIX, RECOVERY_PREFIX].map(|start| format!("{start}{name}-")),
            );
        }
    }
    let dependencies = [Dependency::Broker, Dependency::Database, Dependency::Http];
    let mut operations = dependencies.into_iter().flat_map(Dependency::operations);
    operations.any(|operation| {
        let stems = Disruption::ALL.map(|one| format!("{}-{}-", one.name(), name_of(*operation)));
        roles
            .iter()
            .any(|role| stems.iter().any(|stem| overlaps(selector, &format!("{role}{stem}"))))
    })
}

impl Position {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::LastOfKey => "last",
            Self::WithSuccessors => "early",
            Self::Backlog => "backlog",
            Self::NewGroup => "new-group",
        }
    }
}

pub(super) fn name_of(operation: Operation) -> &'static str {
    match operation {
        Operation::Deliver => "delivery",
        Operation::Acknowledge => "ack",
        Operation::Publish => "publish",
        Operation::Read => "read",
        Operation::Write => "write",
        Operation::Commit => "commit",
        Operation::Call => "call",
    }
}

/// Joins the words of these parts into a name.
pub(in crate::commands::try_command) fn join(parts: &[&str]) -> String {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && character != '_';
    let words = parts.iter().flat_map(|part| part.split(is_separator));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-").to_ascii_lowercase()
}

impl Matrix<'_> {
    fn is_only_service(&self) -> bool {
        self.flow.worker == self.service.entry && !self.service.is_pipeline()
    }

    pub(in crate::commands::try_command) fn name(&self, combination: Combination) -> String {
        let step = self.step(combination);
        let interaction = &step.interaction;
        let role = match self.flow.setting {
            Setting::Normal if self.is_only_service() => "",
            Setting::Normal => self.flow.worker,
            Setting::Poison => POISON_PREFIX,
            Setting::Redrive => REDRIVE_PREFIX,
            Setting::Recovery(_) => RECOVERY_PREFIX,
            Setting::StartUp(_) => START_UP_PREFIX,
        };
        let is_shared_prefix = self.service.is_pipeline() && self.flow.is_detour();
        let service = if is_shared_prefix { self.flow.worker } else { "" };
        let role = format!("{role}{service}");
        let object = match (interaction.dependency, interaction.operation) {
            (Dependency::Broker, Operation::Commit) => "transaction",
            _ => interaction.object.trim_start_matches("{topic}"),
        };
        let server = interaction.server.as_str();
        // A store can have several commands that read the same object.
        let is_plain_read = interaction.operation == Operation::Read
            && server.is_empty()
            && !READ_COMMANDS.contains(&interaction.method.as_str());
        let method = if is_plain_read { "" } else { &interaction.method };
        let number = self.number(combination.step);
        let number = if number > 1 { number.to_string() } else { String::new() };
        let position =
            if combination.has_usual_position() { "" } else { combination.position.name() };
        let operation = name_of(interaction.operation);
        let variant = self.variant(interaction);
        let parts = [
            role.as_str(),
            combination.disruption.name(),
            operation,
            server,
            object,
            &variant,
            method,
            &number,
            position,
        ];
        join_words(&parts)
    }

    /// The steps of single statements are numbered after the other steps of their interaction, and
    /// those of every event first. A rarer statement thus takes no name from the usual request.
    fn number(&self, index: usize) -> usize {
        let steps = &self.flow.steps;
        if steps[index].interaction.statement.is_empty() {
            return steps[index].nth as usize;
        }
        let rank = |index: usize| {
            let step = steps[index];
            (!step.interaction.statement.is_empty(), !step.is_per_event, index)
        };
        let interaction = steps[index].interaction.without_statement();
        let is_namesake =
            |other: &usize| steps[*other].interaction.without_statement() == interaction;
        (0..steps.len()).filter(is_namesake).filter(|other| rank(*other) <= rank(index)).count()
    }

    /// Tells apart a store's objects that differ only in punctuation or case, as `a` and `a:*` do.
    fn variant(&self, interaction: &Interaction) -> String {
        let others = self.flow.steps.iter().map(|step| &step.interaction);
        let namesakes = others.filter(|other| {
            other.is_with_store()
                && other.server == interaction.server
                && other.object < interaction.object
                && join_words(&[&other.object]) == join_words(&[&interaction.object])
        });
        match BTreeSet::from_iter(namesakes.map(|other| &other.object)).len() {
            0 => String::new(),
            earlier => format!("v{}", earlier + 1),
        }
    }

    pub(in crate::commands::try_command) fn title(
        &self,
        combination: Combination,
        fault: &InteractionFault,
    ) -> String {
        let position = match combination.position {
            _ if !matches!(self.flow.setting, Setting::Normal) => "",
            Position::WithSuccessors => ", with later events of its key behind it",
            Position::Backlog if combination.disruption == Disruption::Slow => {
                ", while a second instance works on"
            }
            Position::Backlog if !combination.has_usual_position() => {
                ", with several partitions in one poll"
            }
            Position::NewGroup => ", at a new group's first event",
            Position::LastOfKey | Position::Backlog => "",
        };
        let role = match self.flow.setting {
            Setting::Recovery(prelude) => format!(" (after {})", prelude.0.id),
            Setting::StartUp(_) => String::from(", while the service starts again"),
            Setting::Poison => String::from(" (poison message)"),
            _ if self.is_only_service() => String::new(),
            _ => format!(" ({})", self.flow.worker),
        };
        format!("{}{position}{role}", combination.disruption.title(fault))
    }
}

fn join_words(parts: &[&str]) -> String {
    join(parts)
}
