//! One known defect, as the files in `fixtures/embedded/defects` describe it.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::feature::{Feature, Harm};
use super::trigger::Trigger;
use super::versions::{Standing, Versions};
use crate::names::release::Release;
use crate::suite::definition::deviations::DeviationFrequency;

/// A known defect of a server or client library.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Defect {
    /// Never changes, because users accept a defect by it. It is also the anchor in the manual.
    pub(crate) id: String,
    /// The product whose code has the defect. It comes from the record's file.
    #[serde(skip)]
    pub(crate) product: String,
    /// One sentence with its full stop. Code is in backticks.
    pub(crate) title: String,
    /// The worst harm.
    pub(crate) harm: Harm,
    /// Its other harms.
    #[serde(default)]
    pub(crate) also: Vec<Harm>,
    /// It occurs only if all of these are used. Never empty.
    pub(crate) needs: Vec<Feature>,
    /// `try` names it as the likely cause of a failure only after one of these, and so never if
    /// there are none.
    #[serde(default)]
    pub(crate) triggers: Vec<Trigger>,
    /// The behaviour is documented or looks deliberate, so no upgrade is expected to remove it.
    #[serde(default)]
    pub(crate) hazard: bool,
    /// The symptom was seen, but the cause is inferred.
    #[serde(default)]
    pub(crate) inferred: bool,
    /// Whole sentences. `None` if no workaround is known.
    pub(crate) workaround: Option<String>,
    /// The URL of the upstream report, fix or source code.
    pub(crate) source: String,
    pub(crate) reproduction: Reproduction,
    /// The versions of `product`.
    pub(crate) versions: Versions,
    /// For a native library, every library that wraps it, with the versions that were run.
    #[serde(default)]
    pub(crate) wrappers: BTreeMap<String, Versions>,
    /// Further sentences for the manual, in Markdown.
    pub(crate) notes: Option<String>,
    /// The checks of the built-in suites that it fails.
    #[serde(default)]
    pub(crate) deviations: Vec<FailingChecks>,
}

/// How to see a defect. With neither a program nor a scenario, the record's notes say it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Reproduction {
    /// The path, from the repository's root, of a program that needs only a client and a broker.
    pub(crate) program: Option<String>,
    /// Globs over the ids of built-in scenarios.
    #[serde(default)]
    pub(crate) scenarios: Vec<String>,
}

/// Checks that a defect fails in some scenarios. Each becomes a built-in deviation.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FailingChecks {
    /// Globs over the ids of scenarios.
    pub(crate) scenarios: Vec<String>,
    pub(crate) checks: Vec<String>,
    pub(crate) occurs: DeviationFrequency,
    /// For a native library, the wrappers whose workers fail them.
    #[serde(default)]
    pub(crate) wrappers: Vec<String>,
}

impl Defect {
    /// Whether the release, of the product or of a wrapper, has the defect.
    pub(crate) fn standing(&self, release: &Release) -> Standing {
        match self.versions_of(&release.product) {
            Some(versions) => versions.standing(&release.version),
            None => Standing::NotAffected,
        }
    }

    /// What is known about the product's or a wrapper's versions. `None` for another product.
    pub(crate) fn versions_of(&self, product: &str) -> Option<&Versions> {
        if product == self.product { Some(&self.versions) } else { self.wrappers.get(product) }
    }

    /// All its harms, worst first.
    pub(crate) fn harms(&self) -> impl Iterator<Item = Harm> {
        std::iter::once(self.harm).chain(self.also.iter().copied())
    }
}
