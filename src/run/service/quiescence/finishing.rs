//! Polls a service until it rests, and then for as long as its state suggests pending work.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::quiet_period::{POLL_INTERVAL, QuietPeriod};
use super::state::{Rows, Writes, current_writes, has_written_all, writes_of_control};
use super::{early_finding, late_retries, learned_settle_time, leases, timers};
use crate::checks::completion::decision::Decision;
use crate::checks::completion::limits::{
    BACKGROUND_WORK, BRIEF_REST, LONGEST_PAUSE, SLOWNESS_FACTOR, STORE_TIMEOUT,
};
use crate::checks::completion::rules::late_retries::{RetryWait, SuspectedLoss};
use crate::checks::completion::rules::pending::{Circumstances, Pause, Review};
use crate::checks::completion::rules::rest::{Rest, is_snapshot_due, written_groups};
use crate::checks::service::StateSpec;
use crate::checks::service::dead_letters::diverted_events;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::admin::AdminAction;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::decision::{Finish, GiveUp, Work};
use crate::host::env::EnvError;
use crate::host::wait::{self, Deadline, PollOutcome};
use crate::names::Cause;
use crate::plan::{Unit, UnitRole};
use crate::run::faults::triggers::interaction;
use crate::run::service::api::{attribution, sender};
use crate::run::service::pipeline::{has_unknown_service, subscriptions};
use crate::run::service::table_writes::{judged_tables, latest_changes};
use crate::run::service::user_data;
use crate::run::unit::activity;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::supervisor::note_decision;
use crate::suite::definition::workload::PublishAttribute;

fn has_duplicates(context: &UnitContext) -> bool {
    let is_rewind = |fault: &FaultSpec| match fault {
        FaultSpec::Admin(spec) => spec.action == AdminAction::Rewind,
        _ => false,
    };
    !context.unit.workload.again.is_empty()
        || context.unit.workload.uses(PublishAttribute::Copied)
        || context.unit.faults.iter().any(is_rewind)
        || !context.supervisor().copies.is_empty()
        || context.progress().feed.has_sent_duplicates()
}

fn longest_outage(unit: &Unit) -> Option<Duration> {
    let faults = unit.faults.iter().filter_map(FaultSpec::as_interaction);
    let lasting =
        faults.filter(|fault| !fault.action.ends_process() && !fault.action.completes_request());
    lasting.filter_map(|fault| fault.lasts?.to_millis(None)).max().map(Duration::from_millis)
}

/// What the state of a service at rest says about further writes.
#[derive(Default)]
struct Outlook {
    /// Set if there are signs of work that the service may still do.
    pause: Option<Pause>,
    loss: Option<SuspectedLoss>,
}

/// Why a further write may come.
#[derive(Clone, Copy)]
enum Awaited<'a> {
    PendingWork(&'a Pause),
    LateRetry(&'a RetryWait),
}

/// How the wait for pending work ended.
enum PauseEnd {
    Write,
    Halt,
    Decided(Decision),
}

/// One wait for the end of a service's work.
pub(super) struct Finishing<'a> {
    context: &'a UnitContext,
    spec: &'a StateSpec,
    /// With what the fault-free runs have taught.
    learned_spec: StateSpec,
    references: &'a [History],
    control_writes: Option<Writes>,
    has_decided_run: bool,
    quiet: Mutex<QuietPeriod>,
}

impl<'a> Finishing<'a> {
    pub(super) fn new(
        context: &'a UnitContext,
        spec: &'a StateSpec,
        references: &'a [History],
        so_far: QuietPeriod,
    ) -> Self {
        Self {
            context,
            spec,
            learned_spec: user_data::learned_spec(context).unwrap_or_else(|| spec.clone()),
            references,
            control_writes: references
                .first()
                .and_then(|run| writes_of_control(&context.unit, spec, run)),
            has_decided_run: early_finding::has_decided_run(context, spec),
            quiet: Mutex::new(so_far),
        }
    }

    pub(super) async fn run(&self) -> Result<(), EnvError> {
        self.wait_for_end().await?;
        timers::record_late_effects(self.context, self.spec, &self.quiet().earlier_pauses);
        self.note_requests_at_rest();
        Ok(())
    }

    fn note_requests_at_rest(&self) {
        let Some(proxies) = self.context.proxies() else { return };
        // A handler's last requests can follow its last write.
        let rest = self.quiet().since.elapsed().saturating_sub(BRIEF_REST);
        let now_us = self.context.recorder.now_us();
        proxies.requests.note_rest(now_us.saturating_sub(wait::micros(rest)));
    }

