//! The released types and signatures of `names`, `wait` and the crate root.

use std::collections::BTreeMap;
use std::future::Ready;
use std::time::{Duration, Instant};

use ackproof::names::{
    BadPosition, BrokerKind, CallOutcome, Cause, EventSet, Grade, Level, Operation, Outcome, Place,
    Point, Position, Properties, Role, RowStatus, ServerKind, TopicRole,
};
use ackproof::plan::{Plan, Request};
use ackproof::suite::{Loaded, Problem};
use ackproof::wait::{Deadline, Seen, WaitError};
use ackproof::{names, wait};

structs! {
    Position { topic: String, place: Place };
    WaitError { what: String, waited: Duration, last_seen: String };
}

enums! {
    BrokerKind { Kafka, Pulsar }
    CallOutcome { Ok, Error, Unknown, Duplicate, Conflict, Rejected, Superseded }
    Cause {
        WrongVersion, Oom, Environment, Toolchain, RunnerError, DamagedEvidence, HealNotVerified,
        BaselineFailed, FaultNotLanded, Deadline, ControlNotCaught, NothingExamined, Cancelled
    }
    EventSet { All, Struck, Unstruck, Poison, Healthy, Marked, Unmarked }
    Grade { Claimed, Ledger, Broker, Wire, Artifact }
    Level { Core, Extended, Informational }
    Operation { Publish, Ack, Nack, DeadLetter, Redrive, Effect }
    Outcome { Fail, Inconclusive, Known, Unsupported, Pass }
    Place {
        Offset { partition: i32, offset: i64 },
        Entry { ledger: u64, entry: i64, batch: Option<i32> }
    }
    Point {
        Received, BeforeEffect, InTransaction, EffectCommitted, BeforeAck, AckReturned, AckVisible,
        BeforeNack, DlqPublished, Redriven, OutboxPublished
    }
    Role { Producer, Consumer, Redriver, Reconciler, Application, Relay }
    RowStatus { Pending, Failed, Published, Dead }
    ServerKind { Kafka, Pulsar, Postgres }
    TopicRole { Source, DeadLetter, Retry }
    Seen<u8> { Done(u8), NotYet(String) }
}

aliases! {
    Properties = BTreeMap<String, String>;
}

constants! {
    names::ID_PATTERN: &str;
    names::STATEMENT: &str;
    wait::SLOWEST: u32;
}

functions! {
    Point::is_before_commit(Point) -> bool;
    Point::armed_as(Point) -> Point;
    Role::has_workload(Role) -> bool;
    Role::publishes(Role) -> bool;
    RowStatus::waits(RowStatus) -> bool;
    Deadline::within(Duration) -> Deadline;
    Deadline::went_forward(&Deadline);
    Deadline::at(&Deadline) -> Instant;
    Deadline::is_last(&Deadline) -> bool;
    ackproof::build_plan(&Loaded, &Request) -> Result<Plan, Vec<Problem>>;
    ackproof::load(&[&str]) -> Loaded;
    names::event_id::event_id(u32) -> String;
    names::event_id::event_integer(u32) -> String;
    names::event_id::event_meant(&[u8]) -> Option<String>;
    names::event_id::event_uuid(u32) -> String;
    names::goes_by(&str, &str) -> bool;
    names::wire_name(&u8) -> String;
    wait::millis(Duration) -> u64;
    wait::tick(Duration);
}

async_functions! {
    wait::late(Instant);
    wait::until(&str, Deadline, Duration, fn() -> Ready<Seen<u8>>) -> Result<u8, WaitError>;
}
