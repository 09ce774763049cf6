//! Confirms that SIGKILL ended a worker at the failpoint that the scenario names. The failpoint is
//! self-reported, so probes of the database and the broker around the kill have to agree with it.

use super::Unconfirmed::NoEffect;
use super::{Receipt, Stages, Unconfirmed, trigger};
use crate::checks::format_count;
use crate::checks::queries::{reports_at, role_of};
use crate::checks::spec::kill::{KillSpec, SIGKILL};
use crate::evidence::History;
use crate::evidence::event::{Event, Exit, FaultProbe, FaultStage, ProbeTiming, Process};
use crate::names::{Failpoint, Role};

/// The record of a process that a fault ended.
pub(super) struct Kill<'a> {
    pub seq: u64,
    pub process: &'a Process,
    signal: i32,
    exit: Exit,
}

impl<'a> Kill<'a> {
    pub(super) fn find(stages: &Stages<'a>) -> Option<Self> {
        stages.iter().find_map(|&(seq, stage)| match stage {
            FaultStage::Killed { process, signal, exit } => {
                Some(Self { seq, process, signal: *signal, exit: *exit })
            }
            _ => None,
        })
    }

    /// Only SIGKILL proves that the process did nothing more.
    fn check_sigkill(&self, accepted_exits: &[Exit]) -> Result<(), Unconfirmed> {
        let Self { process, signal, exit, .. } = *self;
        if signal != SIGKILL || !accepted_exits.contains(&exit) {
            return Err(mismatch!("{process} was sent signal {signal} and exited with {exit}"));
        }
        Ok(())
    }
}

pub(super) fn confirm(spec: &KillSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let fired = trigger::at_failpoint(&spec.when, stages, history)?;
    let process = fired.process;
    let Some(kill) = Kill::find(stages) else {
        return Err(missing!("{process} was held at {} but not killed", spec.when.point));
    };
    if kill.process != process {
        return Err(mismatch!("{process} was held, but {} was killed", kill.process));
    }
    kill.check_sigkill(&[Exit::Signal(SIGKILL)])?;

    let mut probes_before = probes(&spec.id, fired.event, ProbeTiming::Before, history);
    probes_before.retain(|(seq, _)| fired.seq < *seq && *seq < kill.seq);
    if probes_before.is_empty() {
        return Err(missing!("the state of {} was not read while {process} was held", fired.event));
    }
    let mut probes_after = probes(&spec.id, fired.event, ProbeTiming::After, history);
    probes_after.retain(|(seq, _)| kill.seq < *seq);
    if probes_after.is_empty() {
        let event = fired.event;
        return Err(missing!("the state of {event} was not read after {process} was killed"));
    }

    let mut mismatch = mismatch!("the two reads cover different groups or subscriptions");
    for &(_, before) in &probes_before {
        for &(after_seq, after) in &probes_after {
            if before.destination != after.destination {
                continue;
            }
            let pair = ProbePair {
                point: spec.when.point,
                role: role_of(history, process).unwrap_or(Role::Consumer),
                was_redelivered: trigger::deliveries_to_others(fired, history)
                    .any(|(seq, _)| fired.seq < seq && seq < after_seq),
                deliveries_before_trigger: deliveries_before(fired.seq, fired.event, history),
                before,
                after,
            };
            match pair.check() {
                Ok(()) => return Ok(pair.describe(process)),
                Err(reason) => mismatch = reason,
            }
        }
    }
    Err(mismatch)
}

pub(super) fn confirm_step(stages: &Stages<'_>) -> Receipt {
    let kill = Kill::find(stages).ok_or(NoEffect)?;
    // A launcher, such as a shell, exits with 137 when SIGKILL ends its child.
    kill.check_sigkill(&[Exit::Signal(SIGKILL), Exit::Code(137)])?;
    Ok(format!("{} was killed by signal {SIGKILL}", kill.process))
}

/// Whether a later incarnation of the killed worker became ready or, if it is a service,
/// subscribed. `None` if nothing was killed.
pub(super) fn has_restarted(stages: &Stages<'_>, history: &History) -> Option<bool> {
    let kill = Kill::find(stages)?;
    let mut later_records = history.records().iter().filter(|record| record.seq > kill.seq);
    let is_back = later_records.any(|record| match &record.event {
        Event::ClaimReady { process } | Event::Subscribed { process } => {
            process.worker == kill.process.worker && process.incarnation > kill.process.incarnation
        }
        _ => false,
    });
    let has_failed_heal =
        stages.iter().any(|(_, stage)| matches!(stage, FaultStage::Healed { verified: false, .. }));
    Some(is_back && !has_failed_heal)
}

