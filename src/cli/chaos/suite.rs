//! Turns the options of `chaos` into ordinary suites: seeded ones, and ones with explicit steps.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::options::Options;
use super::shrink::{Case, SMALL};
use crate::cli::attempt::{Service, service_scenario};
use crate::cli::generated::{block, merge};
use crate::names::BrokerKind;
use crate::spec::chaos::{COVERING_STEPS, MOST_STEPS};
use crate::spec::time::Time;
use crate::suite::manifest::Manifest;
use crate::suite::vocabulary::WITHOUT_DATABASE;

const DEFAULT_DURATION_MS: u64 = 30_000;
const DEFAULT_INTERVAL_MS: u64 = 50;
const DEFAULT_KEYS: u32 = 1024;
/// The `order` check needs two events of a key, also in a run that is interrupted early.
const KEYS_REPEAT_MS: u64 = 8000;
/// Keeps a small workload running until a step with a `delay` is due.
const TIMED_STEP_MS: u64 = 5000;
/// The patterns that handle the events of a key in order, and that can do so in batches.
const PLAIN_PATTERNS: [&str; 7] = [
    "inbox",
    "inbox-before",
    "inbox-after",
    "find-then-insert",
    "no-inbox",
    "unguarded",
    "ack-then-effect",
];

pub(super) struct Generator<'a> {
    pub(super) options: &'a Options,
    pub(super) service: Option<Service>,
    broker: BrokerKind,
    events: u32,
    duration_ms: Option<u64>,
    /// Whether every selected worker has the `batched_handling` capability.
    can_batch: bool,
}

impl<'a> Generator<'a> {
    pub(super) fn new(options: &'a Options, workers: &[Manifest]) -> Result<Self, String> {
        let Options { shared, service, worker, .. } = options;
        if let Some(option) = service.only_for_try() {
            return Err(format!("`chaos` does not support {option}: remove it, or use `try`"));
        }
        let broker = shared.broker_kind()?;
        let describe = || service.describe(shared, broker, shared.message.clone());
        let service = service.has_service(shared).then(describe).transpose()?;
        let mut clients = workers.iter().filter_map(|manifest| manifest.clients.get(&broker));
        let can_batch = clients.all(|own| own.capabilities.iter().any(|c| c == "batched_handling"));
        let samples = service.as_ref().filter(|own| !own.is_template).map(|own| own.events);
        let duration_ms = options.duration.unwrap_or(DEFAULT_DURATION_MS);
        let paced = duration_ms.div_ceil(DEFAULT_INTERVAL_MS) as u32;
        let events = options.events.or(samples).unwrap_or(paced);
        let lacks_poison = service.as_ref().is_some_and(|own| own.consumer.poison.is_none());
        let mistakes = [
            (
                samples.is_some_and(|samples| events > samples),
                "--events exceeds the number of --samples: add an {event} placeholder to them",
            ),
            (
                options.poison_events.is_some() && lacks_poison,
                "--poison-events needs --poison and --dlq for a service",
            ),
            (
                options.poison_events.is_some_and(|poison| poison > events / 2),
                "--poison-events exceeds half of the events: lower it, or raise --events",
            ),
            (
                options.poison_events.is_some() && worker.option("stock").is_some(),
                "--poison-events cannot be used with a `stock`: every request must be answered",
            ),
            (worker.batch.is_some() && !can_batch, "--batch needs `--workers rust`"),
            (
                worker.subscription.is_some() && broker != BrokerKind::Pulsar,
                "--subscription needs `--broker pulsar`",
            ),
        ];
        if let Some((_, why)) = mistakes.into_iter().find(|(is_made, _)| *is_made) {
            return Err(why.to_owned());
        }
        worker.has_required_option()?;
        let duration_ms = options.duration.or(options.events.is_none().then_some(duration_ms));
        Ok(Self { options, service, broker, events, duration_ms, can_batch })
    }

    /// One scenario for each seed.
    pub(super) fn seeded(&self) -> String {
        let Options { seeds, faults, fault_count, .. } = self.options;
        let scaled = self.duration_ms.map_or(u64::from(self.events) / 16_000, |ms| ms / 4000);
        let count =
            fault_count.map_or(scaled.clamp(COVERING_STEPS.into(), MOST_STEPS.into()), u64::from);
        let scenario = |seed: &u64| {
            let mut chaos = json!({"seed": seed, "count": count});
            if !faults.is_empty() {
                chaos["faults"] = json!(faults);
            }
            (format!("seed-{seed}"), self.scenario(self.events, Some(chaos), self.duration_ms))
        };
        render("chaos", seeds.iter().map(scenario))
    }

