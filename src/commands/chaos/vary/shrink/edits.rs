//! The ways to make a case smaller. Each leaves a valid scenario, and the user's own options.

use std::collections::BTreeSet;

use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::broker_options::{BATCH_INDEX_ACK, MAX_MESSAGE_SIZE};
use crate::commands::chaos::vary::case::{Case, is_server_wide};

/// One way to make a case smaller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Edit {
    RemoveFeature(String),
    RemoveSetting(String),
    RemoveServerOptions(Vec<String>),
    RemoveDeadLetterPolicy,
    /// All at once, because each other sequence of them would cost its own restarts.
    RemoveServerWideSteps,
    OneBroker,
    CapTopics(u32),
    CapPartitions(u32),
    /// For each step that opens several.
    OneConsumer,
    AllTopics,
    DefaultShapes,
    Foreground,
    Unpaced,
    /// Each request fault fires at its first request.
    FirstRequests,
    OneKey,
    OneThread,
    CapCounts(u32),
    CapSizes(u32),
    DefaultSizes,
    /// By index.
    RemoveSteps(BTreeSet<usize>),
}

/// In the order in which edits are combined. The later kinds more often depend on each other.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EditKind {
    RemovesOption,
    Reduces,
    RemovesSteps,
}

impl Edit {
    pub(super) fn kind(&self) -> EditKind {
        match self {
            Self::RemoveFeature(_)
            | Self::RemoveSetting(_)
            | Self::RemoveServerOptions(_)
            | Self::RemoveServerWideSteps
            | Self::OneBroker
            | Self::RemoveDeadLetterPolicy => EditKind::RemovesOption,
            Self::RemoveSteps(_) => EditKind::RemovesSteps,
            _ => EditKind::Reduces,
        }
    }
}

pub(super) fn server_edits(case: &Case) -> Vec<Edit> {
    let all: Vec<String> =
        case.server.keys().filter(|name| *name != BATCH_INDEX_ACK).cloned().collect();
    let mut all_but_size = all.clone();
    all_but_size.retain(|name| name != MAX_MESSAGE_SIZE);
    let singles: Vec<Vec<String>> = all.iter().map(|name| vec![name.clone()]).collect();
    let mut groups = [vec![all, all_but_size], singles].concat();
    groups.retain(|names| !names.is_empty());
    groups.dedup();
    groups.into_iter().map(Edit::RemoveServerOptions).collect()
}

pub(super) fn option_edits(case: &Case) -> Vec<Edit> {
    let largest_count = case.steps.iter().filter_map(|step| step.count).max().unwrap_or(0);
    let largest_size = case.steps.iter().filter_map(|step| step.bytes).max().unwrap_or(0);
    let mut edits = vec![
        Edit::RemoveServerWideSteps,
        Edit::OneBroker,
        Edit::RemoveDeadLetterPolicy,
        Edit::CapTopics(1),
        Edit::CapPartitions(1),
        Edit::DefaultShapes,
        Edit::OneKey,
        Edit::OneThread,
        Edit::DefaultSizes,
        Edit::CapSizes((largest_size / 2).max(1024)),
    ];
    let caps = [2, 5, largest_count / 2].into_iter().filter(|cap| (2..largest_count).contains(cap));
    edits.extend(caps.map(Edit::CapCounts));
    edits.extend(case.features.keys().cloned().map(Edit::RemoveFeature));
    edits.extend(case.settings.keys().cloned().map(Edit::RemoveSetting));
    edits.extend([Edit::CapTopics(case.topics.div_ceil(2)), Edit::CapPartitions(2)]);
    edits.retain(|edit| {
        apply(case, std::slice::from_ref(edit)).is_some_and(|edited| edited != *case)
    });
    edits
}

/// These gain little, so they come last.
pub(super) const DETAIL_EDITS: [Edit; 5] =
    [Edit::OneConsumer, Edit::AllTopics, Edit::Foreground, Edit::Unpaced, Edit::FirstRequests];

