//! Reads `conformance.yaml`, and compares the optional sections of several such files.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::durability::Survival;
use super::known_defects::KnownDefect;
use super::profile_result::{self, ProfileResults};
use super::standings::{Standing, Standings};
use super::{Conformance, table_with_rows};
use crate::names::serialized_name;
use crate::plan::durability::DurabilityStep;
use crate::reports::markdown;
use crate::suite::loading::parse::{DocumentError, parse_document};
use crate::suite::reference::clause_sources::is_advice;

/// The feature under which version 1 rated every restart, although none dropped unsynced data.
pub(crate) const FORMER_DURABILITY: &str = "durability";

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
        value["durability"] = json!(self.durability);
        value["known_defects"] = json!(self.known_defects);
        value
    }

    /// A document without that section names only the clauses that are met. Version 1 also has
    /// standings that say nothing about its subject.
    fn known_standings(&self) -> Standings {
        let met = self.clauses.iter().map(|clause| (clause.clone(), Standing::Passed));
        let fallback = || Standings { clauses: met.collect(), ..Standings::default() };
        let mut standings = self.standings.clone().unwrap_or_else(fallback);
        standings.features.remove(FORMER_DURABILITY);
        standings.clauses.retain(|clause, _| self.profile_results.is_empty() || !is_advice(clause));
        standings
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
    if files.iter().any(|file| !file.durability.is_empty()) {
        rows.extend(DurabilityStep::ALL.map(|step| durability_row(step, files)));
    }
    let standings = Vec::from_iter(files.iter().map(Conformance::known_standings));
    let columns = || files.iter().zip(&standings);
    let mut features = BTreeSet::from_iter(standings.iter().flat_map(|one| one.features.keys()));
    features.extend(files.iter().flat_map(Conformance::defective_features));
    for name in features {
        let values = columns().map(|(file, standings)| {
            with_defects(standing_text(standings.features.get(name)), &file.defects_of(name))
        });
        rows.push((format!("feature {}", markdown::escape(name)), values.collect()));
    }
    for name in BTreeSet::from_iter(standings.iter().flat_map(|one| one.clauses.keys())) {
        let values = standings.iter().map(|one| standing_text(one.clauses.get(name)));
        rows.push((format!("clause {}", markdown::escape(name)), values.collect()));
    }
    table_with_rows(files, rows)
}

fn durability_row(step: DurabilityStep, files: &[Conformance]) -> (String, Vec<String>) {
    let values = files.iter().map(|file| match file.durability.get(&step) {
        Some(report) if report.result == Survival::Failed => String::from("**failed**"),
        Some(report) => markdown::escape(&report.to_string()),
        None => String::from("–"),
    });
    (format!("durability: {step}"), values.collect())
}

fn standing_text(standing: Option<&Standing>) -> String {
    match standing {
        Some(Standing::Failed) => String::from("**failed**"),
        Some(standing) => serialized_name(standing),
        None => String::from("–"),
    }
}

/// Such as `passed; known: kafka-transaction-marker-skipped (stall)`.
fn with_defects(standing: String, defects: &[&KnownDefect]) -> String {
    if defects.is_empty() {
        return standing;
    }
    let describe = |defect: &&KnownDefect| {
        format!("{} ({})", markdown::escape(&defect.id), defect.describe_harm())
    };
    format!("{standing}; known: {}", Vec::from_iter(defects.iter().map(describe)).join(", "))
}
