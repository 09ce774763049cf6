//! Confirms that SIGTERM, or a Compose service's own stop signal, reached the intended process,
//! which then exited.

use super::Unconfirmed::NoEffect;
use super::{Receipt, Stages, Unconfirmed, trigger};
use crate::checks::spec::terminate::{GRACE, TerminateSpec, signal_name};
use crate::evidence::History;
use crate::evidence::event::{Exit, FaultStage, Process};

pub(super) fn confirm(spec: &TerminateSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let fired = trigger::at_failpoint(&spec.when, stages, history)?;
    let shutdown = confirm_shutdown(fired.process, stages)?.describe();
    Ok(format!("{} held at {} with {}: {shutdown}", fired.process, spec.when.point, fired.event))
}

/// Confirms that SIGTERM was sent before the affected frame was released.
pub(super) fn confirm_at_frame(stages: &Stages<'_>) -> Receipt {
    let frame = stages.iter().find_map(|&(seq, stage)| match stage {
        FaultStage::FrameInjected { process, .. } => Some((seq, process)),
        _ => None,
    });
    let (release_seq, process) = frame.ok_or("no frame was held")?;
    let shutdown = confirm_shutdown(process, stages)?;
    if release_seq < shutdown.signal_seq {
        let signal = signal_name(shutdown.signal);
        return Err(mismatch!("the frame was released before {signal} was sent"));
    }
    Ok(shutdown.describe())
}

pub(super) fn confirm_step(stages: &Stages<'_>) -> Receipt {
    let target = stages.iter().find_map(|&(_, stage)| match stage {
        FaultStage::Signalled { process, .. } => Some(process),
        _ => None,
    });
    let process = target.ok_or(NoEffect)?;
    let shutdown = confirm_shutdown(process, stages)?;
    let signal = signal_name(shutdown.signal);
    Ok(format!("{process} received {signal} and exited with {}", shutdown.exit))
}

struct Shutdown {
    signal: i32,
    signal_seq: u64,
    /// SIGKILL if the process outlasted its grace period.
    last_signal: i32,
    exit: Exit,
}

impl Shutdown {
    fn describe(&self) -> String {
        let signal = signal_name(self.signal);
        if self.last_signal == self.signal {
            format!("exited with {} after {signal}", self.exit)
        } else {
            format!("killed {} s after {signal}", GRACE.as_secs())
        }
    }
}

fn confirm_shutdown(target: &Process, stages: &Stages<'_>) -> Result<Shutdown, Unconfirmed> {
    let mut remaining = stages.iter().copied();
    let signalled = remaining.find_map(|(seq, stage)| match stage {
        FaultStage::Signalled { process, signal } if process == target => Some((seq, *signal)),
        _ => None,
    });
    let Some((signal_seq, signal)) = signalled else {
        return Err(missing!("{target} was not sent SIGTERM"));
    };
    let shutdown = remaining.find_map(|(_, stage)| match stage {
        FaultStage::Killed { process, signal: last_signal, exit } if process == target => {
            Some(Shutdown { signal, signal_seq, last_signal: *last_signal, exit: *exit })
        }
        _ => None,
    });
    let name = signal_name(signal);
    shutdown.ok_or_else(|| missing!("{target} was not seen to exit after {name}"))
}
