//! Follows the transactions of one connection: which request commits, and for which events.
//! Clients pipeline requests, so each response is matched to its own request.

use std::collections::{BTreeMap, HashSet, VecDeque};

use super::sql::{Verb, verbs};
use super::{ANSWERS, QUESTIONS, ids, name};
use crate::wire::Content;
use crate::wire::fields::until_zero;

/// Bounds on the events of a transaction, and on statements, portals and unanswered requests.
const EVENTS_MAX: usize = 1 << 12;
const OPEN_MAX: usize = 1 << 10;

/// Frames that begin or end a transaction. `A+B` answers to both names.
pub(super) const KINDS: [&str; 11] = [
    "Begin",
    "Commit",
    "Rollback",
    "BeginComplete",
    "CommitComplete",
    "RollbackComplete",
    "Query+Begin",
    "Query+Commit",
    "Sync+Commit",
    "CopyDone+Commit",
    "ReadyForQuery+CommitComplete",
];

#[derive(Debug, Default)]
pub(super) struct Session {
    statements: BTreeMap<Vec<u8>, Prepared>,
    portals: BTreeMap<Vec<u8>, Vec<Verb>>,
    /// Events that the open transaction has mentioned.
    events: Vec<String>,
    /// An index of `events`, which the first mention of a transaction resets.
    mentioned: HashSet<String>,
    /// Between `BEGIN` and `COMMIT`.
    in_block: bool,
    has_written: bool,
    /// The letter of the request that started a COPY which has not ended.
    copying: Option<u8>,
    unanswered: VecDeque<Request>,
}

#[derive(Debug, Clone, Default)]
struct Prepared {
    verbs: Vec<Verb>,
    events: Vec<String>,
}

#[derive(Debug)]
struct Request {
    /// An `Execute` is answered by `CommandComplete`, the others by `ReadyForQuery`.
    is_execute: bool,
    commits_implicitly: bool,
    events: Vec<String>,
}

impl Session {
    pub(super) fn request(&mut self, letter: u8, mut body: &[u8]) -> Option<Content> {
        let plain = name(QUESTIONS, letter);
        Some(match letter {
            b'Q' => self.query(until_zero(&mut body)?),
            b'P' => {
                let (name, sql) = (until_zero(&mut body)?, until_zero(&mut body)?);
                let events = ids::find(sql).take(EVENTS_MAX).collect();
                remember(&mut self.statements, name, Prepared { verbs: verbs(sql), events });
                Content::of(plain)
            }
            b'B' => {
                let (portal, statement) = (until_zero(&mut body)?, until_zero(&mut body)?);
                let prepared = self.statements.get(statement).cloned().unwrap_or_default();
                remember(&mut self.portals, portal, prepared.verbs);
                self.mention(prepared.events.into_iter().chain(ids::find(body)));
                about(plain, &self.events)
            }
            b'E' => self.execute(until_zero(&mut body)?),
            b'd' => {
                self.mention(ids::find(body));
                about(plain, &self.events)
            }
            b'c' | b'f' => self.end_copy(letter),
            // The server ignores a Sync during COPY.
            b'S' if self.copying.is_none() => match self.sync() {
                (true, events) => about("Sync+Commit", &events),
                (false, _) => Content::of(plain),
            },
            _ => Content::of(plain),
        })
    }

    pub(super) fn response(&mut self, letter: u8, body: &[u8]) -> Content {
        let plain = name(ANSWERS, letter);
        match letter {
            b'C' | b'I' | b's' => {
                let kind = match verbs(body)[..] {
                    [Verb::Begin] => "BeginComplete",
                    [Verb::Commit] => "CommitComplete",
                    [Verb::Rollback] => "RollbackComplete",
                    _ => plain,
                };
                let content = about(kind, self.unanswered.front().map_or(&[], |r| &r.events));
                self.unanswered.pop_front_if(|request| request.is_execute);
                return content;
            }
            b'E' => {
                self.copying = None;
                match self.unanswered.iter_mut().find(|request| !request.is_execute) {
                    Some(request) => request.commits_implicitly = false,
                    None => self.has_written = false,
                }
            }
            b'Z' => {
                // After an error the server skips every Execute up to the Sync.
                while self.unanswered.pop_front_if(|request| request.is_execute).is_some() {}
                let request = self.unanswered.pop_front();
                if self.unanswered.is_empty() {
                    if self.in_block && body == b"I" {
                        self.events.clear();
                        self.has_written = false;
                    }
                    self.in_block = body != b"I";
                }
                if let Some(request) = request.filter(|request| request.commits_implicitly) {
                    return about("ReadyForQuery+CommitComplete", &request.events);
                }
            }
            _ => {}
        }
        Content::of(plain)
    }