/// The probes of one fault and event, with the sequence numbers of their records.
fn probes<'a>(
    fault_id: &str,
    event: &str,
    when: ProbeTiming,
    history: &'a History,
) -> Vec<(u64, &'a FaultProbe)> {
    let matching = history.records().iter().filter_map(|record| match &record.event {
        Event::Probe(probe)
            if probe.fault == fault_id && probe.when == when && probe.event == event =>
        {
            Some((record.seq, probe))
        }
        _ => None,
    });
    matching.collect()
}

fn deliveries_before(seq: u64, event: &str, history: &History) -> usize {
    reports_at(history, event, Failpoint::Received).filter(|(record, _)| record.seq < seq).count()
}

/// The state of one event for one destination, before and after the kill.
struct ProbePair<'a> {
    point: Failpoint,
    role: Role,
    /// Another process received the event before the second probe, and may have changed its state.
    was_redelivered: bool,
    /// Includes the held delivery. With more than one, an effect may come from an earlier one.
    deliveries_before_trigger: usize,
    before: &'a FaultProbe,
    after: &'a FaultProbe,
}

impl ProbePair<'_> {
    /// Checks that both probes show the state that the failpoint implies.
    fn check(&self) -> Result<(), Unconfirmed> {
        match self.role {
            Role::Consumer => self.check_effects()?,
            Role::Redriver if self.point == Failpoint::Redriven => self.check_redrive()?,
            Role::Redriver | Role::Producer | Role::Reconciler => {}
            // These roles acknowledge nothing.
            Role::Application | Role::Relay => return self.check_effects(),
        }
        self.check_ack()
    }

    fn check_effects(&self) -> Result<(), Unconfirmed> {
        let point = self.point;
        let before = self.before.effects;
        let after = self.after.effects;
        let is_before_commit = matches!(
            point,
            Failpoint::Received
                | Failpoint::BeforeEffect
                | Failpoint::InTransaction
                | Failpoint::OutboxPublished
        );
        if is_before_commit && before > 0 && self.deliveries_before_trigger < 2 {
            return Err(mismatch!(
                "the worker reported {point}, but its effect was already committed"
            ));
        }
        if matches!(point, Failpoint::EffectCommitted | Failpoint::BeforeAck) && before == 0 {
            let hint = "use `ack_visible` for a worker that acknowledges first";
            return Err(mismatch!(
                "the worker reported {point}, but the database has no effect ({hint})"
            ));
        }
        if before != after && !self.was_redelivered {
            return Err(mismatch!(
                "the effect count changed from {before} to {after} across the crash"
            ));
        }
        Ok(())
    }

    fn check_redrive(&self) -> Result<(), Unconfirmed> {
        match (self.before.redriven, self.after.redriven) {
            (Some(0), _) => Err(mismatch!("the worker reported a redrive but recorded none")),
            (Some(_), Some(_)) => Ok(()),
            _ => Err(missing!("the number of redriven dead letters was not read")),
        }
    }

    fn check_ack(&self) -> Result<(), Unconfirmed> {
        let (Some(acked_before), Some(acked_after)) = (self.before.acked, self.after.acked) else {
            return Err(missing!("the broker did not report the message's ACK state"));
        };
        let point = self.point;
        let is_before_ack = matches!(
            point,
            Failpoint::EffectCommitted
                | Failpoint::BeforeAck
                | Failpoint::BeforeNack
                | Failpoint::DlqPublished
                | Failpoint::Redriven
        );
        if point == Failpoint::AckVisible && !acked_before {
            Err(mismatch!("held before the ACK was visible"))
        } else if point == Failpoint::AckVisible && !acked_after {
            Err(mismatch!("the ACK was lost after the crash"))
        } else if is_before_ack && acked_before {
            Err(mismatch!("the worker reported {point}, but the message was already acknowledged"))
        } else if is_before_ack && acked_after && !self.was_redelivered {
            Err(mismatch!("the message was acknowledged by the time the worker was killed"))
        } else {
            Ok(())
        }
    }

    fn describe(&self, process: &Process) -> String {
        format!(
            "{process} held at {} with {}: {}; killed by signal {SIGKILL}; afterwards: {}",
            self.point,
            self.before.event,
            self.describe_probe(self.before),
            self.describe_probe(self.after)
        )
    }

    fn describe_probe(&self, probe: &FaultProbe) -> String {
        let effects = probe.effects;
        let ack_state = match (self.role, probe.acked) {
            (Role::Application, _) => {
                return format!("{} committed", format_count(effects, "order"));
            }
            (Role::Relay, _) => {
                return format!("{} marked as published", format_count(effects, "row"));
            }
            (_, Some(true)) => "acknowledged",
            (_, Some(false)) => "not acknowledged",
            (_, None) => "ACK state unknown",
        };
        let redriven =
            probe.redriven.map(|count| format!(", {count} redriven")).unwrap_or_default();
        format!("{}, {ack_state}{redriven}", format_count(effects, "effect"))
    }
}
