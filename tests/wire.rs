//! The dissectors on recorded connections: each tape under `fixtures/wire` with its frames beside.
//! Tapes of real clients and servers come in, whole, cut up and damaged; frames are compared.
//! It must never pass without a tape of each server, nor lose a byte whatever a tape holds.
//!
//! `ACKPROOF_WIRE=DIR ackproof run …` records tapes; `UPDATE_GOLDEN=1 cargo test --test wire`
//! writes the frames anew.

#![allow(clippy::expect_used)]

mod golden_file;

use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use ackproof::names::ServerKind;
use ackproof::wire::{
    ConnectionParser, Direction, EventIndex, FRAME_MAX, Frame, TLS_KIND, UNKNOWN_KIND, frame_kinds,
};
use proptest::prelude::*;

/// Who spoke, and what was read at once.
type Said = (Direction, Vec<u8>);

const SERVERS: [ServerKind; 3] = [ServerKind::Kafka, ServerKind::Pulsar, ServerKind::Postgres];

fn tapes() -> Vec<(PathBuf, ServerKind, Vec<Said>)> {
    let mut paths: Vec<PathBuf> = fs::read_dir("fixtures/wire")
        .expect("fixtures/wire")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "wire"))
        .collect();
    paths.sort();
    let read = |path: PathBuf| {
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        let of = |server: &&ServerKind| name.starts_with(&server.to_string());
        let server = *SERVERS.iter().find(of).expect("a tape begins with its server's name");
        let text = fs::read_to_string(&path).expect("a tape");
        (path, server, text.lines().map(said).collect())
    };
    paths.into_iter().map(read).collect()
}

fn said(line: &str) -> Said {
    let way = if line.starts_with('>') { Direction::ToServer } else { Direction::ToWorker };
    let digits = line.as_bytes()[1..].chunks(2);
    let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).expect("text"), 16);
    (way, digits.map(|pair| byte(pair).expect("hexadecimal")).collect())
}

/// The frames of a connection, all of them wanted, and whatever was left at its end.
fn frames(server: ServerKind, said: &[Said]) -> Vec<(Direction, Frame)> {
    frames_after(everything(server), said, &mut EventIndex::default())
}

/// The same, where other connections have told something before.
fn frames_after(
    mut of: ConnectionParser,
    said: &[Said],
    known: &mut EventIndex,
) -> Vec<(Direction, Frame)> {
    let mut frames = Vec::new();
    for (way, bytes) in said {
        let taken = take(&mut of, *way, bytes, known);
        frames.extend(taken.into_iter().map(|frame| (*way, frame)));
    }
    for way in [Direction::ToServer, Direction::ToWorker] {
        frames.extend(piece("rest", &of.take_unforwarded(way)).map(|frame| (way, frame)));
    }
    frames
}

fn everything(server: ServerKind) -> ConnectionParser {
    ConnectionParser::new(server, frame_kinds(server).into_iter().collect())
}

/// What may go on at once, and the frames that may not.
fn take(
    of: &mut ConnectionParser,
    way: Direction,
    bytes: &[u8],
    known: &mut EventIndex,
) -> Vec<Frame> {
    let free = piece(FREE, of.feed(way, bytes));
    free.into_iter().chain(of.parse_frames(way, known)).collect()
}

const FREE: &str = "free";

/// Bytes that are no frame.
fn piece(kind: &str, bytes: &[u8]) -> Option<Frame> {
    let (kind, bytes) = (kind.to_owned(), bytes.to_vec());
    (!bytes.is_empty()).then(|| Frame { kind, id: None, events: Vec::new(), bytes })
}

fn bytes_of(way: Direction, said: impl IntoIterator<Item = Said>) -> Vec<u8> {
    said.into_iter().filter(|(to, _)| *to == way).flat_map(|(_, bytes)| bytes).collect()
}

/// Nothing is lost and nothing is changed, in either direction.
fn is_whole(said: &[Said], frames: &[(Direction, Frame)]) -> bool {
    let passed = || frames.iter().map(|(way, frame)| (*way, frame.bytes.clone()));
    [Direction::ToServer, Direction::ToWorker]
        .into_iter()
        .all(|way| bytes_of(way, said.iter().cloned()) == bytes_of(way, passed()))
}

#[test]
fn recorded_connections_have_their_frames() {
    let tapes = tapes();
    for server in SERVERS {
        assert!(tapes.iter().any(|(_, of, _)| *of == server), "no tape of {server}");
    }
    // As in a unit: what is fetched on one connection is committed on the next.
    let mut known = EventIndex::default();
    for (path, server, said) in tapes {
        let frames = frames_after(everything(server), &said, &mut known);
        assert!(is_whole(&said, &frames), "{}: bytes were changed", path.display());
        let mut text = String::new();
        for (way, frame) in &frames {
            let sign = if *way == Direction::ToServer { '>' } else { '<' };
            let id = frame.id.map(|id| format!(" {id}")).unwrap_or_default();
            let events = frame.events.join(" ");
            let line = format!("{sign} {}{id}, {} bytes: {events}", frame.kind, frame.bytes.len());
            writeln!(text, "{}", line.trim_end_matches([':', ' '])).expect("written");
            assert!(frame_kinds(server).contains(&frame.kind), "{}: {line}", path.display());
        }
        golden_file::assert_golden(path.with_extension("frames"), &text);
    }
}

