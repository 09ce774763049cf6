//! Fuzzes the parsers of the stores with mutations of `fixtures/testdata/wire/stores`, and the
//! filter of their logs. These are private, so the library includes this file among its tests.

mod captures;
mod chance;
#[allow(dead_code)]
mod harness;

use std::process::ExitCode;

use self::captures::{Chunk, mutate, parse_chunk, replay};
use self::chance::Rng;
use super::PROTOCOLS;
use super::opaque::OpaqueDissector;
use crate::evidence::secrets::{StoreLogFilter, register_variable};
use crate::wire::{self, ConnectionParser, Direction, EventIndex, SqlError};

const PRIVATE_VALUE: &str = "zq7-Kx41-private";
const LOG_PIECES: &str = "\\|\\u|\\u{|}|\\x|\\U|\\3|d83d|00|c3|%|+|&|&#|&#x|amp|;|'|\"|ë|😀|=|\n|\t| \
                          |enE3LUt4|ERROR:  |DETAIL:  |1 Query\t|argv[1]: |2026-01-";

struct Capture {
    file_name: String,
    chunks: Vec<Chunk>,
}

#[test]
fn damaged_traffic_and_logs_cause_no_panic() {
    let captures = read_captures();
    for number in 0..300 {
        check_input(&captures, &mut Rng::new(1, number));
    }
}

#[test]
#[ignore = "ci/fuzz/stores runs it"]
fn long_run() -> ExitCode {
    let arguments = std::env::var("FUZZ_ARGUMENTS").unwrap_or(String::from("2 1000 10"));
    let captures = read_captures();
    let arguments = arguments.split(' ').map(String::from);
    harness::run_with("ci/fuzz/stores", arguments, |rng| check_input(&captures, rng))
}

fn read_captures() -> Vec<Capture> {
    let mut captures = Vec::new();
    for entry in std::fs::read_dir("fixtures/testdata/wire/stores").expect("the captures") {
        let entry = entry.expect("a capture");
        let text = std::fs::read_to_string(entry.path()).expect("a readable capture");
        let file_name = entry.file_name().to_string_lossy().into_owned();
        captures.push(Capture { file_name, chunks: text.lines().map(parse_chunk).collect() });
    }
    captures.sort_by(|first, second| first.file_name.cmp(&second.file_name));
    captures
}

fn check_input(captures: &[Capture], rng: &mut Rng) {
    let capture = rng.choose(captures);
    let chunks = mutate(&capture.chunks, rng);
    assert!(replay(parser_for(capture), &chunks).is_some(), "bytes were changed");
    replay_with_errors(parser_for(capture), &chunks, rng);
    filter_log(rng);
}

fn parser_for(capture: &Capture) -> ConnectionParser {
    let protocol = PROTOCOLS.iter().find(|known| capture.file_name.starts_with(known.name));
    ConnectionParser::for_store(match protocol {
        Some(protocol) => (protocol.dissector)(),
        None => Box::<OpaqueDissector>::default(),
    })
}

/// After an injected error, the parser rewrites responses that need not be the expected ones.
fn replay_with_errors(mut parser: ConnectionParser, chunks: &[Chunk], rng: &mut Rng) {
    let errors = [SqlError::Deadlock, SqlError::StatementTimeout, SqlError::ReadOnly];
    let mut known_events = EventIndex::default();
    for (direction, bytes) in chunks {
        parser.feed(*direction, bytes);
        for frame in parser.parse_frames(*direction, &mut known_events) {
            if *direction == Direction::ToServer && rng.below(8) == 0 {
                parser.inject_sql_error(&frame, *rng.choose(&errors));
            }
        }
    }
}

fn filter_log(rng: &mut Rng) {
    register_variable(PRIVATE_VALUE);
    let pieces = Vec::from_iter(LOG_PIECES.split('|'));
    let noise = String::from_iter((0..rng.below(30)).map(|_| *rng.choose(&pieces)));
    let escaped_value = PRIVATE_VALUE.replace('-', "%2D");
    let filtered = StoreLogFilter::default().redact(&format!("{noise} {escaped_value} {noise}"));
    assert!(!filtered.contains(&escaped_value), "{filtered}");
}