    async fn wait_for_end(&self) -> Result<(), EnvError> {
        let context = self.context;
        let mut has_resumed = false;
        let mut retry_wait: Option<RetryWait> = None;
        loop {
            let Some(reason) = self.wait_until_all_rest().await? else { return Ok(()) };
            leases::learn(context, &self.quiet().earlier_rests).await;
            let has_expected_state = reason == Finish::ExpectedState;
            let is_settled = reason == Finish::Settled;
            let Outlook { mut pause, loss } =
                if has_expected_state { Outlook::default() } else { self.outlook().await? };
            retry_wait = retry_wait
                .and_then(|wait| late_retries::after_write(&context.unit, wait, loss.as_ref()));
            let has_pending_work = pause.is_some();
            if !has_pending_work && !has_resumed {
                pause = timers::allowed_pause(context, self.references, has_expected_state).await?;
            }
            let mut end = match &pause {
                Some(pause) if has_expected_state => self.wait_for_timer(pause).await?,
                Some(pause) => self.wait_for_write(Awaited::PendingWork(pause)).await?,
                None => PauseEnd::Decided(Decision::Finished(reason)),
            };
            if is_settled && matches!(end, PauseEnd::Decided(Decision::Finished(_))) {
                let quiet = self.quiet().since.span(context);
                retry_wait = retry_wait.or_else(|| {
                    late_retries::begin(context.services(), &context.notices, loss?, quiet)
                });
                if let Some(wait) = &retry_wait {
                    end = self.wait_for_write(Awaited::LateRetry(wait)).await?;
                }
            }
            // Another scenario may have shown the lease during the wait.
            if matches!(end, PauseEnd::Decided(_))
                && let Some(pause) = &pause
                && let Some(for_lease) = pause.until_lease_end(&leases::observed(&context.unit))
            {
                end = self.wait_for_write(Awaited::PendingWork(&for_lease)).await?;
            }
            match end {
                PauseEnd::Write => {}
                PauseEnd::Halt => return Ok(()),
                PauseEnd::Decided(decision) => {
                    if has_pending_work {
                        self.record_polling();
                    } else if pause.is_some() && decision != Decision::Finished(Finish::RepeatedRow)
                    {
                        timers::note_no_write(&context.unit, context.supervisor());
                    }
                    note_decision(context.supervisor(), &context.recorder, &decision);
                    return Ok(());
                }
            }
            context.deadline.note_progress();
            // One pause may outlast the deadline, but a service can also retry for ever.
            if has_resumed && Instant::now() > context.deadline.at() {
                let reason = GiveUp::StillWriting;
                let detail = format!("the service {reason} at the deadline");
                note_decision(context.supervisor(), &context.recorder, &Decision::GiveUp(reason));
                return Err(EnvError::new("settle", detail));
            }
            has_resumed = true;
            self.quiet.lock().restart(context, Writes::new());
        }
    }

    fn quiet(&self) -> QuietPeriod {
        self.quiet.lock().clone()
    }

    fn rest(&self) -> Rest {
        let context = self.context;
        let quiet = self.quiet();
        Rest {
            quiet: quiet.since.span(context),
            settle_time: learned_settle_time(context.supervisor(), self.spec),
            may_be_brief: self.spec.settle_s.is_none() && !has_duplicates(context),
            is_serial_run: context.unit.is_serial() || context.unit.is_overlap(),
            has_expected_state: quiet.has_expected_state == Some(true),
            has_expected_writes: self.control_writes.as_ref() == Some(&quiet.writes),
            has_repeated_row: self.has_decided_run,
        }
    }

    /// The unit's deadline, or a later one that leaves this much time.
    fn deadline_after(&self, time: Duration) -> Deadline {
        let deadline = &self.context.deadline;
        deadline.timer(deadline.at().max(Instant::now() + time + BACKGROUND_WORK))
    }

    /// Makes the unit inconclusive, because the work that is missing may only be late.
    fn give_up(&self, reason: GiveUp) -> EnvError {
        let detail = format!(
            "at the deadline, the service {reason}; raise the time limit or lower `--jobs`"
        );
        note_decision(self.context.supervisor(), &self.context.recorder, &Decision::GiveUp(reason));
        abort(self.context, Cause::Deadline, "settle", detail.clone());
        EnvError::new("settle", detail)
    }

    /// `None` if the unit was halted.
    async fn wait_until_all_rest(&self) -> Result<Option<Finish>, EnvError> {
        loop {
            let reason = self.wait_for_rest().await?;
            // A relay may have published since the topics between the services were last drained.
            if !subscriptions::wait_until_drained(self.context).await? {
                return Ok(reason);
            }
        }
    }

