//! Draws scripts of consecutive transactions. Each has several requests, so that a late or repeated
//! request of one can take effect in the middle of the next.

use super::ScriptBuilder;
use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::swarm::Owner;

impl ScriptBuilder<'_> {
    pub(super) fn transactions(&mut self) {
        let percent_aborted = self.random.one_of([15, 40, 60]);
        let transforms = self.maybe(70, &[Action::SendOffsets]).is_some();
        for number in 0..self.random.between(4, 8) {
            if !self.has_room() {
                break;
            }
            if self.random.chance(15) {
                self.add(Action::BeginTransaction);
            }
            if self.expected > 0 && (transforms || self.random.chance(30)) {
                self.consume_committed(transforms);
            }
            let count = self.write_in_transaction();
            // The first one commits, so that there is something to consume.
            let end = match self.maybe(10, &[Action::CloseProducer]) {
                _ if number == 0 => Action::CommitTransaction,
                // The next producer has the same id, and so aborts the open transaction.
                Some(close) => close,
                None if self.random.chance(percent_aborted) => Action::AbortTransaction,
                None => Action::CommitTransaction,
            };
            self.steps.push(Step { background: self.random.chance(10), ..Step::from(end) });
            if end == Action::CommitTransaction {
                self.expected += count;
            }
            if let Some(action) = self.maybe(12, &[Action::CloseProducer, Action::Disconnect]) {
                self.add(action);
            }
        }
    }

    fn consume_committed(&mut self, transforms: bool) {
        // A poll can return more than it was asked for, so the rest is not expected again.
        let available = std::mem::take(&mut self.expected);
        let count = self.random.in_range(1, available);
        self.receive(count, 1500);
        if self.random.chance(15) {
            self.change_members();
        }
        let action = if transforms { Action::SendOffsets } else { self.acknowledgment() };
        self.add(action);
    }

    /// Returns the number of events.
    fn write_in_transaction(&mut self) -> u32 {
        let sent_before = self.sent;
        let bursts = self.random.one_of([1, 2, 2, 3]);
        for burst in 1..=bursts {
            let count = self.random.between(1, 6);
            let topics = self.some_topics(50);
            let send = self.send_step(count, None);
            self.steps.push(Step { topics, ..send });
            // Otherwise the transaction ends while its last sends are pending.
            if burst < bursts || self.random.chance(50) {
                match self.maybe(70, &[Action::Flush]) {
                    Some(flush) => self.add(flush),
                    None => {
                        self.wait_ms(self.swarm.longest_timer_of(Owner::Producer).min(300) + 60)
                    }
                }
            }
        }
        // A consumer must not see what is still open.
        if self.random.chance(10) {
            self.receive(self.sent, 200);
            self.expected = 0;
        }
        self.sent - sent_before
    }
}
