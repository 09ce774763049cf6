//! The ledger: the Postgres database behind the workers, as the runner reads it from outside.
//! A unit's schema comes in; effects, inbox rows, audit trail and blocked backends come out.
//! It must never write a domain row, and never use a connection that a worker could have touched.

pub(crate) mod audit;
pub mod moving;
pub mod outbox;
pub mod programs;
pub(crate) mod script;
mod state;
pub(crate) mod tables;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use sqlx::pool::PoolConnection;
use sqlx::postgres::{PgArguments, PgConnectOptions, PgPoolOptions, PgRow};
use sqlx::query::Query;
use sqlx::{AssertSqlSafe, ConnectOptions as _, Connection, PgPool, Postgres, Row};

use super::container::{Addresses, ServerSpec};
use super::{BlockedPair, EnvError};
use crate::evidence::event::{AuditRow, Process, ReadWhy};
use crate::names::ServerKind;

const OWNER: &str = "ackproof";
const OWNER_PASSWORD: &str = "ackproof-owner";
const WORKER: &str = "ackproof_worker";
const WORKER_PASSWORD: &str = "ackproof-worker";
const DATABASE: &str = "ackproof";
const PORT: u16 = 5432;
const ROLES: &str = include_str!("../../fixtures/schema/roles.sql");
const TABLES: &str = include_str!("../../fixtures/schema/consumer.sql");
const HANDLING: &str = include_str!("../../fixtures/schema/handling.sql");
const SNAPSHOTS: &str = include_str!("../../fixtures/schema/snapshots.sql");
const AUDIT: &str = include_str!("../../fixtures/schema/audit.sql");
/// What one change adds to the rows that were inserted and not deleted again.
const STANDING: &str = "((op = 'INSERT')::int - (op = 'DELETE')::int)";
/// A connection may take its time, where servers that boot leave no core to the database.
const TO_CONNECT: Duration = Duration::from_secs(15);
/// On a machine without a free core a try may not come back, while the database answers others;
/// after this many it is in trouble.
const TRIES_TO_CONNECT: usize = 3;

/// The container of a Postgres pin; images built here and the official one take the same.
/// `settings` are by the database's own names; they replace the fast defaults.
pub fn server_spec(
    pin: &str,
    settings: &BTreeMap<String, String>,
    addresses: Addresses,
) -> ServerSpec {
    let data = String::from("/var/lib/postgresql/tooldata");
    let setting = |text: &str| [String::from("-c"), text.to_owned()];
    let mut command = vec![String::from("postgres")];
    // A killed process loses nothing without fsync; only a lost machine would. A worker's death
    // must be noticed by its backend, or the final reads would wait for a statement nobody reads.
    for text in [
        "fsync=off",
        "max_connections=400",
        "client_connection_check_interval=500",
        "shared_buffers=16MB",
    ] {
        command.extend(setting(text));
    }
    // Of two values for one name the last counts.
    for (name, value) in settings {
        command.extend(setting(&format!("{name}={value}")));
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
            // The default makes a client hash its password 4,096 times, which takes one that is not
            // optimized seconds on a busy machine: 30 s and more were seen.
            ("POSTGRES_HOST_AUTH_METHOD", String::from("password")),
            // No version reads the files of another one: each has its own beside them.
            ("PGDATA", format!("{data}/{pin}")),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into(),
        ports: vec![(addresses.behind_link, PORT)],
        seat: None,
        data_path: data,
        full_disk: &["No space left on device"],
        contents: "$(readlink -f \"$(command -v postgres)\")",
        attest_command: None,
    }
}

/// The observer's own connections to one database server, never through a link.
#[derive(Debug, Clone)]
pub struct Ledger {
    pool: PgPool,
}

/// A statement with what is bound to it.
type Question<'q> = Query<'q, Postgres, PgArguments>;

/// One unit's schema in the ledger.
#[derive(Debug, Clone)]
pub struct UnitLedger {
    pool: PgPool,
    schema: String,
    /// What every `application_name` of the unit's workers starts with.
    prefix: String,
    /// The unit's own database, if it has one, and connections from which to drop it.
    database: Option<(String, PgPool)>,
}

