//! Fuzzes the suite loader and validator. An input fails if it panics, hangs, gives different
//! results twice, or has a problem without a valid position. Failing inputs stay in `target/fuzz`.

mod chance;
mod damage;
mod forms;
#[allow(dead_code, unused_imports)]
#[path = "../../src/names/user_file/mod.rs"]
mod user_file;

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use ackproof::internals::{Rule, validate};
use ackproof::{Problem, load};
use chance::{Rng, peak_rss_kb};
use damage::Corpus;

const HANG_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RSS_KB: u64 = 200 * 1024;
const MAX_FAILURES: usize = 20;
/// One input in this many is validated twice, and must give the same result.
const REPEAT_EVERY: u64 = 16;
/// One input in this many is a valid suite in another form.
const REWRITE_EVERY: u64 = 15;

struct Arguments {
    seed: u64,
    /// The numbers of the inputs to try. A single one reproduces a failure.
    inputs: std::ops::Range<u64>,
    time_limit: Duration,
}

fn main() -> ExitCode {
    let Some(arguments) = parse_arguments() else {
        eprintln!("usage: suites SEED INPUTS SECONDS [ONLY_THIS_INPUT]");
        return ExitCode::from(2);
    };
    let out_dir = Path::new("target/fuzz");
    if let Err(error) = std::fs::create_dir_all(out_dir) {
        eprintln!("{}: {error}; run it from the checkout", out_dir.display());
        return ExitCode::from(2);
    }
    let corpus = match Corpus::read() {
        Ok(corpus) => corpus,
        Err(error) => {
            eprintln!("{error}; run it from the checkout");
            return ExitCode::from(2);
        }
    };
    match fuzz(arguments, out_dir, &corpus) {
        Ok(0) => return ExitCode::SUCCESS,
        Ok(failures) => eprintln!("{failures} inputs failed; they are in {}", out_dir.display()),
        Err(error) => eprintln!("{error}"),
    }
    ExitCode::FAILURE
}

fn parse_arguments() -> Option<Arguments> {
    let numbers: Vec<u64> =
        std::env::args().skip(1).map(|text| text.parse()).collect::<Result<_, _>>().ok()?;
    let (seed, inputs, seconds) = match numbers[..] {
        [seed, count, seconds] => (seed, 0..count, seconds),
        [seed, _, seconds, only] => (seed, only..only.saturating_add(1), seconds),
        _ => return None,
    };
    Some(Arguments { seed, inputs, time_limit: Duration::from_secs(seconds) })
}

/// Returns the number of failures.
fn fuzz(arguments: Arguments, out_dir: &Path, corpus: &Corpus) -> std::io::Result<usize> {
    let Arguments { seed, inputs, time_limit } = arguments;
    let heartbeat = spawn_watchdog();
    let path = out_dir.join("input.yaml");
    let started = Instant::now();
    let mut tried = 0_u64;
    let mut valid = 0_u64;
    let mut failures = 0;
    let mut slowest = (Duration::ZERO, 0);
    let mut peak_kb = 0;
    let mut peak_input = 0;
    let mut rules_seen: BTreeSet<Rule> = BTreeSet::new();
    for number in inputs {
        if started.elapsed() >= time_limit || failures >= MAX_FAILURES {
            break;
        }
        let (bytes, sample) = generate_input(corpus, &mut Rng::new(seed, number), number)?;
        // If the process aborts, this file still has the input.
        recreate_file(&path, &bytes)?;
        let _ = heartbeat.send(());
        let input_started = Instant::now();
        let result = std::panic::catch_unwind(|| check_input(&path, &bytes, sample, number));
        slowest = slowest.max((input_started.elapsed(), number));
        let rss_kb = peak_rss_kb()?;
        if rss_kb > peak_kb {
            peak_kb = rss_kb;
            peak_input = number;
        }
        tried += 1;
        match result.unwrap_or_else(|_| Err("a panic, see above".to_owned())) {
            Ok(violated_rules) => {
                valid += u64::from(violated_rules.is_empty());
                rules_seen.extend(violated_rules);
            }
            Err(error) => {
                eprintln!("input {number} of seed {seed}: {error}");
                std::fs::copy(&path, out_dir.join(format!("seed-{seed}-input-{number}.yaml")))?;
                failures += 1;
            }
        }
    }
    let seconds = started.elapsed().as_secs_f64();
    let (slowest_time, slowest_input) = slowest;
    println!(
        "seed {seed}: {tried} inputs in {seconds:.1} s, {valid} of them without a problem, {} \
         rules shown, slowest {} ms (input {slowest_input}), peak memory {} MB of {} MB (input \
         {peak_input})",
        rules_seen.len(),
        slowest_time.as_millis(),
        peak_kb / 1024,
        MAX_RSS_KB / 1024,
    );
    if peak_kb > MAX_RSS_KB {
        eprintln!("too much memory");
        failures += 1;
    }
    if tried == 0 {
        eprintln!("nothing was tried");
        failures += 1;
    }
    Ok(failures)
}

