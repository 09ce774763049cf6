//! What differs on a server that a Compose project has set up. One unit uses it at a time, and its
//! databases and roles keep their owners and rights.

use sqlx::Row as _;

use super::{EffectsDatabase, UnitDatabase};
use crate::host::env::EnvError;

impl EffectsDatabase {
    pub(crate) fn set_project_database(&self, name: &str) {
        let _ = self.project_database.set(name.to_owned());
    }

    /// Differs after each restart.
    pub(crate) async fn start_time(&self) -> Result<String, EnvError> {
        let sql = "SELECT pg_postmaster_start_time()::text";
        Ok(self.fetch_one(sql, "the database is not responding").await?.get(0))
    }
}

impl UnitDatabase {
    pub(super) fn is_of_project(&self) -> bool {
        self.dedicated.as_ref().is_some_and(|own| own.server.project_database.get().is_some())
    }

    /// Keeps the audit table out of logical replication, where the project would publish its rows.
    /// It then does not survive a crash of the server.
    pub(super) async fn make_audit_unlogged(&self) -> Result<(), EnvError> {
        let sql = format!("ALTER TABLE {}.audit SET UNLOGGED", self.schema);
        self.execute(sql, "make the audit table unlogged").await
    }

    pub(super) async fn is_audit_unlogged(&self) -> Result<bool, EnvError> {
        let sql = "SELECT count(*) FROM pg_class WHERE oid = $1::regclass AND relpersistence = 'u'";
        let query = sqlx::query(sql).bind(format!("{}.audit", self.schema));
        Ok(self.fetch_count(query, "inspect the audit table").await? > 0)
    }
}