impl Ledger {
    /// Makes a pool for the server at this port; connects lazily.
    pub fn at(port: u16) -> Self {
        let options = PgConnectOptions::new_without_pgpass()
            .host("127.0.0.1")
            .port(port)
            .username(OWNER)
            .password(OWNER_PASSWORD)
            .database(DATABASE)
            .application_name("ackproof-observer")
            // A long read of a large table is expected, and needs no warning.
            .disable_statement_logging()
            // A story may let others commit to memory alone; the unit's tables are to outlive that.
            .options([("synchronous_commit", "on"), ("jit", "off")]);
        let pool = PgPoolOptions::new()
            .max_connections(16)
            .acquire_timeout(TO_CONNECT)
            .connect_lazy_with(options);
        Self { pool }
    }

    /// One try to be answered by the real server (not the one of a first start's set-up).
    ///
    /// # Errors
    /// When no query is answered.
    pub async fn probe_ready(&self) -> Result<(), EnvError> {
        sqlx::query("SELECT 1")
            .execute(&self.pool)
            .await
            .map(drop)
            .map_err(|e| EnvError::new("the database is not responding", e))
    }

    /// The version that the server answers.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn version(&self) -> Result<String, EnvError> {
        let row = sqlx::query("SHOW server_version")
            .fetch_one(&self.pool)
            .await
            .map_err(|e| EnvError::new("cannot read the database version", e))?;
        let text: String = row.get(0);
        // Debian appends its package version: `15.13 (Debian 15.13-0+deb12u1)`.
        Ok(text.split_whitespace().next().unwrap_or(&text).to_owned())
    }

    /// Creates the role of all workers; done once a server.
    ///
    /// # Errors
    /// When the database refuses.
    pub async fn prepare(&self) -> Result<(), EnvError> {
        let error = |e| EnvError::new("cannot create the worker role", e);
        sqlx::raw_sql(ROLES).execute(&self.pool).await.map_err(error)?;
        let password = format!("ALTER ROLE {WORKER} PASSWORD '{WORKER_PASSWORD}'");
        sqlx::raw_sql(AssertSqlSafe(password)).execute(&self.pool).await.map_err(error)?;
        Ok(())
    }

    /// Creates a unit's schema with domain tables, the runner-owned audit trail, and an outbox for
    /// each application.
    ///
    /// # Errors
    /// When the database refuses (for example because it is full).
    pub async fn unit(
        &self,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<UnitLedger, EnvError> {
        let what = format!("cannot create schema {schema}");
        let error = |e: sqlx::Error| EnvError::new(&what, e);
        let mut session = session(&self.pool).await.map_err(error)?;
        let mut transaction = session.begin().await.map_err(error)?;
        let script = format!("CREATE SCHEMA {schema}; SET LOCAL search_path = {schema};");
        let parts = [TABLES, HANDLING, SNAPSHOTS, AUDIT].map(String::from);
        for sql in std::iter::once(script).chain(parts) {
            sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut *transaction).await.map_err(error)?;
        }
        outbox::create(&mut transaction, applications).await.map_err(error)?;
        transaction.commit().await.map_err(error)?;
        Ok(UnitLedger {
            pool: self.pool.clone(),
            schema: schema.to_owned(),
            prefix: prefix.to_owned(),
            database: None,
        })
    }

    /// Closes all connections.
    pub async fn close(&self) {
        self.pool.close().await;
    }
}

/// A connection of the pool; asked for again where a try does not come back.
async fn session(pool: &PgPool) -> sqlx::Result<PoolConnection<Postgres>> {
    let mut tries = 1;
    loop {
        match pool.acquire().await {
            Err(sqlx::Error::PoolTimedOut) if tries < TRIES_TO_CONNECT => tries += 1,
            outcome => return outcome,
        }
    }
}

/// Where workers reach the database: the link, with the role that has no right on the audit trail.
pub fn worker_url(link: u16) -> String {
    format!("postgres://{WORKER}:{WORKER_PASSWORD}@127.0.0.1:{link}/{DATABASE}")
}

impl UnitLedger {
    pub(crate) fn worker_url(&self, link: u16) -> String {
        format!("postgres://{WORKER}:{WORKER_PASSWORD}@127.0.0.1:{link}/{}", self.database())
    }

    /// Name of the schema that the unit's workers use.
    pub fn schema(&self) -> &str {
        &self.schema
    }

