//! A service in memory, with four events of different keys. It gives the history of any order of
//! its transactions, so the tests can supply each witness run that the judge asks for.

use std::collections::BTreeMap;

use crate::checks::service::StateSpec;
use crate::checks::service::races::{Schedule, WitnessRun};
use crate::checks::service::tests::{history_from, planned_event, table};
use crate::evidence::History;
use crate::evidence::event::checkpoint::{Checkpoint, Hold};
use crate::evidence::event::footprint::{Footprint, Statement, TableFootprint};
use crate::evidence::event::table::{Table, TableKind};
use crate::evidence::event::{CallResult, CommittedWrite, Event, Process};
use crate::evidence::source::{HistorySource, UnusableHistory};
use crate::names::event_id::event_id;
use crate::names::{CallOutcome, Operation};

pub(super) const EVENTS: [u32; 4] = [1, 2, 3, 4];
const REFERENCES: [&str; 2] = ["first", "second"];
const DLQ: &str = "dlq";
const SUBJECT_SEED: u32 = 3;

/// The table, the row's `id`, and the new value of its column `n`.
pub(super) type Write = (&'static str, String, u32);
/// A part of the handler: its writes for an event, given the data that it has read.
pub(super) type Part = fn(u32, &Database) -> Vec<Write>;

#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    /// The event's next part will act on the present data, without a lock.
    Read(u32),
    /// Runs the event's next part, and leaves its transaction open.
    Execute(u32),
    /// Runs the event's next part, and commits. After its last part, the event starts again.
    Commit(u32),
    DeadLetter(u32),
    /// Sends its statement again.
    Retry(u32),
    LogConflict(u32),
    /// The second instance adds a row for itself, and keeps it fresh.
    CheckIn,
}

/// Event 2 runs between the read and the write of event 1.
pub(super) const STALE_READ: [Action; 3] = [Action::Read(1), Action::Commit(2), Action::Commit(1)];
/// Event 2 runs between the two transactions of event 1.
pub(super) const IN_TURNS: [Action; 4] =
    [Action::Commit(1), Action::Commit(2), Action::Commit(2), Action::Commit(1)];
/// Its second transaction sees the first one of any other event.
pub(super) const SAGA: [Part; 2] = [add_to_total, write_receipt];

pub(super) fn sell_last_seat(event: u32, seen: &Database) -> Vec<Write> {
    vec![("bookings", event_id(event), u32::from(seen.sum("bookings") == 0))]
}

pub(super) fn add_to_total(event: u32, seen: &Database) -> Vec<Write> {
    vec![("totals", String::from("all"), seen.sum("totals") + event)]
}

fn write_receipt(event: u32, seen: &Database) -> Vec<Write> {
    vec![("receipts", event_id(event), seen.sum("totals"))]
}

/// The number depends on all earlier events.
pub(super) fn draw_ticket(event: u32, seen: &Database) -> Vec<Write> {
    vec![("tickets", event_id(event), seen.sum("tickets") + 1)]
}

#[derive(Debug, Clone, Default)]
pub(super) struct Database {
    /// Stands for sequences and random choices.
    pub(super) seed: u32,
    writes: Vec<Write>,
}

impl Database {
    fn rows(&self, name: &str) -> BTreeMap<String, u32> {
        let mut rows = BTreeMap::new();
        for (_, id, value) in self.writes.iter().filter(|write| write.0 == name) {
            rows.insert(id.clone(), *value);
        }
        rows
    }

    pub(super) fn sum(&self, name: &str) -> u32 {
        self.rows(name).into_values().sum()
    }

    fn tables(&self) -> Vec<Table> {
        let mut write_counts: BTreeMap<&str, u64> = BTreeMap::new();
        for write in &self.writes {
            *write_counts.entry(write.0).or_default() += 1;
        }
        let mut tables = Vec::new();
        for (name, writes) in write_counts {
            let rows = self.rows(name).into_iter();
            let rows = Vec::from_iter(rows.map(|(id, n)| format!("id={id} n={}", conceal(n))));
            let kind = if name == DLQ { TableKind::Dlq } else { TableKind::Database };
            tables.push(Table { kind, writes, ..table(name, &rows.join(",")) });
        }
        tables
    }
}

/// Has the form of a digest.
fn conceal(value: u32) -> String {
    format!("#{value:016x}")
}

