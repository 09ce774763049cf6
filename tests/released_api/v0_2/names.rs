//! The types and signatures that 0.2.0 added to `names` and `wait`.

use std::path::Path;
use std::time::{Duration, Instant};

use ackproof::names::{Failpoint, RowStatus};
use ackproof::saved::EvidenceError;
use ackproof::verdict::RunReport;
use ackproof::wait::Deadline;
use ackproof::{names, wait};

constants! {
    wait::MAX_DEADLINE_FACTOR: u32;
}

functions! {
    Failpoint::worker_failpoint(Failpoint) -> Failpoint;
    RowStatus::awaits_publish(RowStatus) -> bool;
    Deadline::note_progress(&Deadline);
    Deadline::is_at_hard_limit(&Deadline) -> bool;
    ackproof::judge(&Path) -> Result<RunReport, EvidenceError>;
    names::event_id::decode_event_id(&[u8]) -> Option<String>;
    names::kind_matches(&str, &str) -> bool;
    names::serialized_name(&u8) -> String;
    wait::sleep_blocking(Duration);
}

async_functions! {
    wait::sleep_until(Instant);
}
