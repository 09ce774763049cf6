//! Lists the steps of a script that affect every client of its server. Scripts can run on one
//! server at the same time only if these lists are equal.

use super::Unit;
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::script::{Action, Step};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ServerWideStep {
    MoveCoordinator,
    Stop(ShutdownMode),
    Start,
    /// A rolling restart, which also starts a broker that is stopped.
    Roll(ShutdownMode),
}

impl ServerWideStep {
    pub(crate) fn of(step: &Step) -> Option<Self> {
        let how = step.how.unwrap_or(ShutdownMode::Killed);
        match step.action {
            Action::MoveCoordinator => Some(Self::MoveCoordinator),
            Action::StopBroker => Some(Self::Stop(how)),
            Action::StartBroker => Some(Self::Start),
            Action::RollBrokers => Some(Self::Roll(how)),
            _ => None,
        }
    }
}

impl Unit {
    /// Whether it is a script with a cluster or with server-wide steps.
    pub(crate) fn is_costly_script(&self) -> bool {
        self.script().is_some() && (self.server.nodes > 1 || !self.server_wide_steps().is_empty())
    }

    pub(crate) fn server_wide_steps(&self) -> Vec<ServerWideStep> {
        self.script().map(|script| sequence(&script.steps, self.server.nodes)).unwrap_or_default()
    }
}

/// Leaves out the steps that have nothing to act on, and adds the implied starts of a lone broker.
fn sequence(steps: &[Step], nodes: u32) -> Vec<ServerWideStep> {
    let is_cluster = nodes > 1;
    let final_heal = Step::from(Action::Heal);
    let mut sequence = Vec::new();
    let mut is_stopped = false;
    for step in steps.iter().chain([&final_heal]) {
        let implies_start = step.action == Action::Heal && !is_cluster;
        let implied = implies_start.then_some(ServerWideStep::Start);
        let Some(step) = implied.or(ServerWideStep::of(step)) else { continue };
        match step {
            ServerWideStep::MoveCoordinator if is_cluster => {}
            ServerWideStep::Stop(_) if !is_stopped => is_stopped = true,
            ServerWideStep::Start if is_stopped => is_stopped = false,
            ServerWideStep::Roll(_) => is_stopped = false,
            _ => continue,
        }
        sequence.push(step);
    }
    sequence
}

#[cfg(test)]
mod tests {
    use super::ServerWideStep::{MoveCoordinator, Roll, Start, Stop};
    use super::ShutdownMode::Killed;
    use super::*;

    #[test]
    fn only_a_lone_broker_starts_at_a_heal_and_at_the_end() {
        let steps = [Action::StopBroker, Action::Heal, Action::StopBroker].map(Step::from);
        assert_eq!(sequence(&steps, 1), [Stop(Killed), Start, Stop(Killed), Start]);
        assert_eq!(sequence(&steps, 3), [Stop(Killed)]);
    }

    #[test]
    fn steps_without_an_effect_on_the_server_are_left_out() {
        let steps =
            [Action::StartBroker, Action::MoveLeader, Action::MoveCoordinator].map(Step::from);
        assert_eq!(sequence(&steps, 1), []);
        assert_eq!(sequence(&steps, 3), [MoveCoordinator]);
    }

    #[test]
    fn a_roll_leaves_no_broker_to_start() {
        let steps = [Action::StopBroker, Action::RollBrokers, Action::StartBroker].map(Step::from);
        assert_eq!(sequence(&steps, 3), [Stop(Killed), Roll(Killed)]);
    }
}
