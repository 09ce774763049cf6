//! Checks on a real PostgreSQL that the changes of a seeded table are found, or known to be missed.

use super::database::DatabaseServer;

const ASSERTIONS: &str = include_str!("seeds.sql");

#[tokio::test]
#[ignore = "needs a container engine"]
async fn no_change_of_a_seeded_table_goes_unnoticed() {
    let server = DatabaseServer::start("15").await;
    let database = &server.effects_db;
    database.create_worker_role().await.unwrap();
    let unit = database.create_unit_database("seeded", "seeded", "seeded.", &[]).await.unwrap();
    unit.create_tables_from("fixtures/services/python/schema.sql").await.unwrap();
    let script = format!("psql --no-psqlrc --set ON_ERROR_STOP=1 <<'SQL'\n{ASSERTIONS}SQL\n");
    let output = server.run_shell("seeded", &script);
    assert!(output.contains("all assertions hold"), "{output}");
}
