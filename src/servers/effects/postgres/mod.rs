//! The PostgreSQL database in which workers store their effects. This module creates a schema for
//! each unit, and reads its effects, audit table and sessions.
//!
//! The runner only observes the workers' rows, on its own connections that bypass the proxy.

pub(crate) mod audit;
mod commits;
pub(crate) mod databases;
pub(crate) mod dump;
pub(crate) mod handler_tables;
pub(crate) mod migrations;
pub(crate) mod outbox;
mod project;
pub(crate) mod queries;
pub(crate) mod replication;
mod restore;
mod seeds;
pub(crate) mod services;
pub(crate) mod snapshot;
pub(crate) mod source;
pub(crate) mod sql_script;
mod templates;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::TryStreamExt as _;
use sqlx::pool::PoolConnection;
use sqlx::postgres::{PgArguments, PgConnectOptions, PgPoolOptions, PgRow};
use sqlx::query::Query;
use sqlx::{AssertSqlSafe, ConnectOptions as _, Connection, PgPool, Postgres, Row};

use crate::evidence::event::Process;
use crate::host::containers::spec::{ServerAddresses, ServerSpec};
use crate::host::env::{EnvError, LockWait};
use crate::names::ServerKind;

const OWNER: &str = "ackproof";
const OWNER_PASSWORD: &str = "ackproof-owner";
pub(crate) const WORKER: &str = "ackproof_worker";
const WORKER_PASSWORD: &str = "ackproof-worker";
const DATABASE: &str = "ackproof";
const PORT: u16 = 5432;
const ROLES_SQL: &str = include_str!("../../../../fixtures/embedded/sql/roles.sql");
/// Run in each unit's schema, in this order.
const UNIT_SCHEMA_SQL: [&str; 4] = [
    include_str!("../../../../fixtures/embedded/sql/consumer.sql"),
    include_str!("../../../../fixtures/embedded/sql/handling.sql"),
    include_str!("../../../../fixtures/embedded/sql/snapshots.sql"),
    include_str!("../../../../fixtures/embedded/sql/audit.sql"),
];
/// How an audited change alters the number of rows: 1, 0 or -1.
const ROW_DELTA: &str = "((op = 'INSERT')::int - (op = 'DELETE')::int)";
/// Generous, because starting brokers can take all the CPU from the database.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// On an overloaded machine, one attempt can hang while the database serves other connections.
const CONNECT_ATTEMPTS: usize = 3;

