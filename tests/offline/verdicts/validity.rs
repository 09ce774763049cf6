//! Tests that invalid evidence makes a cell inconclusive, with the right cause: wrong versions,
//! unexplained exits, damaged histories and incomplete settling.

use std::collections::BTreeMap;

use ackproof::internals::{
    AfterKill, AttestedComponent, CRASH_EXIT_CODE, CallOutcome, ContainerState, Event, Exit,
    FATAL_EXIT_CODE, FaultSpec, HistorySource, Operation, Pin, PinSubject, ReadKind, Role,
    RunEvidence, ServerKind, SettleStep, judge_histories,
};
use ackproof::{Cause, Outcome};

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

type ComponentFilter = fn(&AttestedComponent) -> bool;

fn is_kafka(component: &AttestedComponent) -> bool {
    *component == AttestedComponent::Server(ServerKind::Kafka)
}

fn is_client(component: &AttestedComponent) -> bool {
    matches!(component, AttestedComponent::Client { .. })
}

fn is_consumer(component: &AttestedComponent) -> bool {
    matches!(component, AttestedComponent::Client { process, .. } if process.belongs_to("consumer"))
}

fn is_second_consumer(component: &AttestedComponent) -> bool {
    let second = process("consumer/2");
    matches!(component, AttestedComponent::Client { process, .. } if *process == second)
}

fn is_version_of(event: &Event, filter: ComponentFilter) -> bool {
    matches!(event, Event::Attested(attested) if filter(&attested.subject))
}

/// Changes the version that the matching components report.
fn set_version(history: HistoryBuilder, filter: ComponentFilter, version: &str) -> HistoryBuilder {
    history.edit(|event| {
        if let Event::Attested(attested) = event
            && filter(&attested.subject)
        {
            attested.version = version.to_owned();
        }
    })
}

#[test]
fn every_pinned_version_must_be_reported_and_match() {
    let cause = Cause::WrongVersion;
    assert_inconclusive_without(cause, "version not verified: kafka 4.3.1", |event| {
        is_version_of(event, is_kafka)
    });
    assert_inconclusive_without(cause, "version not verified: rdkafka 2.1.0", |event| {
        is_version_of(event, is_client)
    });
    assert_inconclusive_without(
        cause,
        "version not verified: rdkafka 2.1.0 in consumer/2",
        |event| is_version_of(event, is_second_consumer),
    );
    for (version, reason) in
        [("4.3.0", "kafka is 4.3.0, but the pin is 4.3.1"), ("4", "kafka is 4,")]
    {
        assert_inconclusive(cause, reason, |fixture| {
            fixture.edit_history(SUBJECT, |history| set_version(history, is_kafka, version));
        });
    }
    assert_inconclusive(cause, "rdkafka in consumer/2 is 2.0.0", |fixture| {
        fixture.edit_history(SUBJECT, |history| set_version(history, is_second_consumer, "2.0.0"));
    });
    // A process that did nothing need not report a version.
    let events =
        [started("consumer/3", Role::Producer), worker_exit("consumer/3", Exit::Code(0), None)];
    assert_passes(&judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| history.extend(events))
    }));
}

#[test]
fn process_that_used_its_client_must_report_its_version() {
    let consumer = "consumer/3";
    for activity in [
        Event::ClaimReady { process: process(consumer) },
        received(consumer, 1),
        call_result(consumer, Operation::Ack, 1, CallOutcome::Ok, None),
    ] {
        let events = [
            started(consumer, Role::Consumer),
            activity,
            worker_exit(consumer, Exit::Code(0), Some(15)),
        ];
        let reason = "version not verified: rdkafka 2.1.0 in consumer/3";
        assert_inconclusive(Cause::WrongVersion, reason, |fixture| {
            fixture.edit_history(SUBJECT, |history| history.extend(events));
        });
    }
}