    /// One scenario for each case, published at the rate of the seeded run.
    pub(super) fn explicit(&self, cases: &[(String, &Case)]) -> String {
        let scenarios = cases.iter().map(|(id, Case { events, steps })| {
            let scaled = |ms: u64| (ms * u64::from(*events)).div_ceil(self.events.into());
            let is_timed = *events <= SMALL && steps.iter().any(|step| step.at.is_none());
            let duration_ms = self.duration_ms.map(scaled).max(is_timed.then_some(TIMED_STEP_MS));
            let chaos = (!steps.is_empty()).then(|| json!({"steps": steps}));
            (id.clone(), self.scenario(*events, chaos, duration_ms))
        });
        render("shrunk", scenarios)
    }

    fn scenario(&self, events: u32, chaos: Option<Value>, duration_ms: Option<u64>) -> Value {
        let Options { nodes, partitions, consumers, recover_within, .. } = self.options;
        let (mut all, mut checks) = match &self.service {
            Some(service) => {
                let mut all = service_scenario(service);
                // The defaults of a chaos scenario fit its size.
                merge(&mut all, &json!({"limits": null, "controls": null}));
                (all, vec![json!({"state": service.state}), json!({"drained": {}})])
            }
            None => (self.reference(chaos.is_some()), self.reference_checks(events)),
        };
        if let Some(mut chaos) = chaos {
            if let Some(ms) = duration_ms {
                chaos["duration"] = json!(Time::Ms(ms));
            }
            all["faults"] = json!([{"chaos": chaos}]);
            checks.push(json!({"offsets": {}}));
            checks.extend(recover_within.map(|ms| json!({"recovery": {"within": Time::Ms(ms)}})));
        }
        let is_single = self.service.as_ref().is_some_and(|own| own.consumer.single_instance);
        let count = consumers.unwrap_or(if is_single { 1 } else { 2 });
        let sizes = json!({
            "brokers": [self.broker],
            "topology": {"partitions": partitions, "nodes": nodes},
            "workload": {"events": events, "keys": (events / 4).max(1).min(self.keys())},
            "workers": {"consumer": {"count": count}},
            "checks": checks,
        });
        merge(&mut all, &sizes);
        if let Some(poison) = self.poison(events) {
            all["workload"]["poison"] = json!(poison);
        }
        if let Some(seconds) = self.options.service.timeout {
            all["limits"]["deadline_s"] = json!(seconds);
        }
        if !self.broker.semantics().keeps_acknowledged {
            // Otherwise a restart or unload deletes messages before they are read back.
            let forever = r#"{"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}"#;
            all["topology"]["settings"][self.broker.to_string()]["retention"] = json!(forever);
        }
        all
    }

    fn keys(&self) -> u32 {
        let early = self.duration_ms.map(|ms| u64::from(self.events) * KEYS_REPEAT_MS / ms);
        let usual = early.map_or(DEFAULT_KEYS, |own| own.clamp(1, DEFAULT_KEYS.into()) as u32);
        self.options.keys.unwrap_or(usual)
    }

    /// Evenly spaced events, in the proportion that the seeded run has.
    fn poison(&self, events: u32) -> Option<Vec<u32>> {
        let of_service = self.service.as_ref().and_then(|own| own.consumer.poison.as_ref());
        let count = self.options.poison_events.or(of_service.map(|_| 1))?;
        let count = (count * events).div_ceil(self.events);
        Some((0..count).map(|index| 1 + (index * events + events / 2) / count).collect())
    }

    fn pattern(&self) -> &str {
        self.options.worker.pattern.as_deref().unwrap_or("inbox")
    }

    fn subscription(&self) -> &str {
        let usual = if self.broker == BrokerKind::Pulsar { "failover" } else { "shared" };
        self.options.worker.subscription.as_deref().unwrap_or(usual)
    }

    /// Even with batches of one, the batching consumer keeps order when the database fails.
    fn is_batching(&self) -> bool {
        self.can_batch && self.is_sequential()
    }

    fn is_sequential(&self) -> bool {
        PLAIN_PATTERNS.contains(&self.pattern())
            && self.options.worker.option("handler_threads").is_none()
    }

