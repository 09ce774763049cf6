//! Tests `stats` with responses recorded from live servers, and with malformed text.

use super::*;

fn internal(last: &str, ledgers: &[(u64, i64)], cursors: &[(&str, &str, &str)]) -> InternalStats {
    InternalStats {
        number_of_entries: 0,
        last_confirmed_entry: last.to_owned(),
        ledgers: ledgers
            .iter()
            .map(|(ledger_id, entries)| Ledger { ledger_id: *ledger_id, entries: *entries })
            .collect(),
        cursors: cursors
            .iter()
            .map(|(name, mark, ranges)| {
                let text = CursorStats {
                    mark_delete_position: (*mark).to_owned(),
                    individually_deleted_messages: (*ranges).to_owned(),
                };
                ((*name).to_owned(), text)
            })
            .collect(),
        compacted_ledger: CompactedLedger { entries: -1 },
    }
}

fn acknowledged(cursor: &Cursor, id: (u64, i64)) -> bool {
    cursor.acknowledges(&format!("t/{}:{}", id.0, id.1).parse().unwrap())
}

#[test]
fn a_recorded_response_is_parsed() {
    let response = r#"{"entriesAddedCounter":10,"numberOfEntries":10,"lastConfirmedEntry":"3:9",
        "ledgers":[{"ledgerId":3,"entries":0,"size":0,"offloaded":false}],
        "cursors":{"billing":{"markDeletePosition":"3:1","readPosition":"3:10",
        "individuallyDeletedMessages":"[(3:2..3:3],(3:4..3:5]]","state":"Open"}},
        "compactedLedger":{"ledgerId":-1,"entries":-1}}"#;
    let internal: InternalStats = serde_json::from_str(response).unwrap();
    assert_eq!(internal.entry_ids().unwrap().len(), 10);
    let cursor = cursor(&internal, "billing").unwrap();
    let acked: Vec<i64> = (0..10).filter(|entry| acknowledged(&cursor, (3, *entry))).collect();
    assert_eq!(acked, [0, 1, 3, 5]);
    assert_eq!(super::cursor(&internal, "audit").unwrap(), Cursor::Absent);
}

#[test]
fn the_open_ledger_ends_at_the_last_confirmed_entry() {
    let entries = |last, ledgers: &[_]| internal(last, ledgers, &[]).entry_ids().unwrap();
    assert_eq!(entries("3:-1", &[(3, 0)]), []);
    assert_eq!(entries("3:1", &[(3, 0)]), [(3, 0), (3, 1)]);
    // After an unload: the previous ledger is closed, and the open one is empty.
    assert_eq!(entries("3:1", &[(3, 2), (8, 0)]), [(3, 0), (3, 1)]);
    // After unload and trim: only the empty one is left.
    assert_eq!(entries("7:2", &[(8, 0)]), []);
    assert_eq!(entries("9:0", &[(3, 1), (9, 0)]), [(3, 0), (9, 0)]);
}

#[test]
fn ranges_with_open_and_closed_bounds_are_parsed() {
    for (text, expected) in [
        ("[]", vec![]),
        ("[(3:2..3:3],(3:4..4:5]]", vec![((3, 2), (3, 3)), ((3, 4), (4, 5))]),
        ("[[3:2..3:3]]", vec![((3, 1), (3, 3))]),
        ("[(3:-1..3:3), (5:1..5:2]]", vec![((3, -1), (3, 2)), ((5, 1), (5, 2))]),
    ] {
        assert_eq!(parse_ranges(text), Ok(expected));
    }
}

#[test]
fn malformed_ranges_are_an_error() {
    for text in [
        "",
        "[",
        "]",
        "null",
        "[(3:2..3:3]",
        "[(3:2..3:3],]",
        "[(3:2..3:3](3:4..3:5]]",
        "[(3:2,3:3]]",
        "[(3..4]]",
        "[(a:b..c:d]]",
        "[(3:2..3:3]] trailing",
        "[(99999999999999999999:0..1:1]]",
        "[ü(3:2..3:3]]",
    ] {
        assert!(parse_ranges(text).is_err(), "{text:?}");
    }
}

#[test]
fn a_malformed_position_is_an_error() {
    assert_eq!(parse_position("3:-1"), Ok((3, -1)));
    for text in ["", "3", ":", "3:", "-1:-1", "3:-2", "3:1:2", "3:9223372036854775807", " 3:1"] {
        assert!(parse_position(text).is_err(), "{text:?}");
    }
}

#[test]
fn partitions_do_not_acknowledge_for_each_other() {
    // Partition 0 has ledgers 4 and 7, partition 1 has 5; 6 was trimmed.
    let first = internal("7:4", &[(4, 3), (7, 0)], &[("s", "7:1", "[(7:2..7:3]]")]);
    let second = internal("5:9", &[(5, 0)], &[("s", "5:-1", "[(5:4..5:6]]")]);
    let cursor = partitioned_cursor(&[first, second], "s").unwrap();
    for id in [(2, 0), (4, 0), (4, 2), (7, 0), (7, 1), (7, 3), (5, 5), (5, 6), (6, 0)] {
        assert!(acknowledged(&cursor, id), "{id:?}");
    }
    for id in [(7, 2), (7, 4), (5, 0), (5, 4), (5, 7), (8, 0)] {
        assert!(!acknowledged(&cursor, id), "{id:?}");
    }
}

#[test]
fn a_position_left_on_a_trimmed_ledger_still_counts() {
    let first = internal("7:4", &[(7, 0)], &[("s", "3:9", "[]")]);
    let second = internal("8:1", &[(8, 0)], &[("s", "8:0", "[]")]);
    let cursor = partitioned_cursor(&[first, second], "s").unwrap();
    assert!(acknowledged(&cursor, (3, 9)) && acknowledged(&cursor, (8, 0)));
    assert!(!acknowledged(&cursor, (7, 0)) && !acknowledged(&cursor, (8, 1)));
}

#[test]
fn a_cursor_that_one_partition_lacks_is_absent() {
    let first = internal("7:4", &[(7, 0)], &[("s", "7:1", "[]")]);
    let second = internal("8:1", &[(8, 0)], &[]);
    assert_eq!(partitioned_cursor(&[first, second], "s").unwrap(), Cursor::Absent);
}

#[test]
fn readers_are_neither_listed_nor_counted() {
    let text = r#"{"msgInCounter": 5, "msgOutCounter": 17, "subscriptions": {
        "billing": {"msgBacklog": 0, "msgOutCounter": 7},
        "ackproof.reader.1": {"msgBacklog": 5, "msgOutCounter": 5}}}"#;
    let stats = serde_json::from_str::<TopicStats>(text).unwrap().without_readers();
    assert_eq!((stats.subscriptions.len(), stats.messages_out()), (1, 7));
}
