//! The options of `try` that repeat, divide or compare a run. They describe one invocation and not
//! the service, so a service file can have only `accept`, `locked` and those of the servers.

use clap::Args;

use super::server_options::ServerOptions;
use crate::plan::shard::Shard;

#[derive(Debug, Default, Args)]
pub(crate) struct LoopArguments {
    /// Run only the scenarios that failed or were inconclusive when they last ran. If there are
    /// none, run all.
    #[arg(long, conflicts_with_all = ["only", "list"])]
    pub(super) last_failed: bool,
    /// Keep the servers, and run again whenever a file changes. Stop with Ctrl-C.
    #[arg(long, conflicts_with = "list")]
    pub(crate) watch: bool,
    /// Run one of N shards of the scenarios. `ackproof report merge` joins their results.
    #[arg(long, value_name = "I/N")]
    #[arg(conflicts_with_all = ["last_failed", "watch", "list"])]
    pub(super) shard: Option<Shard>,
    /// Fail only for what this old version does right: another checkout, `image=IMAGE`, a server
    /// such as `kafka=3.9.1`, or `cluster=FILE` (repeatable).
    #[arg(long, value_name = "OLD", conflicts_with = "watch")]
    pub(super) against: Vec<String>,
    /// With --against, accept that these tables, columns or JSON fields have changed.
    #[arg(long, value_name = "TABLE[.COLUMN]", value_delimiter = ',')]
    pub(super) accept: Vec<String>,
    /// Fail unless the server images and the producer match the `pins.lock` beside the nearest
    /// pins.yaml.
    #[arg(long)]
    pub(super) locked: bool,
    #[command(flatten)]
    pub(super) servers: ServerOptions,
}
