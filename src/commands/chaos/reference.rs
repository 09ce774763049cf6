//! Configures the reference consumer and producer for `chaos`, and chooses the checks that fit the
//! consumer's pattern.

use std::collections::BTreeMap;

use crate::checks::events::agrees::AgreesSpec;
use crate::checks::events::charges::ChargesSpec;
use crate::checks::events::conserved::ConservedSpec;
use crate::checks::events::dead_letters::{DeadLettersSpec, Fidelity};
use crate::checks::events::drained::DrainedSpec;
use crate::checks::events::effects::EffectsSpec;
use crate::checks::events::issued::IssuedSpec;
use crate::checks::events::order::{OrderBy, OrderSpec};
use crate::checks::events::reads::ReadsSpec;
use crate::checks::events::sums::SumsSpec;
use crate::checks::spec::chaos::StepKind;
use crate::checks::{Bound, CheckSpec};
use crate::commands::generated::scenario::{
    CONSUMER, PRODUCER, Scenario, failing_consumer, worker,
};
use crate::names::{BrokerKind, EventSet, Role};
use crate::suite::definition::control_spec::Defect;
use crate::suite::definition::handler::{EventSelector, HandlerAction};
use crate::suite::definition::model::{
    PaymentProviderSpec, ResourcePresence, SubscriptionType, WorkerSpec,
};
use crate::suite::definition::vocabulary::PATTERN_WITHOUT_DATABASE;

/// The patterns that handle the events of a key in order, and that can do so in batches.
const SEQUENTIAL_PATTERNS: [&str; 7] = [
    "inbox",
    "inbox-before",
    "inbox-after",
    "find-then-insert",
    "no-inbox",
    "unguarded",
    "ack-then-effect",
];

