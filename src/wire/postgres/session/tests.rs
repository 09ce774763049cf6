//! Plays messages through a session, and checks the operations and events of its frames.

use super::*;

/// Parses messages such as `>Qselect 1|`, in which `|` is a zero byte.
fn frames(messages: &[&str]) -> Vec<ParsedFrame> {
    let mut session = Session::default();
    let parse = |message: &&str| {
        let bytes = message.replace('|', "\0").into_bytes();
        match bytes[0] {
            b'>' => session.request(bytes[1], &bytes[2..], &EventIndex::default()),
            _ => Some(session.response(bytes[1], &bytes[2..], &EventIndex::default())),
        }
    };
    messages.iter().filter_map(parse).collect()
}

fn ordinals(events: &[String]) -> String {
    events.concat().replace("e-000", "")
}

/// Lists the frames with events.
fn play(messages: &[&str]) -> String {
    let with_events = frames(messages).into_iter().filter(|frame| !frame.events.is_empty());
    let lines = with_events.map(|frame| format!("{} {}", frame.kind, ordinals(&frame.events)));
    lines.collect::<Vec<_>>().join(", ")
}

fn operations(messages: &[&str], side: Side) -> Vec<String> {
    let all = frames(messages).into_iter().flat_map(|frame| frame.meaning.operations);
    all.filter(|one| one.side == side)
        .map(|one| format!("{:?} {} {}", one.operation, one.object, ordinals(&one.events)))
        .collect()
}

#[test]
fn the_commit_of_a_batch_is_named_for_each_event() {
    let batch = [
        ">Qbegin; insert into orders values ('e-0001')|",
        ">Qupdate totals set n = n + 1|",
        ">Qinsert into refunds values ('e-0002')|",
        ">Qcommit|",
    ];
    let writes = ["Write orders 1", "Write totals 1", "Write refunds 2"];
    let expected = [&writes[..], &["Commit orders 1", "Commit refunds 2"]].concat();
    assert_eq!(operations(&batch, Side::Request), expected);
}

#[test]
fn a_commit_and_its_response_have_the_statement_of_the_first_write() {
    let messages = [">Qbegin; insert into a values (1)|", ">Qdelete from b|", ">Qcommit|"];
    let responses = ["<CBEGIN|", "<CINSERT 0 1|", "<ZT", "<CDELETE 1|", "<ZT", "<CCOMMIT|", "<ZI"];
    let frames = frames(&[&messages[..], &responses].concat());
    let all = frames.into_iter().flat_map(|frame| frame.meaning.operations);
    let commits = all.filter(|one| one.operation == crate::names::interaction::Operation::Commit);
    let statements = Vec::from_iter(commits.map(|commit| commit.statement));
    assert_eq!(statements, ["begin; insert into a values (?)"; 2]);
}

#[test]
fn a_statement_of_a_long_transaction_names_only_its_own_event() {
    let count = EVENTS_MAX + 1;
    let mut messages =
        [">Qbegin|", ">Ps|insert into orders values ($1)|"].map(String::from).to_vec();
    for ordinal in 1..=count {
        messages.extend([format!(">B|s|e-{ordinal:04}"), String::from(">E|"), String::from(">S")]);
    }
    messages.push(String::from(">Qcommit|"));
    let frames = frames(&Vec::from_iter(messages.iter().map(String::as_str)));
    let executes = Vec::from_iter(frames.iter().filter(|frame| frame.kind == "Execute"));
    assert_eq!(executes[1].events, ["e-0001", "e-0002"]);
    assert_eq!(executes[count - 1].events, [format!("e-{count}")]);
    assert_eq!(frames.last().expect("the commit").events.len(), EVENTS_MAX);
}

#[test]
fn closed_statements_do_not_displace_a_cached_one() {
    let mut messages = vec![String::from(">Ps9|insert into orders values ($1)|")];
    for number in 0..2 * OPEN_MAX {
        messages.push(format!(">Ps1{number}|select 1|"));
        messages.push(format!(">CSs1{number}|"));
    }
    messages.extend([">B|s9|e-0007", ">E|"].map(String::from));
    let messages = Vec::from_iter(messages.iter().map(String::as_str));
    assert_eq!(operations(&messages, Side::Request).first().expect("a write"), "Write orders 7");
}

#[test]
fn the_commit_of_a_claim_has_the_returned_events() {
    let claim = ">Qbegin; update jobs set leased = true returning id|";
    let last_commit = |requests: &[&str]| {
        let messages = [requests, &["<De-0007", "<ZT", ">Qcommit|"]].concat();
        operations(&messages, Side::Request).pop().unwrap_or_default()
    };
    assert_eq!(last_commit(&[claim]), "Commit jobs 7");
    assert_eq!(last_commit(&[claim, ">Qcommit|", claim]), "Commit jobs ");
    assert_eq!(last_commit(&[claim, "<ZT", ">Qselect id from jobs|"]), "Commit jobs ");
}

