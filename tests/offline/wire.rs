//! Tests the Kafka, Pulsar and PostgreSQL frame parsers on the traffic captures in
//! `fixtures/testdata/wire`. Each `.wire` capture has its expected frames in a `.frames` file. The
//! parser must forward every byte unchanged, even if the stream is split differently or corrupted.
//!
//! `ACKPROOF_WIRE=DIR ackproof run …` records captures.
//! `UPDATE_GOLDEN=1 cargo test --test offline wire::` rewrites the `.frames` files.

use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use ackproof::internals::{
    ConnectionParser, Direction, EventIndex, FRAME_MAX, Frame, ServerKind, TLS_KIND, UNKNOWN_KIND,
    frame_kinds,
};
use proptest::prelude::*;
use proptest::test_runner::FileFailurePersistence::WithSource;

use crate::golden_file::assert_golden;

/// The bytes of one socket read, and their direction.
type Chunk = (Direction, Vec<u8>);

const SERVERS: [ServerKind; 3] = [ServerKind::Kafka, ServerKind::Pulsar, ServerKind::Postgres];
const DIRECTIONS: [Direction; 2] = [Direction::ToServer, Direction::ToWorker];

/// The kind that these tests give to bytes that the parser forwards at once, without holding them.
const FORWARDED_KIND: &str = "free";

/// The path, server and traffic of each capture, sorted by path.
fn read_captures() -> Vec<(PathBuf, ServerKind, Vec<Chunk>)> {
    let mut paths: Vec<PathBuf> = fs::read_dir("fixtures/testdata/wire")
        .expect("fixtures/testdata/wire")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "wire"))
        .collect();
    paths.sort();
    let mut captures = Vec::new();
    for path in paths {
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        let server = SERVERS.into_iter().find(|server| name.starts_with(&server.to_string()));
        let server = server.expect("a capture's name starts with its server");
        let text = fs::read_to_string(&path).expect("a capture");
        captures.push((path, server, text.lines().map(parse_chunk).collect()));
    }
    captures
}

/// A line is `>` (to the server) or `<` (to the worker), followed by hexadecimal bytes.
fn parse_chunk(line: &str) -> Chunk {
    let direction = if line.starts_with('>') { Direction::ToServer } else { Direction::ToWorker };
    (direction, hex::decode(&line[1..]).expect("hexadecimal"))
}

/// A parser that holds back frames of every kind.
fn parser_holding_all(server: ServerKind) -> ConnectionParser {
    ConnectionParser::new(server, frame_kinds(server).into_iter().collect())
}

/// Parses a connection on its own, holding back every frame.
fn parse_all(server: ServerKind, chunks: &[Chunk]) -> Vec<(Direction, Frame)> {
    parse_connection(parser_holding_all(server), chunks, &mut EventIndex::default())
}

/// Returns the frames of a connection, then any incomplete frame at its end. `index` can contain
/// the events of earlier connections.
fn parse_connection(
    mut parser: ConnectionParser,
    chunks: &[Chunk],
    index: &mut EventIndex,
) -> Vec<(Direction, Frame)> {
    let mut frames = Vec::new();
    for (direction, bytes) in chunks {
        for frame in feed(&mut parser, *direction, bytes, index) {
            frames.push((*direction, frame));
        }
    }
    for direction in DIRECTIONS {
        if let Some(frame) = pseudo_frame("rest", &parser.take_unforwarded(direction)) {
            frames.push((direction, frame));
        }
    }
    frames
}

/// Feeds one chunk. Returns the bytes that are forwarded at once, then the held frames.
fn feed(
    parser: &mut ConnectionParser,
    direction: Direction,
    bytes: &[u8],
    index: &mut EventIndex,
) -> Vec<Frame> {
    let forwarded = pseudo_frame(FORWARDED_KIND, parser.feed(direction, bytes));
    forwarded.into_iter().chain(parser.parse_frames(direction, index)).collect()
}

/// Wraps bytes that are not a frame, so that tests can treat all output alike.
fn pseudo_frame(kind: &str, bytes: &[u8]) -> Option<Frame> {
    if bytes.is_empty() {
        return None;
    }
    Some(Frame { kind: kind.to_owned(), id: None, events: Vec::new(), bytes: bytes.to_vec() })
}

/// Whether the frames contain exactly the bytes of the chunks, in each direction.
fn preserves_bytes(chunks: &[Chunk], frames: &[(Direction, Frame)]) -> bool {
    DIRECTIONS.into_iter().all(|wanted| {
        let input = chunks.iter().filter(|(direction, _)| *direction == wanted);
        let output = frames.iter().filter(|(direction, _)| *direction == wanted);
        input.flat_map(|(_, bytes)| bytes).eq(output.flat_map(|(_, frame)| &frame.bytes))
    })
}