type Options = BTreeMap<String, String>;
type Defaults = Vec<(&'static str, String)>;

#[derive(Clone)]
pub(crate) struct ReferenceWorkers {
    pub broker: BrokerKind,
    pub pattern: String,
    pub subscription: SubscriptionType,
    pub payload_bytes: u32,
    /// The most events in one transaction.
    pub batch: Option<u32>,
    pub consumer_options: Options,
    pub producer_options: Options,
    pub has_poison: bool,
    /// Whether every selected worker has the `batched_handling` capability.
    pub can_batch: bool,
}

impl ReferenceWorkers {
    pub(super) fn base_scenario(&self, id: &str, events: u32, has_faults: bool) -> Scenario {
        let mut scenario = Scenario::new(id, self.broker, "work", self.subscription, events);
        scenario.workload.payload_bytes = self.payload_bytes;
        scenario.checks = self.checks(events);
        let mut consumer = worker(Role::Consumer);
        if self.has_poison {
            consumer = failing_consumer(EventSelector::Poison, HandlerAction::FailForGood, 3);
            scenario.set_dlq(ResourcePresence::Created, ResourcePresence::Created);
        }
        consumer.pattern = Some(self.pattern.clone());
        let mut producer = worker(Role::Producer);
        let (consumer_defaults, producer_defaults) = self.default_options();
        self.set_options(&mut consumer, consumer_defaults, &self.consumer_options);
        self.set_options(&mut producer, producer_defaults, &self.producer_options);
        scenario.workers.extend([(CONSUMER, consumer), (PRODUCER, producer)]);
        if self.pattern.starts_with("charge") {
            scenario.topology.provider = Some(PaymentProviderSpec { silent: None, late: None });
        }
        // The default control needs a `chaos` fault, changes the consumer to this pattern, and is
        // caught by a missing effect.
        if !has_faults || self.pattern == PATTERN_WITHOUT_DATABASE || self.may_skip_effects() {
            let affected = self.processed_events();
            let change =
                scenario.add_control("two-effects", Defect::WrongExpectation, "effects", affected);
            change.checks = vec![self.effects_check(Bound::Exactly(2))];
        }
        scenario
    }

    /// Whether a schedule has this kind of fault by default. A correct worker must pass it.
    pub(super) fn allows(&self, kind: StepKind) -> bool {
        match kind {
            StepKind::SqlError | StepKind::Outage => self.pattern != PATTERN_WITHOUT_DATABASE,
            // After a refused dead letter, a client's producer may stay unusable.
            StepKind::Refuse => !self.has_poison,
            // A purged inbox has forgotten an old event.
            StepKind::Duplicate => !self.consumer_options.contains_key("inbox_keep_ms"),
            _ => true,
        }
    }

    fn set_options(&self, spec: &mut WorkerSpec, defaults: Defaults, given: &Options) {
        let defaults = defaults.into_iter().map(|(name, value)| (name.to_owned(), value));
        let mut options: Options = defaults.collect();
        options.extend(given.clone());
        if !options.is_empty() {
            spec.options.insert(self.broker, options);
        }
    }

    /// The options of the consumer and the producer, for fast recovery and for batching.
    fn default_options(&self) -> (Defaults, Defaults) {
        let number = |name: &'static str, value: u32| (name, value.to_string());
        let mut consumer = match self.broker {
            _ if !self.can_batch => return (Vec::new(), Vec::new()),
            BrokerKind::Kafka => {
                vec![number("socket.timeout.ms", 5000), number("reconnect.backoff.max.ms", 500)]
            }
            BrokerKind::Pulsar => vec![number("operation_retry_delay_ms", 200)],
        };
        let mut producer = consumer.clone();
        if let Some(events) = self.batch.or(self.is_batching().then_some(1)) {
            consumer.push(number("batch_events", events));
        }
        if self.batch.is_some() && self.is_batching() {
            consumer.push(("report", String::from("deliveries")));
            producer.push(number("publish_window", 5000));
            if self.broker == BrokerKind::Kafka {
                consumer.push(number("fetch.queue.backoff.ms", 10));
                consumer.push(number("queued.min.messages", 10_000));
                producer.push(number("linger.ms", 20));
            } else if self.subscription != SubscriptionType::KeyShared {
                // A producer batch has no key.
                producer.push(number("batch_size", 250));
                producer.push(number("batch_timeout_ms", 20));
            }
        }
        (consumer, producer)
    }

    /// Even with batches of one, the batching consumer keeps order when the database fails.
    fn is_batching(&self) -> bool {
        self.can_batch && self.is_sequential()
    }

    fn is_sequential(&self) -> bool {
        SEQUENTIAL_PATTERNS.contains(&self.pattern.as_str())
            && !self.consumer_options.contains_key("handler_threads")
    }

    fn checks(&self, events: u32) -> Vec<CheckSpec> {
        let effects = if self.may_skip_effects() { Bound::AtMost(1) } else { Bound::Exactly(1) };
        let mut checks = vec![
            self.effects_check(effects),
            CheckSpec::Conserved(ConservedSpec {}),
            CheckSpec::Drained(DrainedSpec {}),
            CheckSpec::Reads(ReadsSpec {}),
        ];
        checks.extend(self.pattern_check());
        // A Pulsar consumer that nacks after a database error gives up order, and so does a
        // failover subscription when its active consumer changes.
        let keeps_order = match self.broker {
            BrokerKind::Kafka => self.is_sequential(),
            BrokerKind::Pulsar => {
                self.is_batching() && self.subscription == SubscriptionType::KeyShared
            }
        };
        if keeps_order && events >= 4 {
            checks.push(CheckSpec::Order(OrderSpec { by: OrderBy::FirstEffect }));
        }
        if self.has_poison {
            checks.push(CheckSpec::DeadLetters(DeadLettersSpec {
                of: EventSet::Poison,
                copies: Bound::AtLeast(1),
                fidelity: Fidelity::Id,
                carries: BTreeMap::new(),
                keeps: Vec::new(),
            }));
        }
        checks
    }

    fn effects_check(&self, count: Bound) -> CheckSpec {
        CheckSpec::Effects(EffectsSpec { of: self.processed_events(), count, after: None })
    }

    /// The events that must have an effect.
    fn processed_events(&self) -> EventSet {
        if self.has_poison { EventSet::Healthy } else { EventSet::All }
    }

    /// The check for what the pattern writes in addition to its effects.
    fn pattern_check(&self) -> Option<CheckSpec> {
        Some(match self.pattern.as_str() {
            "charge" | "charge-without-key" => CheckSpec::Charges(ChargesSpec {
                of: self.processed_events(),
                count: Bound::Exactly(1),
            }),
            "limited-issue"
            | "read-then-issue"
            | "issue-without-inbox"
            | "charge-and-refund"
            | "charge-without-refund" => {
                let stock = self.consumer_options.get("stock")?.parse().ok()?;
                CheckSpec::Issued(IssuedSpec { stock })
            }
            "snapshot" | "last-arrival" => CheckSpec::Agrees(AgreesSpec {}),
            "batch" | "batch-ack-first" | "log-apart" | "log-merged" => {
                CheckSpec::Sums(SumsSpec {})
            }
            _ => return None,
        })
    }

    /// Whether the pattern records an event as rejected or superseded, without an effect.
    fn may_skip_effects(&self) -> bool {
        matches!(self.pattern_check(), Some(CheckSpec::Issued(_) | CheckSpec::Agrees(_)))
    }
}
