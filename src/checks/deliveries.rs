//! Check `deliveries`: handings-over of each event to a handler, over all incarnations.
//! Workers' claims come in, with what ledger and broker show beside them; events outside come out.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::Tally;
use super::observed::{
    is_consumer, message, other_roles, publications, source_positions, waits, writers_of,
};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, FaultStage, Probe, ProbeWhen, Process, ReadWhy};
use crate::names::{CallOutcome, EventSet, Grade, Operation, Point, TopicRole};

/// Counts the deliveries of each event to a handler.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeliveriesSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected count per event.
    pub count: Bound,
}

impl Check for DeliveriesSpec {
    fn name(&self) -> &'static str {
        "deliveries"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("{} per event (set `{}`)", self.count.of("delivery"), self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Wire);
        if scope.destinations.len() > 1 {
            return tally
                .unknown("worker reports do not distinguish between groups or subscriptions");
        }
        let (claims, links) = (claims(history), on_links(history));
        let counted = counted_by_broker(history, &claims);
        let (publications, affected) = (publications(history), history.struck());
        let (mut seen, mut grades) = (BTreeMap::<u64, u64>::new(), BTreeMap::<Grade, u64>::new());
        for event in history.ids(self.of) {
            if publications.get(&event).is_some_and(|own| own.may_be_unsent(scope))
                && self.count.needs_some()
            {
                continue;
            }
            let claimed = claims.get(&event).copied().unwrap_or(0);
            let support = match (counted, links.get(&event)) {
                (_, Some(seen)) if *seen == claimed => {
                    Support { number: claimed, grade: Grade::Wire }
                }
                (Some(_), _) => Support { number: claimed, grade: Grade::Broker },
                (None, _) => self.support(history, scope, &event, claimed),
            };
            let number = claimed.max(support.number);
            tally.examined();
            *seen.entry(number).or_default() += 1;
            // An ACK shows one delivery at least, never how many there were. A redelivery that a
            // fault should cause needs outside evidence; retries inside a client leave none.
            let unsupported = matches!(self.count, Bound::Exactly(n) if claimed < n)
                || self.expects_redelivery() && affected.contains_key(&event) && support.number < 2;
            let is_self_reported = matches!(self.count, Bound::AtLeast(n) if support.number < n);
            let grade = if is_self_reported { Grade::Claimed } else { support.grade };
            if !self.count.admits(number) {
                tally.broken_because(&event, format!("delivery count {number}"));
                tally.rests_on(Grade::Claimed);
            } else if unsupported {
                let shown = support.number;
                tally.undecided(&event, format!("{claimed} self-reported, {shown} verified"));
                tally.rests_on(Grade::Claimed);
            } else {
                tally.rests_on(grade);
                *grades.entry(grade).or_default() += 1;
            }
        }
        tally.decide(summary(&seen, &grades))
    }
}

/// The broker's own count of what it sent out; equal to the claims, it supports all of them.
fn counted_by_broker(history: &History, claims: &BTreeMap<String, u64>) -> Option<u64> {
    let sent = history.counts(TopicRole::Source, ReadWhy::Final)?.messages_out;
    sent.filter(|sent| *sent == claims.values().sum::<u64>())
}

impl DeliveriesSpec {
    fn expects_redelivery(&self) -> bool {
        matches!(self.count, Bound::AtLeast(2..) | Bound::Exactly(2..))
    }

    /// Whether a lower bound is met by self-reported deliveries only.
    pub(crate) fn lacks_support(&self, history: &History, scope: &Scope) -> bool {
        let (Bound::AtLeast(least) | Bound::Exactly(least @ 2..)) = self.count else {
            return false;
        };
        let claims = claims(history);
        let lacks = |event: &String| {
            let claimed = claims.get(event).copied().unwrap_or(0);
            claimed >= least && self.support(history, scope, event, claimed).number < least
        };
        counted_by_broker(history, &claims).is_none() && history.ids(self.of).iter().any(lacks)
    }

