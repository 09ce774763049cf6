//! Which events share data, and how they are put into pairs.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{EVENTS, planned};
use crate::checks::service::StateSpec;
use crate::checks::service::races::Schedule;
use crate::checks::service::races::sharing::Sharing;
use crate::checks::service::tests::{history_from, table};
use crate::checks::spec::chaos::schedule::SplitMix64;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::footprint::{Footprint, KEY_FIELD, Statement};
use crate::evidence::event::table::Table;
use crate::names::event_id::event_id;

/// Each event sends a query, updates `stock` and commits. Every other one has the same `sku`.
struct SerialRun {
    query: Statement,
    keys: [u32; 4],
    polls: BTreeSet<String>,
    /// The events that write the one row of `stock`.
    owners: BTreeSet<String>,
}

fn statement(verb: &str, table: &str) -> Statement {
    Statement {
        text: format!("{verb} {table}"),
        table: table.to_owned(),
        reads: verb == "SELECT",
        writes: verb == "UPDATE",
        commits: verb == "COMMIT",
        ..Statement::default()
    }
}

impl SerialRun {
    fn scanning(table: &str) -> Self {
        let query = statement("SELECT", table);
        Self { query, keys: EVENTS, polls: BTreeSet::new(), owners: BTreeSet::new() }
    }

    fn looking_up(table: &str, field: &str) -> Self {
        let mut run = Self::scanning(table);
        run.query.has_id = true;
        run.query.fields.insert(field.to_owned());
        run
    }

    fn history(&self) -> History {
        let mut records = Vec::new();
        for (event, key) in EVENTS.into_iter().zip(self.keys) {
            let fields = BTreeMap::from([
                (KEY_FIELD.to_owned(), format!("k-{key}")),
                (String::from("sku"), format!("sku-{}", event % 2)),
            ]);
            let [update, commit] = ["UPDATE", "COMMIT"].map(|verb| statement(verb, "stock"));
            records.push(planned(event, key));
            records.push(Event::Footprint(Footprint {
                event: event_id(event),
                fields,
                statements: vec![self.query.clone(), update, commit],
                polls: self.polls.clone(),
                ..Footprint::default()
            }));
        }
        let mut stock = table("stock", "id=1");
        stock.stored_rows_mut().for_each(|row| row.owners.clone_from(&self.owners));
        let prices = Table { writes: 0, ..table("prices", "id=1") };
        history_from(&[stock, prices], None, &records)
    }

    fn sharing(&self) -> Sharing {
        let history = self.history();
        Sharing::of(&StateSpec::default(), [&history, &history])
    }
}

#[test]
fn events_that_look_up_the_same_value_share_data() {
    let sharing = SerialRun::looking_up("stock", "sku").sharing();
    assert_eq!(sharing.groups, [BTreeSet::from([1, 3]), BTreeSet::from([2, 4])]);
    assert_eq!(sharing.holds, BTreeSet::from([1, 2]), "before the update and the commit");
}

#[test]
fn data_of_one_key_or_of_an_unwritten_table_is_not_shared() {
    let keyed_by_sku = SerialRun { keys: [1, 2, 1, 2], ..SerialRun::looking_up("stock", "sku") };
    let by_own_key = SerialRun::looking_up("stock", KEY_FIELD);
    for run in [keyed_by_sku, by_own_key, SerialRun::looking_up("prices", "sku")] {
        let sharing = run.sharing();
        assert!(sharing.is_empty() && sharing.pairings().is_empty(), "{:?}", run.query);
    }
}

#[test]
fn events_that_write_the_same_row_share_data() {
    let owners = BTreeSet::from([event_id(1), event_id(4)]);
    let run = SerialRun { owners, ..SerialRun::looking_up("stock", KEY_FIELD) };
    assert_eq!(run.sharing().groups, [BTreeSet::from([1, 4])]);
}

#[test]
fn the_same_query_shares_data_unless_it_is_a_poll() {
    let mut run = SerialRun::scanning("stock");
    assert_eq!(run.sharing().groups, [BTreeSet::from(EVENTS)]);
    run.polls.insert(run.query.text.clone());
    assert!(run.sharing().is_empty());
}

