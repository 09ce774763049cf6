//! Applies `--only`, `--skip`, `--quick`, `--thorough` and `--shard` to the candidates, and gives
//! each scenario its id.

use std::collections::BTreeSet;
use std::fmt;

use super::description::Service;
use super::error::PlanError;
use super::matrix::names::{self, RECOVERY_PREFIX, START_UP_PREFIX};
use super::scenarios::{Candidate, without_variant};
use super::successors::{is_misspelled, nearest, successors, without_number};
use crate::evidence::hashing::sha256_of;
use crate::names::identity::Trial;
use crate::plan::shard::Shard;
use crate::reports::service::facts::FullNames;

const MAX_ID_LENGTH: usize = 60;
const HASH_LENGTH: usize = 6;
/// Keeps the saved suite within the size limits of the loader.
const MAX_SCENARIOS: usize = 400;

#[derive(Debug, Clone, Default)]
pub(crate) struct Selection {
    /// Prefixes of the scenarios to run. Empty runs all of them.
    pub(crate) only: Vec<String>,
    /// Prefixes of the scenarios that do not run, whatever selects them.
    pub(crate) skip: Vec<String>,
    pub(crate) is_thorough: bool,
    /// `only` overrides it, so that a service file with `quick` can still run any scenario.
    pub(crate) is_quick: bool,
    /// Whether the other scenarios still wait for the result of the quick ones.
    pub(crate) is_first_round: bool,
    /// `--last-failed`: the run fills `only` with whole names.
    pub(crate) is_last_failed: bool,
    pub(crate) shard: Option<Shard>,
    /// The names that [`Self::divide`] has left to other shards.
    pub(crate) of_other_shards: BTreeSet<String>,
    pub(crate) unmatched: Vec<Unmatched>,
}

/// A selector that matches no scenario of the observed service.
#[derive(Debug, Clone)]
pub(crate) struct Unmatched {
    selector: String,
    /// The names of the scenarios that run in its place.
    successors: Vec<String>,
    nearest: Vec<String>,
}

