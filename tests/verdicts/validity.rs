//! Validity of evidence: wrong versions, unexplained deaths, torn histories, a settle without end.
//! A `World` in order comes in, damaged in one way at a time; the cause must be the right one.
//! It must never let a run pass whose evidence somebody could not have vouched for.

use ackproof::evidence::event::{
    AttestedComponent, ContainerState, Event, Exit, ReadKind, SettleStep,
};
use ackproof::names::{CallOutcome, Cause, Operation, Outcome, Role, ServerKind};
use ackproof::spec::FaultSpec;
use ackproof::spec::kill::AfterKill;
use ackproof::suite::handler::{CRASH_EXIT_CODE, FATAL_EXIT_CODE};

use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

#[test]
fn versions_that_nobody_attested_or_that_are_others_are_wrong() {
    let about = |subject: fn(&AttestedComponent) -> bool| {
        move |event: &Event| match event {
            Event::Attested(attested) => subject(&attested.subject),
            _ => false,
        }
    };
    let wrong = Cause::WrongVersion;
    let kafka = |s: &AttestedComponent| *s == AttestedComponent::Server(ServerKind::Kafka);
    let client = |s: &AttestedComponent| matches!(s, AttestedComponent::Client { .. });
    let second = |s: &AttestedComponent| match s {
        AttestedComponent::Client { process: p, .. } => *p == process("consumer/2"),
        AttestedComponent::Server(_) => false,
    };
    without(wrong, "version not verified: kafka 4.3.1", about(kafka));
    without(wrong, "version not verified: rdkafka 2.1.0", about(client));
    without(wrong, "version not verified: rdkafka 2.1.0 in consumer/2", about(second));
    for (version, reason) in
        [("4.3.0", "kafka is 4.3.0, but the pin is 4.3.1"), ("4", "kafka is 4,")]
    {
        inconclusive(wrong, reason, |world| {
            world.tell(SUBJECT, |story| {
                story.with(|event| {
                    if let Event::Attested(attested) = event
                        && attested.subject == AttestedComponent::Server(ServerKind::Kafka)
                    {
                        attested.version = version.to_owned();
                    }
                })
            });
        });
    }
    inconclusive(wrong, "rdkafka in consumer/2 is 2.0.0", |world| {
        world.tell(SUBJECT, |story| {
            story.with(|event| {
                if let Event::Attested(attested) = event
                    && second(&attested.subject)
                {
                    attested.version = String::from("2.0.0");
                }
            })
        });
    });
    // Who never came to do anything owes no version.
    let cell = cell(|w| {
        w.tell(SUBJECT, |s| {
            s.and(started("consumer/3", Role::Producer)).and(ends(
                "consumer/3",
                Exit::Code(0),
                None,
            ))
        })
    });
    assert_outcome(&cell, Outcome::Pass, None, "");
}

/// Each of these shows that the process got as far as using its client.
#[test]
fn whoever_does_anything_owes_the_version_of_its_client() {
    let who = "consumer/3";
    for done in [
        Event::ClaimReady { process: process(who) },
        received(who, 1),
        call(who, Operation::Ack, 1, CallOutcome::Ok, None),
    ] {
        let reason = "version not verified: rdkafka 2.1.0 in consumer/3";
        inconclusive(Cause::WrongVersion, reason, |world| {
            world.tell(SUBJECT, |story| {
                let story = story.and(started(who, Role::Consumer)).and(done);
                story.and(ends(who, Exit::Code(0), Some(15)))
            });
        });
    }
}

#[test]
fn a_process_may_end_itself_where_its_handler_is_told_to() {
    let ended = |worker: &str, does: &str, code| {
        cell(|world| {
            let rule = format!(
                r#"{{"role": "consumer", "handler": [{{"of": "all", "does": "{does}"}}]}}"#
            );
            let spec = serde_json::from_str(&rule).unwrap();
            world.unit(SUBJECT).workers.insert(worker.to_owned(), spec);
            let crashed = ends("consumer/3", Exit::Code(code), None);
            world.tell(SUBJECT, |s| s.and(started("consumer/3", Role::Consumer)).and(crashed));
        })
    };
    assert_outcome(&ended("consumer", "crash", CRASH_EXIT_CODE), Outcome::Pass, None, "");
    for (worker, does, code) in [
        ("consumer", "hang", CRASH_EXIT_CODE),
        ("other", "crash", CRASH_EXIT_CODE),
        ("consumer", "crash", 1),
    ] {
        let reason = format!("consumer/3 exited unexpectedly with code {code}");
        let cause = Some(Cause::Environment);
        assert_outcome(&ended(worker, does, code), Outcome::Inconclusive, cause, &reason);
    }
}

