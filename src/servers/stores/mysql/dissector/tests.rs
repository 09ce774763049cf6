//! The captures are of real drivers with MySQL 9.6 and MariaDB 10.11, without their TLS layer.

use super::*;
use crate::servers::stores::capture;
use crate::servers::stores::mysql::{MYSQL, errors};
use crate::wire::ConnectionParser;
use crate::wire::operation::{InterceptedFrame, Side};

const DRIVERS: [&str; 6] = ["go", "jdbc", "jdbc-cursor", "mariadb-jdbc", "mysql2", "pymysql"];
const IDLE: u8 = 2;
const IN_TRANSACTION: u8 = 3;
const DEADLOCK: &[u8] = b"\xff\xbd\x04#40001Deadlock";
const LOCK_TIMEOUT: &[u8] = b"\xff\xb5\x04#HY000Lock wait timeout";

struct Connection {
    parser: ConnectionParser,
    writes: Arc<WriteCounts>,
}

fn ok(rows: u8, status: u8) -> [u8; 7] {
    [0, rows, 0, status, 0, 0, 0]
}

/// What the responses among these frames report.
fn outcomes(frames: &[InterceptedFrame]) -> String {
    let mut lines = Vec::new();
    for InterceptedFrame { meaning, .. } in frames {
        for one in meaning.operations.iter().filter(|one| one.side == Side::Response) {
            let events = one.events.concat().replace("e-000", " ");
            lines.push(format!("{:?} {}{events}", one.operation, one.object));
        }
        lines.extend(meaning.changes.iter().map(|one| format!("{} {}", one.command, one.table)));
        lines.extend(meaning.setback.iter().map(|setback| format!("{setback:?}").replace('"', "")));
    }
    lines.join(", ")
}

impl Connection {
    fn new() -> Self {
        let writes = Arc::new(WriteCounts::new("shop"));
        let dissector = Box::new(MysqlDissector::new(Arc::clone(&writes)));
        Self { parser: ConnectionParser::for_store(dissector), writes }
    }

    fn logged_in() -> Self {
        let mut connection = Self::new();
        connection.replay(&capture("mysql-go")[..2], usize::MAX);
        connection.respond(&[&ok(0, IDLE)]);
        connection
    }

    fn after_marker() -> Self {
        let mut connection = Self::logged_in();
        connection.query("BEGIN");
        connection.query("INSERT seen VALUES ('e-0001')");
        connection.respond(&[&ok(0, IN_TRANSACTION), &ok(1, IN_TRANSACTION)]);
        connection
    }

    fn pass(&mut self, direction: Direction, bytes: &[u8]) -> Vec<InterceptedFrame> {
        self.parser.feed(direction, bytes);
        self.parser.intercept(direction, &mut EventIndex::default())
    }

    fn replay(&mut self, reads: &[(Direction, Vec<u8>)], size: usize) -> Vec<InterceptedFrame> {
        let mut frames = Vec::new();
        for (direction, bytes) in reads {
            frames.extend(bytes.chunks(size).flat_map(|chunk| self.pass(*direction, chunk)));
        }
        frames
    }

    fn send(&mut self, payload: &[u8]) -> Frame {
        self.pass(Direction::ToServer, &packet::encode(0, payload)).remove(0).frame
    }

    fn query(&mut self, sql: &str) -> Frame {
        self.send(&[&[command::QUERY], sql.as_bytes()].concat())
    }

    fn respond(&mut self, payloads: &[&[u8]]) -> Vec<InterceptedFrame> {
        let bytes = Vec::from_iter(payloads.iter().flat_map(|payload| packet::encode(1, payload)));
        self.pass(Direction::ToWorker, &bytes)
    }

    /// Returns whether the server is told to roll back.
    fn inject(&mut self, request: &Frame, error: SqlError) -> bool {
        let sent = self.parser.inject_sql_error(request, error).expect("a replacement");
        sent.starts_with(&errors::query("ROLLBACK AND NO CHAIN NO RELEASE", Capabilities(0)))
    }

    fn write_counts(&self) -> Vec<u64> {
        self.writes.by_table().values().copied().collect()
    }
}

#[test]
fn the_same_work_has_the_same_operations_with_every_driver() {
    let expected = "Write seen 1, Write totals 1, Commit seen 1, INSERT seen, UPDATE totals, \
                    Error(23000), RolledBack, Read seen 1, Write seen 1, Commit seen 1, \
                    Write seen 2, Commit seen 2, INSERT seen";
    for driver in DRIVERS {
        let reads = capture(&format!("mysql-{driver}"));
        assert!((MYSQL.recognises)(reads[0].0, &reads[0].1), "{driver}");
        for read_size in [1, usize::MAX] {
            let mut connection = Connection::new();
            let frames = connection.replay(&reads, read_size);
            assert_eq!(outcomes(&frames), expected, "{driver}");
            assert_eq!(connection.write_counts(), [2, 1], "{driver}");
            assert!(!connection.parser.has_open_work(), "{driver}");
            let forwarded = frames.iter().flat_map(|one| &one.frame.bytes);
            assert!(forwarded.eq(reads.iter().flat_map(|(_, bytes)| bytes)), "{driver}");
        }
    }
}

