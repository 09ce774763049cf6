//! The command line and the loop of a fuzzer whose inputs fail by panicking.

use std::panic::RefUnwindSafe;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use super::chance::{Rng, peak_rss_kb};

const MAX_RSS_KB: u64 = 200 * 1024;

pub(crate) fn run(name: &str, check_input: impl Fn(&mut Rng) + RefUnwindSafe) -> ExitCode {
    run_with(name, std::env::args().skip(1), check_input)
}

pub(crate) fn run_with(
    name: &str,
    arguments: impl Iterator<Item = String>,
    check_input: impl Fn(&mut Rng) + RefUnwindSafe,
) -> ExitCode {
    let numbers: Result<Vec<u64>, _> = arguments.map(|text| text.parse()).collect();
    let Ok(&[seed, inputs, seconds]) = numbers.as_deref() else {
        eprintln!("usage: {name} SEED INPUTS SECONDS");
        return ExitCode::from(2);
    };
    let started = Instant::now();
    let mut tried = 0_u64;
    let mut failures = 0_u64;
    while tried < inputs && started.elapsed() < Duration::from_secs(seconds) {
        if std::panic::catch_unwind(|| check_input(&mut Rng::new(seed, tried))).is_err() {
            eprintln!("input {tried} of seed {seed}: a panic, see above");
            failures += 1;
        }
        tried += 1;
    }
    let peak_kb = peak_rss_kb().unwrap_or(u64::MAX);
    println!("seed {seed}: {tried} inputs, {failures} failures, peak memory {} MB", peak_kb / 1024);
    let has_passed = failures == 0 && tried > 0 && peak_kb <= MAX_RSS_KB;
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
