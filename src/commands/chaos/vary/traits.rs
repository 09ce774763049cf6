//! The calls, options, faults and topologies of one case, and those of all that a search can draw.

use std::collections::BTreeSet;
use std::fmt;

use super::case::{Case, OptionGroup};
use super::space::Space;
use crate::checks::spec::interaction::Action as Handling;
use crate::checks::spec::script::{Action, Shape, Step};
use crate::names::serialized_name;
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::vary::Mode;
use crate::wire::catalog::{self, Needs, RequestKind};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trait {
    Call(Action),
    /// The name of a client option.
    Option(String),
    /// A disconnect or a server step.
    Fault(Action),
    /// The method of a disrupted request.
    Request(String),
    /// What happens to a disrupted request.
    Handling(Handling),
    /// The error that a disrupted request gets.
    Error(String),
    Shape(Shape),
    Topology(Topology),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topology {
    /// By the name of its capability.
    Subscription(&'static str),
    Cluster,
    SeveralTopics,
    SeveralPartitions,
    SeveralConsumers,
    DeadLetterPolicy,
}

impl fmt::Display for Trait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(action) | Self::Fault(action) => fmt::Display::fmt(action, f),
            Self::Option(name) | Self::Request(name) | Self::Error(name) => f.pad(name),
            Self::Handling(handling) => f.pad(&serialized_name(handling)),
            Self::Shape(shape) => f.pad(&serialized_name(shape)),
            Self::Topology(topology) => f.pad(match topology {
                Topology::Subscription(name) => name,
                Topology::Cluster => "cluster",
                Topology::SeveralTopics => "several topics",
                Topology::SeveralPartitions => "several partitions",
                Topology::SeveralConsumers => "several consumers",
                Topology::DeadLetterPolicy => "DLQ policy",
            }),
        }
    }
}

pub(super) fn of_step(step: &Step) -> BTreeSet<Trait> {
    let mut traits = BTreeSet::from_iter(of_action(step.action));
    traits.extend(step.shape.map(Trait::Shape));
    if let Some(fault) = &step.fault {
        traits.extend([Trait::Request(fault.method.clone()), Trait::Handling(fault.action)]);
        traits.extend(fault.error.clone().map(Trait::Error));
    }
    traits
}

pub(super) fn of_case(case: &Case) -> BTreeSet<Trait> {
    let mut traits: BTreeSet<Trait> = case.steps.iter().flat_map(of_step).collect();
    traits.extend(of_options(&case.options()));
    traits.insert(of_subscription(case.subscription));
    traits.extend(present([
        (Topology::Cluster, case.nodes > 1),
        (Topology::SeveralTopics, case.topics > 1),
        (Topology::SeveralPartitions, case.partitions > 1),
        (Topology::SeveralConsumers, case.most_consumers() > 1),
        (Topology::DeadLetterPolicy, case.max_deliveries.is_some()),
    ]));
    traits
}

pub(super) fn of_space(space: &Space) -> BTreeSet<Trait> {
    let mut actions = space.actions();
    let mut traits = BTreeSet::new();
    if space.allows(Mode::Faults) {
        actions.extend([Action::StopBroker, Action::StartBroker, Action::RollBrokers]);
        actions.extend(space.has_clusters().then_some(Action::MoveCoordinator));
        traits.extend(Handling::IN_SCRIPTS.map(Trait::Handling));
        for request in catalog::requests(space.broker) {
            let is_caused = |call: &Action| call.is_required() || actions.contains(call);
            if can_make(space, request) && request.caused_by.iter().any(is_caused) {
                traits.insert(Trait::Request(request.method.to_owned()));
                traits
                    .extend(request.errors.iter().map(|error| Trait::Error(error.name.to_owned())));
            }
        }
    }
    traits.extend(actions.into_iter().filter_map(of_action));
    let features = space.spec.features.values();
    let features =
        features.filter(|feature| feature.only_in.iter().all(|mode| space.allows(*mode)));
    for options in features.map(OptionGroup::of).chain([space.base(), space.fixed.clone()]) {
        traits.extend(of_options(&options));
    }
    traits.extend(space.shapes().into_iter().map(Trait::Shape));
    traits.extend(space.subscriptions().into_iter().map(of_subscription));
    traits.extend(present([
        (Topology::Cluster, space.has_clusters()),
        (Topology::SeveralTopics, space.allows(Mode::SeveralTopics)),
        (Topology::SeveralPartitions, true),
        (Topology::SeveralConsumers, space.allows(Mode::SeveralConsumers)),
        (Topology::DeadLetterPolicy, space.allows(Mode::DeadLetterPolicy)),
    ]));
    traits
}

fn can_make(space: &Space, request: &RequestKind) -> bool {
    match request.needs {
        Needs::Nothing | Needs::Offsets | Needs::ClassicGroup => true,
        Needs::Transactions => space.allows(Mode::Transactions),
        Needs::ConsumerGroup => space.capabilities.contains("consumer_protocol"),
        Needs::ShareGroup => space.allows(Mode::ShareGroup),
    }
}

fn of_action(action: Action) -> Option<Trait> {
    match action {
        Action::Wait | Action::Heal | Action::Disrupt => None,
        _ if action.is_fault() => Some(Trait::Fault(action)),
        _ => Some(Trait::Call(action)),
    }
}

fn of_options(options: &OptionGroup) -> impl Iterator<Item = Trait> {
    options.entries().map(|(_, name, _)| Trait::Option(name.to_owned()))
}

fn of_subscription(kind: SubscriptionType) -> Trait {
    Trait::Topology(Topology::Subscription(kind.capability()))
}

fn present(topologies: [(Topology, bool); 5]) -> impl Iterator<Item = Trait> {
    topologies
        .into_iter()
        .filter(|(_, is_present)| *is_present)
        .map(|(one, _)| Trait::Topology(one))
}
