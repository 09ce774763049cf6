//! Scenarios at the service's statements and commits: crashes, errors, outages, and both at once.

use super::builders::{HANG_DURATION, Step, frame_fault, kill_while_hanging, outage, steps};
use super::{Planned, Scenarios};
use crate::drivers::generated::scenario::Scenario;
use crate::names::{SQL, STATEMENT};
use crate::spec::FaultSpec;
use crate::spec::duration::DurationSpec;
use crate::spec::frame::FrameAction::{self, DieBefore, Sever, Terminate};
use crate::spec::outage::Interruption;
use crate::wire::SqlError;

/// Faults are injected at no more than this many commits and statements of one event.
pub(super) const MAX_COMMITS: u32 = 8;
pub(super) const MAX_STATEMENTS: u32 = 8;
/// How long a statement keeps failing after SIGTERM, if the process does not exit.
const SHUTDOWN_DURATION: DurationSpec = DurationSpec::Ms(5000);

impl Scenarios<'_> {
    pub(super) fn database_crashes(&self) -> Planned {
        self.require_database()?;
        let first_statement = self.at_first(STATEMENT, self.service.target_event());
        let hang = kill_while_hanging(first_statement.clone(), HANG_DURATION);
        let mut scenarios =
            vec![self.with_fault("killed-at-work", "Killed while a statement hangs", hang)];
        for Step { nth, suffix, name } in self.commits() {
            let id = format!("killed-before-commit{suffix}");
            let title = format!("Killed before {name}");
            scenarios.push(self.at_step(&id, &title, ("Commit", nth), DieBefore));
            let id = format!("killed-after-commit{suffix}");
            let title = format!("Killed after {name}");
            scenarios.push(self.at_step(&id, &title, ("CommitComplete", nth), DieBefore));
        }
        let sigterm = frame_fault(first_statement, Terminate);
        scenarios.push(self.with_fault("sigterm", "SIGTERM in mid-stream", sigterm));
        Ok(scenarios)
    }

    /// A bug that depends on the statement shows with any error, and one that depends on the error
    /// shows at any statement. So each statement and each error occurs, but not every combination.
    pub(super) fn database_errors(&self) -> Planned {
        self.require_database()?;
        let mut scenarios = self.statement_errors();
        for Step { nth, suffix, name } in self.commits() {
            let id = format!("commit-fails{suffix}");
            let title = format!("{name} gets a serialization failure");
            let failure = FrameAction::SqlError(SqlError::SerializationFailure);
            scenarios.push(self.at_step(&id, &title, ("Commit", nth), failure));
            let id = format!("connection-lost{suffix}");
            let title = format!("The connection is lost before {name}");
            scenarios.push(self.at_step(&id, &title, ("Commit", nth), Sever));
            let id = format!("commit-unknown{suffix}");
            let title = format!("The response is lost after {name}");
            scenarios.push(self.at_step(&id, &title, ("CommitComplete", nth), Sever));
        }
        scenarios.extend(self.lasting_errors());
        Ok(scenarios)
    }

    fn statement_errors(&self) -> Vec<Scenario> {
        let count = self.traffic.statements.max(1);
        let mut scenarios = Vec::new();
        for Step { nth, suffix, name } in steps("statement", count, MAX_STATEMENTS) {
            let id = format!("statement-fails{suffix}");
            let title = format!("A deadlock aborts the event's {name}");
            let deadlock = FrameAction::SqlError(SqlError::Deadlock);
            scenarios.push(self.at_step(&id, &title, (SQL, nth), deadlock));
        }
        let timeout = FrameAction::SqlError(SqlError::StatementTimeout);
        scenarios.push(self.at_step(
            "statement-timeout",
            "A statement times out",
            (SQL, 1),
            timeout,
        ));
        scenarios
    }

    fn lasting_errors(&self) -> [Scenario; 3] {
        let seconds = self.service.outage_s;
        let lasts = self.outage_duration();
        let from_target = |action| {
            let trigger = self.at_first(SQL, self.service.target_event());
            FaultSpec::Outage(outage(trigger, action, lasts))
        };
        [
            self.with_fault(
                "database-outage",
                &format!("The database is unreachable for {seconds} s"),
                from_target(Sever),
            ),
            self.with_fault(
                "read-only",
                &format!("The database is read-only for {seconds} s, as after a failover"),
                from_target(FrameAction::SqlError(SqlError::ReadOnly)),
            ),
            self.with_fault(
                "keeps-failing",
                &format!("One event fails for {seconds} s, with later events of its key behind it"),
                self.failing_event(self.service.earlier_event(), lasts, None),
            ),
        ]
    }

    pub(super) fn interrupted_retries(&self) -> Planned {
        self.require_database()?;
        let event = self.service.target_event();
        let sigterm = self.failing_event(event, SHUTDOWN_DURATION, Some(Interruption::Terminate));
        let kill = self.failing_event(event, HANG_DURATION, Some(Interruption::Kill));
        let mut scenarios = vec![
            self.with_fault(
                "failing-then-sigterm",
                "SIGTERM while an event keeps failing",
                sigterm,
            ),
            self.with_fault("failing-then-killed", "Killed while an event keeps failing", kill),
        ];
        if self.traffic.has_group {
            scenarios.push(self.rebalance_while_failing());
        }
        Ok(scenarios)
    }

    pub(super) fn commits(&self) -> Vec<Step> {
        steps("COMMIT", self.traffic.commits, MAX_COMMITS)
    }

    /// Applies an action to the n-th such frame of the target event.
    fn at_step(
        &self,
        id: &str,
        title: &str,
        (frame, nth): (&str, u32),
        action: FrameAction,
    ) -> Scenario {
        let trigger = self.at_nth(frame, self.service.target_event(), nth);
        self.with_fault(id, title, frame_fault(trigger, action))
    }
}
