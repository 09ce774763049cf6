//! Stall: a handler is held at a point until something else was seen, or for a share of a limit.
//! A held worker comes in; the same worker goes on, with a record of how long and until what.
//! It must never hold longer than the unit's deadline, nor count a time as proof of an overlap.

use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::ground::Ground;
use super::{Fault, record, record_look, record_trigger};
use crate::env::EnvError;
use crate::evidence::event::{At, FaultStage, Probe, ProbeWhen};
pub use crate::spec::stall::{StallEnd, StallSpec};
use crate::wait::{self, Seen, WaitError};

const LOOK_EVERY: Duration = Duration::from_millis(10);

#[async_trait]
impl Fault for StallSpec {
    async fn strike(&self, held: &At, ground: &dyn Ground) -> Result<(), EnvError> {
        let first = record_trigger(ground, &self.id, &self.when, held).await?;
        let (held_us, ended) = until(&first, &self.until, held, ground).await?;
        record_look(ground, &self.id, ProbeWhen::After, held).await?;
        record(ground, &self.id, was_held(held, held_us, ended));
        ground.proceed(held);
        Ok(())
    }
}

/// What is recorded of a hold: how long, and until what was seen.
pub(super) fn was_held(held: &At, held_us: u64, ended: Result<String, WaitError>) -> FaultStage {
    let reached = ended.is_ok();
    let until = ended.unwrap_or_else(|error| error.to_string());
    FaultStage::Held { process: held.process.clone(), held_us, until, reached }
}

/// Waits for the end of a stall, of which the runner's first look is given; gives the microseconds
/// that it took, and what was seen.
///
/// # Errors
/// When a share of a limit is asked for and no limit is configured.
pub(super) async fn until(
    first: &Probe,
    end: &StallEnd,
    held: &At,
    ground: &dyn Ground,
) -> Result<(u64, Result<String, WaitError>), EnvError> {
    let started = Instant::now();
    let ended = match end {
        StallEnd::ReceivedElsewhere => received_elsewhere(first, held, ground).await,
        StallEnd::AnotherAtWork => another_at_work(held, ground).await?,
        StallEnd::PercentOfAckTimeout(percent) => {
            let limit = ground.ack_timeout_ms().ok_or_else(|| {
                EnvError::new(
                    format!("fault {}", first.fault),
                    "`percent_of_ack_timeout` needs an ACK timeout: set `ack_timeout_ms` \
                     (Pulsar) or `max.poll.interval.ms` (Kafka)",
                )
            })?;
            let share = Duration::from_millis(limit * u64::from(*percent) / 100);
            passed(share, "of the ACK timeout", started).await
        }
        StallEnd::AfterMs(ms) => {
            passed(Duration::from_millis(u64::from(*ms)), "in total", started).await
        }
        StallEnd::Phase(name) => begun(name, ground).await,
    };
    Ok((u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX), ended))
}

/// Another worker has the event, and the database shows it: it waits for the holder's transaction,
/// or (where nothing guards the event) its effect is there while the holder has not gone on. What
/// the first look showed is older than the hold, and nobody's in it.
async fn received_elsewhere(
    first: &Probe,
    held: &At,
    ground: &dyn Ground,
) -> Result<String, WaitError> {
    let what = format!("another worker to receive {}", held.event);
    wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        if ground.received_elsewhere(held) {
            Seen::Done(())
        } else {
            Seen::NotYet(String::from("no other worker has received it"))
        }
    })
    .await?;
    if !held.point.is_before_commit() {
        return Ok(String::from(
            "another worker received the event after the paused worker committed",
        ));
    }
    let what = format!("another worker to process {} in the database", held.event);
    wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.record_blocked(held).await {
            Ok(pairs) if pairs.iter().any(|pair| pair.blocker == held.process) => {
                return Seen::Done(String::from("another worker was blocked by the paused worker"));
            }
            Ok(_) => {}
            Err(error) => return Seen::NotYet(error.to_string()),
        }
        match ground.probe(&first.fault, ProbeWhen::After, held).await {
            Ok(probe) if probe.effects > first.effects => {
                Seen::Done(String::from("another worker committed an effect"))
            }
            Ok(_) => Seen::NotYet(String::from("neither a blocked backend nor a new effect")),
            Err(error) => Seen::NotYet(error.to_string()),
        }
    })
    .await
}

