//! Reports the entries of `allow` that a run has used, lacked or not needed.

use std::collections::BTreeSet;

use super::ServiceRun;
use super::questions::yaml_list;
use crate::checks::service::risks::Risk;
use crate::checks::service::risks::policy::{AllowEntry, Consequence};

impl ServiceRun<'_> {
    /// The entries that the observed risks with such a consequence have used, or lack.
    fn entries_with(&self, is_wanted: impl Fn(Consequence) -> bool) -> BTreeSet<&AllowEntry> {
        let weighed = self.notes().flat_map(|notes| &notes.allow_entries);
        weighed.filter(|(_, consequence)| is_wanted(*consequence)).map(|(entry, _)| entry).collect()
    }

    fn declared_entries(&self) -> BTreeSet<&AllowEntry> {
        let checks = self.scenarios.iter().filter_map(|scenario| scenario.unit?.state_check());
        checks.flat_map(|check| &check.allow).collect()
    }

    pub(super) fn allowed(&self) -> Vec<AllowEntry> {
        self.entries_with(|one| one == Consequence::Allowed).into_iter().cloned().collect()
    }

    pub(super) fn has_consequence(&self, risk: Risk, consequence: Consequence) -> bool {
        self.entries_with(|one| one == consequence).iter().any(|entry| entry.risk == risk)
    }

    /// The line that accepts every risk with such a consequence. A key can occur only once, so it
    /// repeats the present entries.
    pub(super) fn allow_line(&self, is_wanted: impl Fn(Consequence) -> bool) -> Option<String> {
        let missing = self.entries_with(is_wanted);
        let entries = &self.declared_entries() | &missing;
        let texts = Vec::from_iter(entries.iter().map(ToString::to_string));
        (!missing.is_empty()).then(|| format!("allow: {}", yaml_list(texts.iter())))
    }

    /// A run that does not pass may have ended before the scenario that needs an entry.
    pub(super) fn unneeded_entries(&self) -> Option<String> {
        let used = self.entries_with(|one| one == Consequence::Allowed);
        let unneeded = &self.declared_entries() - &used;
        let names = Vec::from_iter(unneeded.iter().map(|entry| format!("`{entry}`"))).join(", ");
        (!unneeded.is_empty() && self.report.exit_code() == 0).then(|| {
            format!(
                "Allowed, but not needed in this run: {names} (remove from `allow` what a complete \
                 `ackproof try` does not need either)"
            )
        })
    }
}