#[test]
fn a_claim_is_also_a_plain_commit_without_events() {
    let claim = ">Qbegin; update jobs set leased = true returning id|";
    let frames = frames(&[claim, "<De-0007", "<ZT", ">Qcommit|"]);
    let commits = frames[3].meaning.operations.iter();
    let commits = Vec::from_iter(commits.map(|one| (one.method.as_str(), one.events.len())));
    assert_eq!(commits, [("", 0), ("CLAIM", 1)]);
}

#[test]
fn a_fallback_names_a_commit_only_without_another_write() {
    let staged = ">Qbegin; truncate staging; insert into t values ('e-0007'); commit|";
    let expected = ["Write staging 7", "Write t 7", "Commit t 7"];
    assert_eq!(operations(&[staged], Side::Request), expected);
    let call = ">Qselect 1 + book('e-0007')|";
    assert_eq!(operations(&[call], Side::Request), ["Write book 7", "Commit book 7"]);
}

#[test]
fn only_a_successful_request_is_completed() {
    let insert = ">Qinsert into t values ('e-0007')|";
    let completed = operations(&[insert, "<CINSERT 0 1|", "<ZI"], Side::Response);
    assert_eq!(completed, ["Write t 7", "Commit t 7"]);
    assert!(operations(&[insert, "<Eduplicate key", "<ZI"], Side::Response).is_empty());
}

#[test]
fn a_savepoint_gets_no_error_and_a_query_no_read_only_error() {
    use crate::wire::SqlError::{Deadlock, ReadOnly};
    let requests = [">Qrollback to a|", ">Qselect 1 from t|", ">Qdelete from t|"];
    let possible: Vec<_> = frames(&requests)
        .iter()
        .map(|frame| [Deadlock, ReadOnly].map(|error| frame.meaning.can_get(error)))
        .collect();
    assert_eq!(possible, [[false, false], [true, false], [true, true]]);
}

#[test]
fn an_autocommit_write_commits_at_its_sync() {
    let insert = [">P|insert into t values ('e-0007')|", ">B||", ">E|", ">S"];
    let sent = "Bind 7, Execute 7, Sync+Commit 7";
    assert_eq!(
        play(&[&insert[..], &["<CINSERT 0 1|", "<ZI"]].concat()),
        format!("{sent}, CommandComplete 7, ReadyForQuery+CommitComplete 7")
    );
    assert_eq!(play(&[&insert[..], &["<Eduplicate key", "<ZI"]].concat()), sent);
}

#[test]
fn each_transaction_lists_an_event_once() {
    let query = ">Qcall p('e-0002', 'e-0001', 'e-0002')|";
    assert_eq!(play(&[query, query]), "Query+Commit 21, Query+Commit 21");
}

#[test]
fn a_read_commits_nothing() {
    let frames = play(&[">Qselect 1 from t where id = 'e-0007'|", "<CSELECT 1|", "<ZI"]);
    assert_eq!(frames, "Query 7, CommandComplete 7");
}

#[test]
fn one_query_can_hold_a_whole_transaction() {
    let query = ">Qbegin; insert into t values ('e-0007'); /* done */ commit|";
    assert_eq!(play(&[query, "<CCOMMIT|", "<ZI"]), "Query+Commit 7, CommitComplete 7");
}

#[test]
fn pipelined_transactions_keep_their_own_events() {
    let first = ">Qcall p('e-0001')|";
    let second = ">Qbegin; call p('e-0002')|";
    assert_eq!(
        play(&[first, second, "<ZI", "<ZT", ">Qcommit|"]),
        "Query+Commit 1, Query+Begin 2, ReadyForQuery+CommitComplete 1, Commit 2"
    );
}

#[test]
fn copy_commits_after_its_rows() {
    assert_eq!(
        play(&[">Qcopy t from stdin|", "<G", ">de-0001\ne-0002\n", ">c", "<ZI"]),
        "CopyData 12, CopyDone+Commit 12, ReadyForQuery+CommitComplete 12"
    );
    assert_eq!(
        play(&[">P|copy t from stdin|", ">B||", ">E|", ">S", "<G", ">de-0001", ">c", ">S"]),
        "CopyData 1, CopyDone 1, Sync+Commit 1"
    );
}

#[test]
fn only_the_commit_of_a_poll_that_found_work_has_rows() {
    let has_rows = |messages: &[&str]| frames(messages).iter().any(|one| one.meaning.commits_rows);
    let poll = ">Qupdate jobs set leased = true|";
    assert!(has_rows(&[poll, "<CUPDATE 10|", "<ZI"]));
    assert!(has_rows(&[">Qselect * from next_job()|", "<CSELECT 1|", "<ZI"]));
    assert!(!has_rows(&[poll, "<CUPDATE 0|", "<ZI"]));
    assert!(!has_rows(&[poll, "<CUPDATE 1|", "<Econflict", "<ZI", poll, "<CUPDATE 0|", "<ZI"]));
}
