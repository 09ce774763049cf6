//! The options of `try` that repeat or divide a run. They describe one invocation and not the
//! service, so a service file cannot have them.

use clap::Args;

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
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    #[arg(conflicts_with_all = ["last_failed", "watch", "list"])]
    pub(super) shard: Option<Shard>,
}

fn parse_shard(text: &str) -> Result<Shard, String> {
    Shard::parse(text).map_err(|problem| problem.message.to_string())
}
