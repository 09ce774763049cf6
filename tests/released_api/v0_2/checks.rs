//! The types and signatures that 0.2.0 added to `checks`.

use std::collections::{BTreeMap, BTreeSet};

use ackproof::checks;
use ackproof::checks::disposition::EventAccount;
use ackproof::checks::numbers::LongestDurations;
use ackproof::checks::outages::OutageMetrics;
use ackproof::checks::queries::{
    AuditedChanges, EffectAmount, EventAndDestination, OutboxTransition, PublishStatus,
    ReportedDelivery,
};
use ackproof::checks::{Bound, CheckSpec, ExtraEvidence, Pin, PinSubject};
use ackproof::evidence::History;
use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{AuditRow, LogEntry, PlannedEvent, Process, SettleStep};
use ackproof::names::{Position, Role, TopicRole};

open_enums! {
    CheckSpec { Exercised(_) }
    ExtraEvidence { Batches, Fetches }
}

functions! {
    Bound::allows(Bound, u64) -> bool;
    Bound::excludes_zero(Bound) -> bool;
    CheckSpec::extra_evidence(&CheckSpec) -> Option<ExtraEvidence>;
    Pin::for_process(&[Pin], &Process, Option<Role>) -> Option<&Pin>;
    PinSubject::has_name(&PinSubject, &str) -> bool;
    EventAccount::is_dead_lettered(&EventAccount) -> bool;
    EffectAmount::from_audit_row(&AuditRow) -> Option<EffectAmount>;
    checks::numbers::longest_durations(&History) -> LongestDurations;
    checks::numbers::total_deliveries(&History) -> u64;
    checks::outages::outage_metrics(&History) -> OutageMetrics;
    checks::queries::application_commits(&History) -> BTreeMap<&str, BTreeSet<i64>>;
    checks::queries::audited_changes(&History) -> BTreeMap<EventAndDestination, AuditedChanges>;
    checks::queries::audited_changes_after(
        &History, &str
    ) -> Option<BTreeMap<EventAndDestination, AuditedChanges>>;
    checks::queries::final_cursors(
        &History, &BTreeSet<String>
    ) -> Result<BTreeMap<&str, &Cursor>, String>;
    checks::queries::final_reads_done(&History) -> bool;
    checks::queries::has_worker_with_role(&History, Role) -> bool;
    checks::queries::is_consumer(&History, &Process) -> bool;
    checks::queries::keeps_acknowledged(&History) -> bool;
    checks::queries::lock_waits(&History, &str) -> Vec<(&Process, &Process)>;
    checks::queries::non_consumer_processes(&History) -> BTreeSet<&Process>;
    checks::queries::outbox_transitions(&History) -> BTreeMap<&str, Vec<OutboxTransition>>;
    checks::queries::publish_status_by_event(&History) -> BTreeMap<String, PublishStatus>;
    checks::queries::published_by_key(&History) -> BTreeMap<&str, Vec<&PlannedEvent>>;
    checks::queries::rejections(&History) -> BTreeSet<EventAndDestination>;
    checks::queries::reported_deliveries(&History) -> BTreeMap<&str, Vec<ReportedDelivery>>;
    checks::queries::retry_topic_backlog(&History) -> Vec<(&LogEntry, &str)>;
    checks::queries::role_of(&History, &Process) -> Option<Role>;
    checks::queries::settle_step_done(&History, SettleStep) -> Option<bool>;
    checks::queries::source_positions(&History) -> BTreeMap<String, BTreeSet<Position>>;
    checks::queries::without_batch_index(&Position) -> Position;
}

iterators! {
    checks::queries::committed_entries(&History, TopicRole) -> &LogEntry;
    checks::queries::entries_including_aborted(&History, TopicRole) -> &LogEntry;
}
