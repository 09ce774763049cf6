//! Draws scripts that open and close clients repeatedly, while sends, ACKs or timers are pending.

use super::{RELEASES, ScriptBuilder};
use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::swarm::Owner;
use crate::suite::definition::vary::Mode;

const CYCLES_MS: u32 = 4000;
/// An estimate of the time that a client takes to open and close.
const REOPEN_MS: u32 = 200;
const LONGEST_TIMER_MS: u32 = 1500;

impl ScriptBuilder<'_> {
    pub(super) fn cycles(&mut self) {
        let (closes_producers, closes_consumers) =
            self.random.one_of([(true, false), (false, true), (true, true)]);
        // Most publishes must succeed for a verdict, and those of a closing producer may not.
        let count = self.message_count().clamp(12, 60).min(self.swarm.longest_send());
        self.send_burst(count, None);
        self.end_batch();
        self.expected = count;
        // A race needs many attempts, so every cycle settles in the same way.
        let settlement = self.maybe(65, RELEASES).unwrap_or_else(|| self.acknowledgment());
        for _ in 0..self.random.between(3, 8) {
            if closes_producers && self.waited_ms < CYCLES_MS {
                self.cycle_producer();
            }
            if closes_consumers && self.waited_ms < CYCLES_MS {
                self.cycle_consumer(settlement);
            }
        }
    }

    fn cycle_producer(&mut self) {
        let count = self.random.between(1, 5);
        let send = self.send_step(count, None);
        self.steps.push(Step { background: self.random.chance(25), ..send });
        if let Some(flush) = self.maybe(20, &[Action::Flush]) {
            self.steps.push(Step { background: true, ..Step::from(flush) });
        } else if self.random.chance(25) {
            self.wait_until_timer(Owner::Producer);
        }
        self.steps
            .push(Step { background: self.random.chance(25), ..Step::from(Action::CloseProducer) });
        self.waited_ms += REOPEN_MS;
    }

    fn cycle_consumer(&mut self, settlement: Action) {
        if self.expected == 0 {
            self.expected = self.random.between(2, 12);
            self.send_burst(self.expected, None);
        }
        // Otherwise receiving opens one, so that no subset of the steps has two.
        if self.swarm.world.has(Mode::SeveralConsumers) {
            self.open_consumers(1, Vec::new());
        }
        let count = self.random.in_range(1, self.expected);
        self.receive(count, 1200);
        self.expected -= count;
        self.held = count;
        self.settle_rest(settlement);
        if self.random.chance(75) {
            self.wait_until_timer(Owner::Consumer);
        }
        let background = self.random.chance(25);
        self.close_consumer(background);
        self.waited_ms += REOPEN_MS;
    }

    /// Ends within a few milliseconds of a timer that the last call has started.
    fn wait_until_timer(&mut self, owner: Owner) {
        let mut timers = self.swarm.timers_of(owner);
        timers.retain(|ms| *ms <= LONGEST_TIMER_MS);
        let timer_ms = self.random.pick(&timers).unwrap_or(100);
        // A client can check its timer at a fraction of its length, and so act one tick late.
        let expiry_ms = timer_ms + self.random.one_of([0, 0, 0, timer_ms / 3]);
        // The next call takes a moment to reach the client.
        let ms = (expiry_ms + 3).saturating_sub(self.random.below(9));
        self.wait_ms(ms.max(1));
    }
}
