//! Cases for the checks of broker upgrades: `takes_over` (the new version accepts the data) and
//! `survives` (messages, offsets and settings are unchanged).

use ackproof::internals::{
    ContainerState, Cursor, DurationSpec, Event, EvidenceSource, FaultSpec, FaultStage, LogEntry,
    Properties, ReadKind, Scope, ServerKind, ServerRole, ServerUpgradePath, ShutdownMode, SwapSpec,
    TopicRole, UpgradeOutcome, UpgradeSide,
};

use super::{CONSUMER, CaseGroup, DLQ, RESTARTED};
use crate::history_builder::*;

const BOTH_MESSAGES: &[(u32, &str)] = &[(1, "0@0"), (2, "0@1")];

pub fn groups() -> Vec<CaseGroup> {
    vec![takeover_expected(), refusal_expected(), survives()]
}

/// A scenario that upgrades Kafka and does not roll back. Its upgrade path declares `expected`.
fn upgrade_scope(expected: UpgradeOutcome) -> Scope {
    let swap = SwapSpec {
        id: String::from("upgrade"),
        target: ServerRole::Broker,
        to: UpgradeSide::New,
        how: ShutdownMode::Stopped,
        in_phase: String::from("flow"),
        at: None,
        down_for: DurationSpec::Ms(1),
        expects: None,
        then: Vec::new(),
    };
    let path = ServerUpgradePath {
        server: ServerKind::Kafka,
        from: String::from("4.1.2"),
        to: String::from("4.3.1"),
        forth: expected,
        back: UpgradeOutcome::TakesOver,
    };
    Scope { faults: vec![FaultSpec::Swap(swap)], path: Some(path), ..default_scope() }
}

fn upgrade_started() -> Event {
    fault_step("upgrade", FaultStage::Triggered { process: None, point: None, event: None })
}

fn broker_ready() -> Event {
    healed("upgrade")
}

/// The new version exited instead of starting on the existing data.
fn broker_refused() -> Event {
    let container = ContainerState {
        server: ServerKind::Kafka,
        node: None,
        running: false,
        paused: false,
        oom_killed: false,
        started_at: String::from("later"),
        exit_code: Some(1),
    };
    let stage = FaultStage::Refused {
        pin: String::from("4.3.1"),
        now: container,
        error: String::from("unknown record version"),
    };
    fault_step("upgrade", stage)
}

fn upgrading() -> HistoryBuilder {
    HistoryBuilder::new().and(upgrade_started())
}

fn takeover_expected() -> CaseGroup {
    let scope = upgrade_scope(UpgradeOutcome::TakesOver);
    let group = CaseGroup::check("takes_over", r#"{"takes_over": {}}"#, scope)
        .holds("goes-on-with-the-data", upgrading().and(broker_ready()))
        .evidence(EvidenceSource::Broker)
        .holds("one-broker-after-the-other", upgrading().extend([broker_ready(), broker_ready()]))
        .violated("ended-by-itself", &[], upgrading().extend([broker_refused(), broker_ready()]))
        .violated("the-second-broker-ended-by-itself", &[], {
            upgrading().extend([broker_ready(), broker_refused(), broker_ready()])
        });
    add_unfinished_upgrades(group)
}

fn refusal_expected() -> CaseGroup {
    let scope = upgrade_scope(UpgradeOutcome::Refuses);
    let group = CaseGroup::check("takes_over.refused", r#"{"takes_over": {}}"#, scope)
        .holds("refused-as-expected", upgrading().extend([broker_refused(), broker_ready()]))
        .violated("took-them-all-the-same", &[], upgrading().and(broker_ready()));
    add_unfinished_upgrades(group)
}

fn add_unfinished_upgrades(group: CaseGroup) -> CaseGroup {
    let timed_out = FaultStage::Healed { proof: String::from("no answer"), verified: false };
    group
        .indeterminate("never-ready", upgrading().and(fault_step("upgrade", timed_out)))
        .indeterminate("another-fault", HistoryBuilder::new().and(healed("other")))
}

/// A read of the source topic's cursor and messages, before or after the upgrade.
fn source_state(cursor: Cursor, messages: &[(u32, &str)]) -> Vec<Event> {
    let mut events = vec![cursor_read(TopicRole::Source, DESTINATION, ReadKind::During, cursor)];
    events.extend(topic_read(TopicRole::Source, ReadKind::During, messages));
    events
}

fn original_source() -> Vec<Event> {
    source_state(committed(1), BOTH_MESSAGES)
}

fn original_dlq() -> Vec<Event> {
    topic_read(DLQ, ReadKind::During, &[(3, "0@0")])
}

/// The upgrade starts when event 1 is acknowledged, 2 is pending and 3 is in the DLQ.
fn upgrading_with_data() -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), planned(2), poison(3)])
        .and(received(CONSUMER, 1))
        .extend(original_source())
        .extend(original_dlq())
        .and(upgrade_started())
}

