//! Tests that judging a large history in slices, split by message key, gives the same report as
//! judging it whole.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use ackproof::internals::{
    CallOutcome, Event, FaultStage, HistorySource, ReadKind, RunEvidence, ServerKind, SettleStep,
    TopicRole, judge_histories, read_evidence, sha256_of,
};
use ackproof::{Cause, CellReport, Outcome, judge};
use serde_json::{Value, json};

use super::output_dirs::{edit_json, write_evidence};
use crate::history_builder::*;
use crate::run_fixture::{RunFixture, SUBJECT, running_container};

const ZSTD_SKIPPABLE_FRAME: u32 = 0x184D_2A50;

/// Compresses the subject's history. The number of slices follows the file size, so it is padded
/// with a frame that decoders skip.
fn compress(dir: &Path, slices: u32) {
    let plain = fs::read(dir.join("histories/subject.ndjson")).unwrap();
    let padding = slices * 256 * 1024;
    let mut bytes = [ZSTD_SKIPPABLE_FRAME, padding].map(u32::to_le_bytes).concat();
    bytes.extend(vec![0; padding as usize]);
    bytes.extend(zstd::encode_all(plain.as_slice(), 1).unwrap());
    let name = "histories/subject.ndjson.zst";
    fs::write(dir.join(name), &bytes).unwrap();
    edit_json(&dir.join("run.json"), |run| {
        run["units"][SUBJECT]["history"] = name.into();
        run["units"][SUBJECT]["sha256"] = sha256_of(&bytes).into();
    });
}

fn judge_whole_and_sliced(fixture: RunFixture, slices: u32) -> [CellReport; 2] {
    let dir = tempfile::tempdir().unwrap();
    write_evidence(fixture, dir.path());
    compress(dir.path(), slices);
    let loaded = read_evidence(dir.path()).unwrap();
    let whole = judge_histories(
        RunEvidence {
            plan: &loaded.plan,
            run: &loaded.run,
            source: HistorySource::Memory(&loaded.histories),
        },
        &loaded.root_hash,
    );
    let sliced = judge(dir.path()).unwrap();
    [whole, sliced].map(|mut report| report.cells.remove(0))
}

/// A linear congruential generator, so that each case is repeatable.
fn random_below(seed: &mut u64, limit: u32) -> u32 {
    *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
    (*seed >> 33) as u32 % limit
}

/// Extends the fixture's workload: repeats a record of event 2 for each later event, spread over
/// the keys, and moves the committed offset to the new end.
fn extend_record(record: Event, events: u32, keys: u32) -> Vec<Event> {
    let text = serde_json::to_string(&record).unwrap();
    let is_copied = text.contains("e-0002") && !matches!(record, Event::Probe(_) | Event::Fault(_));
    let copy_for = |ordinal: u32| {
        let text = text
            .replace("e-0002", &event_id(ordinal))
            .replace("payload-2", &format!("payload-{ordinal}"))
            .replace("0@1", &format!("0@{}", ordinal - 1))
            .replace("\"k0\"", &format!("\"k{}\"", ordinal % keys))
            .replace("\"audit_seq\":2", &format!("\"audit_seq\":{ordinal}"));
        serde_json::from_str::<Event>(&text).unwrap()
    };
    match record {
        Event::Stands { topic, why, .. } => {
            vec![cursor_read(topic, DESTINATION, why, committed(events.into()))]
        }
        _ if is_copied => (2..=events).map(copy_for).collect(),
        _ => vec![record],
    }
}

/// A passing fixture with more events. Each record is then replaced by what `edit` returns for it.
fn large_fixture(events: u32, keys: u32, edit: impl FnMut(Event) -> Vec<Event>) -> RunFixture {
    let mut fixture = RunFixture::new();
    let unit = fixture.unit_mut(SUBJECT);
    unit.workload.events = events;
    unit.scope.delivery_cap = u64::from(events) * 2;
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
    fixture.edit_history(SUBJECT, |original| {
        let history = original.build();
        let records =
            history.events().flat_map(|record| extend_record(record.clone(), events, keys));
        HistoryBuilder::new().extend(records.flat_map(edit))
    });
    fixture
}

