//! Says what would shorten a run, if the fault-free runs show that it will be long.

use std::fmt;
use std::time::Duration;

use super::behaviour::Behaviour;
use super::description::Service;
use crate::plan::Plan;
use crate::run::execute::admission::is_declared_to_run_alone;

/// With fewer, the user has probably selected them.
const MANY_SCENARIOS: usize = 20;
const SLOW_START_UP: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct LongRun {
    scenarios: usize,
    start_up: Duration,
    runs_alone: bool,
    has_fixed_names: bool,
    has_discovered_names: bool,
}

impl LongRun {
    /// `None` if nothing suggests that this plan takes long.
    pub(super) fn of(
        plan: &Plan,
        service: &Service,
        behaviour: &Behaviour,
        has_discovered_names: bool,
    ) -> Option<Self> {
        let run = Self {
            scenarios: plan.cells.len(),
            start_up: behaviour.start_up_time,
            runs_alone: behaviour.fixed_port.is_some()
                || plan.units.iter().any(is_declared_to_run_alone),
            // A pipeline needs a broker to itself with any names.
            has_fixed_names: service.consumer.has_fixed_names() && !service.is_pipeline(),
            has_discovered_names,
        };
        run.is_long().then_some(run)
    }

    fn is_long(&self) -> bool {
        self.scenarios >= MANY_SCENARIOS && (self.runs_alone || self.start_up >= SLOW_START_UP)
    }
}

impl fmt::Display for LongRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "to shorten this run of {} scenarios:", self.scenarios)?;
        if self.runs_alone {
            writeln!(
                f,
                "  let them run in parallel, which a fixed port, --single-instance or a probed \
                 store outside Compose prevents"
            )?;
        } else if self.has_fixed_names {
            writeln!(f, "  let the service read $TOPIC and $GROUP, so that they share one broker")?;
        }
        if self.start_up >= SLOW_START_UP {
            let seconds = self.start_up.as_secs();
            writeln!(f, "  make the service start faster: it takes {seconds} s in each of them")?;
        }
        if self.has_discovered_names {
            writeln!(f, "  declare what was discovered, which costs further fault-free runs")?;
        }
        write!(f, "  select some with --quick, --only or --skip, or divide them with --shard")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_long_with_many_scenarios_that_start_slowly_or_run_alone() {
        for (scenarios, start_up_s, runs_alone, expected) in
            [(50, 1, false, false), (50, 6, false, true), (50, 1, true, true), (5, 6, true, false)]
        {
            let start_up = Duration::from_secs(start_up_s);
            let run = LongRun { scenarios, start_up, runs_alone, ..LongRun::default() };
            assert_eq!(run.is_long(), expected, "{run:?}");
        }
    }

    #[test]
    fn only_the_advice_that_applies_is_given() {
        let start_up = Duration::from_millis(6400);
        let text = LongRun { scenarios: 47, start_up, ..LongRun::default() }.to_string();
        let lines = Vec::from_iter(text.lines());
        assert_eq!(lines.len(), 3, "{text}");
        assert!(lines[1].contains("it takes 6 s") && lines[2].contains("--shard"), "{text}");
    }
}
