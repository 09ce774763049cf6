//! Finds the properties whose suites a request needs, before any suite is parsed.

use std::collections::BTreeSet;

use super::filter::Filter;
use crate::suite::LoadedFiles;

/// The properties that give the same plan as all suites, or `None` if it may take all of them.
/// `loaded` needs only the profiles.
pub(crate) fn needed_properties(
    loaded: &LoadedFiles,
    profile: Option<&str>,
    filters: &[String],
) -> Option<BTreeSet<String>> {
    let mut problems = Vec::new();
    let filter = Filter::parse(filters, &mut problems);
    // A pattern that matches nothing is an error, so even a negated one needs its suites.
    let mut patterns = filter.id_patterns().filter(|_| problems.is_empty())?;
    match profile {
        Some(name) => {
            let profile = loaded.profiles.iter().find(|parsed| parsed.file.name.value == name)?;
            patterns.extend(profile.file.scenarios.iter().map(|pattern| pattern.value.clone()));
        }
        None if filter.matches_without_predicate() => return None,
        None => {}
    }
    patterns.iter().map(|pattern| literal_property(pattern)).collect()
}

/// The property of all ids that a glob matches, if the glob spells it out.
fn literal_property(pattern: &str) -> Option<String> {
    let (property, _) = pattern.split_once('/')?;
    let is_literal = property.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    is_literal.then(|| property.to_owned())
}
