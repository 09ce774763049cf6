//! The released types and signatures of `checks`.

use std::collections::{BTreeMap, BTreeSet};

use ackproof::checks;
use ackproof::checks::acknowledged::AcknowledgedSpec;
use ackproof::checks::agrees::AgreesSpec;
use ackproof::checks::announced::AnnouncedSpec;
use ackproof::checks::answers::AnswersSpec;
use ackproof::checks::balance::BalanceSpec;
use ackproof::checks::carried::Carried;
use ackproof::checks::charges::ChargesSpec;
use ackproof::checks::confirmed::ConfirmedSpec;
use ackproof::checks::conserved::ConservedSpec;
use ackproof::checks::dead_letters::{DeadLettersSpec, Fidelity};
use ackproof::checks::deliveries::DeliveriesSpec;
use ackproof::checks::disposition::{Account, Disposition, Fate, Overlap, OverlapWhen};
use ackproof::checks::drained::DrainedSpec;
use ackproof::checks::effects::EffectsSpec;
use ackproof::checks::envelope::EnvelopeSpec;
use ackproof::checks::gaps::{Between, GapsSpec};
use ackproof::checks::gives_up::GivesUpSpec;
use ackproof::checks::hot_loop::HotLoop;
use ackproof::checks::issued::IssuedSpec;
use ackproof::checks::kept::Kept;
use ackproof::checks::links_only::LinksOnly;
use ackproof::checks::lookups::LookupsSpec;
use ackproof::checks::lost::LostSpec;
use ackproof::checks::messages::MessagesSpec;
use ackproof::checks::not_advanced::NotAdvancedSpec;
use ackproof::checks::not_redelivered::{NotRedeliveredSpec, Since};
use ackproof::checks::numbers::{Longest, NumbersSpec};
use ackproof::checks::observed::{Amount, Changes, EventAt, HandedOver, Publication, RowStep};
use ackproof::checks::offsets::OffsetsSpec;
use ackproof::checks::order::{OrderBy, OrderSpec};
use ackproof::checks::outbox_status::OutboxStatusSpec;
use ackproof::checks::overlap::OverlapSpec;
use ackproof::checks::progress::ProgressSpec;
use ackproof::checks::published::Published;
use ackproof::checks::reads::ReadsSpec;
use ackproof::checks::reconciled::ReconciledSpec;
use ackproof::checks::recovery::RecoverySpec;
use ackproof::checks::redelivery_counts::RedeliveryCountsSpec;
use ackproof::checks::redrive_known::{Growth, RedriveKnownSpec};
use ackproof::checks::settled::Settled;
use ackproof::checks::state::StateSpec;
use ackproof::checks::statements::StatementsSpec;
use ackproof::checks::sums::SumsSpec;
use ackproof::checks::survives::SurvivesSpec;
use ackproof::checks::takes_over::TakesOverSpec;
use ackproof::checks::unavailable::Unavailable;
use ackproof::checks::unretained::UnretainedSpec;
use ackproof::checks::within_limit::WithinLimitSpec;
use ackproof::checks::{
    AlwaysOn, Bound, Check, CheckSpec, Finding, FindingResult, Need, Pin, PinSubject, Scope,
};
use ackproof::evidence::History;
use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{At, AuditRow, LogEntry, PlannedEvent, Process, SettleStep};
use ackproof::names::{EventSet, Grade, Position, Role, RowStatus, ServerKind, TopicRole};
use ackproof::spec::FaultSpec;
use ackproof::spec::swap::PathSpec;
use ackproof::spec::time::Time;

