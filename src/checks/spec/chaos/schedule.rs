//! Generates the steps of a schedule from its seed.

use super::{ChaosSpec, DEFAULT_STEPS, Environment, Step, StepFrame, StepKind};
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::http::HttpAction;

/// Kills take these frames and `skip` values in turn. A handler can commit several times for one
/// event, and a read-only transaction also ends with a commit.
const KILL_TRIGGERS: [(Option<StepFrame>, Option<u32>); 12] = [
    (Some(StepFrame::AfterCommit), None),
    (Some(StepFrame::BeforeCommit), None),
    (Some(StepFrame::BeforeAck), None),
    (Some(StepFrame::AfterCommit), Some(1)),
    (Some(StepFrame::AfterAck), None),
    (Some(StepFrame::BeforeCommit), Some(1)),
    (Some(StepFrame::AfterCommit), Some(2)),
    (None, None),
    (Some(StepFrame::BeforeCommit), Some(2)),
    (Some(StepFrame::AfterCommit), Some(3)),
    (Some(StepFrame::BeforeCommit), Some(3)),
    (None, None),
];
/// Stalls take these in turn. One races an open transaction, the other a committed claim.
const STALL_FRAMES: [StepFrame; 2] = [StepFrame::BeforeCommit, StepFrame::AfterCommit];

/// A random number generator. A library's could change the schedule of a seed with an upgrade.
pub(crate) struct SplitMix64(pub(crate) u64);

impl SplitMix64 {
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound.max(1)
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> Option<T> {
        choices.get(self.below(choices.len() as u64) as usize).copied()
    }

    /// A duration within the inclusive bounds, in steps of 100 ms.
    pub(super) fn duration(&mut self, min_ms: u64, max_ms: u64) -> DurationSpec {
        DurationSpec::Ms(min_ms + self.below((max_ms - min_ms) / 100 + 1) * 100)
    }
}

impl ChaosSpec {
    /// The explicit steps, or those of the seed. Two in five generated steps are kills, and one
    /// in five is `http` where that applies. The others are dealt from a deck that has each kind
    /// once, and a stall for each of the `STALL_FRAMES`.
    pub(crate) fn schedule(&self, environment: Environment, events: u32, keys: u32) -> Vec<Step> {
        let Some(mut random) = self.seed.map(SplitMix64) else { return self.steps.clone() };
        let mut full_deck = [&StepKind::ALL[..], &[StepKind::Stall]].concat();
        full_deck.retain(|kind| {
            self.generates(*kind)
                && *kind != StepKind::Kill
                && kind.missing_requirement(environment).is_none()
        });
        let has_http = full_deck.contains(&StepKind::Http);
        full_deck.retain(|kind| *kind != StepKind::Http);
        let has_kills = self.generates(StepKind::Kill);
        let count = u64::from(self.count.unwrap_or(DEFAULT_STEPS));
        // The last fifth of the workload is left for late steps and for recovery.
        let span = u64::from(events) * 4 / 5;
        let mut steps = Vec::<Step>::new();
        let mut deck = Vec::new();
        let mut kill_triggers = KILL_TRIGGERS.into_iter().cycle();
        let mut stall_frames = STALL_FRAMES.into_iter().cycle();
        let mut http_actions = HttpAction::ALL.into_iter().cycle();
        for index in 0..count {
            let event = 1 + (span * index + random.below(span)) / count;
            let mut step = Step::new(StepKind::Kill, u32::try_from(event).unwrap_or(events));
            let is_kill_slot = has_kills && matches!(index % 5, 0 | 2);
            if has_http && !is_kill_slot && (index % 5 == 1 || full_deck.is_empty()) {
                step.fault = StepKind::Http;
                step.action = http_actions.next();
                // Other actions need no duration, and `timeout` has a default.
                if step.action == Some(HttpAction::ServerError) {
                    step.lasts = Some(random.duration(500, 3000));
                }
            } else if is_kill_slot || has_kills && full_deck.is_empty() {
                (step.at, step.skip) = kill_triggers.next().unwrap_or_default();
            } else if full_deck.is_empty() {
                break;
            } else {
                if deck.is_empty() {
                    deck.clone_from(&full_deck);
                }
                step.fault = deck.remove(random.below(deck.len() as u64) as usize);
                step.vary(environment, &mut random);
                if step.fault == StepKind::Stall {
                    step.at = stall_frames.next();
                }
                if step.fault == StepKind::Outage {
                    step.lasts = self.outage.or(step.lasts);
                }
            }
            // A step without a frame or a request starts during the previous fault or the recovery
            // from it.
            if let (None, None, Some(previous)) = (step.at, step.action, steps.last()) {
                step.event = previous.event;
                step.delay = Some(random.duration(100, 800));
            }
            steps.push(step);
        }
        if u64::from(keys) < span {
            postpone_duplicates(&mut steps, keys + 1);
        }
        steps
    }
}

