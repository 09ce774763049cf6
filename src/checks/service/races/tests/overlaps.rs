//! Each result that an overlap can have.

use super::model::Action::{self, Commit, DeadLetter, Execute, LogConflict, Read, Retry};
use super::model::{
    Database, IN_TURNS, Part, SAGA, STALE_READ, Service, Write, add_to_total, draw_ticket,
    sell_last_seat,
};
use crate::checks::FindingResult::{Holds, Indeterminate, Violated};
use crate::checks::service::changes::RowChange;
use crate::checks::service::questions::Question;
use crate::checks::service::races::Lack;
use crate::checks::service::races::overlap::{Explanation, Race, Undecided, Verdict};
use crate::checks::service::recorded_tables;
use crate::evidence::History;
use crate::names::event_id::event_id;

const IN_ORDER: [Action; 2] = [Commit(1), Commit(2)];
const OVERTAKEN: [Action; 2] = [Commit(2), Commit(1)];

/// Supplies witness runs as the driver does, and checks that the finding agrees with the verdict.
fn judge(service: &mut Service, overlap: &History) -> Result<Verdict, Undecided> {
    loop {
        let verdict = service.spec.judge_overlap(overlap, service.source());
        let expected = match &verdict {
            Ok(Verdict::Explained(_)) => Holds,
            Ok(Verdict::Race(_)) => Violated,
            Err(_) => Indeterminate,
        };
        assert_eq!(service.spec.examine_overlap(&verdict).result, expected);
        match verdict {
            Err(Undecided::Lacks(Lack::Runs(runs))) => service.run_witnesses(runs),
            verdict => return verdict,
        }
    }
}

fn verdict_of(handler: &[Part], actions: &[Action]) -> Result<Verdict, Undecided> {
    let mut service = Service::new(handler);
    let overlap = service.overlap(actions);
    judge(&mut service, &overlap)
}

#[track_caller]
fn explanation_of(handler: &[Part], actions: &[Action]) -> Explanation {
    match verdict_of(handler, actions) {
        Ok(Verdict::Explained(explanation)) => explanation,
        other => panic!("not explained: {other:?}"),
    }
}

#[track_caller]
fn race_of(handler: &[Part], actions: &[Action]) -> Race {
    match verdict_of(handler, actions) {
        Ok(Verdict::Race(race)) => *race,
        other => panic!("no race: {other:?}"),
    }
}

fn without_risk() -> Explanation {
    Explanation { pairs: 2, ..Explanation::default() }
}

fn changed_values(race: &Race) -> Vec<String> {
    let mut lines = Vec::new();
    for order in &race.orders {
        let first = order.first_event;
        for (table, change) in &order.changes {
            let RowChange::Value { key, actual, expected, .. } = change else {
                panic!("not a value: {change:?}")
            };
            lines.push(format!("{first} first: {table}[{key}] is {actual}, not {expected}"));
        }
    }
    lines
}

#[test]
fn a_pair_passes_in_either_order() {
    assert_eq!(explanation_of(&[sell_last_seat], &IN_ORDER), without_risk());
    assert_eq!(explanation_of(&[sell_last_seat], &OVERTAKEN), without_risk());
}

#[test]
fn a_refusal_may_commit_after_a_restock_that_it_did_not_see() {
    fn restock_or_order(event: u32, seen: &Database) -> Vec<Write> {
        match event {
            1 => vec![("stock", String::from("mugs"), 1)],
            _ => vec![("orders", event_id(event), seen.sum("stock"))],
        }
    }
    let actions = [Read(2), Commit(1), Commit(2)];
    assert_eq!(explanation_of(&[restock_or_order], &actions), without_risk());
}

#[test]
fn overlaps_of_events_that_commute_share_one_witness() {
    let mut service = Service::new(&[add_to_total]);
    for actions in [IN_ORDER, OVERTAKEN] {
        let overlap = service.overlap(&actions);
        assert_eq!(judge(&mut service, &overlap), Ok(Verdict::Explained(without_risk())));
    }
    assert_eq!(service.witnesses.len(), 1);
    assert!(service.witnesses[0].schedule.discloses.is_empty());
}

#[test]
fn a_seat_that_is_sold_twice_fails_with_the_readable_state_of_each_order() {
    let race = race_of(&[sell_last_seat], &STALE_READ);
    assert_eq!(race.step.events, [1, 2]);
    let expected =
        ["1 first: bookings[e-0002] is 1, not 0", "2 first: bookings[e-0001] is 1, not 0"];
    assert_eq!(changed_values(&race), expected);
}