async fn begun(phase: &str, ground: &dyn Ground) -> Result<String, WaitError> {
    let what = format!("phase {phase} to begin");
    wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.has_begun(phase) {
            true => Seen::Done(format!("phase {phase} had begun")),
            false => Seen::NotYet(String::from("an earlier phase is still running")),
        }
    })
    .await
}

/// The holder has committed nothing since it is held: what comes to the ledger is another's.
async fn another_at_work(
    held: &At,
    ground: &dyn Ground,
) -> Result<Result<String, WaitError>, EnvError> {
    let before = ground.effects().await?;
    let what = format!("another worker to run concurrently with {}", held.process);
    let seen = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.record_blocked(held).await {
            Ok(pairs) if pairs.iter().any(|pair| pair.blocker == held.process) => {
                return Seen::Done(String::from("another worker was blocked by the paused worker"));
            }
            Ok(_) => {}
            Err(error) => return Seen::NotYet(error.to_string()),
        }
        match ground.effects().await {
            Ok(now) if now > before => {
                Seen::Done(format!("other workers committed {} effects", now - before))
            }
            Ok(_) => Seen::NotYet(String::from("neither a blocked backend nor a new effect")),
            Err(error) => Seen::NotYet(error.to_string()),
        }
    });
    Ok(seen.await)
}

async fn passed(time: Duration, of: &str, started: Instant) -> Result<String, WaitError> {
    let end = started + time;
    let what = format!("{} ms {of}", time.as_millis());
    let patience = end + Duration::from_secs(1);
    wait::until(&what, patience, LOOK_EVERY, || async {
        let now = Instant::now();
        if now >= end {
            Seen::Done(format!("{what} had elapsed"))
        } else {
            Seen::NotYet(format!("{} ms remaining", end.duration_since(now).as_millis()))
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::freeze::FreezeSpec;
    use crate::faults::scripted::{Look, Scripted, held, when};
    use crate::names::Point;

    /// What a fault did while it held a worker until another one has the event.
    async fn calls(point: Point, looks: &[Look], fault: &dyn Fault) -> Vec<String> {
        let ground = Scripted::of(&[("e-1", looks)], &[]);
        fault.strike(&held(point, "e-1"), &ground).await.expect("a receipt");
        ground.calls()
    }

    #[tokio::test]
    async fn an_effect_from_before_the_hold_does_not_end_it() {
        let (id, until) = (String::from("stall"), StallEnd::ReceivedElsewhere);
        let when = when(Point::InTransaction);
        let stall = StallSpec { id: id.clone(), when: when.clone(), until: until.clone() };
        let freeze = FreezeSpec { id, when, until };
        let looks = [(1, false), (1, false), (1, false), (2, false)];
        let ended = ["look e-1: 2, false", "look e-1: 2, false", "proceed"];
        for (fault, before) in [(&stall as &dyn Fault, 3), (&freeze, 4)] {
            let calls = calls(Point::InTransaction, &looks, fault).await;
            let calls: Vec<_> = calls.iter().filter(|call| *call != "thaw").collect();
            assert_eq!(calls[before..], ended, "{calls:?}");
        }
    }

    /// Its own effect is there, and a worker that knows the event makes none.
    #[tokio::test]
    async fn behind_the_commit_the_receipt_is_all_there_is() {
        let (id, until) = (String::from("stall"), StallEnd::ReceivedElsewhere);
        let stall = StallSpec { id, when: when(Point::BeforeAck), until };
        let calls = calls(Point::BeforeAck, &[(1, false)], &stall).await;
        assert_eq!(calls, ["look e-1: 1, false", "look e-1: 1, false", "proceed"]);
    }
}
