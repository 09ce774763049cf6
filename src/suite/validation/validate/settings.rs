//! Validates the values of server, topic and group settings, which a broker would otherwise refuse
//! only during the run. The names are open, because each release and vendor adds some.

use std::collections::BTreeMap;

use crate::names::BrokerKind;
use crate::suite::loading::notation;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The values that a setting takes.
#[derive(Clone, Copy)]
enum Form {
    Boolean,
    Integer,
    AtLeast(i64),
    Ratio,
    OneOf(&'static [&'static str]),
    ListOf(&'static [&'static str]),
    Json,
}

const CLEANUP_POLICY: Form = Form::ListOf(&["compact", "delete"]);
const TIMESTAMP_TYPE: Form = Form::OneOf(&["CreateTime", "LogAppendTime"]);

/// From Kafka's `LogConfig` and `GroupConfig`. Where 3.7 and 4.4 differ, the wider range counts.
const KAFKA_FORMS: &[(&str, Form)] = &[
    ("cleanup.policy", CLEANUP_POLICY),
    (
        "compression.type",
        Form::OneOf(&["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"]),
    ),
    ("consumer.heartbeat.interval.ms", Form::AtLeast(1)),
    ("consumer.session.timeout.ms", Form::AtLeast(1)),
    ("delete.retention.ms", Form::AtLeast(0)),
    ("file.delete.delay.ms", Form::AtLeast(0)),
    ("flush.messages", Form::AtLeast(1)),
    ("flush.ms", Form::AtLeast(0)),
    ("index.interval.bytes", Form::AtLeast(0)),
    ("log.cleanup.policy", CLEANUP_POLICY),
    ("log.message.timestamp.type", TIMESTAMP_TYPE),
    ("max.compaction.lag.ms", Form::AtLeast(1)),
    ("max.message.bytes", Form::AtLeast(0)),
    ("message.timestamp.after.max.ms", Form::AtLeast(0)),
    ("message.timestamp.before.max.ms", Form::AtLeast(0)),
    ("message.timestamp.type", TIMESTAMP_TYPE),
    ("min.cleanable.dirty.ratio", Form::Ratio),
    ("min.compaction.lag.ms", Form::AtLeast(0)),
    ("min.insync.replicas", Form::AtLeast(1)),
    ("preallocate", Form::Boolean),
    ("retention.ms", Form::AtLeast(-1)),
    ("segment.bytes", Form::AtLeast(14)),
    ("segment.index.bytes", Form::AtLeast(4)),
    ("segment.jitter.ms", Form::AtLeast(0)),
    ("segment.ms", Form::AtLeast(1)),
    ("share.delivery.count.limit", Form::AtLeast(2)),
    ("share.heartbeat.interval.ms", Form::AtLeast(1)),
    ("share.isolation.level", Form::OneOf(&["read_committed", "read_uncommitted"])),
    ("share.partition.max.record.locks", Form::AtLeast(100)),
    ("share.record.lock.duration.ms", Form::AtLeast(1000)),
    ("share.session.timeout.ms", Form::AtLeast(1)),
];

/// Who reads the settings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Server,
    /// A unit's topic, namespace or group.
    Unit,
}

impl Form {
    /// `None` if any value may be right.
    fn of(broker: BrokerKind, scope: Scope, name: &str) -> Option<Self> {
        let listed = KAFKA_FORMS.iter().find(|(listed_name, _)| *listed_name == name);
        if let Some((_, form)) = listed.filter(|_| broker == BrokerKind::Kafka) {
            return Some(*form);
        }
        if notation::unit_ms(name).is_some() || name.ends_with(".bytes") || name.ends_with("Bytes")
        {
            return Some(Self::Integer);
        }
        if notation::is_switch(name) {
            return Some(Self::Boolean);
        }
        (broker == BrokerKind::Pulsar && scope == Scope::Unit).then_some(Self::Json)
    }

    fn allows(self, value: &str) -> bool {
        match self {
            Self::Boolean => value.parse::<bool>().is_ok(),
            Self::Integer => value.parse::<i64>().is_ok(),
            Self::AtLeast(min) => value.parse::<i64>().is_ok_and(|number| number >= min),
            Self::Ratio => value.parse::<f64>().is_ok_and(|ratio| (0.0..=1.0).contains(&ratio)),
            Self::OneOf(keywords) => keywords.contains(&value),
            Self::ListOf(keywords) => value.split(',').all(|item| keywords.contains(&item.trim())),
            Self::Json => serde_json::from_str::<serde_json::Value>(value).is_ok(),
        }
    }

    fn describe(self) -> String {
        match self {
            Self::Boolean => String::from("`true` or `false`"),
            Self::Integer => String::from("a whole number"),
            Self::AtLeast(min) => format!("a whole number of at least {min}"),
            Self::Ratio => String::from("a number from 0 to 1"),
            Self::OneOf(keywords) => format!("one of: {}", keywords.join(", ")),
            Self::ListOf(keywords) => format!("one or more of: {}", keywords.join(", ")),
            Self::Json => String::from("the JSON value that the admin API takes"),
        }
    }
}

pub(super) fn validate_by_broker(
    validator: &mut Validator,
    route: &YamlPath,
    scope: Scope,
    settings_by_broker: &BTreeMap<BrokerKind, BTreeMap<String, String>>,
) {
    for (broker, settings) in settings_by_broker {
        let key = broker.to_string();
        if !validator.runs_on(*broker) {
            let message =
                format!("settings for {broker}, which is not in the scenario's `brokers`");
            validator.report(Rule::OtherBroker, &route.key_itself(&key), message);
        }
        validate_values(validator, &route.key(&key), *broker, scope, settings);
    }
}

pub(super) fn validate_values(
    validator: &mut Validator,
    route: &YamlPath,
    broker: BrokerKind,
    scope: Scope,
    settings: &BTreeMap<String, String>,
) {
    for (name, value) in settings {
        let value = value.trim();
        // An empty value unsets some settings, and Kafka's configuration providers fill in `${…}`.
        if value.is_empty() || value.starts_with("${") {
            continue;
        }
        let Some(form) = Form::of(broker, scope, name).filter(|form| !form.allows(value)) else {
            continue;
        };
        let mut help = format!("write {}", form.describe());
        if notation::unit_ms(name).is_some() {
            help += " in the unit of the name, or such a duration of at most 1 h";
        }
        let message = format!("{broker} does not accept `{value}` for `{name}`");
        validator.report_with_help(Rule::OptionValue, &route.key(name), message, help);
    }
}
