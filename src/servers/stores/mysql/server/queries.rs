//! Runs a user's `expect` query, without letting it change anything.

use super::catalog::{self, quote_identifier};
use super::client::{Client, ReadError};
use crate::servers::effects::postgres::queries::QueryOutcome;

/// MySQL runs only the first versioned comment, and MariaDB only the second.
const SESSION_SETTINGS: &str = "\
    SET SESSION TRANSACTION READ ONLY;
    SET sql_mode = DEFAULT /*!50708 , max_execution_time = 30000 */
        /*M! , max_statement_time = 30 */";

/// Uses the first database that has the query's tables. The `written` ones, which are in lower
/// case, come first, because an unused copy of the schema would pass any query.
pub(super) async fn run(
    mut client: Client,
    written: Vec<String>,
    statement: &str,
    max_rows: u64,
) -> Result<QueryOutcome, ReadError> {
    let tables = catalog::tables(&mut client).await?;
    let mut databases = Vec::from_iter(tables.into_iter().map(|table| table.name.database));
    databases.dedup();
    databases.sort_by_key(|database| !written.contains(&database.to_lowercase()));
    client.rows(SESSION_SETTINGS).await?;
    // As a subquery, the statement can only be a query. The line break ends a `#` comment.
    let sql = format!("SELECT * FROM ({statement}\n) AS ackproof_row LIMIT {max_rows}");
    let mut outcome = QueryOutcome::NoTables;
    for database in databases {
        client.rows(&format!("USE {}", quote_identifier(&database))).await?;
        outcome = outcome.followed_by(client.outcome_of(&sql).await?);
        if !outcome.lacks_table() {
            break;
        }
    }
    Ok(outcome)
}
