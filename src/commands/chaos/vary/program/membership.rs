//! Draws scripts in which members join and leave: under a lasting backlog, or in a large group.

use super::{DISRUPTIONS, MAX_STREAM_EVENTS, RELEASES, ScriptBuilder};
use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::swarm::Owner;
use crate::names::BrokerKind;
use crate::suite::definition::vary::{LimitUnit, Mode};

const MAX_STREAM_MEMBERS: u32 = 5;
/// In a large group, up to this many services have one topic each. Another has the rest.
const MAX_SMALL_SERVICES: u32 = 3;
/// The most events of a stream whose consumers make a request for every few of them.
const SLOW_STREAM_EVENTS: u32 = 160;
const SMALL_FETCH_BYTES: u32 = 1024;
const SLOW_POLLS: u32 = 3;
const SLOW_POLL_MS: u32 = 200;
const CHANGES: &[Action] =
    &[Action::OpenConsumer, Action::OpenConsumer, Action::CloseConsumer, Action::Subscribe];

impl ScriptBuilder<'_> {
    pub(super) fn stream(&mut self) {
        let lags = self.random.chance(50);
        let events = self.stream_events(lags);
        let (turns, turn_ms, head_start) = if lags {
            (self.random.between(3, 5), SLOW_POLLS * SLOW_POLL_MS, events * 2 / 3)
        } else {
            let head_start = self.random.one_of([4, events / 4, events / 2]).max(1);
            (self.random.between(5, 9), self.random.between(200, 450), head_start)
        };
        self.send_burst(head_start, None);
        // The group has formed before the clock of the stream starts.
        self.receive(1, 4000);
        // In a short time, the producer gets ahead of the broker.
        let ms = turns * turn_ms / self.random.one_of([1, 1, 1, 8]);
        let send = self.send_step(events - head_start, None);
        self.steps.push(Step { ms: Some(ms), background: true, threads: None, ..send });

        // Without explicit commits, only the client's own prevent duplicates.
        let is_automatic =
            self.swarm.options.get(Owner::Consumer, "enable.auto.commit") == Some("true");
        let settles = !is_automatic || self.random.chance(30);
        let percent_released = self.random.one_of([0, 0, 25, 80]);
        for _ in 0..turns {
            if self.random.chance(if lags { 80 } else { 50 }) {
                self.change_members();
            }
            if lags {
                self.poll_slowly();
            } else {
                self.receive(events, turn_ms);
            }
            if settles {
                let release = self.maybe(percent_released, RELEASES);
                let action = release.unwrap_or_else(|| self.acknowledgment());
                self.settle_rest(action);
            }
            if let Some(fault) = self.maybe(25, DISRUPTIONS).filter(|action| action.is_fault()) {
                self.add(fault);
            }
        }
    }

    /// Takes so little that a backlog outlasts a whole rebalance.
    fn poll_slowly(&mut self) {
        for _ in 0..SLOW_POLLS {
            self.receive(1, 1000);
            self.wait_ms(SLOW_POLL_MS);
        }
    }

    fn stream_events(&mut self, lags: bool) -> u32 {
        let fetch_bytes = self.swarm.smallest(Owner::Consumer, LimitUnit::Bytes);
        let is_slow = match self.swarm.broker {
            BrokerKind::Kafka => fetch_bytes.is_some_and(|bytes| bytes < SMALL_FETCH_BYTES),
            BrokerKind::Pulsar => true,
        };
        let most = match is_slow {
            true => SLOW_STREAM_EVENTS,
            // Each record takes a call to acknowledge.
            false if self.swarm.world.has(Mode::ShareGroup) => 3 * SLOW_STREAM_EVENTS,
            false if lags => 800,
            false => self.random.one_of([200, 400, 800, MAX_STREAM_EVENTS]),
        };
        self.random.between(most / 2, most).min(self.swarm.longest_send())
    }

    /// A member joins, leaves or changes its subscription.
    pub(super) fn change_members(&mut self) {
        let background = self.random.chance(30);
        match self.maybe(100, CHANGES) {
            Some(Action::OpenConsumer) if self.members() < MAX_STREAM_MEMBERS => {
                let topics = self.some_topics(40);
                self.open_consumers(1, topics);
            }
            Some(Action::Subscribe) => {
                let topics = self.some_topics(70);
                self.steps.push(Step { topics, ..Step::from(Action::Subscribe) });
            }
            Some(_) => self.close_consumer(background),
            None => {}
        }
    }

    /// Members join in waves, so that each assignment starts from an earlier one.
    pub(super) fn crowd(&mut self) {
        let has_services = self.swarm.world.topics > MAX_SMALL_SERVICES && self.random.chance(60);
        for wave in 0..2 {
            if has_services && wave == 0 {
                self.start_services();
            } else {
                for _ in 0..self.random.between(2, 3) {
                    let count = if has_services { 1 } else { self.random.between(1, 3) };
                    let topics = self.some_topics(90);
                    self.open_consumers(count, topics);
                }
            }
            let count = self.random.between(16, 48).min(self.swarm.longest_send());
            self.send_burst(count, None);
            self.listen(1500);
            let acknowledgment = self.acknowledgment();
            self.settle_rest(acknowledgment);
            for _ in 0..self.random.below(3) {
                self.change_members();
            }
        }
    }

    /// Several services share the group but no topic. Each has an instance for every partition of
    /// a topic, and sometimes a spare one.
    fn start_services(&mut self) {
        let world = &self.swarm.world;
        let last_topic = world.topics;
        let instances = world.partitions + u32::from(self.random.chance(20));
        let small_services = self.random.between(2, MAX_SMALL_SERVICES);
        for topic in 1..=small_services {
            self.open_consumers(instances, vec![topic]);
        }
        self.open_consumers(instances, (small_services + 1..=last_topic).collect());
    }
}
