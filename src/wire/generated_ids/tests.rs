//! Requests whose ids appear in a response, a write or a message.

use super::*;

const ORDER: &str = "0b5c7a52-3f0e-4d1c-9a77-5e2f6c8d1b34";
const TENANT: &str = "7d1e9c40-62ab-4f35-8c0d-91b2a3e4f567";

fn event_of(ids: &GeneratedIds, message: &str) -> Option<u32> {
    ordinal_of(&identify_message(Some(ids), None, b"", message.as_bytes())?)
}

#[test]
fn a_write_shows_the_id_of_a_request_whose_response_is_lost() {
    let ids = GeneratedIds::default();
    ids.begin_request(1, "/orders");
    assert!(ids.note_write(TENANT.as_bytes()));
    ids.note_response("", b"");
    ids.begin_request(2, "/orders");
    let binary = u128::from_str_radix(&ORDER.replace('-', ""), 16).expect("a UUID").to_be_bytes();
    assert!(ids.note_write(&[TENANT.as_bytes(), b"\0\0\0\x10", &binary].concat()));
    ids.note_failure();
    assert_eq!(event_of(&ids, &format!("{TENANT} {}", ORDER.to_uppercase())), Some(2));
    assert!(ids.events_in(TENANT.as_bytes()).is_empty());
}

#[test]
fn an_id_that_only_one_message_has_names_its_event() {
    let ids = GeneratedIds::default();
    for (ordinal, envelope) in [(1, ORDER), (2, "")] {
        ids.begin_request(ordinal, "/orders");
        assert_eq!(event_of(&ids, &format!("{TENANT} {envelope}")), Some(ordinal));
        ids.note_response("", b"");
    }
    assert_eq!(ids.events_in(ORDER.as_bytes()), ["e-0001"]);
    assert!(ids.events_in(TENANT.as_bytes()).is_empty());
}

#[test]
fn background_work_does_not_belong_to_the_request_in_flight() {
    let ids = GeneratedIds::default();
    ids.begin_request(1, "/orders");
    ids.note_response(&format!("/orders/{ORDER}"), b"");
    ids.begin_request(2, "/orders");
    assert!(!ids.note_write(ORDER.as_bytes()));
    assert_eq!(ids.events_in(ORDER.as_bytes()), ["e-0001"]);
}

#[test]
fn a_serial_id_is_followed_by_the_name_of_its_field() {
    let ids = GeneratedIds::default();
    assert_eq!(event_of(&ids, r#"{"started": true}"#), None);
    ids.begin_request(1, "/customers/{key}/orders");
    ids.note_response("", br#"{"id": 41, "customer": {"id": 42}}"#);
    assert_eq!(event_of(&ids, r#"{"id": 9, "orderId": 41}"#), Some(1));
    ids.begin_request(2, "/customers/{key}/orders");
    ids.note_failure();
    assert_eq!(event_of(&ids, r#"{"total": 41}"#), None);
    assert_eq!(event_of(&ids, r#"{"id": 10, "orderId": 42}"#), Some(2));

    let of_row = |table, row: &str| ids.event_of_row(Some(table), &json_fields(row.as_bytes()));
    assert_eq!(of_row("orders", r#"{"id": 42}"#), Some(event_id(2)));
    assert_eq!(of_row("invoices", r#"{"id": 42, "order_id": 41}"#), Some(event_id(1)));
    assert_eq!(ids.event_of_row(None, &json_fields(br#"{"orderId": 42}"#)), None);
    assert_eq!(of_row("customers", r#"{"id": 42}"#), None);
}