#[test]
fn a_query_that_the_second_serial_run_lacks_is_not_shared() {
    let [first, second] = ["stock", "prices"].map(|name| SerialRun::scanning(name).history());
    assert!(Sharing::of(&StateSpec::default(), [&first, &second]).is_empty());
}

fn steps_of(run: &SerialRun) -> Vec<Vec<Vec<u32>>> {
    run.sharing().pairings().into_iter().map(|schedule| schedule.steps).collect()
}

#[test]
fn the_second_pairing_takes_the_other_neighbours() {
    let expected = [vec![vec![1, 2], vec![3, 4]], vec![vec![1], vec![2, 3], vec![4]]];
    assert_eq!(steps_of(&SerialRun::scanning("stock")), expected);
}

#[test]
fn two_events_that_have_only_each_other_are_held_in_turn() {
    let expected = [vec![vec![1, 3], vec![2, 4]], vec![vec![3, 1], vec![4, 2]]];
    assert_eq!(steps_of(&SerialRun::looking_up("stock", "sku")), expected);
}

fn random_sharing(seed: u64) -> Sharing {
    let mut random = SplitMix64(seed);
    let event_count = 2 + random.below(19) as u32;
    let key_count = 1 + random.below(8);
    let mut sharing = Sharing::default();
    let mut first_events = BTreeMap::new();
    for event in 1..=event_count {
        let first_of_key = *first_events.entry(random.below(key_count)).or_insert(event);
        sharing.keys.insert(event, first_of_key);
    }
    let group_count = 1 + random.below(4);
    for _ in 0..group_count {
        sharing.groups.push((1..=event_count).filter(|_| random.below(2) == 0).collect());
    }
    sharing
}

fn assert_broker_allows(schedule: &Schedule, sharing: &Sharing, seed: u64) {
    let is_second = |event: u32| schedule.second_partition.contains(&event);
    let order = schedule.steps.concat();
    let mut latest_by_key = BTreeMap::new();
    for &event in &order {
        let first_of_key = sharing.keys[&event];
        let previous = latest_by_key.insert(first_of_key, event);
        assert!(previous < Some(event), "seed {seed}: {event} is repeated or overtaken");
        assert_eq!(is_second(event), is_second(first_of_key), "seed {seed}: a key is split");
    }
    assert_eq!(order.len(), sharing.keys.len(), "seed {seed}: an event is missing");
    for step in schedule.steps.iter().filter(|step| step.len() != 1) {
        let [held, rival] = step[..] else { panic!("seed {seed}: {step:?} is not a pair") };
        assert_ne!(is_second(held), is_second(rival), "seed {seed}: {step:?} is in one partition");
        let has_both = |group: &BTreeSet<u32>| group.contains(&held) && group.contains(&rival);
        assert!(sharing.groups.iter().any(has_both), "seed {seed}: {step:?} shares nothing");
    }
}

#[test]
fn every_pairing_is_an_order_that_two_partitions_allow() {
    for seed in 0..500 {
        let sharing = random_sharing(seed);
        let spans_keys = |group: &BTreeSet<u32>| {
            BTreeSet::from_iter(group.iter().map(|event| sharing.keys[event])).len() > 1
        };
        let pairings = sharing.pairings();
        assert_eq!(!pairings.is_empty(), sharing.groups.iter().any(spans_keys), "seed {seed}");
        for schedule in &pairings {
            assert_broker_allows(schedule, &sharing, seed);
        }
    }
}

#[test]
fn an_event_without_a_partner_leaves_the_sides_of_a_join_together() {
    let keys = (1..=5).map(|event| (event, event)).collect();
    let groups = vec![[2, 3].into(), [4, 5].into(), (1..=5).collect()];
    let pairings = Sharing { keys, groups, ..Sharing::default() }.pairings();
    assert_eq!(pairings[0].steps, [vec![1], vec![2, 3], vec![4, 5]]);
}
