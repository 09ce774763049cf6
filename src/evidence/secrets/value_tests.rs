//! Tests of known values and references. The registry is global, so each test has its own values.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::*;

/// The event as a history would store it.
fn recorded(event: &Value) -> Value {
    let line = redact_record(json!({"event": event}).to_string());
    serde_json::from_str::<Value>(&line).expect("JSON")["event"].take()
}

#[test]
fn a_known_value_is_redacted_in_every_escaping() {
    register("Zq1&\"ü /x");
    for form in [
        "Zq1&\"ü /x",
        r#"Zq1&\"ü /x"#,
        r#"Zq1\u0026\\\"\u00FC \/x"#,
        "Zq1%26%22%C3%BC%20%2Fx",
        "Zq1%26%22%c3%bc+/x",
        "Zq1&amp;&quot;&#252; &#x2F;x",
    ] {
        assert_eq!(redact(&format!("got {form}.")), "got ***.", "{form}");
        assert_eq!(recorded(&json!({"error": form})), json!({"error": "***"}));
    }
}

#[test]
fn overlapping_and_multiline_values_leave_no_remainder() {
    register("Zq2aaaa1111");
    register("aaaa1111Zq2\nZq2secondLine");
    assert_eq!(redact("Zq2aaaa1111Zq2, Zq2secondLine"), "***, ***");
}

#[test]
fn ordinary_values_do_not_change_evidence() {
    for value in ["", "30", "postgres", "zebra-crossing", "zebra2024"] {
        register(value);
    }
    protect_identifiers(std::iter::once(String::from("own/zebra2024")));
    let event = json!({"what": "postgres 30", "phase": "zebra-crossing", "unit": "own/zebra2024"});
    assert_eq!(recorded(&event), event);
    assert_eq!(redact_document(&json!("SELECT zebra-crossing")), None);
    assert_eq!(redact("zebra-crossing, zebra-crossings"), "***, zebra-crossings");
}

#[test]
fn redacted_rows_are_equal_only_if_the_originals_are() {
    register("Zq3first1");
    register("Zq3other2");
    for column in ["token", "note"] {
        let row =
            |value: &str| recorded(&json!({"table": {"rows": [{"values": {column: value}}]}}));
        let first = row("Zq3first1");
        assert_eq!(first, row("Zq3first1"));
        assert_ne!(first, row("Zq3other2"));
        assert!(!first.to_string().contains("Zq3"), "{first}");
    }
}

#[test]
fn a_digest_in_a_column_with_a_secret_name_is_kept() {
    let table = json!({"table": {"rows": [{"values": {"token": digest("token", "x")}}]}});
    assert_eq!(recorded(&table), table);
}

#[test]
fn a_redacted_audit_row_is_still_json() {
    register("918273");
    let values = r#"{"amount": 918273, "token": null, "password": "x"}"#;
    let event = recorded(&json!({"audit_row": {"values": values}}));
    let text = event["audit_row"]["values"].as_str().expect("a string");
    let row: Value = serde_json::from_str(text).expect("JSON");
    let password = keep_distinct("x", "***");
    assert_eq!(row, json!({"amount": 918_273, "token": null, "password": password}));
}

#[test]
fn literals_become_references_that_resolve_to_the_original() {
    let cases = [
        ("A_TOKEN", "Zq4a&Zq4b", "{env:A_TOKEN}"),
        ("B_URL", "x://u:Zq4c@{database_host}/0", "x://u:{env:B_URL_PASSWORD}@{database_host}/0"),
        ("C_KEY", "Zq4stripe9", "{env:C_KEY}"),
        ("D_COPY", "use Zq4stripe9", "use {env:D_COPY_SECRET}"),
    ];
    let words = ["app", "--e-password", "Zq4d", "--e-password=Zq4 e", "--no-password", "file"];
    let mut command = words.map(String::from);
    let mut env = BTreeMap::from(cases.map(|(name, text, _)| (name.to_owned(), text.to_owned())));
    let needed = externalize(&mut command, &mut env);
    let names = "A_TOKEN B_URL_PASSWORD C_KEY D_COPY_SECRET E_PASSWORD E_PASSWORD_2";
    assert_eq!(needed.join(" "), names);
    assert_eq!(externalize(&mut command, &mut env), needed);
    for (name, original, stored) in cases {
        assert_eq!(env[name], stored);
        assert_eq!(resolve_references(stored).expect("remembered"), original);
    }
    assert!(!command.concat().contains("Zq4"), "{command:?}");
    assert_eq!(command.map(|word| resolve_references(&word).expect("remembered")), words);
}

#[test]
fn placeholders_and_ordinary_settings_are_not_replaced() {
    for (name, value) in [
        ("PGPASSWORD", "postgres"),
        ("PGPASSWORD", "{database_password}"),
        ("DSN", "x://{database_user}:{database_password}@h?password={database_password}"),
        ("TOKEN_TTL", "30"),
        ("PARTITION_KEY", "customer_id"),
        ("SQL", "UPDATE t SET token = excluded.token, secret=$1"),
        ("LOG4J", "${env:ZQ5_UNSET}"),
    ] {
        let mut env = BTreeMap::from([(name.to_owned(), value.to_owned())]);
        assert!(externalize(&mut [], &mut env).is_empty(), "{env:?}");
        assert_eq!(resolve_references(&env[name]).expect("no references"), value);
    }
}

#[test]
fn a_literal_does_not_shadow_a_variable_of_the_user() {
    let mut command = ["--zq6-token", "Zq6", "{env:ZQ6_TOKEN}"].map(String::from);
    assert_eq!(externalize(&mut command, &mut BTreeMap::new()), ["ZQ6_TOKEN", "ZQ6_TOKEN_2"]);
    let error = resolve_references(&command[2]).expect_err("unset");
    assert!(error.to_string().contains("`ZQ6_TOKEN` is not set"));
}