fn disclose(digest: &str) -> String {
    u32::from_str_radix(&digest[1..], 16).expect("a digest of the model").to_string()
}

pub(super) fn planned(event: u32, key: u32) -> Event {
    planned_event(event, key, None)
}

fn published(event: u32) -> Event {
    Event::ClaimResult(CallResult {
        process: Process { worker: String::from("producer"), incarnation: 1 },
        operation: Operation::Publish,
        event: event_id(event),
        outcome: CallOutcome::Ok,
        delivery: None,
        position: None,
        error: None,
    })
}

/// All events send the same query, so they share data.
fn footprint(event: u32) -> Event {
    let statements =
        vec![Statement { text: String::from("SELECT"), reads: true, ..Statement::default() }];
    let tables = vec![TableFootprint::default()];
    Event::Footprint(Footprint {
        event: event_id(event),
        statements,
        tables,
        ..Footprint::default()
    })
}

/// Events 2 and 4 have the second partition and instance.
fn is_second(event: u32) -> bool {
    matches!(event, 2 | 4)
}

#[derive(Default)]
struct Run {
    handler: Vec<Part>,
    database: Database,
    stale_reads: BTreeMap<u32, Database>,
    finished_parts: BTreeMap<u32, usize>,
    records: Vec<Event>,
    checkpoints: Vec<Checkpoint>,
}

impl Run {
    fn new(handler: &[Part], seed: u32) -> Self {
        let database = Database { seed, writes: Vec::new() };
        let records = EVENTS.map(|event| planned(event, event)).to_vec();
        Self { handler: handler.to_vec(), database, records, ..Self::default() }
    }

    /// Returns its changes.
    fn execute(&mut self, event: u32) -> Vec<String> {
        let seen = self.stale_reads.remove(&event).unwrap_or_else(|| self.database.clone());
        let finished = self.finished_parts.entry(event).or_default();
        let part = self.handler[*finished % self.handler.len()];
        *finished += 1;
        let writes = part(event, &seen);
        self.database.writes.extend_from_slice(&writes);
        writes.iter().map(|write| format!("UPDATE {}", write.0)).collect()
    }

    fn commit(&mut self, event: u32) {
        let worker = format!("consumer-{}", 1 + u8::from(is_second(event)));
        let write = CommittedWrite {
            event: event_id(event),
            process: Some(Process { worker, incarnation: 1 }),
            committed_us: self.records.len() as u64,
            changes: self.execute(event),
        };
        self.records.push(Event::Committed(write));
    }

    fn step(&mut self, events: &[u32], actions: &[Action]) {
        self.records.extend(events.iter().copied().map(published));
        let earlier_writes = self.database.writes.len();
        let mut commits = Vec::new();
        let mut senders = events.to_vec();
        for action in actions {
            match *action {
                Action::Read(event) => {
                    self.stale_reads.insert(event, self.database.clone());
                }
                Action::Execute(event) => {
                    self.execute(event);
                }
                Action::Commit(event) => {
                    self.commit(event);
                    commits.push(event);
                }
                Action::Retry(event) => senders.push(event),
                Action::CheckIn => {
                    self.database.writes.push(("nodes", String::from("second"), 1));
                    self.records.push(Event::Heartbeat { table: String::from("nodes") });
                }
                Action::LogConflict(event) => {
                    self.database.writes.push(("conflicts", event_id(event), 1));
                }
                Action::DeadLetter(event) => self.database.writes.push((DLQ, event_id(event), 0)),
            }
        }
        self.checkpoints.push(Checkpoint {
            wrote_nothing: self.database.writes.len() == earlier_writes,
            events: events.to_vec(),
            in_second_partition: events.iter().copied().filter(|one| is_second(*one)).collect(),
            references: REFERENCES.map(String::from).to_vec(),
            statements: senders.iter().map(|event| (*event, String::from("SELECT"))).collect(),
            commits,
            tables: self.database.tables(),
            ..Checkpoint::default()
        });
    }

    fn serial_step(&mut self, events: &[u32]) {
        let parts = self.handler.len();
        let actions = events.iter().flat_map(|event| vec![Action::Commit(*event); parts]);
        self.step(events, &Vec::from_iter(actions));
    }

    /// Without checkpoints.
    fn history(&self) -> History {
        history_from(&self.database.tables(), None, &self.records)
    }

