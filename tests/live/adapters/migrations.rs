//! Loads migration folders and `pg_dump` output as `--schema` does, and compares the databases with
//! those of the real tools. `ci/checks/migrations` checks each `expected.sql` against its tool.

use std::fs;
use std::path::Path;

use super::database::DatabaseServer;

const FIXTURES: &str = "fixtures/testdata/migrations";
const DUMP_SCRIPT: &str = include_str!("../../../fixtures/testdata/migrations/dump.sh");
const DUMP_OPTIONS: [&str; 7] = [
    "",
    "--clean",
    "--clean --if-exists",
    "--clean --create",
    "--inserts --quote-all-identifiers",
    "--column-inserts --use-set-session-authorization",
    "--no-owner --no-acl",
];

#[tokio::test]
#[ignore = "needs a container engine"]
async fn migrations_and_dumps_give_the_same_database_as_their_tools() {
    // Of the local images, only this one has pg_dump and psql.
    let server = DatabaseServer::start("15").await;
    server.effects_db.create_worker_role().await.unwrap();
    compare_folders(&server).await;
    compare_dumps(&server).await;
    load_with_prerequisites(&server).await;
}

async fn load_with_prerequisites(server: &DatabaseServer) {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("1_init")).unwrap();
    let sql = "CREATE TABLE users (id uuid DEFAULT extensions.uuid_generate_v4(), email citext);
               CREATE VIEW applied AS SELECT run_on FROM __diesel_schema_migrations;";
    fs::write(folder.path().join("1_init/up.sql"), sql).unwrap();
    let dump = load(server, "prerequisites", folder.path()).await;
    assert!(dump.contains("citext") && dump.contains("applied"), "{dump}");
}

async fn compare_folders(server: &DatabaseServer) {
    let paths = fs::read_dir(FIXTURES).unwrap().map(|entry| entry.unwrap().path());
    let folders: Vec<_> = paths.filter(|path| path.is_dir()).collect();
    assert!(folders.len() >= 6, "{folders:?}");
    for (index, folder) in folders.iter().enumerate() {
        let actual = load(server, &format!("folder{index}"), &folder.join("migrations")).await;
        let expected = fs::read_to_string(folder.join("expected.sql")).unwrap();
        assert_eq!(actual, expected.trim(), "{}", folder.display());
    }
}

async fn compare_dumps(server: &DatabaseServer) {
    let expected = load(server, "source", &Path::new(FIXTURES).join("dump_source.sql")).await;
    let privileges = "GRANT SELECT ON payments TO source_role; \
                      ALTER DEFAULT PRIVILEGES IN SCHEMA public \
                      GRANT SELECT ON TABLES TO source_role";
    server.run_shell("source", &format!("psql --no-psqlrc --command '{privileges}'"));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("dump.sql");
    for (index, options) in DUMP_OPTIONS.iter().enumerate() {
        let dump = server.run_shell("source", &format!("pg_dump --schema public {options}"));
        // The dump must name a role that this server lacks.
        let role = format!("missing_role{index}");
        fs::write(&file, dump.replace("source_role", &role)).unwrap();
        let actual = load(server, &format!("dump{index}"), &file).await;
        assert_eq!(actual, expected.replace("source_role", &role), "pg_dump {options}");
    }
}

/// Creates a database from a schema file or folder, and returns its normalised dump.
async fn load(server: &DatabaseServer, name: &str, schema: &Path) -> String {
    let prefix = format!("{name}.");
    let unit = server.effects_db.create_unit_database(name, name, &prefix, &[]).await.unwrap();
    unit.create_tables_from(schema.to_str().unwrap()).await.unwrap();
    server.run_shell(name, DUMP_SCRIPT)
}
