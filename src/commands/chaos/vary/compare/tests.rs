//! Compares simulated versions, each of which fails a seed with a given chance.

use super::*;
use crate::checks::script::Anomaly;
use crate::commands::chaos::vary::random::Random;

/// The percentage of a seed's runs that have the symptom.
type Rate = fn(u64) -> u32;

const DUPLICATE: Symptom = Symptom::Anomaly { has_faults: true, anomaly: Anomaly::DeliveredTwice };

fn loss() -> Symptom {
    Symptom::Check(String::from("no_loss"))
}

/// Some seeds always fail, and others intermittently.
fn unreliable(seed: u64) -> u32 {
    match seed % 30 {
        0..3 => 100,
        3 => 50,
        4 => 15,
        _ => 0,
    }
}

fn run_with(symptom: &Symptom) -> RunResult {
    let symptoms = BTreeMap::from([(symptom.clone(), String::new())]);
    RunResult { symptoms, ..RunResult::default() }
}

/// Runs each seed on both versions, and then its repetitions.
fn search(last_seed: u64, mut run: impl FnMut(u64, Version) -> RunResult) -> Records {
    let mut records = Records::default();
    let mut run_batch = |records: &mut Records, seed: u64, batch: Batch| {
        let mut results = Results::default();
        for version in batch.versions() {
            results.add(version, run(seed, version));
        }
        records.add(Test::Seed(seed), batch, results);
    };
    for seed in 1..=last_seed {
        run_batch(&mut records, seed, Batch::First(Version::Subject));
        run_batch(&mut records, seed, Batch::First(Version::Reference));
        while let Some((Test::Seed(seed), batch, _)) = records.next_batch(|_| false) {
            run_batch(&mut records, seed, batch);
        }
    }
    records
}

fn compare(symptom: &Symptom, subject: Rate, reference: Rate, random_seed: u64) -> Records {
    let mut random = Random::new(random_seed);
    search(150, |seed, version| {
        let rate = if version == Version::Subject { subject } else { reference };
        if random.chance(rate(seed)) { run_with(symptom) } else { RunResult::default() }
    })
}

fn regressed_tests(records: &Records) -> Vec<Test> {
    records.regressions().map(|(_, test)| test.clone()).collect()
}

/// Chance cannot be ruled out: random seed 9 tosses 9 of 9 against 0 of 9 with a fair coin.
const ALLOWED_ERRORS: usize = 1;
const SEARCHES: u64 = 25;

#[test]
fn a_version_against_itself_has_nothing_new() {
    for (symptom, rate) in [(loss(), unreliable as Rate), (DUPLICATE, |_| 50)] {
        let searches = (0..SEARCHES).map(|random_seed| compare(&symptom, rate, rate, random_seed));
        let alarms = searches
            .filter(|records| !records.confirmed.is_empty() || !records.undecided().is_empty());
        assert!(alarms.count() <= ALLOWED_ERRORS, "{symptom}");
    }
}

#[test]
fn a_defect_of_both_versions_costs_no_repetitions() {
    let records = compare(&loss(), |_| 100, |_| 100, 1);
    assert!(records.is_common(&loss()));
    assert!(records.tests.values().all(|record| record.repetitions.subject.is_empty()));
}

#[test]
fn one_new_seed_is_found_among_common_failures_with_the_same_symptom() {
    let regressed: Rate = |seed| if seed == 140 { 100 } else { unreliable(seed) };
    for symptom in [loss(), DUPLICATE] {
        let searches = (0..SEARCHES).map(|seed| compare(&symptom, regressed, unreliable, seed));
        let misses = searches.filter(|records| regressed_tests(records) != [Test::Seed(140)]);
        assert!(misses.count() <= ALLOWED_ERRORS, "{symptom}");
    }
}

#[test]
fn a_violation_of_the_reference_alone_is_fixed() {
    let records = compare(&loss(), |_| 0, |seed| if seed == 7 { 100 } else { 0 }, 1);
    assert_eq!(records.confirmed, BTreeMap::from([((Change::Fixed, loss()), Test::Seed(7))]));
}

#[test]
fn a_rare_violation_in_many_seeds_is_confirmed() {
    assert_eq!(regressed_tests(&compare(&loss(), |_| 20, |_| 0, 1)).len(), 1);
}

#[test]
fn a_reference_that_crashes_does_not_make_a_violation_new() {
    let mut crashed = RunResult::default();
    crashed.activity.has_halted = true;
    let records = search(3, |_, version| match version {
        Version::Subject => run_with(&loss()),
        Version::Reference => crashed.clone(),
    });
    assert!(records.confirmed.is_empty());
    assert_eq!(records.undecided().len(), 1);
}

#[test]
fn a_violation_that_the_time_has_left_uncompared_is_undecided() {
    for (symptom, undecided_count) in [(loss(), 1), (DUPLICATE, 0)] {
        let mut records = Records::default();
        let results = Results { subject: vec![run_with(&symptom)], reference: Vec::new() };
        records.add(Test::Seed(1), Batch::First(Version::Subject), results);
        assert_eq!(records.undecided().len(), undecided_count);
        assert_eq!(records.has_strong_suspicion(), symptom.is_violation());
        let next = records.next_batch(|_| false).map(|(_, batch, _)| batch);
        assert_eq!(next, Some(Batch::First(Version::Reference)));
    }
}

#[test]
fn an_anomaly_after_faults_is_deferred_until_the_reference_lacks_it() {
    let urgency = |records: &Records| records.next_batch(|_| false).map(|(_, _, urgency)| urgency);
    let mut records = Records::default();
    for (version, run, expected) in [
        (Version::Subject, run_with(&DUPLICATE), Urgency::Deferred),
        (Version::Reference, RunResult::default(), Urgency::Normal),
    ] {
        let mut results = Results::default();
        results.add(version, run);
        records.add(Test::Seed(1), Batch::First(version), results);
        assert_eq!(urgency(&records), Some(expected));
    }
}
