//! Reads and writes `conformance.yaml`: the results, followed by the optional sections.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::coverage::Coverage;
use super::profile_result::{self, ProfileResults};
use super::standings::{Assessment, Standing, Standings};
use super::{Conformance, Implementation, table_with_rows};
use crate::names::serialized_name;
use crate::plan::fingerprint::Fingerprints;
use crate::reports::markdown;
use crate::suite::parse::{DocumentError, SerializeError, parse_document, to_yaml};
use crate::verdict::RunReport;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ParseError {
    #[error(transparent)]
    Document(#[from] DocumentError),
    #[error("unknown field `{0}`")]
    UnknownField(String),
}

pub(crate) struct ConformanceFile {
    pub(crate) results: Conformance,
    /// Absent in documents of revision 1.
    pub(crate) coverage: Option<Coverage>,
    /// Empty, and absent in the file, unless the run used a conformance profile.
    pub(crate) profile_results: ProfileResults,
    /// Absent in documents before revision 7.
    pub(crate) standings: Option<Standings>,
}

#[derive(Serialize, Deserialize)]
struct StandingsSection {
    standings: Option<Standings>,
}

#[derive(Serialize, Deserialize)]
struct CoverageSection {
    coverage: Option<Coverage>,
}

#[derive(Serialize, Deserialize)]
struct ProfileSection {
    #[serde(default)]
    profile_results: ProfileResults,
}

impl ConformanceFile {
    /// `revision` selects the official scenario set of a run that used other suites.
    pub(crate) fn from_report(
        report: &RunReport,
        tested: &Fingerprints,
        plan_sha256: &str,
        revision: u32,
        implementation: Implementation,
    ) -> Self {
        let coverage = Coverage::measure(report, Some(tested), revision);
        let results = coverage
            .apply(report, Conformance::without_coverage(report, plan_sha256, implementation));
        let profile_results = profile_result::judge(report, &coverage.unofficial, revision);
        let standings = Some(Assessment::of(report, &coverage.unofficial, revision).standings());
        Self { results, coverage: Some(coverage), profile_results, standings }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, ParseError> {
        let results = parse_document(text)?;
        let CoverageSection { coverage } = parse_document(text)?;
        let ProfileSection { profile_results } = parse_document(text)?;
        let StandingsSection { standings } = parse_document(text)?;
        let file = Self { results, coverage, profile_results, standings };
        let keys: BTreeMap<String, IgnoredAny> = parse_document(text)?;
        let known_fields = file.to_json();
        if let Some(key) = keys.keys().find(|key| known_fields.get(key.as_str()).is_none()) {
            return Err(ParseError::UnknownField(key.clone()));
        }
        Ok(file)
    }

    pub(crate) fn to_yaml(&self) -> Result<String, SerializeError> {
        let mut text = to_yaml(&self.results)?;
        if self.coverage.is_some() {
            text.push_str(&to_yaml(&CoverageSection { coverage: self.coverage.clone() })?);
        }
        if !self.profile_results.is_empty() {
            let section = ProfileSection { profile_results: self.profile_results.clone() };
            text.push_str(&to_yaml(&section)?);
        }
        if self.standings.is_some() {
            text.push_str(&to_yaml(&StandingsSection { standings: self.standings.clone() })?);
        }
        Ok(text)
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut value = json!(self.results);
        value["coverage"] = json!(self.coverage);
        value["profile_results"] = json!(self.profile_results);
        value["standings"] = json!(self.standings);
        value
    }

    /// A document without that section names only the clauses that are met.
    fn known_standings(&self) -> Standings {
        let met = self.results.clauses.iter().map(|clause| (clause.clone(), Standing::Passed));
        let fallback = || Standings { clauses: met.collect(), ..Standings::default() };
        self.standings.clone().unwrap_or_else(fallback)
    }
}

/// A Markdown table with one column for each file, in the given order.
pub(crate) fn comparison_table(files: &[ConformanceFile]) -> String {
    let reports: Vec<Conformance> = files.iter().map(|file| file.results.clone()).collect();
    let profiles: Vec<&ProfileResults> = files.iter().map(|file| &file.profile_results).collect();
    let mut rows = profile_result::comparison_rows(&profiles);
    if !rows.is_empty() {
        let names = reports.iter().map(|report| markdown::escape(&report.run.profile));
        rows.insert(0, ("profile", names.collect()));
    }
    let mut rows = Vec::from_iter(rows.into_iter().map(|(name, values)| (name.to_owned(), values)));
    let (features, clauses): (Vec<_>, Vec<_>) = files
        .iter()
        .map(ConformanceFile::known_standings)
        .map(|standings| (standings.features, standings.clauses))
        .unzip();
    rows.extend(grid_rows("feature", &features));
    rows.extend(grid_rows("clause", &clauses));
    table_with_rows(&reports, rows)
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
