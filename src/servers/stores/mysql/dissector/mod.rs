//! Parses the frames of one connection, and matches each response to its request. The server
//! answers in order, but a client may send several requests at once.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::errors::{FailingRequest, Injection};
use super::lexer::Sql;
use super::login::{self, Capabilities, Greeting, Login};
use super::packet::{self, command, take_u32};
use super::parameters::{Parameters, skip_attributes};
use super::response::{Expected, Reply, Status, Success};
use super::session::{Forecast, Session, Step};
use super::sql::{self, Action, Statement};
use super::writes::WriteCounts;
use crate::wire::operation::Meaning;
use crate::wire::primitives::lossy_string;
use crate::wire::{
    Direction, Dissector, EventIndex, Frame, FrameLength, ParsedFrame, Rewrite, SqlError,
};

/// Bounds the pending requests, and the prepared statements at about the server's default limit.
const OPEN_MAX: usize = 1 << 14;
/// With this id, a client of MariaDB executes a statement before it has been told the real one.
const LAST_PREPARED: u32 = u32::MAX;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Greeting,
    Login,
    Commands,
    /// The client sends a file for `LOAD DATA LOCAL`, up to an empty packet.
    Upload,
    /// The traffic is encrypted or compressed, or responses can no longer be matched.
    Unreadable,
}

#[derive(Default)]
pub(super) struct MysqlDissector {
    phase: Phase,
    capabilities: Capabilities,
    forecast: Forecast,
    session: Session,
    prepared: BTreeMap<u32, Prepared>,
    pending: VecDeque<Request>,
    request_count: u64,
    /// The events that generated ids name in the request that is being parsed.
    events_by_generated_id: Vec<String>,
}

#[derive(Clone)]
struct Prepared {
    /// Without values.
    text: String,
    statement: Statement,
    parameters: Parameters,
}

#[derive(Default)]
struct Request {
    id: u64,
    expected: Expected,
    /// The statements that have no result yet.
    steps: VecDeque<Step>,
    events: Vec<String>,
    prepares: Option<Prepared>,
    /// The prepared statement that it executes.
    statement_id: Option<u32>,
    injection: Option<Injection>,
}

impl Request {
    fn expecting(expected: Expected) -> Self {
        Self { expected, ..Self::default() }
    }

    /// The statement that this result ends. A procedure can return result sets before it ends.
    fn take_step(&mut self, success: &Success) -> Option<Step> {
        let may_continue = success.is_result_set && success.status.has(Status::MORE_RESULTS);
        self.steps.pop_front_if(|step| !(may_continue && matches!(step.action, Action::Call(_))))
    }
}

impl MysqlDissector {
    pub(super) fn new(writes: Arc<WriteCounts>) -> Self {
        let mut dissector = Self::default();
        dissector.session.writes = writes;
        dissector
    }

    pub(super) fn read(&mut self, direction: Direction, frame: &[u8]) -> Option<ParsedFrame> {
        let payload = packet::payload(frame);
        match (self.phase, direction) {
            (Phase::Greeting, Direction::ToWorker) => {
                self.capabilities = Greeting::parse(frame)?.capabilities;
                self.phase = Phase::Login;
                Some(ParsedFrame::of_kind("Greeting"))
            }
            (Phase::Login, Direction::ToServer) => self.read_login(&payload),
            (Phase::Greeting | Phase::Login | Phase::Unreadable, _) => None,
            (Phase::Commands | Phase::Upload, Direction::ToWorker) => self.read_response(&payload),
            (Phase::Upload, Direction::ToServer) => {
                if payload.is_empty() {
                    self.phase = Phase::Commands;
                }
                Some(ParsedFrame::of_kind("FileData"))
            }
            _ if self.is_command(frame) => self.read_command(&payload),
            _ => Some(ParsedFrame::of_kind("Authentication")),
        }
    }

    fn is_command(&self, request: &[u8]) -> bool {
        self.phase == Phase::Commands && packet::sequence_id(request) == Some(0)
    }

    fn read_login(&mut self, payload: &[u8]) -> Option<ParsedFrame> {
        self.phase = Phase::Unreadable;
        let Login::Credentials { capabilities, database } = Login::parse(payload)? else {
            return Some(ParsedFrame::of_kind("TlsRequest"));
        };
        self.capabilities.0 &= capabilities.0;
        if !self.capabilities.has(Capabilities::COMPRESSION) {
            self.phase = Phase::Commands;
        }
        self.session.database = database.unwrap_or_default();
        Some(self.enqueue("Login", Request::expecting(Expected::Authentication), None))
    }

