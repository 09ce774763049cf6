//! The database of black-box programs: its owner, schema, logins and audit triggers.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sqlx::postgres::{PgDatabaseError, PgErrorPosition, PgPoolOptions};
use sqlx::{AssertSqlSafe, Connection, PgConnection};

use super::script::{Script, Statement};
use super::{DATABASE, Ledger, TO_CONNECT, UnitLedger, WORKER_PASSWORD, session};
use crate::env::EnvError;
use crate::evidence::event::Process;

/// Installed in the unit's schema, in this order, when the first program needs it.
const SERVICE_SCHEMA: [&str; 4] = [
    include_str!("../../../fixtures/schema/service_audit.sql"),
    include_str!("../../../fixtures/schema/programs.sql"),
    include_str!("../../../fixtures/schema/effect_tables.sql"),
    include_str!("../../../fixtures/schema/state.sql"),
];

/// The tables of one program.
pub(crate) struct ProgramTables<'a> {
    pub(crate) worker: &'a str,
    /// The event id column of each table.
    pub(crate) effects: &'a BTreeMap<String, String>,
    pub(crate) destination: &'a str,
}

/// Where a process finds its tables, by the parts of a URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    pub password: &'static str,
    pub database: &'static str,
}

impl Login {
    /// The same as a URL, through the link at this port.
    pub fn url(&self, link: u16) -> String {
        let Self { user, password, database } = self;
        format!("postgres://{user}:{password}@127.0.0.1:{link}/{database}")
    }
}

impl Ledger {
    /// Like [`Self::unit`], in a new database.
    pub(crate) async fn unit_in(
        &self,
        database: &str,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<UnitLedger, EnvError> {
        let name = identifier(database);
        // A fixed name may be `postgres`, which every server has.
        for sql in [
            format!("DROP DATABASE IF EXISTS {name} WITH (FORCE)"),
            format!("CREATE DATABASE {name}"),
        ] {
            let done = sqlx::raw_sql(AssertSqlSafe(sql)).execute(&self.pool).await;
            done.map_err(|e| EnvError::new(format!("cannot create database {database}"), e))?;
        }
        let options = (*self.pool.connect_options()).clone().database(database);
        let pool = PgPoolOptions::new().max_connections(3).acquire_timeout(TO_CONNECT);
        let own = Self { pool: pool.connect_lazy_with(options) };
        let database = Some((database.to_owned(), self.pool.clone()));
        Ok(UnitLedger { database, ..own.unit(schema, prefix, applications).await? })
    }
}

impl UnitLedger {
    /// Runs the script of a program in a schema that is for programs alone, and watches its tables:
    /// in each the column that has the event, for a destination.
    ///
    /// # Errors
    /// When the database refuses the script, or a table or column is not there.
    pub async fn watch(
        &self,
        script: &str,
        effects: &BTreeMap<String, String>,
        destination: &str,
    ) -> Result<(), EnvError> {
        let script = Script::parse("schema", script).map_err(|e| EnvError::new("schema", e))?;
        self.begin_setup().await?;
        self.apply(&script).await?;
        self.end_setup().await?;
        self.watch_all(&[ProgramTables { worker: "", effects, destination }], None).await
    }

    async fn execute(&self, sql: String, what: &str) -> Result<(), EnvError> {
        let done = sqlx::raw_sql(AssertSqlSafe(sql)).execute(&self.pool).await;
        done.map(drop).map_err(|e| self.error(what, &e))
    }

    /// Creates the role that owns the programs' tables, unless it exists.
    async fn create_owner(&self) -> Result<(), EnvError> {
        let (owner, own) = (&self.schema, self.programs());
        let exists = sqlx::query("SELECT count(*) FROM pg_roles WHERE rolname = $1").bind(owner);
        if self.count(exists, "find the owner role").await? > 0 {
            return Ok(());
        }
        let owned = match &self.database {
            Some((name, _)) => format!("ALTER DATABASE {} OWNER TO {owner}", identifier(name)),
            None => format!("CREATE SCHEMA {own} AUTHORIZATION {owner}"),
        };
        // Functions keep this path. Unless `pg_temp` is last, a program's temporary tables would
        // hide the audit tables.
        let path = format!("SET LOCAL search_path = {owner}, pg_temp");
        let objects = SERVICE_SCHEMA.concat();
        let sql = format!("BEGIN; CREATE ROLE {owner}; {owned}; {path}; {objects} COMMIT");
        self.execute(sql, "create the owner role").await
    }

