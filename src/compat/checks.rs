//! Released paths under `ackproof::checks`.

pub use crate::checks::ExtraEvidence as Need;

pub mod carried {
    pub use crate::checks::required_properties::Carried;
}

pub(crate) mod disposition {
    pub use crate::checks::disposition::{
        DispositionOverlap as Overlap, EventAccount as Account, EventFate as Fate,
        OverlapCondition as OverlapWhen,
    };
}

pub mod kept {
    pub use crate::checks::preserved_fields::Kept;
}

pub(crate) mod numbers {
    pub use crate::checks::numbers::{
        LongestDurations as Longest, longest_durations as longest, total_deliveries as deliveries,
    };
}

pub mod observed {
    pub use crate::checks::queries::{
        AuditedChanges as Changes, EffectAmount as Amount, EventAndDestination as EventAt,
        OutboxTransition as RowStep, PublishStatus as Publication, ReportedDelivery as HandedOver,
        application_commits as ordered, audited_changes as changes,
        audited_changes_after as changes_after, committed_entries as entries,
        entries_including_aborted as written, final_cursors, final_reads_done,
        has_worker_with_role as has_played, is_consumer, keeps_acknowledged, lock_waits as waits,
        non_consumer_processes as other_roles, outbox_transitions as outbox_rows,
        publish_status_by_event as publications, published_by_key, rejections,
        reported_deliveries as handed_over, retry_topic_backlog as put_off, role_of,
        settle_step_done as settle_step, source_positions, without_batch_index as message,
    };
}

pub mod unavailable {
    pub use crate::checks::outages::{OutageMetrics as Unavailable, outage_metrics as unavailable};
}