/// The container for a PostgreSQL pin. It suits both the locally built and the official image.
/// `settings` are PostgreSQL parameters, and override the defaults here.
pub fn server_spec(
    pin: &str,
    settings: &BTreeMap<String, String>,
    addresses: ServerAddresses,
) -> ServerSpec {
    let data_path = String::from("/var/lib/postgresql/tooldata");
    let defaults = [
        // A killed process loses nothing without fsync. A loss of power turns it on again.
        "fsync=off",
        "max_connections=400",
        // A backend must notice a killed worker, or the final reads would wait for its statement.
        "client_connection_check_interval=500",
        "shared_buffers=16MB",
        // The log is saved, and the statement and details of an error quote the user's rows.
        "log_min_error_statement=panic",
        "log_error_verbosity=terse",
    ];
    let overrides = settings.iter().map(|(name, value)| format!("{name}={value}"));
    let mut command = vec![String::from("postgres")];
    // The last value of a parameter wins.
    for setting in defaults.into_iter().map(String::from).chain(overrides) {
        command.extend([String::from("-c"), setting]);
    }
    ServerSpec {
        kind: ServerKind::Postgres,
        pin: pin.to_owned(),
        local_image: format!("ackproof/postgres:{pin}"),
        upstream_image: format!("postgres:{pin}"),
        command,
        env: [
            ("POSTGRES_USER", OWNER.to_owned()),
            ("POSTGRES_PASSWORD", OWNER_PASSWORD.to_owned()),
            ("POSTGRES_DB", DATABASE.to_owned()),
            // A service can have any password.
            ("POSTGRES_HOST_AUTH_METHOD", String::from("trust")),
            // Versions cannot read each other's files, so each has its own directory.
            ("PGDATA", format!("{data_path}/{pin}")),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into(),
        ports: vec![(addresses.behind_link, PORT)],
        member: None,
        data_path,
        loses_power: false,
        full_disk: &["No space left on device"],
        contents: "$(readlink -f \"$(command -v postgres)\")",
        attest_command: None,
    }
}

/// The runner's connection pool for one PostgreSQL server.
#[derive(Debug, Clone)]
pub struct EffectsDatabase {
    pool: PgPool,
    /// Set if a Compose project has set the server up: the name of its main database.
    project_database: Arc<OnceLock<String>>,
    templates: Arc<templates::Templates>,
}

type PgQuery<'q> = Query<'q, Postgres, PgArguments>;

/// One unit's schema, in the shared database or in a dedicated one.
#[derive(Debug, Clone)]
pub struct UnitDatabase {
    pool: PgPool,
    schema: String,
    /// The start of the `application_name` or login of each of the unit's processes.
    prefix: String,
    dedicated: Option<DedicatedDatabase>,
    discovered: Arc<databases::Discovered>,
}

#[derive(Debug, Clone)]
struct DedicatedDatabase {
    name: String,
    /// Connects to the shared database, because a session cannot drop the one that it uses.
    server: EffectsDatabase,
    /// The service's name for it, unless it is the unit's main database.
    label: Option<String>,
}

impl EffectsDatabase {
    /// Creates a pool for the server on this local port. It connects on first use.
    pub fn connect_lazy(port: u16) -> Self {
        let options = PgConnectOptions::new_without_pgpass()
            .host("127.0.0.1")
            .port(port)
            .ssl_mode(sqlx::postgres::PgSslMode::Disable)
            .username(OWNER)
            .password(OWNER_PASSWORD)
            .database(DATABASE)
            .application_name("ackproof-observer")
            // A long read of a large table is expected, and needs no warning.
            .disable_statement_logging()
            // A scenario may turn off synchronous commits, but its tables must survive a crash.
            .options([("synchronous_commit", "on"), ("jit", "off")]);
        let pool = PgPoolOptions::new()
            .max_connections(16)
            .acquire_timeout(CONNECT_TIMEOUT)
            .connect_lazy_with(options);
        Self { pool, project_database: Arc::default(), templates: Arc::default() }
    }

    /// Tries one query. The temporary server that initialises a new container does not answer it.
    pub async fn probe_ready(&self) -> Result<(), EnvError> {
        self.fetch_one("SELECT 1", "the database is not responding").await.map(drop)
    }

    pub async fn version(&self) -> Result<String, EnvError> {
        let row = self.fetch_one("SHOW server_version", "cannot read the database version").await?;
        let text: String = row.get(0);
        // Debian appends its package version: `15.13 (Debian 15.13-0+deb12u1)`.
        Ok(text.split_whitespace().next().unwrap_or(&text).to_owned())
    }

    /// Creates the role that all workers share. Call it once per server.
    pub async fn create_worker_role(&self) -> Result<(), EnvError> {
        let message = "cannot create the worker role";
        self.execute(ROLES_SQL.to_owned(), message).await?;
        self.execute(format!("ALTER ROLE {WORKER} PASSWORD '{WORKER_PASSWORD}'"), message).await
    }

    /// Creates a unit's schema: the workers' tables, the audit table and an outbox per application.
    pub async fn create_unit_schema(
        &self,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<UnitDatabase, EnvError> {
        let message = format!("cannot create schema {schema}");
        let error = |e: sqlx::Error| EnvError::new(&message, e);
        let mut connection = acquire_with_retry(&self.pool).await.map_err(error)?;
        let mut transaction = connection.begin().await.map_err(error)?;
        let create_schema = format!("CREATE SCHEMA {schema}; SET LOCAL search_path = {schema};");
        for sql in std::iter::once(create_schema).chain(UNIT_SCHEMA_SQL.map(String::from)) {
            sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut *transaction).await.map_err(error)?;
        }
        outbox::create_tables(&mut transaction, applications).await.map_err(error)?;
        transaction.commit().await.map_err(error)?;
        Ok(UnitDatabase {
            pool: self.pool.clone(),
            schema: schema.to_owned(),
            prefix: prefix.to_owned(),
            dedicated: None,
            discovered: Arc::default(),
        })
    }

    async fn fetch_one(&self, sql: &'static str, error_message: &str) -> Result<PgRow, EnvError> {
        sqlx::query(sql).fetch_one(&self.pool).await.map_err(|e| EnvError::new(error_message, e))
    }

    async fn execute(&self, sql: String, error_message: &str) -> Result<(), EnvError> {
        let outcome = sqlx::raw_sql(AssertSqlSafe(sql)).execute(&self.pool).await;
        outcome.map(drop).map_err(|e| EnvError::new(error_message, e))
    }
}

async fn acquire_with_retry(pool: &PgPool) -> sqlx::Result<PoolConnection<Postgres>> {
    let mut attempts = 1;
    loop {
        match pool.acquire().await {
            Err(sqlx::Error::PoolTimedOut) if attempts < CONNECT_ATTEMPTS => attempts += 1,
            outcome => return outcome,
        }
    }
}

impl UnitDatabase {
    /// The workers' role has no access to the audit table.
    pub(crate) fn worker_url(&self, proxy_port: u16) -> String {
        let database = self.database_name();
        format!("postgres://{WORKER}:{WORKER_PASSWORD}@127.0.0.1:{proxy_port}/{database}")
    }

    pub fn schema(&self) -> &str {
        &self.schema
    }

    /// Counts an event's committed effects for a destination: inserted rows minus deleted ones.
    /// A service's effect can also be an update or a delete, so each of its transactions counts.
    pub async fn count_event_effects(
        &self,
        event: &str,
        destination: &str,
    ) -> Result<u64, EnvError> {
        let sql = format!(
            "SELECT greatest(sum({ROW_DELTA}), \
                 count(DISTINCT txid) FILTER (WHERE target IS NOT NULL)) \
             FROM {}.audit_rows WHERE event_id = $1 AND destination = $2 \
             AND left(entry_event_id, 64) IN (left($1, 64), '')",
            self.schema
        );
        let mut count = 0;
        for database in self.all_databases() {
            let query = sqlx::query(AssertSqlSafe(sql.clone())).bind(event).bind(destination);
            count += database.fetch_count(query.persistent(false), "count effects").await?;
        }
        Ok(count)
    }

    /// Counts the unit's committed effects: inserted rows minus deleted ones, and at least one for
    /// each event for which a service has changed a row.
    pub async fn count_all_effects(&self) -> Result<u64, EnvError> {
        self.update_effect_count(&mut audit::EffectCounter::default()).await
    }

    /// Measures the lookup of whether an event has been processed. Returns the number of pages that
    /// it reads, and the number of rows in the processing logs.
    pub(crate) async fn measure_lookup(
        &self,
        event: &str,
        destination: &str,
    ) -> Result<(u64, u64), EnvError> {
        let error = |e: sqlx::Error| self.error("run EXPLAIN on a lookup", &e);
        let schema = &self.schema;
        let mut transaction = self.pool.begin().await.map_err(error)?;
        // Otherwise a small table would be scanned, and a vacuumed one read from its index alone.
        let force_index_scan = "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; \
                                SET LOCAL enable_indexonlyscan = off";
        sqlx::raw_sql(force_index_scan).execute(&mut *transaction).await.map_err(error)?;
        let count_query = sqlx::query(AssertSqlSafe(format!(
            "SELECT (SELECT count(*) FROM {schema}.handling_log), \
             (SELECT count(*) FROM {schema}.merged_log)"
        )));
        let counts = count_query.fetch_one(&mut *transaction).await.map_err(error)?;
        let handling_log_rows = unsigned(counts.get(0));
        let merged_log_rows = unsigned(counts.get(1));
        let table = if merged_log_rows > 0 { "merged_log" } else { "handled" };
        let explain = format!(
            "EXPLAIN (ANALYZE, BUFFERS, TIMING off) SELECT event_id FROM {schema}.{table} \
             WHERE event_id = $1 AND destination = $2"
        );
        let mut pages = 0;
        // The first execution also reads the table's metadata, so only the second one counts.
        for _ in 0..2 {
            let query = sqlx::query(AssertSqlSafe(explain.clone())).bind(event).bind(destination);
            let plan = query.fetch_all(&mut *transaction).await.map_err(error)?;
            pages = pages_accessed(plan.iter().map(|line| line.get(0)));
        }
        Ok((pages, handling_log_rows + merged_log_rows))
    }

    /// Counts the distinct events that a redriver has recorded as republished.
    pub(crate) async fn count_redriven_events(&self) -> Result<u64, EnvError> {
        let sql = format!("SELECT count(DISTINCT event_id) FROM {}.redrive_progress", self.schema);
        self.fetch_count(sqlx::query(AssertSqlSafe(sql)), "count redriven dead letters").await
    }

    /// The unit's workers that wait for each other's locks, according to PostgreSQL.
    pub(crate) async fn lock_waits(&self) -> Result<Vec<LockWait>, EnvError> {
        let sql = "SELECT w.application_name, b.application_name \
                   FROM pg_stat_activity w, unnest(pg_blocking_pids(w.pid)) AS p(pid) \
                   JOIN pg_stat_activity b ON b.pid = p.pid \
                   WHERE starts_with(w.application_name, $1) AND w.wait_event_type = 'Lock'";
        let rows = self.fetch(sqlx::query(sql).bind(&self.prefix), "list lock waits").await?;
        Ok(rows
            .iter()
            .filter_map(|row| {
                let waiter = self.parse_process(&row.get::<String, _>(0))?;
                let blocker = self.parse_process(&row.get::<String, _>(1))?;
                Some(LockWait { waiter, blocker })
            })
            .collect())
    }

    /// Counts the backends that still serve the unit's workers.
    pub(crate) async fn count_backends(&self) -> Result<u32, EnvError> {
        let sql = "SELECT count(*) FROM pg_stat_activity \
                   WHERE starts_with(application_name, $1) OR starts_with(usename::text, $1) \
                   OR datname = ANY($2) AND usename <> current_user AND client_port > 0";
        let query = sqlx::query(sql).bind(&self.prefix).bind(self.dedicated_names());
        let count = self.fetch_count(query, "count backends").await?;
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    }

    /// Drops the unit's dedicated databases, or its schemas in the shared one.
    pub async fn remove(&self) -> Result<(), EnvError> {
        if let Some(DedicatedDatabase { server, .. }) = &self.dedicated {
            for database in self.all_databases() {
                database.pool.close().await;
                // A project's server is reset as a whole.
                if !self.is_of_project() {
                    server.drop_database(database.database_name()).await?;
                }
            }
            return Ok(());
        }
        let service_schema = self.service_schema();
        let sql = format!("DROP SCHEMA IF EXISTS {}, {service_schema} CASCADE", self.schema);
        self.execute(sql, "drop the schema").await
    }

    async fn execute(&self, sql: String, purpose: &str) -> Result<(), EnvError> {
        let outcome = sqlx::raw_sql(AssertSqlSafe(sql)).execute(&self.pool).await;
        outcome.map(drop).map_err(|e| self.error(purpose, &e))
    }

    async fn fetch(&self, query: PgQuery<'_>, purpose: &str) -> Result<Vec<PgRow>, EnvError> {
        let error = |e: sqlx::Error| self.error(purpose, &e);
        let mut connection = acquire_with_retry(&self.pool).await.map_err(error)?;
        query.fetch_all(&mut *connection).await.map_err(error)
    }

    async fn fetch_sql(&self, sql: String, purpose: &str) -> Result<Vec<PgRow>, EnvError> {
        self.fetch(sqlx::query(AssertSqlSafe(sql)), purpose).await
    }

    async fn fetch_count(&self, query: PgQuery<'_>, purpose: &str) -> Result<u64, EnvError> {
        let rows = self.fetch(query, purpose).await?;
        Ok(rows.first().map_or(0, |row| unsigned(row.get::<i64, _>(0))))
    }

    /// Passes each row to `sink` as it arrives.
    async fn stream(
        &self,
        sql: String,
        purpose: &str,
        mut sink: impl FnMut(PgRow) + Send,
    ) -> Result<(), EnvError> {
        let error = |e: sqlx::Error| self.error(purpose, &e);
        let mut connection = acquire_with_retry(&self.pool).await.map_err(error)?;
        let mut rows = sqlx::query::<Postgres>(AssertSqlSafe(sql)).fetch(&mut *connection);
        while let Some(row) = rows.try_next().await.map_err(error)? {
            sink(row);
        }
        Ok(())
    }

    fn error(&self, purpose: &str, error: &sqlx::Error) -> EnvError {
        EnvError::new(format!("database schema {}: cannot {purpose}", self.schema), error)
    }

    /// Turns `u03.consumer-1/2` into `consumer-1/2`.
    fn without_unit_prefix(&self, application: String) -> String {
        application.strip_prefix(&self.prefix).map(str::to_owned).unwrap_or(application)
    }

    fn parse_process(&self, application: &str) -> Option<Process> {
        let (worker, incarnation) = application.strip_prefix(&self.prefix)?.rsplit_once('/')?;
        Some(Process { worker: worker.to_owned(), incarnation: incarnation.parse().ok()? })
    }
}

/// Adds up the buffer hits and reads of a query plan. Its first `Buffers` line has the totals.
fn pages_accessed(plan: impl Iterator<Item = String>) -> u64 {
    let parse_pages = |field: &str| {
        let number = field.strip_prefix("hit=").or_else(|| field.strip_prefix("read="))?;
        number.parse::<u64>().ok()
    };
    for line in plan {
        if let Some(fields) = line.trim().strip_prefix("Buffers: shared ") {
            return fields.split(' ').filter_map(parse_pages).sum();
        }
    }
    0
}

fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn unsigned(value: i64) -> u64 {
    u64::try_from(value).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::time::Duration;

    use sqlx::postgres::PgPoolOptions;

    use super::{CONNECT_ATTEMPTS, acquire_with_retry, pages_accessed};

    #[tokio::test]
    async fn connect_timeouts_are_retried_a_limited_number_of_times() {
        let silent_server = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = silent_server.local_addr().expect("an address").port();
        let accept_thread = std::thread::spawn(move || {
            let connections = silent_server.incoming().take(CONNECT_ATTEMPTS);
            connections.filter_map(Result::ok).collect::<Vec<_>>()
        });
        let pool = PgPoolOptions::new()
            .acquire_timeout(Duration::from_millis(50))
            .connect_lazy(&format!("postgres://nobody@127.0.0.1:{port}/none"))
            .expect("a pool");
        let error = acquire_with_retry(&pool).await.expect_err("the server never responds");
        assert!(matches!(error, sqlx::Error::PoolTimedOut), "{error}");
        assert_eq!(accept_thread.join().expect("accepted").len(), CONNECT_ATTEMPTS);
    }

    #[test]
    fn pages_are_read_from_the_first_buffers_line() {
        let plan = [
            "Index Scan using handled_pkey on handled (actual rows=1 loops=1)",
            "  Buffers: shared hit=2 read=1 dirtied=4",
            "Planning:",
            "  Buffers: shared hit=90",
        ];
        assert_eq!(pages_accessed(plan.into_iter().map(String::from)), 3);
        assert_eq!(pages_accessed(std::iter::empty()), 0);
    }
}
