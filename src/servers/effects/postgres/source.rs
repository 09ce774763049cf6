//! A service's PostgreSQL tables as an effect source.

use std::collections::BTreeSet;

use async_trait::async_trait;

use super::services::EffectTables;
use super::{EffectsDatabase, UnitDatabase, migrations};
use crate::checks::service::StateSpec;
use crate::evidence::event::table::Table;
use crate::host::env::EnvError;
use crate::plan::{LeaseKind, Unit};
use crate::servers::effects::{EffectSource, Migrator, are_recorded_late};
use crate::suite::definition::outbox::applications;

pub(crate) struct PostgresTables<'a> {
    pub unit: &'a Unit,
    pub database: &'a UnitDatabase,
    pub migrator: &'a dyn Migrator,
}

#[async_trait]
impl EffectSource for PostgresTables<'_> {
    async fn provision(&self) -> Result<(), EnvError> {
        if self.unit.services().next().is_none() {
            return Ok(());
        }
        self.database.begin_setup().await?;
        // A copy of a template has its schemas already.
        if self.database.applied_schemas().is_empty() {
            self.create_schema().await?;
            self.database.leave_template(self.unit).await?;
        }
        self.database.end_setup().await?;
        if are_recorded_late(self.unit) { Ok(()) } else { self.start_recording().await }
    }

    /// Attaches the audit triggers.
    async fn start_recording(&self) -> Result<(), EnvError> {
        let mut services = Vec::new();
        for (worker, spec) in &self.unit.workers {
            if let (Some(program), Some(destination)) = (&spec.program, &spec.destination) {
                services.push(EffectTables { worker, effects: &program.effects, destination });
            }
        }
        // Where `effects` lists tables, writes to others are audited but are not effects.
        let lists_effects = services.iter().any(|service| !service.effects.is_empty());
        let owner_of_other_tables =
            services.first().filter(|_| !lists_effects).map_or("", |service| service.destination);
        let state_check = self.unit.state_check();
        self.database.start_auditing(&services, state_check.map(|_| owner_of_other_tables)).await?;
        // In the second fault-free run, values from sequences must differ from the first.
        if self.unit.role.is_repetition() {
            self.database.advance_sequences().await?;
        }
        Ok(())
    }

    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        let tables = self.database.service_tables().await?;
        Ok(match self.unit.state_check() {
            Some(check) => check.mark_dead_letter_tables(tables),
            None => tables,
        })
    }

    async fn snapshot(&self, check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        let tables = self.database.snapshot_service_tables(check).await?;
        Ok(check.mark_dead_letter_tables(tables))
    }
}

impl PostgresTables<'_> {
    /// A schema or migration command that several services share is applied once.
    async fn create_schema(&self) -> Result<(), EnvError> {
        let mut applied = Vec::new();
        let mut migrated = BTreeSet::new();
        for (worker, spec) in &self.unit.workers {
            let Some(program) = &spec.program else { continue };
            if !program.schema.is_empty() {
                let scripts = migrations::read(&program.schema)
                    .map_err(|error| EnvError::new("schema", error))?
                    .scripts;
                let statements: Vec<_> =
                    scripts.iter().map(|script| script.statements.clone()).collect();
                if !applied.contains(&statements) {
                    for script in &scripts {
                        self.database.run_script(script).await?;
                    }
                    applied.push(statements);
                    self.database.note_schema(&program.schema);
                }
            }
            if !program.migrate.is_empty() && migrated.insert(&program.migrate) {
                self.migrator.migrate(worker, spec, program).await?;
            }
        }
        Ok(())
    }
}

/// Creates a unit's schema. Services get a database of their own.
pub(crate) async fn create_for_unit(
    server: &EffectsDatabase,
    unit: &Unit,
    schema: &str,
    prefix: &str,
) -> Result<UnitDatabase, EnvError> {
    let outboxes: Vec<_> = applications(&unit.workers).collect();
    if unit.services().next().is_none() {
        return server.create_unit_schema(schema, prefix, &outboxes).await;
    }
    if let Some(name) = server.project_database.get() {
        let database = server.open_unit_database(name, schema, prefix, &outboxes).await?;
        database.create_owner().await?;
        // No fault stops a server with this lease.
        if unit.database_lease == LeaseKind::Shared {
            database.make_audit_unlogged().await?;
        }
        return Ok(database);
    }
    let name = unit.services().find_map(|service| service.database_name.as_deref());
    let name = name.unwrap_or(schema);
    if let Some(copy) = server.create_from_template(unit, name, schema, prefix, &outboxes).await? {
        return Ok(copy);
    }
    let database = server.create_unit_database(name, schema, prefix, &outboxes).await?;
    if super::replication::logical_server(unit).is_some() {
        database.create_owner().await?;
        database.make_audit_unlogged().await?;
    }
    Ok(database)
}