/// Loses (variant 0), duplicates (1), reorders or falsifies a record, or adds a broker outage.
fn damage_record(mut record: Event, variant: u32) -> Vec<Event> {
    match (&mut record, variant) {
        (Event::AuditRow(_) | Event::LogEntry(_) | Event::ClaimAt(_), 0) => return Vec::new(),
        (Event::AuditRow(_) | Event::LogEntry(_) | Event::ClaimAt(_), 1) => return vec![record; 3],
        (Event::AuditRow(row), _) => row.audit_seq += 1000,
        (Event::LogEntry(entry), 2) => entry.aborted = true,
        (Event::LogEntry(entry), _) => entry.event = (variant == 3).then(|| "phantom".into()),
        (Event::ClaimResult(result), _) => result.outcome = CallOutcome::Unknown,
        (Event::ClaimAt(_), _) => {
            let before = running_container(ServerKind::Kafka);
            let then = running_container(ServerKind::Kafka);
            return vec![
                fault_step("down", FaultStage::ServerDown { before, then }),
                record,
                healed("down"),
            ];
        }
        _ => {}
    }
    vec![record]
}

/// Edits the records of a unit so that it times out with offset 9 committed.
fn simulate_timeout(record: Event) -> Event {
    match record {
        Event::Settle { step: step @ SettleStep::Expected, .. } => settle_result(step, false),
        Event::Stands { topic, why, .. } => cursor_read(topic, DESTINATION, why, committed(9)),
        _ => record,
    }
}

/// A finding that is merged from slices is worded differently, and so is a reason that quotes it.
fn without_wording(mut cell: CellReport) -> Value {
    for finding in &mut cell.findings {
        finding.observed.clear();
    }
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
        let events = 20 + random_below(seed, 20);
        let keys = 2 + random_below(seed, 6);
        let slices = 2 + random_below(seed, 4);
        let fixture = large_fixture(events, keys, |record| {
            let record = if case % 5 == 1 { simulate_timeout(record) } else { record };
            let is_damaged = random_below(seed, 150) < case % 4;
            if is_damaged { damage_record(record, random_below(seed, 5)) } else { vec![record] }
        });
        let [whole, sliced] = judge_whole_and_sliced(fixture, slices);
        assert!(sliced.findings[0].observed.contains("key slices"), "case {case}");
        outcomes.insert(format!("{} {:?}", whole.outcome, whole.cause));
        assert_eq!(without_wording(sliced), without_wording(whole), "case {case}");
    }
    assert!(outcomes.len() >= 3, "{outcomes:?}");
}

#[test]
fn reported_position_of_an_event_in_another_slice_is_contradicted() {
    let fixture = large_fixture(9, 3, |mut record| {
        match &mut record {
            // Without a confirmed position, the event's own records contradict nothing.
            Event::ClaimResult(result) => result.position = None,
            Event::ClaimAt(hit) if hit.event == event_id(4) => {
                hit.position = "orders/0@4".parse().ok()
            }
            _ => {}
        }
        vec![record]
    });
    let causes = judge_whole_and_sliced(fixture, 3).map(|cell| cell.cause);
    assert_eq!(causes, [Some(Cause::RunnerError); 2]);
}

#[test]
fn a_check_across_keys_gets_the_whole_history() {
    let mut fixture = large_fixture(9, 3, |record| vec![record]);
    let check = json!({"messages": {"of": "all", "topic": "source", "count": {"exactly": 1}}});
    fixture.unit_mut(SUBJECT).checks.push(serde_json::from_value(check).unwrap());
    let [whole, sliced] = judge_whole_and_sliced(fixture, 3);
    assert_eq!((&sliced, sliced.outcome), (&whole, Outcome::Pass));
}

#[test]
fn event_read_before_it_is_planned_or_never_planned_gets_the_whole_history() {
    for (topic, ordinal) in [(TopicRole::Source, 2), (TopicRole::DeadLetter, 99)] {
        let early_read = with_keys(topic_read(topic, ReadKind::During, &[(ordinal, "0@1")]));
        let fixture = large_fixture(9, 2, |record| match record {
            Event::Unit { .. } => [vec![record], early_read.clone()].concat(),
            _ => vec![record],
        });
        let [whole, sliced] = judge_whole_and_sliced(fixture, 2);
        assert_eq!(sliced, whole);
    }
}

#[test]
fn long_event_lists_are_shortened_and_counts_stay_exact() {
    let fixture = large_fixture(1200, 4, |record| match record {
        Event::AuditRow(_) => Vec::new(),
        _ => vec![record],
    });
    let [_, sliced] = judge_whole_and_sliced(fixture, 4);
    assert_eq!((sliced.anomalies.lost.len(), sliced.findings[0].events.len()), (1000, 1000));
    assert_eq!(sliced.counts.lost.map(|lost| lost.value), Some(1200));
    assert!(sliced.reason.ends_with("listing 1000 of 1200 lost events"), "{}", sliced.reason);
}