    async fn wait_for_rest(&self) -> Result<Option<Finish>, EnvError> {
        let context = self.context;
        let mut earlier_groups = 0;
        let timeout = loop {
            let deadline = self.deadline_after(self.rest().settle_time * SLOWNESS_FACTOR);
            let condition = "the service to stop writing";
            let waited = wait::until(condition, deadline, POLL_INTERVAL, || self.poll_rest()).await;
            let timeout = match waited {
                Ok(reason) => return Ok(reason),
                Err(timeout) => timeout,
            };
            // Background work on a large volume takes as long as the machine needs.
            let groups = self.count_written_groups().await;
            if groups <= earlier_groups {
                break timeout;
            }
            earlier_groups = groups;
            context.deadline.note_milestone();
        };
        match self.rest().at_deadline(&context.supervisor().status()) {
            GiveUp::StillWriting => {
                note_decision(
                    context.supervisor(),
                    &context.recorder,
                    &Decision::GiveUp(GiveUp::StillWriting),
                );
                Err(EnvError::new("settle", timeout))
            }
            reason => Err(self.give_up(reason)),
        }
    }

    /// Tables that cannot be read show no progress.
    async fn count_written_groups(&self) -> u64 {
        let reading = tokio::time::timeout(STORE_TIMEOUT, judged_tables(self.context, self.spec));
        let Ok(Ok(tables)) = reading.await else { return 0 };
        written_groups(tables.iter().map(|table| table.writes), self.context.unit.workload.events)
    }

    async fn poll_rest(&self) -> PollOutcome<Option<Finish>> {
        let context = self.context;
        let supervisor = context.supervisor();
        self.compare_state_if_due().await;
        let rest = self.rest();
        let status = supervisor.status();
        // This comes first, so that a transaction is seen either as open or by its writes.
        if rest.finish(&status).is_some() || rest.is_overdue() {
            activity::sample_transactions(context).await;
        } else if rest.shortcut(&status).is_none() && !self.may_find_shortcut(&rest) {
            let until_due = rest.settle_time.saturating_sub(rest.quiet.rested + POLL_INTERVAL);
            let _ = tokio::time::timeout(until_due, interaction::wait_for_traffic(context)).await;
        }
        let status = supervisor.status();
        let writes = match current_writes(context, self.spec).await {
            _ if context.progress().halt_reason().is_some() => return PollOutcome::Done(None),
            Ok(writes) => writes,
            Err(error) => return PollOutcome::NotYet(error.to_string()),
        };
        let observation = match latest_changes(context).await {
            Some(changes) => format!("a change of {changes}"),
            None => format!("writes by table: {writes:?}"),
        };
        if self.quiet().is_interrupted(context, &writes) {
            self.quiet.lock().restart(context, writes);
            return PollOutcome::NotYet(observation);
        }
        let may_matter = rest.is_overdue() && status.work == Some(Work::Transaction);
        let lacks_nothing = may_matter && self.lacks_nothing().await;
        let Decision::Finished(reason) = rest.decide(&status, lacks_nothing) else {
            return PollOutcome::NotYet(observation);
        };
        if reason == Finish::IdleActivity && rest.is_serial_run {
            activity::accept_as_idle(context);
        }
        PollOutcome::Done(Some(reason))
    }

    /// The runs with which a snapshot is still to be compared in this quiet period.
    fn uncompared_references(&self, rest: &Rest) -> Option<[&'a History; 2]> {
        let [first, second] = self.references else { return None };
        let can_match = rest.may_be_brief && self.spec.withheld.is_none();
        (can_match && self.quiet().has_expected_state.is_none()).then_some([first, second])
    }

    fn may_find_shortcut(&self, rest: &Rest) -> bool {
        self.quiet().writes.is_empty() || self.uncompared_references(rest).is_some()
    }

    /// The result holds only if the next poll finds the writes unchanged.
    async fn compare_state_if_due(&self) {
        let rest = self.rest();
        if is_snapshot_due(rest.quiet)
            && let Some(references) = self.uncompared_references(&rest)
        {
            let rows = Rows::read(self.context, self.spec).await;
            let review = rows.map(|rows| rows.review(&self.learned_spec, references, None));
            self.quiet.lock().has_expected_state = Some(matches!(review, Ok(Review::Expected)));
        }
    }

    async fn lacks_nothing(&self) -> bool {
        self.spec.withheld.is_some()
            || !sender::failed_requests(self.context).is_empty()
            || has_written_all(self.context, self.references).await
    }

