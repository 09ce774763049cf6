//! Confirms that the kernel showed a process as stopped, and that the freeze lasted long enough.

use super::Unconfirmed::NoEffect;
use super::{Receipt, Stages, Unconfirmed, stall, trigger};
use crate::checks::Scope;
use crate::checks::spec::freeze::FreezeSpec;
use crate::evidence::History;
use crate::evidence::event::{FaultStage, Process};

pub(super) fn confirm(
    spec: &FreezeSpec,
    stages: &Stages<'_>,
    history: &History,
    scope: &Scope,
) -> Receipt {
    let fired = trigger::at_failpoint(&spec.when, stages, history)?;
    let (freeze_seq, proof) = confirm_stopped(fired.process, stages)?;
    if freeze_seq < fired.seq {
        return Err(mismatch!("{} was frozen before it received the event", fired.process));
    }
    let hold = stall::confirm_hold(&spec.until, fired, stages, history, scope)?;
    Ok(format!("{hold}; {proof}"))
}

pub(super) fn confirm_step(stages: &Stages<'_>) -> Receipt {
    let hold = stall::holds(stages).into_iter().next().ok_or(NoEffect)?;
    let (_, proof) = confirm_stopped(hold.process, stages)?;
    Ok(format!("{} was frozen for {} ms; {proof}", hold.process, hold.held_us / 1000))
}

/// Returns the sequence number of the freeze, and the process state that proves it.
fn confirm_stopped<'a>(
    target: &Process,
    stages: &Stages<'a>,
) -> Result<(u64, &'a str), Unconfirmed> {
    let frozen = stages.iter().find_map(|&(seq, stage)| match stage {
        FaultStage::Frozen { process, proof, stopped } if process == target => {
            Some((seq, proof.as_str(), *stopped))
        }
        _ => None,
    });
    let Some((seq, proof, has_stopped)) = frozen else {
        return Err(missing!("{target} was not frozen"));
    };
    if !has_stopped {
        return Err(mismatch!("{target} did not stop: {proof}"));
    }
    Ok((seq, proof))
}
