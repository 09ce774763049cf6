//! Tests which files and statements are applied, in which order, and which schemas are refused.

use std::fs;
use std::io::Write;

use super::*;

pub(super) type Files<'a> = &'a [(&'a str, &'a str)];

pub(super) const TABLE: &str = "CREATE TABLE t (id int);";
pub(super) const DROP: &str = "DROP INDEX once;";

pub(super) fn read_folder(files: Files<'_>) -> Result<Schema, SchemaError> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, text).expect("a file");
    }
    read(&folder.path().to_string_lossy())
}

fn read_file(name: &str, bytes: &[u8]) -> Result<Schema, SchemaError> {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join(name);
    fs::write(&path, bytes).expect("a file");
    read(&path.to_string_lossy())
}

/// The applied files of a folder whose files are empty. Names are separated by spaces.
fn order_of(names: &str) -> String {
    let files: Vec<_> = names.split_whitespace().map(|name| (name, "")).collect();
    read_folder(&files).expect("readable").applied.join(" ")
}

pub(super) fn statements(schema: &Schema) -> Vec<&str> {
    let statements = schema.scripts.iter().flat_map(|script| &script.statements);
    statements.map(|statement| statement.sql.as_str()).collect()
}

/// Turns a warning that the result may differ from the tool's into an error.
fn require_exact(mut schema: Schema) -> Result<Schema, SchemaError> {
    for warning in std::mem::take(&mut schema.warnings) {
        if let Warning::Inexact { problem, .. } = warning {
            return Err(SchemaError::Refused { path: schema.path, problem });
        }
        schema.warnings.push(warning);
    }
    Ok(schema)
}

/// `warning_tests` has the folders that `read` accepts nonetheless.
fn assert_refused(files: Files<'_>, expected: &str) {
    let error = read_folder(files).and_then(require_exact).expect_err(expected).to_string();
    assert!(error.contains(expected) && error.contains("--migrate"), "{error}");
}

#[test]
fn the_paths_of_a_list_are_applied_in_its_order() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        fs::write(&path, text).expect("a file");
        path.display().to_string()
    };
    let (tables, seed) = (file("tables.sql", TABLE), file("seed.sql", "INSERT INTO t VALUES (1);"));
    let schema = read(&format!("{tables}, {seed}")).expect("readable");
    let commands = statements(&schema).into_iter().filter_map(|sql| sql.split(' ').next());
    assert_eq!(Vec::from_iter(commands), ["CREATE", "INSERT"]);
    assert!(schema.describe(false).contains(&String::from("  apply seed.sql")));

    let error = read(&format!("{tables},gone.sql")).expect_err("a missing file").to_string();
    assert!(error.starts_with("cannot read schema `gone.sql`"), "{error}");
    assert_eq!(read(&file("a,b.sql", TABLE)).expect("one file").applied, ["a,b.sql"]);
}

#[test]
fn every_pattern_in_the_table_compiles() {
    for tool in tools::TOOLS {
        let Tool { path, comment, up, down, unsupported, placeholder, .. } = *tool;
        for source in [path, comment, up, down, unsupported, placeholder].into_iter().flatten() {
            assert!(!pattern(source).is_match(""), "{source}");
        }
    }
}

/// Each migration in the fixtures inserts a row into `applied`, which the real tool's dump lists.
#[test]
fn the_fixtures_run_in_the_order_of_their_real_tools() {
    for entry in fs::read_dir("fixtures/testdata/migrations").expect("the fixtures") {
        let folder = entry.expect("an entry").path();
        let Ok(dump) = fs::read_to_string(folder.join("expected.sql")) else { continue };
        let expected: Vec<_> = dump
            .lines()
            .filter_map(|line| line.strip_prefix("INSERT INTO public.applied"))
            .collect();
        let schema = read(&folder.join("migrations").to_string_lossy());
        let schema = schema.and_then(require_exact).expect("readable");
        let sql = statements(&schema);
        let actual: Vec<_> =
            sql.iter().filter_map(|sql| sql.strip_prefix("INSERT INTO applied")).collect();
        assert_eq!(actual, expected, "{}", folder.display());
        assert!(!sql.iter().any(|sql| sql.starts_with("DROP")), "{sql:?}");
    }
}

