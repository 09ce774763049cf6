//! Finds the hazard scenarios whose loss a setting of the broker would prevent. With the user's own
//! configuration, such a loss is a failure. The other hazards are about clients and applications.

use crate::checks::PinSubject;
use crate::names::BrokerKind;
use crate::plan::{Cell, KnownIssue, Unit};
use crate::suite::definition::deviations::DeviationFrequency;

/// The loss follows from the settings, whatever the version.
const EVERY_VERSION: &str = ">=0";

struct Hazard {
    broker: BrokerKind,
    /// The check that expects the loss.
    check: &'static str,
    needs_power_loss: bool,
    applies: fn(&Unit) -> bool,
    prevented_by: &'static [&'static str],
    reason: &'static str,
    url: &'static str,
}

const HAZARDS: [Hazard; 4] = [
    Hazard {
        broker: BrokerKind::Kafka,
        check: "lost",
        needs_power_loss: true,
        applies: has_only_user_settings,
        prevented_by: &["log.flush.interval.messages=1"],
        reason: "Kafka confirms a message before it is synced, and relies on its replicas",
        url: "https://kafka.apache.org/42/operations/hardware-and-os/\
              #application-vs-os-flush-management",
    },
    Hazard {
        broker: BrokerKind::Pulsar,
        check: "lost",
        needs_power_loss: true,
        applies: has_only_user_settings,
        prevented_by: &["journalSyncData=true", "journalWriteData=true"],
        reason: "a bookie that does not sync its journal confirms messages that are only in memory",
        url: "https://pulsar.apache.org/docs/4.2.x/concepts-architecture-overview/#journal-storage",
    },
    Hazard {
        broker: BrokerKind::Pulsar,
        check: "unretained",
        needs_power_loss: false,
        // A namespace's own policy replaces the defaults of the broker.
        applies: |unit| !unit.overrides_setting("retention"),
        prevented_by: &["defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1"],
        reason: "without retention, a DLQ that has no subscription loses its messages",
        url: "https://pulsar.apache.org/docs/4.2.x/concepts-messaging/#dead-letter-topic",
    },
    Hazard {
        broker: BrokerKind::Kafka,
        check: "lost",
        needs_power_loss: false,
        applies: |unit| unit.topology.has_broker_dlq() && !unit.topology.creates_dlq_topic(),
        prevented_by: &["errors.deadletterqueue.auto.create.topics.enable=true"],
        reason: "a share group discards its dead letters while their topic is missing",
        url: "https://cwiki.apache.org/confluence/display/KAFKA/\
              KIP-1191:+Dead-letter+queues+for+share+groups",
    },
];

fn has_only_user_settings(unit: &Unit) -> bool {
    unit.server.settings.is_empty()
}

impl Hazard {
    fn is_shown_by(&self, unit: &Unit) -> bool {
        let mut keys = self.prevented_by.iter().filter_map(|setting| setting.split('=').next());
        // A loss of power can also fail a scenario that expects no loss.
        let has_check = unit.checks.iter().any(|check| check.name() == self.check);
        unit.broker == self.broker
            && unit.server.loses_power == self.needs_power_loss
            && (has_check || self.needs_power_loss)
            && (self.applies)(unit)
            && !keys.any(|key| unit.overrides_setting(key))
    }

    /// The hazard as a known issue, which explains the failure, and is the model of the entry that
    /// accepts it.
    fn to_issue(&self) -> Option<KnownIssue> {
        Some(KnownIssue {
            check: self.check.to_owned(),
            of: PinSubject::Server(self.broker.into()),
            versions: EVERY_VERSION.parse().ok()?,
            reason: self.reason.to_owned(),
            url: self.url.to_owned(),
            expires: None,
            occurs: DeviationFrequency::Sometimes,
        })
    }
}

/// Makes the cell's expected loss a failure, if the user's settings decide whether it occurs.
pub(super) fn forbid_preventable_loss(cell: &mut Cell, subject: &Unit) {
    if cell.only_control || subject.server.configs().next().is_none() {
        return;
    }
    let Some(hazard) = HAZARDS.iter().find(|hazard| hazard.is_shown_by(subject)) else { return };
    cell.prevented_by = hazard.prevented_by.iter().copied().map(str::to_owned).collect();
    cell.known.extend(hazard.to_issue().filter(|_| cell.hazard));
}