    /// The owner is a superuser until [`Self::end_setup`], so that it can create any extension.
    pub(crate) async fn begin_setup(&self) -> Result<(), EnvError> {
        self.create_owner().await?;
        self.execute(format!("ALTER ROLE {} SUPERUSER", self.schema), "begin the set-up").await
    }

    pub(crate) async fn end_setup(&self) -> Result<(), EnvError> {
        self.execute(format!("ALTER ROLE {} NOSUPERUSER", self.schema), "end the set-up").await
    }

    /// Runs a script as the owner. An error names the file and line.
    pub(crate) async fn apply(&self, script: &Script) -> Result<(), EnvError> {
        let error = |e: sqlx::Error| self.error(&format!("run {}", script.file), &e);
        // A script can change any session setting, so this connection never returns to the pool.
        let mut connection = session(&self.pool).await.map_err(error)?.detach();
        let enter = format!(
            "SET ROLE {}; SET search_path = {}; SET client_min_messages = error",
            self.schema,
            self.programs()
        );
        sqlx::raw_sql(AssertSqlSafe(enter)).execute(&mut connection).await.map_err(error)?;
        for statement in &script.statements {
            match run(&mut connection, statement).await {
                Err(e) if !is_existing_role(statement, &e) => {
                    return Err(located(&script.file, statement, &e));
                }
                _ => {}
            }
        }
        // Commits a transaction that the script left open.
        let end = sqlx::raw_sql("SET client_min_messages = error; COMMIT");
        end.execute(&mut connection).await.map_err(error)?;
        connection.close().await.map_err(error)
    }

