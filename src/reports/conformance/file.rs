//! Reads and writes `conformance.yaml`: the results, followed by the `coverage` section.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::coverage::Coverage;
use super::{Conformance, Implementation};
use crate::plan::fingerprint::Fingerprints;
use crate::suite::parse::{parse_document, to_yaml};
use crate::verdict::RunReport;

pub(crate) struct ConformanceFile {
    pub(crate) results: Conformance,
    /// Absent in documents of revision 1.
    pub(crate) coverage: Option<Coverage>,
}

#[derive(Serialize, Deserialize)]
struct CoverageSection {
    coverage: Option<Coverage>,
}

impl ConformanceFile {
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
        Self { results, coverage: Some(coverage) }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let results = parse_document(text)?;
        let CoverageSection { coverage } = parse_document(text)?;
        let file = Self { results, coverage };
        let keys: BTreeMap<String, IgnoredAny> = parse_document(text)?;
        let known_fields = file.to_json();
        if let Some(key) = keys.keys().find(|key| known_fields.get(key.as_str()).is_none()) {
            return Err(format!("unknown field `{key}`"));
        }
        Ok(file)
    }

    pub(crate) fn to_yaml(&self) -> Result<String, String> {
        let mut text = to_yaml(&self.results)?;
        if self.coverage.is_some() {
            text.push_str(&to_yaml(&CoverageSection { coverage: self.coverage.clone() })?);
        }
        Ok(text)
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut value = json!(self.results);
        value["coverage"] = json!(self.coverage);
        value
    }
}
