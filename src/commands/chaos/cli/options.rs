//! The options of `ackproof chaos`, with their defaults and conflicts. Those that describe a
//! service are shared with `try`.

mod vary;

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::sync::LazyLock;
use std::time::Duration;

use clap::builder::{ArgPredicate, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Args, value_parser};

use self::vary::VaryOptions;
use crate::checks::spec::chaos::{MAX_STEPS, StepKind};
use crate::checks::spec::duration::DurationSpec;
use crate::commands::arguments::one_or_more;
use crate::commands::chaos::ChaosTest;
use crate::commands::chaos::reference::ReferenceWorkers;
use crate::commands::chaos::suite::{ChaosSuite, Subject};
use crate::commands::generated::traffic::Property;
use crate::commands::option_error::OptionError;
use crate::commands::planning::worker_dirs::{WorkerManifests, all_clients_have};
use crate::commands::run_reports::VARY_DIR;
use crate::commands::try_command::cli::{ServiceOptions, TryArguments};
use crate::commands::try_command::description::Service;
use crate::names::{BrokerKind, serialized_name};
use crate::run::worker::protocol::STREAMED_WORKLOAD;
use crate::suite::definition::handler::MAX_WORKLOAD_EVENTS;
use crate::suite::definition::model::SubscriptionType;

/// Keeps the generated suite within the size limits of one file.
const SEEDS_MAX: usize = 100;
const DEFAULT_DURATION_MS: u64 = 30_000;
const DEFAULT_INTERVAL_MS: u64 = 50;

#[derive(Debug, Args)]
#[command(mut_args = adapt_try_option)]
pub(crate) struct ChaosArguments {
    /// Run one schedule for each of these seeds, such as `7`, `1,5,9` or `1..10` (at most 100).
    #[arg(long = "seed", visible_alias = "seeds", default_value = "1", value_parser = parse_seeds)]
    #[arg(default_value_ifs = [
        ("search_for", ArgPredicate::IsPresent, "1"),
        ("budget", ArgPredicate::IsPresent, "1"),
        ("vary", ArgPredicate::Equals("true".into()), "1..20"),
    ])]
    seeds: BTreeSet<u64>,
    #[command(flatten)]
    vary: VaryOptions,
    /// Spread the events over this time, up to 1h. Defaults to 30s, or to full speed with --events.
    #[arg(long, value_name = "TIME", value_parser = parse_milliseconds)]
    duration: Option<u64>,
    /// Publish this many events. Defaults to 20 for each second of the duration.
    #[arg(long, value_name = "N")]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(MAX_WORKLOAD_EVENTS)))]
    events: Option<u32>,
    /// Inject only these kinds of fault, separated by commas. Defaults to all that apply.
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = fault_kind_parser())]
    faults: Vec<StepKind>,
    /// Give a service's events these variations, separated by commas. The schedule stays the same.
    #[arg(long, value_name = "VARIATIONS", value_delimiter = ',', value_parser = property_parser())]
    traffic: Vec<Property>,
    /// Schedule this many faults. Defaults to 30, or to more for further kinds or a long run.
    #[arg(long, value_name = "N")]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(MAX_STEPS)))]
    fault_count: Option<u32>,
    /// Start a cluster with this many brokers. The loss of a node needs 3, or 2 on Pulsar.
    #[arg(long, value_name = "N", default_value_t = 1)]
    nodes: u32,
    /// Set the topic's partition count.
    #[arg(long, value_name = "N", default_value_t = 4)]
    partitions: u32,
    /// Start this many consumer processes. Defaults to 2, or to 1 with --single-instance.
    #[arg(long, value_name = "N", conflicts_with = "single_instance")]
    consumers: Option<u32>,
    /// Use this many message keys, but at most one for every four events. Defaults to 1024, or to
    /// fewer so that keys repeat within 8 s.
    #[arg(long, value_name = "N")]
    keys: Option<u32>,
    /// Make this many events fail, and expect them in a DLQ. A service also needs --poison.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100))]
    poison_events: Option<u32>,
    /// Fail unless acknowledgments resume within this time after each fault.
    #[arg(long, value_name = "TIME", value_parser = parse_milliseconds)]
    recover_within: Option<u64>,
    /// Run every Nth seed, starting with seed I. Combine the results with `report merge`.
    #[arg(long, value_name = "I/N")]
    shard: Option<String>,
    /// Search this long for a smaller scenario with the same violation.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = parse_milliseconds)]
    shrink_for: u64,
    /// Run the shrunk scenario this many times to measure its reproduction rate.
    #[arg(long, value_name = "N", default_value = "5", value_parser = one_or_more::<NonZeroU32>)]
    replays: NonZeroU32,
    /// Report failures without shrinking them.
    #[arg(long, conflicts_with_all = ["shrink_for", "replays"])]
    pub(super) no_shrink: bool,
    /// Print the generated suite, and run nothing.
    #[arg(long, conflicts_with = "shard")]
    pub(super) print: bool,
    #[command(flatten)]
    worker: WorkerOptions,
    #[command(flatten)]
    pub(super) shared: TryArguments,
    #[command(flatten)]
    service: ServiceOptions,
}

