//! Applies `--only` and `--thorough` to the candidates, and gives each scenario its id.

use std::collections::BTreeSet;

use super::description::Service;
use super::matrix::names::{self, RECOVERY_PREFIX};
use super::scenarios::{Candidate, without_topic};
use crate::evidence::hashing::sha256_of;

const MAX_ID_LENGTH: usize = 60;
const HASH_LENGTH: usize = 6;
/// Keeps the saved suite within the size limits of the loader.
const MAX_SCENARIOS: usize = 400;

#[derive(Debug, Clone, Default)]
pub(crate) struct Selection {
    /// Prefixes of the scenarios to run. Empty runs all of them.
    pub(crate) only: Vec<String>,
    pub(crate) is_thorough: bool,
}

/// Whether a scenario runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Choice {
    Selected,
    /// It is in the saved suite.
    NotSelected,
    Equivalent,
    BeyondLimit,
}

pub(super) struct Entry {
    pub candidate: Candidate,
    pub choice: Choice,
}

fn matches(selector: &str, candidate: &Candidate) -> bool {
    let mut spellings =
        [&candidate.name, &candidate.scenario.id].into_iter().chain(&candidate.released_id);
    spellings.any(|spelling| spelling.starts_with(selector))
}

fn without_number(id: &str) -> &str {
    id.trim_end_matches(|character: char| character.is_ascii_digit() || character == '-')
}

/// The indexes of the candidates that a selector matches. A released id matches what it always did,
/// and its prefix gains no other released scenario.
fn matched_by(selector: &str, candidates: &[Candidate]) -> Vec<usize> {
    let released_ids =
        || candidates.iter().filter_map(|candidate| candidate.released_id.as_deref());
    let is_released = released_ids().any(|id| id == selector || without_number(id) == selector);
    let is_released_prefix = released_ids().any(|id| id.starts_with(selector));
    let is_match = |candidate: &Candidate| match &candidate.released_id {
        Some(id) if is_released_prefix => id.starts_with(selector),
        _ => !is_released && matches(selector, candidate),
    };
    (0..candidates.len()).filter(|index| is_match(&candidates[*index])).collect()
}

impl Selection {
    /// Whether it can select a scenario whose name starts with this.
    pub(super) fn may_select(&self, prefix: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|selector| names::overlaps(selector, prefix))
    }

    /// Fails if `--only` has a name that no traffic would lead to.
    pub(super) fn validate(&self, typical: &[Candidate], service: &Service) -> Result<(), String> {
        for selector in &self.only {
            // The real traffic can add the number of a statement or commit to a released id.
            let stem = without_number(without_topic(selector));
            if !typical.iter().any(|candidate| matches(stem, candidate))
                && !names::is_possible(stem, service)
            {
                let advice = match names::missing_option(stem, service) {
                    Some(option) => format!("add `{option}`"),
                    None => String::from("`--list` shows the scenarios"),
                };
                return Err(format!("unknown scenario `{selector}`: {advice}"));
            }
        }
        Ok(())
    }

    pub(super) fn apply(&self, mut candidates: Vec<Candidate>) -> Vec<Entry> {
        self.assign_ids(&mut candidates);
        let mut choices = self.choose(&candidates);
        // The others are written as changes to the first, so that one is always kept.
        let mut saved: Vec<usize> = (0..choices.len()).collect();
        saved.retain(|index| choices[*index] != Choice::Equivalent);
        saved.sort_by_key(|index| {
            (*index > 0 && choices[*index] != Choice::Selected, !candidates[*index].is_default)
        });
        for index in saved.into_iter().skip(MAX_SCENARIOS) {
            choices[index] = Choice::BeyondLimit;
        }
        let entries = candidates.into_iter().zip(choices);
        entries.map(|(candidate, choice)| Entry { candidate, choice }).collect()
    }

    fn choose(&self, candidates: &[Candidate]) -> Vec<Choice> {
        let runs_unasked = |candidate: &Candidate| candidate.is_default || self.is_thorough;
        let without_selectors = |candidate: &Candidate| match candidate.is_default {
            _ if self.only.is_empty() && runs_unasked(candidate) => Choice::Selected,
            true if candidate.is_prelude && self.may_select(RECOVERY_PREFIX) => Choice::Selected,
            true => Choice::NotSelected,
            false => Choice::Equivalent,
        };
        let mut choices: Vec<Choice> = candidates.iter().map(without_selectors).collect();
        for selector in &self.only {
            let matched = matched_by(selector, candidates);
            let has_default = matched.iter().any(|index| candidates[*index].is_default);
            for index in matched {
                // An equivalent runs if its selector names it, or would otherwise select nothing.
                let is_named = *selector == candidates[index].scenario.id;
                if runs_unasked(&candidates[index]) || is_named || !has_default {
                    choices[index] = Choice::Selected;
                }
            }
        }
        choices
    }

    fn assign_ids(&self, candidates: &mut [Candidate]) {
        let released_ids: BTreeSet<String> =
            candidates.iter().filter_map(|candidate| candidate.released_id.clone()).collect();
        let mut taken = BTreeSet::new();
        for candidate in candidates {
            let is_asked_for = |id: &str| self.only.iter().any(|selector| id.starts_with(selector));
            let released = candidate.released_id.clone().filter(|id| {
                (candidate.keeps_released_id || is_asked_for(id)) && !taken.contains(id)
            });
            let is_free = |id: &String| !taken.contains(id) && !released_ids.contains(id);
            let id = released
                .filter(|id| id.len() <= MAX_ID_LENGTH)
                .unwrap_or_else(|| free_id(&candidate.name, is_free));
            taken.insert(id.clone());
            candidate.scenario.id = id;
        }
    }
}

/// The name, with a hash in place of its end if it is too long or taken. A name is ASCII.
fn free_id(name: &str, is_free: impl Fn(&String) -> bool) -> String {
    let start = &name[..name.len().min(MAX_ID_LENGTH - HASH_LENGTH - 1)];
    let mut id = name.to_owned();
    while id.len() > MAX_ID_LENGTH || !is_free(&id) {
        id = format!("{start}-{}", &sha256_of(id.as_bytes())[..HASH_LENGTH]);
    }
    id
}
