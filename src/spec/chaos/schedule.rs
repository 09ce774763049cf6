//! Generates the steps of a schedule from its seed.

use super::{ChaosSpec, DEFAULT_STEPS, Environment, Step, StepFrame, StepKind};
use crate::names::{BrokerKind, ServerKind};
use crate::spec::cut::{NetworkFault, ServerRole};
use crate::spec::duration::DurationSpec;
use crate::spec::restart::ShutdownMode;
use crate::wire::BrokerError;

/// Kills take these frames and `skip` values in turn. A handler can commit several times for one
/// event, and a read-only transaction also ends with a commit.
const KILLS: [(Option<StepFrame>, Option<u32>); 12] = [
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
const STALLS: [StepFrame; 2] = [StepFrame::BeforeCommit, StepFrame::AfterCommit];
const HELD: [StepFrame; 3] =
    [StepFrame::BeforeCommit, StepFrame::AfterCommit, StepFrame::BeforeAck];
const CUTS: [NetworkFault; 5] = [
    NetworkFault::Refused,
    NetworkFault::Silent,
    NetworkFault::SilentToServer,
    NetworkFault::SilentToWorker,
    NetworkFault::HalfOpen,
];

/// SplitMix64. A library generator could change the schedule of a seed with an upgrade.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound.max(1)
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> Option<T> {
        all.get(self.below(all.len() as u64) as usize).copied()
    }

    fn time(&mut self, least_ms: u64, most_ms: u64) -> Option<DurationSpec> {
        Some(DurationSpec::Ms(least_ms + self.below((most_ms - least_ms) / 100 + 1) * 100))
    }
}

impl ChaosSpec {
    /// The explicit steps, or those of the seed. Two in five generated steps are kills. The others
    /// are dealt from a deck that has each kind once, and each of the `STALLS`.
    pub(crate) fn schedule(&self, setting: Environment, events: u32) -> Vec<Step> {
        let Some(mut random) = self.seed.map(Random) else { return self.steps.clone() };
        let is_chosen = |kind: &StepKind| self.faults.is_empty() || self.faults.contains(kind);
        let mut others = [&StepKind::ALL[..], &[StepKind::Stall]].concat();
        others.retain(|kind| {
            is_chosen(kind)
                && *kind != StepKind::Kill
                && kind.missing_requirement(setting).is_none()
        });
        let count = u64::from(self.count.unwrap_or(DEFAULT_STEPS));
        // The last fifth of the workload is left for late steps and for recovery.
        let span = u64::from(events) * 4 / 5;
        let (mut steps, mut deck) = (Vec::<Step>::new(), Vec::new());
        let (mut kills, mut stalls) = (KILLS.into_iter().cycle(), STALLS.into_iter().cycle());
        for index in 0..count {
            let event = 1 + (span * index + random.below(span)) / count;
            let mut step = Step::new(StepKind::Kill, u32::try_from(event).unwrap_or(events));
            if is_chosen(&StepKind::Kill) && (matches!(index % 5, 0 | 2) || others.is_empty()) {
                (step.at, step.skip) = kills.next().unwrap_or_default();
            } else if others.is_empty() {
                break;
            } else {
                if deck.is_empty() {
                    deck.clone_from(&others);
                }
                step.fault = deck.remove(random.below(deck.len() as u64) as usize);
                vary(&mut step, setting, &mut random);
                if step.fault == StepKind::Stall {
                    step.at = stalls.next();
                }
            }
            // A step without a frame starts during the previous fault or the recovery from it.
            if let (None, Some(previous)) = (step.at, steps.last()) {
                (step.event, step.delay) = (previous.event, random.time(100, 800));
            }
            steps.push(step);
        }
        steps
    }
}

