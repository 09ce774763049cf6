//! Reads `conformance.yaml`, and compares the optional sections of several such files.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::profile_result::{self, ProfileResults};
use super::standings::{Standing, Standings};
use super::{Conformance, table_with_rows};
use crate::names::serialized_name;
use crate::reports::markdown;
use crate::suite::loading::parse::{DocumentError, parse_document};

#[derive(Debug, thiserror::Error)]
pub(crate) enum ParseError {
    #[error(transparent)]
    Document(#[from] DocumentError),
    #[error("unknown field `{0}`")]
    UnknownField(String),
}

impl Conformance {
    pub(crate) fn parse(text: &str) -> Result<Self, ParseError> {
        let file: Self = parse_document(text)?;
        let keys: BTreeMap<String, IgnoredAny> = parse_document(text)?;
        let known_fields = file.to_json();
        if let Some(key) = keys.keys().find(|key| known_fields.get(key.as_str()).is_none()) {
            return Err(ParseError::UnknownField(key.clone()));
        }
        Ok(file)
    }

    /// Unlike the file, it also has a key for each absent section.
    pub(crate) fn to_json(&self) -> Value {
        let mut value = json!(self);
        value["coverage"] = json!(self.coverage);
        value["profile_results"] = json!(self.profile_results);
        value["standings"] = json!(self.standings);
        value
    }

    /// A document without that section names only the clauses that are met.
    fn known_standings(&self) -> Standings {
        let met = self.clauses.iter().map(|clause| (clause.clone(), Standing::Passed));
        let fallback = || Standings { clauses: met.collect(), ..Standings::default() };
        self.standings.clone().unwrap_or_else(fallback)
    }
}

/// A Markdown table with one column for each file, in the given order.
pub(crate) fn comparison_table(files: &[Conformance]) -> String {
    let profiles: Vec<&ProfileResults> = files.iter().map(|file| &file.profile_results).collect();
    let mut rows = profile_result::comparison_rows(&profiles);
    if !rows.is_empty() {
        let names = files.iter().map(|file| markdown::escape(&file.run.profile));
        rows.insert(0, ("profile", names.collect()));
    }
    let mut rows = Vec::from_iter(rows.into_iter().map(|(name, values)| (name.to_owned(), values)));
    let (features, clauses): (Vec<_>, Vec<_>) = files
        .iter()
        .map(Conformance::known_standings)
        .map(|standings| (standings.features, standings.clauses))
        .unzip();
    rows.extend(grid_rows("feature", &features));
    rows.extend(grid_rows("clause", &clauses));
    table_with_rows(files, rows)
}

/// One row for each name that any column has.
fn grid_rows(kind: &str, columns: &[BTreeMap<String, Standing>]) -> Vec<(String, Vec<String>)> {
    let names: BTreeSet<&String> = columns.iter().flat_map(BTreeMap::keys).collect();
    let to_row = |name: &String| {
        let values = columns.iter().map(|column| match column.get(name) {
            Some(Standing::Failed) => String::from("**failed**"),
            Some(standing) => serialized_name(standing),
            None => String::from("–"),
        });
        (format!("{kind} {}", markdown::escape(name)), values.collect())
    };
    names.into_iter().map(to_row).collect()
}
