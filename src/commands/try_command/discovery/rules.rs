//! Decides which setting each observed topic and group becomes. A given setting is never replaced.

use std::collections::{BTreeSet, VecDeque};

use super::names::{Names, is_fixed};
use super::usage::Usage;
use crate::checks::service::error_topics::{Purpose, purpose_of};
use crate::evidence::event::names::WrittenTopic;

/// Each topic that gets the message in vain costs a fault-free run.
const MAX_SOURCES: usize = 5;

#[derive(Debug, Clone, Default)]
pub(super) struct Rules {
    pub given: Names,
    /// The given names, and those that were learned.
    pub names: Names,
    /// The subscribed topics that have not had the message, the likeliest first.
    untried_sources: VecDeque<String>,
    /// The names with the likeliest source. If no topic accepts the message, their run is reported.
    first_attempt: Option<Names>,
    /// The topics that were written without any error.
    pub ordinary_topics: BTreeSet<String>,
    /// The topics that a service keeps for itself. The other rules get a usage without them.
    pub internal_topics: BTreeSet<String>,
}

impl Rules {
    pub(super) fn new(given: Names) -> Self {
        Self { names: given.clone(), given, ..Self::default() }
    }

    /// Takes the main fault-free run. If a service has no other effect, its changelogs are outputs.
    pub(super) fn find_internal_topics(&mut self, usage: &Usage) {
        self.internal_topics.clear();
        self.add_internal_topics(usage, true);
        let is_output =
            |written: &WrittenTopic| !written.is_internal && is_caused_by_events(written);
        if !usage.has_effect && !usage.all_writes().any(is_output) {
            for changelog in usage.all_writes().filter(|written| written.is_compacted) {
                self.internal_topics.remove(&changelog.topic);
            }
        }
    }

    /// A service can also create and read its retry topics and DLQs, but does not compact them.
    pub(super) fn add_internal_topics(&mut self, usage: &Usage, is_fault_free: bool) {
        for written in usage.all_writes().filter(|written| written.is_internal) {
            let topic = &written.topic;
            let may_follow_error = !is_fault_free
                || written.only_poison
                || matches!(purpose_of(topic), Some(Purpose::DeadLetters | Purpose::Retries));
            if (written.is_compacted || !may_follow_error) && !self.names.explains_write(topic) {
                self.internal_topics.insert(topic.clone());
            }
        }
    }

    pub(super) fn learn_without_faults(&mut self, usage: &Usage) {
        let before = self.names.clone();
        self.learn_source(usage);
        self.learn_group(usage);
        // The run's error names the topics of a service that does not read the given one.
        if !usage.reads(self.names.source()) && !usage.has_effect {
            return;
        }
        // Where a rejected message goes is no output. With other names, the run ended too early
        // to tell.
        if self.names == before {
            if usage.is_rejected {
                return self.try_next_source(usage);
            }
            self.learn_outputs(usage);
        }
        // A service that works without its other topics is not run again for their sake.
        if self.names != before || !usage.has_effect {
            let is_stuck = self.names == before;
            self.learn_further_inputs(usage, is_stuck);
        }
    }

    /// The source topic gets no message from the runner, so it is an output if a service writes it.
    pub(super) fn learn_from_requests(&mut self, usage: &Usage) {
        if usage.is_rejected {
            return;
        }
        self.learn_outputs(usage);
        let source = self.names.source().to_owned();
        if usage.all_writes().any(|one| one.topic == source)
            && !self.names.outputs.contains(&source)
        {
            self.names.outputs.push(source);
        }
    }

    fn learn_source(&mut self, usage: &Usage) {
        if !self.names.topics.is_empty() || usage.reads(self.names.source()) {
            return;
        }
        self.untried_sources = self.likely_sources(usage);
        self.names.topics.extend(self.untried_sources.pop_front());
    }

    fn likely_sources(&self, usage: &Usage) -> VecDeque<String> {
        let mut topics: Vec<&String> = usage.read.iter().map(|read| &read.topic).collect();
        topics.retain(|topic| is_fixed(topic) && self.given.declaration_of(topic).is_none());
        // A DLQ listener accepts any message, and would be tested in place of the real handler.
        let is_for_errors = |topic: &&String| {
            matches!(purpose_of(topic), Some(Purpose::DeadLetters | Purpose::Retries))
        };
        if !topics.iter().all(is_for_errors) {
            topics.retain(|topic| !is_for_errors(topic));
        }
        // Listeners start in any order, so the name breaks a tie.
        topics.sort_by_key(|&topic| {
            let groups = usage.groups_of(topic);
            let has_other_group = !groups.contains(&self.given.source_group());
            let is_secondary = usage.writes(topic)
                || purpose_of(topic).is_some()
                || usage.is_named_after_group(topic);
            (has_other_group, groups.is_empty(), is_secondary, topic)
        });
        topics.dedup();
        topics.into_iter().take(MAX_SOURCES).cloned().collect()
    }

    /// A group is learned once, because a service can make up another one at each start.
    fn learn_group(&mut self, usage: &Usage) {
        let groups = usage.groups_of(self.names.source());
        if self.names.group.is_none() && !groups.contains(&self.names.source_group()) {
            self.names.group = groups.into_iter().min().map(str::to_owned);
        }
    }

