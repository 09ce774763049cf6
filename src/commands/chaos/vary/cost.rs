//! Estimates the cost of a case in seconds. The weights are rough, and serve only to rank seeds.

use super::case::Case;
use crate::checks::spec::script::{Action, Step};

/// For opening the first clients, draining and judging.
const BASE_S: f64 = 3.0;
const PARTITION_S: f64 = 0.15;
const CALL_S: f64 = 0.05;
/// For a new client or a rebalance.
const CLIENT_S: f64 = 0.4;
/// For the client's timeouts and backoff.
const FAULT_S: f64 = 1.0;
/// Other seeds use the CPUs while one waits.
const WAIT_WEIGHT: f64 = 0.2;

pub(super) fn of_case(case: &Case) -> f64 {
    let steps: f64 = case.steps.iter().map(of_step).sum();
    BASE_S + PARTITION_S * f64::from(case.topics * case.partitions) + steps
}

fn of_step(step: &Step) -> f64 {
    let planned = WAIT_WEIGHT * f64::from(step.ms.unwrap_or(0)) / 1000.0;
    match step.action {
        Action::OpenConsumer => CLIENT_S * f64::from(step.count.unwrap_or(1)),
        Action::CloseConsumer | Action::CloseProducer | Action::Subscribe => CLIENT_S,
        action if action.is_fault() => FAULT_S + planned,
        // The time of a receive is only a limit.
        action if action.receives() || step.background => CALL_S,
        _ => CALL_S + planned,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_and_faults_cost_part_of_their_time_but_a_receive_does_not() {
        let cost = |action: Action| of_step(&Step { ms: Some(5000), ..Step::from(action) });
        assert!(cost(Action::Wait) > 1.0 && cost(Action::Disrupt) > 1.0);
        assert!(cost(Action::Receive) < 0.1);
    }
}