    /// The events that must have an effect.
    fn processed(&self) -> &'static str {
        if self.options.poison_events.is_some() { "healthy" } else { "all" }
    }

    fn reference(&self, has_faults: bool) -> Value {
        let worker = &self.options.worker;
        let mut all = json!({
            "topology": {"destinations": {"work": {"subscription": self.subscription()}}},
            "workload": {"payload_bytes": worker.payload_bytes.unwrap_or(128)},
            "workers": {"consumer": {"pattern": self.pattern()}, "producer": {"role": "producer"}},
        });
        let given =
            [("consumer", &worker.consumer_options), ("producer", &worker.producer_options)];
        for ((name, given), mut options) in given.into_iter().zip(self.tuning()) {
            given.iter().for_each(|(option, value)| options[option] = json!(value));
            if !options.is_null() {
                all["workers"][name]["options"][self.broker.to_string()] = options;
            }
        }
        if self.options.poison_events.is_some() {
            let dlq = json!({
                "topology": {"dead_letter": {"topic": "created", "subscription": "created"}},
                "workers": {"consumer": {
                    "handler": [{"of": "poison", "does": "fail_for_good"}],
                    "dead_letter": {
                        "mode": "application", "max_deliveries": 3, "on_failure": "retry",
                    },
                }},
            });
            merge(&mut all, &dlq);
        }
        if self.invariant().is_some_and(|check| check.get("charges").is_some()) {
            all["topology"]["provider"] = json!({});
        }
        // The default control needs a `chaos` fault, changes the consumer to this pattern, and is
        // caught by a missing effect.
        if !has_faults || self.pattern() == WITHOUT_DATABASE || self.may_skip_effects() {
            let twice = json!({"effects": {"of": self.processed(), "count": {"exactly": 2}}});
            all["controls"] = json!([{
                "id": "two-effects", "defect": "wrong_expectation", "change": {"checks": [twice]},
                "caught_by": "effects", "strikes": self.processed(),
            }]);
        }
        all
    }

    /// Options of the consumer and the producer, for fast recovery and for batching.
    fn tuning(&self) -> [Value; 2] {
        let mut consumer = match self.broker {
            _ if !self.can_batch => return Default::default(),
            BrokerKind::Kafka => {
                json!({"socket.timeout.ms": 5000, "reconnect.backoff.max.ms": 500})
            }
            BrokerKind::Pulsar => json!({"operation_retry_delay_ms": 200}),
        };
        let (mut producer, batch) = (consumer.clone(), self.options.worker.batch);
        if let Some(events) = batch.or(self.is_batching().then_some(1)) {
            consumer["batch_events"] = json!(events);
        }
        if batch.is_some() && self.is_batching() {
            consumer["report"] = json!("deliveries");
            producer["publish_window"] = json!(5000);
            if self.broker == BrokerKind::Kafka {
                consumer["fetch.queue.backoff.ms"] = json!(10);
                consumer["queued.min.messages"] = json!(10_000);
                producer["linger.ms"] = json!(20);
            } else if self.subscription() != "key_shared" {
                // A producer batch has no key.
                merge(&mut producer, &json!({"batch_size": 250, "batch_timeout_ms": 20}));
            }
        }
        [consumer, producer]
    }

    /// The check for what a pattern writes beside its effects.
    fn invariant(&self) -> Option<Value> {
        let stock = self.options.worker.option("stock").and_then(|own| own.parse::<u64>().ok());
        Some(match self.pattern() {
            "charge" | "charge-without-key" => {
                json!({"charges": {"of": self.processed(), "count": {"exactly": 1}}})
            }
            "limited-issue" | "read-then-issue" | "issue-without-inbox" => {
                json!({"issued": {"stock": stock?}})
            }
            "snapshot" | "last-arrival" => json!({"agrees": {}}),
            "batch" | "batch-ack-first" | "log-apart" | "log-merged" => json!({"sums": {}}),
            _ => return None,
        })
    }

    /// Whether the pattern records an event as rejected or superseded, without an effect.
    fn may_skip_effects(&self) -> bool {
        self.invariant().is_some_and(|check| check.get("issued").or(check.get("agrees")).is_some())
    }

    fn reference_checks(&self, events: u32) -> Vec<Value> {
        let bound = if self.may_skip_effects() { "at_most" } else { "exactly" };
        let effects = json!({"effects": {"of": self.processed(), "count": {bound: 1}}});
        let mut checks =
            vec![effects, json!({"conserved": {}}), json!({"drained": {}}), json!({"reads": {}})];
        checks.extend(self.invariant());
        // A Pulsar consumer that nacks after a database error gives up order, and so does a
        // failover subscription when its active consumer changes.
        let keeps_order = match self.broker {
            BrokerKind::Kafka => self.is_sequential(),
            BrokerKind::Pulsar => self.is_batching() && self.subscription() == "key_shared",
        };
        if keeps_order && events >= 4 {
            checks.push(json!({"order": {"by": "first_effect"}}));
        }
        if self.options.poison_events.is_some() {
            let spec = json!({"of": "poison", "copies": {"at_least": 1}, "fidelity": "id"});
            checks.push(json!({"dead_letters": spec}));
        }
        checks
    }
}

fn render(property: &str, scenarios: impl Iterator<Item = (String, Value)>) -> String {
    let order = "brokers topology workload workers phases faults checks limits controls";
    let mut text = format!("kind: suite\nproperty: {property}\nscenarios:");
    for (id, all) in scenarios {
        let _ = writeln!(text, "\n  - id: {id}");
        let keys = order.split(' ').filter(|key| !all[*key].is_null());
        text.extend(keys.map(|key| block(key, &all[key], 4, &mut [])));
    }
    text
}
