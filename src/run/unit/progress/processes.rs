//! Tracks each process of a unit: its protocol handshake, partitions, activity, signals and exit.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::UnitProgress;
use crate::checks::spec::kill::SIGKILL;
use crate::evidence::event::{Exit, Process};

#[derive(Debug, Default)]
pub(super) struct ProcessTable {
    /// The start time of each running process that has not sent `hello` yet.
    awaiting_hello: BTreeMap<Process, Instant>,
    ready: BTreeSet<Process>,
    /// The assigned partitions, as each process reports them.
    partitions: BTreeMap<Process, BTreeSet<String>>,
    publish_results: BTreeMap<Process, u64>,
    statements: BTreeMap<Process, u64>,
    /// Each process that has sent `bye`, with the error in that message.
    byes: BTreeMap<Process, Option<String>>,
    signals: BTreeMap<Process, i32>,
    exits: BTreeMap<Process, Exit>,
}

impl UnitProgress {
    pub(crate) fn expect_hello(&self, process: Process) {
        self.lock().processes.awaiting_hello.insert(process, Instant::now());
    }

    pub(crate) fn note_hello(&self, process: &Process) {
        self.lock().processes.awaiting_hello.remove(process);
    }

    pub(crate) fn awaits_hello(&self, process: &Process) -> bool {
        self.lock().processes.awaiting_hello.contains_key(process)
    }

    /// A process that has not sent `hello` within `timeout` of its start.
    pub(crate) fn overdue_hello(&self, timeout: Duration) -> Option<Process> {
        let awaiting_hello = &self.lock().processes.awaiting_hello;
        let overdue = awaiting_hello.iter().find(|(_, started)| started.elapsed() > timeout);
        overdue.map(|(process, _)| process.clone())
    }

    /// If so, the process's output is no protocol message but comes from its runtime: a JVM that
    /// is stopped during start-up writes to standard output.
    pub(crate) fn was_signalled_before_hello(&self, process: &Process) -> bool {
        let processes = &self.lock().processes;
        processes.awaiting_hello.contains_key(process) && processes.signals.contains_key(process)
    }

    /// Notes that a process has connected and subscribed.
    pub(crate) fn note_ready(&self, process: Process) {
        self.lock().processes.ready.insert(process);
    }

    pub(crate) fn is_ready(&self, process: &Process) -> bool {
        self.lock().processes.ready.contains(process)
    }

    /// Notes that partitions were assigned to a process, or that they were revoked or lost.
    pub(crate) fn note_rebalance(&self, process: &Process, change: &str, partitions: &[String]) {
        let mut state = self.lock();
        let assigned = state.processes.partitions.entry(process.clone()).or_default();
        match change {
            "assigned" => assigned.extend(partitions.iter().cloned()),
            _ => assigned.retain(|partition| !partitions.contains(partition)),
        }
    }

    pub(crate) fn has_partitions(&self, process: &Process) -> bool {
        self.lock().processes.partitions.get(process).is_some_and(|assigned| !assigned.is_empty())
    }

    /// Counts a publish result, whatever its outcome. Returns whether it is the process's first.
    pub(crate) fn count_publish_result(&self, process: &Process) -> bool {
        let mut state = self.lock();
        let count = state.processes.publish_results.entry(process.clone()).or_default();
        *count += 1;
        *count == 1
    }

    pub(crate) fn publish_results(&self, process: &Process) -> u64 {
        self.lock().processes.publish_results.get(process).copied().unwrap_or_default()
    }

    pub(crate) fn note_statement(&self, process: &Process) {
        *self.lock().processes.statements.entry(process.clone()).or_default() += 1;
    }

    /// The number of SQL statements from each process, if the proxy counts them for this unit.
    pub(crate) fn statements(&self) -> BTreeMap<Process, u64> {
        self.lock().processes.statements.clone()
    }

    pub(crate) fn note_bye(&self, process: Process, error: Option<String>) {
        self.lock().processes.byes.insert(process, error);
    }

    pub(crate) fn has_sent_bye(&self, process: &Process) -> bool {
        self.lock().processes.byes.contains_key(process)
    }

    /// The error in a process's `bye` message.
    pub(crate) fn fatal_error(&self, process: &Process) -> Option<String> {
        self.lock().processes.byes.get(process).cloned().flatten()
    }

    /// Notes a signal that the runner is about to send. Signals after SIGKILL are ignored, because
    /// they cannot be the cause of the exit.
    pub(crate) fn note_signalled(&self, process: Process, signal: i32) {
        let mut state = self.lock();
        let last_signal = state.processes.signals.entry(process).or_insert(signal);
        if *last_signal != SIGKILL {
            *last_signal = signal;
        }
    }

    /// The last signal that the runner sent to a process, or SIGKILL if that was among them.
    pub(crate) fn signal_sent(&self, process: &Process) -> Option<i32> {
        self.lock().processes.signals.get(process).copied()
    }

    pub(crate) fn note_exited(&self, process: Process, exit: Exit) {
        let mut state = self.lock();
        state.processes.awaiting_hello.remove(&process);
        state.processes.exits.insert(process, exit);
    }

    /// `None` until the process has been reaped.
    pub(crate) fn exit_status(&self, process: &Process) -> Option<Exit> {
        self.lock().processes.exits.get(process).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn consumer() -> Process {
        Process { worker: String::from("consumer"), incarnation: 1 }
    }

    #[test]
    fn a_process_has_partitions_until_all_are_revoked_or_lost() {
        let progress = UnitProgress::default();
        let partitions = [String::from("t/0"), String::from("t/1")];
        assert!(!progress.has_partitions(&consumer()));
        progress.note_rebalance(&consumer(), "assigned", &partitions);
        progress.note_rebalance(&consumer(), "revoked", &partitions[..1]);
        assert!(progress.has_partitions(&consumer()));
        progress.note_rebalance(&consumer(), "lost", &partitions);
        assert!(!progress.has_partitions(&consumer()));
    }

    #[test]
    fn a_process_that_sends_hello_no_longer_counts_as_signalled_before_it() {
        let progress = UnitProgress::default();
        progress.expect_hello(consumer());
        assert!(!progress.was_signalled_before_hello(&consumer()));
        progress.note_signalled(consumer(), 15);
        assert!(progress.was_signalled_before_hello(&consumer()));
        progress.note_hello(&consumer());
        assert!(!progress.was_signalled_before_hello(&consumer()));
    }

    #[test]
    fn signals_after_sigkill_are_ignored() {
        let progress = UnitProgress::default();
        assert_eq!(progress.signal_sent(&consumer()), None);
        for (sent, expected) in [(15, 15), (9, 9), (15, 9)] {
            progress.note_signalled(consumer(), sent);
            assert_eq!(progress.signal_sent(&consumer()), Some(expected));
        }
    }
}
