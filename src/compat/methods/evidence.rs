//! Released names of the methods in `evidence`.

use std::collections::{BTreeMap, BTreeSet};

use crate::evidence::cursor::Cursor;
use crate::evidence::event::{
    AuditRow, CallResult, FailpointHit, LogEntry, PlannedEvent, Process, ReadKind, TopicCounts,
};
use crate::evidence::history::History;
use crate::evidence::recorder::{RecordedTrigger, Recorder};
use crate::names::{EventSet, Failpoint, Operation, Position, TopicRole};

impl Cursor {
    pub fn is_blank(&self) -> bool {
        self.has_no_state()
    }
}

impl Process {
    pub fn is_of(&self, worker: &str) -> bool {
        self.belongs_to(worker)
    }
}

impl History {
    pub fn planned(&self) -> impl Iterator<Item = &PlannedEvent> {
        self.planned_events()
    }

    pub fn ids(&self, set: EventSet) -> BTreeSet<String> {
        self.event_ids(set)
    }

    pub fn struck(&self) -> BTreeMap<String, Vec<String>> {
        self.affected_events()
    }

    pub fn claims_at(&self, point: Failpoint) -> impl Iterator<Item = &FailpointHit> {
        self.failpoint_hits(point)
    }

    pub fn results(&self, operation: Operation) -> impl Iterator<Item = &CallResult> {
        self.call_results(operation)
    }

    pub fn byes<'a>(
        &'a self,
        sender: &'a Process,
    ) -> impl Iterator<Item = (&'a str, Option<&'a str>)> {
        self.bye_messages(sender)
    }

    pub fn deliveries(&self) -> BTreeMap<String, u64> {
        self.delivery_counts()
    }

    pub fn audit(&self, read: ReadKind) -> impl Iterator<Item = &AuditRow> {
        self.audit_rows(read)
    }

    pub fn effects(&self, destination: &str) -> BTreeMap<String, u64> {
        self.effect_counts(destination)
    }

    pub fn log(&self, role: TopicRole, read: ReadKind) -> Option<Vec<&LogEntry>> {
        self.log_entries(role, read)
    }

    pub fn counts(&self, role: TopicRole, read: ReadKind) -> Option<&TopicCounts> {
        self.topic_counts(role, read)
    }

    pub fn confirmed(&self) -> BTreeMap<String, Vec<Position>> {
        self.published_positions()
    }
}

impl Recorder {
    pub fn triggered(&self) -> Vec<RecordedTrigger> {
        self.triggers()
    }
}