impl fmt::Display for Unmatched {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` matches no scenario of this service", self.selector)?;
        if self.successors.is_empty() {
            write!(f, " (nearest: {})", self.nearest.join(", "))
        } else {
            write!(f, " (replaced by the nearest: {})", self.successors.join(", "))
        }
    }
}

/// Whether a scenario runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Choice {
    Selected,
    /// It is in the saved suite.
    NotSelected,
    /// It is in the saved suite too.
    NotQuick,
    /// It runs in the second round, if there is one.
    Postponed,
    /// It is in the saved suite too.
    OtherShard,
    /// It is in the saved suite too.
    Skipped,
    Equivalent,
    /// `--thorough` asks for it, but `--only` does not.
    UnselectedEquivalent,
    BeyondLimit,
}

impl Choice {
    /// Whether the saved suite has the scenario. `run` can select a near equivalent from it.
    pub(super) fn saves(self, candidate: &Candidate) -> bool {
        match self {
            Self::Equivalent | Self::UnselectedEquivalent => candidate.is_near_equivalent,
            Self::BeyondLimit => false,
            _ => true,
        }
    }
}

pub(super) struct Entry {
    pub candidate: Candidate,
    pub choice: Choice,
}

impl Entry {
    /// The `scenario` of its cells.
    pub(super) fn planned_id(&self) -> String {
        Trial::New.scenario_id(&self.candidate.scenario.id)
    }
}

/// The planned ids of the scenarios that run.
pub(super) fn selected_ids(entries: &[Entry]) -> BTreeSet<String> {
    let selected = entries.iter().filter(|entry| entry.choice == Choice::Selected);
    selected.map(Entry::planned_id).collect()
}

pub(super) fn full_names(entries: &[Entry]) -> FullNames {
    let candidates = entries.iter().map(|entry| &entry.candidate);
    let shortened = candidates.filter(|one| one.released_id.as_ref() == Some(&one.scenario.id));
    FullNames(shortened.map(|one| (one.scenario.id.clone(), one.name.clone())).collect())
}

fn matches(selector: &str, candidate: &Candidate) -> bool {
    let mut spellings =
        [&candidate.name, &candidate.scenario.id].into_iter().chain(&candidate.released_id);
    spellings.any(|spelling| spelling.starts_with(selector))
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

    /// Whether this scenario runs, or else those that take its place.
    pub(super) fn asks_for(&self, name: &str) -> bool {
        let runs_all = self.only.is_empty() && !self.is_quick && !self.is_first_round;
        runs_all || self.only.iter().any(|selector| selector == name)
    }

    /// Whether a scenario may run because the verdict of another one needs it.
    pub(super) fn may_run(&self, Entry { candidate, choice }: &Entry) -> bool {
        *choice == Choice::Selected || candidate.is_default && !self.skips(&candidate.name)
    }

    /// Whether `--skip` covers every name that starts with this.
    pub(super) fn skips(&self, name: &str) -> bool {
        self.skip.iter().any(|selector| name.starts_with(selector))
    }

    /// Fails if `--only` or `--skip` has a name that no traffic would lead to.
    pub(super) fn validate(
        &self,
        typical: &[Candidate],
        service: &Service,
    ) -> Result<(), PlanError> {
        if !self.only.is_empty() && self.only.iter().all(|selector| self.skips(selector)) {
            return Err(PlanError::SelectionSkipped);
        }
        let typed_only = self.only.iter().filter(|_| !self.is_last_failed);
        for selector in typed_only.chain(&self.skip) {
            // The real traffic can add the number of a statement or commit to a released id.
            let stem = without_number(without_variant(selector));
            if !typical.iter().any(|candidate| matches(stem, candidate))
                && !names::is_possible(stem, service)
            {
                let nearest = nearest(selector, typical);
                let selector = selector.clone();
                return Err(match names::missing_option(stem, service) {
                    Some(option) => PlanError::ScenarioNeedsOption { selector, option },
                    None => PlanError::UnknownScenario { selector, nearest },
                });
            }
        }
        Ok(())
    }

    /// Takes note of the selectors that match nothing, among those whose scenarios are all known by
    /// now. Returns them.
    pub(super) fn resolve(
        &mut self,
        mut observed: Vec<Candidate>,
        is_due: impl Fn(&str) -> bool,
    ) -> &[Unmatched] {
        self.assign_ids(&mut observed);
        let mut lost = self.only.clone();
        lost.retain(|selector| is_due(selector) && self.matched(selector, &observed).is_empty());
        // A command that selects something must keep its exit code, so it gains no scenario.
        let selects_nothing = lost.len() == self.only.len();
        let first_new = self.unmatched.len();
        for selector in lost {
            let mut names = Vec::new();
            if self.is_last_failed || selects_nothing && !is_misspelled(&selector, &observed) {
                names.extend(successors(&selector, &observed).iter().map(|one| one.name.clone()));
            }
            let nearest = nearest(&selector, &observed);
            self.unmatched.push(Unmatched { selector, successors: names, nearest });
        }
        &self.unmatched[first_new..]
    }

    /// Divides the scenarios that every shard derives. One that appears later, after a fault, runs
    /// in each shard that finds it, because no other may know it.
    pub(super) fn divide(&mut self, observed: Vec<Candidate>) {
        let Some(shard) = self.shard else { return };
        let mut selected = self.apply(observed);
        selected.retain(|entry| matches!(entry.choice, Choice::Selected | Choice::Postponed));
        let names = selected.into_iter().map(|entry| entry.candidate.name);
        let (own, others): (Vec<String>, Vec<String>) = names.partition(|one| shard.contains(one));
        // A shard without scenarios repeats one, so that it neither fails nor passes on nothing.
        let repeated = usize::from(own.is_empty());
        self.of_other_shards = others.into_iter().skip(repeated).collect();
    }

    fn matched(&self, selector: &str, candidates: &[Candidate]) -> Vec<usize> {
        if self.is_last_failed {
            return Vec::from_iter(candidates.iter().position(|one| one.name == selector));
        }
        matched_by(selector, candidates)
    }

    pub(super) fn apply(&self, mut candidates: Vec<Candidate>) -> Vec<Entry> {
        self.assign_ids(&mut candidates);
        let mut choices = self.choose(&candidates);
        // The others are written as changes to the first, so that one is always kept.
        let mut saved: Vec<usize> = (0..choices.len()).collect();
        saved.retain(|index| choices[*index].saves(&candidates[*index]));
        saved.sort_by_key(|index| {
            (*index > 0 && choices[*index] != Choice::Selected, !candidates[*index].is_default)
        });
        for index in saved.into_iter().skip(MAX_SCENARIOS) {
            choices[index] = Choice::BeyondLimit;
        }
        for (candidate, choice) in candidates.iter().zip(&mut choices) {
            if *choice == Choice::Selected && self.of_other_shards.contains(&candidate.name) {
                *choice = Choice::OtherShard;
            }
        }
        let entries = candidates.into_iter().zip(choices);
        let mut entries =
            Vec::from_iter(entries.map(|(candidate, choice)| Entry { candidate, choice }));
        if self.is_first_round {
            postpone_unlikely(&mut entries);
        }
        entries
    }

    fn choose(&self, candidates: &[Candidate]) -> Vec<Choice> {
        let runs_unasked = |candidate: &Candidate| {
            candidate.is_default || self.is_thorough && !candidate.is_premature
        };
        let is_successor =
            |name: &String| self.unmatched.iter().any(|lost| lost.successors.contains(name));
        let left_out = if self.is_thorough && !self.only.is_empty() {
            Choice::UnselectedEquivalent
        } else {
            Choice::Equivalent
        };
        let without_selectors = |candidate: &Candidate| match candidate.is_default {
            true if self.only.is_empty() && self.is_quick && !candidate.is_quick => {
                Choice::NotQuick
            }
            _ if self.only.is_empty() && runs_unasked(candidate) => Choice::Selected,
            _ if is_successor(&candidate.name) => Choice::Selected,
            false if self.only.is_empty() || !candidate.is_near_equivalent => left_out,
            _ if candidate.is_prelude && self.may_select(RECOVERY_PREFIX) => Choice::Selected,
            _ if candidate.shows_start_up && self.may_select(START_UP_PREFIX) => Choice::Selected,
            true => Choice::NotSelected,
            false => left_out,
        };
        let mut choices: Vec<Choice> = candidates.iter().map(without_selectors).collect();
        for selector in &self.only {
            let matched = self.matched(selector, candidates);
            let has_usual = matched.iter().any(|index| candidates[*index].is_selected_by_prefix());
            for index in matched {
                let candidate = &candidates[index];
                // An equivalent runs if its selector names it, or would otherwise select nothing.
                let is_named = *selector == candidate.scenario.id;
                if runs_unasked(candidate) || candidate.is_near_equivalent || is_named || !has_usual
                {
                    choices[index] = Choice::Selected;
                }
            }
        }
        for (candidate, choice) in candidates.iter().zip(&mut choices) {
            let is_skipped = self.skip.iter().any(|selector| matches(selector, candidate));
            if *choice == Choice::Selected && is_skipped {
                *choice = Choice::Skipped;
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

/// A shard may have no quick scenario, and then runs all of its own at once.
fn postpone_unlikely(entries: &mut [Entry]) {
    let selected = entries.iter_mut().filter(|entry| entry.choice == Choice::Selected);
    let (likely, others): (Vec<_>, Vec<_>) = selected.partition(|entry| entry.candidate.is_quick);
    if !likely.is_empty() {
        for entry in others {
            entry.choice = Choice::Postponed;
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
