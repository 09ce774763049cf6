//! The thresholds that can change a service's verdict. Their comments are the table in
//! `docs/reference/limits.md`: `UPDATE_GOLDEN=1 cargo test --lib completion::limits` rewrites it.
//!
//! The judge applies `REACTION`, `UNKNOWN_TIMER`, `NACK_DELAY`, `TIME_SLACK`, `SLOWNESS_FACTOR`,
//! `DEADLINE_SHARE`, `CRASH_LOOP_EXITS`, `REDELIVERY_LOOP`, `POISON_LOOP`, `STOP_EXITS`,
//! `SERIAL_EVENTS`, `SERIAL_RUNS`, `WITNESS_EVENTS`, `BOOKKEEPING_WORDS`, `OFFSET_WORDS`,
//! `DELIVERY_WORDS`, `FAILURE_WORDS` and `UPGRADE_LATE_AFTER` to saved histories too, so another
//! value needs a new `verdict::REVISION`.

use std::time::Duration;

macro_rules! limits {
    ($($(#[doc = $reason:literal])+ $name:ident: $kind:ty = $value:expr;)+) => {
        $($(#[doc = $reason])+ pub(crate) const $name: $kind = $value;)+

        /// The name, value and reason of each limit.
        #[cfg(test)]
        const ALL: &[(&str, &dyn tests::Value, &str)] =
            &[$((stringify!($name), &$name as &dyn tests::Value, concat!($($reason),+))),+];
    };
}

limits! {
    /// The silence after an event's usual writes, before a serial run publishes the next event.
    SERIAL_SILENCE: Duration = Duration::from_millis(100);
    /// How far the other fault-free runs stay behind the first. A value that comes from the clock,
    /// in whole seconds, must differ between them.
    SECOND_RUN_DELAY: Duration = Duration::from_secs(1);
    /// Enough rest if other evidence shows that the service has started or finished.
    BRIEF_REST: Duration = Duration::from_secs(1);
    /// After this long without progress, a write counts only if the rows show that it is no
    /// heartbeat. Most scenarios end sooner, which saves reading them.
    IDLE_WRITES: Duration = Duration::from_millis(1500);
    /// The time for the next step of a service that has just sent a request or subscribed.
    SHORT_REACTION: Duration = Duration::from_secs(3);
    /// How long a service may rest after SIGTERM before it is killed, except by a `terminate`
    /// fault.
    SHUTDOWN_GRACE: Duration = Duration::from_secs(5);
    /// The default of `--settle`. It outlasts the usual intervals of auto-commits and heartbeats.
    DEFAULT_SETTLE: Duration = Duration::from_secs(6);
    /// The time for a running service to take over, commit or recover from an error: two
    /// auto-commit intervals. No shorter pause is a stall.
    REACTION: Duration = Duration::from_secs(10);
    /// The time for work that shows no progress, such as loading a cache. Longer activity may be
    /// how the service idles.
    BACKGROUND_WORK: Duration = Duration::from_secs(20);
    /// How long a serial run waits for the service's timers in total, or for the first write of
    /// one event. The remaining events then go together.
    SERIAL_BUDGET: Duration = Duration::from_secs(30);
    /// The time from SIGTERM to SIGKILL for a service that keeps working, as in Kubernetes, and for
    /// a worker. librdkafka can wait 5 s to leave its group, and 10 s before it reconnects.
    SHUTDOWN_LIMIT: Duration = Duration::from_secs(30);
    /// How far a backoff or jitter may move a stored time.
    TIME_SLACK: Duration = Duration::from_secs(30);
    /// Outlasts the timers that cannot be seen, such as a backoff of a minute. Pending work and the
    /// first suspected loss get this and the reaction time.
    UNKNOWN_TIMER: Duration = Duration::from_secs(70);
    /// The same while a Pulsar consumer has an unacknowledged message. By default, a client keeps a
    /// nack to itself for 60 s, and looks for due ones every 20 s.
    NACK_DELAY: Duration = Duration::from_secs(85);
    /// A Redis key whose time to live is at most this can expire during a run.
    SHORT_KEY_LIFE: Duration = Duration::from_secs(300);
    /// The most distant due time that is awaited. It covers the common lease of five minutes.
    DUE_TIME_LIMIT: Duration = Duration::from_secs(360);
    /// A Redis counter that lives longer is a statistic, and not a rate limit.
    RATE_WINDOW: Duration = Duration::from_secs(3600);
    /// A service that pauses this long at every event is slow. A busy machine caused half of it.
    OWN_PAUSE: Duration = Duration::from_millis(200);
    /// A service that needs longer for each event is slow. Overloaded servers caused half of it.
    BEYOND_OVERLOAD: Duration = Duration::from_millis(500);
    /// The delay before the runner repeats a service's failed request or start. It is multiplied by
    /// the number of exits in a row.
    RETRY_DELAY: Duration = Duration::from_millis(500);
    /// The least traffic before and after each step of an upgrade, which shows the latency without
    /// a step.
    UPGRADE_STEP_GAP: Duration = Duration::from_secs(3);
    /// The traffic after an upgrade lasts at most this long while a service has a backlog, unless
    /// `--max-catch-up` is longer.
    UPGRADE_CATCH_UP: Duration = Duration::from_secs(30);
    /// For `--max-catch-up`, an event is late if it takes this much longer than twice the median
    /// before the first step.
    UPGRADE_LATE_AFTER: Duration = Duration::from_secs(1);
    /// An effect is regular if one in this many events has it. Only then does the restart after an
    /// upgrade wait for it.
    REGULAR_INTERVAL: usize = 10;
    /// The scenario `long-outage` outlasts the timeouts and reconnection limits of up to a minute.
    LONG_OUTAGE: Duration = Duration::from_secs(65);
    /// The events of one rolling restart then last about as long as a shutdown and a rebalance.
    ROLLING_EVENT_INTERVAL: Duration = Duration::from_millis(400);
    /// A CPU sample that is this late shows that the runner was suspended, and with it the proxy.
    SUSPENSION: Duration = Duration::from_secs(1);
    /// By then a consumer has polled again. It outlasts two of the usual poll timeouts of 1 s, and
    /// the 500 ms for which a Kafka broker keeps a fetch waiting.
    NEXT_POLL: Duration = Duration::from_secs(3);
    /// The time for a command that reads or resets a store, and for an unknown Compose server to
    /// listen. A known store has until the deadline.
    STORE_TIMEOUT: Duration = Duration::from_secs(30);
    /// The settle time is at least this percentage of the longest pause in a serial run, because a
    /// timer can fire late.
    PAUSE_PERCENT: u32 = 150;
    /// A service that wants more than this percentage of a CPU does more than poll.
    COMPUTING_PERCENT: u32 = 25;
    /// A step may take this many times as long as before, and a backoff this many times the outage.
    SLOWNESS_FACTOR: u32 = 3;
    /// A stall lasts at least `--timeout` divided by this, so that you can allow longer pauses.
    DEADLINE_SHARE: u32 = 3;
    /// A service may rest for `--timeout` divided by this before it subscribes to its topic,
    /// listens or responds.
    READY_SHARE: u32 = 4;
    /// Exits in a row without progress that make a crash loop. A fault can explain the first.
    CRASH_LOOP_EXITS: usize = 3;
    /// The same at a bad message, without a recorded stall. One exit is a way to skip a message, if
    /// the client commits when it closes.
    STOP_EXITS: usize = 2;
    /// How often a service may fail to start, log one error, or crash on an event before it sets
    /// that event aside.
    RETRY_ATTEMPTS: usize = 5;
    /// Deliveries of one event after which a redelivery delay no longer explains a pause.
    REDELIVERY_LOOP: usize = 10;
    /// Redeliveries of the poison message after which a stall fails a fault-free run. Retry
    /// policies usually give up sooner.
    POISON_LOOP: usize = 20;
    /// The most events that a serial run publishes one at a time.
    SERIAL_EVENTS: usize = 20;
    /// The serial runs that must agree on a value before a change of it alone fails. One in
    /// sixteen such series agrees on the toss of a coin.
    SERIAL_RUNS: u32 = 5;
    /// The most events that a witness run repeats in the order of their commits.
    WITNESS_EVENTS: usize = 40;
    /// The hold points at which events overlap by default. An event that writes its items one by
    /// one repeats the same points.
    DEFAULT_HOLDS: usize = 6;
    /// The hold points at which events overlap with `--thorough`.
    MAX_HOLDS: usize = 20;
    /// The events that the fault-free runs of a large volume get at a time. It is below the size of
    /// the usual buffers.
    GROUP_EVENTS: usize = 50;
    /// The writes to one table for each event that can extend the deadline. A job's row is added,
    /// claimed and completed.
    PROGRESS_WRITES: u32 = 3;
    /// Requests and redeliveries without a new event, after which computing is not work.
    RETRY_LOOP: usize = 50;
    /// A log line with one of these reports an error, unless its level is INFO, DEBUG or TRACE.
    ERROR_WORDS: &str = "error exception traceback panic fatal fail invalid cannot unable \
        unexpected malformed reject";
    /// A bad message may change a column with one of these in its name: it shifts the offsets of
    /// the events behind it, and may be counted.
    BOOKKEEPING_WORDS: &str = "offset error fail invalid skip reject malformed tombstone";
    /// Copies and gaps in the log may change a column with one of these in its name. The values
    /// cannot tell an offset from a count that takes a copy for a new event.
    OFFSET_WORDS: &str = "offset position entryid";
    /// A retry may change a header, or an outermost field of a dead letter, with one of these in
    /// its name, so it is not compared. Case and punctuation do not count.
    DELIVERY_WORDS: &str = "attempt retry retries redeliver deliverycount reconsume offset \
        partition originmessageid kafkadlt kafkaoriginal trace spanid baggage datadog b3";
    /// These are not compared in a dead letter either, because its error depends on the fault. In
    /// an output, an error is content.
    FAILURE_WORDS: &str = "error exception failure reason cause stack";
}

/// How long a service may pause with work left. Only waiting tells a long timer from a stall.
pub(crate) const LONGEST_PAUSE: Duration = UNKNOWN_TIMER.saturating_add(REACTION);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::manual;

    pub(super) trait Value {
        fn show(&self) -> String;
    }

    impl Value for Duration {
        fn show(&self) -> String {
            match self.as_secs() {
                0 => format!("{} ms", self.as_millis()),
                1..120 => format!("{} s", self.as_secs_f64()),
                seconds => format!("{} min", seconds / 60),
            }
        }
    }

    impl Value for u32 {
        fn show(&self) -> String {
            self.to_string()
        }
    }

    impl Value for usize {
        fn show(&self) -> String {
            self.to_string()
        }
    }

    impl Value for &str {
        fn show(&self) -> String {
            self.replace(' ', ", ")
        }
    }

    fn table() -> String {
        let mut table = String::from("| Limit | Value | Meaning |\n|---|---|---|\n");
        for (name, value, reason) in ALL {
            let label = name.to_lowercase().replace('_', " ");
            table.push_str(&format!("| {label} | {} | {} |\n", value.show(), reason.trim()));
        }
        table
    }

    #[test]
    fn the_manual_lists_every_limit() {
        manual::assert_generated(
            "docs/reference/limits.md",
            "src/checks/completion/limits.rs",
            &table(),
        );
    }
}
