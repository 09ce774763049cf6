//! Compares simulated versions, each of which fails a seed with a given chance.

use super::*;
use crate::drivers::vary::random::Random;

/// The percentage of a seed's runs that violate the promise `delivered`.
type Version = fn(u64) -> u32;

/// Some seeds always fail, and others intermittently.
fn unreliable(seed: u64) -> u32 {
    match seed % 30 {
        0..3 => 100,
        3 => 50,
        4 => 15,
        _ => 0,
    }
}

fn run(version: Version, seed: u64, count: u32, random: &mut Random) -> Vec<RunResult> {
    let violated = BTreeMap::from([(String::from("delivered"), String::from("1 event is lost"))]);
    let failed = RunResult::Failed { violated, undecided: BTreeSet::new() };
    let mut runs = Vec::new();
    for _ in 0..count {
        runs.push(if random.chance(version(seed)) { failed.clone() } else { RunResult::Passed });
    }
    runs
}

fn compare(subject: Version, reference: Version, random_seed: u64) -> Records {
    let mut random = Random::new(random_seed);
    let mut run_both = |seed: u64, count: u32| Results {
        subject: run(subject, seed, count, &mut random),
        reference: run(reference, seed, count, &mut random),
    };
    let mut records = Records::default();
    for seed in 1..=150 {
        records.add_first(seed, run_both(seed, 1));
    }
    loop {
        let seeds = records.seeds_to_repeat();
        if seeds.is_empty() {
            return records;
        }
        for seed in seeds {
            records.add_repetitions(seed, run_both(seed, 3));
        }
    }
}

fn confirmed_seeds(records: &Records, change: Change) -> Vec<u64> {
    let mut conclusions = records.conclusions(change);
    conclusions.retain(|difference| difference.status == Status::Confirmed);
    conclusions.iter().map(|difference| difference.seed).collect()
}

#[test]
fn a_version_against_itself_has_nothing_new() {
    for random_seed in 0..20 {
        let records = compare(unreliable, unreliable, random_seed);
        assert!(records.conclusions(Change::New).is_empty(), "{random_seed}");
        assert!(records.common_failures()["delivered"].len() >= 15);
    }
}

#[test]
fn one_new_seed_is_found_among_common_failures_of_the_same_promise() {
    let regressed: Version = |seed| if seed == 140 { 100 } else { unreliable(seed) };
    for random_seed in 0..20 {
        let records = compare(regressed, unreliable, random_seed);
        assert_eq!(confirmed_seeds(&records, Change::New), [140], "{random_seed}");
    }
}

#[test]
fn a_violation_of_the_reference_alone_is_fixed() {
    let records = compare(|_| 0, |seed| if seed == 7 { 100 } else { 0 }, 1);
    assert_eq!(confirmed_seeds(&records, Change::Fixed), [7]);
    assert!(records.conclusions(Change::New).is_empty());
}

#[test]
fn a_rare_violation_in_many_seeds_is_not_dismissed() {
    let records = compare(|_| 10, |_| 0, 1);
    assert_eq!(records.conclusions(Change::New).len(), 1);
}

#[test]
fn a_reference_that_crashes_does_not_make_a_violation_new() {
    let fails = |promise: &str, count: usize| {
        let violated = BTreeMap::from([(promise.to_owned(), String::new())]);
        vec![RunResult::Failed { violated, undecided: BTreeSet::new() }; count]
    };
    let run_both = |count| Results {
        subject: fails("backlog_cleared", count),
        reference: fails("calls_return", count),
    };
    let mut records = Records::default();
    records.add_first(1, run_both(1));
    while !records.seeds_to_repeat().is_empty() {
        records.add_repetitions(1, run_both(6));
    }
    let conclusions = records.conclusions(Change::New);
    assert_eq!(conclusions.len(), 1);
    assert_eq!(conclusions[0].status, Status::Undecided);
}