#[derive(Debug, Args)]
#[group(conflicts_with_all = ["command", "image", "compose"])]
struct WorkerOptions {
    /// Give the reference consumer this pattern [default: inbox].
    #[arg(long)]
    pattern: Option<String>,
    /// Let the Rust reference consumer handle up to this many events in one transaction.
    #[arg(long, value_name = "N")]
    batch: Option<u32>,
    /// Set the size of the reference producer's payloads [default: 128].
    #[arg(long, value_name = "N")]
    payload_bytes: Option<u32>,
    /// Give the reference consumer this Pulsar subscription type [default: failover].
    #[arg(long, value_name = "TYPE", value_parser = ["failover", "shared", "key_shared"])]
    subscription: Option<String>,
    /// Set an option of the reference consumer or its client (repeatable).
    #[arg(long = "option", value_name = "NAME=VALUE", value_parser = parse_pair)]
    consumer_options: Vec<(String, String)>,
    /// Set an option of the reference producer or its client (repeatable).
    #[arg(long = "producer-option", value_name = "NAME=VALUE", value_parser = parse_pair)]
    producer_options: Vec<(String, String)>,
}

impl ChaosArguments {
    pub(super) fn to_test(&self, manifests: &WorkerManifests) -> Result<ChaosTest, OptionError> {
        let Self { shared, service: service_options, .. } = self;
        if let Some(option) = service_options.first_only_for_try() {
            return Err(OptionError::OnlyForTry(option));
        }
        let broker = service_options.broker_kind(shared)?;
        let describe = || service_options.to_service(shared, broker, shared.message.clone());
        let service = service_options.describes_service(shared).then(describe).transpose()?;
        let duration_ms = self.duration.unwrap_or(DEFAULT_DURATION_MS);
        let paced_events = duration_ms.div_ceil(DEFAULT_INTERVAL_MS) as u32;
        let events = self.events.or(fixed_samples(service.as_ref())).unwrap_or(paced_events);
        let reference = self.reference_workers(broker, manifests);
        self.check_conflicts(events, service.as_ref(), &reference)?;
        self.worker.check_required_option()?;
        let is_paced = self.duration.is_some() || self.events.is_none();
        let suite = ChaosSuite {
            subject: match service {
                Some(service) => Subject::Service(Box::new(service)),
                None => Subject::Reference(Box::new(reference)),
            },
            seeds: self.seeds.clone(),
            events,
            duration_ms: is_paced.then_some(duration_ms),
            faults: self.faults.clone(),
            traffic: self.traffic.iter().copied().collect(),
            fault_count: self.fault_count,
            outage_s: service_options.outage.map(Into::into),
            can_stream: all_clients_have(manifests, broker, STREAMED_WORKLOAD),
            nodes: self.nodes,
            partitions: self.partitions,
            consumers: self.consumers,
            keys: self.keys,
            poison_events: self.poison_events,
            recover_within_ms: self.recover_within,
            deadline_s: service_options.timeout,
        };
        if suite.outage_s.is_some() && !suite.fault_kinds().contains(&StepKind::Outage) {
            return Err(OptionError::UnusedOutage);
        }
        Ok(ChaosTest {
            suite,
            workspace: shared.workspace(service_options).with_repository_pins()?,
            shard: self.shard.clone(),
            shrink_for: Duration::from_millis(self.shrink_for),
            replays: self.replays,
        })
    }

    fn reference_workers(
        &self,
        broker: BrokerKind,
        manifests: &WorkerManifests,
    ) -> ReferenceWorkers {
        let worker = &self.worker;
        ReferenceWorkers {
            broker,
            pattern: worker.pattern.clone().unwrap_or_else(|| String::from("inbox")),
            subscription: match (worker.subscription.as_deref(), broker) {
                (Some("key_shared"), _) => SubscriptionType::KeyShared,
                (Some("failover"), _) | (None, BrokerKind::Pulsar) => SubscriptionType::Failover,
                _ => SubscriptionType::Shared,
            },
            payload_bytes: worker.payload_bytes.unwrap_or(128),
            batch: worker.batch,
            consumer_options: worker.consumer_options.iter().cloned().collect(),
            producer_options: worker.producer_options.iter().cloned().collect(),
            has_poison: self.poison_events.is_some(),
            can_batch: all_clients_have(manifests, broker, "batched_handling"),
        }
    }