#[test]
fn files_are_selected_and_ordered_by_the_rules_of_their_tool() {
    for (names, expected) in [
        (
            "V10__d.sql V1_1__b.SQL V1__a.sql U1__a.sql R__v.sql",
            "V1__a.sql V1_1__b.SQL V10__d.sql R__v.sql",
        ),
        (
            "V1__a.sql V3__unique-order-after-rollback.sql",
            "V1__a.sql V3__unique-order-after-rollback.sql",
        ),
        ("B2__baseline.sql V1__init.sql V2__cents.sql", "B2__baseline.sql"),
        ("b/V1__a.sql a/V2__b.sql ._V3__c.sql README.md", "b/V1__a.sql a/V2__b.sql"),
        ("U10__b.sql U2__a.sql", "U2__a.sql U10__b.sql"),
        ("10_b.up.sql 10_b.down.sql 2_a.sql old/3_c.up.sql embed.go", "2_a.sql 10_b.up.sql"),
        (
            "2024-01-02-1_b/up.sql 2024-01-02-1_b/down.sql 202401011_a/up.sql",
            "202401011_a/up.sql 2024-01-02-1_b/up.sql",
        ),
        (
            "2_b/migration.sql 10_a/migration.sql 2_b/down.sql",
            "10_a/migration.sql 2_b/migration.sql",
        ),
        ("1-a.js sqls/1-a-up.sql sqls/1-a-down.sql", "sqls/1-a-up.sql"),
        ("10_c.sql 2_b.sql 2_b_down.sql 3_scale-down.sql", "2_b.sql 3_scale-down.sql 10_c.sql"),
        ("1_a.sql 1_rollback.sql archive/0_old.sql views.sql", "1_a.sql views.sql"),
        (
            "1.10__c.sql 1.2__b.sql R__views.sql I__procs.sql",
            "I__procs.sql 1.2__b.sql 1.10__c.sql R__views.sql",
        ),
        (
            "1_a.up.sql 1_a.postgres.up.sql 2_b.mysql.up.sql 3_c.up.sql 3_c.sqlite3.up.sql",
            "1_a.postgres.up.sql 3_c.up.sql",
        ),
        ("up/1_a.sql down/1_a.sql", "up/1_a.sql"),
        ("step10.sql step2.sql", "step2.sql step10.sql"),
        ("v1.10/a.sql v1.2/a.sql", "v1.2/a.sql v1.10/a.sql"),
    ] {
        assert_eq!(order_of(names), expected);
    }
}

#[test]
fn plans_and_checkpoints_decide_the_order() {
    let plan = "%project=p\n\nusers 2024-01-01T00:00:00Z Ann <a@b> # one\n@v1 2024\n# comment\n\
                flips [users] 2024\nusers [users@v1] 2024\n";
    let scripts =
        ["deploy/users.sql", "deploy/users@v1.sql", "deploy/flips.sql", "verify/users.sql"];
    let mut files = scripts.map(|name| (name, "")).to_vec();
    files.push(("sqitch.plan", plan));
    assert_eq!(
        read_folder(&files).expect("readable").applied,
        [scripts[1], scripts[2], scripts[0]]
    );

    let checkpoint = "-- atlas:checkpoint\n";
    let files = [("atlas.sum", ""), ("1.sql", ""), ("2.sql", checkpoint), ("3.sql", "")];
    assert_eq!(read_folder(&files).expect("readable").applied, ["2.sql", "3.sql"]);
}

#[test]
fn only_up_sections_run_in_a_folder_or_a_single_file() {
    for text in [
        "-- Up Migration\nSELECT 1;\nSELECT 2;\n\n-- Down Migration\nDROP INDEX once;",
        "-- migrate:up\r\nSELECT 1;\r\n-- migrate:down\r\nDROP x;\r\n-- migrate:up\r\nSELECT 2",
        "-- +goose Down\nDROP x;\n-- +goose Up\nSELECT 1\n-- +goose StatementEnd\nSELECT 2;",
        "-- +micrate Up\nSELECT 1;\nSELECT 2;\n-- +micrate Down\nDROP x;",
        "-- 1 up\nSELECT 1;\n-- 1 down\nDROP x;\n-- 2 UP (b)\nSELECT 2;\n-- 2 down\nDROP y;",
        "-- +migrate Up notransaction\nSELECT 1;\nSELECT 2;\n-- +migrate Down\nDROP x;",
        "# Users\n# --- !Ups\nSELECT 1;\nSELECT 2;\n# --- !Downs\nDROP x;",
        "SELECT 1;\nSELECT 2;\n-- //@UNDO\nDROP x;",
        "SELECT 1;\nSELECT 2;\n---- create above / drop below ----\nDROP x;",
        "--liquibase formatted sql\n\n--changeset ann:1\nSELECT 1\n--rollback DROP x\n\n\
         --changeset ann:2\nSELECT 2\n--rollback DROP x\n",
    ] {
        for schema in [read_folder(&[("1.sql", text)]), read_file("1.sql", text.as_bytes())] {
            let schema = schema.expect("readable");
            assert_eq!(statements(&schema).concat().replace(';', ""), "SELECT 1SELECT 2", "{text}");
        }
    }
}

