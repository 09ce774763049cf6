//! Tests the exchanges that are found in unknown traffic.

use super::*;
use crate::servers::stores::capture;
use crate::wire::ConnectionParser;
use crate::wire::Direction::{ToServer, ToWorker};

fn parser() -> ConnectionParser {
    ConnectionParser::for_store(Box::<OpaqueDissector>::default())
}

/// The operations in these reads, each as `SIDE OPERATION METHOD EVENTS`.
fn play(parser: &mut ConnectionParser, reads: &[(Direction, &[u8])]) -> Vec<String> {
    let mut lines = Vec::new();
    for (direction, bytes) in reads {
        parser.feed(*direction, bytes);
        let frames = parser.intercept(*direction, &mut EventIndex::default());
        for one in frames.into_iter().flat_map(|frame| frame.meaning.operations) {
            let events = one.events.join(",");
            let line = format!("{:?} {:?} {} {events}", one.side, one.operation, one.method);
            lines.push(line.trim_end().to_owned());
        }
    }
    lines
}

/// The capture is of PyMongo, and also has a `ping` and an `endSessions`.
#[test]
fn the_commands_of_mongodb_are_exchanges() {
    let mut parser = parser();
    let mut operations = Vec::new();
    for (direction, bytes) in capture("tcp-mongodb") {
        operations.extend(play(&mut parser, &[(direction, &bytes)]));
    }
    let commands = ["Read find e-0007", "Call insert e-0007", "Call update", "Call insert e-0008"];
    let exchanges = commands.map(|one| [format!("Request {one}"), format!("Response {one}")]);
    assert_eq!(operations, exchanges.concat());
}

#[test]
fn a_response_completes_the_requests_before_it_once() {
    let reads: [(Direction, &[u8]); 6] = [
        (ToWorker, b"welcome\r\n"),
        (ToServer, b"add seen:e-0007 0 0 1\r\n"),
        (ToServer, b"1\r\n"),
        (ToServer, b"get total\r\n"),
        (ToWorker, b"STORED\r\n"),
        (ToWorker, b"END\r\n"),
    ];
    let expected = [
        "Request Call add e-0007",
        "Request Read get",
        "Response Call add e-0007",
        "Response Read get",
    ];
    assert_eq!(play(&mut parser(), &reads), expected);
}

#[test]
fn a_heartbeat_is_neither_a_request_nor_a_response() {
    let binary: &[u8] = b"\x08\0\0\0\0\0\0\xce";
    let reads: [(Direction, &[u8]); 5] = [
        (ToServer, b"secret e-0001"),
        (ToWorker, b"PING\r\n"),
        (ToServer, b"PONG\r\n"),
        (ToServer, binary),
        (ToWorker, binary),
    ];
    let mut parser = parser();
    assert_eq!(play(&mut parser, &reads), ["Request Call request e-0001"]);
    assert!(!parser.has_open_work(), "this server may never respond");
    play(&mut parser, &[(ToWorker, b"ok")]);
    assert!(play(&mut parser, &[(ToServer, binary)]).is_empty());
    play(&mut parser, &[(ToServer, b"secret e-0002")]);
    assert!(parser.has_open_work());
}

#[test]
fn an_http_request_includes_its_body_unless_the_client_waits() {
    let head = b"POST /docs HTTP/1.1\r\nContent-Length: 6\r\n\r\n";
    let whole = play(&mut parser(), &[(ToServer, head), (ToServer, b"e-0007")]);
    assert_eq!(whole, ["Request Call HTTP e-0007"]);
    let head = b"PUT /e-0007 HTTP/1.1\r\nContent-Length: 6\r\nExpect: 100-continue\r\n\r\n";
    let interim = b"HTTP/1.1 100 Continue\r\n\r\n";
    assert_eq!(play(&mut parser(), &[(ToServer, head), (ToWorker, interim)]), whole);
}

#[test]
fn encrypted_exchanges_have_no_verb_and_no_event() {
    let reads: [(Direction, &[u8]); 3] =
        [(ToServer, b"\x16\x03\x01"), (ToWorker, b"\x16\x03"), (ToServer, b"\x17\x03 get e-0007")];
    assert_eq!(play(&mut parser(), &reads), ["Request Call request"]);
}

#[test]
fn ids_are_found_in_bson_and_in_utf_16() {
    let text = b"\x02_id\0\x07\0\0\0e-0007\0".to_vec();
    let integer = [&b"\x10_id\0"[..], &1_770_000_007_u32.to_le_bytes()].concat();
    let wide = Vec::from_iter("'e-0007'".encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [text, integer, wide] {
        assert_eq!(events_in(&bytes), ["e-0007"], "{}", bytes.escape_ascii());
    }
}
