//! Golden histories of `takes_over` and `survives`: a server that is exchanged, and what it keeps.
//! Nothing comes in; groups of cases come out.
//! It must never hold a story longer than a screen.

use ackproof::checks::Scope;
use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{ContainerState, Event, FaultStage, ReadKind};
use ackproof::names::{EvidenceSource, Properties, ServerKind, TopicRole};
use ackproof::spec::FaultSpec;
use ackproof::spec::cut::ServerRole;
use ackproof::spec::restart::ShutdownMode;
use ackproof::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome, UpgradeSide};
use ackproof::suite::duration::DurationSpec;

use super::{Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![takes_over(UpgradeOutcome::TakesOver), takes_over(UpgradeOutcome::Refuses), survives()]
}

/// The first way of the path is the one that is taken.
fn on_path(forth: UpgradeOutcome) -> Scope {
    let swap = SwapSpec {
        id: String::from("upgrade"),
        target: ServerRole::Broker,
        to: UpgradeSide::New,
        how: ShutdownMode::Stopped,
        in_phase: String::from("flow"),
        at: None,
        down_for: DurationSpec::Ms(1),
        expects: None,
    };
    let path = ServerUpgradePath {
        server: ServerKind::Kafka,
        from: String::from("4.1.2"),
        to: String::from("4.3.1"),
        forth,
        back: UpgradeOutcome::TakesOver,
    };
    Scope { faults: vec![FaultSpec::Swap(swap)], path: Some(path), ..scope() }
}

fn begins() -> Event {
    fault("upgrade", FaultStage::Triggered { process: None, point: None, event: None })
}

fn refused() -> Event {
    let now = ContainerState {
        server: ServerKind::Kafka,
        node: None,
        running: false,
        paused: false,
        oom_killed: false,
        started_at: String::from("later"),
        exit_code: Some(1),
    };
    let (pin, said) = (String::from("4.3.1"), String::from("unknown record version"));
    fault("upgrade", FaultStage::Refused { pin, now, said })
}

fn never_ready() -> Event {
    fault("upgrade", FaultStage::Healed { proof: String::from("no answer"), verified: false })
}

