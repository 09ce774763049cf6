//! Gives a Compose unit its PostgreSQL server, and applies the test's own schemas to it.

use std::sync::Once;

use crate::host::containers::compose::database::DatabaseSettings;
use crate::host::containers::compose::database::seed::SeedOptions;
use crate::host::containers::compose::stack::Stack;
use crate::host::env::EnvError;
use crate::plan::Unit;
use crate::servers::effects::postgres::UnitDatabase;
use crate::servers::pool::private_copies::PrivateCopy;
use crate::servers::pool::seeds::SeedRequest;
use crate::servers::pool::{ClassifiedError, ServerPool};

pub(crate) struct ProjectDatabase {
    /// `None` if the project has no PostgreSQL.
    settings: Option<DatabaseSettings>,
    /// SQL files and folders, which replace the init scripts.
    schemas: Vec<String>,
}

impl ProjectDatabase {
    /// Takes the schemas from the unit's programs, because a dependency may need the tables.
    pub(super) fn take_from(unit: &mut Unit, stack: &Stack) -> Self {
        let mut schemas = Vec::new();
        for service in unit.workers.values_mut().filter_map(|worker| worker.program.as_mut()) {
            let schema = std::mem::take(&mut service.schema);
            if !schema.is_empty() && !schemas.contains(&schema) {
                schemas.push(schema);
            }
        }
        Self { settings: stack.database.clone(), schemas }
    }

    /// If the project's set-up fails, its SQL scripts are applied as schemas, which is more
    /// lenient. Projects rely on that since release 0.2.0.
    pub(crate) async fn acquire(
        &mut self,
        servers: &ServerPool,
        unit: &Unit,
    ) -> Result<PrivateCopy, ClassifiedError> {
        let Some(settings) = &self.settings else {
            return servers.acquire_private_copy(&unit.database).await;
        };
        let has_schema = !self.schemas.is_empty();
        let has_migration = unit.services().any(|service| !service.migrate.is_empty());
        let database_name = unit.services().find_map(|service| service.database_name.clone());
        let compose = unit.services().find_map(|service| service.compose.clone());
        let mut request = SeedRequest {
            compose: compose.unwrap_or_default(),
            pinned: unit.database.clone(),
            options: SeedOptions { runs_init_scripts: !has_schema, database_name },
            has_own_tables: has_schema || has_migration,
        };
        let has_fallback = request.has_own_tables || settings.has_only_sql_scripts();
        if has_fallback && let Some(error) = servers.seed_error(&request, settings).await {
            warn_of_fallback(&error);
            if !has_schema {
                self.schemas = settings.sql_scripts();
            }
            request.options.runs_init_scripts = false;
            request.compose.pinned_postgres = true;
            if servers.seed_error(&request, settings).await.is_some() {
                return servers.acquire_private_copy(&unit.database).await;
            }
        }
        servers.acquire_seeded_copy(&request, settings).await
    }

    /// Runs before any dependency starts.
    pub(super) async fn create_tables(&self, postgres: &UnitDatabase) -> Result<(), EnvError> {
        for path in &self.schemas {
            postgres.create_tables_from(path).await?;
        }
        Ok(())
    }
}

/// Warns once, though every unit falls back.
fn warn_of_fallback(error: &EnvError) {
    static WARNING: Once = Once::new();
    WARNING.call_once(|| {
        tracing::warn!("{error}; using ackproof's image and the rules of `--schema` instead");
    });
}
