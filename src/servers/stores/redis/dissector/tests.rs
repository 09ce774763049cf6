//! The captures are of redis-py (RESP2), ioredis and go-redis (RESP3) with Valkey 9.1.

use super::*;
use crate::servers::stores::capture;
use crate::servers::stores::redis::REDIS;
use crate::wire::ConnectionParser;
use crate::wire::Direction::{ToServer, ToWorker};
use crate::wire::operation::InterceptedFrame;

struct Connection {
    parser: ConnectionParser,
    usage: SharedUsage,
}

impl Connection {
    fn new() -> Self {
        let usage = SharedUsage::default();
        let dissector = Box::new(RedisDissector::new(usage.clone()));
        Self { parser: ConnectionParser::for_store(dissector), usage }
    }

    fn read(&mut self, direction: Direction, bytes: &[u8]) -> Vec<InterceptedFrame> {
        assert!(self.parser.feed(direction, bytes).is_empty());
        self.parser.intercept(direction, &mut EventIndex::default())
    }

    /// Each line ends with a semicolon.
    fn read_lines(&mut self, direction: Direction, lines: &str) -> Vec<InterceptedFrame> {
        self.read(direction, lines.replace(';', "\r\n").as_bytes())
    }
}

/// The reads, commits, changes and setbacks that the responses report.
fn outcomes(frames: &[InterceptedFrame]) -> String {
    let mut lines = Vec::new();
    for InterceptedFrame { meaning, .. } in frames {
        let completed = meaning.operations.iter().filter(|one| one.side == Side::Response);
        for one in completed.filter(|one| one.operation != Operation::Write) {
            let events = one.events.concat().replace("e-000", " ");
            lines.push(format!("{:?} {}{events}", one.operation, one.object));
        }
        lines.extend(meaning.changes.iter().map(|change| change.command.clone()));
        lines.extend(meaning.setback.iter().map(|setback| format!("{setback:?}").replace('"', "")));
    }
    lines.join(", ")
}

#[test]
fn all_clients_have_the_same_operations_however_their_traffic_is_split() {
    let expected = "Read db2.seen:* 1, Commit db2.seen:* 1, SET, Commit db2.seen:* 1, \
        Commit db2.seen:* 2, SET, INCRBY, Commit db2.seen:* 3, Commit db2.order:* 4, HSET, \
        Read db2.order:* 4";
    for client in ["py", "ioredis", "go"] {
        assert!((REDIS.recognises)(ToServer, &capture(&format!("redis-{client}"))[0].1));
        for size in [1, 7, usize::MAX] {
            let mut connection = Connection::new();
            let mut frames = Vec::new();
            for (direction, bytes) in capture(&format!("redis-{client}")) {
                frames.extend(bytes.chunks(size).flat_map(|part| connection.read(direction, part)));
            }
            assert_eq!(outcomes(&frames), expected, "{client}");
            let commits = frames.iter().filter(|one| one.meaning.requests(Operation::Commit));
            assert_eq!(commits.count(), 5, "a call after NOSCRIPT counts once: {client}");
            assert!(!connection.parser.has_open_work());
            assert!(frames.iter().all(|one| !format!("{:?}", one.meaning).contains("local-only")));
            let usage = connection.usage.lock();
            assert_eq!(usage.logins[0].password.as_deref(), Some("local-only"));
            assert_eq!(usage.tables["db2.seen:*"].fills, 1);
        }
    }
}

#[test]
fn each_response_is_paired_with_its_request() {
    for (requests, responses, expected) in [
        (";SET \"a:b c\" 1;", "+OK;", "Commit a:*, SET"),
        ("FCALL add 1 a;FCALL_RO get 1 b;", ":1;:1;", "Commit a, Read b"),
        ("MULTI;INCR a;EXEC;", "+OK;+QUEUED;*-1;", "RolledBack"),
        ("MULTI;INCR a;EXEC;", "+OK;+QUEUED;_;", "RolledBack"),
        ("MULTI;INCR a;DISCARD;", "+OK;+QUEUED;+OK;", "RolledBack"),
        ("MULTI;INCR a;EXEC;", "+OK;+QUEUED;*1;-WRONGTYPE x;", "Commit a, Error(WRONGTYPE)"),
        ("EVAL x 0;", "-PRIVATE text;", "Error(ERR)"),
        ("SETNX a 1;", ">2;+invalidate;*1;+a;|1;+k;+v;:0;", "Commit a"),
        ("SET a 1 NX GET;", "$-1;", "Commit a, SET"),
        ("LRANGE a 0 1;", "*2;$7;message;$2;;;", "Read a"),
        ("CLIENT REPLY SKIP;INCR a;GET b;", "_;", "Read b"),
        (
            "SUBSCRIBE a;UNSUBSCRIBE;DEL b;",
            "*3;+subscribe;+a;:1;*3;+message;+a;+x;*3;+unsubscribe;+a;:0;:0;",
            "Commit b",
        ),
    ] {
        let mut connection = Connection::new();
        connection.read_lines(ToServer, requests);
        assert_eq!(outcomes(&connection.read_lines(ToWorker, responses)), expected, "{requests}");
    }
}

#[test]
fn an_error_replaces_one_command_of_a_transaction_on_both_sides() {
    for (index, sent, responses, error) in [
        (1, "GET", "+OK;>1;+x;-ERR arguments;-EXECABORT x;", "-READONLY You"),
        (2, "DISCARD", "+OK;+QUEUED;+OK;", "-EXECABORT Transaction discarded because of: READONLY"),
    ] {
        let mut connection = Connection::new();
        let requests = connection.read_lines(ToServer, "MULTI;INCR a;EXEC;");
        assert!(connection.parser.has_open_work());
        let bytes = connection.parser.inject_sql_error(&requests[index].frame, SqlError::ReadOnly);
        assert_eq!(Command::parse(&bytes.expect("a request")).expect("a command").name, sent);
        let mut frames = connection.read_lines(ToWorker, responses);
        assert!(frames.iter().all(|one| !one.meaning.completes(Operation::Commit)));
        frames.retain(|one| one.frame.id == Some(SqlError::RESPONSE_ID));
        let [receipt] = frames.as_slice() else { panic!("{frames:?}") };
        assert!(receipt.frame.bytes.starts_with(error.as_bytes()));
        assert!(!connection.parser.has_open_work());
    }
}

#[test]
fn a_read_only_server_answers_reads_and_a_blocked_pop_is_idle() {
    let mut connection = Connection::new();
    let requests = connection.read_lines(ToServer, "GET a;BLPOP jobs 0;");
    assert_eq!(connection.parser.inject_sql_error(&requests[0].frame, SqlError::ReadOnly), None);
    assert!(!connection.parser.has_open_work());
}

#[test]
fn deep_and_huge_values_are_forwarded() {
    let mut connection = Connection::new();
    assert_eq!(connection.read_lines(ToWorker, &("*1;".repeat(50_000) + ":1;")).len(), 1);
    assert_eq!(connection.read_lines(ToServer, "*2;$18446744073709551615;").len(), 1);
    assert!(connection.parser.oversized_frame().is_some());
}

#[test]
fn other_text_protocols_are_not_taken_for_inline_commands() {
    assert!((REDIS.recognises)(ToServer, b"PING\r\n"));
    for line in ["GET / HTTP/1.1\r\n", "get a\r\n", "CONNECT\n", ""] {
        assert!(!(REDIS.recognises)(ToServer, line.as_bytes()), "{line}");
    }
}