fn takes_over(forth: UpgradeOutcome) -> Group {
    let begun = || Story::new().and(begins());
    let (taken, refusal) =
        (begun().and(healed("upgrade")), begun().all([refused(), healed("upgrade")]));
    let (folder, spec) = ("takes_over", r#"{"takes_over": {}}"#);
    let group = match forth {
        UpgradeOutcome::TakesOver => Group::check(folder, spec, on_path(forth))
            .holds("goes-on-with-the-data", taken)
            .graded(EvidenceSource::Broker)
            .holds(
                "one-broker-after-the-other",
                begun().all([healed("upgrade"), healed("upgrade")]),
            )
            .violated("ended-by-itself", &[], refusal)
            .violated("the-second-broker-ended-by-itself", &[], {
                begun().all([healed("upgrade"), refused(), healed("upgrade")])
            }),
        UpgradeOutcome::Refuses => Group::check("takes_over.refused", spec, on_path(forth))
            .holds("refused-as-expected", refusal)
            .violated("took-them-all-the-same", &[], taken),
    };
    group
        .indeterminate("never-ready", begun().and(never_ready()))
        .indeterminate("another-fault", Story::new().and(healed("other")))
}

/// Nobody has begun with it, so that no message tells.
fn forgotten() -> Story {
    let read = |cursor: Cursor| {
        let stands = stands_at(TopicRole::Source, SHOP, ReadKind::During, cursor);
        [stands].into_iter().chain(read(TopicRole::Source, ReadKind::During, &[(1, "7:0")]))
    };
    let before = Story::new().and(planned(1)).all(read(mark((7, -1)))).and(begins());
    before.and(healed("upgrade")).all(read(Cursor::Absent))
}

/// Event 1 is acknowledged, 2 is not, 3 is a dead letter.
fn survives() -> Group {
    let spec = r#"{"survives": {"during": "upgrade"}}"#;
    let source = |next: i64, messages: &[(u32, &str)]| {
        let stands = stands_at(TopicRole::Source, SHOP, ReadKind::During, committed(next));
        let read = read(TopicRole::Source, ReadKind::During, messages);
        std::iter::once(stands).chain(read).collect::<Vec<_>>()
    };
    let letters =
        |messages: &[(u32, &str)]| read(TopicRole::DeadLetter, ReadKind::During, messages);
    let both: &[(u32, &str)] = &[(1, "0@0"), (2, "0@1")];
    let before = || {
        let story = Story::new().all([planned(1), planned(2), poison(3)]);
        let story = story.and(received("consumer/1", 1)).all(source(1, both));
        story.all(letters(&[(3, "0@0")])).and(begins())
    };
    let after = |next: i64, messages: &[(u32, &str)]| {
        before().and(healed("upgrade")).all(source(next, messages)).all(letters(&[(3, "0@0")]))
    };
    let changed = |change: fn(&mut ackproof::evidence::event::LogEntry)| {
        let mut again = source(1, both);
        if let Some(Event::LogEntry(entry)) = again.get_mut(2) {
            change(entry);
        }
        before().and(healed("upgrade")).all(again).all(letters(&[(3, "0@0")]))
    };
    let setting = |value: &str| {
        let values = Properties::from([(String::from("retention.ms"), value.to_owned())]);
        Event::Settings { values }
    };
    let kept = |first: &str, then: Option<&str>| {
        let story = Story::new().and(setting(first)).and(planned(2)).all(source(1, both));
        let story = story.all([begins(), healed("upgrade")]).all(then.map(setting));
        story.all(source(1, both))
    };
    Group::check("survives", spec, scope())
        .holds("everything-is-as-it-was", after(1, both))
        .graded(EvidenceSource::Broker)
        .holds("what-is-done-may-go", after(1, &[(2, "0@1")]))
        .holds("what-comes-later-is-another-story", {
            after(1, both).and(received("consumer/2", 2)).all(source(2, both))
        })
        .violated("a-message-is-gone", &[2], after(1, &[(1, "0@0")]))
        .violated("a-dead-letter-is-gone", &[3], {
            before().and(healed("upgrade")).all(source(1, both)).all(letters(&[]))
        })
        .violated("a-subscription-is-forgotten", &[], forgotten())
        .violated("done-with-nobody-at-work", &[2], after(2, both))
        .violated("done-before-and-now-to-be-done-again", &[1], after(0, both))
        .violated("another-payload", &[2], changed(|entry| entry.payload_sha256 = "?".to_owned()))
        .violated("another-attempt-count", &[2], {
            changed(|entry| {
                entry.properties.insert(String::from("RECONSUMETIMES"), String::from("1"));
            })
        })
        .violated("nobody-published-it", &[4], after(1, &[(1, "0@0"), (2, "0@1"), (4, "0@2")]))
        .holds("the-settings-are-as-they-were", kept("60000", Some("60000")))
        .violated("another-setting", &[], kept("60000", Some("604800000")))
        .indeterminate("settings-were-not-read-again", kept("60000", None))
        .indeterminate("nothing-was-there", {
            let before = Story::new().and(planned(1)).all(source(0, &[])).and(begins());
            before.and(healed("upgrade")).all(source(0, &[]))
        })
        .indeterminate("a-worker-was-there", {
            let met = before().all([received("consumer/1", 2), healed("upgrade")]);
            met.all(source(1, both)).all(letters(&[(3, "0@0")]))
        })
        .indeterminate("letters-were-not-read-again", {
            before().and(healed("upgrade")).all(source(1, both))
        })
        .indeterminate("never-over", before().all(source(1, both)).all(letters(&[(3, "0@0")])))
}
