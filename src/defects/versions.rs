//! What is known about the versions of one product, and what follows for a given version.

use serde::{Deserialize, Serialize};

use crate::suite::definition::version_range::{VersionNumbers, VersionRange, parse_numbers};

/// Whether a release has a defect, most alarming first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Standing {
    /// The defect was seen in it, or a source says that it has the defect.
    Affected,
    /// No run or source says.
    Untested,
    /// It has the fix, precedes the defect, or was run without showing it.
    NotAffected,
}

/// The versions that were run, kept apart from those that a source names. Lists are oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Versions {
    /// Run, and showed the defect.
    pub(crate) seen_in: Vec<String>,
    /// Run, and did not show it.
    pub(crate) not_seen_in: Vec<String>,
    /// Sourced: releases that have the defect. Only a hazard's range has no end.
    pub(crate) affected: Option<VersionRange>,
    /// Sourced: no earlier release has the defect.
    pub(crate) introduced_in: Option<String>,
    /// Sourced: the first release with the fix in each release line, such as 4.0.x. Every release
    /// after the last one has it too.
    pub(crate) fixed_in: Vec<String>,
    /// The source of `affected`, `introduced_in` and `fixed_in`, as a Markdown phrase.
    pub(crate) according_to: Option<String>,
}

impl Versions {
    /// A run outweighs a source.
    pub(super) fn standing(&self, version: &str) -> Standing {
        let version = version.strip_prefix('v').unwrap_or(version);
        let numbers = release_numbers(version);
        let is_listed = |listed: &String| {
            listed == version || (numbers.is_some() && release_numbers(listed) == numbers)
        };
        if self.seen_in.iter().any(is_listed) {
            return Standing::Affected;
        }
        if self.not_seen_in.iter().any(is_listed) {
            return Standing::NotAffected;
        }
        let Some(numbers) = numbers else { return Standing::Untested };
        if self.has_fix(numbers) || self.precedes_defect(numbers) {
            return Standing::NotAffected;
        }
        match self.affected.as_ref().and_then(|range| range.contains(version)) {
            Some(true) => Standing::Affected,
            _ => Standing::Untested,
        }
    }

    /// The affected versions in the notation of a range, as a deviation needs them.
    pub(super) fn affected_range(&self) -> String {
        let is_in_range = |version: &str| {
            self.affected.as_ref().is_some_and(|range| range.contains(version) == Some(true))
        };
        let further = self.seen_in.iter().filter(|version| !is_in_range(version)).cloned();
        let alternatives = self.affected.iter().map(VersionRange::to_string).chain(further);
        Vec::from_iter(alternatives).join(" || ")
    }

    fn has_fix(&self, numbers: VersionNumbers) -> bool {
        let fixes: Vec<_> = self.fixed_in.iter().filter_map(|fix| release_numbers(fix)).collect();
        let has_backport = fixes.iter().any(|fix| fix[..2] == numbers[..2] && *fix <= numbers);
        has_backport || fixes.iter().max().is_some_and(|last| *last <= numbers)
    }

    fn precedes_defect(&self, numbers: VersionNumbers) -> bool {
        let first = self.introduced_in.as_deref().and_then(release_numbers);
        first.is_some_and(|first| numbers < first)
    }
}

/// `None` for a version whose place among the releases is unknown: a major version alone, or one
/// with a suffix. `5.0.0-M1` may lack a fix of 5.0.0, and Confluent's `7.9.0-ccs` is Kafka 3.9.
pub(super) fn release_numbers(version: &str) -> Option<VersionNumbers> {
    let (numbers, part_count) = parse_numbers(version)?;
    (part_count > 1).then_some(numbers)
}
