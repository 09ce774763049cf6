//! The options of `ackproof chaos`. Those that describe a service are shared with `try`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::sync::LazyLock;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Arg, Args, value_parser};

use crate::cli::attempt::{Arguments, ServiceOptions};
use crate::cli::manner::one_or_more;
use crate::names::wire_name;
use crate::spec::chaos::{Kind, MOST_STEPS};
use crate::spec::time::Time;
use crate::suite::handler::MOST_EVENTS;

/// Keeps the generated suite within the size limits of one file.
const MOST_SEEDS: usize = 100;

#[derive(Debug, Args)]
#[command(mut_args = adapt)]
pub(crate) struct Options {
    /// Run one schedule for each of these seeds, such as `7`, `1,5,9` or `1..10` (at most 100).
    #[arg(long = "seed", visible_alias = "seeds", default_value = "1", value_parser = parse_seeds)]
    pub(super) seeds: BTreeSet<u64>,
    /// Spread the events over this time, up to 1h. Defaults to 30s, or to full speed with --events.
    #[arg(long, value_name = "TIME", value_parser = milliseconds)]
    pub(super) duration: Option<u64>,
    /// Publish this many events. Defaults to 20 for each second of the duration.
    #[arg(long, value_name = "N")]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(MOST_EVENTS)))]
    pub(super) events: Option<u32>,
    /// Inject only these kinds of fault, separated by commas. Defaults to all that apply.
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = kind())]
    pub(super) faults: Vec<Kind>,
    /// Schedule this many faults. Defaults to 24, or to more in a long run.
    #[arg(long, value_name = "N")]
    #[arg(value_parser = value_parser!(u32).range(1..=i64::from(MOST_STEPS)))]
    pub(super) fault_count: Option<u32>,
    /// Start this many Kafka brokers. `leader_loss` and `partition` need 3.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(super) nodes: u32,
    /// Set the topic's partition count.
    #[arg(long, value_name = "N", default_value_t = 4)]
    pub(super) partitions: u32,
    /// Start this many consumer processes. Defaults to 2, or to 1 with --single-instance.
    #[arg(long, value_name = "N", conflicts_with = "single_instance")]
    pub(super) consumers: Option<u32>,
    /// Use this many message keys, but at most one for every four events. Defaults to 1024, or to
    /// fewer so that keys repeat within 8 s.
    #[arg(long, value_name = "N")]
    pub(super) keys: Option<u32>,
    /// Make this many events fail, and expect them in a DLQ. A service also needs --poison.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100))]
    pub(super) poison_events: Option<u32>,
    /// Fail unless acknowledgments resume within this time after each fault.
    #[arg(long, value_name = "TIME", value_parser = milliseconds)]
    pub(super) recover_within: Option<u64>,
    /// Run every Nth seed, starting with seed I. Combine the results with `report merge`.
    #[arg(long, value_name = "I/N")]
    pub(super) shard: Option<String>,
    /// Search this long for a smaller scenario with the same violation.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = milliseconds)]
    pub(super) shrink_for: u64,
    /// Run the shrunk scenario this many times to measure its reproduction rate.
    #[arg(long, value_name = "N", default_value = "5", value_parser = one_or_more::<NonZeroU32>)]
    pub(super) replays: NonZeroU32,
    /// Report failures without shrinking them.
    #[arg(long, conflicts_with_all = ["shrink_for", "replays"])]
    pub(super) no_shrink: bool,
    /// Print the generated suite, and run nothing.
    #[arg(long, conflicts_with = "shard")]
    pub(super) print: bool,
    #[command(flatten)]
    pub(super) worker: WorkerOptions,
    #[command(flatten)]
    pub(super) shared: Arguments,
    #[command(flatten)]
    pub(super) service: ServiceOptions,
}