#[test]
fn statements_keep_their_line_numbers_and_play_unescapes_semicolons() {
    let text = "-- !Downs\nDROP x;\n-- !Ups\n\nSELECT 'a;;b';";
    let schema = read_folder(&[("1.sql", text), ("3.sql", text)]).expect("readable");
    assert_eq!(statements(&schema), ["SELECT 'a;b';"]);
    assert_eq!(schema.scripts[0].statements[0].line, 5);
}

#[test]
fn a_migration_gets_a_transaction_only_if_it_may_need_one() {
    let files = [("1.sql", "LOCK t;"), ("2.sql", "LOCK t; COMMIT;"), ("3.sql", "VACUUM;")];
    let schema = read_folder(&files).expect("readable");
    assert_eq!(
        statements(&schema),
        ["BEGIN", "LOCK t;", "COMMIT", "LOCK t;", "COMMIT;", "VACUUM;"]
    );
}

#[test]
fn migrations_that_are_not_sql_are_refused() {
    for name in [
        "versions/ab12cd34ef56_init.py",
        "0002_auto.py",
        "20240101_users.js",
        "20240101_users.rb",
        "20240101_Users.cs",
        "00002_fill.go",
        "V2__Fill.java",
    ] {
        assert_refused(&[("1_a.sql", TABLE), (name, "")], "is a migration in code");
    }
    assert_refused(&[("root.yaml", "databaseChangeLog:"), ("1.sql", "")], "Liquibase changelog");
    assert_refused(&[("README.md", "")], "has no .sql files");
    assert!(
        read_file("root.xml", b"<a/>").is_err_and(|error| error.to_string().contains("--migrate"))
    );
}

#[test]
fn placeholders_and_unsupported_directives_are_refused() {
    let liquibase = |rest: &str| format!("--liquibase formatted sql\n--changeset a:1{rest}");
    for (name, text, expected) in [
        (
            "V1__a.sql",
            "\nCREATE TABLE ${flyway:defaultSchema}.t ();",
            ":2 has the Flyway placeholder `${flyway:defaultSchema}`",
        ),
        ("V1__a.sql", "SELECT '${name}';", "Flyway placeholder `${name}`"),
        ("1_a.sql", "CREATE TABLE {{ .prefix }}t ();", "1_a.sql:1 has a placeholder"),
        ("1_a.sql", "-- +goose ENVSUB ON\n-- +goose Up", "goose directive"),
        ("1.sql", "--! Hash: x\nCREATE SCHEMA :NAME;", "placeholder `:NAME`"),
        ("1.sql", "\\i other.sql", "psql command"),
        ("a.sql", liquibase("\n--preconditions onFail:MARK_RAN").as_str(), "Liquibase directive"),
        ("a.sql", liquibase(" endDelimiter:\\$\\$").as_str(), "endDelimiter"),
    ] {
        assert_refused(&[(name, text)], expected);
    }
    let harmless = "-- ${a}\nGRANT ALL ON t TO ${user}; SELECT '{1}' AS \"{\";";
    assert!(read_folder(&[("V1__a.sql", harmless)]).is_ok());
}

