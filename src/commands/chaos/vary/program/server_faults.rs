//! Adds the steps that change brokers and topics to a finished script.

use super::ScriptBuilder;
use crate::checks::spec::script::{Action, Step};
use crate::suite::definition::vary::Mode;

impl ScriptBuilder<'_> {
    pub(super) fn add_server_faults(&mut self) {
        let first_send = self.steps.iter().position(|step| step.action == Action::Send);
        let mut earliest = first_send.map_or(0, |index| index + 1);
        for (action, most) in [(Action::MoveLeader, 3), (Action::AddPartition, 1)] {
            if !self.swarm.world.enabled.contains(&action) {
                continue;
            }
            for _ in 0..self.random.between(1, most) {
                let topics = self.some_topics(50);
                let step =
                    Step { topics, background: self.random.chance(50), ..Step::from(action) };
                let index = self.position_from(earliest);
                self.steps.insert(index, step);
            }
        }
        for step in std::mem::take(&mut self.swarm.world.server_steps) {
            // No call succeeds while a lone broker is down.
            let is_urgent = step.action == Action::StartBroker && self.swarm.world.nodes == 1;
            let index = if is_urgent { earliest } else { self.position_from(earliest) };
            let steps = self.under_load(step);
            earliest = index + steps.len();
            self.steps.splice(index..index, steps);
        }
    }

    /// Within the first half of the remaining steps, so that others follow.
    fn position_from(&mut self, earliest: usize) -> usize {
        let remaining = (self.steps.len() - earliest) as u32;
        earliest + self.random.between(0, remaining / 2) as usize
    }

    /// The step outlasts the script's own work, so it comes with more.
    fn under_load(&mut self, step: Step) -> Vec<Step> {
        let ms = Some(if step.action == Action::RollBrokers { 25_000 } else { 4000 });
        // One transaction would stay open all that time.
        if self.swarm.world.has(Mode::Transactions) {
            return vec![Step { background: self.random.chance(50), ..step }];
        }
        let count = self.random.between(8, 30);
        let send = Step { ms, background: true, threads: None, ..self.send_step(count, None) };
        let receive =
            Step { count: Some(self.sent), ms, background: true, ..Step::from(Action::Receive) };
        vec![send, receive, step]
    }
}