    /// The committed effects of an event for a destination: rows inserted and not deleted again.
    /// A program's effect can also be an update or a delete, so each of its transactions counts.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn effects(&self, event: &str, destination: &str) -> Result<u64, EnvError> {
        let sql = format!(
            "SELECT greatest(sum({STANDING}), \
                 count(DISTINCT txid) FILTER (WHERE target IS NOT NULL)) \
             FROM {}.audit_rows WHERE event_id = $1 AND destination = $2 \
             AND left(entry_event_id, 64) IN (left($1, 64), '')",
            self.schema
        );
        let question = sqlx::query(AssertSqlSafe(sql)).bind(event).bind(destination);
        self.count(question.persistent(false), "count effects").await
    }

    /// The committed effects of the whole unit: rows inserted and not deleted again, and at least
    /// one for each event for which a program has changed a row.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn effects_in_all(&self) -> Result<u64, EnvError> {
        self.count_effects(&mut audit::EffectCount::default()).await
    }

    /// Pages that the database reads to find out whether an event was handled, in the table where
    /// the destination remembers that, and the rows in the log of all handlings.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn look_up(&self, event: &str, destination: &str) -> Result<(u64, u64), EnvError> {
        let error = |e: sqlx::Error| self.error("run EXPLAIN on a lookup", &e);
        let schema = &self.schema;
        let mut session = self.pool.begin().await.map_err(error)?;
        // A small table would be read from end to end, and a clean one without its rows.
        let plain = "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; \
                     SET LOCAL enable_indexonlyscan = off";
        sqlx::raw_sql(plain).execute(&mut *session).await.map_err(error)?;
        let log = format!(
            "SELECT (SELECT count(*) FROM {schema}.handling_log), \
             (SELECT count(*) FROM {schema}.merged_log)"
        );
        let log = sqlx::query(AssertSqlSafe(log)).fetch_one(&mut *session).await.map_err(error)?;
        let (apart, merged) = (unsigned(log.get(0)), unsigned(log.get(1)));
        let table = if merged > 0 { "merged_log" } else { "handled" };
        let question = format!(
            "EXPLAIN (ANALYZE, BUFFERS, TIMING off) SELECT event_id FROM {schema}.{table} \
             WHERE event_id = $1 AND destination = $2"
        );
        let mut pages = 0;
        // The first time it reads about the table as well.
        for _ in 0..2 {
            let plan = sqlx::query(AssertSqlSafe(question.clone())).bind(event).bind(destination);
            let plan = plan.fetch_all(&mut *session).await.map_err(error)?;
            pages = pages_of(plan.iter().map(|line| line.get(0)));
        }
        Ok((pages, apart + merged))
    }

    /// The audit trail of the effects in its own order.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn audit(&self, why: ReadWhy) -> Result<Vec<AuditRow>, EnvError> {
        let mut rows = Vec::new();
        self.stream_audit(why, |row| rows.push(row)).await?;
        Ok(rows)
    }

    /// How many distinct events a redriver has recorded as republished.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn redriven(&self) -> Result<u64, EnvError> {
        let sql = format!("SELECT count(DISTINCT event_id) FROM {}.redrive_progress", self.schema);
        self.count(sqlx::query(AssertSqlSafe(sql)), "count redriven dead letters").await
    }

    /// Backends of this unit's workers that wait for each other, by the database's own word.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn blocked(&self) -> Result<Vec<BlockedPair>, EnvError> {
        let sql = "SELECT w.application_name, b.application_name \
                   FROM pg_stat_activity w, unnest(pg_blocking_pids(w.pid)) AS p(pid) \
                   JOIN pg_stat_activity b ON b.pid = p.pid \
                   WHERE starts_with(w.application_name, $1) AND w.wait_event_type = 'Lock'";
        let rows = self.ask(sqlx::query(sql).bind(&self.prefix), "list lock waits").await?;
        Ok(rows
            .iter()
            .filter_map(|row| {
                let waiter = self.process(&row.get::<String, _>(0))?;
                let blocker = self.process(&row.get::<String, _>(1))?;
                Some(BlockedPair { waiter, blocker })
            })
            .collect())
    }

    /// Backends that still serve this unit's workers.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn backends(&self) -> Result<u32, EnvError> {
        let sql = "SELECT count(*) FROM pg_stat_activity \
                   WHERE starts_with(application_name, $1) OR starts_with(usename::text, $1) \
                   OR datname = $2 AND usename <> current_user";
        let own = self.database.as_ref().map(|(name, _)| name);
        let left =
            self.count(sqlx::query(sql).bind(&self.prefix).bind(own), "count backends").await?;
        Ok(u32::try_from(left).unwrap_or(u32::MAX))
    }

    /// Drops the schema with everything in it.
    ///
    /// # Errors
    /// When the database refuses.
    pub async fn remove(&self) -> Result<(), EnvError> {
        if let Some((name, server)) = &self.database {
            self.pool.close().await;
            let sql = format!("DROP DATABASE {} WITH (FORCE)", programs::identifier(name));
            let dropped = sqlx::raw_sql(AssertSqlSafe(sql)).execute(server).await;
            return dropped.map(drop).map_err(|e| self.error("drop the database", &e));
        }
        let sql = format!("DROP SCHEMA IF EXISTS {}, {} CASCADE", self.schema, self.programs());
        sqlx::raw_sql(AssertSqlSafe(sql))
            .execute(&self.pool)
            .await
            .map(drop)
            .map_err(|e| self.error("drop the schema", &e))
    }

    async fn rows(&self, sql: String, what: &str) -> Result<Vec<PgRow>, EnvError> {
        self.ask(sqlx::query(AssertSqlSafe(sql)), what).await
    }

    /// Passes each row to `sink` as it arrives.
    async fn stream(
        &self,
        sql: String,
        what: &str,
        mut sink: impl FnMut(PgRow) + Send,
    ) -> Result<(), EnvError> {
        let error = |e: sqlx::Error| self.error(what, &e);
        let mut session = session(&self.pool).await.map_err(error)?;
        let mut rows = sqlx::query::<Postgres>(AssertSqlSafe(sql)).fetch(&mut *session);
        while let Some(row) = rows.try_next().await.map_err(error)? {
            sink(row);
        }
        Ok(())
    }

    /// The number in the first column of the first row.
    async fn count(&self, question: Question<'_>, what: &str) -> Result<u64, EnvError> {
        let rows = self.ask(question, what).await?;
        Ok(rows.first().map_or(0, |row| unsigned(row.get::<i64, _>(0))))
    }

    async fn ask(&self, question: Question<'_>, what: &str) -> Result<Vec<PgRow>, EnvError> {
        let error = |e: sqlx::Error| self.error(what, &e);
        let mut session = session(&self.pool).await.map_err(error)?;
        question.fetch_all(&mut *session).await.map_err(error)
    }

    fn error(&self, what: &str, error: &sqlx::Error) -> EnvError {
        EnvError::new(format!("database schema {}: cannot {what}", self.schema), error)
    }

    /// `u03.consumer-1/2` without the unit's prefix.
    fn own_name(&self, application: String) -> String {
        application.strip_prefix(&self.prefix).map(str::to_owned).unwrap_or(application)
    }

    fn process(&self, application: &str) -> Option<Process> {
        let (worker, incarnation) = application.strip_prefix(&self.prefix)?.rsplit_once('/')?;
        Some(Process { worker: worker.to_owned(), incarnation: incarnation.parse().ok()? })
    }
}

