//! Runs the SQL of `auditing.yaml` as a service would, and compares the audit table with the
//! expected changes. All cases share one server.

use std::collections::BTreeMap;
use std::error::Error;

use ackproof::internals::{AuditRow, Process, ReadKind, UnitDatabase};
use serde::Deserialize;
use sqlx::postgres::PgConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions, Executor, PgConnection};

use super::database::DatabaseServer;
use super::pins_from_env;

const DESTINATION: &str = "billing";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Case {
    name: String,
    /// The oldest major version of PostgreSQL that accepts the SQL.
    since: u32,
    /// The last major version that has the feature.
    until: Option<u32>,
    schema: String,
    effects: BTreeMap<String, String>,
    /// Each step maps the name of a connection to its SQL.
    run: Vec<BTreeMap<String, String>>,
    changes: String,
    /// Effects by event, and of the whole unit.
    counts: BTreeMap<String, u64>,
    total: Option<u64>,
    /// Writes by table, as the `state` check counts them.
    writes: BTreeMap<String, i64>,
    /// A part of the expected error.
    error: Option<String>,
}

#[tokio::test]
#[ignore = "needs a container engine"]
async fn auditing_keeps_the_results_of_sql_and_misses_no_change() {
    let cases: Vec<Case> = serde_saphyr::from_str(include_str!("auditing.yaml")).unwrap();
    for pin in pins_from_env("ACKPROOF_LIVE_POSTGRES", "19") {
        let database = DatabaseServer::start(&pin).await;
        database.effects_db.create_worker_role().await.unwrap();
        let version = database.effects_db.version().await.unwrap();
        let major: u32 = version.split('.').next().unwrap().parse().unwrap();
        let options: PgConnectOptions = database.worker_url.parse().unwrap();
        let applies = |case: &Case| (case.since..=case.until.unwrap_or(major)).contains(&major);
        for (index, case) in cases.iter().enumerate().filter(|(_, case)| applies(case)) {
            let schema = format!("u{index}");
            let unit = database
                .effects_db
                .create_unit_schema(&schema, &format!("{schema}."), &[])
                .await
                .unwrap();
            let error = run_case(case, &unit, &options).await.err().map(|error| error.to_string());
            match (&error, &case.error) {
                (Some(error), Some(part)) => {
                    assert!(error.contains(part), "{}: {error}", case.name)
                }
                _ => assert_eq!(error, case.error, "{}", case.name),
            }
            unit.remove().await.unwrap();
        }
    }
}

/// Returns the errors of the runner and the database, and panics on a wrong result.
async fn run_case(
    case: &Case,
    unit: &UnitDatabase,
    options: &PgConnectOptions,
) -> Result<(), Box<dyn Error>> {
    let name = &case.name;
    let schema = unit.schema();
    let mut runner =
        options.clone().username("ackproof").password("ackproof-owner").connect().await?;
    unit.create_audited_tables(&case.schema, &case.effects, DESTINATION).await?;
    if case.effects.is_empty() {
        let watch_all = format!("SELECT {schema}.watch('[]', '{DESTINATION}')");
        runner.execute(AssertSqlSafe(watch_all)).await?;
    }

    let mut worker_a = log_in(unit, "a", options).await?;
    let mut worker_b = log_in(unit, "b", options).await?;
    for (worker, sql) in case.run.iter().flatten() {
        let connection = if worker == "a" { &mut worker_a } else { &mut worker_b };
        connection.execute(AssertSqlSafe(sql.clone())).await?;
    }

    let mut rows = Vec::new();
    unit.stream_audit_rows(ReadKind::Final, |row| rows.push(row)).await?;
    let changes: Vec<String> = rows.iter().map(abbreviate).collect();
    assert_eq!(changes.join(" "), case.changes, "{name}");
    for row in &rows {
        assert!(matches!(row.application.as_str(), "a/1" | "b/1"), "{name}: {row:?}");
    }
    for (event, count) in &case.counts {
        assert_eq!(unit.count_event_effects(event, DESTINATION).await?, *count, "{name}: {event}");
    }
    if let Some(total) = case.total {
        assert_eq!(unit.count_all_effects().await?, total, "{name}");
    }
    if !case.writes.is_empty() {
        let sql = format!("SELECT name, writes FROM {schema}.service_tables");
        let writes: Vec<(String, i64)> =
            sqlx::query_as(AssertSqlSafe(sql)).fetch_all(&mut runner).await?;
        assert_eq!(BTreeMap::from_iter(writes), case.writes, "{name}");
    }
    Ok(())
}

async fn log_in(
    unit: &UnitDatabase,
    worker: &str,
    options: &PgConnectOptions,
) -> Result<PgConnection, Box<dyn Error>> {
    let login = unit.create_login(&Process { worker: worker.to_owned(), incarnation: 1 }).await?;
    let options = options.clone().username(&login.user).password(login.password);
    // A step that waits for the other connection fails instead of hanging.
    Ok(options.options([("lock_timeout", "10s")]).connect().await?)
}

/// `I7` for an insert of event `e-0007`.
fn abbreviate(row: &AuditRow) -> String {
    let number = row.event.trim_start_matches("e-").trim_start_matches('0');
    format!("{}{number}", &row.operation[..1])
}
