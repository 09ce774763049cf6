//! The limits of the evidence behind a finding.

use crate::evidence::event::table::Purpose;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Caveat {
    #[error("commits inside the store of {probe} were not targeted")]
    UntargetedStore { probe: String },
    #[error(
        "no fault targeted PostgreSQL, although the service wrote to it; pass `{{database}}` to \
         the service in a variable"
    )]
    UntargetedDatabase,
    #[error("{name} is unproven, because {withheld} has no effect on it")]
    UnprovenSource { name: String, withheld: String },
    #[error("{table} got no call without faults, so its calls were not disrupted")]
    UnusedEndpoint { table: String },
    #[error("{topic} was written only after an error, and is treated as a DLQ")]
    AssumedDlq { topic: String },
    #[error("the messages of {topic} were not compared")]
    UncomparedTopic { topic: String },
    #[error("{table} was not judged, because {}", why_unjudged(.purpose))]
    UnjudgedKeys { table: String, purpose: Purpose },
    #[error("the last requests failed too, so the API was not seen to recover")]
    UnrecoveredApi,
    /// The path expects this, so a cell passes although its upgrade or rollback did not happen.
    #[error(
        "{version} cannot start on the data of {written_by}, as the upgrade path declares: \
         {last_log_line}"
    )]
    RefusedData { version: String, written_by: String, last_log_line: String },
}

impl Caveat {
    /// To append to an observation or a reason.
    pub(crate) fn to_clause(&self) -> String {
        format!("; caveat: {self}")
    }
}

fn why_unjudged(purpose: &Purpose) -> &'static str {
    match purpose {
        Purpose::Marker => "it only marks events",
        Purpose::Cache => "it is used like a cache or a marker",
        Purpose::ExpiringCopy => "its keys expire, like those of a cache",
        Purpose::RateLimit => "it is used like a rate limit",
        Purpose::ShortLived => "its keys are locks or expire within minutes",
        Purpose::Channel => "pub/sub messages are not stored",
    }
}