    fn read_command(&mut self, payload: &[u8]) -> Option<ParsedFrame> {
        let (&code, body) = payload.split_first()?;
        let request = match code {
            command::QUERY => return Some(self.query(body)),
            command::STMT_PREPARE => return Some(self.prepare(body)),
            command::STMT_EXECUTE | command::STMT_BULK_EXECUTE => match self.execute(code, body) {
                Some(parsed) => return Some(parsed),
                None => Request::default(),
            },
            // These get no response.
            command::QUIT | command::STMT_SEND_LONG_DATA | command::STMT_CLOSE => {
                self.update_prepared(code, body);
                return Some(ParsedFrame::of_kind("Command"));
            }
            command::STMT_RESET => {
                self.update_prepared(code, body);
                Request::default()
            }
            command::INIT_DB => self.run_action(Action::Use(lossy_string(body))),
            command::RESET_CONNECTION => self.reset(),
            command::CHANGE_USER => {
                self.session.database = login::database_of_new_user(body).unwrap_or_default();
                Request { expected: Expected::Authentication, ..self.reset() }
            }
            command::STMT_FETCH | command::FIELD_LIST => {
                Request::expecting(Expected::Rows { seen: 0 })
            }
            command::STATISTICS => Request::expecting(Expected::Trailer { remaining: 1 }),
            command::BINLOG_DUMP | command::BINLOG_DUMP_GTID => {
                Request::expecting(Expected::Stream)
            }
            _ => Request::default(),
        };
        Some(self.enqueue("Command", request, None))
    }

    fn sql<'a>(&self, text: &'a [u8]) -> Sql<'a> {
        Sql { text, has_escapes: !self.session.status.has(Status::NO_BACKSLASH_ESCAPES) }
    }

    fn query(&mut self, body: &[u8]) -> ParsedFrame {
        let sql = self.sql(skip_attributes(body, self.capabilities).unwrap_or_default());
        let text = sql.without_values();
        let request = self.run(sql::parse(sql), &text);
        self.enqueue("Query", request, Some(text))
    }

    fn prepare(&mut self, body: &[u8]) -> ParsedFrame {
        let sql = self.sql(body);
        let mut request = Request::expecting(Expected::Prepared);
        if let Some(statement) = sql::parse(sql).into_iter().next() {
            let mut parameters = Parameters::default();
            parameters.count = sql.tokens().filter(|token| token.is("?")).count();
            let prepared = Prepared { text: sql.without_values(), statement, parameters };
            self.prepared.insert(LAST_PREPARED, prepared.clone());
            request.prepares = Some(prepared);
        }
        self.enqueue("Prepare", request, None)
    }

    fn execute(&mut self, code: u8, mut body: &[u8]) -> Option<ParsedFrame> {
        let id = take_u32(&mut body)?;
        let prepared = self.prepared.get_mut(&id)?;
        let mut statement = prepared.statement.clone();
        statement.events.extend(match code {
            command::STMT_EXECUTE => prepared.parameters.execute(body, self.capabilities),
            _ => prepared.parameters.execute_bulk(body),
        });
        let text = prepared.text.clone();
        let request = Request { statement_id: Some(id), ..self.run(vec![statement], &text) };
        Some(self.enqueue("Execute", request, Some(text)))
    }

    fn update_prepared(&mut self, code: u8, mut body: &[u8]) {
        let Some(id) = take_u32(&mut body) else { return };
        let Some(prepared) = self.prepared.get_mut(&id) else { return };
        if code == command::STMT_SEND_LONG_DATA {
            prepared.parameters.note_long_data(body);
        } else if code == command::STMT_RESET {
            prepared.parameters.reset();
        } else {
            self.prepared.remove(&id);
        }
    }

    fn reset(&mut self) -> Request {
        self.prepared.clear();
        self.run_action(Action::Rollback)
    }

    fn run_action(&mut self, action: Action) -> Request {
        self.run(vec![Statement { action, events: Vec::new() }], "")
    }

    fn run(&mut self, statements: Vec<Statement>, text: &str) -> Request {
        let mut request = Request { events: self.forecast.events.clone(), ..Request::default() };
        for Statement { action, mut events } in statements {
            if events.is_empty() {
                events.clone_from(&self.events_by_generated_id);
            }
            request.steps.push_back(self.forecast.run(&action, text, &events));
            request.events.extend(events);
        }
        request
    }

    fn enqueue(&mut self, kind: &str, request: Request, text: Option<String>) -> ParsedFrame {
        let steps = &request.steps;
        let has = |action: Action| steps.iter().any(|step| step.action == action);
        let mut meaning = Meaning::from_iter(steps.iter().flat_map(|step| step.operations.clone()));
        meaning.statement = text;
        meaning.is_savepoint = has(Action::Savepoint) && meaning.operations.is_empty();
        meaning.changes_schema = has(Action::SchemaChange);
        let events = request.events.clone();
        self.request_count += 1;
        self.pending.push_back(Request { id: self.request_count, ..request });
        if self.pending.len() > OPEN_MAX {
            self.pending.clear();
            self.phase = Phase::Unreadable;
        }
        ParsedFrame { id: Some(self.request_count), events, meaning, ..ParsedFrame::of_kind(kind) }
    }

    fn read_response(&mut self, payload: &[u8]) -> Option<ParsedFrame> {
        let request = self.pending.front_mut()?;
        let reply = request.expected.advance(payload, self.capabilities)?;
        let mut parsed = ParsedFrame::of_kind("Response");
        match &reply {
            Reply::Part | Reply::End => {}
            Reply::FileRequest => self.phase = Phase::Upload,
            Reply::Prepared { statement_id, parameters, .. } => {
                if self.prepared.len() > OPEN_MAX {
                    self.prepared.pop_first();
                }
                if let Some(mut prepared) = request.prepares.take() {
                    prepared.parameters.count = usize::from(*parameters);
                    self.prepared.insert(*statement_id, prepared);
                }
            }
            Reply::Succeeded(success) => {
                parsed.meaning = self.session.succeed(request.take_step(success), success);
                parsed.events.clone_from(&request.events);
            }
            Reply::Failed(failure) => {
                parsed.kind = String::from("Error");
                parsed.meaning = self.session.fail(request.steps.front(), failure);
                parsed.events.clone_from(&request.events);
                let injection = request.injection.as_ref();
                let is_injected = injection.is_some_and(|error| error.is_confirmed_by(failure));
                parsed.id = is_injected.then_some(SqlError::RESPONSE_ID);
            }
        }
        if reply.is_last() {
            self.pending.pop_front();
        }
        if self.pending.is_empty() {
            self.forecast.correct(self.session.status);
        }
        Some(parsed)
    }
}

