//! Reads how a command uses topics and subscriptions.

use super::command::{LOOKUP, PRODUCER, SUBSCRIBE, TOPIC_METADATA, TOPICS_OF_NAMESPACE};
use super::field::subscribe::{DURABLE, SUBSCRIPTION, TOPIC};
use super::field::topics_of_namespace::{NAMESPACE, TOPICS_PATTERN};
use super::protobuf::{bytes_fields, varint_field};
use super::{Field, field};
use crate::wire::name_use::NameUse;
use crate::wire::primitives::lossy_string;

pub(super) fn of_command(command_type: u64, body: &[Field<'_>]) -> Option<Vec<NameUse>> {
    let text = |number| bytes_fields(body, number).last().map(lossy_string);
    // Both flags default to true.
    let is_set = |number| varint_field(body, number) != Some(0);
    Some(match command_type {
        TOPIC_METADATA => {
            let allows_creation = is_set(field::topic_metadata::AUTO_CREATION);
            vec![NameUse::Lookup { topic: text(field::topic_metadata::TOPIC)?, allows_creation }]
        }
        LOOKUP => {
            vec![NameUse::Lookup { topic: text(field::lookup::TOPIC)?, allows_creation: true }]
        }
        PRODUCER => vec![NameUse::Producer { topic: text(field::producer::TOPIC)? }],
        SUBSCRIBE if is_set(DURABLE) => vec![
            NameUse::Read { topic: text(TOPIC)?, group: text(SUBSCRIPTION) },
            NameUse::Position { topic: text(TOPIC)?, group: text(SUBSCRIPTION)? },
        ],
        SUBSCRIBE => vec![NameUse::Read { topic: text(TOPIC)?, group: None }],
        TOPICS_OF_NAMESPACE => match text(TOPICS_PATTERN) {
            Some(regex) => vec![NameUse::Pattern { namespace: text(NAMESPACE), regex }],
            None => vec![NameUse::Listing { namespace: text(NAMESPACE) }],
        },
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::pulsar::protobuf::Value;

    #[test]
    fn only_a_durable_subscription_is_a_group() {
        let mut body = vec![(1, Value::Bytes(b"orders")), (2, Value::Bytes(b"billing"))];
        let read = |group| NameUse::Read { topic: "orders".into(), group };
        let uses = of_command(SUBSCRIBE, &body).expect("a subscription");
        assert_eq!(uses[0], read(Some("billing".into())));
        body.push((DURABLE, Value::Number(0)));
        assert_eq!(of_command(SUBSCRIBE, &body), Some(vec![read(None)]));
    }
}
