//! The rule for failed requests, on orders and their total.

use std::collections::{BTreeMap, BTreeSet};

use super::StateSpec;
use super::failed_requests::{RequestRun, failed_requests, lacks_recovery};
use super::tests::{history_from, table};
use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};
use crate::evidence::event::request::SentRequest;
use crate::evidence::event::table::{Table, TableKind};
use crate::evidence::event::{Event, Process};
use crate::evidence::source::HistorySource;
use crate::names::event_id::event_id;
use crate::names::setting_names::SettingNames;

const ALL: [u32; 4] = [1, 2, 4, 8];

fn attempt(ordinal: u32, status: Option<u16>) -> Event {
    let process = Process { worker: String::from("api"), incarnation: 1 };
    Event::RequestSent(SentRequest { event: event_id(ordinal), process, sent_us: 0, status })
}

/// The messages have only an id that differs between runs.
fn state(run: &str, orders: &[u32], total: u32, messages: usize) -> Vec<Table> {
    let orders: String = orders.iter().map(|order| format!("id={},", event_id(*order))).collect();
    let messages: String = (0..messages).map(|index| format!("value={run}{index} ,")).collect();
    let topic =
        Table { kind: TableKind::Output, primary_key: Vec::new(), ..table("out", &messages) };
    let orders = Table { primary_key: vec![String::from("id")], ..table("orders", &orders) };
    vec![orders, table("totals", &format!("key=k sum={total}")), topic]
}

fn judge(tables: &[Table], failed: &[u32], pairs: &[&[u32]]) -> (FindingResult, Option<Vec<u32>>) {
    let spec = StateSpec { references: vec!["a".into(), "b".into()], ..StateSpec::default() };
    let mut histories = BTreeMap::new();
    for unsent in pairs.iter().map(|list| list.iter().copied().collect()).chain([BTreeSet::new()]) {
        let sent = Vec::from_iter(ALL.into_iter().filter(|order| !unsent.contains(order)));
        for id in spec.references_without(&unsent).expect("two ids") {
            let tables = state(&id, &sent, sent.iter().sum(), sent.len());
            histories.insert(id, Ok(history_from(&tables, None, &[])));
        }
    }
    let attempts = ALL.map(|order| attempt(order, (!failed.contains(&order)).then_some(201)));
    let run = RequestRun {
        spec: &spec,
        history: &history_from(tables, None, &attempts),
        source: HistorySource::Memory(&histories),
        is_ordered: true,
        names: SettingNames::KEYS,
    };
    let outcome = run.judge().expect("a failed request");
    (outcome.finding.result, outcome.needs_runs_without.map(Vec::from_iter))
}

#[test]
fn a_failed_request_has_all_of_its_effect_or_none_in_every_store() {
    for (case, tables, result) in [
        ("all", state("x", &ALL, 15, 4), Holds),
        ("none", state("x", &[1, 4, 8], 13, 3), Holds),
        ("only the order", state("x", &ALL, 13, 3), Violated),
        ("only the sum", state("x", &[1, 4, 8], 15, 3), Violated),
        ("added twice", state("x", &ALL, 17, 4), Violated),
        ("a confirmed request is lost", state("x", &[1, 2, 8], 11, 3), Violated),
    ] {
        assert_eq!(judge(&tables, &[2], &[&[2]]), (result, None), "{case}");
    }
}

#[test]
fn an_outcome_without_its_fault_free_runs_is_undecided() {
    let tables = state("x", &[1, 8], 9, 2);
    assert_eq!(judge(&tables, &[2, 4], &[&[2]]), (Indeterminate, Some(vec![2, 4])));
    assert_eq!(judge(&tables, &[2, 4], &[&[2, 4]]), (Holds, None));
    assert_eq!(judge(&state("x", &[1, 8], 11, 2), &[2, 4, 8], &[&[2, 4]]), (Violated, None));
}

#[test]
fn the_message_of_a_failed_request_is_not_taken_for_a_copy() {
    let mut tables = state("x", &[1, 4, 8], 13, 4);
    assert_eq!(judge(&tables, &[2], &[&[2]]).0, Indeterminate);
    tables[2].rows.as_mut().expect("messages")[1].events.insert(event_id(2));
    assert_eq!(judge(&tables, &[2], &[&[2]]).0, Violated);
}

#[test]
fn one_2xx_response_confirms_a_request() {
    let attempts = [(1, None), (1, Some(200)), (2, Some(204)), (2, Some(409)), (3, Some(302))];
    let history = history_from(&[], None, &attempts.map(|(order, status)| attempt(order, status)));
    assert_eq!(Vec::from_iter(failed_requests(&history)), [3]);
    assert!(!lacks_recovery(&history));
    assert!(lacks_recovery(&history_from(&[], None, &[attempt(1, None), attempt(2, Some(500))])));
}
