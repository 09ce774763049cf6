//! Gives a Compose unit its PostgreSQL server, and applies the test's own schemas to it.

use crate::containers::compose::database::DatabaseSettings;
use crate::containers::compose::database::seed::SeedOptions;
use crate::containers::compose::stack::Stack;
use crate::env::EnvError;
use crate::plan::Unit;
use crate::run::context::UnitContext;
use crate::run::servers::private_copies::PrivateCopy;
use crate::run::servers::seeds::SeedRequest;
use crate::run::servers::{ClassifiedError, ServerPool};

pub(in crate::run) struct ProjectDatabase {
    /// `None` if the project has no PostgreSQL.
    settings: Option<DatabaseSettings>,
    /// SQL files and folders, which replace the init scripts.
    schemas: Vec<String>,
}

impl ProjectDatabase {
    /// Takes the schemas from the unit's programs, because a dependency may need the tables.
    pub(super) fn take_from(unit: &mut Unit, stack: &Stack) -> Self {
        let mut schemas = Vec::new();
        for program in unit.workers.values_mut().filter_map(|worker| worker.program.as_mut()) {
            let schema = std::mem::take(&mut program.schema);
            if !schema.is_empty() && !schemas.contains(&schema) {
                schemas.push(schema);
            }
        }
        Self { settings: stack.database.clone(), schemas }
    }

    pub(in crate::run) async fn acquire(
        &self,
        servers: &ServerPool,
        unit: &Unit,
    ) -> Result<PrivateCopy, ClassifiedError> {
        let Some(settings) = &self.settings else {
            return servers.acquire_private_copy(&unit.database).await;
        };
        let has_schema = !self.schemas.is_empty();
        let has_migration = unit.programs().any(|program| !program.migrate.is_empty());
        let database_name = unit.programs().find_map(|program| program.database_name.clone());
        let compose = unit.programs().find_map(|program| program.compose.clone());
        let request = SeedRequest {
            compose: compose.unwrap_or_default(),
            pinned: unit.database.clone(),
            options: SeedOptions { runs_init_scripts: !has_schema, database_name },
            has_own_tables: has_schema || has_migration,
        };
        servers.acquire_seeded_copy(&request, settings).await
    }

    /// Runs before any dependency starts.
    pub(super) async fn create_tables(&self, context: &UnitContext) -> Result<(), EnvError> {
        for path in &self.schemas {
            context.postgres().create_tables_from(path).await?;
        }
        Ok(())
    }
}
