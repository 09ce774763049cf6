//! What the runner sees of a unit's services.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::evidence::event::Process;

#[derive(Debug)]
pub(crate) enum Observation<'a> {
    /// A start, subscription, first delivery, write or ACK, or new work from the runner.
    Progress,
    /// The broker sent an event. It is repeated if the same process got it before.
    Delivery {
        event: &'a str,
        is_repeated: bool,
    },
    /// A statement, call or ACK. Unlike a delivery, which a client may only have prefetched, it
    /// shows that a handler has reached its events.
    Request {
        process: &'a Process,
        events: &'a [String],
    },
    /// An HTTP call for an event awaits its response.
    CallBegan,
    CallEnded,
    /// The CPU demand of each service's busiest instance, in a period that ends now.
    Cpu {
        percent: BTreeMap<String, u32>,
        length: Duration,
        starved: Duration,
    },
    /// The number of transactions that have written or locked a row.
    Transactions(u64),
    /// The services cause this load even without work.
    IdleLoad(Load),
    Sample(Sample),
    /// A process exited by itself.
    Exit(&'a Process),
    /// Progress or an outage has explained the exits so far.
    ExitsExcused,
    /// In a serial run, the service rested this long in the middle of an event's work.
    FootprintPause(Duration),
    /// Each event of this serial run had the footprint of the first, which was watched for the
    /// whole settle time.
    FootprintsAlike,
    /// How long ago this serial run had a write that may be a slow timer's, if it had any.
    RareWrite(Option<Duration>),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Load {
    pub(crate) cpu_percent: BTreeMap<String, u32>,
    pub(crate) transactions: u64,
}

/// A unit's totals. The runner reports one with progress before it reports that progress.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sample {
    /// Whether effects or ACKs have grown since the previous sample.
    pub(crate) has_progressed: bool,
    pub(crate) acknowledged: u64,
    pub(crate) received: u64,
    /// How many faults have been triggered, plus how many have finished.
    pub(crate) fault_steps: usize,
    /// The processes that exited by themselves after a delivery.
    pub(crate) exits: usize,
}
