//! Dumps and restores the database, to move it to a PostgreSQL version that cannot read its files.

use sqlx::{AssertSqlSafe, Connection};

use super::{DATABASE, EffectsDatabase, OWNER};
use crate::env::EnvError;

/// The new server reuses transaction ids, so the restored ones are shifted out of its range.
const SHIFT_TXIDS: &str = "DO $$ DECLARE own text; BEGIN \
    FOR own IN SELECT schemaname FROM pg_tables WHERE tablename = 'audit' LOOP \
        EXECUTE format('UPDATE %I.audit SET txid = txid - 1099511627776', own); \
    END LOOP; END $$;";

/// The command to run in the server's container. It prints plain SQL, which needs no `psql`.
pub fn dump_command() -> Vec<String> {
    let script = format!(
        "{{ pg_dumpall --username {OWNER} --globals-only && \
         pg_dump --username {OWNER} --inserts --rows-per-insert 100 {DATABASE}; }} \
         2>/tmp/why || {{ cat /tmp/why; exit 1; }}"
    );
    ["sh", "-c", &script].map(String::from).into()
}

impl EffectsDatabase {
    /// Locks all workers out until [`Self::restore_dump`], so that the dump cannot miss a row.
    pub async fn disconnect_workers(&self) -> Result<(), EnvError> {
        let message = "cannot disconnect workers from the database";
        // The limit is committed first, so that no worker can reconnect.
        self.execute(format!("ALTER DATABASE {DATABASE} CONNECTION LIMIT 0"), message).await?;
        let terminate = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity \
                         WHERE datname = current_database() AND usename <> current_user";
        self.execute(terminate.to_owned(), message).await
    }

    /// Restores a dump in one transaction, and lets workers connect again.
    pub async fn restore_dump(&self, dump: &str) -> Result<(), EnvError> {
        let error = |e| EnvError::new("cannot restore the database", e);
        let allow_connections = format!("ALTER DATABASE {DATABASE} CONNECTION LIMIT -1;");
        let sql = [restorable_sql(dump), SHIFT_TXIDS.to_owned(), allow_connections].concat();
        // The dump changes session settings, so this connection never returns to the pool.
        let mut connection = self.pool.acquire().await.map_err(error)?.detach();
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut connection).await.map_err(error)?;
        connection.close().await.map_err(error)
    }
}

/// Removes the `psql` commands, and the creation of the owner role, which already exists.
fn restorable_sql(dump: &str) -> String {
    let create_owner = format!("CREATE ROLE {OWNER};\n");
    let is_skipped = |line: &str| {
        line == create_owner || line.starts_with("\\restrict ") || line.starts_with("\\unrestrict ")
    };
    dump.split_inclusive('\n').filter(|line| !is_skipped(line)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restore_skips_the_owner_role_and_psql_commands_but_keeps_rows() {
        let dump = "\\restrict a1\nCREATE ROLE ackproof;\nCREATE ROLE ackproof_worker;\n\
                    INSERT INTO t VALUES ('a\r\n\\b');\n\\unrestrict a1\n";
        let expected = "CREATE ROLE ackproof_worker;\nINSERT INTO t VALUES ('a\r\n\\b');\n";
        assert_eq!(restorable_sql(dump), expected);
    }
}