#[test]
fn captures_parse_into_their_golden_frames() {
    let captures = read_captures();
    for server in SERVERS {
        assert!(captures.iter().any(|(_, kind, _)| *kind == server), "no capture of {server}");
    }
    // The index is shared, as in a unit: events fetched on one connection are committed on another.
    let mut index = EventIndex::default();
    for (path, server, chunks) in captures {
        let frames = parse_connection(parser_holding_all(server), &chunks, &mut index);
        assert!(preserves_bytes(&chunks, &frames), "{}: bytes were changed", path.display());
        let mut text = String::new();
        for (direction, frame) in &frames {
            let arrow = if *direction == Direction::ToServer { '>' } else { '<' };
            let id = frame.id.map(|id| format!(" {id}")).unwrap_or_default();
            let events = frame.events.join(" ");
            let line = format!("{arrow} {}{id}, {} bytes: {events}", frame.kind, frame.bytes.len());
            writeln!(text, "{}", line.trim_end_matches([':', ' '])).expect("written");
            assert!(frame_kinds(server).contains(&frame.kind), "{}: {line}", path.display());
        }
        assert_golden(path.with_extension("frames"), &text);
    }
}

#[test]
fn a_faked_response_has_the_kind_id_and_events_of_a_real_one() {
    let request_response_kinds = [
        ("Send", "SendReceipt"),
        ("ProduceRequest", "ProduceResponse"),
        ("OffsetCommitRequest", "OffsetCommitResponse"),
    ];
    let mut faked_kinds = std::collections::BTreeSet::new();
    for (path, server, chunks) in read_captures() {
        let path = path.display();
        let mut parser = parser_holding_all(server);
        let mut index = EventIndex::default();
        for (direction, bytes) in chunks {
            for frame in feed(&mut parser, direction, &bytes, &mut index) {
                // An overlap fakes this response too, but no fault does.
                if frame.kind == "Subscribe" {
                    continue;
                }
                let is_fakeable = ackproof::internals::fakeable_kinds(server).contains(&frame.kind);
                let faked = parser.success_response(&frame);
                assert_eq!(faked.is_some(), is_fakeable, "{path}: {}", frame.kind);
                // The response is empty if the client expects none.
                let Some(faked) = faked.filter(|faked| !faked.is_empty()) else { continue };
                let responses = feed(&mut parser, Direction::ToWorker, &faked, &mut index);
                let [response] = &responses[..] else { panic!("{path}: {faked:?}") };
                let kinds = (frame.kind.as_str(), response.kind.as_str());
                assert!(request_response_kinds.contains(&kinds), "{kinds:?}");
                assert_eq!(response.id, frame.id);
                assert_eq!(response.events, frame.events);
                faked_kinds.insert(frame.kind);
            }
        }
    }
    assert_eq!(faked_kinds.len(), 3, "{faked_kinds:?}");
}

#[test]
fn an_oversized_frame_is_forwarded_without_buffering() {
    for server in SERVERS {
        let mut parser = parser_holding_all(server);
        let mut index = EventIndex::default();
        // Each of the three protocols reads a huge length from these bytes.
        let mut bytes = vec![0x7f; 9];
        bytes[0] = b'D';
        let frames = feed(&mut parser, Direction::ToWorker, &bytes, &mut index);
        assert_eq!(frames.len(), 1, "{server}: the frame was buffered");
        assert_eq!(frames[0].kind, UNKNOWN_KIND);
        assert_eq!(frames[0].bytes, bytes);
        let oversized = parser.oversized_frame().expect("an oversized frame");
        assert!(oversized.length > FRAME_MAX, "{oversized}");
        assert!(oversized.to_string().contains("exceeds the limit"), "{oversized}");
    }
}

#[test]
fn tls_traffic_is_forwarded_and_labelled_as_tls() {
    for server in SERVERS {
        let chunks = [
            (Direction::ToServer, vec![0x16, 3, 1, 2, 0, 1]),
            (Direction::ToWorker, vec![0x16, 3, 3]),
        ];
        let frames = parse_all(server, &chunks);
        assert!(preserves_bytes(&chunks, &frames));
        assert!(frames.iter().all(|(_, frame)| frame.kind == TLS_KIND), "{server}: {frames:?}");
    }
}

