//! Decides which properties of traffic a service can get.

use std::time::Duration;

use super::log::{IDLE_GAP_S, MAX_SINGLE_BATCH_EVENTS};
use super::{MIXES, Property, Scenarios};
use crate::commands::try_command::matrix::{
    Obstacle, can_partition, has_independent_keys, occurs_if, tested_if,
};
use crate::names::BrokerKind;
use crate::run::unit::workload::DEFAULT_VOLUME;

/// The largest that fits in the budget is used. The usual queues and caches hold up to 1,024.
const DEFAULT_VOLUMES: [u32; 4] = [DEFAULT_VOLUME, 1_200, 500, 200];
/// For one run of a volume. It is generous, because a busy machine inflates the estimate.
const VOLUME_BUDGET: Duration = Duration::from_secs(120);
const SLOW_SERVICE: &str = "the service is slow on this machine; pass --volume";
const DEFAULT_PRODUCER: &str = "needs the default producer";

impl Scenarios<'_> {
    /// The subject and the reason of each property that can occur, but cannot be tested.
    pub(in crate::commands::try_command) fn missing_traffic(
        &self,
    ) -> Vec<(&'static str, &'static str)> {
        let mut gaps = Vec::new();
        for (mix, properties) in MIXES {
            for property in properties {
                if let Err(Obstacle::Untested { subject, reason }) =
                    self.check_property(mix, *property)
                {
                    gaps.push((subject, reason));
                }
            }
        }
        let is_reduced = self.service.volume.is_none() && self.volume() < DEFAULT_VOLUMES[0];
        if is_reduced && self.check_property("load", Property::Volume).is_ok() {
            gaps.push(("thousands of events", SLOW_SERVICE));
        }
        gaps
    }

    /// The number of events in a volume. It is 0 if there is none.
    pub(super) fn volume(&self) -> u32 {
        let fits = |events: &u32| self.behaviour.time_per_event * *events <= VOLUME_BUDGET;
        self.service.volume.or(DEFAULT_VOLUMES.into_iter().find(fits)).unwrap_or(0)
    }

    pub(super) fn check_property(&self, mix: &str, property: Property) -> Result<(), Obstacle> {
        let Self { service, behaviour } = self;
        if mix == "requests" {
            return self.check_requests(property);
        }
        let subject = "other traffic than one event after another";
        if property != Property::IdleGap {
            tested_if(
                !service.takes_requests(),
                "the traffic of a topic",
                "the events enter as requests",
            )?;
        }
        tested_if(service.events >= 3, subject, "needs three samples")?;
        match property {
            Property::IdleGap => {
                tested_if(service.deadline_s >= 3 * IDLE_GAP_S, "an idle gap", "raise --timeout")
            }
            Property::RollingRestart => self.check_rolling_restart(),
            Property::Volume | Property::HotKey => self.check_volume(),
            Property::ManyKeys => {
                self.check_volume()?;
                tested_if(
                    behaviour.may_add_keys,
                    "many keys",
                    "the service may know only its seeded ones",
                )
            }
            Property::FarCopy => {
                self.check_volume()?;
                occurs_if(
                    !service.samples.has_tombstones(),
                    "a copy would bring back a deleted key",
                )
            }
            Property::VolumeBatches => {
                self.check_volume()?;
                occurs_if(
                    service.broker == BrokerKind::Pulsar,
                    "Kafka gets any volume in batches",
                )?;
                let reason = "with Key_Shared, a batch must have one key";
                tested_if(!behaviour.is_key_shared, "producer batches in a volume", reason)
            }
            Property::Batches
            | Property::Transactions
            | Property::Retention
            | Property::Compaction => self.check_log(property),
            Property::NullField
            | Property::MissingField
            | Property::OtherType
            | Property::LongField => {
                self.check_content()?;
                tested_if(self.field_count() > 0, "bad fields", "the messages are not JSON")
            }
            Property::NoKey => self.check_content(),
            _ => Ok(()),
        }
    }

    fn check_requests(&self, property: Property) -> Result<(), Obstacle> {
        let Self { service, behaviour } = self;
        occurs_if(service.takes_requests(), "the service is no API")?;
        if property == Property::TwoInstances {
            let can_share = behaviour.allows_two_instances(service);
            return tested_if(can_share, "a second instance of the API", "it runs as one instance");
        }
        let subject = "concurrent requests";
        has_independent_keys(service, behaviour, subject)?;
        tested_if(behaviour.stores_ids, subject, "no row has the id of its request")?;
        let can_repeat = property != Property::NearCopy || service.consumer.retry_requests;
        occurs_if(can_repeat, "the clients repeat no request")
    }

    pub(in crate::commands::try_command) fn check_rolling_restart(&self) -> Result<(), Obstacle> {
        let Self { service, behaviour } = self;
        let subject = "a rolling restart";
        can_partition(service, behaviour)?;
        tested_if(service.can_hold_back, subject, DEFAULT_PRODUCER)?;
        tested_if(service.events > 3, subject, "needs four samples")?;
        let is_single = !behaviour.allows_two_instances(service);
        tested_if(
            !is_single && !behaviour.is_exclusive,
            subject,
            "the service runs as one instance",
        )
    }

    fn check_volume(&self) -> Result<(), Obstacle> {
        let service = self.service;
        let subject = "a large volume";
        tested_if(service.can_hold_back, subject, DEFAULT_PRODUCER)?;
        tested_if(service.is_template, subject, "add --event-id, so that the samples can repeat")?;
        let reason = match service.volume {
            Some(_) => "raise --volume",
            None => SLOW_SERVICE,
        };
        tested_if(self.volume() > service.events, subject, reason)
    }

    fn check_log(&self, property: Property) -> Result<(), Obstacle> {
        let Self { service, behaviour } = self;
        let has_offsets = service.broker == BrokerKind::Kafka;
        occurs_if(has_offsets || property == Property::Batches, "Pulsar has no offsets")?;
        tested_if(
            !service.is_share_consumer || property != Property::Transactions,
            "aborted records",
            "the group config share.isolation.level decides whether they are delivered",
        )?;
        tested_if(service.has_default_producer, "batches and gaps in the log", DEFAULT_PRODUCER)?;
        tested_if(
            !behaviour.is_key_shared || service.events <= MAX_SINGLE_BATCH_EVENTS,
            "producer batches",
            "with Key_Shared, the samples must fit in one batch",
        )?;
        let has_one_topic = service.samples.messages.iter().all(|sample| sample.topic.is_none());
        let removes_records = matches!(property, Property::Retention | Property::Compaction);
        tested_if(
            has_one_topic || !removes_records,
            "removed records",
            "there are several topics",
        )?;
        if property != Property::Compaction {
            return Ok(());
        }
        let has_own_keys = service.is_template
            && service.samples.messages.len() <= 1
            && has_independent_keys(service, behaviour, "").is_ok()
            && behaviour.may_add_keys;
        occurs_if(has_own_keys, "compaction would remove events, because their keys repeat")
    }

    fn check_content(&self) -> Result<(), Obstacle> {
        let service = self.service;
        let subject = "bad fields";
        tested_if(service.producer.is_none(), subject, DEFAULT_PRODUCER)?;
        tested_if(service.is_template, subject, "add --event-id, so that each gets its own id")
    }
}
