//! Tells the requests of an unknown protocol apart by a common verb near their start. Only listed
//! words are used, so no value can reach a scenario's name.

use crate::names::interaction::Operation;

/// Leaves room for a binary header.
const SEARCHED_BYTES: usize = 64;
const WRITES: &str = "insert update upsert delete replace merge put set add cas append incr decr \
    pub publish commit findAndModify bulkWrite commitTransaction";
const READS: &str = "select find get gets count distinct aggregate getMore";
const SESSION: &str = "ping pong heartbeat noop hello isMaster buildInfo auth authenticate \
    saslStart saslContinue endSessions killCursors quit";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    Work(Operation, &'static str),
    /// The request opens, checks or closes the connection.
    Session,
}

pub(super) fn find(request: &[u8]) -> Option<Verb> {
    let start = &request[..request.len().min(SEARCHED_BYTES)];
    let words = start.split(|byte| !byte.is_ascii_alphabetic());
    words.filter(|word| !word.is_empty()).find_map(|word| {
        let find_in = |list: &'static str| {
            list.split(' ').find(|verb| verb.as_bytes().eq_ignore_ascii_case(word))
        };
        let write = find_in(WRITES).map(|verb| Verb::Work(Operation::Call, verb));
        let read = find_in(READS).map(|verb| Verb::Work(Operation::Read, verb));
        write.or(read).or(find_in(SESSION).map(|_| Verb::Session))
    })
}
