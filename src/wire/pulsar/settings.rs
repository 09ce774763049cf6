//! Reads the protocol version and the subscription type that a client chooses.

use super::Field;
use super::command::{CONNECT, SUBSCRIBE};
use super::protobuf::varint_field;
use crate::names::client_setting::{ClientSetting, SubscriptionType};

const PROTOCOL_VERSION: u64 = 4;
const SUBSCRIPTION_TYPE: u64 = 3;
const DURABLE: u64 = 8;

pub(super) fn of_command(command_type: u64, body: &[Field<'_>]) -> Option<ClientSetting> {
    match command_type {
        CONNECT => {
            let version = varint_field(body, PROTOCOL_VERSION).unwrap_or(0);
            Some(ClientSetting::ProtocolVersion(version))
        }
        // A reader's subscription is not durable, and its type is not the user's choice.
        SUBSCRIBE if varint_field(body, DURABLE) != Some(0) => {
            let subscription_type = match varint_field(body, SUBSCRIPTION_TYPE)? {
                0 => SubscriptionType::Exclusive,
                1 => SubscriptionType::Shared,
                2 => SubscriptionType::Failover,
                3 => SubscriptionType::KeyShared,
                _ => return None,
            };
            Some(ClientSetting::SubscriptionType(subscription_type))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::pulsar::protobuf::Value;

    #[test]
    fn a_client_announces_its_version_and_the_type_of_a_durable_subscription() {
        let connect = [(PROTOCOL_VERSION, Value::Number(21))];
        assert_eq!(of_command(CONNECT, &connect), Some(ClientSetting::ProtocolVersion(21)));
        let mut subscribe = vec![(SUBSCRIPTION_TYPE, Value::Number(3))];
        let key_shared = ClientSetting::SubscriptionType(SubscriptionType::KeyShared);
        assert_eq!(of_command(SUBSCRIBE, &subscribe), Some(key_shared));
        subscribe.push((DURABLE, Value::Number(0)));
        assert_eq!(of_command(SUBSCRIBE, &subscribe), None);
    }
}
