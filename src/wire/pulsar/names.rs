//! Reads how a command uses topics and subscriptions.

use super::Field;
use super::command::{LOOKUP, PRODUCER, SUBSCRIBE, TOPIC_METADATA, TOPICS_OF_NAMESPACE};
use super::protobuf::{bytes_fields, varint_field};
use crate::wire::name_use::NameUse;
use crate::wire::primitives::lossy_string;

const DURABLE: u64 = 8;
const METADATA_AUTO_CREATION: u64 = 6;

pub(super) fn of_command(command_type: u64, body: &[Field<'_>]) -> Option<Vec<NameUse>> {
    let text = |field| bytes_fields(body, field).last().map(lossy_string);
    // Both flags default to true.
    let is_set = |field| varint_field(body, field) != Some(0);
    Some(match command_type {
        TOPIC_METADATA => {
            let allows_creation = is_set(METADATA_AUTO_CREATION);
            vec![NameUse::Lookup { topic: text(1)?, allows_creation }]
        }
        LOOKUP => vec![NameUse::Lookup { topic: text(1)?, allows_creation: true }],
        PRODUCER => vec![NameUse::Producer { topic: text(1)? }],
        SUBSCRIBE if is_set(DURABLE) => vec![
            NameUse::Read { topic: text(1)?, group: text(2) },
            NameUse::Position { topic: text(1)?, group: text(2)? },
        ],
        SUBSCRIBE => vec![NameUse::Read { topic: text(1)?, group: None }],
        TOPICS_OF_NAMESPACE => match text(4) {
            Some(regex) => vec![NameUse::Pattern { namespace: text(2), regex }],
            None => vec![NameUse::Listing { namespace: text(2) }],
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
