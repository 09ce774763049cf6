//! The observations that show a risk, and their sentences.

use std::collections::BTreeSet;
use std::fmt;

use crate::checks::format_ids;
use crate::checks::state::standstill::Standstill;
use crate::checks::state::warnings::Refusal;
use crate::names::interaction::Interaction;

/// The observation that shows a risk. It has none of the user's values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Evidence {
    Stopped {
        standstill: Standstill,
        waiting: BTreeSet<String>,
    },
    Vanished {
        event: String,
    },
    Blocked {
        request: Interaction,
        event: String,
        lasted_s: u64,
        waiting: BTreeSet<String>,
    },
    KeptWaiting {
        request: Interaction,
        waited_s: u64,
    },
    Repeated {
        event: String,
        held_s: u64,
    },
    Exited {
        worker: String,
    },
    Configured {
        worker: String,
        setting: &'static str,
    },
    Interleaved {
        events: BTreeSet<String>,
        columns: BTreeSet<String>,
        tables: BTreeSet<String>,
    },
    Overtaken {
        place: String,
        earlier: String,
        later: String,
    },
    Coalesced {
        table: String,
    },
    AlwaysCopied {
        topic: String,
    },
    /// Without a column that has a `new_id`, the producer is transactional.
    Copied {
        topic: String,
        events: BTreeSet<String>,
        new_id: Option<String>,
    },
    ChangedBody {
        endpoint: String,
        events: BTreeSet<String>,
    },
    /// The `place` is the table or endpoint of the refused write, if that is known.
    Discarded {
        refusal: Refusal,
        place: Option<String>,
        events: BTreeSet<String>,
        /// The service then wrote a table that other events write too. The row can be a mere marker,
        /// or have a status that records the refusal.
        has_later_write: bool,
    },
    LostInCrash {
        events: BTreeSet<String>,
    },
    WithoutEffect {
        events: BTreeSet<String>,
    },
    ChangedKeys {
        table: String,
    },
}

impl Evidence {
    /// The labels of the tables, topics or endpoints to which `allow` can be limited.
    pub(super) fn places(&self) -> Vec<&str> {
        match self {
            Self::Coalesced { table: place }
            | Self::ChangedKeys { table: place }
            | Self::AlwaysCopied { topic: place }
            | Self::Copied { topic: place, .. }
            | Self::ChangedBody { endpoint: place, .. }
            | Self::Discarded { place: Some(place), .. } => vec![place.as_str()],
            Self::Interleaved { tables, .. } => tables.iter().map(String::as_str).collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn events(&self) -> BTreeSet<String> {
        match self {
            Self::Stopped { waiting, .. } | Self::Blocked { waiting, .. } => waiting.clone(),
            Self::Vanished { event } | Self::Repeated { event, .. } => {
                BTreeSet::from([event.clone()])
            }
            Self::KeptWaiting { .. }
            | Self::Exited { .. }
            | Self::Configured { .. }
            | Self::Coalesced { .. }
            | Self::ChangedKeys { .. }
            | Self::AlwaysCopied { .. } => BTreeSet::new(),
            Self::Overtaken { earlier, later, .. } => [earlier.clone(), later.clone()].into(),
            Self::Copied { events, .. }
            | Self::Interleaved { events, .. }
            | Self::ChangedBody { events, .. }
            | Self::Discarded { events, .. }
            | Self::LostInCrash { events }
            | Self::WithoutEffect { events } => events.clone(),
        }
    }
}

fn ids_or(events: &BTreeSet<String>, otherwise: &str) -> String {
    if events.is_empty() { otherwise.to_owned() } else { format_ids(events) }
}

fn describe_standstill(standstill: Standstill) -> String {
    match standstill {
        Standstill::CrashLoop { exits } => format!("exited {exits} times in a row"),
        Standstill::RedeliveryLoop => String::from("was in a redelivery loop"),
        Standstill::Stall => String::from("stalled"),
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped { standstill, waiting } => {
                let reaction = describe_standstill(*standstill);
                write!(f, "the service {reaction}, and did not finish {}", format_ids(waiting))
            }
            Self::Vanished { event } => {
                write!(f, "the unparsable message {event} was acknowledged, but is not in the DLQ")
            }
            Self::Blocked { request, event, lasted_s, waiting } => write!(
                f,
                "{request} failed only for {event}, for {lasted_s} s, and events of other keys \
                 waited: {}",
                format_ids(waiting)
            ),
            Self::KeptWaiting { request, waited_s } => write!(
                f,
                "`{}` still waited for the response to {request} after {waited_s} s",
                request.worker
            ),
            Self::Repeated { event, held_s } => write!(
                f,
                "two attempts at {event} took {held_s} s each, and it was redelivered after both"
            ),
            Self::Exited { worker } => {
                write!(f, "`{worker}` exited with code 0 without any fault, and was started again")
            }
            Self::Configured { worker, setting } => write!(f, "`{worker}` uses {setting}"),
            Self::Interleaved { events, columns, .. } => write!(
                f,
                "{} overlapped, and neither of their orders gives the same {}",
                format_ids(events),
                format_ids(columns)
            ),
            Self::Overtaken { place, earlier, later } => {
                write!(f, "{later} reached {place} before {earlier}, an earlier event of its key")
            }
            Self::Coalesced { table } => {
                write!(f, "in a burst, {table} lacks earlier messages of a key, without any fault")
            }
            Self::AlwaysCopied { topic } => {
                write!(f, "{topic} has identical copies for every event, without any fault")
            }
            Self::Copied { topic, events, new_id } => {
                write!(f, "{topic} has a copy of the message for {}", ids_or(events, "an event"))?;
                match new_id {
                    Some(column) => write!(f, ", with another `{column}`"),
                    None => f.write_str(", although the producer is transactional"),
                }
            }
            Self::ChangedBody { endpoint, events } => write!(
                f,
                "a request to `{endpoint}` for {} repeated an idempotency key with another body",
                ids_or(events, "an event")
            ),
            Self::Discarded { refusal, events, has_later_write: true, .. } => write!(
                f,
                "the service got {refusal} for {}, and then wrote only tables that other events \
                 write too, which is right only if they record the refusal",
                format_ids(events)
            ),
            Self::Discarded { refusal, events, .. } => write!(
                f,
                "the service got {refusal} for {}, wrote nothing more, and sent the ACK",
                format_ids(events)
            ),
            Self::LostInCrash { events } => {
                write!(
                    f,
                    "the service crashed at {}, and sent the ACK without any effect",
                    format_ids(events)
                )
            }
            Self::WithoutEffect { events } => {
                write!(
                    f,
                    "without any fault, the service acknowledged {} without an effect",
                    format_ids(events)
                )
            }
            Self::ChangedKeys { table } => {
                write!(
                    f,
                    "{table} ends with other keys or values than without faults, which is right only \
                 for a cache or a rate limit"
                )
            }
        }
    }
}
