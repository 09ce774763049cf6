//! Judging a compressed history in slices gives the same report as judging it whole.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use ackproof::evidence::event::{Event, FaultStage, ReadKind, SettleStep};
use ackproof::evidence::hashing::sha256_of;
use ackproof::names::{CallOutcome, Cause, Outcome, ServerKind, TopicRole};
use ackproof::saved;
use ackproof::verdict::{self, CellReport};
use serde_json::{Value, json};

use super::evidence::{edit_json, write};
use crate::story::*;
use crate::world::{SUBJECT, World, runs};

/// Compresses the subject's history. The number of slices follows the file size, so it is padded
/// with a frame that decoders skip.
fn compress(dir: &Path, slices: u32) {
    let plain = fs::read(dir.join("histories/subject.ndjson")).unwrap();
    let padding = slices * 256 * 1024;
    let mut bytes = [0x184D_2A50, padding].map(u32::to_le_bytes).concat();
    bytes.extend(vec![0; padding as usize]);
    bytes.extend(zstd::encode_all(plain.as_slice(), 1).unwrap());
    let name = "histories/subject.ndjson.zst";
    fs::write(dir.join(name), &bytes).unwrap();
    edit_json(&dir.join("run.json"), |run| {
        run["units"][SUBJECT]["history"] = name.into();
        run["units"][SUBJECT]["sha256"] = sha256_of(&bytes).into();
    });
}

/// The cell as judged whole, and in slices.
fn both(world: World, slices: u32) -> [CellReport; 2] {
    let dir = tempfile::tempdir().unwrap();
    write(world, dir.path());
    compress(dir.path(), slices);
    let all = saved::read_evidence(dir.path()).unwrap();
    let whole = verdict::judge(&all.plan, &all.run, &all.histories, &all.root_hash);
    [whole, saved::judge(dir.path()).unwrap()].map(|mut report| report.cells.remove(0))
}

/// A repeatable number below `limit`.
fn draw(seed: &mut u64, limit: u32) -> u32 {
    *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
    (*seed >> 33) as u32 % limit
}

/// Adds the records of the further events after those of event 2, and spreads them over keys.
fn widened(event: Event, events: u32, keys: u32) -> Vec<Event> {
    let text = serde_json::to_string(&event).unwrap();
    let is_copied = text.contains("e-0002") && !matches!(event, Event::Probe(_) | Event::Fault(_));
    let copy = |n: u32| {
        let text = text
            .replace("e-0002", &id(n))
            .replace("payload-2", &format!("payload-{n}"))
            .replace("0@1", &format!("0@{}", n - 1))
            .replace("\"k0\"", &format!("\"k{}\"", n % keys))
            .replace("\"audit_seq\":2", &format!("\"audit_seq\":{n}"));
        serde_json::from_str::<Event>(&text).unwrap()
    };
    match event {
        Event::Stands { topic, why, .. } => {
            vec![stands_at(topic, SHOP, why, committed(events.into()))]
        }
        _ if is_copied => (2..=events).map(copy).collect(),
        other => vec![other],
    }
}

/// A passing world with more events, whose records then go through `change`.
fn world(events: u32, keys: u32, change: impl FnMut(Event) -> Vec<Event>) -> World {
    let mut world = World::new();
    let unit = world.unit(SUBJECT);
    (unit.workload.events, unit.scope.delivery_cap) = (events, u64::from(events) * 2);
    let checks = json!([
        {"effects": {"of": "all", "count": {"exactly": 1}}},
        {"effects": {"of": "struck", "count": {"exactly": 1}}},
        {"acknowledged": {"of": "unstruck", "count": {"exactly": 1}}},
        {"numbers": {"effects": {"exactly": events}, "unresolved": {"exactly": 0}}},
        {"order": {"by": "effect"}},
        {"drained": {}},
        {"conserved": {}}
    ]);
    unit.checks = serde_json::from_value(checks).unwrap();
    world.tell(SUBJECT, |story| {
        let history = story.history();
        let all = history.events().flat_map(|event| widened(event.clone(), events, keys));
        Story::new().all(all.flat_map(change))
    });
    world
}

