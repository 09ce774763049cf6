//! The structure of a message in any schema language, and the template that fills it.

use serde_json::Value;

use crate::commands::init::draft::names::{has_word, words};
use crate::suite::definition::template::{escape, has_event_id};

pub(super) const TIMESTAMP: &str = "2025-01-01T00:00:00Z";
/// A field with one of these in its name refers to something that several events share.
const SHARED_WORDS: [&str; 7] = ["key", "customer", "account", "user", "product", "tenant", "sku"];
const ID_WORDS: [&str; 4] = ["id", "uid", "uuid", "guid"];
const MAX_DEPTH: usize = 16;
/// A few types that refer to each other twice can expand to billions of fields.
const MAX_EXPANSIONS: usize = 500;

pub(super) enum Shape {
    Record(Vec<(String, Shape)>),
    /// A list, which gets one item, unless the item cannot be drafted.
    List(Option<Box<Shape>>),
    Text,
    Uuid,
    Integer,
    Number,
    Constant(Value),
}

/// The fields that get the event id. Each choice is tried if the one before finds no field.
#[derive(Clone, Copy)]
enum IdFields {
    OwnIds,
    AllIds,
    AllTexts,
    AllIntegers,
}

/// Ends the expansion of recursive and very large schemas.
#[derive(Default)]
pub(super) struct Expansion {
    open_types: Vec<String>,
    count: usize,
}

impl Expansion {
    /// Expands a type, unless it contains itself or a limit is reached.
    pub(super) fn of(
        &mut self,
        name: &str,
        expand: impl FnOnce(&mut Self) -> Option<Shape>,
    ) -> Option<Shape> {
        let is_open = self.open_types.iter().any(|open| open == name);
        if is_open || self.open_types.len() == MAX_DEPTH || self.count == MAX_EXPANSIONS {
            return None;
        }
        self.count += 1;
        self.open_types.push(name.to_owned());
        let shape = expand(self);
        self.open_types.pop();
        shape
    }
}

impl Shape {
    pub(super) fn constant(value: impl Into<Value>) -> Self {
        Self::Constant(value.into())
    }

    /// `None` unless it is a record with a field for the event id.
    pub(super) fn template(&self) -> Option<String> {
        let Self::Record(_) = self else { return None };
        let choices =
            [IdFields::OwnIds, IdFields::AllIds, IdFields::AllTexts, IdFields::AllIntegers];
        choices.into_iter().map(|ids| self.render("", ids)).find(|text| has_event_id(text))
    }

    fn render(&self, field: &str, ids: IdFields) -> String {
        let is_shared = has_word(field, &SHARED_WORDS);
        let is_unique = match ids {
            IdFields::OwnIds => is_id(field) && !is_shared,
            IdFields::AllIds => is_id(field),
            IdFields::AllTexts => matches!(self, Self::Text) && usual_text(field).is_none(),
            IdFields::AllIntegers => matches!(self, Self::Integer),
        };
        let text = match self {
            Self::Record(fields) => {
                let entries = fields.iter().map(|(name, shape)| {
                    let key = escape(&Value::from(name.as_str()).to_string());
                    format!("{key}:{}", shape.render(name, ids))
                });
                return format!("{{{}}}", entries.collect::<Vec<_>>().join(","));
            }
            Self::List(Some(item)) => return format!("[{}]", item.render(field, ids)),
            Self::Constant(value) => return escape(&value.to_string()),
            Self::List(None) => "[]",
            Self::Uuid => r#""{uuid}""#,
            Self::Text if is_unique && has_word(field, &["uuid", "guid"]) => r#""{uuid}""#,
            Self::Text if is_unique => r#""{event}""#,
            Self::Text => {
                let other = if is_shared { "{key}" } else { "text" };
                return format!("\"{}\"", usual_text(field).unwrap_or(other));
            }
            Self::Integer | Self::Number if is_unique => "{integer}",
            Self::Integer | Self::Number if is_id(field) => "1",
            Self::Integer | Self::Number => "{amount}",
        };
        text.to_owned()
    }
}

pub(super) fn is_id(field: &str) -> bool {
    words(field).last().is_some_and(|word| ID_WORDS.contains(&word.as_str()))
}

/// Services parse such fields, even if the schema allows any string.
fn usual_text(field: &str) -> Option<&'static str> {
    match words(field).last()?.as_str() {
        "at" | "time" | "timestamp" => Some(TIMESTAMP),
        "date" => Some("2025-01-01"),
        "email" => Some("{key}@example.com"),
        "currency" => Some("USD"),
        "amount" | "price" | "total" => Some("{amount}"),
        _ => None,
    }
}