fn vary(step: &mut Step, setting: Environment, random: &mut Random) {
    if step.fault.needs_frame() || random.below(2) == 0 {
        step.at = random.pick(&HELD);
    }
    step.lasts = random.time(500, 3000);
    match step.fault {
        StepKind::Kill | StepKind::Terminate | StepKind::Unload => step.lasts = None,
        StepKind::Freeze => step.lasts = random.time(1000, 8000),
        StepKind::Stall => step.lasts = random.time(3000, 5000),
        StepKind::Cut => {
            step.link = random.pick(&[ServerRole::Broker, ServerRole::Database]);
            step.cut = random.pick(&CUTS);
        }
        StepKind::ErrorResponse => {
            let mut errors = BrokerError::ALL.to_vec();
            errors.retain(|error| error.server() == ServerKind::from(setting.broker));
            (step.error, step.lasts) = (random.pick(&errors), None);
        }
        StepKind::BrokerRestart | StepKind::DatabaseRestart | StepKind::LeaderLoss => {
            // A lone Kafka broker that shuts down reports an empty cluster, after which librdkafka
            // may never reconnect (docs/findings.md).
            let is_last = step.fault == StepKind::BrokerRestart
                && (setting.broker, setting.nodes) == (BrokerKind::Kafka, 1);
            let orderly = if is_last { ShutdownMode::Killed } else { ShutdownMode::Stopped };
            step.down = random.pick(&[ShutdownMode::Killed, orderly]);
        }
        // Long enough for an election.
        StepKind::Partition => step.lasts = random.time(6000, 9000),
        StepKind::ScaleUp | StepKind::ScaleDown | StepKind::DropFrame | StepKind::DelayFrame => {}
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::spec::chaos::COVERING_STEPS;

    const CLUSTER: Environment =
        Environment { broker: BrokerKind::Kafka, nodes: 3, processes: 2, can_scale: true };

    fn seeded(seed: u64, faults: &[StepKind]) -> ChaosSpec {
        let (seed, count, faults) = (Some(seed), Some(30), faults.to_vec());
        ChaosSpec { seed, count, faults, ..ChaosSpec::default() }
    }

    fn kinds(spec: &ChaosSpec, setting: Environment) -> Vec<StepKind> {
        let all: BTreeSet<_> = spec.schedule(setting, 100).iter().map(|own| own.fault).collect();
        all.into_iter().collect()
    }

    #[test]
    fn the_seed_alone_decides_the_schedule() {
        assert_eq!(Random(0).below(u64::MAX), 0xe220_a839_7b1d_cdaf);
        let of = |seed| seeded(seed, &[]).schedule(CLUSTER, 1000);
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
    }

    #[test]
    fn steps_are_ordered_inside_the_workload_and_some_overlap() {
        for (seed, events) in (0..40).zip([1, 20, 1000, 9_999_999].into_iter().cycle()) {
            let steps = seeded(seed, &[]).schedule(CLUSTER, events);
            assert_eq!(steps.len(), 30);
            assert!(steps.is_sorted_by_key(|step| step.event));
            assert!(steps.iter().all(|step| (1..=events).contains(&step.event)));
            assert!(steps.iter().all(|step| step.at.is_some() || !step.fault.needs_frame()));
            assert!(steps.iter().any(|step| step.delay.is_some()));
        }
    }

    #[test]
    fn every_seed_covers_each_kind_and_three_commits_of_an_event() {
        for seed in 0..40 {
            let spec = ChaosSpec { count: Some(COVERING_STEPS), ..seeded(seed, &[]) };
            assert_eq!(kinds(&spec, CLUSTER).len(), StepKind::ALL.len() - 1);
            let steps = spec.schedule(CLUSTER, 600);
            let has = |aim| steps.iter().any(|own| (own.fault, own.at, own.skip) == aim);
            for at in [Some(StepFrame::BeforeCommit), Some(StepFrame::AfterCommit)] {
                assert!([None, Some(1), Some(2)].iter().all(|skip| has((
                    StepKind::Kill,
                    at,
                    *skip
                ))));
                assert!(has((StepKind::Stall, at, None)));
            }
        }
    }

    #[test]
    fn only_a_lone_kafka_broker_is_never_stopped_in_order() {
        let is_stopped = |kind, setting| {
            let steps = seeded(1, &[kind]).schedule(setting, 600);
            steps.iter().any(|step| step.down == Some(ShutdownMode::Stopped))
        };
        let lone = Environment { nodes: 1, ..CLUSTER };
        assert!(
            !is_stopped(StepKind::BrokerRestart, lone)
                && is_stopped(StepKind::DatabaseRestart, lone)
        );
        assert!(is_stopped(StepKind::BrokerRestart, CLUSTER));
        assert!(is_stopped(
            StepKind::BrokerRestart,
            Environment { broker: BrokerKind::Pulsar, ..lone }
        ));
    }

    #[test]
    fn exactly_the_chosen_and_possible_kinds_occur() {
        let mut possible = StepKind::ALL.to_vec();
        possible.retain(|kind| *kind != StepKind::Unload);
        assert_eq!(kinds(&seeded(1, &[]), CLUSTER), possible);
        assert_eq!(kinds(&seeded(1, &[StepKind::Kill]), CLUSTER), [StepKind::Kill]);
        let chosen = seeded(1, &[StepKind::Cut, StepKind::Partition]);
        assert_eq!(kinds(&chosen, Environment { nodes: 1, ..CLUSTER }), [StepKind::Cut]);
    }
}
