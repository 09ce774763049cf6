//! The final contents of one of a service's effect sources, such as a table or an output topic.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// In the row of a message, the event that it belongs to.
pub(crate) const EVENT_COLUMN: &str = "event";
/// After the name of a foreign key, names the event in the row that it refers to.
pub(crate) const REFERENCED_EVENT_SUFFIX: &str = "->event";

/// A table, or a topic with one row per message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Table {
    pub(crate) kind: TableKind,
    /// Empty for the default schema.
    pub(crate) schema: String,
    pub(crate) name: String,
    /// Further names by which a selector can refer to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) aliases: Vec<String>,
    /// Empty for a topic in an older history, which has only the event of each message.
    pub(crate) columns: Vec<String>,
    pub(crate) primary_key: Vec<String>,
    /// Date and time columns that are empty or hold the current time.
    pub(crate) clocks: Vec<String>,
    /// Row changes since the first event. A probe cannot count them, and has its number of rows.
    pub(crate) writes: u64,
    /// For a probe, a keyed digest of its rows before the service started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) initial_state: Option<String>,
    /// `None` if the table is ignored or too large. With a `seed`, only the new and changed rows.
    pub(crate) rows: Option<Vec<Row>>,
    /// Set if the table was large before the first event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seed: Option<Box<Seed>>,
    /// Set if the way that the service uses it suggests that it holds no effects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) purpose: Option<Purpose>,
    /// For each generated key in its rows, and for the rows without one, the sums of the numeric
    /// columns. They stay the same when the service groups its events into other rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) totals: Vec<Row>,
    /// The readable values that judging needs, by their digest in this run or the fault-free runs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) disclosed: BTreeMap<String, String>,
    /// Set if labels stand for the text in `disclosed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shapes: Option<Box<TextShapes>>,
}

/// The shape of each disclosed text, by its shown form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct TextShapes(pub(crate) BTreeMap<String, TextShape>);

/// The properties of a concealed text that judging needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TextShape {
    pub(crate) is_word: bool,
    /// For a word, the shown forms of the other words that it contains.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) parts: BTreeSet<String>,
    /// If each number in it can count events, those numbers with a pseudonym for each text between.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) numbered: Option<String>,
}

impl TextShape {
    /// Whether a readable value looks like a status.
    pub(crate) fn is_word(value: &str) -> bool {
        value.chars().all(|one| one.is_alphabetic() || one == '_')
    }
}

/// What a table of a key-value store is for, other than effects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Purpose {
    /// Flags, one for each event. They are judged, but do not show its effect.
    Marker,
    /// Its keys are stored only after a miss, or are flags that expire.
    Cache,
    /// Its keys expire, and another table may have the original.
    ExpiringCopy,
    RateLimit,
    /// Its keys can expire during a run, or are released like locks.
    ShortLived,
    /// Pub/sub messages, which are not stored.
    Channel,
}

/// Stands for the rows that a large table had before the first event. As multisets, its final rows
/// are those rows, minus `removed`, plus [`Table::rows`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Seed {
    pub(crate) initial_rows: u64,
    /// Known even if the changes are too many to record.
    pub(crate) final_rows: u64,
    /// For each column that had a value, a keyed digest of its initial values in any order.
    pub(crate) digests: BTreeMap<String, String>,
    /// The initial version of each row that was changed or deleted.
    pub(crate) removed: Vec<Row>,
}

impl Seed {
    /// A table that starts with no more rows than this is recorded whole.
    pub(crate) const THRESHOLD: usize = 1_000;
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TableKind {
    #[default]
    Database,
    /// The effects of the requests to an HTTP endpoint.
    Http,
    Output,
    Dlq,
    Probe,
}

impl TableKind {
    /// Whether its rows are messages, of which further copies are allowed.
    pub(crate) fn is_topic(self) -> bool {
        matches!(self, Self::Output | Self::Dlq)
    }

    /// What a report calls one of its rows.
    pub(crate) fn row_noun(self) -> &'static str {
        if self.is_topic() { "message" } else { "row" }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Row {
    /// Values other than NULL, by column. A field of a JSON document is `column.field`.
    /// A history has digests instead, except for generated ids and keys.
    pub(crate) values: BTreeMap<String, String>,
    /// The events whose ids it contains.
    pub(crate) events: BTreeSet<String>,
    /// The process and transaction that last wrote it.
    pub(crate) writer: Option<String>,
    /// In the first serial run, the events during which it was written.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) owners: BTreeSet<String>,
}

/// The name of the table that has the messages of a topic.
pub(crate) fn topic_label(topic: &str) -> String {
    format!("topic {topic}")
}

/// The events whose ids the rows of these tables contain.
pub(crate) fn events_in<'a>(tables: impl Iterator<Item = &'a Table>) -> BTreeSet<&'a String> {
    tables.flat_map(|table| table.rows.iter().flatten()).flat_map(|row| &row.events).collect()
}

impl Table {
    /// Every row that a history stores, including those that were removed from the seed.
    pub(crate) fn stored_rows_mut(&mut self) -> impl Iterator<Item = &mut Row> {
        let removed = self.seed.iter_mut().flat_map(|seed| &mut seed.removed);
        self.rows.iter_mut().flatten().chain(removed).chain(&mut self.totals)
    }

    /// `None` if the value is readable or a digest.
    pub(crate) fn shape_of(&self, shown: &str) -> Option<&TextShape> {
        self.shapes.as_ref()?.0.get(shown)
    }

    pub(crate) fn label(&self) -> String {
        match self.schema.as_str() {
            "" => self.name.clone(),
            schema => format!("{schema}.{}", self.name),
        }
    }

    /// Resolves `[SCHEMA.]TABLE[.COLUMN]`, ignoring quotes and case. Returns the lower-case column,
    /// which is empty for the whole table.
    pub(crate) fn resolve_selector(&self, selector: &str) -> Option<String> {
        let selector = selector.replace('"', "").to_lowercase();
        let schema = if self.schema.is_empty() { "public" } else { &self.schema };
        let names = [format!("{schema}.{}", self.name), self.name.clone()];
        names.iter().chain(&self.aliases).find_map(|name| {
            let rest = selector.strip_prefix(&name.to_lowercase())?;
            if rest.is_empty() {
                // A topic often has the name of a table, and the bare name means that table.
                let means_table = self.kind.is_topic() && self.aliases.contains(name);
                return (!means_table).then(String::new);
            }
            let path = rest.strip_prefix('.')?;
            // A probe has no schema, and may print a field only after a fault.
            let exists = self.kind == TableKind::Probe
                || self.columns.iter().any(|column| is_within(path, column));
            exists.then(|| path.to_owned())
        })
    }

    /// Whether a selector names the whole table.
    pub(crate) fn is_selected_by(&self, selector: &str) -> bool {
        self.resolve_selector(selector).is_some_and(|column| column.is_empty())
    }
}

/// Whether `path` is `column` or a JSON field inside it.
pub(crate) fn is_within(path: &str, column: &str) -> bool {
    let path = path.to_lowercase();
    let rest = path.strip_prefix(&column.to_lowercase());
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}