    fn check_conflicts(
        &self,
        events: u32,
        service: Option<&Service>,
        reference: &ReferenceWorkers,
    ) -> Result<(), OptionError> {
        let lacks_poison = service.is_some_and(|service| service.consumer.poison.is_none());
        let lacks_default_producer = service.is_some_and(|service| !service.has_default_producer);
        let has_poison = self.poison_events.is_some();
        let conflict = if !self.traffic.is_empty() && service.is_none() {
            OptionError::Needs("--traffic", "a service")
        } else if self.traffic.contains(&Property::Batches) && lacks_default_producer {
            OptionError::Needs("--traffic batches", "`--workers rust`")
        } else if fixed_samples(service).is_some_and(|samples| events > samples) {
            OptionError::TooFewSamples
        } else if has_poison && lacks_poison {
            OptionError::Needs("--poison-events", "--poison for a service")
        } else if self.poison_events.is_some_and(|poison| poison > events / 2) {
            OptionError::TooManyPoisonEvents
        } else if has_poison && self.worker.has_option("stock") {
            OptionError::PoisonWithStock
        } else if reference.batch.is_some() && !reference.can_batch {
            OptionError::Needs("--batch", "`--workers rust`")
        } else if self.worker.subscription.is_some() && reference.broker != BrokerKind::Pulsar {
            OptionError::Needs("--subscription", "`--broker pulsar`")
        } else {
            return Ok(());
        };
        Err(conflict)
    }
}

/// The number of samples, if they have no id placeholder and so limit the number of events.
fn fixed_samples(service: Option<&Service>) -> Option<u32> {
    service.filter(|service| !service.is_template).map(|service| service.events)
}

impl WorkerOptions {
    fn has_option(&self, name: &str) -> bool {
        self.consumer_options.iter().any(|(given, _)| given == name)
    }

    /// Otherwise the worker would refuse to start, after the servers have booted.
    fn check_required_option(&self) -> Result<(), OptionError> {
        let pattern = self.pattern.as_deref().unwrap_or_default();
        let (name, example) = match pattern {
            "limited-issue"
            | "read-then-issue"
            | "issue-without-inbox"
            | "charge-and-refund"
            | "charge-without-refund" => ("stock", 3),
            "lease"
            | "lease-without-generation"
            | "processing-is-done"
            | "processing-is-conflict" => ("lease_ms", 1000),
            "batch" | "batch-ack-first" | "log-apart" | "log-merged" if self.batch.is_none() => {
                ("batch_events", 5)
            }
            _ => return Ok(()),
        };
        if self.has_option(name) {
            return Ok(());
        }
        Err(OptionError::MissingWorkerOption { pattern: pattern.to_owned(), name, example })
    }
}

/// Changes the options of `try` where they differ here.
fn adapt_try_option(argument: Arg) -> Arg {
    match argument.get_id().as_str() {
        "dir" => {
            argument.default_value("ackproof-chaos").default_value_if("vary", "true", VARY_DIR)
        }
        // From several workers, `--vary` takes the one with the pinned library, or else Rust's.
        "workers" => argument
            .help("Test this built-in worker or worker directory")
            .default_value_if("vary", "true", "all"),
        "pins" => argument.help("Override a server or client library version (repeatable)"),
        "poison" => argument.help("Build the events that the service must dead-letter from this"),
        "relay" => argument.help("Run this outbox relay beside the consumer"),
        "timeout" => argument.help("Allow this long for each seed. The default grows with the run"),
        "outage" => argument.help("Keep the database unreachable this long [default: 10]"),
        "fail_fast" => argument.help("With --vary, end the search at the first new violation"),
        // The key of a hidden option is skipped, and the messages would then be published.
        "request" | "retry_requests" => argument.help("Only `try` supports this option"),
        "only" | "skip" | "list" | "cluster" | "quick" | "thorough" | "volume" | "redrive"
        | "producer" | "publish_timeout" => argument.hide(true),
        _ => argument,
    }
}

fn fault_kind_parser() -> impl TypedValueParser<Value = StepKind> {
    static NAMES: LazyLock<Vec<String>> =
        LazyLock::new(|| StepKind::ALL.iter().map(serialized_name).collect());
    PossibleValuesParser::new(NAMES.iter().map(String::as_str))
        .try_map(|name: String| serde_json::from_value::<StepKind>(name.into()))
}

fn property_parser() -> impl TypedValueParser<Value = Property> {
    PossibleValuesParser::new(Property::IN_CHAOS.map(Property::name))
        .try_map(|name: String| Property::named(&name).ok_or("unknown variation"))
}

fn parse_milliseconds(text: &str) -> Result<u64, &'static str> {
    match text.parse() {
        Ok(DurationSpec::Ms(ms)) if ms > 0 => Ok(ms),
        _ => Err("expected a time such as `90s` or `5m`, up to `1h`"),
    }
}

fn parse_pair(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn parse_seeds(text: &str) -> Result<BTreeSet<u64>, OptionError> {
    let mut seeds = BTreeSet::new();
    for part in text.split(',') {
        let ends = ["..=", "..", "-"].into_iter().find_map(|separator| part.split_once(separator));
        let (first, last) = ends.unwrap_or((part, part));
        match (first.trim().parse::<u64>(), last.trim().parse::<u64>()) {
            (Ok(first), Ok(last)) if first <= last => {
                seeds.extend((first..=last).take(SEEDS_MAX + 1));
            }
            _ => return Err(OptionError::InvalidSeeds),
        }
    }
    if seeds.len() > SEEDS_MAX {
        return Err(OptionError::TooManySeeds { max: SEEDS_MAX });
    }
    Ok(seeds)
}
