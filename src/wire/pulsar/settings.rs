//! Reads a client's name and protocol version, and the subscription settings that it chooses.

use super::Field;
use super::command::{CONNECT, SUBSCRIBE};
use super::protobuf::{bytes_fields, varint_field};
use crate::names::client_setting::{ClientSetting, SubscriptionType};
use crate::names::client_software::Software;

const CLIENT_VERSION: u64 = 1;
const PROTOCOL_VERSION: u64 = 4;
const SUBSCRIPTION_TYPE: u64 = 3;
const DURABLE: u64 = 8;
/// The default, 0, is the latest message.
const INITIAL_POSITION: u64 = 13;

pub(super) fn of_command(command_type: u64, body: &[Field<'_>]) -> Option<Vec<ClientSetting>> {
    match command_type {
        CONNECT => {
            let version = varint_field(body, PROTOCOL_VERSION).unwrap_or(0);
            let client_version = bytes_fields(body, CLIENT_VERSION).next();
            let software = client_version.map_or(Software::Unnamed, Software::of_pulsar);
            Some(vec![ClientSetting::ProtocolVersion(version), ClientSetting::Software(software)])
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
            let is_earliest = varint_field(body, INITIAL_POSITION) == Some(1);
            Some(vec![
                ClientSetting::SubscriptionType(subscription_type),
                ClientSetting::StartsAtEarliest(is_earliest),
            ])
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::pulsar::protobuf::{Value, decode_fields};

    #[test]
    fn a_client_announces_its_version_and_the_type_of_a_durable_subscription() {
        let connect = decode_fields(b"\x0a\x11Pulsar-CPP-v4.2.0\x20\x15").unwrap();
        let software = ClientSetting::Software(Software::Pulsar(String::from("Pulsar-CPP-v4.2.0")));
        let announced = vec![ClientSetting::ProtocolVersion(21), software];
        assert_eq!(of_command(CONNECT, &connect), Some(announced));
        let mut subscribe = vec![(SUBSCRIPTION_TYPE, Value::Number(3))];
        let key_shared = ClientSetting::SubscriptionType(SubscriptionType::KeyShared);
        let expected =
            |is_earliest| vec![key_shared.clone(), ClientSetting::StartsAtEarliest(is_earliest)];
        assert_eq!(of_command(SUBSCRIBE, &subscribe), Some(expected(false)));
        subscribe.push((INITIAL_POSITION, Value::Number(1)));
        assert_eq!(of_command(SUBSCRIBE, &subscribe), Some(expected(true)));
        subscribe.push((DURABLE, Value::Number(0)));
        assert_eq!(of_command(SUBSCRIBE, &subscribe), None);
    }
}
