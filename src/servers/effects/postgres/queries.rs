//! Runs a user's `expect` query on the service's tables, without letting it change anything.

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Connection as _, Row as _};

use super::{UnitDatabase, acquire_with_retry};
use crate::evidence::event::trace::UNDEFINED_TABLE;
use crate::host::env::EnvError;

const BEGIN_SQL: &str = "SET TRANSACTION READ ONLY; SET LOCAL statement_timeout = '30s'";
/// Sets the path of the logins in `$1`. A client can also choose its path when it connects, so the
/// default schema `$2` and the schemas with the service's tables in `$3` follow.
const SEARCH_PATH_SQL: &str = "
    SELECT set_config('search_path', concat_ws(', ',
        replace(
            coalesce(
                (SELECT substr(setting, length('search_path=') + 1)
                 FROM pg_db_role_setting JOIN pg_roles ON pg_roles.oid = setrole
                 LEFT JOIN pg_database ON pg_database.oid = setdatabase,
                 unnest(setconfig) AS setting
                 WHERE rolname::text = ANY($1::text[]) AND starts_with(setting, 'search_path=')
                   AND (setdatabase = 0 OR datname = current_database())
                 ORDER BY setdatabase DESC, rolname LIMIT 1),
                nullif(current_setting('search_path'), '')),
            '\"$user\"',
            (SELECT coalesce(string_agg(quote_ident(login), ', '), 'public')
             FROM unnest($1::text[]) AS login)),
        quote_ident($2::text),
        (SELECT string_agg(quote_ident(other), ', ') FROM unnest($3::text[]) AS other)), true)";
/// The SQLSTATE class of errors in the text of a query. Their messages quote no stored value.
pub(crate) const SYNTAX_CLASS: &str = "42";

/// The name and text of each column. `None` is NULL.
pub(crate) type QueriedRow = Vec<(String, Option<String>)>;

#[derive(Debug)]
pub(crate) enum QueryOutcome {
    Rows(Vec<QueriedRow>),
    /// The message can quote a value.
    Refused {
        sql_state: String,
        message: String,
    },
    NoTables,
}

impl QueryOutcome {
    /// Whether the query may be meant for another server, with other tables or another dialect.
    pub(crate) fn may_be_misdirected(&self) -> bool {
        match self {
            Self::Rows(_) => false,
            Self::Refused { sql_state, .. } => sql_state.starts_with(SYNTAX_CLASS),
            Self::NoTables => true,
        }
    }

    pub(crate) fn lacks_table(&self) -> bool {
        let Self::Refused { sql_state, .. } = self else { return matches!(self, Self::NoTables) };
        UNDEFINED_TABLE.contains(&sql_state.as_str())
    }

    /// The outcome of the next database, unless that says less about the query.
    pub(crate) fn followed_by(self, next: Self) -> Self {
        if next.lacks_table() && !matches!(self, Self::NoTables) { self } else { next }
    }
}

impl UnitDatabase {
    /// Runs one statement in the first of the service's databases that has its tables.
    pub(crate) async fn run_query(
        &self,
        statement: &str,
        max_rows: u64,
    ) -> Result<QueryOutcome, EnvError> {
        let mut outcome = QueryOutcome::NoTables;
        for database in self.all_databases() {
            let sql = format!("SELECT DISTINCT schema FROM {}.service_relations", self.schema);
            let rows =
                database.fetch_sql(sql + " ORDER BY 1", "list the service's schemas").await?;
            let schemas: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
            if schemas.is_empty() {
                continue;
            }
            let read = database.query_read_only(wrap(statement, max_rows), self.logins(), schemas);
            let next = read.await.map_err(|e| database.error("run an expect query", &e))?;
            outcome = outcome.followed_by(next);
            if !outcome.lacks_table() {
                break;
            }
        }
        Ok(outcome)
    }

    /// Runs a read-only query. It keeps the runner's role, so that row-level security cannot hide a
    /// wrong row.
    async fn query_read_only(
        &self,
        sql: String,
        logins: Vec<String>,
        schemas: Vec<String>,
    ) -> sqlx::Result<QueryOutcome> {
        let mut connection = acquire_with_retry(&self.pool).await?;
        let mut transaction = connection.begin().await?;
        sqlx::raw_sql(BEGIN_SQL).execute(&mut *transaction).await?;
        let set_path = sqlx::query(SEARCH_PATH_SQL).bind(logins).bind(self.service_schema());
        set_path.bind(schemas).execute(&mut *transaction).await?;
        let query = sqlx::query(AssertSqlSafe(sql)).persistent(false);
        let fetched = query.fetch_all(&mut *transaction).await;
        transaction.rollback().await?;
        match fetched {
            Ok(rows) => Ok(QueryOutcome::Rows(rows.iter().map(columns_of).collect())),
            Err(sqlx::Error::Database(error)) => Ok(QueryOutcome::Refused {
                sql_state: error.code().unwrap_or_default().into_owned(),
                message: error.message().to_owned(),
            }),
            Err(other) => Err(other),
        }
    }
}

/// Converts any columns to text. As a subquery, the statement can only be a query.
fn wrap(statement: &str, max_rows: u64) -> String {
    format!(
        "SELECT names, texts FROM (SELECT row_to_json(ackproof_row.*) AS document \
         FROM ({statement}) AS ackproof_row LIMIT {max_rows}) AS found, \
         LATERAL (SELECT coalesce(array_agg(key ORDER BY ordinality), '{{}}') AS names, \
         coalesce(array_agg(value ORDER BY ordinality), '{{}}') AS texts \
         FROM json_each_text(document) WITH ORDINALITY) AS fields"
    )
}

fn columns_of(row: &PgRow) -> QueriedRow {
    let names: Vec<String> = row.get(0);
    let texts: Vec<Option<String>> = row.get(1);
    names.into_iter().zip(texts).collect()
}
