//! The receipt of SIGTERM: the signal reached the intended process, which then exited.

use super::landing::{Landing, fired, steps};
use crate::evidence::History;
use crate::evidence::event::{FaultStage, Process};
use crate::spec::terminate::{GRACE, SIGTERM, TerminateSpec};

/// Confirms a `terminate` fault.
pub(super) fn at_point(spec: &TerminateSpec, history: &History) -> Landing {
    let fired = fired(history, &spec.id, &spec.when)?;
    let (_, ending) = shutdown(&spec.id, fired.process, history)?;
    Ok(format!("{} held at {} with {}: {ending}", fired.process, spec.when.point, fired.event))
}

/// Confirms that SIGTERM was sent before the affected frame was released.
pub(super) fn at_frame(fault: &str, history: &History) -> Landing {
    let frame = steps(history, fault).find_map(|(seq, stage)| match stage {
        FaultStage::FrameStruck { process, .. } => Some((seq, process)),
        _ => None,
    });
    let (released, process) = frame.ok_or("no frame was held")?;
    let (sent, ending) = shutdown(fault, process, history)?;
    if released < sent {
        return Err(String::from("the frame was released before SIGTERM was sent"));
    }
    Ok(ending)
}

/// The record number of the signal, and how the process ended.
fn shutdown(fault: &str, target: &Process, history: &History) -> Result<(u64, String), String> {
    let mut steps = steps(history, fault);
    let signal = FaultStage::Signalled { process: target.clone(), signal: SIGTERM };
    let Some((sent, _)) = steps.find(|(_, stage)| **stage == signal) else {
        return Err(format!("{target} was not sent SIGTERM"));
    };
    let ended = steps.find_map(|(_, stage)| match stage {
        FaultStage::Killed { process, signal, exit } if process == target => Some((*signal, *exit)),
        _ => None,
    });
    match ended {
        None => Err(format!("{target} was not seen to exit after SIGTERM")),
        Some((SIGTERM, exit)) => Ok((sent, format!("exited with {exit} after SIGTERM"))),
        Some(_) => Ok((sent, format!("killed {} s after SIGTERM", GRACE.as_secs()))),
    }
}
