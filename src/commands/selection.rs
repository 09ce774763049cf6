//! The options that choose cells, shared by the subcommands that plan suites.

use std::num::NonZeroU32;
use std::path::PathBuf;

use clap::Args;

use super::arguments::{WORKERS_VARIABLE, one_or_more, path_or_built_in};
use crate::commands::planning::selection::Selection;
use crate::plan::{Request, SubjectMode};

#[derive(Debug, Args)]
pub(crate) struct SelectionArguments {
    /// Load suites from these files or directories. Defaults to ./suites, then ./pins.yaml, then
    /// the built-in suites, and adds ./deviations.yaml. Pins and deviations without any suite apply
    /// to the built-in suites.
    paths: Vec<PathBuf>,
    /// Use a built-in worker (rust, java, python, go, node or all), or a directory that has a
    /// worker.yaml or subdirectories that do. Defaults to rust, or to all in an ackproof
    /// checkout or with ACKPROOF_ROOT.
    #[arg(long, env = WORKERS_VARIABLE, value_parser = path_or_built_in())]
    workers: Option<PathBuf>,
    /// Select the scenarios of this profile.
    #[arg(long)]
    profile: Option<String>,
    /// Use this set of server versions from pins.yaml. Can be repeated.
    #[arg(long = "set", value_delimiter = ',')]
    sets: Vec<String>,
    /// Use this set of client library versions from pins.yaml with each server set. Can be
    /// repeated. Defaults to `current`, or else to the versions in each worker's manifest.
    #[arg(long, value_delimiter = ',')]
    clients: Vec<String>,
    /// Publish with this client library in every cell for its broker, regardless of the consumer.
    #[arg(long, value_name = "LIBRARY")]
    producer: Option<String>,
    /// Override a server or client library version in every set, for example `kafka=4.4.0`. Can be
    /// repeated for different names.
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pins: Vec<String>,
    /// Select cells that match an expression. Combine `id(GLOB)`, `property(GLOB)`, `clause(GLOB)`,
    /// `broker(GLOB)`, `client(GLOB)`, `level(GLOB)`, `all()` and `none()` with `and`, `or`, `not`
    /// and parentheses. If repeated, a cell must match at least one expression.
    #[arg(long = "filter", value_name = "EXPRESSION")]
    filters: Vec<String>,
    /// Select shard I of N, for example `2/5`. A cell's shard depends only on its id.
    #[arg(long, value_name = "I/N")]
    shard: Option<String>,
    /// Skip cells that need this language, toolchain, worker or broker, and report the profile as
    /// partial. Can be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    without: Vec<String>,
    /// Run each negative control as a cell of its own. All of them are expected to fail.
    #[arg(long)]
    only_controls: bool,
}

/// Planning options that `images` does not take.
#[derive(Debug, Args)]
pub(crate) struct PlanArguments {
    /// Set the seed for payloads and all other generated values.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Run each cell N times. Each repetition is a separate cell with its own seed.
    #[arg(long, value_name = "N", default_value = "1", value_parser = one_or_more::<NonZeroU32>)]
    repeat: NonZeroU32,
    /// Use the existing Kafka or Pulsar cluster that this file describes, and start no broker.
    #[arg(long, value_name = "FILE")]
    cluster: Option<String>,
    #[command(flatten)]
    server_config: ServerConfigArguments,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(crate) struct ServerConfigArguments {
    /// Apply this server.properties, broker.conf, standalone.conf or bookkeeper.conf, without its
    /// addresses, paths, security, plugins and sizes. Of two for one server, the first is for the
    /// old version.
    #[arg(long, value_name = "FILE", conflicts_with = "cluster")]
    pub(crate) server_config: Vec<String>,
}

impl PlanArguments {
    pub(crate) const DEFAULT: Self = Self {
        seed: 1,
        repeat: NonZeroU32::MIN,
        cluster: None,
        server_config: ServerConfigArguments { server_config: Vec::new() },
    };
}

impl SelectionArguments {
    pub(crate) fn into_selection(self, planning: PlanArguments) -> Selection {
        let request = Request {
            profile: self.profile,
            sets: self.sets,
            clients: self.clients,
            producer: self.producer,
            overrides: self.pins,
            server_configs: planning.server_config.server_config,
            filters: self.filters,
            subjects: if self.only_controls {
                SubjectMode::OnlyControls
            } else {
                SubjectMode::Scenarios
            },
            seed: planning.seed,
            repeat: planning.repeat,
            shard: self.shard,
            without: self.without,
            ..Request::default()
        };
        Selection { paths: self.paths, workers: self.workers, cluster: planning.cluster, request }
    }
}