/// What is said in the place of a server is what the server itself could have said.
#[test]
fn an_answer_in_the_place_of_a_server_belongs_to_its_question() {
    let mut answered = std::collections::BTreeMap::new();
    for (path, server, said) in tapes() {
        let (mut conversation, mut known) = (everything(server), EventIndex::default());
        for (way, bytes) in said {
            for frame in take(&mut conversation, way, &bytes, &mut known) {
                let is_answered = ackproof::wire::fakeable_kinds(server).contains(&frame.kind);
                let answer = conversation.success_response(&frame);
                assert_eq!(answer.is_some(), is_answered, "{}: {}", path.display(), frame.kind);
                let Some(answer) = answer.filter(|answer| !answer.is_empty()) else { continue };
                let read = take(&mut conversation, Direction::ToWorker, &answer, &mut known);
                let [read] = &read[..] else { panic!("{}: {answer:?}", path.display()) };
                let kinds = (frame.kind.as_str(), read.kind.as_str());
                let pairs = [
                    ("Send", "SendReceipt"),
                    ("ProduceRequest", "ProduceResponse"),
                    ("OffsetCommitRequest", "OffsetCommitResponse"),
                ];
                assert!(pairs.contains(&kinds), "{kinds:?}");
                assert_eq!((read.id, &read.events), (frame.id, &frame.events));
                *answered.entry(frame.kind).or_insert(0) += 1;
            }
        }
    }
    assert_eq!(answered.len(), 3, "{answered:?}");
}

#[test]
fn a_frame_that_is_too_long_is_not_waited_for() {
    for server in SERVERS {
        let (mut conversation, mut known) = (everything(server), EventIndex::default());
        let mut bytes = vec![0x7f; 9];
        bytes[0] = b'D';
        let frames = take(&mut conversation, Direction::ToWorker, &bytes, &mut known);
        assert_eq!(frames.len(), 1, "{server}: it is held");
        assert_eq!((&frames[0].kind[..], &frames[0].bytes), (UNKNOWN_KIND, &bytes));
        let lost = conversation.oversized_frame().expect("a reason");
        assert!(
            lost.length > FRAME_MAX && lost.to_string().contains("exceeds the limit"),
            "{lost}"
        );
    }
}

#[test]
fn what_is_encrypted_passes_and_is_called_so() {
    for server in SERVERS {
        let said = [
            (Direction::ToServer, vec![0x16, 3, 1, 2, 0, 1]),
            (Direction::ToWorker, vec![0x16, 3, 3]),
        ];
        let frames = frames(server, &said);
        assert!(is_whole(&said, &frames));
        assert!(frames.iter().all(|(_, frame)| frame.kind == TLS_KIND), "{server}: {frames:?}");
    }
}

/// The same bytes in other pieces; every piece stays in its place between the other direction's.
fn cut_up(said: &[Said], cuts: &[usize]) -> Vec<Said> {
    let mut cuts = cuts.iter().cycle();
    let mut pieces = Vec::new();
    for (way, bytes) in said {
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            let cut = cuts.next().copied().unwrap_or(1).clamp(1, rest.len());
            pieces.push((*way, rest[..cut].to_vec()));
            rest = &rest[cut..];
        }
    }
    pieces
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn however_a_stream_is_cut_its_frames_are_the_same(
        cuts in proptest::collection::vec(1_usize..3000, 1..40),
    ) {
        for (path, server, said) in tapes() {
            let pieces = cut_up(&said, &cuts);
            prop_assert!(frames(server, &said) == frames(server, &pieces), "{}", path.display());
        }
    }

    #[test]
    fn what_nobody_wants_goes_on_and_the_rest_is_the_same(
        cuts in proptest::collection::vec(1_usize..3000, 1..40),
        wanted in any::<prop::sample::Index>(),
    ) {
        for (path, server, said) in tapes() {
            let all = frames(server, &said);
            let wanted = wanted.get(&all).1.kind.clone();
            let of = ConnectionParser::new(server, [wanted.clone()].into());
            let some = frames_after(of, &cut_up(&said, &cuts), &mut EventIndex::default());
            prop_assert!(is_whole(&said, &some), "{}: {wanted}", path.display());
            let of_it = |frames: &[(Direction, Frame)]| -> Vec<(Direction, Frame)> {
                frames.iter().filter(|(_, frame)| frame.kind == wanted).cloned().collect()
            };
            prop_assert!(of_it(&all) == of_it(&some), "{}: {wanted}", path.display());
            let is_free = some.iter().any(|(_, frame)| frame.kind == FREE);
            let can_be = server != ServerKind::Postgres && all.iter().any(|f| f.1.kind != wanted);
            prop_assert!(is_free == can_be, "{}: {wanted}", path.display());
        }
    }

    #[test]
    fn damaged_streams_pass_unchanged(
        damage in proptest::collection::vec((any::<u32>(), any::<u8>()), 1..20),
    ) {
        for (path, server, mut said) in tapes() {
            for (place, byte) in &damage {
                let line = *place as usize % said.len();
                let at = (*place as usize / said.len()) % said[line].1.len();
                said[line].1[at] = *byte;
            }
            prop_assert!(is_whole(&said, &frames(server, &said)), "{}", path.display());
        }
    }

    #[test]
    fn any_bytes_pass_unchanged(
        said in proptest::collection::vec(
            (any::<bool>(), proptest::collection::vec(any::<u8>(), 1..80)), 1..12),
    ) {
        let way = |to_server| if to_server { Direction::ToServer } else { Direction::ToWorker };
        let said: Vec<Said> = said.into_iter().map(|(to, bytes)| (way(to), bytes)).collect();
        for server in SERVERS {
            prop_assert!(is_whole(&said, &frames(server, &said)));
        }
    }
}
