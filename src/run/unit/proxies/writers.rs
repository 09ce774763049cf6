//! Completes PostgreSQL's audit records from the traffic. The server cannot tell the services that
//! share a login apart, and does not know the ids that an API has generated.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::evidence::event::{CommittedWrite, Process};
use crate::names::interaction::Operation;
use crate::wire::operation::{Meaning, Side};

/// Beyond this, commits keep the events that their rows name.
const MAX_COMMITS: usize = 1 << 16;

#[derive(Debug, Default)]
pub(crate) struct Writers(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// By the backend's pid and the time of the login, because a restarted server reuses pids.
    clients: BTreeMap<(i32, u64), Process>,
    commits: Vec<CommitRequest>,
}

#[derive(Debug)]
struct CommitRequest {
    process: Process,
    sent_us: u64,
    /// One that the transaction has written, in lower case and without its schema.
    table: String,
    events: Vec<String>,
}

impl CommitRequest {
    fn may_have_caused(&self, write: &CommittedWrite) -> bool {
        let mut tables = write.changes.iter().filter_map(|change| change.rsplit([' ', '.']).next());
        write.process.as_ref() == Some(&self.process)
            && self.sent_us <= write.committed_us
            && tables.any(|table| table.trim_matches('"').eq_ignore_ascii_case(&self.table))
    }
}

impl Writers {
    pub(super) fn note_login(&self, now_us: u64, process: &Process, backend_pid: i32) {
        self.0.lock().clients.insert((backend_pid, now_us), process.clone());
    }

    pub(super) fn note_commits(&self, now_us: u64, process: &Process, meaning: &Meaning) {
        for request in meaning.operations.iter().filter(|one| one.side == Side::Request) {
            let commits = &mut self.0.lock().commits;
            if request.operation == Operation::Commit && commits.len() < MAX_COMMITS {
                commits.push(CommitRequest {
                    process: process.clone(),
                    sent_us: now_us,
                    table: request.object.clone(),
                    events: request.events.clone(),
                });
            }
        }
    }

    /// Returns one write for each event of the transaction.
    pub(crate) fn complete(
        &self,
        mut write: CommittedWrite,
        backend_pid: i32,
    ) -> Vec<CommittedWrite> {
        let state = self.0.lock();
        let mut logins = state.clients.range((backend_pid, 0)..=(backend_pid, write.committed_us));
        write.process = write.process.or_else(|| Some(logins.next_back()?.1.clone()));
        if !write.event.is_empty() || state.commits.len() == MAX_COMMITS {
            return vec![write];
        }
        let request = state.commits.iter().rfind(|request| request.may_have_caused(&write));
        let Some(request) = request.filter(|request| !request.events.is_empty()) else {
            return vec![write];
        };
        let events = request.events.iter().cloned();
        events.map(|event| CommittedWrite { event, ..write.clone() }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::operation::FrameOperation;

    #[test]
    fn a_write_gets_the_client_of_its_backend_and_the_events_of_its_commit() {
        let process = |worker: &str| Process { worker: worker.to_owned(), incarnation: 1 };
        let writers = Writers::default();
        writers.note_login(1, &process("billing"), 70);
        writers.note_login(50, &process("relay"), 70);
        for (now_us, table, event) in [(10, "inbox", "e-0001"), (11, "log", "e-0002")] {
            let commit = FrameOperation::new(Operation::Commit, Side::Request, &[event.into()]);
            let meaning = Meaning::from_iter([FrameOperation { object: table.into(), ..commit }]);
            writers.note_commits(now_us, &process("billing"), &meaning);
        }
        let complete = |committed_us, backend_pid| {
            let changes = vec![String::from("INSERT shop.inbox")];
            let write =
                CommittedWrite { event: String::new(), process: None, committed_us, changes };
            let write = writers.complete(write, backend_pid).remove(0);
            (write.process, write.event)
        };
        assert_eq!(complete(12, 70), (Some(process("billing")), String::from("e-0001")));
        assert_eq!(complete(9, 70), (Some(process("billing")), String::new()));
        assert_eq!(complete(60, 70), (Some(process("relay")), String::new()));
        assert_eq!(complete(12, 71), (None, String::new()));
    }
}
