//! Sets up the database of unmodified services: its owner role, schema, logins and audit triggers.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use serde::Serialize;
use serde_json::json;
use sqlx::postgres::{PgDatabaseError, PgErrorPosition, PgPoolOptions};
use sqlx::{AssertSqlSafe, Connection, PgConnection, Row as _};

use super::sql_script::{SqlScript, Statement};
use super::{
    CONNECT_TIMEOUT, DATABASE, DedicatedDatabase, EffectsDatabase, UnitDatabase, WORKER_PASSWORD,
    acquire_with_retry, migrations, quote_identifier,
};
use crate::evidence::event::Process;
use crate::evidence::secrets::redact_log;
use crate::host::env::EnvError;

/// Installed in the unit's schema, in this order, when the first service needs it.
const SERVICE_AUDIT_SQL: [&str; 5] = [
    include_str!("../../../../fixtures/embedded/sql/service_audit.sql"),
    include_str!("../../../../fixtures/embedded/sql/programs.sql"),
    include_str!("../../../../fixtures/embedded/sql/effect_tables.sql"),
    include_str!("../../../../fixtures/embedded/sql/state.sql"),
    include_str!("../../../../fixtures/embedded/sql/seeds.sql"),
];

/// The tables in which one service stores its effects.
pub(crate) struct EffectTables<'a> {
    pub(crate) worker: &'a str,
    /// The event id column of each table.
    pub(crate) effects: &'a BTreeMap<String, String>,
    pub(crate) destination: &'a str,
}

/// An item of the `effects` argument of the SQL function `watch`.
#[derive(Serialize)]
pub(super) struct EffectEntry {
    /// Without its incarnation.
    login: String,
    pub(super) table: String,
    column: String,
    destination: String,
}

/// The database credentials of one service process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceLogin {
    pub user: String,
    pub password: &'static str,
}

