//! Ordinary programs in the ledger: tables of their own, watched by the runner's triggers.
//! A script and the names of its tables come in; a schema and a login for each process come out.
//! It must never give a program a right on the trail, nor ask it for a name: its login is one.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection};

use super::{DATABASE, UnitLedger, WORKER_PASSWORD, session};
use crate::env::EnvError;
use crate::evidence::event::Process;

const WATCH: &str = include_str!("../../../fixtures/schema/programs.sql");
/// Commits a transaction that a script left open, quietly if there is none, and resets the session.
const END_SCRIPT: &str = "SET client_min_messages = error; COMMIT; RESET ROLE; RESET ALL";

/// The tables of one program.
pub(crate) struct ProgramTables<'a> {
    pub(crate) worker: &'a str,
    /// The contents of its schema file.
    pub(crate) script: String,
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
        let script = script.to_owned();
        self.watch_all(&[ProgramTables { worker: "", script, effects, destination }]).await
    }

    /// Runs each distinct script once, then audits the tables of every program.
    pub(crate) async fn watch_all(&self, programs: &[ProgramTables<'_>]) -> Result<(), EnvError> {
        if programs.is_empty() {
            return Ok(());
        }
        let error = |e: sqlx::Error| self.error("set up the program's tables", &e);
        let own = self.programs();
        // A script can change any session setting, so this connection never returns to the pool.
        let mut connection = session(&self.pool).await.map_err(error)?.detach();
        for sql in statements(&own, programs) {
            sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut connection).await.map_err(error)?;
        }
        sqlx::query("SELECT pg_temp.watch($1, $2, $3::text::jsonb)")
            .bind(&self.schema)
            .bind(&own)
            .bind(effects_json(&self.prefix, programs).to_string())
            .execute(&mut connection)
            .await
            .map_err(error)?;
        connection.close().await.map_err(error)
    }

    /// A login for one process, which finds the tables of programs and nothing else.
    ///
    /// # Errors
    /// When the database refuses.
    pub async fn login(&self, process: &Process) -> Result<Login, EnvError> {
        let own = self.programs();
        let user = format!("{}{}.{}", self.prefix, process.worker, process.incarnation);
        let role = identifier(&user);
        let sql = format!(
            "CREATE ROLE {role} LOGIN PASSWORD '{WORKER_PASSWORD}';
             ALTER ROLE {role} SET search_path = {own};
             GRANT USAGE, CREATE ON SCHEMA {own} TO {role};
             GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {own} TO {role};
             GRANT ALL ON ALL SEQUENCES IN SCHEMA {own} TO {role}"
        );
        sqlx::raw_sql(AssertSqlSafe(sql))
            .execute(&self.pool)
            .await
            .map_err(|e| self.error("create the program's login role", &e))?;
        Ok(Login { user, password: WORKER_PASSWORD, database: DATABASE })
    }

    /// Name of the schema that is for programs alone.
    pub(super) fn programs(&self) -> String {
        format!("{}_programs", self.schema)
    }
}

fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The SQL that creates the tables in `schema` and defines `pg_temp.watch`.
fn statements(schema: &str, programs: &[ProgramTables<'_>]) -> Vec<String> {
    let mut statements = vec![format!("CREATE SCHEMA IF NOT EXISTS {schema}")];
    let mut seen = BTreeSet::new();
    for program in programs {
        let script = program.script.trim_start_matches('\u{feff}');
        if seen.insert(script) {
            let enter = format!("SET search_path = {schema}");
            statements.extend([enter, script.to_owned(), END_SCRIPT.to_owned()]);
        }
    }
    statements.push(WATCH.to_owned());
    statements
}

/// The `effects` argument of `pg_temp.watch`. Logins are given without their incarnation.
fn effects_json(prefix: &str, programs: &[ProgramTables<'_>]) -> Value {
    let mut all = Vec::new();
    for ProgramTables { worker, effects, destination, .. } in programs {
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
    fn a_shared_script_runs_once_and_both_programs_are_audited() {
        let script = "CREATE TABLE a (id text); CREATE TABLE b (id text)";
        let [a, b] = ["a", "b"].map(|table| BTreeMap::from([(table.to_owned(), "id".to_owned())]));
        let with_bom = format!("\u{feff}{script}");
        let programs = [
            ProgramTables { worker: "x", script: with_bom, effects: &a, destination: "one" },
            ProgramTables { worker: "y", script: script.into(), effects: &b, destination: "two" },
        ];
        assert_eq!(
            statements("s", &programs)[1..],
            ["SET search_path = s", script, END_SCRIPT, WATCH]
        );
        let expected = json!([
            {"login": "u1.x", "table": "a", "column": "id", "destination": "one"},
            {"login": "u1.y", "table": "b", "column": "id", "destination": "two"},
        ]);
        assert_eq!(effects_json("u1.", &programs), expected);
    }
}