    /// The runner creates an input, and the service could then not show that it is internal. So a
    /// topic that may be internal is added only if the service `is_stuck` without it.
    fn learn_further_inputs(&mut self, usage: &Usage, is_stuck: bool) {
        let topics: BTreeSet<&String> = usage.read.iter().map(|read| &read.topic).collect();
        for topic in topics {
            let may_be_internal = usage.is_named_after_group(topic) && purpose_of(topic).is_none();
            if is_stuck || !may_be_internal {
                self.names.add_input(topic);
            }
        }
    }

    fn try_next_source(&mut self, usage: &Usage) {
        let Some(source) = self.untried_sources.pop_front() else {
            if let Some(first_attempt) = self.first_attempt.take() {
                self.names = first_attempt;
            }
            return;
        };
        let next = Names { topics: vec![source], ..self.given.clone() };
        let previous = std::mem::replace(&mut self.names, next);
        self.first_attempt.get_or_insert(previous);
        self.ordinary_topics.clear();
        self.learn_group(usage);
        self.learn_further_inputs(usage, false);
    }

    fn learn_outputs(&mut self, usage: &Usage) {
        // Each unit recognises the DLQs and retry topics of other services from its own traffic.
        for written in &usage.written_by_others {
            let topic = &written.topic;
            let is_for_errors =
                matches!(purpose_of(topic), Some(Purpose::DeadLetters | Purpose::Retries));
            if is_for_errors || self.names.explains_write(topic) {
                continue;
            }
            if is_caused_by_events(written) {
                self.names.outputs.push(topic.clone());
            } else {
                self.ordinary_topics.insert(topic.clone());
            }
        }
        for written in &usage.written {
            let topic = &written.topic;
            if self.names.explains_write(topic) {
                continue;
            }
            let follows_error = written.only_poison
                || purpose_of(topic) == Some(Purpose::DeadLetters) && self.names.dlq.is_none()
                || purpose_of(topic) == Some(Purpose::Retries) && usage.reads(topic);
            if follows_error {
                self.learn_error_topic(topic, usage);
            } else if is_caused_by_events(written) {
                self.names.outputs.push(topic.clone());
            } else {
                self.ordinary_topics.insert(topic.clone());
            }
        }
    }

    /// The learned outputs whose messages belong to no event or key, such as checkpoints. They
    /// follow the batches, which any fault may change.
    pub(super) fn batch_outputs(&self, usage: &Usage) -> BTreeSet<String> {
        let has_events =
            |topic: &String| usage.all_writes().any(|one| one.topic == *topic && one.has_events);
        let learned = self.names.outputs.iter().filter(|topic| !self.given.explains_write(topic));
        let sparse = learned.filter(|topic| usage.sparse_outputs.contains(*topic));
        sparse.filter(|topic| !has_events(topic)).cloned().collect()
    }

    /// Takes a fault-free run of another workload, in which only a poison message is an error.
    pub(super) fn note_ordinary_topics(&mut self, usage: &Usage) {
        let is_ordinary =
            |written: &&WrittenTopic| !written.only_poison && purpose_of(&written.topic).is_none();
        let ordinary = usage.written.iter().filter(is_ordinary);
        self.ordinary_topics.extend(ordinary.map(|written| written.topic.clone()));
    }

    pub(super) fn learn_after_errors(&mut self, usage: &Usage) {
        let mut all_written = Vec::from_iter(&usage.written);
        // A service can publish an alert beside each dead letter.
        all_written.sort_by_key(|written| purpose_of(&written.topic) != Some(Purpose::DeadLetters));
        for written in all_written {
            let topic = &written.topic;
            // An unparsable message has no event id.
            let has_failed_message = written.has_events || purpose_of(topic).is_some();
            let is_known = self.names.explains_write(topic) || self.ordinary_topics.contains(topic);
            if has_failed_message && !is_known {
                self.learn_error_topic(topic, usage);
            }
        }
        if let Some(topic) = usage.redriven.iter().find(|topic| !self.names.explains_write(topic)) {
            self.learn_dlq(topic);
        }
    }

    fn learn_error_topic(&mut self, topic: &str, usage: &Usage) {
        let is_retried = usage.reads(topic) && purpose_of(topic) != Some(Purpose::DeadLetters);
        let has_source_group = usage.groups_of(topic).contains(&self.names.source_group());
        if !is_retried {
            self.learn_dlq(topic);
        } else if has_source_group && self.names.retry_topic.is_none() {
            self.names.retry_topic = Some(topic.to_owned());
            self.remove_learned_input(topic);
        } else {
            self.names.add_input(topic);
        }
    }

    /// A suite has one DLQ. A unit judges any further one from its own traffic.
    fn learn_dlq(&mut self, topic: &str) {
        if self.names.dlq.is_none() {
            self.names.dlq = Some(topic.to_owned());
            self.remove_learned_input(topic);
        }
    }

    /// An input is always created, but a scenario must be able to withhold the DLQ.
    fn remove_learned_input(&mut self, topic: &str) {
        self.names.topics.retain(|name| name != topic || self.given.topics.contains(name));
    }
}

/// A heartbeat or a start-up notice depends on time and restarts, so it cannot be compared.
fn is_caused_by_events(written: &WrittenTopic) -> bool {
    written.has_events || written.after_delivery && !written.before_delivery
}