/// The bytes of an input, and the sample that it must be equivalent to, if any.
fn generate_input(
    corpus: &Corpus,
    rng: &mut Rng,
    number: u64,
) -> std::io::Result<(Vec<u8>, Option<&'static str>)> {
    if !number.is_multiple_of(REWRITE_EVERY) {
        return Ok((damage::mutated_file(corpus, rng), None));
    }
    let sample = *rng.choose(&forms::SAMPLES);
    Ok((forms::rewrite(std::fs::read_to_string(sample)?, rng), Some(sample)))
}

/// Truncating and rewriting a file forces a disk write, which would dominate the run time.
fn recreate_file(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => std::fs::write(path, bytes),
    }
}

/// Aborts the process unless it gets a heartbeat within every `HANG_TIMEOUT`.
fn spawn_watchdog() -> mpsc::Sender<()> {
    let (sender, receiver) = mpsc::channel::<()>();
    std::thread::spawn(move || {
        loop {
            match receiver.recv_timeout(HANG_TIMEOUT) {
                Ok(()) => {}
                Err(mpsc::RecvTimeoutError::Disconnected) => return,
                Err(mpsc::RecvTimeoutError::Timeout) => {
                    eprintln!("an input hangs: target/fuzz/input.yaml");
                    std::process::abort();
                }
            }
        }
    });
    sender
}

/// Returns the rules that the file violates. An error describes a defect of the loader.
fn check_input(
    path: &Path,
    bytes: &[u8],
    sample: Option<&str>,
    number: u64,
) -> Result<BTreeSet<Rule>, String> {
    if let Some(sample) = sample
        && forms::describe_suite(path) != forms::describe_suite(Path::new(sample))
    {
        return Err(format!("not read like {sample}"));
    }
    let problems = validate(&load(&[path]));
    if number.is_multiple_of(REPEAT_EVERY) && problems != validate(&load(&[path])) {
        return Err("two answers for one file".to_owned());
    }
    let text = user_file::decode(bytes).unwrap_or_default();
    let lines: Vec<&str> = text.split('\n').collect();
    for problem in &problems {
        if !has_valid_position(problem, &lines) {
            return Err(format!("not in the file: {}:{}", problem.line, problem.column));
        }
        let is_unprintable = |c: char| c.is_control() && c != '\n' || c == '\u{202E}';
        if problem.rendered.contains(is_unprintable) || problem.message.contains(is_unprintable) {
            return Err(format!("unprintable: {:?}", problem.message));
        }
    }
    Ok(problems.into_iter().map(|problem| problem.rule).collect())
}

fn has_valid_position(problem: &Problem, lines: &[&str]) -> bool {
    if problem.line == 0 {
        return matches!(problem.rule, Rule::NotUtf8 | Rule::TooLarge);
    }
    let Some(line) = lines.get(problem.line - 1) else { return false };
    let width = line.chars().count() + 1;
    let end = problem.end as usize;
    problem.column >= 1 && end <= width && problem.column <= end
}
