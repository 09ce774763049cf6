//! Tests which cells a plan contains, with filters, shards, repetitions, profiles and `--without`.
//! The tests compare plans with each other, so they do not depend on the number of scenarios.

use std::num::NonZeroU32;

use super::*;
use crate::suite::definition::repeat::RepeatSpec;

fn ids(plan: &Plan) -> Vec<String> {
    plan.cells.iter().map(|cell| cell.id.clone()).collect()
}

fn filtered(filters: &[&str]) -> Vec<String> {
    let filters = filters.iter().map(|&text| text.to_owned()).collect();
    ids(&plan(&Request { filters, ..request() }))
}

fn assert_has_exactly_the_needed_units(plan: &Plan) {
    let mut used = BTreeSet::new();
    for cell in &plan.cells {
        used.extend(cell.subject_ids().chain([&cell.baseline]));
        used.extend(cell.controls.iter().map(|control| &control.unit));
    }
    assert_eq!(plan.units.iter().map(|unit| &unit.id).collect::<BTreeSet<_>>(), used);
}

#[test]
fn filters_select_the_matching_cells() {
    let all = plan(&request());
    let ids_where = |is_match: &dyn Fn(&Cell) -> bool| -> Vec<String> {
        all.cells.iter().filter(|cell| is_match(cell)).map(|cell| cell.id.clone()).collect()
    };
    let kafka = |cell: &Cell| cell.broker == BrokerKind::Kafka;
    let redrive = |cell: &Cell| cell.property == "redrive";
    for (text, expected) in [
        ("all()", ids_where(&|_| true)),
        ("broker(kafka)", ids_where(&kafka)),
        ("broker(kafka-4.3.*)", ids_where(&|cell| kafka(cell) && cell.server_pin == "4.3.1")),
        ("property(redrive) and broker(kafka)", ids_where(&|cell| kafka(cell) && redrive(cell))),
        ("not property(redrive)", ids_where(&|cell| !redrive(cell))),
        ("property(redrive) or broker(kafka)", ids_where(&|cell| kafka(cell) || redrive(cell))),
        ("client(rdkafka)", ids_where(&kafka)),
        ("client(rdkafka-0.39.0)", ids_where(&kafka)),
        ("clause(RDR-*)", ids_where(&|cell| cell.clauses.iter().any(|id| id.starts_with("RDR")))),
        (
            "level(core) and id(*@pulsar-*)",
            ids_where(&|cell| !kafka(cell) && cell.level == Level::Core),
        ),
    ] {
        assert!(!expected.is_empty(), "{text}");
        assert_eq!(filtered(&[text]), expected, "{text}");
    }
    let either = ids_where(&|cell| redrive(cell) || cell.property == "dead-letter");
    assert_eq!(filtered(&["property(redrive)", "property(dead-letter)"]), either);
}

#[test]
fn a_predicate_that_matches_nothing_gets_a_suggestion() {
    let filters = vec!["property(redriv) or not broker(kafak)".to_owned(), "clause(ack-3)".into()];
    let problems = try_plan(&Request { filters, ..request() }).unwrap_err();
    let helps: Vec<(usize, &str)> =
        problems.iter().map(|problem| (problem.column, &*problem.help)).collect();
    let expected = [
        (10, "did you mean `redrive`?"),
        (32, "did you mean `kafka`?"),
        (8, "did you mean `ACK-3`?"),
    ];
    assert_eq!(helps, expected);
    // Each predicate matches some cell, but no cell matches both.
    let filters = vec!["client(rdkafka) and broker(pulsar)".to_owned()];
    let problems = try_plan(&Request { filters, ..request() }).unwrap_err();
    assert_eq!(problems[0].message, "no cells selected");
}

#[test]
fn shards_partition_the_cells_and_include_their_units() {
    let all = plan(&request());
    let mut union = BTreeSet::new();
    for index in 1..=3 {
        let shard = Some(format!("{index}/3"));
        let part = plan(&Request { shard, ..request() });
        assert_has_exactly_the_needed_units(&part);
        for cell in &part.cells {
            assert!(all.cells.contains(cell), "{}", cell.id);
            assert!(union.insert(cell.id.clone()), "{} is in two shards", cell.id);
        }
        assert!(part.units.iter().all(|unit| all.units.contains(unit)));
    }
    assert_eq!(union, ids(&all).into_iter().collect());
}

#[test]
fn a_cell_keeps_its_shard_when_other_scenarios_are_removed() {
    let first_shard = |filters: &[&str]| {
        let filters = filters.iter().map(|&text| text.to_owned()).collect();
        ids(&plan(&Request { shard: Some("1/2".into()), filters, ..request() }))
    };
    let all = first_shard(&["all()"]);
    let fewer = first_shard(&["not property(redrive)"]);
    let kept: Vec<String> = all.into_iter().filter(|id| !id.starts_with("redrive/")).collect();
    assert_eq!(fewer, kept);
}