#[test]
fn a_worker_that_has_to_give_up_may_end_itself() {
    let refused = |worker: &str, code| {
        cell(|world| {
            let check = format!(r#"{{"gives_up": {{"worker": "{worker}", "of": "all"}}}}"#);
            let spec = serde_json::from_str(r#"{"role": "consumer"}"#).expect("a consumer");
            let unit = world.unit(SUBJECT);
            unit.workers.insert(String::from("second"), spec);
            unit.checks.push(serde_json::from_str(&check).expect("a check"));
            let (process, reason) = (process("second/1"), String::from("fatal"));
            let bye = Event::ClaimBye { process, reason, error: Some(String::from("taken")) };
            let second = started("second/1", Role::Consumer);
            let end = ends("second/1", Exit::Code(code), None);
            world.tell(SUBJECT, |story| story.and(second).and(bye).and(end));
        })
    };
    assert_outcome(&refused("second", FATAL_EXIT_CODE), Outcome::Pass, None, "");
    let cause = Some(Cause::Environment);
    for (worker, code) in [("second", 2), ("consumer", FATAL_EXIT_CODE)] {
        let cell = refused(worker, code);
        assert_outcome(&cell, Outcome::Inconclusive, cause, "second/1 exited with an error: taken");
    }
}

#[test]
fn a_worker_that_gives_up_is_quoted() {
    let who = || process("consumer/3");
    inconclusive(
        Cause::Environment,
        "consumer/3 exited with an error: no route to the broker",
        |world| {
            let (reason, error) =
                (String::from("fatal"), Some(String::from("no route to the broker")));
            let bye = Event::ClaimBye { process: who(), reason, error };
            let began = started("consumer/3", Role::Consumer);
            world.tell(SUBJECT, |s| {
                s.and(began).and(bye).and(ends("consumer/3", Exit::Code(1), None))
            });
        },
    );
}

#[test]
fn a_producer_of_another_client_attests_that_one() {
    let mixed = |version: &'static str| {
        move |world: &mut World| {
            let pin = ackproof::checks::Pin {
                subject: ackproof::checks::PinSubject::Producer("kafka-clients".to_owned()),
                version: "4.1.0".to_owned(),
            };
            for unit in [SUBJECT, CONTROL, BASELINE] {
                world.unit(unit).scope.pins.push(pin.clone());
                world.tell(unit, |story| {
                    story.with(|event| {
                        if let Event::Attested(attested) = event
                            && let AttestedComponent::Client { process: p, library } =
                                &mut attested.subject
                            && *p == process("producer/1")
                        {
                            *library = "kafka-clients".to_owned();
                            attested.version = version.to_owned();
                        }
                    })
                });
            }
        }
    };
    assert_outcome(&cell(mixed("4.1.0")), Outcome::Pass, None, "");
    let wrong = Cause::WrongVersion;
    inconclusive(wrong, "kafka-clients in producer/1 is 4.0.0, but the pin", mixed("4.0.0"));
    // Its own client would do for consumers alone.
    inconclusive(wrong, "version not verified: kafka-clients 4.1.0", |world| {
        mixed("4.1.0")(world);
        world.tell(SUBJECT, |story| {
            story.with(|event| {
                if let Event::Attested(attested) = event
                    && let AttestedComponent::Client { process: p, library } = &mut attested.subject
                    && *p == process("producer/1")
                {
                    *library = "rdkafka".to_owned();
                }
            })
        });
    });
}

/// Else a story of two versions side by side would pass with one.
#[test]
fn a_consumer_with_the_client_before_attests_that_one() {
    let with_old = |version: &'static str| {
        move |world: &mut World| {
            let (name, library) = ("consumer".to_owned(), "rdkafka".to_owned());
            let subject = ackproof::checks::PinSubject::Worker { name, library };
            let pin = ackproof::checks::Pin { subject, version: "2.0.0".to_owned() };
            for unit in [SUBJECT, CONTROL, BASELINE] {
                world.unit(unit).scope.pins.push(pin.clone());
                world.tell(unit, |story| {
                    story.with(|event| {
                        if let Event::Attested(attested) = event
                            && let AttestedComponent::Client { process, .. } = &attested.subject
                            && process.belongs_to("consumer")
                        {
                            attested.version = version.to_owned();
                        }
                    })
                });
            }
        }
    };
    assert_outcome(&cell(with_old("2.0.0")), Outcome::Pass, None, "");
    let reason = "rdkafka in consumer/1 is 2.1.0, but the pin is 2.0.0";
    inconclusive(Cause::WrongVersion, reason, with_old("2.1.0"));
}

