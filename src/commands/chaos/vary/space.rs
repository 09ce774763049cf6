//! The calls and options that seeds can draw: those that every tested version of the client has.

mod fixed;
mod limits;

use std::collections::BTreeSet;

pub(super) use self::limits::LimitRange;
use super::case::{OptionGroup, PARTITION_DISCOVERY};
use super::resolve::WorkerError;
use super::swarm::Limit;
use crate::checks::spec::script::{Action, CAPABILITY, Shape, TOPICS_CAPABILITY};
use crate::names::BrokerKind;
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::vary::{Mode, Order, VarySpec};

/// The steps that need no entry in a manifest's `calls`, except those that affect a whole server.
const ALWAYS_AVAILABLE: [Action; 13] = [
    Action::Send,
    Action::Receive,
    Action::Ack,
    Action::Commit,
    Action::CloseProducer,
    Action::OpenConsumer,
    Action::CloseConsumer,
    Action::Disconnect,
    Action::Disrupt,
    Action::MoveLeader,
    Action::AddPartition,
    Action::Unload,
    Action::TerminateDeadLetterTopics,
];
const TRANSACTION_CALLS: [Action; 3] =
    [Action::BeginTransaction, Action::CommitTransaction, Action::AbortTransaction];
const SHAPES: [Shape; 7] = [
    Shape::Keyless,
    Shape::OneKey,
    Shape::Empty,
    Shape::Tombstone,
    Shape::ManyHeaders,
    Shape::Compressible,
    Shape::Incompressible,
];

/// What every tested version of the broker can do.
#[derive(Debug, Clone, Copy)]
pub(super) struct Servers {
    pub(super) has_share_groups: bool,
    /// Whether two versions of the broker are compared, so that a rolling restart is an upgrade.
    pub(super) upgrades: bool,
}

pub(super) struct Space {
    pub(super) broker: BrokerKind,
    pub(super) spec: VarySpec,
    pub(super) capabilities: BTreeSet<String>,
    pub(super) servers: Servers,
    pub(super) orders: Vec<Order>,
    /// The user's own options, and the limits among them.
    pub(super) fixed: OptionGroup,
    pub(super) fixed_limits: Vec<Limit>,
    /// The modes in which the user's options are invalid.
    forbidden: BTreeSet<Mode>,
    has_only_share_groups: bool,
}

impl Space {
    /// The versions belong to one manifest, so they have the same `vary` section.
    pub(super) fn common_to(
        broker: BrokerKind,
        subject: &ClientManifest,
        reference: Option<&ClientManifest>,
    ) -> Result<Self, WorkerError> {
        let versions: Vec<&ClientManifest> = [subject].into_iter().chain(reference).collect();
        let mut capabilities: BTreeSet<String> = subject.capabilities.iter().cloned().collect();
        capabilities
            .retain(|name| versions.iter().all(|client| client.capabilities.contains(name)));
        let Some(mut spec) = subject.vary.clone().filter(|_| capabilities.contains(CAPABILITY))
        else {
            return Err(WorkerError::Unsupported { library: subject.library.clone() });
        };
        let has_option =
            |name: &str| versions.iter().all(|client| client.missing_option(name).is_none());
        spec.producer.retain(|name, _| has_option(name));
        spec.consumer.retain(|name, _| has_option(name));
        spec.features.retain(|_, feature| {
            let mut options = feature.producer.keys().chain(feature.consumer.keys());
            options.all(|name| has_option(name))
                && feature.needs.iter().all(|name| capabilities.contains(name))
        });
        let can_resume = spec.calls.contains(&Action::Resume);
        spec.calls.retain(|call| match call {
            Action::Nack | Action::NackId => {
                capabilities.contains("negative_ack") || capabilities.contains("share_groups")
            }
            Action::AckCumulative => capabilities.contains("cumulative_ack"),
            Action::Retry => capabilities.contains("retry_topic"),
            Action::Pause => can_resume,
            _ => true,
        });
        Ok(Self {
            broker,
            // The manifest's validation has parsed every order.
            orders: spec.orders.iter().filter_map(|text| Order::parse(text)).collect(),
            spec,
            capabilities,
            servers: Servers { has_share_groups: true, upgrades: false },
            fixed: OptionGroup::default(),
            fixed_limits: Vec::new(),
            forbidden: BTreeSet::new(),
            has_only_share_groups: false,
        })
    }