#[test]
fn an_empty_shard_is_an_error() {
    let single_cell = "id(redrive/interrupted@kafka-4.4.0*)";
    let parts: Vec<_> = (1..=2)
        .map(|index| {
            let shard = Some(format!("{index}/2"));
            let filters = vec![single_cell.to_owned()];
            try_plan(&Request { shard, filters, ..request() })
        })
        .collect();
    let empty: Vec<_> = parts.iter().filter_map(|part| part.as_ref().err()).collect();
    assert_eq!(empty.len(), 1);
    assert_eq!(empty[0][0].message, "this shard contains none of the 1 selected cells");
}

#[test]
fn repetitions_have_separate_cells_and_subjects_but_share_controls() {
    let once = plan(&request());
    let repeat = NonZeroU32::new(3).unwrap();
    let thrice = plan(&Request { repeat, ..request() });
    assert_has_exactly_the_needed_units(&thrice);
    assert_eq!(thrice.cells.len(), once.cells.len() * 3);
    for cells in thrice.cells.chunks(3) {
        let [first, second, third] = cells else { panic!("three each") };
        assert_eq!(second.id, format!("{}#2", first.id));
        assert_eq!(third.id, format!("{}#3", first.id));
        assert_eq!(second.subject, format!("{}#2", first.subject));
        assert_eq!((&first.controls, &first.baseline), (&second.controls, &second.baseline));
        let seed = |id: &str| thrice.unit(id).unwrap().seed;
        assert_ne!(seed(&first.subject), seed(&second.subject));
        assert!(once.cells.contains(first));
    }
    let filters = vec![format!("id({})", thrice.cells[1].id)];
    let alone = plan(&Request { repeat, filters, ..request() });
    assert_eq!(alone.cells, thrice.cells[1..2]);
    let subjects = SubjectMode::OnlyControls;
    let controls = plan(&Request { repeat, subjects, ..request() });
    assert_has_exactly_the_needed_units(&controls);
    assert!(controls.cells[1].id.ends_with("#2") && controls.cells[1].id.contains('~'));
}

#[test]
fn only_the_total_size_of_a_plan_is_limited() {
    let repeated = |count| Request { repeat: NonZeroU32::new(count).unwrap(), ..request() };
    let one_cell = vec![format!("id({}*)", plan(&request()).cells[0].id)];
    let long = plan(&Request { filters: one_cell, ..repeated(1001) });
    assert!(long.cells[1000].id.ends_with("#1001"));

    let problems = try_plan(&repeated(u32::MAX)).unwrap_err();
    assert!(problems[0].message.contains("more than 1000000 cells"), "{}", problems[0]);

    let mut loaded = fixture_suite("smallest");
    let repeat = RepeatSpec { runs: 1000, at_least: 1000, seed: None };
    loaded.suites[0].file.scenarios[0].value.repeat = Some(repeat);
    let request = Request { repeat: NonZeroU32::new(1000).unwrap(), ..fixture_request() };
    let problems = build(&loaded, &request).unwrap_err();
    assert!(problems[0].message.ends_with("units, and the limit is 50000"), "{}", problems[0]);
}

#[test]
fn a_scenario_with_repeat_is_one_cell_with_a_unit_for_each_run() {
    let behaviours = load(&["fixtures/suites/behaviours"]);
    let sets = vec!["current".to_owned()];
    let worker = Path::new("fixtures/workers/rust/worker.yaml");
    let manifests = vec![crate::suite::definition::manifest::load(worker).unwrap()];
    let profile = None;
    // These scenarios are unsupported with this client, so they would have no units.
    let filters = vec!["not id(behaviours/part-of-*) and not id(behaviours/gathered-*)".to_owned()];
    let request = Request { profile, filters, sets, manifests, ..request() };
    let planned = |request: &Request| build_or_panic(&behaviours, request);
    let plan = planned(&request);
    assert_has_exactly_the_needed_units(&plan);
    let cell = &plan.cells[0];
    let rate = cell.rate.clone().unwrap();
    let id = &cell.subject;
    assert_eq!(rate.others, [format!("{id}+run-2"), format!("{id}+run-3")]);
    assert_eq!(rate.at_least, 3);
    let units: Vec<&Unit> = cell.subject_ids().map(|id| plan.unit(id).unwrap()).collect();
    let seeds: BTreeSet<u64> = units.iter().map(|unit| unit.seed).collect();
    assert_eq!(seeds.len(), 3);
    assert!(units.iter().all(|unit| unit.role == UnitRole::Subject));
    assert!(plan.cells[1..].iter().all(|cell| cell.rate.is_none()));
    // The scenario's seed overrides the plan's seed, but only for the subject's units.
    let reseeded = planned(&Request { seed: 8, ..request.clone() });
    let seed = |plan: &Plan, id: &str| plan.unit(id).unwrap().seed;
    assert!(cell.subject_ids().all(|id| seed(&plan, id) == seed(&reseeded, id)));
    assert_ne!(seed(&plan, &cell.baseline), seed(&reseeded, &cell.baseline));
    assert_eq!(
        plan.clone().keep_cells(&BTreeSet::from([cell.id.clone()])).cells[0].rate,
        cell.rate
    );
    // A control runs only once.
    let subjects = SubjectMode::OnlyControls;
    assert!(planned(&Request { subjects, ..request }).cells.iter().all(|cell| cell.rate.is_none()));
}