structs! {
    Finding {
        check: String, result: FindingResult, examined: u64, expected: String, observed: String,
        events: BTreeSet<String>, grade: Grade
    };
    Pin { subject: PinSubject, version: String };
    Scope {
        destinations: BTreeSet<String>, redriver: Option<String>, ack_timeout_ms: Option<u64>,
        drained: bool, faults: Vec<FaultSpec>, pins: Vec<Pin>, path: Option<PathSpec>,
        delivery_cap: u64
    };
    AcknowledgedSpec { of: EventSet, count: Bound };
    AgreesSpec {};
    AnnouncedSpec { of: EventSet };
    AnswersSpec { of: EventSet };
    BalanceSpec { never_below: i64 };
    ChargesSpec { of: EventSet, count: Bound };
    ConfirmedSpec { of: EventSet, count: Bound, unknown: Option<Bound> };
    ConservedSpec {};
    DeadLettersSpec {
        of: EventSet, copies: Bound, fidelity: Fidelity, carries: BTreeMap<String, Carried>,
        keeps: Vec<Kept>
    };
    DeliveriesSpec { of: EventSet, count: Bound };
    Account {
        publication: Publication, effects: u64, dispositions: BTreeSet<Disposition>, fate: Fate
    };
    Overlap { of: (Disposition, Disposition), when: OverlapWhen, reason: &'static str };
    DrainedSpec {};
    EffectsSpec { of: EventSet, count: Bound, after: Option<String> };
    EnvelopeSpec { of: EventSet, carries: BTreeMap<String, Carried> };
    GapsSpec { of: EventSet, between: Between, at_least_ms: Option<u64>, at_most_ms: Option<u64> };
    GivesUpSpec { worker: String, of: EventSet };
    HotLoop;
    IssuedSpec { stock: u64 };
    LinksOnly;
    LookupsSpec {};
    LostSpec { of: EventSet };
    MessagesSpec { of: EventSet, topic: TopicRole, count: Bound };
    NotAdvancedSpec { of: EventSet, during: String };
    NotRedeliveredSpec { of: EventSet, since: Since };
    Longest { retry_ms: Option<u64>, dlq_ms: Option<u64>, ack_latency_ms: Option<u64> };
    NumbersSpec {
        deliveries: Option<Bound>, effects: Option<Bound>, dead_letters_unresolved: Option<Bound>,
        unresolved: Option<Bound>, retry_ms: Option<Bound>, dlq_ms: Option<Bound>,
        ack_latency_ms: Option<Bound>, unconfirmed_ms: Option<Bound>, undelivered_ms: Option<Bound>,
        recovery_ms: Option<Bound>
    };
    Amount { id: i64, entity: String, amount: i64 };
    HandedOver { seq: u64, at_us: u64, at: &At };
    RowStep { status: RowStatus, transaction: i64 };
    OffsetsSpec { strict: bool };
    OrderSpec { by: OrderBy };
    OutboxStatusSpec { of: EventSet, passes: Vec<RowStatus>, failures: Option<Bound> };
    OverlapSpec { of: EventSet };
    ProgressSpec { of: EventSet, during: String, worker: Option<String> };
    Published;
    ReadsSpec {};
    ReconciledSpec { of: EventSet };
    RecoverySpec { within: Time };
    RedeliveryCountsSpec { of: EventSet, sequence: Option<Vec<u32>>, resets: Option<Bound> };
    Growth { pilot: u32, at_most_per_s: u32 };
    RedriveKnownSpec { of: EventSet, growth: Option<Growth> };
    Settled;
    StatementsSpec { count: Bound };
    SumsSpec {};
    SurvivesSpec { during: String };
    TakesOverSpec {};
    Unavailable {
        unconfirmed_ms: Option<u64>, undelivered_ms: Option<u64>, recovery_ms: Option<u64>
    };
    UnretainedSpec { of: EventSet };
    WithinLimitSpec { of: EventSet };
}

public_fields! {
    Changes { made: u64, standing: u64, applications: BTreeSet<String> };
}

enums! {
    AlwaysOn { Published, Settled, LinksOnly, HotLoop }
    Bound { Exactly(u64), AtLeast(u64), AtMost(u64) }
    FindingResult { Violated, Indeterminate, Holds }
    PinSubject {
        Server(ServerKind), Client(String), Producer(String),
        Worker { name: String, library: String }
    }
    Carried {
        OriginalId, SourceTopic, SourcePosition, SourceSubscription, Attempts, Fingerprint,
        SecondsAfter(u32), Any, Text(String)
    }
    Fidelity { Id, PayloadAndProperties }
    Disposition {
        Effect, Superseded, Rejected, Quarantined, DeadLettered, Backlog, InFlight, DeclaredDiscard
    }
    Fate { Accounted, MayExist, Lost(&'static str), Undecided(&'static str) }
    OverlapWhen { Always, NotDrained }
    Between { All, FirstTwo }
    Kept { Key, EventTime }
    Since { Reported, Visible }
}

open_enums! {
    CheckSpec {
        Effects(EffectsSpec), Deliveries(DeliveriesSpec), Drained(DrainedSpec),
        Conserved(ConservedSpec), DeadLetters(DeadLettersSpec), Unretained(UnretainedSpec),
        Lost(LostSpec), Overlap(OverlapSpec), NotAdvanced(NotAdvancedSpec),
        RedriveKnown(RedriveKnownSpec), WithinLimit(WithinLimitSpec), Messages(MessagesSpec),
        Confirmed(ConfirmedSpec), Acknowledged(AcknowledgedSpec), Answers(AnswersSpec),
        Balance(BalanceSpec), Numbers(NumbersSpec), Agrees(AgreesSpec), Reconciled(ReconciledSpec),
        RedeliveryCounts(RedeliveryCountsSpec), Gaps(GapsSpec), NotRedelivered(NotRedeliveredSpec),
        Order(OrderSpec), Announced(AnnouncedSpec), OutboxStatus(OutboxStatusSpec),
        Envelope(EnvelopeSpec), Issued(IssuedSpec), Charges(ChargesSpec), Sums(SumsSpec),
        Statements(StatementsSpec), Progress(ProgressSpec), Lookups(LookupsSpec),
        TakesOver(TakesOverSpec), Survives(SurvivesSpec), GivesUp(GivesUpSpec), State(StateSpec),
        Reads(ReadsSpec), Offsets(OffsetsSpec), Recovery(RecoverySpec)
    }
    Need { AuditAfter(&str), Lookups, Statements, Settings, End(&str), Samples, Inbox }
    Publication { Confirmed, Found, Unknown, Refused }
    OrderBy { Effect, Delivery, FirstEffect }
}

aliases! {
    EventAt = (String, String);
}

constants! {
    AlwaysOn::ALL: [AlwaysOn; 4];
    checks::CHECKS: &[&str];
    checks::disposition::LEGAL_OVERLAPS: [Overlap; 7];
}

functions! {
    AlwaysOn::name(AlwaysOn) -> &'static str;
    AlwaysOn::examine(AlwaysOn, &History, &Scope) -> Finding;
    Bound::admits(Bound, u64) -> bool;
    Bound::needs_some(Bound) -> bool;
    CheckSpec::name(&CheckSpec) -> &'static str;
    CheckSpec::examine(&CheckSpec, &History, &Scope) -> Finding;
    CheckSpec::needs(&CheckSpec) -> Option<Need>;
    Pin::of_client(&[Pin], &Process, Option<Role>) -> Option<&Pin>;
    PinSubject::is_called(&PinSubject, &str) -> bool;
    PinSubject::library(&PinSubject) -> Option<&String>;
    Account::is_unresolved(&Account) -> bool;
    Account::waits_dead(&Account) -> bool;
    Account::illegal_overlap(&Account, &Scope) -> Option<(Disposition, Disposition)>;
    NumbersSpec::bounds(&NumbersSpec) -> Vec<(&'static str, Bound)>;
    Amount::of(&AuditRow) -> Option<Amount>;
    checks::check_names() -> Vec<&'static str>;
    checks::disposition::accounts(&History, &Scope) -> Result<BTreeMap<EventAt, Account>, String>;
    checks::numbers::deliveries(&History) -> u64;
    checks::numbers::longest(&History) -> Longest;
    checks::observed::changes(&History) -> BTreeMap<EventAt, Changes>;
    checks::observed::changes_after(&History, &str) -> Option<BTreeMap<EventAt, Changes>>;
    checks::observed::final_cursors(
        &History, &BTreeSet<String>
    ) -> Result<BTreeMap<&str, &Cursor>, String>;
    checks::observed::final_reads_done(&History) -> bool;
    checks::observed::handed_over(&History) -> BTreeMap<&str, Vec<HandedOver>>;
    checks::observed::has_played(&History, Role) -> bool;
    checks::observed::is_consumer(&History, &Process) -> bool;
    checks::observed::keeps_acknowledged(&History) -> bool;
    checks::observed::message(&Position) -> Position;
    checks::observed::ordered(&History) -> BTreeMap<&str, BTreeSet<i64>>;
    checks::observed::other_roles(&History) -> BTreeSet<&Process>;
    checks::observed::outbox_rows(&History) -> BTreeMap<&str, Vec<RowStep>>;
    checks::observed::publications(&History) -> BTreeMap<String, Publication>;
    checks::observed::published_by_key(&History) -> BTreeMap<&str, Vec<&PlannedEvent>>;
    checks::observed::put_off(&History) -> Vec<(&LogEntry, &str)>;
    checks::observed::rejections(&History) -> BTreeSet<EventAt>;
    checks::observed::role_of(&History, &Process) -> Option<Role>;
    checks::observed::settle_step(&History, SettleStep) -> Option<bool>;
    checks::observed::source_positions(&History) -> BTreeMap<String, BTreeSet<Position>>;
    checks::observed::waits(&History, &str) -> Vec<(&Process, &Process)>;
    checks::unavailable::unavailable(&History) -> Unavailable;
}

iterators! {
    checks::observed::entries(&History, TopicRole) -> &LogEntry;
    checks::observed::written(&History, TopicRole) -> &LogEntry;
}