    /// Audits the tables of every program. With `others`, the rest count for that destination.
    pub(crate) async fn watch_all(
        &self,
        programs: &[ProgramTables<'_>],
        others: Option<&str>,
    ) -> Result<(), EnvError> {
        let sql = format!("SELECT {}.watch($1::text::jsonb, $2)", self.schema);
        let effects = effects_json(&self.prefix, programs).to_string();
        let query = sqlx::query(AssertSqlSafe(sql)).bind(effects).bind(others);
        self.ask(query, "audit the program's tables").await.map(drop)
    }

    /// Fails if the audit table counts rows that the programs' `effects` tables no longer have.
    pub(super) async fn verify_effect_tables(&self) -> Result<(), EnvError> {
        // A unit without programs lacks the function.
        let function = format!("{}.verify_effect_tables()", self.schema);
        let sql = format!(
            "DO $$ BEGIN IF to_regprocedure('{function}') IS NOT NULL THEN PERFORM {function}; \
             END IF; END $$"
        );
        self.execute(sql, "count the program's effects").await
    }

    /// Advances every sequence, as a rollback or a restart can.
    pub(crate) async fn advance_sequences(&self) -> Result<(), EnvError> {
        let sql = format!(
            "SELECT setval(format('%I.%I', schemaname, sequencename), next::bigint) \
             FROM pg_sequences, LATERAL \
             (SELECT coalesce(last_value, start_value) + 101::numeric * increment_by AS next) n \
             WHERE sequenceowner = '{}' AND next BETWEEN min_value AND max_value",
            self.schema
        );
        self.execute(sql, "advance sequences").await
    }

    /// Copies the programs' effects, unaudited, to where a reference redriver checks its canaries.
    pub(crate) async fn mirror_effects(&self) -> Result<(), EnvError> {
        let sql = format!(
            "SELECT set_config('session_replication_role', 'replica', true); \
             INSERT INTO {0}.effects (event_id, destination, entity, amount) \
             SELECT event_id, destination, '', 0 FROM {0}.audit_rows WHERE destination <> '' \
             EXCEPT SELECT event_id, destination, '', 0 FROM {0}.effects",
            self.schema
        );
        self.execute(sql, "copy the program's effects").await
    }

    /// Whether a session of the unit waits for a lock.
    pub(crate) async fn has_lock_wait(&self) -> Result<bool, EnvError> {
        let sql = "SELECT count(*) FROM pg_stat_activity \
                   WHERE datname = current_database() AND wait_event_type = 'Lock'";
        Ok(self.count(sqlx::query(sql), "list lock waits").await? > 0)
    }

    /// A login for one process, which finds the tables of programs and nothing else.
    ///
    /// # Errors
    /// When the database refuses.
    pub async fn login(&self, process: &Process) -> Result<Login, EnvError> {
        let user = format!("{}{}.{}", self.prefix, process.worker, process.incarnation);
        self.admit(&user, WORKER_PASSWORD).await?;
        Ok(Login { user, password: WORKER_PASSWORD, database: DATABASE })
    }

    /// Lets a user log in and act as the owner.
    pub(crate) async fn admit(&self, user: &str, password: &str) -> Result<(), EnvError> {
        self.create_owner().await?;
        let (role, owner, own) = (identifier(user), &self.schema, self.programs());
        let exists = sqlx::query("SELECT count(*) FROM pg_roles WHERE rolname = $1").bind(user);
        let verb = if self.count(exists, "find a role").await? > 0 { "ALTER" } else { "CREATE" };
        let password = password.replace('\\', "\\\\").replace('\'', "''");
        let sql = format!(
            "{verb} ROLE {role} LOGIN PASSWORD E'{password}'; GRANT {owner} TO {role};
             ALTER ROLE {role} SET role = {owner}; ALTER ROLE {role} SET search_path = {own}"
        );
        self.execute(sql, "create the program's login role").await
    }

    pub(crate) fn database(&self) -> &str {
        self.database.as_ref().map_or(DATABASE, |(name, _)| name)
    }

    /// The programs' default schema.
    pub(super) fn programs(&self) -> String {
        match self.database {
            Some(_) => String::from("public"),
            None => format!("{}_programs", self.schema),
        }
    }
}

pub(super) fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

async fn run(connection: &mut PgConnection, statement: &Statement) -> sqlx::Result<()> {
    let Some(data) = &statement.data else {
        return sqlx::raw_sql(AssertSqlSafe(statement.sql.clone()))
            .execute(connection)
            .await
            .map(drop);
    };
    let mut copy = connection.copy_in_raw(&statement.sql).await?;
    copy.send(data.as_bytes()).await?;
    copy.finish().await.map(drop)
}

/// Roles belong to the server, so another unit may have created this one.
fn is_existing_role(statement: &Statement, error: &sqlx::Error) -> bool {
    let code = error.as_database_error().and_then(|error| error.code());
    let object = statement.sql.split_whitespace().nth(1).map(str::to_lowercase);
    matches!(code.as_deref(), Some("42710" | "23505"))
        && matches!(object.as_deref(), Some("role" | "user"))
}

fn located(file: &str, statement: &Statement, error: &sqlx::Error) -> EnvError {
    let own = error.as_database_error().and_then(|e| e.try_downcast_ref::<PgDatabaseError>());
    let before = match own.and_then(PgDatabaseError::position) {
        Some(PgErrorPosition::Original(at)) => at.saturating_sub(1),
        _ => 0,
    };
    let line = statement.line + statement.sql.chars().take(before).filter(|c| *c == '\n').count();
    let message = own.map_or_else(|| error.to_string(), |own| own.message().to_owned());
    EnvError::new(format!("{file}:{line}"), message)
}

/// The `effects` argument of the SQL function `watch`. Logins are given without their incarnation.
fn effects_json(prefix: &str, programs: &[ProgramTables<'_>]) -> Value {
    let mut all = Vec::new();
    for ProgramTables { worker, effects, destination } in programs {
        let login = format!("{prefix}{worker}");
        all.extend(effects.iter().map(|(table, column)| {
            json!({"login": login, "table": table, "column": column, "destination": destination})
        }));
    }
    Value::Array(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_programs_are_audited() {
        let [a, b] = ["a", "b"].map(|table| BTreeMap::from([(table.to_owned(), "id".to_owned())]));
        let programs = [
            ProgramTables { worker: "x", effects: &a, destination: "one" },
            ProgramTables { worker: "y", effects: &b, destination: "two" },
        ];
        let expected = json!([
            {"login": "u1.x", "table": "a", "column": "id", "destination": "one"},
            {"login": "u1.y", "table": "b", "column": "id", "destination": "two"},
        ]);
        assert_eq!(effects_json("u1.", &programs), expected);
    }
}