/// Splits each chunk into smaller ones, cycling through `sizes`. The order of all bytes is kept.
fn split_chunks(chunks: &[Chunk], sizes: &[usize]) -> Vec<Chunk> {
    let mut sizes = sizes.iter().cycle();
    let mut smaller_chunks = Vec::new();
    for (direction, bytes) in chunks {
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            let size = sizes.next().copied().unwrap_or(1).clamp(1, rest.len());
            smaller_chunks.push((*direction, rest[..size].to_vec()));
            rest = &rest[size..];
        }
    }
    smaller_chunks
}

fn frames_of_kind(frames: &[(Direction, Frame)], kind: &str) -> Vec<(Direction, Frame)> {
    frames.iter().filter(|(_, frame)| frame.kind == kind).cloned().collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 48,
        ..ProptestConfig::with_failure_persistence(WithSource("proptest-regressions"))
    })]

    #[test]
    fn frames_do_not_depend_on_chunk_boundaries(
        sizes in proptest::collection::vec(1_usize..3000, 1..40),
    ) {
        for (path, server, chunks) in read_captures() {
            let expected = parse_all(server, &chunks);
            let actual = parse_all(server, &split_chunks(&chunks, &sizes));
            prop_assert!(actual == expected, "{}", path.display());
        }
    }

    #[test]
    fn holding_one_kind_yields_its_frames_and_forwards_the_rest(
        sizes in proptest::collection::vec(1_usize..3000, 1..40),
        held_frame in any::<prop::sample::Index>(),
    ) {
        for (path, server, chunks) in read_captures() {
            let all_frames = parse_all(server, &chunks);
            let held_kind = held_frame.get(&all_frames).1.kind.clone();
            let parser = ConnectionParser::new(server, [held_kind.clone()].into());
            let smaller_chunks = split_chunks(&chunks, &sizes);
            let frames = parse_connection(parser, &smaller_chunks, &mut EventIndex::default());
            prop_assert!(preserves_bytes(&chunks, &frames), "{}: {held_kind}", path.display());
            let expected = frames_of_kind(&all_frames, &held_kind);
            let actual = frames_of_kind(&frames, &held_kind);
            prop_assert!(actual == expected, "{}: {held_kind}", path.display());
            // PostgreSQL frames are always held until they are complete.
            let has_other_kinds = all_frames.iter().any(|(_, frame)| frame.kind != held_kind);
            let should_forward = server != ServerKind::Postgres && has_other_kinds;
            let did_forward = frames.iter().any(|(_, frame)| frame.kind == FORWARDED_KIND);
            prop_assert!(did_forward == should_forward, "{}: {held_kind}", path.display());
        }
    }

    #[test]
    fn corrupted_streams_are_forwarded_unchanged(
        damage in proptest::collection::vec((any::<u32>(), any::<u8>()), 1..20),
    ) {
        for (path, server, mut chunks) in read_captures() {
            for (position, byte) in &damage {
                let chunk_index = *position as usize % chunks.len();
                let offset = (*position as usize / chunks.len()) % chunks[chunk_index].1.len();
                chunks[chunk_index].1[offset] = *byte;
            }
            let frames = parse_all(server, &chunks);
            prop_assert!(preserves_bytes(&chunks, &frames), "{}", path.display());
        }
    }

    #[test]
    fn arbitrary_bytes_are_forwarded_unchanged(
        reads in proptest::collection::vec(
            (any::<bool>(), proptest::collection::vec(any::<u8>(), 1..80)), 1..12),
    ) {
        let mut chunks: Vec<Chunk> = Vec::new();
        for (to_server, bytes) in reads {
            let direction = if to_server { Direction::ToServer } else { Direction::ToWorker };
            chunks.push((direction, bytes));
        }
        for server in SERVERS {
            prop_assert!(preserves_bytes(&chunks, &parse_all(server, &chunks)));
        }
    }
}

#[test]
fn a_postgres_error_is_summarised_with_its_sqlstate_and_the_events_of_its_request() {
    let message = |type_byte: u8, body: &str| {
        let length = body.len() as u32 + 4;
        [&[type_byte][..], &length.to_be_bytes(), body.as_bytes()].concat()
    };
    let mut parser = ConnectionParser::new(ServerKind::Postgres, Default::default());
    for (direction, bytes) in [
        (Direction::ToServer, b"\0\0\0\x09\0\x03\0\0\0".to_vec()),
        (Direction::ToServer, message(b'Q', "insert into t values ('e-0007')\0")),
        (Direction::ToWorker, message(b'E', "SERROR\0C23505\0Mduplicate key\0\0")),
    ] {
        parser.feed(direction, &bytes);
        parser.parse_frames(direction, &mut EventIndex::default());
    }
    let error = parser.take_summaries().pop().expect("a summary");
    assert_eq!(error.kind, "ErrorResponse+23505");
    assert_eq!(error.events, ["e-0007"]);
}