#[test]
fn a_lost_update_fails_although_later_events_hide_it() {
    fn count_up_to_three(_: u32, seen: &Database) -> Vec<Write> {
        vec![("sold", String::from("all"), (seen.sum("sold") + 1).min(3))]
    }
    let service = Service::new(&[count_up_to_three]);
    let overlap = service.overlap(&STALE_READ);
    assert!(recorded_tables(&overlap).eq(recorded_tables(service.references()[0])));
    let expected = ["1 first: sold[all] is 1, not 2", "2 first: sold[all] is 1, not 2"];
    assert_eq!(changed_values(&race_of(&[count_up_to_three], &STALE_READ)), expected);
}

#[test]
fn an_event_may_be_missing_only_if_it_is_in_the_dlq_and_left_nothing_else() {
    assert_eq!(explanation_of(&[add_to_total], &[Commit(2), DeadLetter(1)]), without_risk());
    assert_eq!(race_of(&[add_to_total], &[Commit(2)]).step.events, [1, 2]);
    let half_done = [Commit(1), Commit(2), Commit(2), DeadLetter(1)];
    assert_eq!(race_of(&SAGA, &half_done).step.events, [1, 2]);
}

#[test]
fn transactions_that_take_turns_are_a_risk() {
    let explanation = explanation_of(&SAGA, &IN_TURNS);
    assert_eq!(Vec::from_iter(explanation.interleaved), ["e-0001", "e-0002"]);
    assert_eq!(Vec::from_iter(explanation.columns.names()), ["receipts.n"]);
    assert_eq!(explanation.pairs, 2);
}

#[test]
fn a_witness_with_a_split_transaction_excuses_nothing() {
    let mut service = Service::new(&SAGA);
    service.misses_turns = true;
    let overlap = service.overlap(&IN_TURNS);
    assert_eq!(judge(&mut service, &overlap), Err(Undecided::SplitWitness));
}

#[test]
fn turns_do_not_excuse_a_lost_update_within_a_transaction() {
    let actions = [Read(2), Commit(1), Commit(2), Commit(2), Commit(1)];
    assert!(race_of(&SAGA, &actions).tables().contains(&String::from("totals")));
}

#[test]
fn a_mix_of_both_orders_is_a_risk_and_ends_the_comparison() {
    fn note_latest(event: u32, _: &Database) -> Vec<Write> {
        vec![("latest", String::from("all"), event)]
    }
    // As with `SKIP LOCKED`, event 1 has the first ticket, but commits last.
    let actions = [Execute(1), Execute(2), Commit(2), Commit(1)];
    let handler: [Part; 2] = [draw_ticket, note_latest];
    let explanation = explanation_of(&handler, &actions);
    assert_eq!(Vec::from_iter(explanation.interleaved), ["e-0001", "e-0002"]);
    assert_eq!(Vec::from_iter(explanation.columns.names()), ["latest.n", "tickets.n"]);
    assert_eq!(explanation.pairs, 1);
}

#[test]
fn rows_that_differ_in_a_repeated_witness_are_inconclusive() {
    fn sample(event: u32, seen: &Database) -> Vec<Write> {
        (0..seen.seed).map(|index| ("samples", format!("{event}-{index}"), 1)).collect()
    }
    assert_eq!(verdict_of(&[sample], &IN_ORDER), Err(Undecided::Random(String::from("samples"))));
}

#[test]
fn generated_ids_neither_cause_nor_hide_a_race() {
    fn sell_and_log(event: u32, seen: &Database) -> Vec<Write> {
        let mut writes = sell_last_seat(event, seen);
        writes.push(("log", (100 * seen.seed + event).to_string(), event));
        writes
    }
    assert_eq!(explanation_of(&[sell_and_log], &OVERTAKEN), without_risk());
    let race = race_of(&[sell_and_log], &STALE_READ);
    assert_eq!(Vec::from_iter(race.tables().into_iter().cloned()), ["bookings"]);
}