#[test]
fn worker_may_exit_if_its_handler_is_configured_to_crash() {
    let judge_exit = |worker: &str, action: &str, exit_code| {
        let spec_json =
            format!(r#"{{"role": "consumer", "handler": [{{"of": "all", "does": "{action}"}}]}}"#);
        let exit = worker_exit("consumer/3", Exit::Code(exit_code), None);
        let events = [started("consumer/3", Role::Consumer), exit];
        judge_cell(|fixture| {
            let spec = serde_json::from_str(&spec_json).unwrap();
            fixture.unit_mut(SUBJECT).workers.insert(worker.to_owned(), spec);
            fixture.edit_history(SUBJECT, |history| history.extend(events));
        })
    };
    assert_passes(&judge_exit("consumer", "crash", CRASH_EXIT_CODE));
    for (worker, action, exit_code) in [
        ("consumer", "hang", CRASH_EXIT_CODE),
        ("other", "crash", CRASH_EXIT_CODE),
        ("consumer", "crash", 1),
    ] {
        let report = judge_exit(worker, action, exit_code);
        let reason = format!("consumer/3 exited unexpectedly with code {exit_code}");
        assert_outcome(&report, Outcome::Inconclusive, Some(Cause::Environment), &reason);
    }
}

/// A consumer starts, reports a fatal error and exits.
fn fatal_error_events(process_name: &str, error: &str, exit_code: i32) -> [Event; 3] {
    let bye = Event::ClaimBye {
        process: process(process_name),
        reason: String::from("fatal"),
        error: Some(error.to_owned()),
    };
    [
        started(process_name, Role::Consumer),
        bye,
        worker_exit(process_name, Exit::Code(exit_code), None),
    ]
}

#[test]
fn worker_may_exit_if_a_check_expects_it_to_give_up() {
    let judge_exit = |expected_worker: &str, exit_code| {
        judge_cell(|fixture| {
            let check =
                format!(r#"{{"gives_up": {{"worker": "{expected_worker}", "of": "all"}}}}"#);
            let spec = serde_json::from_str(r#"{"role": "consumer"}"#).expect("a consumer");
            let unit = fixture.unit_mut(SUBJECT);
            unit.workers.insert(String::from("second"), spec);
            unit.checks.push(serde_json::from_str(&check).expect("a check"));
            let events = fatal_error_events("second/1", "taken", exit_code);
            fixture.edit_history(SUBJECT, |history| history.extend(events));
        })
    };
    assert_passes(&judge_exit("second", FATAL_EXIT_CODE));
    let reason = "second/1 exited with an error: taken";
    for (expected_worker, exit_code) in [("second", 2), ("consumer", FATAL_EXIT_CODE)] {
        let report = judge_exit(expected_worker, exit_code);
        assert_outcome(&report, Outcome::Inconclusive, Some(Cause::Environment), reason);
    }
}

#[test]
fn fatal_error_of_a_worker_is_quoted() {
    let events = fatal_error_events("consumer/3", "no route to the broker", 1);
    let reason = "consumer/3 exited with an error: no route to the broker";
    assert_inconclusive(Cause::Environment, reason, |fixture| {
        fixture.edit_history(SUBJECT, |history| history.extend(events));
    });
}

/// Changes the client that the producer reports.
fn set_producer_client(
    history: HistoryBuilder,
    client_library: &str,
    version: &str,
) -> HistoryBuilder {
    history.edit(|event| {
        if let Event::Attested(attested) = event
            && let AttestedComponent::Client { process: worker, library } = &mut attested.subject
            && *worker == process("producer/1")
        {
            *library = client_library.to_owned();
            attested.version = version.to_owned();
        }
    })
}

#[test]
fn producer_with_a_separate_pin_must_report_that_client() {
    let pin_producer = |fixture: &mut RunFixture, reported_version: &str| {
        let library = "kafka-clients";
        let subject = PinSubject::Producer(library.to_owned());
        let pin = Pin { subject, version: "4.1.0".to_owned() };
        for unit in [SUBJECT, CONTROL, BASELINE] {
            fixture.unit_mut(unit).scope.pins.push(pin.clone());
            fixture.edit_history(unit, |history| {
                set_producer_client(history, library, reported_version)
            });
        }
    };
    assert_passes(&judge_cell(|fixture| pin_producer(fixture, "4.1.0")));
    let cause = Cause::WrongVersion;
    assert_inconclusive(cause, "kafka-clients in producer/1 is 4.0.0, but the pin", |fixture| {
        pin_producer(fixture, "4.0.0");
    });
    // The cell's client library is valid only for its consumers.
    assert_inconclusive(cause, "version not verified: kafka-clients 4.1.0", |fixture| {
        pin_producer(fixture, "4.1.0");
        fixture.edit_history(SUBJECT, |history| set_producer_client(history, "rdkafka", "4.1.0"));
    });
}

/// Otherwise, a scenario that mixes two client versions could pass with only one.
#[test]
fn consumer_pinned_to_an_earlier_client_must_report_that_version() {
    let pin_consumer = |fixture: &mut RunFixture, reported_version: &str| {
        let subject =
            PinSubject::Worker { name: "consumer".to_owned(), library: "rdkafka".to_owned() };
        let pin = Pin { subject, version: "2.0.0".to_owned() };
        for unit in [SUBJECT, CONTROL, BASELINE] {
            fixture.unit_mut(unit).scope.pins.push(pin.clone());
            fixture
                .edit_history(unit, |history| set_version(history, is_consumer, reported_version));
        }
    };
    assert_passes(&judge_cell(|fixture| pin_consumer(fixture, "2.0.0")));
    let reason = "rdkafka in consumer/1 is 2.1.0, but the pin is 2.0.0";
    assert_inconclusive(Cause::WrongVersion, reason, |fixture| pin_consumer(fixture, "2.1.0"));
}

/// Appends an edited copy of the last container state to the subject's history.
#[track_caller]
fn assert_container_invalidates(cause: Cause, reason: &str, edit: fn(&mut ContainerState)) {
    let history = RunFixture::new().unit_histories[SUBJECT].build();
    let states = history.events().filter(|event| matches!(event, Event::Container(_)));
    let Some(Event::Container(mut state)) = states.last().cloned() else { unreachable!() };
    edit(&mut state);
    assert_inconclusive_with(cause, reason, Event::Container(state));
}

#[test]
fn crash_that_the_runner_did_not_cause_is_inconclusive() {
    let exited = |exit, sent_signal| worker_exit("producer/1", exit, sent_signal);
    assert_inconclusive_with(
        Cause::Oom,
        "signal 9, which the runner did not send",
        exited(Exit::Signal(9), None),
    );
    assert_inconclusive_with(
        Cause::Oom,
        "signal 9, which the runner",
        exited(Exit::Signal(9), Some(15)),
    );
    assert_inconclusive_with(
        Cause::Environment,
        "unexpectedly with signal 11",
        exited(Exit::Signal(11), None),
    );
    assert_inconclusive_with(
        Cause::Environment,
        "unexpectedly with code 101",
        exited(Exit::Code(101), None),
    );
    let protocol_violation = Event::WorkerMisbehaved {
        process: process("consumer/1"),
        what: String::from("no JSON"),
        log_tail: String::new(),
    };
    assert_inconclusive_with(
        Cause::RunnerError,
        "violated the protocol: no JSON",
        protocol_violation,
    );
    assert_container_invalidates(Cause::Oom, "container ran out of memory", |state| {
        state.oom_killed = true;
    });
    assert_container_invalidates(Cause::Environment, "was not running", |state| {
        state.running = false;
    });
    assert_container_invalidates(Cause::Environment, "restarted unexpectedly", |state| {
        state.started_at.push('2');
    });
}

#[test]
fn full_disk_is_inconclusive_and_is_reported_before_its_consequences() {
    let line = "ERROR:  could not extend file \"base/1/2\": No space left on device";
    let disk_full = || Event::DiskFull { server: ServerKind::Postgres, line: line.to_owned() };
    let reason = format!("the postgres container ran out of disk space: {line}");
    assert_inconclusive_with(Cause::Environment, &reason, disk_full());
    assert_inconclusive(Cause::Environment, &reason, |fixture| {
        fixture.edit_history(SUBJECT, |history| {
            add_duplicate_effect(history)
                .and(trouble(Cause::RunnerError))
                .and(worker_exit("consumer/2", Exit::Code(1), None))
                .and(disk_full())
        });
    });
    assert_inconclusive(Cause::BaselineFailed, &reason, |fixture| {
        fixture.edit_history(BASELINE, |history| history.and(disk_full()));
    });
    assert_inconclusive(Cause::Environment, &format!("control no-inbox: {reason}"), |fixture| {
        fixture.edit_history(CONTROL, |history| history.and(disk_full()));
    });
}

#[test]
fn history_must_be_complete_and_belong_to_its_unit() {
    assert_inconclusive(
        Cause::DamagedEvidence,
        "cannot be used: subject.ndjson is missing",
        |fixture| {
            fixture.unreadable.insert(SUBJECT.to_owned());
        },
    );
    assert_inconclusive(Cause::Cancelled, "was cancelled: subject.ndjson is missing", |fixture| {
        fixture.run.cancelled = true;
        fixture.unreadable.insert(SUBJECT.to_owned());
    });
    assert_inconclusive(Cause::DamagedEvidence, "history of subject is missing", |fixture| {
        fixture.unit_histories.remove(SUBJECT);
    });
    assert_inconclusive(Cause::RunnerError, "never started", |fixture| {
        fixture.unit_histories.remove(SUBJECT);
        fixture.run.units.remove(SUBJECT);
    });
    assert_inconclusive(Cause::Cancelled, "before all units finished", |fixture| {
        fixture.unit_histories.remove(SUBJECT);
        fixture.run.cancelled = true;
    });
    assert_inconclusive(Cause::RunnerError, "the history belongs to unit control", |fixture| {
        let control_history = fixture.unit_histories[CONTROL].clone();
        fixture.unit_histories.insert(SUBJECT.to_owned(), control_history);
    });
    assert_inconclusive(Cause::RunnerError, "belongs to run r-1", |fixture| {
        fixture.run.id.push('0')
    });
    assert_inconclusive(Cause::RunnerError, "seed 7, but the plan has 8", |fixture| {
        fixture.unit_mut(SUBJECT).seed = 8;
    });
    assert_inconclusive(
        Cause::RunnerError,
        "event count is 2 in the history but 3 in",
        |fixture| {
            fixture.unit_mut(SUBJECT).workload.events = 3;
        },
    );
    assert_inconclusive(Cause::RunnerError, "poison events in the history differ", |fixture| {
        fixture.unit_mut(SUBJECT).workload.poison = vec![2];
    });
    assert_inconclusive(Cause::RunnerError, "marked events in the history differ", |fixture| {
        fixture.unit_mut(SUBJECT).workload.marked = vec![2];
    });
    assert_inconclusive_without(Cause::RunnerError, "does not start with a unit record", |event| {
        matches!(event, Event::Unit { .. })
    });
    // The seal has to be the last record.
    let fixture = RunFixture::new();
    let sealed = fixture.unit_histories[SUBJECT].clone().and(Event::Sealed { records: 0 });
    let histories = BTreeMap::from([(SUBJECT.to_owned(), Ok(sealed.and(health(1)).build()))]);
    let report = judge_histories(
        RunEvidence {
            plan: &fixture.plan,
            run: &fixture.run,
            source: HistorySource::Memory(&histories),
        },
        "",
    );
    assert!(report.cells[0].reason.contains("not sealed"), "{}", report.cells[0].reason);
}

#[test]
fn every_settle_step_must_be_recorded_and_succeed() {
    for (missing_step, cause, reason) in [
        (SettleStep::Heal, Cause::HealNotVerified, "heal"),
        (SettleStep::Expected, Cause::RunnerError, "expected state"),
        (SettleStep::StopWorkers, Cause::RunnerError, "stop the workers"),
        (SettleStep::NoBackend, Cause::Environment, "database sessions"),
        (SettleStep::FinalReads, Cause::RunnerError, "complete the final reads"),
    ] {
        let is_step =
            |event: &Event| matches!(event, Event::Settle { step, .. } if *step == missing_step);
        assert_inconclusive_without(cause, reason, is_step);
    }
    for (failed_step, cause, reason) in [
        (SettleStep::Heal, Cause::HealNotVerified, "the runner could not heal the faults"),
        (SettleStep::Expected, Cause::Deadline, "expected state was not reached"),
        (SettleStep::StopWorkers, Cause::RunnerError, "could not stop the workers"),
        (SettleStep::NoBackend, Cause::Environment, "could not confirm that all database sessions"),
        (SettleStep::FinalReads, Cause::RunnerError, "could not complete the final reads"),
    ] {
        assert_inconclusive_with(cause, reason, settle_result(failed_step, false));
    }
    let detail = String::from("404 Message id not found");
    let failed_read = Event::Settle { step: SettleStep::FinalReads, done: false, detail };
    assert_inconclusive_with(Cause::RunnerError, "final reads: 404 Message id", failed_read);
}

#[test]
fn worker_that_bypasses_the_proxy_invalidates_the_evidence() {
    let direct = sockets("consumer/2", 1, &["127.0.0.1:9092"]);
    assert_inconclusive_with(
        Cause::Environment,
        "consumer/2 connected directly to 127.0.0.1:9092",
        direct,
    );
    assert_inconclusive_without(Cause::NothingExamined, "links_only", |event| {
        matches!(event, Event::Sockets { .. })
    });
}

#[test]
fn killed_worker_must_become_ready_again_unless_it_stays_dead() {
    let successor = process("consumer/2");
    let is_successor_ready =
        |event: &Event| matches!(event, Event::ClaimReady { process } if *process == successor);
    assert_inconclusive_without(
        Cause::HealNotVerified,
        "fault kill was not confirmed healed",
        is_successor_ready,
    );
    let report = judge_cell(|fixture| {
        let mut spec = kill_spec();
        spec.then = AfterKill::StayDead;
        set_fault(fixture.unit_mut(SUBJECT), FaultSpec::Kill(spec));
        fixture.edit_history(SUBJECT, |history| history.without(is_successor_ready));
    });
    assert_passes(&report);
    assert_eq!(report.faults[0].healed, None);
}

#[test]
fn workload_that_ended_early_has_exactly_the_recorded_events() {
    for (events, expected) in [(2, Outcome::Pass), (3, Outcome::Inconclusive)] {
        let mut fixture = RunFixture::new();
        fixture.unit_mut(SUBJECT).workload.events = 5;
        fixture.unit_mut(SUBJECT).workload.poison = vec![4];
        fixture.edit_history(SUBJECT, |history| history.and(Event::WorkloadEnded { events }));
        assert_eq!(fixture.cell_report().outcome, expected);
    }
}

#[test]
fn unchanged_audit_table_need_not_be_recorded_twice() {
    let is_teardown_row =
        |event: &Event| matches!(event, Event::AuditRow(row) if row.why == ReadKind::Teardown);
    let mut fixture = RunFixture::new();
    fixture.edit_history(SUBJECT, |history| history.without(is_teardown_row));
    assert_ne!(fixture.cell_report().outcome, Outcome::Pass);
    fixture.edit_history(SUBJECT, |history| history.and(Event::AuditUnchanged { rows: 2 }));
    assert_eq!(fixture.cell_report().outcome, Outcome::Pass);
}