#[test]
fn deaths_that_the_runner_did_not_cause_are_no_evidence() {
    let ended = |exit, signalled| ends("producer/1", exit, signalled);
    with(Cause::Oom, "signal 9, which the runner did not send", ended(Exit::Signal(9), None));
    with(Cause::Oom, "signal 9, which the runner", ended(Exit::Signal(9), Some(15)));
    with(Cause::Environment, "unexpectedly with signal 11", ended(Exit::Signal(11), None));
    with(Cause::Environment, "unexpectedly with code 101", ended(Exit::Code(101), None));
    let broke = Event::WorkerMisbehaved {
        process: process("consumer/1"),
        what: String::from("no JSON"),
        log_tail: String::new(),
    };
    with(Cause::RunnerError, "violated the protocol: no JSON", broke);
    let containers = |change: fn(&mut ContainerState)| {
        move |world: &mut World| {
            world.tell(SUBJECT, |story| {
                let history = story.history();
                let states = history.events().filter(|event| matches!(event, Event::Container(_)));
                let Some(Event::Container(mut state)) = states.last().cloned() else {
                    unreachable!()
                };
                change(&mut state);
                story.and(Event::Container(state))
            });
        }
    };
    inconclusive(Cause::Oom, "container ran out of memory", containers(|s| s.oom_killed = true));
    inconclusive(Cause::Environment, "was not running", containers(|s| s.running = false));
    inconclusive(
        Cause::Environment,
        "restarted unexpectedly",
        containers(|s| s.started_at.push('2')),
    );
}

#[test]
fn a_server_whose_disk_is_full_is_no_evidence_and_explains_what_else_went_wrong() {
    let line = "ERROR:  could not extend file \"base/1/2\": No space left on device";
    let full = || Event::DiskFull { server: ServerKind::Postgres, line: line.to_owned() };
    let reason = format!("the postgres container ran out of disk space: {line}");
    with(Cause::Environment, &reason, full());
    // Neither a violated check nor what the worker did about it comes before the cause.
    inconclusive(Cause::Environment, &reason, |world| {
        world.tell(SUBJECT, |story| {
            doubled(story)
                .and(trouble(Cause::RunnerError))
                .and(ends("consumer/2", Exit::Code(1), None))
                .and(full())
        });
    });
    inconclusive(Cause::BaselineFailed, &reason, |world| {
        world.tell(BASELINE, |story| story.and(full()));
    });
    inconclusive(Cause::Environment, &format!("control no-inbox: {reason}"), |world| {
        world.tell(CONTROL, |story| story.and(full()));
    });
}

#[test]
fn a_history_must_be_whole_and_the_units_own() {
    inconclusive(Cause::DamagedEvidence, "cannot be used: torn", |world| {
        world.unreadable.insert(SUBJECT.to_owned(), String::from("torn"));
    });
    inconclusive(Cause::Cancelled, "was cancelled: torn", |world| {
        world.run.cancelled = true;
        world.unreadable.insert(SUBJECT.to_owned(), String::from("torn"));
    });
    inconclusive(Cause::DamagedEvidence, "history of subject is missing", |world| {
        world.stories.remove(SUBJECT);
    });
    inconclusive(Cause::RunnerError, "never started", |world| {
        world.stories.remove(SUBJECT);
        world.run.units.remove(SUBJECT);
    });
    inconclusive(Cause::Cancelled, "before all units finished", |world| {
        world.stories.remove(SUBJECT);
        world.run.cancelled = true;
    });
    inconclusive(Cause::RunnerError, "the history belongs to unit control", |world| {
        let other = world.stories[CONTROL].clone();
        world.stories.insert(SUBJECT.to_owned(), other);
    });
    inconclusive(Cause::RunnerError, "belongs to run r-1", |world| world.run.id.push('0'));
    inconclusive(Cause::RunnerError, "seed 7, but the plan has 8", |w| w.unit(SUBJECT).seed = 8);
    inconclusive(Cause::RunnerError, "event count is 2 in the history but 3 in", |world| {
        world.unit(SUBJECT).workload.events = 3;
    });
    inconclusive(Cause::RunnerError, "poison events in the history differ", |world| {
        world.unit(SUBJECT).workload.poison = vec![2];
    });
    inconclusive(Cause::RunnerError, "marked events in the history differ", |world| {
        world.unit(SUBJECT).workload.marked = vec![2];
    });
    without(Cause::RunnerError, "does not start with a unit record", |event| {
        matches!(event, Event::Unit { .. })
    });
    // A seal in the middle seals nothing.
    let mut world = World::new();
    world.tell(SUBJECT, |story| story.and(Event::Sealed { records: 0 }));
    let unsealed = world.stories[SUBJECT].clone().and(health(1)).history();
    let report = ackproof::verdict::judge(
        &world.plan,
        &world.run,
        &[(SUBJECT.to_owned(), Ok(unsealed))].into(),
        "",
    );
    assert!(report.cells[0].reason.contains("not sealed"), "{}", report.cells[0].reason);
}

