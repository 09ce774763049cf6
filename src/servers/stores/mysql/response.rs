//! Follows the packets of one response. They have no type, so only their position shows their
//! meaning.

use super::login::Capabilities;
use super::packet::{PAYLOAD_MAX, take_count, take_string, take_u16, take_u32};
use crate::wire::primitives::{lossy_string, take};

const OK: u8 = 0x00;
const LOCAL_INFILE: u8 = 0xfb;
const EOF: u8 = 0xfe;
const ERR: u8 = 0xff;
/// The SQLSTATE of errors that have no specific one.
pub(super) const GENERAL_STATE: &str = "HY000";

/// The state of the session, which the server reports after each successful statement.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Status(pub u16);

impl Status {
    pub(crate) const IN_TRANSACTION: u16 = 1;
    pub(crate) const AUTOCOMMIT: u16 = 1 << 1;
    pub(crate) const MORE_RESULTS: u16 = 1 << 3;
    const CURSOR_EXISTS: u16 = 1 << 6;
    pub(crate) const NO_BACKSLASH_ESCAPES: u16 = 1 << 9;

    pub(crate) fn has(self, flag: u16) -> bool {
        self.0 & flag != 0
    }
}

/// What the next packet of a response is.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Expected {
    Authentication,
    /// An OK packet, or the start of a result set.
    #[default]
    Result,
    Columns {
        remaining: u64,
    },
    EndOfColumns,
    Rows {
        seen: u64,
    },
    Prepared,
    /// Packets that end the response, and need no parsing.
    Trailer {
        remaining: u32,
    },
    /// The binary log.
    Stream,
}

pub(super) enum Reply {
    /// The response continues.
    Part,
    /// The client now sends a file.
    FileRequest,
    Prepared {
        statement_id: u32,
        parameters: u16,
        is_last: bool,
    },
    Succeeded(Success),
    Failed(Failure),
    /// The last packet of a response without a status.
    End,
}

#[derive(Default)]
pub(super) struct Success {
    pub status: Status,
    pub is_result_set: bool,
    /// The affected or returned rows.
    pub rows: u64,
    /// The numbers in a message such as `Rows matched: 1  Changed: 0  Warnings: 0`, whose words
    /// depend on the server's language.
    pub counts: Vec<u64>,
}

pub(super) struct Failure {
    pub number: u16,
    state: String,
}

impl Expected {
    /// Reads the next packet.
    pub(crate) fn advance(&mut self, payload: &[u8], capabilities: Capabilities) -> Option<Reply> {
        let has_eof = !capabilities.has(Capabilities::DEPRECATE_EOF);
        let after_columns = if has_eof { Self::EndOfColumns } else { Self::Rows { seen: 0 } };
        *self = match (*self, payload) {
            // MariaDB reports progress with this error number.
            (_, [ERR, 0xff, 0xff, ..]) => *self,
            (_, [ERR, ..]) => return Failure::parse(payload).map(Reply::Failed),
            (Self::Authentication | Self::Result, [OK, ..]) | (Self::Result, [EOF, ..]) => {
                return Success::parse(payload).map(Reply::Succeeded);
            }
            (Self::Authentication | Self::Stream, _) => *self,
            (Self::Result, [LOCAL_INFILE, ..]) => return Some(Reply::FileRequest),
            (Self::Result, mut rest) => {
                let remaining = take_count(&mut rest)?;
                let omits_metadata = rest == [0];
                if omits_metadata { after_columns } else { Self::Columns { remaining } }
            }
            (Self::Columns { remaining: ..=1 }, _) => after_columns,
            (Self::Columns { remaining }, _) => Self::Columns { remaining: remaining - 1 },
            (Self::EndOfColumns, _) => {
                if Success::parse(payload)?.status.has(Status::CURSOR_EXISTS) {
                    return self.end_result_set(payload, 0);
                }
                Self::Rows { seen: 0 }
            }
            // A row with this first byte has a value of at least 16 MiB.
            (Self::Rows { seen }, [EOF, ..]) if payload.len() < PAYLOAD_MAX => {
                return self.end_result_set(payload, seen);
            }
            (Self::Rows { seen }, _) => Self::Rows { seen: seen + 1 },
            (Self::Prepared, _) => return self.read_prepared(payload.get(1..)?, has_eof),
            (Self::Trailer { remaining: ..=1 }, _) => return Some(Reply::End),
            (Self::Trailer { remaining }, _) => Self::Trailer { remaining: remaining - 1 },
        };
        Some(Reply::Part)
    }

