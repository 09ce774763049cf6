//! Damaged connections by the hundred thousand: whatever comes in, the same bytes come out.
//! Takes a seed, a number of connections and a number of seconds; prints what it tried, and its
//! peak memory. One that panics or does not come out whole is named by seed and number; the exit code is
//! then 1.
//! It must never depend on anything but its arguments and the tapes of the project.

mod chance;

use std::panic::AssertUnwindSafe;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use ackproof::names::ServerKind;
use ackproof::wire::{BrokerError, Conversation, Known, Way};
use chance::{Chance, peak_kb};

/// Peak memory that is allowed, in kB: the longest frame, its copy, and the tapes.
const MOST_KB: u64 = 200 * 1024;

type Said = (Way, Vec<u8>);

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

fn fuzz(seed: u64, connections: u64, limit: Duration) -> std::io::Result<bool> {
    let tapes = tapes()?;
    let started = Instant::now();
    let (mut tried, mut frames, mut failures) = (0_u64, 0_u64, 0_u64);
    for number in 0..connections {
        if started.elapsed() >= limit {
            break;
        }
        let mut chance = Chance::new(seed, number);
        let (server, said) = chance.one_of(&tapes);
        let said = damage(said, &mut chance);
        tried += 1;
        // No kind of frame is wanted, or one, or all.
        let kinds = ackproof::wire::kinds(*server);
        let wanted = match chance.below(3) {
            2 => kinds.into_iter().collect(),
            count => (0..count).map(|_| chance.one_of(&kinds).clone()).collect(),
        };
        let conversation = Conversation::with(*server, wanted);
        match std::panic::catch_unwind(AssertUnwindSafe(|| passed(conversation, &said))) {
            Ok(Some(passed)) => frames += passed,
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
    let (seconds, peak) = (started.elapsed().as_secs_f64(), peak_kb()?);
    println!(
        "seed {seed}: {tried} connections in {seconds:.1} s, {frames} frames, {failures} failures, \
         peak memory {} MB of {} MB",
        peak / 1024,
        MOST_KB / 1024,
    );
    Ok(failures == 0 && tried > 0 && peak <= MOST_KB)
}

fn tapes() -> std::io::Result<Vec<(ServerKind, Vec<Said>)>> {
    let mut paths: Vec<_> =
        std::fs::read_dir("fixtures/wire")?.collect::<Result<Vec<_>, _>>()?.into_iter().collect();
    paths.sort_by_key(std::fs::DirEntry::file_name);
    let mut tapes = Vec::new();
    for path in paths {
        let name = path.file_name().to_string_lossy().into_owned();
        let server = match name.split('-').next() {
            _ if !name.ends_with(".wire") => continue,
            Some("kafka") => ServerKind::Kafka,
            Some("pulsar") => ServerKind::Pulsar,
            _ => ServerKind::Postgres,
        };
        let text = std::fs::read_to_string(path.path())?;
        tapes.push((server, text.lines().map(said).collect()));
    }
    if tapes.is_empty() {
        return Err(std::io::Error::other("no tapes in fixtures/wire"));
    }
    Ok(tapes)
}

fn said(line: &str) -> Said {
    let way = if line.starts_with('>') { Way::ToServer } else { Way::ToWorker };
    let digits = line.as_bytes()[1..].chunks(2);
    let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap_or("0"), 16);
    (way, digits.map(|pair| byte(pair).unwrap_or(0)).collect())
}

/// Other pieces, other bytes, lines that are missing, twice there or elsewhere.
fn damage(said: &[Said], chance: &mut Chance) -> Vec<Said> {
    let mut said = said.to_vec();
    for _ in 0..chance.below(6) {
        let (a, b) = (chance.below(said.len()), chance.below(said.len()));
        match chance.below(8) {
            0 => said.swap(a, b),
            1 => said.insert(b, said[a].clone()),
            2 if said.len() > 1 => drop(said.remove(a)),
            3 => {
                let cut = chance.below(said[a].1.len());
                let rest = said[a].1.split_off(cut);
                said.insert(a + 1, (said[a].0, rest));
            }
            _ => {
                let at = chance.below(said[a].1.len());
                if let Some(byte) = said[a].1.get_mut(at) {
                    *byte = *chance.one_of(&[0, 1, 0x7f, 0x80, 0xff, *byte ^ 1, *byte ^ 0x40]);
                }
            }
        }
    }
    said
}

/// How many frames there were; nothing if they do not hold every byte in its place.
fn passed(mut conversation: Conversation, said: &[Said]) -> Option<u64> {
    let mut known = Known::default();
    let mut out = [Vec::new(), Vec::new()];
    let mut frames = 0;
    for (way, bytes) in said {
        out[*way as usize].extend(conversation.hear(*way, bytes));
        for frame in conversation.frames(*way, &mut known) {
            // Building an error response parses the request again.
            std::hint::black_box(BrokerError::ALL.map(|error| error.fits(&frame)));
            out[*way as usize].extend(frame.bytes);
            frames += 1;
        }
    }
    for way in [Way::ToServer, Way::ToWorker] {
        out[way as usize].extend(conversation.rest(way));
        let sent = said.iter().filter(|(to, _)| *to == way).flat_map(|(_, bytes)| bytes);
        if !sent.eq(&out[way as usize]) {
            return None;
        }
    }
    Some(frames)
}
