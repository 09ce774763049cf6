//! Finds the scenarios that take the place of a name which the service no longer has. A fix often
//! merges two commits or removes a statement, and the failed scenario's name goes with it.

use super::matrix::names;
use super::scenarios::Candidate;

const MAX_SUGGESTIONS: usize = 3;
/// A longer distance is more likely another table than a typing error.
const MAX_TYPING_ERRORS: usize = 1;

pub(super) fn without_number(id: &str) -> &str {
    id.trim_end_matches(|character: char| character.is_ascii_digit() || character == '-')
}

fn spellings(candidate: &Candidate) -> impl Iterator<Item = &str> {
    [&candidate.name].into_iter().chain(&candidate.released_id).map(String::as_str)
}

/// The name, and then ever fewer of its first words.
fn stems(name: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(name), |stem| Some(stem.rsplit_once('-')?.0))
}

/// The scenarios with the same role and disruption, at every step that is equally like the lost
/// one. The bug may have moved to any of them.
pub(super) fn successors<'a>(lost: &str, candidates: &'a [Candidate]) -> Vec<&'a Candidate> {
    let has_stem = |candidate: &Candidate, stem: &str| {
        candidate.released_id.as_deref().is_some_and(|id| without_number(id) == stem)
            || stems(&candidate.name).any(|prefix| prefix == stem) && names::has_disruption(stem)
    };
    let with_stem = |stem| Vec::from_iter(candidates.iter().filter(|one| has_stem(one, stem)));
    let mut found = stems(lost).map(with_stem).find(|found| !found.is_empty()).unwrap_or_default();
    if found.iter().any(|candidate| candidate.is_selected_by_prefix()) {
        // The last word can be a position, at which an equivalent has shown the bug.
        let last_word = lost.rsplit('-').next();
        found.retain(|one| one.is_selected_by_prefix() || one.name.rsplit('-').next() == last_word);
    }
    found
}

/// Another number is no typing error, because a fix changes the number of steps.
pub(super) fn is_misspelled(selector: &str, candidates: &[Candidate]) -> bool {
    let stem = without_number(selector);
    let distance = |name: &str| strsim::osa_distance(stem, without_number(name));
    let shortest = candidates.iter().flat_map(spellings).map(distance).min();
    shortest.is_some_and(|errors| (1..=MAX_TYPING_ERRORS).contains(&errors))
}

/// The most similar names, the best first.
pub(super) fn nearest(selector: &str, candidates: &[Candidate]) -> Vec<String> {
    let scored = |name| (strsim::osa_distance(selector, name), name);
    let mut best: Vec<(usize, &str)> =
        candidates.iter().filter_map(|candidate| spellings(candidate).map(scored).min()).collect();
    best.sort_unstable();
    best.dedup();
    best.into_iter().take(MAX_SUGGESTIONS).map(|(_, name)| name.to_owned()).collect()
}