    fn end_result_set(&mut self, payload: &[u8], rows: u64) -> Option<Reply> {
        *self = Self::Result;
        let status = Success::parse(payload)?.status;
        Some(Reply::Succeeded(Success { status, is_result_set: true, rows, counts: Vec::new() }))
    }

    fn read_prepared(&mut self, mut body: &[u8], has_eof: bool) -> Option<Reply> {
        let statement_id = take_u32(&mut body)?;
        let columns = take_u16(&mut body)?;
        let parameters = take_u16(&mut body)?;
        // A filler and the warnings come before this optional flag.
        let has_metadata = body.get(1 + 2) != Some(&0);
        let packets = |definitions: u16| {
            u32::from(definitions) * u32::from(has_metadata) + u32::from(has_eof && definitions > 0)
        };
        let remaining = packets(parameters) + packets(columns);
        *self = Self::Trailer { remaining };
        Some(Reply::Prepared { statement_id, parameters, is_last: remaining == 0 })
    }
}

impl Reply {
    pub(crate) fn is_last(&self) -> bool {
        match self {
            Self::Part | Self::FileRequest => false,
            Self::Prepared { is_last, .. } => *is_last,
            Self::Succeeded(success) => !success.status.has(Status::MORE_RESULTS),
            Self::Failed(_) | Self::End => true,
        }
    }
}

impl Success {
    /// Reads an OK or EOF packet.
    pub(crate) fn parse(payload: &[u8]) -> Option<Self> {
        let mut body = match payload {
            [EOF, _, _, low, high] => {
                let status = Status(u16::from_le_bytes([*low, *high]));
                return Some(Self { status, ..Self::default() });
            }
            [OK | EOF, body @ ..] => body,
            _ => return None,
        };
        let rows = take_count(&mut body)?;
        let _last_insert_id = take_count(&mut body)?;
        let status = Status(take_u16(&mut body)?);
        let _warnings = take(&mut body, 2);
        let message = take_string(&mut body).unwrap_or_default();
        let words = message.split(|byte| !byte.is_ascii_digit());
        let counts = words.filter_map(|word| str::from_utf8(word).ok()?.parse().ok()).collect();
        Some(Self { status, is_result_set: false, rows, counts })
    }

    /// The rows that a write has changed. Most drivers ask the server to count an unchanged row as
    /// affected, and it counts a replaced one twice.
    pub(crate) fn changed_rows(&self, command: &str) -> u64 {
        match (command, self.counts.as_slice()) {
            _ if self.is_result_set => self.rows,
            ("UPDATE", [_matched, changed, ..]) => *changed,
            ("INSERT" | "REPLACE", [records, ..]) => self.rows.min(*records),
            ("INSERT" | "REPLACE", []) => self.rows.min(1),
            _ => self.rows,
        }
    }
}

impl Failure {
    pub(crate) fn parse(payload: &[u8]) -> Option<Self> {
        let mut body = payload.strip_prefix(&[ERR])?;
        let number = take_u16(&mut body)?;
        let state = body.strip_prefix(b"#").and_then(|rest| rest.get(..GENERAL_STATE.len()));
        Some(Self { number, state: state.map_or_else(|| GENERAL_STATE.to_owned(), lossy_string) })
    }

    /// The SQLSTATE, or the error number where that says more.
    pub(crate) fn code(&self) -> String {
        if self.state == GENERAL_STATE { self.number.to_string() } else { self.state.clone() }
    }
}
