//! Tests of imported text and inherited variables. Each test has a registry of its own.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use regex::Regex;

use super::*;

const SAMPLE: &str = r#"{"id": "{event}", "name": "Zoë Straße", "nick": "Bo", "cents": {amount},
    "email": "zoe.lee@example.test", "born": "1987-06-05", "phone": "+491712345678",
    "note": "for {key}", "city": "北京", "kind": "orders", "by": {"ann@example.test": "Ann"}}"#;

fn import_sample() {
    register_origin(7, "value", SAMPLE);
    conceal_imported_text();
}

fn without_digests(text: &str) -> String {
    Regex::new("#[0-9a-f]{8}").expect("a pattern").replace_all(text, "#").into_owned()
}

#[test]
fn a_row_shows_only_origins_numbers_times_and_own_ids() {
    import_sample();
    for (value, expected) in [
        ("zoe.lee@example.test", "<sample 7: email>"),
        ("Bo", "<sample 7: nick>"),
        ("1987-06-05", "<sample 7: born>"),
        ("+491712345678", "<sample 7: phone>"),
        ("ann@example.test", "<sample 7: by>"),
        ("ZOË STRASSE", "<sample 7: name #>"),
        ("Dear Zoë, hello", "<sample 7: name #>"),
        ("for k-2", "<sample 7: note> k-2"),
        ("eßartS", "<text #>"),
        ("05.06.1987", "<text #>"),
        ("1987-06-05 00:00:00", "<sample 7: born #>"),
        ("mike-12", "<text #>"),
        ("seen_e-0007:3", "<text #>_e-0007:3"),
        ("paid at 2026-12-26T12:00:03.3Z", "<text #> 2026-12-26T12:00:03.3Z"),
    ] {
        assert_eq!(without_digests(&show_column("c", value)), expected, "{value}");
    }
    for value in ["", "-101", "0.5", "007", "true", "[]", "e-0007", "{now}+8ms", "{topic}/0/15"] {
        assert_eq!(show_column("c", value), value);
    }
    assert_eq!(show_path("doc.items.1.sku"), "doc.items.1.sku");
    assert_eq!(without_digests(&show_path("doc.eve@example.test")), "doc.<text #>");
}

#[test]
fn text_is_readable_until_data_is_concealed() {
    register_origin(7, "value", SAMPLE);
    assert_eq!(show_column("name", "Zoë"), "Zoë");
    assert_eq!(redact_log("hello Zoë"), "hello Zoë");
}

#[test]
fn a_log_shows_known_text_by_its_origin_and_keeps_names() {
    import_sample();
    protect_name("orders");
    for (line, expected) in [
        ("mail to zoe.lee@example.test failed", "mail to <sample 7: email> failed"),
        ("user=ZOE.LEE slug=zoë-straße", "user=<sample 7: email #> slug=<sample 7: name #>"),
        ("hi Bo and zoë", "hi <sample 7: nick> and <sample 7: name #>"),
        ("发往北京的", "发往<sample 7: city>的"),
        (r"got Zo\u00eb", "got ***"),
        ("bo reads e-0007 from orders, 101 cents", "bo reads e-0007 from orders, 101 cents"),
    ] {
        let shown = redact_log(line);
        assert_eq!(without_digests(&shown), expected);
        assert_eq!(redact(&shown), shown, "a history keeps a label");
    }
    assert_eq!(without_labels(&redact_log("hi Bo.")), "hi .");
    assert_eq!(redact_statement("SELECT ann FROM t"), "SELECT ann FROM t");
}

#[test]
fn the_values_of_a_dump_are_shown_by_their_table_and_column() {
    conceal_imported_text();
    let postgres = "\\restrict a1\n\
        CREATE TABLE IF NOT EXISTS public.\"User\" (id numeric(9, 0), name text, city text);\n\
        INSERT INTO \"User\" VALUES (1, 'O''Neil', 'Lyon'), (abs(2), lower('Ines'), $$Graz$$);\n\
        COPY public.cards (id, holder) FROM stdin;\n1\tAda King\n2\t\\N\n\\.\n\
        DO $x$ BEGIN INSERT INTO notes (body) VALUES ('{\"to\": \"Omar\"}'); END $x$;\n\
        UPDATE notes SET body = 'Priya'";
    assert!(register_dump(postgres));
    assert!(register_dump("INSERT INTO `staff` (`a`,`b`) VALUES ('D\\'Arcy','Wen');"));
    for (value, origin) in [
        ("O'Neil", "User: name"),
        ("Lyon", "User: city"),
        ("ines", "User: name"),
        ("Graz", "User: city"),
        ("Ada King", "cards: holder"),
        ("Omar", "notes: body"),
        ("Priya", "notes"),
        ("Wen", "staff: b"),
    ] {
        let expected = format!("<table {origin} #>");
        assert_eq!(without_digests(&show_column("c", value)), expected, "{value}");
        assert_eq!(without_digests(&redact_log(value)), expected, "{value}");
    }
}

#[test]
fn a_schema_without_text_in_rows_is_no_imported_data() {
    assert!(!register_dump(
        "SELECT pg_catalog.set_config('search_path', '', false); SET x = 'y';\n\
         CREATE TABLE t (status text DEFAULT 'new'); INSERT INTO totals VALUES (1, 0);"
    ));
}

#[test]
fn inherited_values_are_redacted_unless_they_are_paths_or_names() {
    protect_name("payment-requests-v2");
    let secrets = ["Wren-4be81d09aa", "http://127.0.0.1:9/hooks/Wren-c0d37e55b1", "/Wren9Kd4sW7q"];
    let ordinary = ["/usr/lib/python3/dist-packages", "en_US.UTF-8", "main", "payment-requests"];
    secrets.into_iter().chain(ordinary).for_each(register_inherited);
    for secret in secrets.into_iter().chain(["Wren-c0d37e55b1"]) {
        assert_eq!(redact_log(secret), "***");
        assert!(show_column("c", secret).ends_with(" ***"), "{secret}");
    }
    for value in ordinary {
        assert_eq!(redact_log(value), value);
    }
}

/// Routes and statements name scenarios, and `redact` also runs when a saved run is verified.
#[test]
fn an_inherited_value_changes_no_route_statement_or_report() {
    let table = "customer_addresses";
    register_inherited(table);
    register_inherited("refunds");
    assert_eq!(redact_log(table), "***");
    assert!(!is_user_word(table) && !is_user_word("refunds"));
    assert_eq!([redact_statement(table), redact(table)], [table, table]);
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn different_values_stay_different_and_keep_no_word(
        values in prop::collection::vec("(Bo|bo|Ann|Qz|北京|k-2|[ <>.1]){0,4}", 30),
    ) {
        import_sample();
        let values = BTreeSet::from_iter(values);
        let shown = BTreeSet::from_iter(values.iter().map(|value| show_column("c", value)));
        prop_assert_eq!(shown.len(), values.len());
        for word in ["Bo", "Ann", "Qz", "北"] {
            prop_assert!(shown.iter().all(|text| !text.contains(word)));
        }
    }

    #[test]
    fn a_broken_script_causes_no_panic_and_conceals_no_event_id(
        script in concat!(
            "(INSERT INTO |COPY |STDIN|VALUES|DO |CREATE TABLE |",
            r#"[()\[,;'"$\\.`Eë\n\t]){0,30}"#
        ),
    ) {
        conceal_imported_text();
        register_dump(&script);
        prop_assert_eq!(redact_log("e-0007"), "e-0007");
    }
}
