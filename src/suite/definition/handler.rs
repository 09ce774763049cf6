//! Handler rules, which make a worker fail, delay, nack or crash on selected events. Unlike faults,
//! which the runner injects from outside, they are part of the worker's behaviour.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::spec::duration::DurationSpec;
use crate::names::{BrokerKind, EventSet};
use crate::suite::definition::model::Workload;

/// The most events in a workload. Validation reports a larger one, so other code ignores the rest.
pub(crate) const MAX_WORKLOAD_EVENTS: u32 = 9_999_999;

/// A worker's exit code after the `crash` action (`docs/worker-protocol.md`, section 6.3).
pub const CRASH_EXIT_CODE: i32 = 70;
/// A worker's exit code after it reports a fatal error in `bye` (the same document, section 1).
pub const FATAL_EXIT_CODE: i32 = 1;

/// A handler rule. The first matching rule that has not exhausted its `times` applies. If none
/// matches, the worker's pattern processes the event.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HandlerRule {
    /// The events that the rule matches.
    pub of: EventSelector,
    /// The action to take on matching events.
    pub(crate) does: HandlerAction,
    /// Applies only to the first N deliveries of each event to one process. Defaults to all.
    #[schemars(range(min = 1))]
    pub times: Option<u32>,
}

/// The workload events that a rule matches.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Selection")]
pub(crate) enum EventSelector {
    /// All events.
    All,
    /// Events listed in `workload.poison`.
    Poison,
    /// Events not listed in `workload.poison`.
    Healthy,
    /// Events listed in `workload.marked`.
    Marked,
    /// Events not listed in `workload.marked`.
    Unmarked,
    /// The listed events, by 1-based ordinal.
    Events(Vec<u32>),
    /// Every Nth event: `every: 3` selects 3, 6, 9, …
    Every(#[schemars(range(min = 1))] u32),
}

/// The action that a handler takes on a delivered event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Behaviour")]
pub(crate) enum HandlerAction {
    /// Processes the event with the worker's pattern, skipping any later rules.
    Ok,
    /// Fails with a transient, retryable error before any effect, and nacks the message.
    Fail,
    /// Fails permanently before any effect. If the application publishes its own DLQ messages, the
    /// message goes to the DLQ without retries.
    FailForGood,
    /// Fails to decode the payload, which is a permanent failure.
    Undecodable,
    /// Parses the payload as a JSON order. An invalid payload is treated as `undecodable`; a valid
    /// one is processed with the worker's pattern.
    Decode,
    /// Waits this long before accessing the database, then continues.
    Slow(DurationSpec),
    /// Blocks until the process exits.
    Hang,
    /// Writes the effect, but never acknowledges or nacks the message.
    ForgetAck,
    /// Writes the effect, then acknowledges this message and all earlier ones.
    AckCumulative,
    /// Negatively acknowledges (nacks) the message without processing it.
    Nack,
    /// Nacks the message, then processes it anyway with the worker's pattern.
    NackFirst,
    /// Sends the message to the client's retry topic, for redelivery after this delay.
    ReconsumeLater(DurationSpec),
    /// Exits the process immediately with code 70.
    Crash,
}

impl EventSelector {
    /// `None` for the sets that depend on faults, and not only on the workload.
    pub(crate) fn from_event_set(set: EventSet) -> Option<Self> {
        match set {
            EventSet::All => Some(Self::All),
            EventSet::Poison => Some(Self::Poison),
            EventSet::Healthy => Some(Self::Healthy),
            EventSet::Marked => Some(Self::Marked),
            EventSet::Unmarked => Some(Self::Unmarked),
            EventSet::Affected | EventSet::Unaffected => None,
        }
    }

    pub(crate) fn matches_any_event(&self, workload: &Workload) -> bool {
        self.ordinals(workload, MAX_WORKLOAD_EVENTS).next().is_some()
    }

    /// The 1-based ordinals of the matching events among the workload's first `max_events`.
    pub(crate) fn ordinals<'a>(
        &'a self,
        workload: &'a Workload,
        max_events: u32,
    ) -> Box<dyn Iterator<Item = u32> + 'a> {
        let last = workload.events.min(max_events);
        let is_in_range = move |ordinal: &u32| (1..=last).contains(ordinal);
        match self {
            Self::All => Box::new(1..=last),
            Self::Poison => Box::new(workload.poison.iter().copied().filter(is_in_range)),
            Self::Marked => Box::new(workload.marked.iter().copied().filter(is_in_range)),
            Self::Events(ordinals) => Box::new(ordinals.iter().copied().filter(is_in_range)),
            Self::Healthy | Self::Unmarked => {
                let excluded =
                    if *self == Self::Healthy { &workload.poison } else { &workload.marked };
                let mut is_selected = vec![true; last as usize];
                for ordinal in excluded.iter().copied().filter(is_in_range) {
                    is_selected[ordinal as usize - 1] = false;
                }
                Box::new((1..=last).filter(move |ordinal| is_selected[*ordinal as usize - 1]))
            }
            Self::Every(step) => {
                let step = (*step).max(1);
                Box::new((step..=last).step_by(step as usize))
            }
        }
    }

    /// Whether the event with this 1-based ordinal is selected.
    pub(crate) fn matches(&self, ordinal: u32, workload: &Workload) -> bool {
        match self {
            Self::All => true,
            Self::Poison => workload.poison.contains(&ordinal),
            Self::Healthy => !workload.poison.contains(&ordinal),
            Self::Marked => workload.marked.contains(&ordinal),
            Self::Unmarked => !workload.marked.contains(&ordinal),
            Self::Events(ordinals) => ordinals.contains(&ordinal),
            Self::Every(step) => *step > 0 && ordinal.is_multiple_of(*step),
        }
    }
}