    fn into_scheduled_history(mut self) -> History {
        self.checkpoints.last_mut().expect("a step").is_last = true;
        self.records.extend(self.checkpoints.iter().cloned().map(Box::new).map(Event::Checkpoint));
        self.history()
    }
}

pub(super) struct Service {
    handler: Vec<Part>,
    pub(super) spec: StateSpec,
    pub(super) histories: BTreeMap<String, Result<History, UnusableHistory>>,
    /// The witness runs so far.
    pub(super) witnesses: Vec<WitnessRun>,
    pub(super) misses_turns: bool,
}

impl Service {
    /// Its second reference has the keys in reverse.
    pub(super) fn new(handler: &[Part]) -> Self {
        let mut histories = BTreeMap::new();
        for (id, seed, order) in [(REFERENCES[0], 1, EVENTS), (REFERENCES[1], 2, [4, 3, 2, 1])] {
            let mut run = Run::new(handler, seed);
            run.serial_step(&order);
            run.records.extend(order.map(footprint));
            histories.insert(id.to_owned(), Ok(run.history()));
        }
        let references = REFERENCES.map(String::from).to_vec();
        let spec = StateSpec { references, witness: true, ..StateSpec::default() };
        Self {
            handler: handler.to_vec(),
            spec,
            histories,
            witnesses: Vec::new(),
            misses_turns: false,
        }
    }

    pub(super) fn source(&self) -> HistorySource<'_> {
        HistorySource::Memory(&self.histories)
    }

    pub(super) fn references(&self) -> [&History; 2] {
        REFERENCES.map(|id| self.histories[id].as_ref().expect("a reference"))
    }

    /// The actions are those of events 1 and 2. Event 4 then waits for event 3.
    fn subject(&self, actions: &[Action]) -> Run {
        let mut run = Run::new(&self.handler, SUBJECT_SEED);
        run.step(&[1, 2], actions);
        run.serial_step(&[3, 4]);
        run
    }

    pub(super) fn free_run(&self, actions: &[Action]) -> History {
        self.subject(actions).history()
    }

    pub(super) fn overlap(&self, actions: &[Action]) -> History {
        self.overlap_released_after(Some(2), actions)
    }

    /// Each event of a pair has one statement. `None` holds no event.
    pub(super) fn overlap_released_after(
        &self,
        statements: Option<usize>,
        actions: &[Action],
    ) -> History {
        let mut run = self.subject(actions);
        for step in &mut run.checkpoints {
            let is_overtaken = step.commits.first() != step.events.first();
            step.hold = statements.map(|released_after| Hold {
                statement: 0,
                released_after,
                is_overtaken,
            });
        }
        run.into_scheduled_history()
    }

    fn follow(&self, schedule: &Schedule) -> History {
        let mut run = Run::new(&self.handler, 1 + u32::from(schedule.is_repetition));
        for events in &schedule.steps {
            match schedule.turns_of(events) {
                Some(turns) => {
                    run.step(events, &Vec::from_iter(turns.iter().copied().map(Action::Commit)));
                    let step = run.checkpoints.last_mut().expect("a step");
                    step.has_split_transaction = self.misses_turns;
                }
                None => run.serial_step(events),
            }
        }
        let disclosed = schedule.discloses.iter().map(|digest| (digest.clone(), disclose(digest)));
        run.checkpoints.last_mut().expect("a step").disclosed = disclosed.collect();
        run.into_scheduled_history()
    }

    /// Fails if the judge's search makes no progress, or does not end.
    pub(super) fn run_witnesses(&mut self, runs: Vec<WitnessRun>) {
        let known = self.histories.len();
        for run in runs {
            let history = self.follow(&run.schedule);
            self.histories.insert(run.id(), Ok(history));
            self.witnesses.push(run);
        }
        assert!(self.histories.len() > known, "no new run: {:?}", self.witnesses);
        assert!(self.witnesses.len() < 20, "too many runs: {:?}", self.witnesses);
    }

    /// Leaves each witness run with its final state, but without its checkpoints.
    pub(super) fn interrupt_witnesses(&mut self) {
        for witness in &self.witnesses {
            let mut run = Run::new(&self.handler, 1);
            run.serial_step(&witness.schedule.steps.concat());
            self.histories.insert(witness.id(), Ok(run.history()));
        }
    }
}
