//! Learns a service's topics, group and timers from the units that have run, for `try` and `chaos`.
//! They become ordinary settings of the generated suite, and the units that lacked them run again.

mod names;
mod replanning;
mod rules;
mod subscriptions;
#[cfg(test)]
mod tests;
mod usage;

use std::collections::{BTreeMap, BTreeSet};

pub(super) use self::names::Names;
pub(crate) use self::replanning::{Repeat, mark_first_runs};
use self::rules::Rules;
use self::usage::Usage;
use super::description::Service;
use super::error::PlanError;
use crate::checks::service::error_topics::purpose_of;
use crate::commands::runner::options::ProgressOutput;
use crate::commands::runner::stages::FinishedStages;
use crate::commands::stderr;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::topic_label;
use crate::plan::Unit;
use crate::reports::service::Discovered;

/// A service that makes up a topic at each start would otherwise be planned for ever.
const MAX_REVISIONS: u32 = 12;

pub(crate) struct Discovery {
    rules: Rules,
    /// How often the settings have changed.
    revision: u32,
    /// `None` while the given settle time is enough.
    settle_s: Option<u16>,
    /// Of the latest fault-free run.
    ordinary_usage: Usage,
    usage_by_unit: BTreeMap<String, Usage>,
    /// The topics that were written after a fault, a poison message or a bad message.
    written_after_errors: BTreeSet<String>,
    /// Each first fault-free run that is not needed, with the id of the earlier one in its place.
    replaced_references: Vec<(Unit, String)>,
    progress: ProgressOutput,
}

impl Discovery {
    pub(crate) fn new(service: &Service, progress: ProgressOutput) -> Self {
        Self {
            rules: Rules::new(Names::of(&service.consumer)),
            revision: 0,
            settle_s: None,
            ordinary_usage: Usage::default(),
            usage_by_unit: BTreeMap::new(),
            written_after_errors: BTreeSet::new(),
            replaced_references: Vec::new(),
            progress,
        }
    }

    /// Learns from the baseline of the plan's cells. Returns whether `service` has new settings.
    pub(crate) fn after_fault_free_runs(
        &mut self,
        finished: &FinishedStages,
        service: &mut Service,
    ) -> Result<bool, PlanError> {
        self.read_new_units(finished);
        let mut cells = finished.plan.cells.iter();
        let Some(usage) = cells.find_map(|cell| self.usage_by_unit.get(&cell.baseline)) else {
            return Ok(false);
        };
        self.rules.find_internal_topics(usage);
        let usage = &usage.without(&self.rules.internal_topics);
        if service.takes_requests() {
            self.rules.learn_from_requests(usage);
        } else {
            self.rules.learn_without_faults(usage);
        }
        let has_new_subscriptions = subscriptions::learn(service, usage, &self.rules);
        let group = self.rules.names.source_group();
        let is_share_consumer = usage.share_groups.iter().any(|name| name == group);
        if has_new_subscriptions && usage.share_groups.iter().any(|name| name != group) {
            return Err(PlanError::ShareConsumer);
        }
        let is_new_share_consumer = is_share_consumer && !service.is_share_consumer;
        service.is_share_consumer |= is_share_consumer;
        self.ordinary_usage = usage.clone();
        let has_slow_timer = self.learn_settle_time(finished, service);
        let has_changed =
            self.update(service, has_new_subscriptions || has_slow_timer || is_new_share_consumer)?;
        let has_new_tables = self.learn_table_topics(service);
        Ok(has_changed || has_new_tables || self.ignore_batch_outputs(service))
    }

    /// Returns whether the settle time has grown.
    fn learn_settle_time(&mut self, finished: &FinishedStages, service: &mut Service) -> bool {
        let units = finished.first_references().into_iter();
        let histories = Vec::from_iter(units.filter_map(|unit| finished.global_history(unit)));
        let events = histories.iter().flat_map(History::global_events);
        let needed_s = events.filter_map(|event| match event {
            Event::LateEffects { settle_s } => Some(*settle_s),
            _ => None,
        });
        let Some(settle_s) = needed_s.max() else { return false };
        self.settle_s = Some(settle_s);
        service.state.settle_s = Some(settle_s);
        true
    }

    /// Compaction keeps only the last value of each key. Returns whether any output is new to that.
    fn learn_table_topics(&self, service: &mut Service) -> bool {
        let table_topics = &mut service.state.table_topics;
        let before = table_topics.clone();
        // With another source, the outputs are learned again.
        table_topics.retain(|topic| self.rules.names.outputs.contains(topic));
        for written in self.ordinary_usage.all_writes().filter(|written| written.is_compacted) {
            let topic = &written.topic;
            if self.rules.names.outputs.contains(topic) && !table_topics.contains(topic) {
                table_topics.push(topic.clone());
            }
        }
        *table_topics != before
    }

    /// They stay outputs, so that units do not share them. Returns whether any is newly ignored.
    fn ignore_batch_outputs(&self, service: &mut Service) -> bool {
        let topics = self.rules.batch_outputs(&self.ordinary_usage);
        let mut selectors = Vec::from_iter(topics.iter().map(|topic| topic_label(topic)));
        selectors.retain(|selector| !service.state.ignore.contains(selector));
        service.state.ignore.extend(selectors.iter().cloned());
        !selectors.is_empty()
    }

