//! Takes messages all the way to the DLQ. Other steps seldom release a message that often.

use super::ScriptBuilder;
use crate::checks::spec::script::Action;
use crate::commands::chaos::vary::swarm::{MAX_WAIT_MS, Owner};
use crate::suite::definition::vary::Mode;

const FAILURES: &[Action] = &[Action::Nack, Action::NackId, Action::Retry];

impl ScriptBuilder<'_> {
    pub(super) fn exhaust_deliveries(&mut self) {
        let Some(limit) = self.swarm.max_deliveries else { return };
        let Some(failure) = self.maybe(70, FAILURES) else { return };
        let delay = self.swarm.options.get(Owner::Consumer, "nack_delay_ms");
        let delay_ms: u32 = delay.and_then(|text| text.parse().ok()).unwrap_or(0);
        if delay_ms.saturating_mul(limit) > MAX_WAIT_MS {
            return;
        }
        if self.swarm.world.has(Mode::SeveralConsumers) && self.members() < 2 {
            self.open_consumers(2 - self.members(), Vec::new());
        }
        // A batch goes to one consumer, and each consumer has its own DLQ producer.
        for _ in 0..4 {
            let count = self.random.between(1, 3);
            self.send_burst(count, None);
            self.end_batch();
            self.expected += count;
        }
        for _ in 0..limit {
            self.receive(self.expected.min(self.sent), delay_ms + 1500);
            self.held += std::mem::take(&mut self.expected);
            self.settle_rest(failure);
        }
    }
}