impl HandlerAction {
    pub(crate) fn duration(self) -> Option<DurationSpec> {
        match self {
            Self::Slow(duration) | Self::ReconsumeLater(duration) => Some(duration),
            _ => None,
        }
    }

    /// Whether the handler fails without writing an effect.
    pub(crate) fn fails(self) -> bool {
        matches!(self, Self::Fail | Self::FailForGood | Self::Undecodable)
    }

    /// The capability that the client needs for this action.
    pub(crate) fn required_capability(self, broker: BrokerKind) -> Option<&'static str> {
        match (self, broker) {
            (Self::Nack | Self::NackFirst, _) => Some("negative_ack"),
            (Self::AckCumulative, BrokerKind::Pulsar) => Some("cumulative_ack"),
            (Self::ReconsumeLater(_), BrokerKind::Pulsar) => Some("retry_topic"),
            _ => None,
        }
    }

    /// Converts a multiple of the ack timeout to milliseconds, if that timeout is known.
    pub(crate) fn with_absolute_duration(self, ack_timeout_ms: Option<u64>) -> Self {
        let absolute = |duration: DurationSpec| {
            duration.to_millis(ack_timeout_ms).map_or(duration, DurationSpec::Ms)
        };
        match self {
            Self::Slow(duration) => Self::Slow(absolute(duration)),
            Self::ReconsumeLater(duration) => Self::ReconsumeLater(absolute(duration)),
            _ => self,
        }
    }
}

/// The first matching rule of each event, in workload order. It loops over the rules only once,
/// because a search per event would take seconds with many rules and events.
pub(crate) fn first_rule_per_event<'a>(
    rules: impl IntoIterator<Item = &'a HandlerRule>,
    workload: &Workload,
) -> Vec<Option<&'a HandlerRule>> {
    let mut first_rules = vec![None; workload.events.min(MAX_WORKLOAD_EVENTS) as usize];
    for rule in rules {
        for ordinal in rule.of.ordinals(workload, MAX_WORKLOAD_EVENTS) {
            first_rules[ordinal as usize - 1].get_or_insert(rule);
        }
    }
    first_rules
}

/// The rules that match the event with this 1-based ordinal, in order.
pub(crate) fn rules_matching_event<'a>(
    rules: &'a [HandlerRule],
    ordinal: u32,
    workload: &'a Workload,
) -> impl Iterator<Item = &'a HandlerRule> {
    rules.iter().filter(move |rule| rule.of.matches(ordinal, workload))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workload() -> Workload {
        Workload { events: 6, keys: 1, poison: vec![2, 5], marked: vec![1], ..Workload::default() }
    }

    fn selected(selector: &EventSelector) -> Vec<u32> {
        (1..=6).filter(|ordinal| selector.matches(*ordinal, &workload())).collect()
    }

    #[test]
    fn selectors_match_their_events() {
        assert_eq!(selected(&EventSelector::All), [1, 2, 3, 4, 5, 6]);
        assert_eq!(selected(&EventSelector::Poison), [2, 5]);
        assert_eq!(selected(&EventSelector::Healthy), [1, 3, 4, 6]);
        assert_eq!(selected(&EventSelector::Marked), [1]);
        assert_eq!(selected(&EventSelector::Unmarked), [2, 3, 4, 5, 6]);
        assert_eq!(selected(&EventSelector::Events(vec![4, 1])), [1, 4]);
        assert_eq!(selected(&EventSelector::Every(3)), [3, 6]);
        assert!(selected(&EventSelector::Every(0)).is_empty());
    }

    #[test]
    fn each_event_gets_its_first_matching_rule() {
        let workload = workload();
        let selectors =
            [EventSelector::Events(vec![2, 9]), EventSelector::Every(3), EventSelector::Healthy];
        let rules: Vec<HandlerRule> =
            selectors.map(|of| HandlerRule { of, does: HandlerAction::Hang, times: None }).into();
        let first_rules = first_rule_per_event(&rules, &workload);
        let expected =
            (1..=6).map(|ordinal| rules_matching_event(&rules, ordinal, &workload).next());
        assert_eq!(first_rules, expected.collect::<Vec<_>>());
        assert_eq!(first_rules[4], None);
    }

    #[test]
    fn relative_durations_become_absolute_if_the_ack_timeout_is_known() {
        let half = DurationSpec::Of {
            thousandths: 500,
            value: crate::checks::spec::duration::ConfiguredTimeout::AckTimeout,
        };
        assert_eq!(
            HandlerAction::Slow(half).with_absolute_duration(Some(3000)),
            HandlerAction::Slow(DurationSpec::Ms(1500))
        );
        assert_eq!(
            HandlerAction::Slow(half).with_absolute_duration(None),
            HandlerAction::Slow(half)
        );
        assert_eq!(HandlerAction::Hang.with_absolute_duration(Some(1)), HandlerAction::Hang);
    }
}
