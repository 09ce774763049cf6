//! The options of `ackproof chaos --vary`, and the other options of `chaos` that it rejects.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::{ChaosArguments, parse_milliseconds};
use crate::commands::chaos::vary::{Shard, VaryRequest, broker_of_pin};
use crate::commands::option_error::OptionError;
use crate::commands::planning::worker_dirs::WorkerManifests;

const MAX_SHARDS: u64 = 1000;

#[derive(Debug, Args)]
#[group(conflicts_with_all = [
    "duration", "events", "faults", "fault_count", "nodes", "partitions", "consumers", "keys",
    "poison_events", "recover_within", "pattern", "batch", "payload_bytes", "subscription",
    "consumer_options", "producer_options", "outage", "timeout", "file",
])]
pub(super) struct VaryOptions {
    /// Test a client library and a broker with random options, sizes, calls and faults. Runs seeds
    /// 1 to 20 by default, writes to ackproof-vary and reads no service file.
    #[arg(long)]
    vary: bool,
    /// With --vary, search, compare and shrink within this time, up to 1h. With --against, this
    /// starts with the shipped scenarios. A single --seed gives the first seed.
    #[arg(long, value_name = "TIME", value_parser = parse_milliseconds)]
    #[arg(requires = "vary", conflicts_with = "print")]
    budget: Option<u64>,
    /// With --vary, start new seeds for this long, up to 1h. --seed gives the first. Repeating and
    /// shrinking the failures takes further time, unless --budget limits it.
    #[arg(long = "for", value_name = "TIME", value_parser = parse_milliseconds)]
    #[arg(requires = "vary", conflicts_with = "print")]
    search_for: Option<u64>,
    /// With --vary, also run the seeds on this reference version of the client library or broker,
    /// and fail only for violations that are new in the pinned or default version. Before an
    /// upgrade, use `--pin NAME=NEXT --against NAME=CURRENT`.
    #[arg(long, value_name = "NAME=VERSION", requires = "vary", value_parser = parse_pin)]
    against: Option<String>,
    /// With --vary, give every seed the client options in this .properties or YAML file, and vary
    /// the rest. Its addresses and credentials are neither used nor saved.
    #[arg(long, value_name = "FILE", requires = "vary")]
    client_config: Option<PathBuf>,
}

impl ChaosArguments {
    pub(crate) fn is_vary(&self) -> bool {
        self.vary.vary
    }

    pub(in crate::commands::chaos::cli) fn to_vary_request(
        &self,
        manifests: &WorkerManifests,
    ) -> Result<VaryRequest, OptionError> {
        let Self { shared, service, vary, .. } = self;
        if service.describes_service(shared) {
            return Err(OptionError::ServiceWithVary);
        }
        if vary.search_for.is_some() && self.seeds.len() > 1 {
            return Err(OptionError::SeveralFirstSeeds);
        }
        let workspace = shared.workspace(service).with_repository_pins()?;
        let mut pins = vary.against.iter().chain(&workspace.pins);
        let inferred_broker = pins.find_map(|pin| broker_of_pin(pin, manifests));
        let broker = match (inferred_broker, &vary.against) {
            _ if shared.broker.is_some() => service.broker_kind(shared)?,
            (Some(broker), _) => broker,
            (None, Some(against)) => return Err(OptionError::UnknownReference(against.clone())),
            (None, None) => {
                return Err(OptionError::Needs("--vary", "--broker kafka or --broker pulsar"));
            }
        };
        Ok(VaryRequest {
            broker,
            against: vary.against.clone(),
            seeds: self.seeds.clone(),
            search_for: vary.search_for.map(Duration::from_millis),
            budget: vary.budget.map(Duration::from_millis),
            shard: self.shard.as_deref().map_or(Ok(Shard::WHOLE), parse_shard)?,
            client_config: vary.client_config.clone(),
            shrink_for: (!self.no_shrink).then_some(Duration::from_millis(self.shrink_for)),
            replays: self.replays,
            workspace,
        })
    }
}

fn parse_pin(text: &str) -> Result<String, &'static str> {
    match text.split_once('=') {
        Some((name, version)) if !name.is_empty() && !version.is_empty() => Ok(text.to_owned()),
        _ => Err("expected NAME=VERSION, such as `kafka=4.1.2`"),
    }
}

fn parse_shard(text: &str) -> Result<Shard, OptionError> {
    let (index, count) = text.split_once('/').unwrap_or_default();
    match (index.parse::<u64>(), count.parse::<u64>()) {
        (Ok(index), Ok(count)) if (1..=count).contains(&index) && count <= MAX_SHARDS => {
            Ok(Shard { index, count })
        }
        _ => Err(OptionError::InvalidShard { text: text.to_owned(), max: MAX_SHARDS }),
    }
}