    async fn outlook(&self) -> Result<Outlook, EnvError> {
        let context = self.context;
        let [first, second] = self.references else {
            let pause = has_unknown_service(context).then(Pause::for_unknown_service);
            return Ok(Outlook { pause, loss: None });
        };
        if self.spec.withheld.is_some() {
            return Ok(Outlook::default());
        }
        // A job table is often ignored, because its attempt counters vary.
        let every_table = StateSpec { ignore: Vec::new(), ..self.spec.clone() };
        let rows = Rows::read(context, &every_table).await?;
        // A dead letter of a later service is redriven only after this wait.
        let may_be_redriven =
            !context.unit.subscriptions().is_empty() && context.supervisor().copies.is_empty();
        if may_be_redriven && !diverted_events(rows.tables.iter(), first).is_empty() {
            return Ok(Outlook::default());
        }
        let without_absent = attribution::runs_without_absent(context, &rows.tables);
        let expected = match without_absent.as_deref() {
            None => [first, second],
            Some([first, second]) => [first, second],
            Some(_) => {
                let pause = Pause::without_reference(self.circumstances());
                return Ok(Outlook { pause, loss: None });
            }
        };
        let pause = match rows.review(&self.learned_spec, expected, Some(self.quiet().began_ms)) {
            Review::Expected => return Ok(Outlook::default()),
            Review::Unfinished(_)
                if context.unit.is_burst() && rows.are_merged(context, expected) =>
            {
                None
            }
            Review::Unfinished(work) => Pause::for_work(&work, self.circumstances()),
            Review::Different | Review::Duplicated { .. } => None,
        };
        // A control loses on purpose, and a burst has its own wait for a timer.
        let loss = match context.unit.role {
            UnitRole::Subject => self.learned_spec.suspected_loss(&rows.tables, expected),
            _ => None,
        };
        Ok(Outlook { pause, loss })
    }

    fn circumstances(&self) -> Circumstances {
        let context = self.context;
        Circumstances {
            has_polled: self.quiet().has_polled(context),
            is_self_managed: context.services().has_self_managed(),
            longest_outage: longest_outage(&context.unit),
        }
    }

    /// For a burst that lacks nothing. A service that polls its database has shown a timer.
    async fn wait_for_timer(&self, pause: &Pause) -> Result<PauseEnd, EnvError> {
        let needless = async {
            early_finding::wait_until_run_is_decided(self.context).await;
            !self.quiet().has_polled(self.context)
        };
        tokio::select! {
            end = self.wait_for_write(Awaited::PendingWork(pause)) => end,
            true = needless => Ok(PauseEnd::Decided(Decision::Finished(Finish::RepeatedRow))),
        }
    }

    async fn wait_for_write(&self, awaited: Awaited<'_>) -> Result<PauseEnd, EnvError> {
        let context = self.context;
        let began = Instant::now();
        let length = match awaited {
            Awaited::PendingWork(pause) => pause.length.max(LONGEST_PAUSE),
            Awaited::LateRetry(_) => LONGEST_PAUSE,
        };
        let deadline = self.deadline_after(length);
        let poll = || self.poll_pause(awaited);
        let waited = wait::until("pending work", deadline, POLL_INTERVAL, poll).await;
        // The steps after a due time need the time that was left before it.
        context.deadline.postpone(began.elapsed().saturating_sub(LONGEST_PAUSE));
        let work = context.supervisor().status().work;
        waited.map_err(|_| self.give_up(work.map_or(GiveUp::Starved, GiveUp::Busy)))
    }

    async fn poll_pause(&self, awaited: Awaited<'_>) -> PollOutcome<PauseEnd> {
        let context = self.context;
        interaction::wait_for_traffic(context).await;
        let quiet = self.quiet();
        let status = context.supervisor().status();
        let decision = match awaited {
            Awaited::PendingWork(pause) => pause.decide(&status, quiet.since.span(context)),
            Awaited::LateRetry(wait) => late_retries::decide(&context.unit, wait, &status),
        };
        match current_writes(context, self.spec).await {
            Ok(writes) if writes != quiet.writes => PollOutcome::Done(PauseEnd::Write),
            _ if context.progress().halt_reason().is_some() => PollOutcome::Done(PauseEnd::Halt),
            _ if matches!(decision, Decision::Wait(_)) => {
                note_decision(context.supervisor(), &context.recorder, &decision);
                PollOutcome::NotYet(String::from("no write"))
            }
            _ => PollOutcome::Done(PauseEnd::Decided(decision)),
        }
    }

    fn record_polling(&self) {
        let quiet = self.quiet();
        if quiet.has_polled(self.context) {
            let quiet_s = quiet.since.unstarved(self.context).as_secs();
            self.context.recorder.record(Event::StillPolling { quiet_s });
        }
    }
}