    pub(super) fn has_changed_names(&self) -> bool {
        self.revision > 0
    }

    /// Whether the service subscribes to a topic that is derived from its source, and that nothing
    /// has written so far. Frameworks pass failed messages through such topics.
    pub(super) fn expects_error_topics(&self) -> bool {
        let names = &self.rules.names;
        let usage = &self.ordinary_usage;
        let is_given_input = |topic: &str| {
            self.rules.given.declaration_of(topic).is_some() && purpose_of(topic).is_none()
        };
        let mut topics = usage.read.iter().map(|read| read.topic.as_str());
        topics.any(|topic| {
            topic.starts_with(names.source())
                && !names.explains_write(topic)
                && !usage.writes(topic)
                && !is_given_input(topic)
        })
    }

    /// Learns from the units of the latest stage. Returns whether `service` has new settings.
    pub(crate) fn after_faults(
        &mut self,
        finished: &FinishedStages,
        service: &mut Service,
    ) -> Result<bool, PlanError> {
        let mut units = self.read_new_units(finished);
        // Of two DLQs, the suite gets the one for valid events.
        units.sort_by_key(|unit| (!unit.is_reference(), unit.has_bad_message()));
        for unit in units {
            let usage = &self.usage_by_unit[&unit.id];
            // In the order of a witness run, an event may meet an error.
            let is_ordinary = unit.is_reference() && !unit.is_witness();
            self.rules.add_internal_topics(usage, is_ordinary);
            let usage = &usage.without(&self.rules.internal_topics);
            if is_ordinary {
                self.rules.note_ordinary_topics(usage);
            }
            self.rules.learn_after_errors(usage);
            let topics = usage.all_writes().map(|written| written.topic.clone());
            self.written_after_errors.extend(topics);
        }
        self.update(service, false)
    }

    fn read_new_units<'a>(&mut self, finished: &'a FinishedStages) -> Vec<&'a Unit> {
        let mut units = Vec::from_iter(&finished.plan.units);
        units.retain(|unit| !self.usage_by_unit.contains_key(&unit.id));
        for unit in &units {
            self.usage_by_unit.insert(unit.id.clone(), Usage::of(unit, finished));
        }
        units
    }

    fn update(
        &mut self,
        service: &mut Service,
        has_other_changes: bool,
    ) -> Result<bool, PlanError> {
        if self.rules.names == Names::of(&service.consumer) && !has_other_changes {
            return Ok(false);
        }
        self.revision += 1;
        if self.revision > MAX_REVISIONS {
            return Err(PlanError::ChangingTopics { settings: self.summary().settings() });
        }
        self.rules.names.clone().apply_to(&mut service.consumer);
        if self.progress != ProgressOutput::Nothing {
            let mut parts = vec![self.summary().settings()];
            parts.retain(|settings| !settings.is_empty());
            parts.extend(service.is_share_consumer.then(|| String::from("a share group")));
            parts.extend(subscriptions::describe(service));
            stderr::message(&format!("discovered {}; planning again", parts.join("; ")));
        }
        Ok(true)
    }

    pub(crate) fn summary(&self) -> Discovered {
        let Rules { given, names, ordinary_topics, .. } = &self.rules;
        let is_new = |topic: &&String| !given.explains_write(topic);
        let is_unexplained = |topic: &&String| !names.explains_write(topic);
        let after_errors = self.written_after_errors.difference(ordinary_topics);
        let (retried, set_aside): (Vec<&String>, Vec<&String>) = after_errors
            .filter(is_unexplained)
            .partition(|topic| self.ordinary_usage.all_reads().any(|read| read.topic == **topic));
        let is_idle = |topic: &&String| {
            is_unexplained(topic) && !retried.contains(topic) && !given.topics.contains(topic)
        };
        let subscribed = self.ordinary_usage.all_reads().map(|read| &read.topic);
        let idle_inputs = subscribed.filter(is_idle).cloned().collect();
        let mut uncompared = self.rules.batch_outputs(&self.ordinary_usage);
        let compacted = self.ordinary_usage.all_writes().filter(|written| written.is_compacted);
        let compacted_outputs =
            compacted.map(|written| &written.topic).filter(|topic| names.outputs.contains(topic));
        uncompared.extend(ordinary_topics.iter().filter(is_unexplained).cloned());
        Discovered {
            source: names.topics.first().filter(is_new).cloned(),
            group: names.group.clone().filter(|_| given.group.is_none()),
            outputs: names.outputs.iter().filter(is_new).cloned().collect(),
            dlqs: names.dlq.iter().filter(is_new).chain(set_aside).cloned().collect(),
            retry_topics: names.retry_topic.iter().filter(is_new).chain(retried).cloned().collect(),
            databases: self.ordinary_usage.databases.clone(),
            logins: self.ordinary_usage.logins.clone(),
            idle_inputs,
            uncompared,
            internal_topics: self.rules.internal_topics.clone(),
            compacted_outputs: compacted_outputs.cloned().collect(),
            settle_s: self.settle_s,
        }
    }
}