    fn query(&mut self, sql: &[u8]) -> Content {
        self.mention(ids::find(sql));
        let verbs = verbs(sql);
        self.apply(b'Q', &verbs);
        if self.copying.is_some() {
            return about("Query", &self.events);
        }
        let (commits_implicitly, events) = self.sync();
        let kind = match control(&verbs) {
            Some(kind) => kind,
            None if commits_implicitly || verbs.contains(&Verb::Commit) => "Query+Commit",
            None if verbs.contains(&Verb::Begin) => "Query+Begin",
            None => "Query",
        };
        if matches!(kind, "Commit" | "Rollback") {
            self.events.clear();
        }
        about(kind, &events)
    }

    fn execute(&mut self, portal: &[u8]) -> Content {
        let verbs = self.portals.get(portal).cloned().unwrap_or_default();
        self.apply(b'E', &verbs);
        let events = self.events.clone();
        let content = about(control(&verbs).unwrap_or("Execute"), &events);
        self.expect(Request { is_execute: true, commits_implicitly: false, events });
        if matches!(verbs.first(), Some(Verb::Commit | Verb::Rollback)) {
            self.events.clear();
        }
        content
    }

    fn end_copy(&mut self, letter: u8) -> Content {
        let plain = name(QUESTIONS, letter);
        self.has_written = letter == b'c';
        if self.copying.take() == Some(b'Q') {
            let (commits, events) = self.sync();
            return about(if commits { "CopyDone+Commit" } else { plain }, &events);
        }
        if let Some(request) = self.unanswered.back_mut() {
            request.events.clone_from(&self.events);
        }
        about(plain, &self.events)
    }

    fn apply(&mut self, letter: u8, verbs: &[Verb]) {
        for verb in verbs {
            match verb {
                Verb::Begin => self.in_block = true,
                Verb::Commit | Verb::Rollback => (self.in_block, self.has_written) = (false, false),
                Verb::Write => self.has_written = true,
                Verb::CopyIn => self.copying = Some(letter),
                Verb::Other => {}
            }
        }
    }

    /// Ends a query cycle. Returns whether that commits a write, and the transaction's events.
    fn sync(&mut self) -> (bool, Vec<String>) {
        let (commits_implicitly, events) = match self.in_block {
            true => (false, self.events.clone()),
            false => (std::mem::take(&mut self.has_written), std::mem::take(&mut self.events)),
        };
        self.expect(Request { is_execute: false, commits_implicitly, events: events.clone() });
        (commits_implicitly, events)
    }

    fn expect(&mut self, request: Request) {
        if self.unanswered.len() == OPEN_MAX {
            self.unanswered.pop_front();
        }
        self.unanswered.push_back(request);
    }

    fn mention(&mut self, events: impl Iterator<Item = String>) {
        if self.events.is_empty() {
            self.mentioned.clear();
        }
        for event in events {
            if self.events.len() < EVENTS_MAX && self.mentioned.insert(event.clone()) {
                self.events.push(event);
            }
        }
    }
}

/// The name of a request that only begins or ends a transaction.
fn control(verbs: &[Verb]) -> Option<&'static str> {
    match verbs {
        [Verb::Begin] => Some("Begin"),
        [Verb::Commit] | [Verb::Commit, Verb::Begin] => Some("Commit"),
        [Verb::Rollback, ..] if !verbs.contains(&Verb::Write) => Some("Rollback"),
        _ => None,
    }
}

fn about(kind: &str, events: &[String]) -> Content {
    Content { events: events.to_vec(), ..Content::of(kind) }
}

fn remember<T>(named: &mut BTreeMap<Vec<u8>, T>, name: &[u8], value: T) {
    if named.len() == OPEN_MAX && !named.contains_key(name) {
        named.pop_last();
    }
    named.insert(name.to_vec(), value);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays messages such as `>Qselect 1|` (`|` is a zero byte); lists the frames with events.
    fn play(messages: &[&str]) -> String {
        let mut session = Session::default();
        let frames = messages.iter().filter_map(|message| {
            let bytes = message.replace('|', "\0").into_bytes();
            let content = match bytes[0] {
                b'>' => session.request(bytes[1], &bytes[2..])?,
                _ => session.response(bytes[1], &bytes[2..]),
            };
            let events = content.events.concat().replace("e-000", "");
            (!events.is_empty()).then(|| format!("{} {events}", content.kind))
        });
        frames.collect::<Vec<_>>().join(", ")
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
        let (first, second) = (">Qcall p('e-0001')|", ">Qbegin; call p('e-0002')|");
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
}
