//! Fuzzes the proxy's frame parsers with mutations of the traffic captures in `fixtures/wire`.
//! A connection fails if a parser panics, or if the forwarded bytes differ from the input.

mod chance;

use std::panic::AssertUnwindSafe;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use ackproof::names::ServerKind;
use ackproof::wire::{BrokerError, ConnectionParser, Direction, EventIndex};
use chance::{Rng, peak_rss_kb};

/// Enough for the largest frame, its copy and the captures.
const MAX_RSS_KB: u64 = 200 * 1024;

/// The direction and bytes of one read from a connection.
type Chunk = (Direction, Vec<u8>);

enum Protocol {
    Server(ServerKind),
    /// By its name, such as `redis`.
    Store(String),
}

fn main() -> ExitCode {
    let numbers: Result<Vec<u64>, _> = std::env::args().skip(1).map(|text| text.parse()).collect();
    let Ok([seed, connections, seconds]) = numbers.as_deref() else {
        eprintln!("usage: wire SEED CONNECTIONS SECONDS");
        return ExitCode::from(2);
    };
    match fuzz(*seed, *connections, Duration::from_secs(*seconds)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}; run it from the checkout");
            ExitCode::from(2)
        }
    }
}

/// Returns whether the run passed.
fn fuzz(seed: u64, connections: u64, time_limit: Duration) -> std::io::Result<bool> {
    let captures = read_captures()?;
    let started = Instant::now();
    let mut tried = 0_u64;
    let mut frames = 0_u64;
    let mut failures = 0_u64;
    for number in 0..connections {
        if started.elapsed() >= time_limit {
            break;
        }
        let mut rng = Rng::new(seed, number);
        let (protocol, capture) = rng.choose(&captures);
        let chunks = mutate(capture, &mut rng);
        tried += 1;
        let parser = match protocol {
            Protocol::Server(server) => server_parser(*server, &mut rng),
            Protocol::Store(name) => ackproof::stores::parser(name)
                .ok_or_else(|| std::io::Error::other(format!("unknown protocol `{name}`")))?,
        };
        match std::panic::catch_unwind(AssertUnwindSafe(|| replay(parser, &chunks))) {
            Ok(Some(frame_count)) => frames += frame_count,
            Ok(None) => {
                eprintln!("connection {number} of seed {seed}: bytes were changed");
                failures += 1;
            }
            Err(_) => {
                eprintln!("connection {number} of seed {seed}: a panic, see above");
                failures += 1;
            }
        }
    }
    let seconds = started.elapsed().as_secs_f64();
    let peak_kb = peak_rss_kb()?;
    println!(
        "seed {seed}: {tried} connections in {seconds:.1} s, {frames} frames, {failures} failures, \
         peak memory {} MB of {} MB",
        peak_kb / 1024,
        MAX_RSS_KB / 1024,
    );
    Ok(failures == 0 && tried > 0 && peak_kb <= MAX_RSS_KB)
}

/// Inspects no kind of frame, one kind, or all kinds.
fn server_parser(server: ServerKind, rng: &mut Rng) -> ConnectionParser {
    let kinds = ackproof::wire::frame_kinds(server);
    let inspected_kinds = match rng.below(3) {
        2 => kinds.into_iter().collect(),
        count => (0..count).map(|_| rng.choose(&kinds).clone()).collect(),
    };
    ConnectionParser::new(server, inspected_kinds)
}

fn read_captures() -> std::io::Result<Vec<(Protocol, Vec<Chunk>)>> {
    let of_stores = std::fs::read_dir("fixtures/wire/stores")?;
    let mut entries =
        std::fs::read_dir("fixtures/wire")?.chain(of_stores).collect::<Result<Vec<_>, _>>()?;
    entries.sort_by_key(std::fs::DirEntry::file_name);
    let mut captures = Vec::new();
    for entry in entries {
        let name = entry.file_name().to_string_lossy().into_owned();
        let protocol = match name.split('-').next().unwrap_or_default() {
            _ if !name.ends_with(".wire") => continue,
            "kafka" => Protocol::Server(ServerKind::Kafka),
            "pulsar" => Protocol::Server(ServerKind::Pulsar),
            "postgres" => Protocol::Server(ServerKind::Postgres),
            store => Protocol::Store(store.to_owned()),
        };
        let text = std::fs::read_to_string(entry.path())?;
        captures.push((protocol, text.lines().map(parse_chunk).collect()));
    }
    if captures.is_empty() {
        return Err(std::io::Error::other("no tapes in fixtures/wire"));
    }
    Ok(captures)
}

fn parse_chunk(line: &str) -> Chunk {
    let direction = if line.starts_with('>') { Direction::ToServer } else { Direction::ToWorker };
    let hex_pairs = line.as_bytes()[1..].chunks(2);
    let parse_hex = |pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap_or("0"), 16);
    (direction, hex_pairs.map(|pair| parse_hex(pair).unwrap_or(0)).collect())
}

/// Swaps, duplicates, deletes or splits chunks, or changes single bytes.
fn mutate(capture: &[Chunk], rng: &mut Rng) -> Vec<Chunk> {
    let mut chunks = capture.to_vec();
    for _ in 0..rng.below(6) {
        let source = rng.below(chunks.len());
        let target = rng.below(chunks.len());
        match rng.below(8) {
            0 => chunks.swap(source, target),
            1 => chunks.insert(target, chunks[source].clone()),
            2 if chunks.len() > 1 => drop(chunks.remove(source)),
            3 => {
                let (direction, bytes) = &mut chunks[source];
                let tail = (*direction, bytes.split_off(rng.below(bytes.len())));
                chunks.insert(source + 1, tail);
            }
            _ => {
                let (_, bytes) = &mut chunks[source];
                let index = rng.below(bytes.len());
                if let Some(byte) = bytes.get_mut(index) {
                    // RESP has its types and lengths as text.
                    let symbol = *rng.choose(b"*$%|>-9\n");
                    *byte = *rng.choose(&[0, 1, 0x7f, 0x80, 0xff, *byte ^ 1, *byte ^ 0x40, symbol]);
                }
            }
        }
    }
    chunks
}

/// Returns the number of frames, or `None` if the forwarded bytes differ from the input.
fn replay(mut parser: ConnectionParser, chunks: &[Chunk]) -> Option<u64> {
    let mut known_events = EventIndex::default();
    let mut forwarded = [Vec::new(), Vec::new()];
    let mut frames = 0;
    for (direction, bytes) in chunks {
        forwarded[*direction as usize].extend(parser.feed(*direction, bytes));
        for frame in parser.parse_frames(*direction, &mut known_events) {
            // Building an error response parses the request again.
            std::hint::black_box(BrokerError::ALL.map(|error| error.is_possible_for(&frame)));
            forwarded[*direction as usize].extend(frame.bytes);
            frames += 1;
        }
    }
    for direction in [Direction::ToServer, Direction::ToWorker] {
        forwarded[direction as usize].extend(parser.take_unforwarded(direction));
        let sent = chunks.iter().filter(|chunk| chunk.0 == direction).flat_map(|(_, bytes)| bytes);
        if !sent.eq(&forwarded[direction as usize]) {
            return None;
        }
    }
    Some(frames)
}