/// Pages, found in memory or not, by the first line of a plan that counts them: that of the whole.
fn pages_of(plan: impl Iterator<Item = String>) -> u64 {
    let mut counted = plan.filter_map(|line| {
        let counts = line.trim().strip_prefix("Buffers: shared ")?.to_owned();
        let read = |part: &str| {
            let number = part.strip_prefix("hit=").or_else(|| part.strip_prefix("read="))?;
            number.parse::<u64>().ok()
        };
        Some(counts.split(' ').filter_map(read).sum())
    });
    counted.next().unwrap_or(0)
}

fn unsigned(value: i64) -> u64 {
    u64::try_from(value).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::time::Duration;

    use sqlx::postgres::PgPoolOptions;

    use super::{TRIES_TO_CONNECT, pages_of, session};

    #[tokio::test]
    async fn a_connection_that_does_not_come_back_is_asked_for_again_but_not_for_ever() {
        let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = silent.local_addr().expect("an address").port();
        let came = std::thread::spawn(move || {
            silent.incoming().take(TRIES_TO_CONNECT).filter_map(Result::ok).collect::<Vec<_>>()
        });
        let pool = PgPoolOptions::new()
            .acquire_timeout(Duration::from_millis(50))
            .connect_lazy(&format!("postgres://nobody@127.0.0.1:{port}/none"));
        let error = session(&pool.expect("a pool")).await.expect_err("nobody answers");
        assert!(matches!(error, sqlx::Error::PoolTimedOut), "{error}");
        assert_eq!(came.join().expect("listened").len(), TRIES_TO_CONNECT);
    }

    #[test]
    fn pages_are_those_of_the_whole_plan() {
        let plan = [
            "Index Scan using handled_pkey on handled (actual rows=1 loops=1)",
            "  Buffers: shared hit=2 read=1 dirtied=4",
            "Planning:",
            "  Buffers: shared hit=90",
        ];
        assert_eq!(pages_of(plan.into_iter().map(String::from)), 3);
        assert_eq!(pages_of(std::iter::empty()), 0);
    }
}