#[test]
fn every_step_of_settle_is_owed() {
    for (step, cause, reason) in [
        (SettleStep::Heal, Cause::HealNotVerified, "heal"),
        (SettleStep::Expected, Cause::RunnerError, "expected state"),
        (SettleStep::StopWorkers, Cause::RunnerError, "stop the workers"),
        (SettleStep::NoBackend, Cause::Environment, "database sessions"),
        (SettleStep::FinalReads, Cause::RunnerError, "complete the final reads"),
    ] {
        without(cause, reason, |e| matches!(e, Event::Settle { step: s, .. } if *s == step));
    }
    for (step, cause, reason) in [
        (SettleStep::Heal, Cause::HealNotVerified, "the runner could not heal the faults"),
        (SettleStep::Expected, Cause::Deadline, "expected state was not reached"),
        (SettleStep::StopWorkers, Cause::RunnerError, "could not stop the workers"),
        (SettleStep::NoBackend, Cause::Environment, "could not confirm that all database sessions"),
        (SettleStep::FinalReads, Cause::RunnerError, "could not complete the final reads"),
    ] {
        with(cause, reason, settle_as(step, false));
    }
}

#[test]
fn a_worker_past_its_link_invalidates_the_evidence() {
    let direct = sockets("consumer/2", 1, &["127.0.0.1:9092"]);
    with(Cause::Environment, "consumer/2 connected directly to 127.0.0.1:9092", direct);
    without(Cause::NothingExamined, "links_only", |event| matches!(event, Event::Sockets { .. }));
}

#[test]
fn a_restart_that_nobody_saw_is_not_healed() {
    without(
        Cause::HealNotVerified,
        "fault kill was not confirmed healed",
        |event| matches!(event, Event::ClaimReady { process: p } if *p == process("consumer/2")),
    );
    let cell = cell(|world| {
        let FaultSpec::Kill(mut spec) = kill() else { unreachable!() };
        spec.then = AfterKill::StayDead;
        set_fault(world.unit(SUBJECT), FaultSpec::Kill(spec));
        world.tell(SUBJECT, |story| {
            story.without(|e| matches!(e, Event::ClaimReady { process: p } if p.incarnation == 2))
        });
    });
    assert_outcome(&cell, Outcome::Pass, None, "");
    assert_eq!(cell.faults[0].healed, None);
}

#[test]
fn a_workload_that_ended_early_has_exactly_the_recorded_events() {
    for (events, expected) in [(2, Outcome::Pass), (3, Outcome::Inconclusive)] {
        let mut world = World::new();
        world.unit(SUBJECT).workload.events = 5;
        world.unit(SUBJECT).workload.poison = vec![4];
        world.tell(SUBJECT, |story| story.and(Event::WorkloadEnded { events }));
        assert_eq!(world.outcome().outcome, expected);
    }
}

#[test]
fn an_unchanged_audit_table_need_not_be_recorded_twice() {
    let is_repeat =
        |event: &Event| matches!(event, Event::AuditRow(row) if row.why == ReadKind::Teardown);
    let mut world = World::new();
    world.tell(SUBJECT, |story| story.without(is_repeat));
    assert_ne!(world.outcome().outcome, Outcome::Pass);
    world.tell(SUBJECT, |story| story.and(Event::AuditUnchanged { rows: 2 }));
    assert_eq!(world.outcome().outcome, Outcome::Pass);
}
