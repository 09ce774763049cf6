//! The names that `try` or `chaos` learned from a service's traffic, and their sentences.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::checks::format_ids;
use crate::reports::text::escape_line;

/// Has none of the topics and groups that the user gave.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Discovered {
    /// The topic that got the messages.
    pub(crate) source: Option<String>,
    pub(crate) group: Option<String>,
    pub(crate) outputs: BTreeSet<String>,
    pub(crate) dlqs: BTreeSet<String>,
    pub(crate) retry_topics: BTreeSet<String>,
    pub(crate) databases: BTreeSet<String>,
    pub(crate) logins: BTreeSet<String>,
    /// Subscribed topics that got no message.
    pub(crate) idle_inputs: BTreeSet<String>,
    /// Topics that the service writes regardless of the usual events.
    pub(crate) uncompared: BTreeSet<String>,
    /// Topics that the service creates and reads back, such as changelogs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) internal_topics: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) compacted_outputs: BTreeSet<String>,
    /// The settle time that a slow timer needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) settle_s: Option<u16>,
}

impl Discovered {
    /// Adds the names that another shard has found.
    pub(super) fn add(&mut self, other: &Self) {
        self.source = self.source.take().or_else(|| other.source.clone());
        self.group = self.group.take().or_else(|| other.group.clone());
        self.settle_s = self.settle_s.max(other.settle_s);
        for (names, more) in [
            (&mut self.outputs, &other.outputs),
            (&mut self.dlqs, &other.dlqs),
            (&mut self.retry_topics, &other.retry_topics),
            (&mut self.databases, &other.databases),
            (&mut self.logins, &other.logins),
            (&mut self.idle_inputs, &other.idle_inputs),
            (&mut self.uncompared, &other.uncompared),
            (&mut self.internal_topics, &other.internal_topics),
            (&mut self.compacted_outputs, &other.compacted_outputs),
        ] {
            names.extend(more.iter().cloned());
        }
    }

    /// One line, which is empty if nothing was discovered.
    pub(crate) fn settings(&self) -> String {
        let after_error = " (written only after an error)";
        let mut parts = Vec::new();
        parts.extend(self.source.iter().map(|topic| format!("topic {topic}")));
        parts.extend(self.group.iter().map(|group| format!("group {group}")));
        for (label, names, note) in [
            ("further input", &self.idle_inputs, ""),
            ("output", &self.outputs, ""),
            ("compacted output", &self.compacted_outputs, " (only the last value of each key)"),
            ("internal topic", &self.internal_topics, " (not compared; add --output for that)"),
            ("retry topic", &self.retry_topics, after_error),
            ("DLQ", &self.dlqs, after_error),
            ("database", &self.databases, ""),
            ("login", &self.logins, ""),
        ] {
            if !names.is_empty() {
                let plural = if names.len() > 1 { "s" } else { "" };
                parts.push(format!("{label}{plural} {}{note}", format_ids(names)));
            }
        }
        parts.extend(self.settle_s.map(|seconds| format!("settle {seconds} (effects come late)")));
        escape_line(&parts.join("; "))
    }

    /// Lines for "Not tested".
    pub(crate) fn gaps(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        if !self.idle_inputs.is_empty() {
            let topics = format_ids(&self.idle_inputs);
            gaps.push(format!("events in {topics} (choose the input with --topic)"));
        }
        if !self.uncompared.is_empty() {
            let topics = format_ids(&self.uncompared);
            gaps.push(format!("messages to {topics} (not tied to an event; add --output)"));
        }
        gaps
    }
}
