//! Confirms that a network fault affected at least one connection.

use super::{Receipt, Stages, Unconfirmed, trigger};
use crate::checks::format_count;
use crate::checks::spec::chaos::Step;
use crate::checks::spec::cut::{Bandwidth, CutSpec, CutTrigger, NetworkFault, ServerRole};
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::names::serialized_name;

pub(super) fn target(server: ServerRole) -> String {
    format!("proxy to the {}", serialized_name(&server))
}

pub(super) fn confirm(spec: &CutSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let occasion = match &spec.begins {
        CutTrigger::At(when) => {
            let fired = trigger::at_failpoint(when, stages, history)?;
            format!("{} was handling {}", fired.process, fired.event)
        }
        CutTrigger::InPhase(phase) => {
            let occasion = trigger::in_phase(phase, stages)?;
            let start_seq = stages.first().map_or(0, |(seq, _)| *seq);
            if !trigger::had_work_left(start_seq, stages, history) {
                return Err(mismatch!("the running workers had finished before the fault"));
            }
            occasion
        }
    };
    let Disruption { connections, lasted_ms, description } =
        confirm_disruption(spec.link, spec.how, &occasion, stages)?;
    let connections = format_count(connections, "connection");
    let server = serialized_name(&spec.link);
    Ok(format!("{connections} to the {server} {description} for {lasted_ms} ms, while {occasion}"))
}

pub(super) fn confirm_step(step: &Step, stages: &Stages<'_>) -> Receipt {
    let how = step.cut.unwrap_or(NetworkFault::Refused);
    let Disruption { connections, lasted_ms, .. } =
        confirm_disruption(step.link(), how, "the fault was active", stages)?;
    Ok(format!("{} disrupted for {lasted_ms} ms", format_count(connections, "connection")))
}

/// What the proxy recorded about a network fault.
struct Disruption {
    connections: u64,
    lasted_ms: u64,
    description: String,
}

/// `occasion` describes what was happening during the fault, for the error message.
fn confirm_disruption(
    server: ServerRole,
    how: NetworkFault,
    occasion: &str,
    stages: &Stages<'_>,
) -> Result<Disruption, Unconfirmed> {
    let server = serialized_name(&server);
    let disruption = stages.iter().find_map(|&(_, stage)| match (stage, how) {
        (&FaultStage::Slowed { connections, bytes, lasted_ms }, NetworkFault::Slow(pace)) => {
            let Bandwidth { bytes_per_s, piece_bytes } = pace;
            let description = format!(
                "throttled ({bytes} bytes forwarded, at most {piece_bytes} per write and \
                 {bytes_per_s} per second)"
            );
            Some(Disruption { connections, lasted_ms, description })
        }
        (_, NetworkFault::Slow(_)) => None,
        (&FaultStage::Cut { connections, lasted_ms }, _) => {
            Some(Disruption { connections, lasted_ms, description: serialized_name(&how) })
        }
        _ => None,
    });
    let Some(disruption) = disruption else {
        return Err(missing!("no network fault was injected on the proxy to the {server}"));
    };
    if disruption.connections == 0 {
        return Err(mismatch!("no connection to the {server} was affected while {occasion}"));
    }
    Ok(disruption)
}
