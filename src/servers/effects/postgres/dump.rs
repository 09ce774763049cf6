//! Dumps and restores the database, to move it to a PostgreSQL version that cannot read its files.

use sqlx::{AssertSqlSafe, Connection};

use super::{DATABASE, EffectsDatabase, OWNER};
use crate::host::env::EnvError;

/// The new server reuses transaction ids, so the restored ones are shifted out of its range.
const SHIFT_TXIDS: &str = "DO $$ DECLARE own text; BEGIN \
    FOR own IN SELECT schemaname FROM pg_tables \
        JOIN pg_attribute ON attrelid = format('%I.%I', schemaname, tablename)::regclass \
        WHERE tablename = 'audit' AND attname = 'txid' LOOP \
        EXECUTE format('UPDATE %I.audit SET txid = txid - 1099511627776', own); \
    END LOOP; END $$;";

/// The rows of a large seed are told apart by their `xmin`, which a restore does not keep.
const REFUSE_SEEDS: &str = "DO $$ DECLARE seeds regclass; is_used boolean; BEGIN \
    FOR seeds IN SELECT attrelid FROM pg_attribute WHERE atttypid = 'pg_snapshot'::regtype \
        AND attname = 'taken_at' LOOP \
        EXECUTE format('SELECT EXISTS (SELECT FROM %s)', seeds) INTO is_used; \
        IF is_used THEN RAISE 'a large seed cannot be compared after a restore: seed fewer rows'; \
        END IF; \
    END LOOP; END $$;";

/// The dump of the services' databases. Both versions have this volume.
const SERVICE_DUMP: &str = "/var/lib/postgresql/tooldata/services.sql";

/// The command to run in the server's container. It prints the roles and the shared database as
/// plain SQL, and leaves the other databases in a file for [`restore_services_command`].
pub(crate) fn dump_command() -> Vec<String> {
    let others = format!(
        "SELECT datname FROM pg_database WHERE NOT datistemplate \
         AND datname NOT IN ('postgres', '{DATABASE}')"
    );
    let script = format!(
        "export PGUSER={OWNER}; {{ pg_dumpall --globals-only && \
         pg_dump --inserts --rows-per-insert 100 {DATABASE} && \
         psql -At -d {DATABASE} -c \"$1\" | while read -r name; do \
         PGDATABASE=$name pg_dump --create && echo \"$2\" || exit 1; done >{SERVICE_DUMP}; }} \
         2>/tmp/why || {{ cat /tmp/why; exit 1; }}"
    );
    let corrections = format!("{SHIFT_TXIDS} {REFUSE_SEEDS}");
    ["sh", "-c", &script, "sh", &others, &corrections].map(String::from).into()
}

/// The command that restores the services' dump. It needs the roles that
/// [`EffectsDatabase::restore_dump`] creates.
pub(crate) fn restore_services_command() -> Vec<String> {
    // An error's details would quote the user's rows.
    let script = format!(
        "psql -U {OWNER} -d {DATABASE} -q -o /dev/null -v ON_ERROR_STOP=1 -v VERBOSITY=terse \
         -f {SERVICE_DUMP} 2>&1"
    );
    ["sh", "-c", &script].map(String::from).into()
}

impl EffectsDatabase {
    /// Locks all workers out until [`Self::restore_dump`], so that the dump cannot miss a row.
    pub(crate) async fn disconnect_workers(&self) -> Result<(), EnvError> {
        let message = "cannot disconnect workers from the database";
        // The limit is committed first, so that no worker can reconnect.
        self.execute(format!("ALTER DATABASE {DATABASE} CONNECTION LIMIT 0"), message).await?;
        let terminate = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity \
                         WHERE backend_type = 'client backend' AND usename <> current_user";
        self.execute(terminate.to_owned(), message).await
    }

    /// Restores a dump in one transaction, and lets workers connect again.
    pub(crate) async fn restore_dump(&self, dump: &str) -> Result<(), EnvError> {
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