impl Dissector for MysqlDissector {
    fn frame_length(&self, _direction: Direction, bytes: &[u8]) -> FrameLength {
        match self.phase {
            Phase::Unreadable => FrameLength::Encrypted,
            _ => packet::frame_length(bytes),
        }
    }

    fn parse(
        &mut self,
        direction: Direction,
        frame: &[u8],
        index: &mut EventIndex,
    ) -> Option<ParsedFrame> {
        if direction == Direction::ToServer {
            self.events_by_generated_id = index.events_by_generated_id(frame);
        }
        self.read(direction, frame)
    }

    fn inject_sql_error(&mut self, frame: &Frame, error: SqlError) -> Option<Vec<u8>> {
        let request = self.pending.iter_mut().find(|request| Some(request.id) == frame.id)?;
        let failing = FailingRequest {
            frame: &frame.bytes,
            starts_with_commit: request.steps.front()?.is_commit(),
            statement_id: request.statement_id,
        };
        let (injection, replacement) = Injection::new(&failing, error, self.capabilities)?;
        request.injection = Some(injection);
        if let Some(prepared) = request.statement_id.and_then(|id| self.prepared.get_mut(&id)) {
            prepared.parameters.are_types_withheld = true;
        }
        Some(replacement)
    }

    fn has_open_work(&self) -> bool {
        let mut unanswered = self.pending.iter().flat_map(|request| &request.steps);
        self.session.has_uncommitted_writes() || unanswered.any(Step::changes_data)
    }

    fn rewrite_request(&mut self, request: &[u8]) -> Option<Vec<u8>> {
        let payload = self.is_command(request).then(|| packet::payload(request))?;
        let mut body = payload.strip_prefix(&[command::STMT_EXECUTE])?;
        let prepared = self.prepared.get_mut(&take_u32(&mut body)?)?;
        let with_types = prepared.parameters.restore_types(body, self.capabilities)?;
        let header = &payload[..payload.len() - body.len()];
        Some(packet::encode(0, &[header, &with_types].concat()))
    }

    fn rewrite_response(&mut self, response: &[u8]) -> Option<Rewrite> {
        Some(self.pending.front_mut()?.injection.as_mut()?.rewrite(response))
    }
}

#[cfg(test)]
mod tests;