    /// More handings-over than were claimed break an upper bound as well; that there were not more
    /// of them is never more than a claim.
    fn support(&self, history: &History, scope: &Scope, event: &str, claimed: u64) -> Support {
        let (ledger, mut broker) =
            (by_ledger(history, event), shown_by_broker(history, scope, event));
        let is_upper = !matches!(self.count, Bound::AtLeast(_));
        // An offset is past everything before it, whether anybody had that in hand or not.
        if stands_by_offset(history, scope) && (!is_upper || claimed == 0) {
            broker.number = broker.number.min(claimed);
        }
        let support = better(ledger, broker);
        if is_upper { Support { grade: Grade::Claimed, ..support } } else { support }
    }
}

/// Claims of consumers that they received the event; a redriver receives letters, not events. What
/// went to a program, which claims nothing, was seen on its link.
pub(crate) fn claims(history: &History) -> BTreeMap<String, u64> {
    let (mut claims, others) = (on_links(history), other_roles(history));
    for at in history.claims_at(Point::Received) {
        if !others.contains(&at.process) {
            *claims.entry(at.event.clone()).or_default() += 1;
        }
    }
    claims
}

/// Messages that went to programs, by event.
pub(crate) fn on_links(history: &History) -> BTreeMap<String, u64> {
    let mut seen = BTreeMap::new();
    for event in history.events() {
        if let Event::Delivered { event, .. } = event {
            *seen.entry(event.clone()).or_default() += 1;
        }
    }
    seen
}

/// How many handings-over something else than a claim shows, and what shows them.
struct Support {
    number: u64,
    grade: Grade,
}

fn better(one: Support, other: Support) -> Support {
    if (one.number, one.grade) > (other.number, other.grade) { one } else { other }
}

fn shown_by_broker(history: &History, scope: &Scope, event: &str) -> Support {
    better(by_broker(history, scope, event), by_log(history, scope, event))
}

/// Whether some destination has one number a partition, and nothing for single messages.
fn stands_by_offset(history: &History, scope: &Scope) -> bool {
    scope.destinations.iter().any(|destination| {
        let cursor = history.cursor(TopicRole::Source, destination, ReadWhy::Final);
        matches!(cursor, Some(Cursor::Committed(_)))
    })
}

/// Processes whose transactions on this event the database saw: each had it in its hands.
fn by_ledger(history: &History, event: &str) -> Support {
    let mut seen = writers_of(history, event);
    for (waiter, blocker) in waits(history, event) {
        seen.extend([waiter.to_string(), blocker.to_string()]);
    }
    Support { number: seen.len() as u64, grade: Grade::Ledger }
}

/// Publications of the event that every destination has acknowledged: each was handed over once at
/// least (an event that was redriven, or published twice, has several).
fn by_log(history: &History, scope: &Scope, event: &str) -> Support {
    let positions = history.cached(source_positions);
    let acknowledged = positions.get(event).into_iter().flatten().filter(|position| {
        scope.destinations.iter().all(|destination| {
            let cursor = history.cursor(TopicRole::Source, destination, ReadWhy::Final);
            cursor.is_some_and(|cursor| cursor.acknowledges(position))
        })
    });
    // One publication may stand there as several messages: that is how clients send chunks.
    let published = history.about(event).filter(|record| {
        matches!(&record.event, Event::ClaimResult(result)
            if matches!(result.operation, Operation::Publish | Operation::Redrive)
                && result.outcome != CallOutcome::Error)
    });
    let published = published.count().max(1);
    Support { number: acknowledged.count().min(published) as u64, grade: Grade::Broker }
}

/// The broker showed the message as not acknowledged while a process held it. Where that process
/// then died and the message is acknowledged after all, somebody else was handed it; without the
/// acknowledgement, another process's later claim says so, and is graded as one.
fn by_broker(history: &History, scope: &Scope, event: &str) -> Support {
    let holders = open_holders(history, event);
    let dead = holders.iter().filter(|holder| holder.died).count() as u64;
    let acknowledged = scope.destinations.iter().any(|destination| {
        let cursor = history.cursor(TopicRole::Source, destination, ReadWhy::Final);
        let acked = |probe: &Probe| {
            let position = probe.position.as_ref().map(message);
            position.is_some_and(|position| cursor.is_some_and(|c| c.acknowledges(&position)))
        };
        holders.iter().any(|holder| acked(holder.probe))
    });
    if dead > 0 && acknowledged {
        return Support { number: dead + 1, grade: Grade::Broker };
    }
    let later = holders.iter().any(|holder| received_later(history, holder, event));
    let number = holders.len() as u64 + u64::from(later);
    Support { number, grade: Grade::Claimed }
}

