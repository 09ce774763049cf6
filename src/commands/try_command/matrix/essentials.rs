//! Two small parts of the matrix: what `--quick` runs, and what a pipeline runs by default.

use super::flow::is_effect;
use super::{Combination, Disruption, Matrix, Position, Setting};
use crate::commands::try_command::pipeline::Intake;
use crate::names::interaction::Operation;

/// The bugs between two effects, such as a dual write, need faults at both.
const QUICK_EFFECTS: usize = 2;
const QUICK_WRITES: usize = 3;

impl Matrix<'_> {
    /// Whether `--quick` keeps this default combination. The other positions have workloads of
    /// their own, and each of those would cost three fault-free runs and a control.
    pub(in crate::commands::try_command) fn is_quick(&self, combination: Combination) -> bool {
        let Combination { step, disruption, position } = combination;
        let flow = &self.flow;
        if position != Position::LastOfKey {
            return position == Position::NewGroup;
        }
        if matches!(flow.setting, Setting::Recovery(_) | Setting::StartUp(_)) {
            return false;
        }
        if flow.is_detour() || flow.intake == Intake::Other {
            let main_effect = flow.first_of(Operation::Publish).or_else(|| flow.first_effect());
            return main_effect == Some(step)
                && matches!(disruption, Disruption::KilledBefore | Disruption::Error);
        }
        let is_among = |steps: Vec<usize>, count| steps.iter().take(count).any(|one| *one == step);
        let is_early_effect = is_among(flow.select(is_effect), QUICK_EFFECTS);
        let writes = flow.select(|other| other.operation == Operation::Write);
        // A pipeline has no kill at its ACKs. One after the effect takes its place.
        let ack = flow.first_of(Operation::Acknowledge).filter(|_| !self.service.is_pipeline());
        match disruption {
            Disruption::KilledBefore => is_early_effect || ack == Some(step),
            Disruption::KilledAfter => is_early_effect && ack.is_none_or(|ack| ack < step),
            Disruption::Error => is_early_effect || is_among(writes, QUICK_WRITES),
            Disruption::Outage => {
                flow.first_effect().and_then(|effect| flow.first_change(effect)) == Some(step)
            }
            Disruption::Takeover => true,
            _ => false,
        }
    }

    /// Each scenario of a pipeline starts every service, so the whole matrix would take a time that
    /// grows with the square of their number.
    pub(super) fn is_essential(&self, combination: Combination) -> bool {
        let Combination { step, disruption, position } = combination;
        let flow = &self.flow;
        let interaction = &flow.steps[step].interaction;
        let is_first_effect = flow.first_effect() == Some(step);
        // These can be left to the background, or have their errors ignored.
        let is_outbound = matches!(interaction.operation, Operation::Publish | Operation::Call);
        let is_publish = interaction.operation == Operation::Publish;
        match disruption {
            _ if position != Position::LastOfKey => false,
            Disruption::KilledBefore => is_first_effect || is_outbound,
            Disruption::KilledAfter => is_effect(interaction),
            Disruption::Error => interaction.operation == Operation::Write || is_outbound,
            // A producer resends after a lost response, which the topic's copies cover.
            Disruption::ResponseLost => is_effect(interaction) && !is_publish,
            Disruption::Unreachable => is_publish,
            // An API need not retry, because it can return an error.
            Disruption::KeepsFailing if flow.intake != Intake::Requests => {
                let main_effect = flow.first_of(Operation::Publish).or_else(|| flow.first_effect());
                main_effect.and_then(|effect| flow.first_change(effect)) == Some(step)
            }
            _ => false,
        }
    }
}