/// A duplicate must follow a later event of its key, so it waits until a key has repeated.
fn postpone_duplicates(steps: &mut [Step], first_repeat: u32) {
    for step in steps.iter_mut().filter(|step| step.fault == StepKind::Duplicate) {
        step.event = step.event.max(first_repeat);
    }
    steps.sort_by_key(|step| step.event);
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;
    use crate::checks::spec::chaos::{COVERING_STEPS, COVERING_STEPS_WITH_HTTP};
    use crate::checks::spec::restart::Takedown;
    use crate::names::BrokerKind;

    const CLUSTER: Environment = Environment {
        broker: BrokerKind::Kafka,
        nodes: 3,
        processes: 2,
        can_scale: true,
        has_outputs: false,
        has_endpoints: false,
    };
    const KEYS: u32 = 150;

    fn seeded(seed: u64, faults: &[StepKind]) -> ChaosSpec {
        let faults = faults.to_vec();
        ChaosSpec { seed: Some(seed), count: Some(30), faults, ..ChaosSpec::default() }
    }

    fn default_kinds() -> Vec<StepKind> {
        StepKind::ALL.into_iter().filter(|kind| ChaosSpec::default().generates(*kind)).collect()
    }

    fn kinds(spec: &ChaosSpec, environment: Environment) -> Vec<StepKind> {
        let steps = spec.schedule(environment, 100, KEYS);
        let distinct: BTreeSet<_> = steps.iter().map(|step| step.fault).collect();
        distinct.into_iter().collect()
    }

    #[test]
    fn the_seed_alone_decides_the_schedule() {
        assert_eq!(SplitMix64(0).below(u64::MAX), 0xe220_a839_7b1d_cdaf);
        let schedule = |seed| seeded(seed, &[]).schedule(CLUSTER, 1000, KEYS);
        assert_eq!(schedule(1), schedule(1));
        assert_ne!(schedule(1), schedule(2));
    }

    #[test]
    fn a_seed_without_a_list_of_faults_keeps_its_schedule() {
        let spec = ChaosSpec { seed: Some(1), ..ChaosSpec::default() };
        let expected = json!([
            {"fault": "kill", "event": 7, "at": "after_commit"},
            {"fault": "error_response", "event": 7, "delay": "600 ms",
             "error": "request_timed_out"},
            {"fault": "kill", "event": 118, "at": "before_commit"},
            {"fault": "cut", "event": 118, "delay": "100 ms", "lasts": "900 ms",
             "link": "broker", "cut": "silent_to_server"},
            {"fault": "scale_up", "event": 118, "delay": "100 ms", "lasts": "2300 ms"},
            {"fault": "kill", "event": 257, "at": "before_ack"},
            {"fault": "scale_down", "event": 333, "at": "before_commit", "lasts": "600 ms"},
            {"fault": "kill", "event": 383, "at": "after_commit", "skip": 1},
            {"fault": "freeze", "event": 386, "at": "after_commit", "lasts": "1100 ms"},
            {"fault": "leader_loss", "event": 480, "at": "before_ack", "lasts": "1200 ms",
             "down": "killed"},
        ]);
        assert_eq!(json!(spec.schedule(CLUSTER, 600, KEYS)), expected);
    }

    #[test]
    fn each_sql_error_occurs_at_both_requests_once_and_for_a_time() {
        let spec = ChaosSpec { count: Some(300), ..seeded(1, &[StepKind::SqlError]) };
        let variant = |step: &Step| json!([step.sql_error, step.request, step.lasts.is_some()]);
        let steps = spec.schedule(CLUSTER, 600, KEYS);
        let variants: BTreeSet<_> = steps.iter().map(|step| variant(step).to_string()).collect();
        assert_eq!(variants.len(), 4 * 2 * 2, "{variants:?}");
    }

    #[test]
    fn an_outage_lasts_as_long_as_the_schedule_says() {
        for (outage, expected_ms) in [(None, 10_000), (Some(DurationSpec::Ms(45_000)), 45_000)] {
            let spec = ChaosSpec { outage, ..seeded(1, &[StepKind::Outage]) };
            let steps = spec.schedule(CLUSTER, 600, KEYS);
            assert_eq!(steps[0].lasts, Some(DurationSpec::Ms(expected_ms)));
        }
    }

    #[test]
    fn duplicates_wait_until_a_key_has_repeated() {
        let steps = seeded(1, &[StepKind::Kill, StepKind::Duplicate]).schedule(CLUSTER, 600, KEYS);
        assert!(steps.is_sorted_by_key(|step| step.event));
        let first = steps.iter().find(|step| step.fault == StepKind::Duplicate);
        assert_eq!(first.map(|step| step.event), Some(KEYS + 1));
    }

    #[test]
    fn steps_are_ordered_inside_the_workload_and_some_overlap() {
        for (seed, events) in (0..40).zip([1, 20, 1000, 9_999_999].into_iter().cycle()) {
            let steps = seeded(seed, &[]).schedule(CLUSTER, events, KEYS);
            assert_eq!(steps.len(), 30);
            assert!(steps.is_sorted_by_key(|step| step.event));
            assert!(steps.iter().all(|step| (1..=events).contains(&step.event)));
            assert!(steps.iter().all(|step| step.at.is_some() || !step.fault.needs_frame()));
            assert!(steps.iter().any(|step| step.delay.is_some()));
        }
    }

    fn kinds_without_pulsar_cluster() -> usize {
        StepKind::ALL.iter().filter(|kind| !kind.needs_pulsar_cluster()).count()
    }

    #[test]
    fn every_seed_covers_each_kind_and_three_commits_of_an_event() {
        for seed in 0..40 {
            let spec = ChaosSpec { count: Some(COVERING_STEPS), ..seeded(seed, &StepKind::ALL) };
            assert_eq!(
                kinds(&spec, CLUSTER).len(),
                kinds_without_pulsar_cluster() - 2,
                "no `unload` or `http`"
            );
            let steps = spec.schedule(CLUSTER, 600, KEYS);
            let has_step = |kind: StepKind, at: StepFrame, skip: Option<u32>| {
                steps.iter().any(|step| (step.fault, step.at, step.skip) == (kind, Some(at), skip))
            };
            for at in [StepFrame::BeforeCommit, StepFrame::AfterCommit] {
                for skip in [None, Some(1), Some(2)] {
                    assert!(has_step(StepKind::Kill, at, skip));
                }
                assert!(has_step(StepKind::Stall, at, None));
            }
        }
    }

    #[test]
    fn a_service_with_endpoints_gets_each_http_action_and_each_other_kind() {
        let environment = Environment { nodes: 1, has_endpoints: true, ..CLUSTER };
        let spec = ChaosSpec { count: Some(COVERING_STEPS_WITH_HTTP), ..seeded(1, &StepKind::ALL) };
        let steps = spec.schedule(environment, 600, KEYS);
        let actions: Vec<_> = steps.iter().filter_map(|step| step.action).collect();
        assert!(HttpAction::ALL.iter().all(|action| actions.contains(action)), "{actions:?}");
        assert_eq!(kinds(&spec, environment).len(), kinds_without_pulsar_cluster() - 3);
        assert_eq!(kinds(&seeded(1, &[StepKind::Http]), environment), [StepKind::Http]);
    }

    #[test]
    fn only_a_lone_kafka_broker_is_never_stopped_gracefully() {
        let is_stopped = |kind, environment| {
            let steps = seeded(1, &[kind]).schedule(environment, 600, KEYS);
            steps.iter().any(|step| step.down == Some(Takedown::Stopped))
        };
        let lone_kafka = Environment { nodes: 1, ..CLUSTER };
        let lone_pulsar = Environment { broker: BrokerKind::Pulsar, ..lone_kafka };
        assert!(!is_stopped(StepKind::BrokerRestart, lone_kafka));
        assert!(is_stopped(StepKind::DatabaseRestart, lone_kafka));
        assert!(is_stopped(StepKind::BrokerRestart, CLUSTER));
        assert!(is_stopped(StepKind::BrokerRestart, lone_pulsar));
    }

    #[test]
    fn exactly_the_chosen_and_possible_kinds_occur() {
        let mut possible = default_kinds();
        possible.retain(|kind| *kind != StepKind::Unload && !kind.needs_pulsar_cluster());
        assert_eq!(kinds(&seeded(1, &[]), CLUSTER), possible);
        assert_eq!(kinds(&seeded(1, &[StepKind::Kill]), CLUSTER), [StepKind::Kill]);
        let chosen = seeded(1, &[StepKind::Cut, StepKind::Partition]);
        assert_eq!(kinds(&chosen, Environment { nodes: 1, ..CLUSTER }), [StepKind::Cut]);
    }
}
