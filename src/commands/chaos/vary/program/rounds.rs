//! Draws rounds that send, receive, settle parts of what is held in different ways, and receive
//! again.

use super::{ACKNOWLEDGMENTS, DISRUPTIONS, RELEASES, ScriptBuilder};
use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::swarm::Owner;
use crate::suite::definition::vary::LimitUnit;

const MAX_EVENTS: u32 = 300;
const MAX_EVENTS_PER_SEND: u32 = 120;
const MAX_BYTES_PER_SEND: u32 = 500_000;
const MAX_PAYLOAD_BYTES: u32 = 400_000;
/// After this much waiting, a script goes on to its last round.
const EARLY_ROUNDS_MS: u32 = 3000;
/// The ways to have some held messages redelivered. An entry that is repeated is drawn more often.
const PARTIAL_RELEASES: &[Action] =
    &[Action::Nack, Action::NackId, Action::Retry, Action::Retry, Action::Seek];
/// The steps that can come at any point, also without their usual partner.
const INTERJECTIONS: &[Action] = &[
    Action::Resume,
    Action::Pause,
    Action::Flush,
    Action::RedeliverAll,
    Action::OpenConsumer,
    Action::Wait,
];

impl ScriptBuilder<'_> {
    pub(super) fn rounds(&mut self) {
        let rounds: u32 = self.random.one_of([1, 2, 2, 3, 3, 3]);
        for round in 1..=rounds {
            let is_last = round == rounds;
            // The model excuses much after a disruption, so those come mostly in the last round.
            self.is_calm = self.random.chance(if is_last { 15 } else { 85 });
            let has_time = is_last || self.waited_ms < EARLY_ROUNDS_MS;
            if has_time && self.sent < MAX_EVENTS - 20 && self.has_room() {
                self.round();
            }
        }
    }

    fn round(&mut self) {
        let count = self.send();
        self.interject();
        self.receive_new(count);
        if let Some(fault) = self.maybe(70, &[Action::TerminateDeadLetterTopics]) {
            self.add_once(fault);
            // Only retries and nacks meet this fault, and a disruption would take their place.
            self.is_calm = true;
        }
        self.interject();
        for _ in 0..self.random.one_of([1, 1, 1, 2]) {
            if self.held > 0 && self.has_room() {
                self.settle_and_receive_again();
            }
        }
        if self.held > 0 && self.random.chance(85) {
            let acknowledgment = self.acknowledgment();
            self.settle_rest(acknowledgment);
        }
        self.interject();
        self.look_for_duplicates();
    }

    fn add_once(&mut self, action: Action) {
        self.swarm.world.enabled.remove(&action);
        self.add(action);
    }

    /// Returns the number of messages that should arrive.
    fn send(&mut self) -> u32 {
        let mut bytes = self.payload_bytes();
        // Publishes that may fail are few, and come first, so that the round has enough to receive.
        let few = self.random.between(1, 4);
        if bytes.is_some_and(|bytes| self.swarm.may_reject(bytes)) {
            self.send_burst(few, bytes.take());
            self.end_batch();
        } else if let Some(close) = self.maybe(10, &[Action::CloseProducer]) {
            self.send_burst(few, bytes);
            self.add(close);
        }
        let most = (MAX_BYTES_PER_SEND / bytes.unwrap_or(1)).clamp(2, MAX_EVENTS_PER_SEND);
        let most = most.min(self.swarm.longest_send());
        let mut count = self.message_count().min(most).min(MAX_EVENTS - self.sent);
        self.send_burst(count, bytes);
        // Separate bursts make several batches, whatever the batch size is.
        for _ in 0..self.random.one_of([0, 0, 1, 1, 2]) {
            let more = self.random.between(2, 8);
            if count + more > most || self.sent + more > MAX_EVENTS {
                break;
            }
            self.end_batch();
            self.send_burst(more, bytes);
            count += more;
        }
        if let Some(fault) = self.maybe(15, &[Action::Disconnect, Action::Unload]) {
            self.add(fault);
        }
        if self.random.chance(55) {
            self.end_batch();
        }
        count
    }

    /// `None` is the workload's small size.
    fn payload_bytes(&mut self) -> Option<u32> {
        let percent = if self.swarm.has_chunking() { 80 } else { 25 };
        let limits = self.swarm.values_in(LimitUnit::Bytes);
        let limit = self.random.pick(&limits).filter(|_| self.random.chance(percent))?;
        let bytes = self.random.around(limit).min(MAX_PAYLOAD_BYTES);
        // After a failed publish, the model excuses every failed call.
        let is_worthwhile = !self.swarm.may_reject(bytes) || self.random.chance(50);
        is_worthwhile.then_some(bytes)
    }

    /// Like a slow application, lets the timers expire while messages are in the receiver queue.
    fn outwait_consumer_timers(&mut self) {
        // A client checks its timers periodically, so they expire late.
        let ms = self.swarm.longest_timer_of(Owner::Consumer) * 4 / 3 + 400;
        self.wait_ms(ms);
    }

    /// Receives everything, or leaves some messages in the client's queue.
    fn receive_new(&mut self, sent_count: u32) {
        let is_partial = self.random.chance(40);
        let count = if is_partial { self.random.between(1, sent_count - 1) } else { sent_count };
        let linger_ms = self.swarm.longest_timer_of(Owner::Producer);
        // The timeout is generous, because the step returns as soon as it has the messages.
        self.receive(count, linger_ms + 4000);
        self.waited_ms += linger_ms / 2;
        self.held += count;
        self.expected += sent_count - count;
    }

    fn receive_expected(&mut self) {
        if self.expected == 0 {
            return;
        }
        let longest_ms = self.swarm.longest_timer_of(Owner::Consumer);
        if self.random.chance(20) {
            self.listen(longest_ms + 700);
        } else {
            self.receive(self.expected.min(self.sent), longest_ms + 1500);
            self.waited_ms += longest_ms / 2 + 100;
            self.held += std::mem::take(&mut self.expected);
        }
    }

    fn settle_and_receive_again(&mut self) {
        let has_unreceived = self.expected > 0;
        let release = self.settle();
        if has_unreceived && release.is_some() && self.random.chance(90) {
            self.outwait_consumer_timers();
        }
        self.receive_expected();
        let Some(release) = release else { return };
        let counts_as_delivery = release.nacks() || release == Action::Retry;
        let limit = self.swarm.max_deliveries.filter(|_| counts_as_delivery);
        // With the first one, the releases are one below, at or one above the limit.
        let repetitions = match limit.filter(|_| self.random.chance(60)) {
            Some(limit) => self.random.between(limit - 2, limit),
            None => u32::from(self.random.chance(15)),
        };
        for _ in 0..repetitions {
            if self.has_room() {
                self.settle_rest(release);
                self.receive_expected();
            }
        }
    }

    /// Settles parts of what is held, and usually the rest in the opposite way. Returns the last
    /// action that causes a redelivery.
    fn settle(&mut self) -> Option<Action> {
        let mut release = None;
        for _ in 0..self.random.one_of([0, 1, 1, 1, 1, 1, 1, 2]) {
            if self.held < 2 {
                break;
            }
            let partial_release = self.maybe(if self.is_calm { 60 } else { 20 }, PARTIAL_RELEASES);
            let action = partial_release.unwrap_or_else(|| self.acknowledgment());
            self.settle_part(action);
            release = partial_release.or(release);
        }
        if self.random.chance(10) {
            return release;
        }
        let percent = if release.is_some() { 15 } else { 85 };
        let final_release = self.maybe(75, DISRUPTIONS).or_else(|| self.maybe(percent, RELEASES));
        let action = final_release.unwrap_or_else(|| self.acknowledgment());
        self.settle_rest(action);
        final_release.or(release)
    }

    /// Takes one message, every other one, a prefix or a suffix. At least two must be held.
    fn settle_part(&mut self, action: Action) {
        let action =
            if action.takes_messages() { action } else { self.swarm.basic_acknowledgment() };
        let step = self.call(action);
        let boundary = self.message_count();
        let split =
            if boundary < self.held { boundary } else { self.random.between(1, self.held - 1) };
        let skip = Some(split - 1).filter(|skip| *skip > 0);
        let single = Step { count: Some(1), skip, threads: None, ..step.clone() };
        let prefix = Step { count: Some(split), ..step.clone() };
        let (step, taken) = if action == Action::Seek {
            (single, self.held - split + 1)
        } else if action.is_cumulative() {
            (self.random.one_of([single, prefix]), split)
        } else {
            let every_other = (Step { every: Some(2), ..step.clone() }, self.held.div_ceil(2));
            let suffix = (Step { skip: Some(split), ..step }, self.held - split);
            self.random.one_of([(single, 1), (prefix, split), every_other, suffix])
        };
        self.steps.push(step);
        self.held -= taken;
        if !ACKNOWLEDGMENTS.contains(&action) {
            self.expected += taken;
        }
    }

    /// Gives the client and the broker a reason, and the time, to redeliver settled messages.
    fn look_for_duplicates(&mut self) {
        if !self.has_room() {
            return;
        }
        if let Some(disruption) = self.maybe(45, DISRUPTIONS) {
            self.settle_rest(disruption);
            self.listen(1000);
        } else if self.random.chance(25) {
            let ms = self.time_around_timer(Owner::Consumer);
            self.listen(ms + 200);
        }
    }

    fn interject(&mut self) {
        let Some(action) = self.maybe(30, INTERJECTIONS).filter(|_| self.has_room()) else {
            return;
        };
        match action {
            Action::Wait => self.wait(Owner::Consumer),
            Action::Pause => {
                self.add(Action::Pause);
                // A Kafka consumer must keep polling while it is paused.
                if self.random.chance(50) {
                    self.receive(1, 200);
                    self.waited_ms += 200;
                }
                self.add(Action::Resume);
            }
            Action::RedeliverAll => {
                self.settle_rest(action);
                self.receive_expected();
            }
            Action::OpenConsumer => self.add_once(action),
            _ => self.add(action),
        }
    }
}