#[derive(Debug, Args)]
#[group(conflicts_with_all = ["command", "image"])]
pub(super) struct WorkerOptions {
    /// Give the reference consumer this pattern [default: inbox].
    #[arg(long)]
    pub(super) pattern: Option<String>,
    /// Let the Rust reference consumer handle up to this many events in one transaction.
    #[arg(long, value_name = "N")]
    pub(super) batch: Option<u32>,
    /// Set the size of the reference producer's payloads [default: 128].
    #[arg(long, value_name = "N")]
    pub(super) payload_bytes: Option<u32>,
    /// Give the reference consumer this Pulsar subscription type [default: failover].
    #[arg(long, value_name = "TYPE", value_parser = ["failover", "shared", "key_shared"])]
    pub(super) subscription: Option<String>,
    /// Set an option of the reference consumer or its client (repeatable).
    #[arg(long = "option", value_name = "NAME=VALUE", value_parser = pair)]
    pub(super) consumer_options: Vec<(String, String)>,
    /// Set an option of the reference producer or its client (repeatable).
    #[arg(long = "producer-option", value_name = "NAME=VALUE", value_parser = pair)]
    pub(super) producer_options: Vec<(String, String)>,
}

impl WorkerOptions {
    /// The last value that `--option` gives this name.
    pub(super) fn option(&self, name: &str) -> Option<&str> {
        self.consumer_options.iter().rfind(|own| own.0 == name).map(|own| own.1.as_str())
    }

    /// Otherwise the worker would refuse to start, after the servers have booted.
    pub(super) fn has_required_option(&self) -> Result<(), String> {
        let pattern = self.pattern.as_deref().unwrap_or_default();
        let (name, example) = match pattern {
            "limited-issue" | "read-then-issue" | "issue-without-inbox" => ("stock", 3),
            "lease"
            | "lease-without-generation"
            | "processing-is-done"
            | "processing-is-conflict" => ("lease_ms", 1000),
            "batch" | "batch-ack-first" | "log-apart" | "log-merged" if self.batch.is_none() => {
                ("batch_events", 5)
            }
            _ => return Ok(()),
        };
        let missing =
            || format!("--pattern {pattern} needs `{name}`: add `--option {name}={example}`");
        self.option(name).map(drop).ok_or_else(missing)
    }
}

/// Changes the options of `try` where they differ here.
fn adapt(argument: Arg) -> Arg {
    match argument.get_id().as_str() {
        "dir" => argument.default_value("ackproof-chaos"),
        "workers" => argument.help("Test this built-in worker or worker directory"),
        "pins" => argument.help("Override a server or client library version (repeatable)"),
        "poison" => argument.help("Build the events that the service must dead-letter from this"),
        "relay" => argument.help("Run this outbox relay beside the consumer"),
        "timeout" => argument.help("Allow this long for each seed. The default grows with the run"),
        "only" | "redrive" | "producer" | "publish_timeout" => argument.hide(true),
        _ => argument,
    }
}

fn kind() -> impl TypedValueParser<Value = Kind> {
    static NAMES: LazyLock<Vec<String>> =
        LazyLock::new(|| Kind::ALL.iter().map(wire_name).collect());
    PossibleValuesParser::new(NAMES.iter().map(String::as_str))
        .try_map(|name: String| serde_json::from_value::<Kind>(name.into()))
}

fn milliseconds(text: &str) -> Result<u64, &'static str> {
    match text.parse() {
        Ok(Time::Ms(ms)) if ms > 0 => Ok(ms),
        _ => Err("expected a time such as `90s` or `5m`, up to `1h`"),
    }
}

fn pair(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn parse_seeds(text: &str) -> Result<BTreeSet<u64>, String> {
    let mut seeds = BTreeSet::new();
    for part in text.split(',') {
        let ends = ["..=", "..", "-"].into_iter().find_map(|between| part.split_once(between));
        let (first, last) = ends.unwrap_or((part, part));
        match (first.trim().parse::<u64>(), last.trim().parse::<u64>()) {
            (Ok(first), Ok(last)) if first <= last => {
                seeds.extend((first..=last).take(MOST_SEEDS + 1));
            }
            _ => {
                let expected = "expected numbers or ascending ranges, such as `1,5` or `1..10`";
                return Err(String::from(expected));
            }
        }
    }
    if seeds.len() > MOST_SEEDS {
        return Err(format!("expected at most {MOST_SEEDS} seeds: start several runs"));
    }
    Ok(seeds)
}
