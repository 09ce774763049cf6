//! The thresholds that can change a service's verdict. The manual links to this file.
//!
//! The judge applies `REACTION`, `UNKNOWN_TIMER`, `NACK_DELAY`, `TIME_SLACK`, `SLOWNESS_FACTOR`,
//! `DEADLINE_SHARE`, `CRASH_LOOP_EXITS`, `REDELIVERY_LOOP`, `POISON_LOOP`, `STOP_EXITS`,
//! `SERIAL_EVENTS`, `SERIAL_RUNS`, `WITNESS_EVENTS`, `BOOKKEEPING_WORDS`, `OFFSET_WORDS`,
//! `DELIVERY_WORDS`, `FAILURE_WORDS` and `UPGRADE_LATE_AFTER` to saved histories too, so another
//! value needs a new `verdict::REVISION`.

use std::time::Duration;

/// The silence after an event's usual writes, before a serial run publishes the next event.
pub(crate) const SERIAL_SILENCE: Duration = Duration::from_millis(100);
/// Enough rest if other evidence shows that the service has started or finished.
pub(crate) const BRIEF_REST: Duration = Duration::from_secs(1);
/// After this long without progress, a write counts only if the rows show that it is no
/// heartbeat. Most scenarios end sooner, which saves reading them.
pub(crate) const IDLE_WRITES: Duration = Duration::from_millis(1500);
/// The time for the next step of a service that has just sent a request or subscribed.
pub(crate) const SHORT_REACTION: Duration = Duration::from_secs(3);
/// How long a service may rest after SIGTERM before it is killed, except by a `terminate`
/// fault.
pub(crate) const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);
/// The default of `--settle`. It outlasts the usual intervals of auto-commits and heartbeats.
pub(crate) const DEFAULT_SETTLE: Duration = Duration::from_secs(6);
/// The time for a running service to take over, commit or recover from an error: two
/// auto-commit intervals. No shorter pause is a stall.
pub(crate) const REACTION: Duration = Duration::from_secs(10);
/// The time for work that shows no progress, such as loading a cache. Longer activity may be
/// how the service idles.
pub(crate) const BACKGROUND_WORK: Duration = Duration::from_secs(20);
/// How long a serial run waits for the service's timers in total, or for the first write of
/// one event. The remaining events then go together.
pub(crate) const SERIAL_BUDGET: Duration = Duration::from_secs(30);
/// The time from SIGTERM to SIGKILL for a service that keeps working, as in Kubernetes, and for
/// a worker. librdkafka can wait 5 s to leave its group, and 10 s before it reconnects.
pub(crate) const SHUTDOWN_LIMIT: Duration = Duration::from_secs(30);
/// How far a backoff or jitter may move a stored time.
pub(crate) const TIME_SLACK: Duration = Duration::from_secs(30);
/// Outlasts the timers that cannot be seen, such as a backoff of a minute. Pending work and the
/// first suspected loss get this and the reaction time.
pub(crate) const UNKNOWN_TIMER: Duration = Duration::from_secs(70);
/// The same while a Pulsar consumer has an unacknowledged message. By default, a client keeps a
/// nack to itself for 60 s, and looks for due ones every 20 s.
pub(crate) const NACK_DELAY: Duration = Duration::from_secs(85);
/// A Redis key whose time to live is at most this can expire during a run.
pub(crate) const SHORT_KEY_LIFE: Duration = Duration::from_secs(300);
/// The most distant due time that is awaited. It covers the common lease of five minutes.
pub(crate) const DUE_TIME_LIMIT: Duration = Duration::from_secs(360);
/// A Redis counter that lives longer is a statistic, and not a rate limit.
pub(crate) const RATE_WINDOW: Duration = Duration::from_secs(3600);
/// A service that pauses this long at every event is slow. A busy machine caused half of it.
pub(crate) const OWN_PAUSE: Duration = Duration::from_millis(200);
/// A service that needs longer for each event is slow. Overloaded servers caused half of it.
pub(crate) const BEYOND_OVERLOAD: Duration = Duration::from_millis(500);
/// The delay before the runner repeats a service's failed request or start. It is multiplied by
/// the number of exits in a row.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The least traffic before and after each step of an upgrade, which shows the latency without
/// a step.
pub(crate) const UPGRADE_STEP_GAP: Duration = Duration::from_secs(3);
/// The traffic after an upgrade lasts at most this long while a service has a backlog, unless
/// `--max-catch-up` is longer.
pub(crate) const UPGRADE_CATCH_UP: Duration = Duration::from_secs(30);
/// For `--max-catch-up`, an event is late if it takes this much longer than twice the median
/// before the first step.
pub(crate) const UPGRADE_LATE_AFTER: Duration = Duration::from_secs(1);
/// An effect is regular if one in this many events has it. Only then does the restart after an
/// upgrade wait for it.
pub(crate) const REGULAR_INTERVAL: usize = 10;
/// The scenario `long-outage` outlasts the timeouts and reconnection limits of up to a minute.
pub(crate) const LONG_OUTAGE: Duration = Duration::from_secs(65);
/// The events of one rolling restart then last about as long as a shutdown and a rebalance.
pub(crate) const ROLLING_EVENT_INTERVAL: Duration = Duration::from_millis(400);
/// A CPU sample that is this late shows that the runner was suspended, and with it the proxy.
pub(crate) const SUSPENSION: Duration = Duration::from_secs(1);
/// By then a consumer has polled again. It outlasts two of the usual poll timeouts of 1 s, and
/// the 500 ms for which a Kafka broker keeps a fetch waiting.
pub(crate) const NEXT_POLL: Duration = Duration::from_secs(3);
/// The time for a command that reads or resets a store, and for an unknown Compose server to
/// listen. A known store has until the deadline.
pub(crate) const STORE_TIMEOUT: Duration = Duration::from_secs(30);
/// The settle time is at least this percentage of the longest pause in a serial run, because a
/// timer can fire late.
pub(crate) const PAUSE_PERCENT: u32 = 150;
/// A service that wants more than this percentage of a CPU does more than poll.
pub(crate) const COMPUTING_PERCENT: u32 = 25;
/// A step may take this many times as long as before, and a backoff this many times the outage.
pub(crate) const SLOWNESS_FACTOR: u32 = 3;
/// A stall lasts at least `--timeout` divided by this, so that you can allow longer pauses.
pub(crate) const DEADLINE_SHARE: u32 = 3;
/// A service may rest for `--timeout` divided by this before it subscribes to its topic,
/// listens or responds.
pub(crate) const READY_SHARE: u32 = 4;
/// Exits in a row without progress that make a crash loop. A fault can explain the first.
pub(crate) const CRASH_LOOP_EXITS: usize = 3;
/// The same at a bad message, without a recorded stall. One exit is a way to skip a message, if
/// the client commits when it closes.
pub(crate) const STOP_EXITS: usize = 2;
/// How often a service may fail to start, log one error, or crash on an event before it sets
/// that event aside.
pub(crate) const RETRY_ATTEMPTS: usize = 5;
/// Deliveries of one event after which a redelivery delay no longer explains a pause.
pub(crate) const REDELIVERY_LOOP: usize = 10;
/// Redeliveries of the poison message after which a stall fails a fault-free run. Retry
/// policies usually give up sooner.
pub(crate) const POISON_LOOP: usize = 20;
/// The most events that a serial run publishes one at a time.
pub(crate) const SERIAL_EVENTS: usize = 20;
/// The serial runs that must agree on a value before a change of it alone fails. One in
/// sixteen such series agrees on the toss of a coin.
pub(crate) const SERIAL_RUNS: u32 = 5;
/// The most events that a witness run repeats in the order of their commits.
pub(crate) const WITNESS_EVENTS: usize = 40;
/// The hold points at which events overlap by default. An event that writes its items one by
/// one repeats the same points.
pub(crate) const DEFAULT_HOLDS: usize = 6;
/// The hold points at which events overlap with `--thorough`.
pub(crate) const MAX_HOLDS: usize = 20;
/// The events that the fault-free runs of a large volume get at a time. It is below the size of
/// the usual buffers.
pub(crate) const GROUP_EVENTS: usize = 50;
/// The writes to one table for each event that can extend the deadline. A job's row is added,
/// claimed and completed.
pub(crate) const PROGRESS_WRITES: u32 = 3;
/// Requests and redeliveries without a new event, after which computing is not work.
pub(crate) const RETRY_LOOP: usize = 50;
/// A log line with one of these reports an error, unless its level is INFO, DEBUG or TRACE.
pub(crate) const ERROR_WORDS: &str = "error exception traceback panic fatal fail invalid cannot \
    unable unexpected malformed reject";
/// A bad message may change a column with one of these in its name: it shifts the offsets of
/// the events behind it, and may be counted.
pub(crate) const BOOKKEEPING_WORDS: &str =
    "offset error fail invalid skip reject malformed tombstone";
/// Copies and gaps in the log may change a column with one of these in its name. The values
/// cannot tell an offset from a count that takes a copy for a new event.
pub(crate) const OFFSET_WORDS: &str = "offset position entryid";
/// A retry may change a header, or an outermost field of a dead letter, with one of these in
/// its name, so it is not compared. Case and punctuation do not count.
pub(crate) const DELIVERY_WORDS: &str = "attempt retry retries redeliver deliverycount reconsume \
    offset partition originmessageid kafkadlt kafkaoriginal trace spanid baggage datadog b3";
/// These are not compared in a dead letter either, because its error depends on the fault. In
/// an output, an error is content.
pub(crate) const FAILURE_WORDS: &str = "error exception failure reason cause stack";

/// How long a service may pause with work left. Only waiting tells a long timer from a stall.
pub(crate) const LONGEST_PAUSE: Duration = UNKNOWN_TIMER.saturating_add(REACTION);