/// Loses, duplicates, reorders or falsifies a record, or adds an outage or a timeout.
fn damaged(mut event: Event, how: u32) -> Vec<Event> {
    match (&mut event, how) {
        (Event::AuditRow(_) | Event::LogEntry(_) | Event::ClaimAt(_), 0) => return Vec::new(),
        (Event::AuditRow(_) | Event::LogEntry(_) | Event::ClaimAt(_), 1) => return vec![event; 3],
        (Event::AuditRow(row), _) => row.audit_seq += 1000,
        (Event::LogEntry(entry), 2) => entry.aborted = true,
        (Event::LogEntry(entry), _) => entry.event = (how == 3).then(|| "phantom".into()),
        (Event::ClaimResult(result), _) => result.outcome = CallOutcome::Unknown,
        (Event::ClaimAt(_), _) => {
            let (before, then) = (runs(ServerKind::Kafka), runs(ServerKind::Kafka));
            return vec![
                fault("down", FaultStage::ServerDown { before, then }),
                event,
                healed("down"),
            ];
        }
        _ => {}
    }
    vec![event]
}

fn timed_out(event: Event) -> Event {
    match event {
        Event::Settle { step: step @ SettleStep::Expected, .. } => settle_as(step, false),
        Event::Stands { topic, why, .. } => stands_at(topic, SHOP, why, committed(9)),
        other => other,
    }
}

/// A merged finding has its own sentence, which other reasons quote.
fn comparable(mut cell: CellReport) -> Value {
    cell.findings.iter_mut().for_each(|finding| finding.observed.clear());
    if cell.outcome != Outcome::Pass && cell.cause != Some(Cause::Deadline) {
        cell.reason.clear();
    }
    serde_json::to_value(cell).unwrap()
}

#[test]
fn sliced_and_whole_judging_agree() {
    let mut outcomes = BTreeSet::new();
    for case in 0..120_u32 {
        let seed = &mut u64::from(case);
        let (events, keys, slices) = (20 + draw(seed, 20), 2 + draw(seed, 6), 2 + draw(seed, 4));
        let world = world(events, keys, |event| {
            let event = if case % 5 == 1 { timed_out(event) } else { event };
            if draw(seed, 150) < case % 4 { damaged(event, draw(seed, 5)) } else { vec![event] }
        });
        let [whole, sliced] = both(world, slices);
        assert!(sliced.findings[0].observed.contains("key slices"), "case {case}");
        outcomes.insert(format!("{} {:?}", whole.outcome, whole.cause));
        assert_eq!(comparable(sliced), comparable(whole), "case {case}");
    }
    assert!(outcomes.len() >= 3, "{outcomes:?}");
}

#[test]
fn a_position_that_belongs_to_another_slice_is_contradicted() {
    let world = world(9, 3, |mut event| {
        match &mut event {
            // Without a confirmed position, the event's own records contradict nothing.
            Event::ClaimResult(result) => result.position = None,
            Event::ClaimAt(at) if at.event == id(4) => at.position = "orders/0@4".parse().ok(),
            _ => {}
        }
        vec![event]
    });
    assert_eq!(both(world, 3).map(|cell| cell.cause), [Some(Cause::RunnerError); 2]);
}

#[test]
fn a_check_across_keys_gets_the_whole_history() {
    let mut world = world(9, 3, |event| vec![event]);
    let check = json!({"messages": {"of": "all", "topic": "source", "count": {"exactly": 1}}});
    world.unit(SUBJECT).checks.push(serde_json::from_value(check).unwrap());
    let [whole, sliced] = both(world, 3);
    assert_eq!((&sliced, sliced.outcome), (&whole, Outcome::Pass));
}

#[test]
fn a_late_plan_or_a_dead_letter_with_a_new_id_gets_the_whole_history() {
    for (topic, ordinal) in [(TopicRole::Source, 2), (TopicRole::DeadLetter, 99)] {
        let early = keyed(read(topic, ReadKind::During, &[(ordinal, "0@1")]));
        let world = world(9, 2, |event| match event {
            Event::Unit { .. } => [vec![event], early.clone()].concat(),
            other => vec![other],
        });
        let [whole, sliced] = both(world, 2);
        assert_eq!(sliced, whole);
    }
}

#[test]
fn long_event_lists_are_shortened_and_counts_stay_exact() {
    let world = world(1200, 4, |event| match event {
        Event::AuditRow(_) => Vec::new(),
        other => vec![other],
    });
    let [_, cell] = both(world, 4);
    assert_eq!((cell.marks.lost.len(), cell.findings[0].events.len()), (1000, 1000));
    assert_eq!(cell.counts.lost.map(|lost| lost.value), Some(1200));
    assert!(cell.reason.ends_with("listing 1000 of 1200 lost events"), "{}", cell.reason);
}