/// Everything before, from or after a `send`, all steps with one action, and ever shorter ranges.
pub(super) fn step_edits(steps: &[Step]) -> Vec<Edit> {
    let count = steps.len();
    let indexes_of =
        |action: Action| (0..count).filter(move |index| steps[*index].action == action);
    let mut removals: Vec<BTreeSet<usize>> = vec![indexes_of(Action::Disrupt).collect()];
    // One of several request faults is usually enough.
    for kept in indexes_of(Action::Disrupt) {
        removals.push(indexes_of(Action::Disrupt).filter(|index| *index != kept).collect());
    }
    for send in indexes_of(Action::Send) {
        removals.push((0..send).collect());
        removals.push((send..count).collect());
        removals.push((send + 1..count).collect());
    }
    let actions: BTreeSet<Action> = steps.iter().map(|step| step.action).collect();
    removals.extend(actions.into_iter().map(|action| indexes_of(action).collect::<BTreeSet<_>>()));
    for length in [8, 3, 1] {
        for start in (0..count).step_by(length).rev() {
            removals.push((start..count.min(start + length)).collect());
        }
    }
    removals.retain(|indexes| !indexes.is_empty());
    removals.into_iter().map(Edit::RemoveSteps).collect()
}

/// `None` if the result sends nothing, or breaks an order that the library requires.
pub(super) fn apply(base: &Case, edits: &[Edit]) -> Option<Case> {
    let mut case = base.clone();
    let mut removed: BTreeSet<usize> = BTreeSet::new();
    for edit in edits {
        match edit {
            Edit::RemoveFeature(name) => case.features.retain(|other, _| other != name),
            Edit::RemoveSetting(name) => case.settings.retain(|other, _| other != name),
            Edit::RemoveServerOptions(names) => case.server.retain(|name, _| !names.contains(name)),
            Edit::RemoveDeadLetterPolicy => case.max_deliveries = None,
            Edit::OneBroker => case.nodes = 1,
            Edit::CapTopics(cap) => case.topics = case.topics.min(*cap),
            Edit::CapPartitions(cap) => case.partitions = case.partitions.min(*cap),
            Edit::OneKey => case.keys = 1,
            Edit::RemoveSteps(indexes) => removed.extend(indexes),
            _ => case.steps.iter_mut().for_each(|step| reduce(step, edit)),
        }
    }
    let mut sent = 0_u32;
    for (index, mut step) in std::mem::take(&mut case.steps).into_iter().enumerate() {
        let is_removed = if is_server_wide(&step) {
            edits.contains(&Edit::RemoveServerWideSteps)
        } else {
            removed.contains(&index)
        };
        if is_removed || !case.allows(step.action) {
            continue;
        }
        step.topics.retain(|topic| case.topics > 1 && *topic <= case.topics);
        if step.action.sends() {
            sent += step.count.unwrap_or(1);
        } else if step.action.receives() {
            // It would otherwise wait for messages that are no longer sent.
            step.count = step.count.map(|count| count.min(sent.max(1)));
        }
        case.steps.push(step);
    }
    (sent > 0 && case.keeps_orders()).then_some(case)
}

fn reduce(step: &mut Step, edit: &Edit) {
    match edit {
        Edit::OneThread => step.threads = None,
        Edit::OneConsumer if step.action == Action::OpenConsumer => step.count = None,
        Edit::AllTopics => step.topics.clear(),
        Edit::DefaultShapes => step.shape = None,
        Edit::Foreground => step.background = false,
        Edit::Unpaced if step.action == Action::Send => step.ms = None,
        Edit::FirstRequests if step.action == Action::Disrupt => step.skip = None,
        Edit::DefaultSizes => step.bytes = None,
        Edit::CapSizes(cap) => step.bytes = step.bytes.map(|bytes| bytes.min(*cap)),
        Edit::CapCounts(cap) => {
            step.count = step.count.map(|count| count.min(*cap));
            step.skip = step.skip.map(|skip| skip.min(cap / 2));
        }
        _ => {}
    }
}
