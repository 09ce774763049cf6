//! The content of one key, in a form that all data types share.

use std::ops::Range;
use std::time::Duration;

use redis::Value;
use serde_json::{Map, Value as Json};

use crate::checks::completion::limits::SHORT_KEY_LIFE;
use crate::servers::effects::formats::to_text;
use crate::servers::stores::redis::keys::is_word;

/// The response to `PTTL`.
const NO_SUCH_KEY: i64 = -2;
/// `PFCOUNT` keeps its last result in these bytes of a HyperLogLog.
const CACHED_CARDINALITY: Range<usize> = 8..16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DataType {
    Absent,
    /// Includes bitmaps and HyperLogLogs.
    String,
    Hash,
    List,
    Set,
    /// Includes geospatial indexes.
    SortedSet,
    Stream,
    Json,
    TimeSeries,
    /// Of any other module.
    Opaque,
}

impl DataType {
    pub(crate) fn named(name: &str) -> Self {
        match name {
            "none" => Self::Absent,
            "string" => Self::String,
            "hash" => Self::Hash,
            "list" => Self::List,
            "set" => Self::Set,
            "zset" => Self::SortedSet,
            "stream" => Self::Stream,
            "ReJSON-RL" => Self::Json,
            "TSDB-TYPE" => Self::TimeSeries,
            _ => Self::Opaque,
        }
    }

    /// The command that reads a whole key, and the arguments after the key.
    pub(crate) fn query(self) -> (&'static str, &'static [&'static str]) {
        match self {
            Self::Absent => ("EXISTS", &[]),
            Self::String => ("GET", &[]),
            Self::Hash => ("HGETALL", &[]),
            Self::List => ("LRANGE", &["0", "-1"]),
            Self::Set => ("SMEMBERS", &[]),
            Self::SortedSet => ("ZRANGE", &["0", "-1", "WITHSCORES"]),
            Self::Stream => ("XRANGE", &["-", "+"]),
            Self::Json => ("JSON.GET", &[]),
            Self::TimeSeries => ("TS.RANGE", &["-", "+"]),
            Self::Opaque => ("DUMP", &[]),
        }
    }
}

/// One row: a whole key, or one element of a collection.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Item {
    pub member: Option<String>,
    pub value: Json,
}

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub data_type: DataType,
    pub items: Vec<Item>,
    /// When it was read.
    pub time_to_live: Option<Duration>,
}

impl Entry {
    /// From the RESP2 responses to [`DataType::query`] and `PTTL`. Positions in a list and ids in a
    /// stream are left out, because the events of different partitions come in any order.
    pub(crate) fn new(
        data_type: DataType,
        content: &Value,
        time_to_live_ms: &Value,
    ) -> Option<Self> {
        let time_to_live = match *time_to_live_ms {
            Value::Int(NO_SUCH_KEY) => return None,
            Value::Int(left_ms) => u64::try_from(left_ms).ok().map(Duration::from_millis),
            _ => None,
        };
        let unnamed = |value: Json| Item { member: None, value };
        let all = elements(content).iter();
        let without_ids = all.clone().filter_map(|record| elements(record).get(1));
        let mut items: Vec<Item> = match data_type {
            DataType::Absent => return None,
            DataType::String | DataType::Json | DataType::Opaque => {
                vec![unnamed(text(content).into())]
            }
            DataType::Hash => hash_items(content),
            DataType::List => all.map(|element| unnamed(text(element).into())).collect(),
            DataType::Set => all.map(|member| named((text(member), Json::Null))).collect(),
            DataType::SortedSet => pairs(content).map(named).collect(),
            DataType::Stream => {
                without_ids.map(|fields| unnamed(Json::Object(pairs(fields).collect()))).collect()
            }
            DataType::TimeSeries => without_ids.map(|one| unnamed(text(one).into())).collect(),
        };
        items.sort_by(|left, right| left.member.cmp(&right.member));
        Some(Self { data_type, items, time_to_live })
    }

    pub(crate) fn expires_within(&self, limit: Duration) -> bool {
        self.time_to_live.is_some_and(|left| left <= limit)
    }

    pub(crate) fn is_short_lived(&self) -> bool {
        self.expires_within(SHORT_KEY_LIFE)
    }
}

fn named((member, value): (String, Json)) -> Item {
    Item { member: Some(member), value }
}

/// A hash is a record or a map. The fields of a record become columns, so that one varying field
/// does not hide the others from the comparison.
fn hash_items(content: &Value) -> Vec<Item> {
    let is_field =
        |name: &str| is_word(name.strip_suffix(char::is_numeric).unwrap_or(name)) && !is_id(name);
    let (record, map): (Map<_, _>, Map<_, _>) =
        pairs(content).partition(|(name, _)| is_field(name));
    let record = (!record.is_empty()).then_some(Item { member: None, value: record.into() });
    record.into_iter().chain(map.into_iter().map(named)).collect()
}

/// Tells `k-1` from `line1`.
fn is_id(name: &str) -> bool {
    matches!(name.as_bytes(), [.., b'-', b'0'..=b'9'])
}

fn elements(value: &Value) -> &[Value] {
    value.as_sequence().unwrap_or_default()
}

fn pairs(value: &Value) -> impl Iterator<Item = (String, Json)> {
    let (pairs, _) = elements(value).as_chunks();
    pairs.iter().map(|[name, value]| (text(name), text(value).into()))
}

fn text(value: &Value) -> String {
    match value {
        Value::BulkString(bytes)
            if bytes.starts_with(b"HYLL") && bytes.len() > CACHED_CARDINALITY.end =>
        {
            let mut registers = bytes.clone();
            registers.drain(CACHED_CARDINALITY);
            to_text(&registers)
        }
        Value::BulkString(bytes) => to_text(bytes),
        Value::SimpleString(text) => text.clone(),
        other => format!("{other:?}"),
    }
}
