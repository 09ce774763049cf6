//! Moving a database to a version that cannot read its files: dump and restore.
//! A running server comes in; the statements that make its roles, schemas and rows again go out,
//! and into the next one.
//! It must never miss a row: nobody but the observer is connected while the dump is written.

use sqlx::{AssertSqlSafe, Connection};

use super::{DATABASE, Ledger, OWNER};
use crate::env::EnvError;

/// Transactions are counted anew by the version that comes: those of the one before it get numbers
/// that no other one has.
const APART: &str = "DO $$ DECLARE own text; BEGIN \
    FOR own IN SELECT schemaname FROM pg_tables WHERE tablename = 'audit' LOOP \
        EXECUTE format('UPDATE %I.audit SET txid = txid - 1099511627776', own); \
    END LOOP; END $$;";

/// Printed by the server's own tools, as statements that need no other tool to be read.
pub fn dump_command() -> Vec<String> {
    let script = format!(
        "{{ pg_dumpall --username {OWNER} --globals-only && \
         pg_dump --username {OWNER} --inserts --rows-per-insert 100 {DATABASE}; }} \
         2>/tmp/why || {{ cat /tmp/why; exit 1; }}"
    );
    ["sh", "-c", &script].map(String::from).into()
}

impl Ledger {
    /// Ends the connections of all but the observer, and lets nobody in until `take_in`.
    ///
    /// # Errors
    /// When the database refuses.
    pub async fn keep_out(&self) -> Result<(), EnvError> {
        let error = |e| EnvError::new("cannot disconnect workers from the database", e);
        // In two steps, so that nobody comes in between.
        for sql in [
            format!("ALTER DATABASE {DATABASE} CONNECTION LIMIT 0"),
            String::from(
                "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity \
                 WHERE datname = current_database() AND usename <> current_user",
            ),
        ] {
            sqlx::raw_sql(AssertSqlSafe(sql)).execute(&self.pool).await.map_err(error)?;
        }
        Ok(())
    }

    /// Makes everything that a dump names, all at once, and lets everybody in.
    ///
    /// # Errors
    /// When the database refuses a statement.
    pub async fn take_in(&self, dump: &str) -> Result<(), EnvError> {
        let error = |e| EnvError::new("cannot restore the database", e);
        let open = format!("ALTER DATABASE {DATABASE} CONNECTION LIMIT -1;");
        let sql = [statements(dump), APART.to_owned(), open].concat();
        // Its session is left with the settings of the dump: nobody else is to have it.
        let mut session = self.pool.acquire().await.map_err(error)?.detach();
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut session).await.map_err(error)?;
        session.close().await.map_err(error)
    }
}

/// A dump without what is there already, and without the lines that are for `psql` alone.
fn statements(dump: &str) -> String {
    let owner = format!("CREATE ROLE {OWNER};\n");
    let is_none = |line: &&str| {
        *line == owner || line.starts_with("\\restrict ") || line.starts_with("\\unrestrict ")
    };
    dump.split_inclusive('\n').filter(|line| !is_none(line)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_there_is_not_made_again_and_rows_are_kept() {
        let dump = "\\restrict a1\nCREATE ROLE ackproof;\nCREATE ROLE ackproof_worker;\n\
                    INSERT INTO t VALUES ('a\r\n\\b');\n\\unrestrict a1\n";
        let kept = "CREATE ROLE ackproof_worker;\nINSERT INTO t VALUES ('a\r\n\\b');\n";
        assert_eq!(statements(dump), kept);
    }
}