/// A consumer that held an unacknowledged message when the runner looked.
struct Holder<'a> {
    process: &'a Process,
    /// Which handing-over to this process: several faults can strike in one.
    delivery: Option<u32>,
    probe: &'a Probe,
    /// Number of the record of that look.
    seq: u64,
    /// It was killed, and the message was still unacknowledged afterwards.
    died: bool,
}

fn open_holders<'a>(history: &'a History, event: &str) -> Vec<Holder<'a>> {
    let mut holders: Vec<Holder<'a>> = Vec::new();
    for record in history.about(event) {
        let Event::Probe(probe) = &record.event else { continue };
        let looked = probe.when == ProbeWhen::Before && probe.event == event;
        if !looked || probe.acked != Some(false) {
            continue;
        }
        let steps = || history.fault_steps(&probe.fault).map(|(_, stage)| stage);
        let process = steps().find_map(|stage| match stage {
            FaultStage::Triggered { process, event: Some(id), .. } if id == event => {
                process.as_ref()
            }
            _ => None,
        });
        let Some(process) = process.filter(|process| is_consumer(history, process)) else {
            continue;
        };
        let killed = steps().any(
            |stage| matches!(stage, FaultStage::Killed { process: dead, .. } if dead == process),
        );
        let still_open = history.global_events().any(|other| {
            matches!(other, Event::Probe(after) if after.fault == probe.fault
                && after.when == ProbeWhen::After
                && after.event == event
                && after.acked == Some(false))
        });
        // An ACK that was held on the wire has outlived who sent it, and nobody else had the event.
        let outlived =
            steps().any(|stage| matches!(stage, FaultStage::FrameStruck { passed: 1.., .. }));
        let seq = record.seq;
        let died = killed && still_open && !outlived;
        let delivery = delivery_before(history, seq, process, event);
        let is_same = |known: &&mut Holder<'a>| {
            delivery.is_some() && (known.process, known.delivery) == (process, delivery)
        };
        match holders.iter_mut().find(is_same) {
            Some(known) => known.died |= died,
            None => holders.push(Holder { process, delivery, probe, seq, died }),
        }
    }
    holders
}

/// The handing-over that a process was in at a record, by its last claim about the event.
fn delivery_before(history: &History, seq: u64, process: &Process, event: &str) -> Option<u32> {
    let before = history.about(event).take_while(|record| record.seq < seq);
    let claims = before.filter_map(|record| match &record.event {
        Event::ClaimAt(at) if at.event == event && at.process == *process => Some(at.delivery),
        _ => None,
    });
    claims.last()
}

fn received_later(history: &History, holder: &Holder<'_>, event: &str) -> bool {
    history.about(event).any(|record| {
        record.seq > holder.seq
            && matches!(&record.event, Event::ClaimAt(at) if at.point == Point::Received
                && at.event == event
                && at.process != *holder.process
                && is_consumer(history, &at.process))
    })
}

fn summary(seen: &BTreeMap<u64, u64>, grades: &BTreeMap<Grade, u64>) -> String {
    let seen = seen.iter().map(|(number, events)| format!("{events} × {number}"));
    let seen = seen.collect::<Vec<_>>().join(", ");
    let grades = grades.iter().map(|(grade, events)| format!("{events} `{grade}`"));
    let grades = grades.collect::<Vec<_>>().join(", ");
    match (seen.is_empty(), grades.is_empty()) {
        (true, _) => String::from("no events"),
        (false, true) => format!("events × deliveries: {seen}"),
        (false, false) => format!("events × deliveries: {seen}; evidence: {grades}"),
    }
}