    /// Leaves out a capability of the client that a tested broker lacks, with its features.
    pub(super) fn remove_capability(&mut self, name: &str) {
        self.capabilities.remove(name);
        self.spec.features.retain(|_, feature| feature.needs.iter().all(|needed| needed != name));
    }

    /// The options of every seed, as the manifest declares them.
    pub(super) fn base(&self) -> OptionGroup {
        OptionGroup { producer: self.spec.producer.clone(), consumer: self.spec.consumer.clone() }
    }

    /// Whether either of two features excludes the other.
    pub(super) fn conflict(&self, first: &str, second: &str) -> bool {
        let excludes = |one: &str, other: &str| {
            self.spec.features[one].excludes.iter().any(|name| name == other)
        };
        excludes(first, second) || excludes(second, first)
    }

    pub(super) fn allows(&self, mode: Mode) -> bool {
        let calls = &self.spec.calls;
        let is_supported = match mode {
            Mode::Transactions => TRANSACTION_CALLS.iter().all(|call| calls.contains(call)),
            Mode::ShareGroup => {
                self.servers.has_share_groups
                    && self.capabilities.contains("share_groups")
                    && calls.contains(&Action::Reject)
            }
            Mode::ManualAssignment => calls.contains(&Action::Assign),
            Mode::DeadLetterPolicy => match self.broker {
                BrokerKind::Kafka => false,
                BrokerKind::Pulsar => self.capabilities.contains("dead_letter_policy"),
            },
            Mode::SeveralTopics => self.capabilities.contains(TOPICS_CAPABILITY),
            Mode::SeveralConsumers | Mode::Faults => true,
        };
        is_supported && !self.forbidden.contains(&mode)
    }

    pub(super) fn has_clusters(&self) -> bool {
        match self.broker {
            BrokerKind::Kafka => true,
            BrokerKind::Pulsar => false,
        }
    }

    /// On Kafka, `shared` is a consumer group.
    pub(super) fn subscriptions(&self) -> Vec<SubscriptionType> {
        use SubscriptionType::{Exclusive, Failover, KeyShared, ShareGroup, Shared};
        match self.broker {
            BrokerKind::Kafka if !self.allows(Mode::ShareGroup) => vec![Shared],
            BrokerKind::Kafka if self.has_only_share_groups => vec![ShareGroup],
            BrokerKind::Kafka => vec![Shared, ShareGroup],
            BrokerKind::Pulsar => {
                let kinds = [Shared, KeyShared, Failover, Exclusive].into_iter();
                kinds.filter(|kind| self.capabilities.contains(kind.capability())).collect()
            }
        }
    }

    pub(super) fn shapes(&self) -> Vec<Shape> {
        let has_all = self.capabilities.contains(TOPICS_CAPABILITY);
        SHAPES.into_iter().filter(|shape| has_all || !shape.needs_topics_capability()).collect()
    }

    /// The calls and faults that a seed can turn on.
    pub(super) fn actions(&self) -> BTreeSet<Action> {
        let listed = self.spec.calls.iter().copied().chain(ALWAYS_AVAILABLE);
        listed.filter(|action| self.can_use(*action)).collect()
    }

    fn can_use(&self, action: Action) -> bool {
        let is_available = action.is_available(self.broker, false)
            || action.is_available(self.broker, self.allows(Mode::ShareGroup));
        let has_prerequisite = match (action, self.broker) {
            (Action::Assign, _) => self.allows(Mode::ManualAssignment),
            (Action::AddPartition, BrokerKind::Pulsar) => {
                let features = self.spec.features.values().map(|feature| &feature.consumer);
                let mut groups = features.chain([&self.spec.consumer, &self.fixed.consumer]);
                groups.any(|options| options.contains_key(PARTITION_DISCOVERY))
            }
            _ if action.is_transactional() => self.allows(Mode::Transactions),
            _ if action.needs_cluster() => self.has_clusters(),
            _ => !action.needs_dead_letter_policy() || self.allows(Mode::DeadLetterPolicy),
        };
        is_available && has_prerequisite && (!action.is_fault() || self.allows(Mode::Faults))
    }
}