fn upgraded() -> HistoryBuilder {
    upgrading_with_data().and(broker_ready())
}

/// The subscription had acknowledged nothing, so only its cursor shows that it is gone.
fn subscription_lost() -> HistoryBuilder {
    let state = |cursor: Cursor| source_state(cursor, &[(1, "7:0")]);
    let before = HistoryBuilder::new().and(planned(1)).extend(state(mark_delete_at((7, -1))));
    before.extend([upgrade_started(), broker_ready()]).extend(state(Cursor::Absent))
}

/// The upgrade changed the pending message.
fn message_changed(edit: fn(&mut LogEntry)) -> HistoryBuilder {
    let mut events = original_source();
    if let Some(Event::LogEntry(message)) = events.get_mut(2) {
        edit(message);
    }
    upgraded().extend(events).extend(original_dlq())
}

/// `retention.ms` as read before the upgrade, and optionally after it.
fn with_retention(before: &str, after: Option<&str>) -> HistoryBuilder {
    let setting = |value: &str| {
        let values = Properties::from([(String::from("retention.ms"), value.to_owned())]);
        Event::Settings { values }
    };
    let history =
        HistoryBuilder::new().and(setting(before)).and(planned(2)).extend(original_source());
    history
        .extend([upgrade_started(), broker_ready()])
        .extend(after.map(setting))
        .extend(original_source())
}

fn survives() -> CaseGroup {
    let spec = r#"{"survives": {"during": "upgrade"}}"#;
    let after = |next_offset: i64, messages: &[(u32, &str)]| {
        upgraded().extend(source_state(committed(next_offset), messages)).extend(original_dlq())
    };
    CaseGroup::check("survives", spec, default_scope())
        .holds("everything-is-as-it-was", after(1, BOTH_MESSAGES))
        .evidence(EvidenceSource::Broker)
        .holds("what-is-done-may-go", after(1, &[(2, "0@1")]))
        .holds("what-comes-later-is-another-story", {
            let later_read = source_state(committed(2), BOTH_MESSAGES);
            after(1, BOTH_MESSAGES).and(received(RESTARTED, 2)).extend(later_read)
        })
        .violated("a-message-is-gone", &[2], after(1, &[(1, "0@0")]))
        .violated("a-dead-letter-is-gone", &[3], {
            upgraded().extend(original_source()).extend(topic_read(DLQ, ReadKind::During, &[]))
        })
        .violated("a-subscription-is-forgotten", &[], subscription_lost())
        .violated("done-with-nobody-at-work", &[2], after(2, BOTH_MESSAGES))
        .violated("done-before-and-now-to-be-done-again", &[1], after(0, BOTH_MESSAGES))
        .violated("another-payload", &[2], {
            message_changed(|message| message.payload_sha256 = "?".to_owned())
        })
        .violated("another-attempt-count", &[2], {
            message_changed(|message| {
                message.properties.insert(String::from("RECONSUMETIMES"), String::from("1"));
            })
        })
        .violated("nobody-published-it", &[4], after(1, &[(1, "0@0"), (2, "0@1"), (4, "0@2")]))
        .holds("the-settings-are-as-they-were", with_retention("60000", Some("60000")))
        .violated("another-setting", &[], with_retention("60000", Some("604800000")))
        .indeterminate("settings-were-not-read-again", with_retention("60000", None))
        .indeterminate("nothing-was-there", {
            let empty_topic = || source_state(committed(0), &[]);
            let before = HistoryBuilder::new().and(planned(1)).extend(empty_topic());
            before.extend([upgrade_started(), broker_ready()]).extend(empty_topic())
        })
        .indeterminate("a-worker-was-there", {
            let history = upgrading_with_data().extend([received(CONSUMER, 2), broker_ready()]);
            history.extend(original_source()).extend(original_dlq())
        })
        .indeterminate("letters-were-not-read-again", upgraded().extend(original_source()))
        .indeterminate("never-over", {
            upgrading_with_data().extend(original_source()).extend(original_dlq())
        })
}