#[test]
fn the_plan_lists_the_cells_that_without_excludes() {
    let all = plan(&request());
    let part = plan(&Request { without: vec!["pulsar".into()], ..request() });
    assert_has_exactly_the_needed_units(&part);
    assert!(part.cells.iter().all(|cell| cell.broker == BrokerKind::Kafka));
    let [ExcludedCells { word, cells }] = &part.left_out[..] else { panic!("{:?}", part.left_out) };
    assert_eq!(word, "pulsar");
    let mut together: Vec<String> = ids(&part).into_iter().chain(cells.clone()).collect();
    let mut whole = ids(&all);
    together.sort();
    whole.sort();
    assert_eq!(together, whole);
    // Cells that the filter does not select are not listed as excluded.
    let filters = vec!["broker(kafka)".to_owned()];
    let kafka = plan(&Request { without: vec!["pulsar".into()], filters, ..request() });
    assert_eq!(kafka.left_out, []);
    let problems_without =
        |name: &str| try_plan(&Request { without: vec![name.into()], ..request() }).unwrap_err();
    assert!(problems_without("pulsra")[0].help.contains("`pulsar`"));
    let language = request().manifests[0].language.clone();
    assert!(problems_without(&language)[0].message.contains("no cells remain after excluding"));
}

#[test]
fn profiles_can_select_scenarios_by_level() {
    let mut loaded = SUITES.clone();
    // The fixture worker declares the capabilities of only these properties.
    let properties = ["ack-timeout", "at-least-once", "inbox"];
    loaded.suites.retain(|read| properties.contains(&read.file.property.value.as_str()));
    loaded.deviations.clear();
    loaded.suites[0].file.scenarios[0].value.level = Level::Extended;
    loaded.suites[1].file.scenarios[0].value.level = Level::Informational;
    let levels = |profile: &str| -> BTreeSet<Level> {
        let request = Request { profile: Some(profile.into()), ..request() };
        build(&loaded, &request).unwrap().cells.iter().map(|cell| cell.level).collect()
    };
    assert_eq!(levels("core"), BTreeSet::from([Level::Core]));
    assert_eq!(levels("extended"), BTreeSet::from([Level::Core, Level::Extended]));
    let all = BTreeSet::from([Level::Core, Level::Extended, Level::Informational]);
    assert_eq!(levels("all"), all);
}

#[test]
fn a_reduced_plan_keeps_the_units_of_its_cells() {
    let all = plan(&request());
    let wanted = BTreeSet::from([all.cells[1].id.clone()]);
    let part = all.clone().keep_cells(&wanted);
    assert_eq!(part.cells, all.cells[1..2]);
    assert_has_exactly_the_needed_units(&part);
}

#[test]
fn an_override_changes_the_pin_of_every_set() {
    let overrides = vec!["kafka=4.2.0".to_owned()];
    let plan = plan(&Request { overrides, ..request() });
    let kafka = plan.cells.iter().filter(|cell| cell.broker == BrokerKind::Kafka);
    let pins: BTreeSet<&str> = kafka.map(|cell| cell.server_pin.as_str()).collect();
    assert_eq!(pins, BTreeSet::from(["4.2.0"]));
}

#[test]
fn a_pin_that_no_cell_uses_is_reported() {
    let overrides = ["kafka=4.4.0", "pulsar=4.0.7"].map(str::to_owned).to_vec();
    let request = Request { overrides, ..request() };
    assert_eq!(unused_pin_overrides(&plan(&request), &request), [""; 0]);
    let request = Request { filters: vec!["broker(kafka)".to_owned()], ..request };
    assert_eq!(unused_pin_overrides(&plan(&request), &request), ["pulsar=4.0.7"]);
}

#[test]
fn a_redrive_of_the_brokers_dead_letters_needs_a_worker_that_restores_them() {
    let manifest = Path::new("fixtures/workers/python/worker.yaml");
    let plan = plan(&Request {
        profile: None,
        filters: vec!["id(share-groups/redrive-from-source*)".to_owned()],
        sets: vec!["current".to_owned()],
        manifests: vec![crate::suite::definition::manifest::load(manifest).unwrap()],
        ..request()
    });
    let missing = plan.cells[0].unsupported.as_ref().unwrap();
    assert_eq!(missing.capability, "worker support for broker_dead_letters");
}