#[test]
fn each_statement_of_a_query_gets_its_own_result() {
    let frames = Connection::new().replay(&capture("mysql-multi-statements"), usize::MAX);
    let expected = "Write book 1, Write totals 1, Commit book 1, \
                    Write seen 2, Commit seen 2, INSERT seen, Error(23000), \
                    Write seen, Commit seen, LOAD seen";
    assert_eq!(outcomes(&frames), expected);
}

#[test]
fn a_transaction_can_end_without_a_commit_statement() {
    for (sql, status, expected) in [
        ("BEGIN", IN_TRANSACTION, "Commit seen 1, INSERT seen"),
        ("CREATE TABLE t (a int)", IDLE, "Commit seen 1, Write schema, INSERT seen"),
    ] {
        let mut connection = Connection::after_marker();
        connection.query(sql);
        assert_eq!(outcomes(&connection.respond(&[&ok(0, status)])), expected);
    }
}

#[test]
fn a_deadlock_or_a_failed_commit_rolls_the_transaction_back() {
    for (sql, error, response) in [
        ("DELETE FROM t", SqlError::Deadlock, DEADLOCK),
        ("COMMIT", SqlError::StatementTimeout, LOCK_TIMEOUT),
    ] {
        let mut connection = Connection::after_marker();
        let request = connection.query(sql);
        assert!(connection.inject(&request, error));
        let frames = connection.respond(&[&ok(0, IDLE), response]);
        assert_eq!((frames.len(), frames[0].frame.id), (1, Some(SqlError::RESPONSE_ID)));
        assert_eq!(frames[0].frame.events, ["e-0001"]);
        connection.query("COMMIT");
        assert_eq!(outcomes(&connection.respond(&[&ok(0, IDLE)])), "");
    }
}

#[test]
fn a_lock_timeout_fails_only_its_statement_in_a_pipeline() {
    let mut connection = Connection::after_marker();
    let requests = ["DELETE FROM a", "DELETE FROM b", "COMMIT"].map(|sql| connection.query(sql));
    assert!(!connection.inject(&requests[1], SqlError::StatementTimeout));
    let frames = connection.respond(&[&ok(1, IN_TRANSACTION), LOCK_TIMEOUT, &ok(0, IDLE)]);
    assert_eq!(outcomes(&frames), "Write a 1, Error(1205), Commit seen 1, INSERT seen, DELETE a");
    assert_eq!(Vec::from_iter(frames.iter().map(|one| one.frame.id)), [None, Some(0), None]);
}

#[test]
fn a_deadlock_is_not_confirmed_if_the_server_refuses_to_roll_back() {
    let mut connection = Connection::after_marker();
    let request = connection.query("DELETE FROM t");
    connection.inject(&request, SqlError::Deadlock);
    assert_eq!(connection.respond(&[b"\xff\x77\x05#XAE07", DEADLOCK])[0].frame.id, None);
}

#[test]
fn the_server_gets_the_types_of_a_replaced_execution_with_the_next() {
    let with_types = b"\x17\x01\0\0\0\0\x01\0\0\0\0\x01\xfe\0\x06e-0001";
    let without_types = b"\x17\x01\0\0\0\0\x01\0\0\0\0\0\x06e-0001";
    let mut connection = Connection::logged_in();
    connection.send(b"\x16INSERT seen VALUES (?)");
    connection.respond(&[b"\0\x01\0\0\0\0\0\x01\0\0\0\0", b"\x03def"]);
    let request = connection.send(with_types);
    connection.inject(&request, SqlError::StatementTimeout);
    assert_eq!(connection.respond(&[&ok(0, IDLE), LOCK_TIMEOUT]).len(), 1);
    assert_eq!(connection.send(without_types).bytes, packet::encode(0, with_types));
    assert_eq!(connection.send(without_types).bytes, packet::encode(0, without_types));
}

#[test]
fn each_row_of_a_bulk_execution_has_its_event() {
    let mut connection = Connection::logged_in();
    connection.send(b"\x16INSERT seen VALUES (?, ?)");
    let bulk = b"\xfa\xff\xff\xff\xff\x80\0\x03\0\xfd\0\x01\0\x06e-0001\0\x82\x0e\x80\x69\x01";
    assert_eq!(connection.send(bulk).events, ["e-0001", "e-0002"]);
}

#[test]
fn only_the_commit_of_a_poll_that_found_work_has_rows() {
    let mut connection = Connection::logged_in();
    for rows in [0, 1] {
        connection.query("UPDATE jobs SET leased = 1 WHERE NOT leased LIMIT 1");
        assert_eq!(connection.respond(&[&ok(rows, IDLE)])[0].meaning.commits_rows, rows > 0);
    }
}