impl EffectsDatabase {
    /// Like [`Self::create_unit_schema`], in a new database.
    pub async fn create_unit_database(
        &self,
        database: &str,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<UnitDatabase, EnvError> {
        let name = quote_identifier(database);
        let message = format!("cannot create database {database}");
        // A fixed name may be `postgres`, which every server has.
        self.drop_database(database).await?;
        self.execute(format!("CREATE DATABASE {name}"), &message).await?;
        self.open_unit_database(database, schema, prefix, applications).await
    }

    /// Like [`Self::create_unit_schema`], in an existing database that no other unit uses.
    pub(super) async fn open_unit_database(
        &self,
        database: &str,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<UnitDatabase, EnvError> {
        let options = (*self.pool.connect_options()).clone().database(database);
        let pool_options = PgPoolOptions::new().max_connections(3).acquire_timeout(CONNECT_TIMEOUT);
        let new_database = Self { pool: pool_options.connect_lazy_with(options), ..self.clone() };
        let mut unit = new_database.create_unit_schema(schema, prefix, applications).await?;
        let name = database.to_owned();
        unit.dedicated = Some(DedicatedDatabase { name, server: self.clone(), label: None });
        Ok(unit)
    }
}

impl UnitDatabase {
    /// Runs a service's schema script, then audits the tables in `effects`, which maps each table
    /// to its event id column. Fails if one of those tables or columns does not exist.
    pub async fn create_audited_tables(
        &self,
        script: &str,
        effects: &BTreeMap<String, String>,
        destination: &str,
    ) -> Result<(), EnvError> {
        let script = SqlScript::parse("schema", script).map_err(|e| EnvError::new("schema", e))?;
        self.begin_setup().await?;
        self.run_script(&script).await?;
        self.end_setup().await?;
        self.start_auditing(&[EffectTables { worker: "", effects, destination }], None).await
    }

    /// Applies a schema file or migrations folder, without auditing its tables.
    pub async fn create_tables_from(&self, path: &str) -> Result<(), EnvError> {
        let schema = migrations::read(path).map_err(|e| EnvError::new("schema", e))?;
        self.begin_setup().await?;
        for script in &schema.scripts {
            self.run_script(script).await?;
        }
        self.note_schema(path);
        self.end_setup().await
    }

    pub(super) async fn role_exists(&self, role: &str, purpose: &str) -> Result<bool, EnvError> {
        let query = sqlx::query("SELECT count(*) FROM pg_roles WHERE rolname = $1").bind(role);
        Ok(self.fetch_count(query, purpose).await? > 0)
    }

    /// Creates the role that owns the services' tables, unless it exists. It has the same name as
    /// the unit's schema. On a project's server it is a superuser, as POSTGRES_USER is.
    pub(super) async fn create_owner(&self) -> Result<(), EnvError> {
        let owner = &self.schema;
        if self.role_exists(owner, "find the owner role").await? {
            return Ok(());
        }
        let rights = if self.is_of_project() { "SUPERUSER" } else { "REPLICATION" };
        let sql = format!("CREATE ROLE {owner} {rights}; {}", self.service_audit_sql());
        self.execute(sql, "create the owner role").await
    }

    /// Gives this database to the owner, and installs the audit functions. As one query, these
    /// statements are one transaction.
    pub(super) fn service_audit_sql(&self) -> String {
        let owner = &self.schema;
        let grant_ownership = match &self.dedicated {
            Some(_) if self.is_of_project() => String::new(),
            Some(database) => {
                format!("ALTER DATABASE {} OWNER TO {owner}", quote_identifier(&database.name))
            }
            None => format!("CREATE SCHEMA {} AUTHORIZATION {owner}", self.service_schema()),
        };
        // Functions keep this path. Unless `pg_temp` is last, a service's temporary tables would
        // hide the audit tables.
        let set_path = format!("SET LOCAL search_path = {owner}, pg_temp");
        format!("{grant_ownership}; {set_path}; {}", SERVICE_AUDIT_SQL.concat())
    }

    pub(super) async fn is_owner_superuser(&self) -> Result<bool, EnvError> {
        let sql = "SELECT count(*) FROM pg_roles WHERE rolname = $1 AND rolsuper";
        Ok(self.fetch_count(sqlx::query(sql).bind(&self.schema), "find the owner role").await? > 0)
    }

    /// The owner is a superuser until [`Self::end_setup`], so that it can create any extension.
    pub(crate) async fn begin_setup(&self) -> Result<(), EnvError> {
        if self.is_of_project() {
            return Ok(());
        }
        self.create_owner().await?;
        self.execute(format!("ALTER ROLE {} SUPERUSER", self.schema), "begin the set-up").await
    }

    pub(crate) async fn end_setup(&self) -> Result<(), EnvError> {
        if self.is_of_project() {
            return Ok(());
        }
        self.execute(format!("ALTER ROLE {} NOSUPERUSER", self.schema), "end the set-up").await
    }

    /// Runs a script as the owner. An error names the file and line.
    pub(crate) async fn run_script(&self, script: &SqlScript) -> Result<(), EnvError> {
        let error = |e: sqlx::Error| self.error(&format!("run {}", script.file), &e);
        // A script can change any session setting, so this connection never returns to the pool.
        let mut connection = acquire_with_retry(&self.pool).await.map_err(error)?.detach();
        let set_role = format!(
            "SET ROLE {}; SET search_path = {}; SET client_min_messages = error",
            self.schema,
            self.service_schema()
        );
        sqlx::raw_sql(AssertSqlSafe(set_role)).execute(&mut connection).await.map_err(error)?;
        // A column that is seeded with `random()` would vary between runs, and not be compared.
        let set_seed = sqlx::query("SELECT setseed(hashtext($1) / 2147483648.0)");
        set_seed.bind(&script.file).execute(&mut connection).await.map_err(error)?;
        for statement in &script.statements {
            if let Err(e) = run_statement(&mut connection, statement).await {
                if script.is_optional && e.as_database_error().is_some() {
                    warn_of_failed_script(&script.file, statement.line);
                    // Dropping the connection ends the failed transaction.
                    return Ok(());
                }
                return Err(error_with_line(&script.file, statement, &e));
            }
        }
        // Commits a transaction that the script left open.
        let commit = sqlx::raw_sql("SET client_min_messages = error; COMMIT");
        commit.execute(&mut connection).await.map_err(error)?;
        connection.close().await.map_err(error)
    }

    /// Like [`Self::start_auditing`], in this database alone.
    pub(super) async fn audit_own_tables(
        &self,
        entries: &[EffectEntry],
        default_destination: Option<&str>,
    ) -> Result<(), EnvError> {
        // Only the `state` check audits all tables.
        if default_destination.is_some() {
            self.track_seeds().await?;
        }
        let sql = format!("SELECT {}.watch($1::text::jsonb, $2)", self.schema);
        let effects = json!(entries).to_string();
        let query = sqlx::query(AssertSqlSafe(sql)).bind(effects).bind(default_destination);
        self.fetch(query, "audit the program's tables").await.map(drop)
    }

    /// Fails if the audit table counts rows that the services' `effects` tables no longer have.
    pub(super) async fn verify_effect_tables(&self) -> Result<(), EnvError> {
        // A unit without services lacks the function.
        let function = format!("{}.verify_effect_tables()", self.schema);
        let sql = format!(
            "DO $$ BEGIN IF to_regprocedure('{function}') IS NOT NULL THEN PERFORM {function}; \
             END IF; END $$"
        );
        self.execute(sql, "count the program's effects").await
    }

    pub(super) async fn advance_own_sequences(&self) -> Result<(), EnvError> {
        let is_of_service = if self.is_of_project() {
            String::from("sequenceowner <> current_user AND schemaname !~ '^_timescaledb_'")
        } else {
            format!("sequenceowner = '{}'", self.schema)
        };
        let sql = format!(
            "SELECT setval(format('%I.%I', schemaname, sequencename), next::bigint) \
             FROM pg_sequences, LATERAL \
             (SELECT coalesce(last_value, start_value) + 101::numeric * increment_by AS next) n \
             WHERE {is_of_service} AND next BETWEEN min_value AND max_value"
        );
        self.execute(sql, "advance sequences").await
    }

    /// Copies the services' effects, unaudited, to where a reference redriver checks its canaries.
    pub(crate) async fn mirror_effects(&self) -> Result<(), EnvError> {
        let schema = &self.schema;
        let purpose = "copy the program's effects";
        let own_effects = format!(
            "SELECT event_id, destination FROM {schema}.audit_rows WHERE destination <> ''"
        );
        let mut events = Vec::<String>::new();
        let mut destinations = Vec::<String>::new();
        for database in self.further_databases() {
            for row in database.fetch_sql(own_effects.clone(), purpose).await? {
                events.push(row.get(0));
                destinations.push(row.get(1));
            }
        }
        let sql = format!(
            "INSERT INTO {schema}.effects (event_id, destination, entity, amount) \
             SELECT *, '', 0 FROM ({own_effects} \
             UNION SELECT * FROM unnest($1::text[], $2::text[]) \
             EXCEPT SELECT event_id, destination FROM {schema}.effects) AS missing"
        );
        let error = |e: sqlx::Error| self.error(purpose, &e);
        let mut transaction = self.pool.begin().await.map_err(error)?;
        let without_triggers = sqlx::raw_sql("SET LOCAL session_replication_role = replica");
        without_triggers.execute(&mut *transaction).await.map_err(error)?;
        let insert = sqlx::query(AssertSqlSafe(sql)).bind(events).bind(destinations);
        insert.execute(&mut *transaction).await.map_err(error)?;
        transaction.commit().await.map_err(error)
    }

    /// The process ids of this unit's sessions that wait for a lock.
    pub(crate) async fn lock_waiters(&self) -> Result<BTreeSet<i32>, EnvError> {
        let sql = "SELECT pid FROM pg_stat_activity WHERE wait_event_type = 'Lock' \
                   AND (starts_with(usename::text, $1) \
                   OR datname = ANY($2) AND usename <> current_user)";
        let query = sqlx::query_scalar(sql).bind(&self.prefix).bind(self.dedicated_names());
        let pids = query.fetch_all(&self.pool).await;
        Ok(pids.map_err(|error| self.error("list lock waits", &error))?.into_iter().collect())
    }

    pub(crate) async fn has_lock_wait(&self) -> Result<bool, EnvError> {
        Ok(!self.lock_waiters().await?.is_empty())
    }

    /// Counts the services' transactions that have written or locked a row, or run a statement.
    /// One that has only read may stay open for ever, and so may a standby's wait for a lock.
    pub(crate) async fn count_working_transactions(&self) -> Result<u64, EnvError> {
        let sql = "SELECT count(*) FROM pg_stat_activity \
                   WHERE (starts_with(usename::text, $1) \
                   OR datname = ANY($2) AND usename <> current_user) \
                   AND backend_type = 'client backend' \
                   AND wait_event_type IS DISTINCT FROM 'Lock' \
                   AND (backend_xid IS NOT NULL OR state = 'active')";
        let query = sqlx::query(sql).bind(&self.prefix).bind(self.dedicated_names());
        self.fetch_count(query, "count open transactions").await
    }

    /// Creates a login for one process. It has access only to the services' tables.
    pub async fn create_login(&self, process: &Process) -> Result<ServiceLogin, EnvError> {
        let user = self.login_name(process);
        self.allow_login(&user, WORKER_PASSWORD).await?;
        Ok(ServiceLogin { user, password: WORKER_PASSWORD })
    }

    pub(super) fn login_name(&self, process: &Process) -> String {
        format!("{}{}.{}", self.prefix, process.worker, process.incarnation)
    }

    /// Lets a user log in and act as the owner. A project's own user keeps its rights. The password
    /// is for a pinned image that does not trust its clients.
    pub(crate) async fn allow_login(&self, user: &str, password: &str) -> Result<(), EnvError> {
        self.create_owner().await?;
        let exists = self.role_exists(user, "find a role").await?;
        if !(exists && self.is_of_project()) {
            let role = quote_identifier(user);
            let owner = &self.schema;
            let command = if exists { "ALTER" } else { "CREATE" };
            let password = password.replace('\\', "\\\\").replace('\'', "''");
            let sql = format!(
                "{command} ROLE {role} LOGIN REPLICATION PASSWORD E'{password}';
                 GRANT {owner} TO {role}; ALTER ROLE {role} SET role = {owner};
                 ALTER ROLE {role} SET search_path = {}",
                self.service_schema()
            );
            self.execute(sql, "create the program's login role").await?;
        }
        self.note_user(user);
        Ok(())
    }

    pub(crate) fn database_name(&self) -> &str {
        self.dedicated.as_ref().map_or(DATABASE, |database| database.name.as_str())
    }

    /// The services' default schema.
    pub(super) fn service_schema(&self) -> String {
        match self.dedicated {
            Some(_) => String::from("public"),
            None => format!("{}_programs", self.schema),
        }
    }
}

/// Warns once, though every unit runs the script. The server's message could quote private rows.
fn warn_of_failed_script(file: &str, line: usize) {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut reported = REPORTED.lock();
    if reported.insert(file.to_owned()) {
        tracing::warn!("{file:?} fails at line {line}, and is left out: correct or remove it");
    }
}

async fn run_statement(connection: &mut PgConnection, statement: &Statement) -> sqlx::Result<()> {
    let Some(data) = &statement.data else {
        let query = sqlx::raw_sql(AssertSqlSafe(statement.sql.clone()));
        return query.execute(connection).await.map(drop);
    };
    let mut copy = connection.copy_in_raw(&statement.sql).await?;
    copy.send(data.as_bytes()).await?;
    copy.finish().await.map(drop)
}

fn error_with_line(file: &str, statement: &Statement, error: &sqlx::Error) -> EnvError {
    let pg_error = error.as_database_error().and_then(|e| e.try_downcast_ref::<PgDatabaseError>());
    let offset = match pg_error.and_then(PgDatabaseError::position) {
        Some(PgErrorPosition::Original(position)) => position.saturating_sub(1),
        _ => 0,
    };
    let line = statement.line + statement.sql.chars().take(offset).filter(|c| *c == '\n').count();
    let message = pg_error.map_or_else(|| error.to_string(), |e| e.message().to_owned());
    // It can quote a value of a dump.
    let mut message = redact_log(&message).into_owned();
    message.extend(pg_error.and_then(remedy).map(|remedy| format!("; {remedy}")));
    EnvError::new(format!("{file}:{line}"), message)
}

/// The advice for a schema that relies on something outside its files.
fn remedy(error: &PgDatabaseError) -> Option<&'static str> {
    match error.code() {
        // An unknown function, type, operator class, role or schema.
        "42883" | "42704" | "3F000" => Some(
            "if it exists before your migrations run, create it or its extension in a first file, \
             such as `0_setup.sql`. An extension that PostgreSQL does not ship, such as pgvector, \
             also needs its image: `--pin postgres=IMAGE:VERSION`",
        ),
        // An unknown table.
        "42P01" => Some(
            "if your migration tool creates it, run that tool with `--migrate COMMAND` (`migrate` \
             in a suite)",
        ),
        // An extension that is not installed, or a server setting.
        "0A000" | "58P01" | "55000" => Some(
            "if your own server has an extension or a setting for this, use that server with \
             `--compose FILE`, or its image with `--pin postgres=IMAGE:VERSION`",
        ),
        _ => None,
    }
}

pub(super) fn effect_entries(prefix: &str, services: &[EffectTables<'_>]) -> Vec<EffectEntry> {
    let mut entries = Vec::new();
    for service in services {
        entries.extend(service.effects.iter().map(|(table, column)| EffectEntry {
            login: format!("{prefix}{}", service.worker),
            table: table.clone(),
            column: column.clone(),
            destination: service.destination.to_owned(),
        }));
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_of_every_service_are_audited() {
        let effects_in = |table: &str| BTreeMap::from([(table.to_owned(), "id".to_owned())]);
        let services = [
            EffectTables { worker: "x", effects: &effects_in("a"), destination: "one" },
            EffectTables { worker: "y", effects: &effects_in("b"), destination: "two" },
        ];
        let expected = json!([
            {"login": "u1.x", "table": "a", "column": "id", "destination": "one"},
            {"login": "u1.y", "table": "b", "column": "id", "destination": "two"},
        ]);
        assert_eq!(json!(effect_entries("u1.", &services)), expected);
    }
}