#[test]
fn a_generated_value_that_the_final_state_lacks_is_learned_before_a_failure() {
    fn keep_token_until_full(event: u32, seen: &Database) -> Vec<Write> {
        let token = if seen.sum("orders") < 3 { seen.seed } else { 0 };
        vec![("orders", event_id(event), 1), ("batches", String::from("open"), token)]
    }
    let mut service = Service::new(&[keep_token_until_full]);
    let overlap = service.overlap(&IN_ORDER);
    assert_eq!(judge(&mut service, &overlap), Ok(Verdict::Explained(without_risk())));
    assert!(service.witnesses.iter().all(|run| run.schedule.discloses.is_empty()));
}

#[test]
fn an_unfinished_witness_allows_neither_a_pass_nor_a_failure() {
    for actions in [IN_ORDER.as_slice(), STALE_READ.as_slice()] {
        let mut service = Service::new(&[add_to_total]);
        let overlap = service.overlap(actions);
        assert!(judge(&mut service, &overlap).is_ok());
        service.interrupt_witnesses();
        assert_eq!(judge(&mut service, &overlap), Err(Undecided::Lacks(Lack::UnfinishedRun)));
    }
}

#[test]
fn a_run_in_which_nothing_overlapped_does_not_pass() {
    let mut service = Service::new(&[add_to_total]);
    let cases = [
        (service.overlap_released_after(None, &IN_ORDER), Undecided::NeverHeld),
        (service.overlap_released_after(Some(1), &IN_ORDER), Undecided::NeverOverlapped),
        (service.free_run(&IN_ORDER), Undecided::Unfinished),
    ];
    for (history, reason) in cases {
        assert_eq!(judge(&mut service, &history), Err(reason));
    }
}

/// An instance can act on its own cache.
#[test]
fn a_wrong_state_fails_even_without_a_hold() {
    let mut service = Service::new(&[add_to_total]);
    let overlap = service.overlap_released_after(None, &[Read(2), Commit(1), Commit(2)]);
    assert!(matches!(judge(&mut service, &overlap), Ok(Verdict::Race(_))));
}

#[test]
fn write_skew_across_two_tables_is_a_race() {
    fn ship_or_refund(event: u32, seen: &Database) -> Vec<Write> {
        let [written, other] =
            if event == 1 { ["shipped", "refunded"] } else { ["refunded", "shipped"] };
        vec![(written, event_id(event), u32::from(seen.sum(other) == 0))]
    }
    assert_eq!(race_of(&[ship_or_refund], &STALE_READ).tables().len(), 2);
}

#[test]
fn a_join_in_which_neither_side_marks_the_other_is_no_try_lock() {
    fn store_and_mark(event: u32, seen: &Database) -> Vec<Write> {
        let (name, other, partner) =
            if event == 1 { ("orders", "payments", 2) } else { ("payments", "orders", 1) };
        let mut writes = vec![(name, event_id(event), 1)];
        if seen.sum(other) > 0 {
            writes.push((other, event_id(partner), 2));
        }
        writes
    }
    assert_eq!(race_of(&[store_and_mark], &STALE_READ).tables().len(), 2);
}

#[test]
fn a_record_of_a_conflict_is_a_question_only_after_a_retry_that_ends_right() {
    let retried = [Commit(2), LogConflict(1), Retry(1), Commit(1)];
    let log = Question::AttemptLog(String::from("conflicts"));
    assert_eq!(verdict_of(&[sell_last_seat], &retried), Err(Undecided::Asks([log].into())));
    let stale = [Read(1), Commit(2), LogConflict(1), Retry(1), Commit(1)];
    assert_eq!(race_of(&[sell_last_seat], &stale).tables().len(), 2);
    let unaware = [Commit(2), LogConflict(1), Commit(1)];
    let race = race_of(&[sell_last_seat], &unaware);
    let in_commit_order = Vec::from_iter(race.orders[1].changes.iter().map(|(table, _)| table));
    assert_eq!(in_commit_order, ["conflicts"]);
}

#[test]
fn the_check_in_of_a_second_instance_is_a_question_and_hides_no_race() {
    let nodes = Question::CheckInTable(String::from("nodes"));
    let correct = [Action::CheckIn, Commit(2), Commit(1)];
    assert_eq!(verdict_of(&[sell_last_seat], &correct), Err(Undecided::Asks([nodes].into())));
    let stale = [Action::CheckIn, Read(1), Commit(2), Commit(1)];
    assert_eq!(race_of(&[sell_last_seat], &stale).tables().len(), 1);
}