#[test]
fn ambiguous_layouts_are_refused() {
    let cases: [(Files<'_>, &str); 13] = [
        (&[("h2/V1__a.sql", ""), ("pg/V1.0__a.sql", "")], "same version"),
        (&[("V1__a.sql", ""), ("U2__b.sql", "")], "undoes no migration"),
        (&[("V1__a.sql", ""), ("V1__a.sql.conf", "shouldExecute=a==b")], "`shouldExecute`"),
        (&[("V1__a.sql", ""), ("afterEachMigrateStatement.sql", "")], "callback"),
        (&[("mysql/1_a.up.sql", ""), ("pg/1_a.up.sql", "")], "both mysql and pg"),
        (&[("2_a/up.sql", ""), ("10_b/up.sql", "")], "by name, but after it by number"),
        (&[("1_index.sql", ""), ("1_undo_index.sql", "")], "may undo"),
        (&[("1_a.sql", "SELECT 1;\n-- +other Down\nDROP TABLE t;")], "1_a.sql:2 may start"),
        (&[("1_a.sql", "SELECT 1;\n-- Down Migration\nDROP TABLE t;")], "1_a.sql:2 may start"),
        (&[("1_a.sql", "SELECT 1;\n-- migrate:up\nSELECT 2;")], "before the first dbmate section"),
        (&[("create.sql", TABLE), ("drop.sql", DROP)], "drop.sql is not in a numbered series"),
        (&[("indexes.sql", "CREATE INDEX ON t (id);"), ("tables.sql", TABLE)], "creates `t`"),
        (&[("1.sql", "-- depends: 0"), ("2.sql", "")], "missing or cyclic dependency"),
    ];
    for (files, expected) in cases {
        assert_refused(files, expected);
    }
}

#[test]
fn unknown_down_markers_are_refused() {
    for marker in ["-- 1 down", "--2down", "-- v1.2: DOWN (a b c d)", "/* down */", "-- goto_down"]
    {
        let text = format!("{TABLE}\n{marker}\nUPDATE t SET id = 1;\n{DROP}");
        assert_refused(&[("1.sql", text.as_str())], "1.sql:2 may start");
    }
    let recreates = "-- @x up\nDROP VIEW v;\n-- @x down\nCREATE VIEW v AS SELECT 1;";
    assert_refused(&[("1.sql", recreates)], "1.sql:3 may start");
    for comment in ["-- downloads", "-- This index slows down all of the inserts", "-- 2 update"] {
        let text = format!("{TABLE}\n{comment}\n{DROP}");
        let schema = read_folder(&[("1.sql", text.as_str())]).expect(comment);
        assert_eq!(statements(&schema), [TABLE, DROP]);
    }
}

#[test]
fn files_that_a_tool_may_not_run_in_this_order_are_refused() {
    assert_refused(&[("pg.sql", "-- 2 up\n-- 1 up")], "line 2 is not in version order");
    assert_refused(&[("1_a.sql", ""), ("2_b.mysql.sql", "")], "may be for mysql");
    assert_refused(&[("schema-h2.sql", ""), ("schema-postgresql.sql", "")], "may be for h2");
    assert_refused(&[("I__a.sql", ""), ("seed.sql", "")], "not named like an Ebean");
    assert_refused(&[("1_a/up.sql", ""), ("2_b/up.yaml", "")], "is not a .sql file");
}

#[test]
fn temporal_runs_only_the_files_in_its_manifests() {
    let mut files = vec![
        ("v1.10/manifest.json", r#"{"SchemaUpdateCqlFiles":["c.sql"]}"#),
        ("v1.2/manifest.json", r#"{"SchemaUpdateCqlFiles":["b.sql","a.sql"]}"#),
    ];
    files.extend(["v1.2/a.sql", "v1.2/b.sql", "v1.10/c.sql", "v1.10/d.sql"].map(|name| (name, "")));
    let schema = read_folder(&files).expect("readable");
    assert_eq!(schema.applied, ["v1.2/b.sql", "v1.2/a.sql", "v1.10/c.sql"]);
    files.push(("visibility/v1.0/manifest.json", ""));
    assert_refused(&files, "several Temporal schemas");
}

#[test]
fn graphile_runs_its_reset_hook_first() {
    let files = [("committed/1.sql", "--! Hash: x"), ("current.sql", ""), ("afterReset.sql", "")];
    let schema = read_folder(&files).expect("readable");
    assert_eq!(schema.applied, ["afterReset.sql", "committed/1.sql"]);
}

#[test]
fn hasura_and_diesel_differ_in_their_versions() {
    for (name, tool) in
        [("default/1700000000000_a/up.sql", "Hasura"), ("20240101000000_a/up.sql", "Diesel")]
    {
        assert_eq!(read_folder(&[(name, "")]).expect("readable").tool, tool);
    }
}

#[test]
fn a_liquibase_changelog_is_refused_with_the_folder_of_its_sql_files() {
    let changelog = ("master.yaml", "databaseChangeLog:");
    let files = [changelog, ("changes/a/1.sql", ""), ("changes/b/2.sql", "")];
    assert_refused(&files, "/changes`, in the order of their names, pass that folder");
    assert_refused(&[changelog, ("1.sql", "")], "YAML or JSON; create");
}

#[test]
fn unnumbered_files_that_build_on_each_other_are_accepted() {
    let schema = format!("DROP TABLE IF EXISTS t;\n-- Rollback:\n-- DROP TABLE t;\n{TABLE}");
    let files = [("schema.sql", schema.as_str()), ("seed.sql", "INSERT INTO t VALUES (1);")];
    assert_eq!(read_folder(&files).expect("readable").applied, ["schema.sql", "seed.sql"]);
}

#[test]
fn the_description_of_a_long_folder_is_short() {
    let names: Vec<_> =
        (1..=20).flat_map(|n| [format!("V{n}__a.sql"), format!("U{n}__a.sql")]).collect();
    let mut files: Vec<_> = names.iter().map(|name| (name.as_str(), "")).collect();
    files.extend([("notes.sql", ""), ("R__grants.sql", "GRANT ALL ON t TO app;")]);
    let schema = read_folder(&files).expect("readable");
    // The heading, 42 files and the skipped statement.
    assert_eq!(schema.describe(true).len(), 44);
    let lines = schema.describe(false);
    assert!(lines[0].ends_with(" (Flyway): 21 files"), "{lines:?}");
    let expected = [
        "  apply V1__a.sql",
        "  apply V2__a.sql",
        "  apply V3__a.sql",
        "  apply 14 more (--verbose lists them)",
        "  apply V18__a.sql",
        "  apply V19__a.sql",
        "  apply V20__a.sql",
        "  apply R__grants.sql",
        "  skip U10__a.sql (undo)",
        "  skip U11__a.sql (undo)",
        "  skip U12__a.sql (undo)",
        "  skip 17 more (undo)",
        "  skip notes.sql (unused)",
        "  skip 1 statement: owners, grants, database settings",
    ];
    assert_eq!(lines[1..], expected);
}

/// The bytes in gzip, zstd and lz4.
fn compressed(bytes: &[u8]) -> [Vec<u8>; 3] {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    gzip.write_all(bytes).expect("gzip");
    let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
    lz4.write_all(bytes).expect("lz4");
    let zstd = zstd::encode_all(bytes, 1).expect("zstd");
    [gzip.finish().expect("gzip"), zstd, lz4.finish().expect("lz4")]
}

#[test]
fn compressed_files_are_read_to_their_last_frame() {
    for frame in compressed(TABLE.as_bytes()) {
        let schema = read_file("dump", &frame.repeat(2)).expect("readable");
        assert_eq!(statements(&schema), [TABLE, TABLE]);
    }
}

#[test]
fn decompression_stops_at_the_limit() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    for bytes in compressed(&[b' '; 10_001]) {
        fs::write(file.path(), bytes).expect("written");
        assert!(files::read_text(file.path(), 10_001).is_ok());
        let error = files::read_text(file.path(), 10_000).expect_err("too large").to_string();
        assert!(error.contains("larger than 256 MiB"), "{error}");
    }
}

#[test]
fn archives_are_named_with_the_command_that_converts_them() {
    let [gzipped_tar, ..] = compressed(b"toc.dat\0\0\xff");
    for (result, expected) in [
        (read_file("dump", b"PGDMP\x01\x0e"), "custom format"),
        (read_file("dump", b"toc.dat\0\0\xff"), "tar format"),
        (read_file("dump", &gzipped_tar), "tar format; decompress it"),
        (read_folder(&[("toc.dat", "PGDMP")]), "directory format"),
    ] {
        let error = result.expect_err(expected).to_string();
        assert!(error.contains(expected) && error.contains("pg_restore --file"), "{error}");
    }
    let cyrillic = read_file("dump.sql", b"SET client_encoding = 'WIN1251';\nSELECT '\xe4';");
    assert!(cyrillic.is_err_and(|error| error.to_string().contains("--encoding UTF8")));
}
