//! Tests the reference workers' schema on a real PostgreSQL server: the privileges of their role,
//! and the audit of their `effects` table.

use ackproof::internals::ReadKind;
use sqlx::postgres::PgConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions, Executor};

use super::database::DatabaseServer;
use super::pins_from_env;

/// Checks rely on these tables, so a worker must not forge a timestamp or an audit row. Nor may it
/// look up earlier deliveries in the handling log.
#[tokio::test]
#[ignore = "needs a container engine"]
async fn a_worker_cannot_read_the_handling_log_set_timestamps_or_access_the_audit() {
    for pin in pins_from_env("ACKPROOF_LIVE_POSTGRES", "19") {
        let database = DatabaseServer::start(&pin).await;
        database.effects_db.create_worker_role().await.unwrap();
        database.effects_db.create_unit_schema("u1", "u1.", &[]).await.unwrap();
        let options = database.worker_url.parse::<PgConnectOptions>().unwrap();
        let mut worker = options.options([("search_path", "u1")]).connect().await.unwrap();
        for allowed in [
            "INSERT INTO handling_log (event_id, destination, payload, outcome) \
             VALUES ('e-0001', 'billing', '', 'done') RETURNING id",
            "INSERT INTO redrive_progress (redrive_id, event_id, position) \
             VALUES ('r', 'e-0001', '0') ON CONFLICT (redrive_id, event_id) DO NOTHING",
        ] {
            worker.execute(allowed).await.unwrap();
        }
        for denied in [
            "SELECT event_id FROM handling_log",
            "SELECT id FROM handling_log WHERE event_id = 'e-0001'",
            "INSERT INTO redrive_progress (redrive_id, event_id, position, republished_at) \
             VALUES ('r', 'e-0002', '0', now())",
            "UPDATE redrive_progress SET republished_at = now()",
            "DELETE FROM audit_batches",
            "SELECT 1 FROM audit_rows",
        ] {
            let error = worker.execute(denied).await.unwrap_err();
            assert!(error.to_string().contains("permission denied"), "{denied}: {error}");
        }
    }
}

#[tokio::test]
#[ignore = "needs a container engine"]
async fn batches_are_audited_row_by_row_in_commit_order() {
    let insert = "INSERT INTO effects (event_id, destination, entity, amount) \
                  SELECT 'e-000' || n, 'billing', 'k-1', n FROM generate_series";
    for pin in pins_from_env("ACKPROOF_LIVE_POSTGRES", "19") {
        let database = DatabaseServer::start(&pin).await;
        database.effects_db.create_worker_role().await.unwrap();
        let unit = database.effects_db.create_unit_schema("u1", "u1.", &[]).await.unwrap();
        let options = database.worker_url.parse::<PgConnectOptions>().unwrap();
        let options = options.options([("search_path", "u1")]);
        let mut workers = [options.connect().await.unwrap(), options.connect().await.unwrap()];
        for (worker, sql) in [
            (0, format!("BEGIN; {insert}(1, 3) n; DELETE FROM effects WHERE amount = 2")),
            (1, format!("{insert}(3, 4) n")),
            (1, format!("{insert}(1, 0) n")),
            (1, format!("BEGIN; {insert}(8, 9) n; ROLLBACK")),
            (0, format!("SAVEPOINT s; {insert}(6, 7) n; ROLLBACK TO s; {insert}(5, 5) n; COMMIT")),
        ] {
            workers[worker].execute(AssertSqlSafe(sql)).await.unwrap();
        }
        let mut rows = Vec::new();
        unit.stream_audit_rows(ReadKind::Final, |row| rows.push(row)).await.unwrap();
        // `I3` is an insert for event `e-0003`.
        let changes: Vec<String> =
            rows.iter().map(|row| format!("{}{}", &row.operation[..1], &row.event[5..])).collect();
        assert_eq!(changes, ["I3", "I4", "I1", "I2", "I3", "D2", "I5"]);
        assert!(rows.is_sorted_by(|earlier, later| earlier.audit_seq < later.audit_seq));
        assert!(rows[1].values.contains(r#""amount": 4"#), "{}", rows[1].values);
        for (event, count) in [("e-0001", 1), ("e-0002", 0), ("e-0003", 2), ("e-0005", 1)] {
            assert_eq!(unit.count_event_effects(event, "billing").await.unwrap(), count, "{event}");
        }
        assert_eq!(unit.count_all_effects().await.unwrap(), 5);
    }
}
