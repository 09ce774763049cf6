//! Tests the folders that are applied with a warning, and those for which that is not enough.

use super::tests::{DROP, Files, TABLE, read_folder, statements};

const SEED: &str = "INSERT INTO t VALUES (1);";

fn assert_applied(files: Files<'_>, expected_paths: &str, expected_warning: &str) {
    let schema = read_folder(files).expect(expected_warning);
    assert_eq!(schema.applied.join(" "), expected_paths);
    let warnings = schema.describe_warnings(false).join("\n");
    assert!(warnings.contains(expected_warning), "{warnings}");
}

#[test]
fn a_seed_beside_any_tool_is_optional_and_has_a_transaction() {
    let goose = format!("-- +goose Up\n{TABLE}");
    for migration in [
        ("V1__a.sql", TABLE),
        ("1_a.up.sql", TABLE),
        ("1_a/migration.sql", TABLE),
        ("1_a.sql", goose.as_str()),
    ] {
        for seed_path in ["seed.sql", "seeds/2_shops.sql"] {
            let schema = read_folder(&[migration, (seed_path, SEED)]).expect("readable");
            assert_eq!(statements(&schema), [TABLE, "BEGIN", SEED, "COMMIT"]);
            assert!(!schema.scripts[0].is_optional && schema.scripts[1].is_optional);
        }
    }
}

#[test]
fn an_extra_file_may_replace_rows_and_views() {
    for (path, text) in [
        ("seed.sql", "TRUNCATE t; INSERT INTO t VALUES (length('drop off'));"),
        ("dropdowns.sql", SEED),
        ("views.sql", "DROP VIEW IF EXISTS v; CREATE VIEW v AS SELECT 1;"),
    ] {
        assert_applied(&[("V1__a.sql", TABLE), (path, text)], &format!("V1__a.sql {path}"), path);
    }
}

#[test]
fn a_numbered_extra_file_keeps_its_place() {
    let files = [("V1__a.sql", TABLE), ("0_app.sql", "CREATE SCHEMA app;")];
    assert_applied(&files, "0_app.sql V1__a.sql", "besides the migrations: 0_app.sql");
}

#[test]
fn an_archive_is_applied_only_if_the_migrations_continue_it() {
    let archive = ("archive/1.sql", TABLE);
    assert_applied(&[archive, ("2.sql", SEED)], "archive/1.sql 2.sql", "migrations: archive/1.sql");
    assert_applied(&[archive, ("2.sql", TABLE)], "2.sql", "left out: archive/1.sql");
}

#[test]
fn each_file_that_is_left_out_is_named() {
    for (path, text) in [
        ("schema.sql", TABLE),
        ("reset.sql", DROP),
        ("reset.sql", "TRUNCATE t; SELECT setval('s', 1);"),
        ("reset.sql", "SELECT empty_all_tables();"),
        ("fresh.sql", "DROP SCHEMA public CASCADE; CREATE SCHEMA public;"),
        ("fresh.sql", "DO $$ BEGIN EXECUTE 'DROP TABLE ' || 't'; END $$;"),
        ("fresh.sql", "DO $$ BEGIN TRUNCATE t; END $$;"),
        ("fresh.sql", "WITH gone AS (DELETE FROM t RETURNING id) SELECT 1;"),
        ("load.sql", "ALTER TABLE t DROP CONSTRAINT once; CREATE INDEX ON t (id);"),
        ("zero.sql", "UPDATE t SET id = 0;"),
        ("seed.sql", "\\i other.sql"),
        ("seed.sql", "INSERT INTO ${table} VALUES (1);"),
        ("data-h2.sql", SEED),
        ("afterMigrateError.sql", SEED),
        ("V2_one_underscore.sql", SEED),
        ("V2__Fill.java", ""),
        ("2-done.sh", ""),
        ("done.sh", ""),
        ("backup.sql.bz2", "BZh"),
        ("root.yaml", "databaseChangeLog:"),
    ] {
        assert_applied(&[("V1__a.sql", TABLE), (path, text)], "V1__a.sql", path);
    }
}

#[test]
fn an_uncertain_order_falls_back_to_versions() {
    for [first, second] in [
        ["billing/V1__a.sql", "orders/V1__a.sql"],
        ["tables/1_a.up.sql", "seeds/2_b.up.sql"],
        ["2_a/up.sql", "10_b/up.sql"],
        ["tables.sql", "update.sql"],
    ] {
        let files = [(first, TABLE), (second, "ALTER TABLE t ALTER id DROP NOT NULL;")];
        assert_applied(&files, &format!("{first} {second}"), "by number or path");
    }
    let own_numbers = [("migrations/2_a.up.sql", TABLE), ("seeds/1_b.up.sql", SEED)];
    assert_applied(&own_numbers, "migrations/2_a.up.sql seeds/1_b.up.sql", "have migrations");
    let dialects = [("h2/V1__a.sql", TABLE), ("pg/V1__a.sql", TABLE)];
    assert_applied(&dialects, "pg/V1__a.sql", "left out: h2/V1__a.sql");
}

#[test]
fn valid_sql_is_applied_as_written() {
    for (path, text) in [
        ("V1__a.sql", "SELECT 'Hello ${name}';"),
        ("1.sql", "-- +goose ENVSUB ON\n-- +goose Up\nSELECT 1;"),
        ("1.sql", "SELECT 1;\n-- migrate:up\nSELECT 2;"),
        ("1.sql", "SELECT 1;\n-- Revert the index\nDROP INDEX once;"),
    ] {
        assert_applied(&[(path, text)], path, "applied as written");
    }
    let files = [("V1__a.sql", TABLE), ("flyway.conf", "flyway.schemas=public,audit")];
    assert_applied(&files, "V1__a.sql", "Flyway setting `schemas`");
}

#[test]
fn sql_that_cannot_run_or_undoes_the_schema_is_refused() {
    let cases: [(Files<'_>, &str); 7] = [
        (&[("data.sql", SEED), ("schema.sql", TABLE)], "after another file uses it"),
        (&[("0001_initial.py", "")], "migration in code"),
        (&[("V1__a.sql", "CREATE TABLE ${schema}.t ();")], "Flyway placeholder"),
        (&[("create.sql", TABLE), ("drop.sql", DROP)], "drops objects"),
        (&[("1_index.sql", TABLE), ("1_undo_index.sql", DROP)], "may undo"),
        (&[("1.sql", "SELECT 1;\n-- down\nDROP TABLE t;")], "down section"),
        (&[("1.sql", "SELECT 1;\n-- Undo this migration\nDROP TABLE t;")], "down section"),
    ];
    for (files, expected) in cases {
        let error = read_folder(files).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn undo_files_and_documents_get_no_warning() {
    let files = [("V1__a.sql", TABLE), ("U1__a.sql", DROP), ("README.md", "")];
    assert!(read_folder(&files).expect("readable").warnings.is_empty());
}
