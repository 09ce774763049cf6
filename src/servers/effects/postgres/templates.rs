//! Saves the time of loading a large seed in every unit. The first fault-free run leaves a template
//! database, and the units that are compared with it start from a copy.
//!
//! The second fault-free run loads the schema itself. The two then show which values vary between
//! seeds, so a unit on another server, which has no template, is judged correctly too.

use sqlx::{AssertSqlSafe, Connection as _, PgConnection, Row as _};
use tokio::sync::RwLock;

use super::{EffectsDatabase, UnitDatabase, acquire_with_retry, quote_identifier, replication};
use crate::host::env::{EnvError, round};
use crate::names::identity::UnitId;
use crate::plan::{LeaseKind, PairMember, Unit, UnitRole};

/// Fewer rows are loaded about as fast as they are copied.
const MIN_ROWS: u64 = 10_000;
/// Whether a copy would behave like this database. It lacks the settings and has another owner, and
/// an event trigger would fire for the runner's own set-up.
const CAN_BE_COPIED: &str = "NOT EXISTS (\
    SELECT FROM pg_event_trigger UNION ALL SELECT FROM pg_user_mapping \
    UNION ALL SELECT FROM pg_default_acl \
    UNION ALL SELECT FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase \
        WHERE datname = current_database() \
    UNION ALL SELECT FROM pg_stat_activity WHERE datname = current_database() \
        AND application_name <> current_setting('application_name') \
        AND backend_type <> 'autovacuum worker')";

/// The templates of one server. A unit holds the read lock while it copies one.
pub(super) type Templates = RwLock<Vec<Template>>;

#[derive(Debug)]
pub(super) struct Template {
    /// The name of the database, and of the role that owns its tables.
    name: String,
    /// The id of the fault-free unit that left it.
    reference: String,
    /// The role that ran the schema. Policies can name it.
    creator: String,
    schemas: Vec<String>,
    /// The schemas, without the ones that repeat another.
    applied: Vec<String>,
    round: u64,
}

impl Template {
    fn suits(&self, unit: &Unit) -> bool {
        let Some(check) = unit.state_check() else { return false };
        let is_compared = if unit.role == UnitRole::WithoutRequests(PairMember::First) {
            // It stands in for that run after a failed request, and its id extends that run's.
            UnitId::parse(&unit.id).extends(&UnitId::parse(&self.reference))
        } else {
            matches!(check.references.as_slice(), [first, _] if *first == self.reference)
        };
        is_compared && self.round == round::current() && copyable_schemas(unit) == self.schemas
    }
}

/// Empty if the unit needs its own set-up. A migration command can do more than fill a database.
fn copyable_schemas(unit: &Unit) -> Vec<String> {
    if unit.database_lease != LeaseKind::Shared
        || unit.services().any(|service| !service.migrate.is_empty())
        || replication::logical_server(unit).is_some()
    {
        return Vec::new();
    }
    unit.services().map(|service| service.schema.clone()).filter(|path| !path.is_empty()).collect()
}

fn is_first_reference(unit: &Unit) -> bool {
    unit.role == UnitRole::Serial(PairMember::First)
}

impl EffectsDatabase {
    /// Like [`Self::create_unit_database`], with the unit's schemas applied. `None` if there is no
    /// template for it.
    pub(super) async fn create_from_template(
        &self,
        unit: &Unit,
        name: &str,
        schema: &str,
        prefix: &str,
        applications: &[&str],
    ) -> Result<Option<UnitDatabase>, EnvError> {
        if is_first_reference(unit) {
            self.drop_outdated_templates(unit).await?;
        }
        let templates = self.templates.read().await;
        let Some(template) = templates.iter().rfind(|template| template.suits(unit)) else {
            return Ok(None);
        };
        self.drop_database(name).await?;
        self.copy_database(&template.name, name).await?;
        let database = self.open_unit_database(name, schema, prefix, applications).await?;
        // Only a superuser can own some objects. Provisioning ends the set-up.
        database.begin_setup().await?;
        let Template { name: holder, creator, .. } = template;
        let sql = format!("REASSIGN OWNED BY {holder} TO {schema}; GRANT {creator} TO {schema}");
        database.execute(sql, "take over the seeded tables").await?;
        template.applied.iter().for_each(|path| database.note_schema(path));
        Ok(Some(database))
    }

    async fn drop_outdated_templates(&self, reference: &Unit) -> Result<(), EnvError> {
        let mut templates = self.templates.write().await;
        let is_outdated = |template: &Template| {
            template.reference == reference.id || template.round != round::current()
        };
        while let Some(index) = templates.iter().position(is_outdated) {
            let outdated = templates.remove(index);
            self.drop_database(&outdated.name).await?;
        }
        Ok(())
    }

    pub(super) async fn drop_database(&self, name: &str) -> Result<(), EnvError> {
        let sql = format!("DROP DATABASE IF EXISTS {} WITH (FORCE)", quote_identifier(name));
        self.execute(sql, &format!("cannot drop database {name}")).await
    }

    async fn copy_database(&self, source: &str, name: &str) -> Result<(), EnvError> {
        // From version 15, the default is to write every page to the WAL too.
        let has_strategy = !self.version().await?.starts_with("14");
        let strategy = if has_strategy { "STRATEGY file_copy" } else { "" };
        let [source, copy] = [source, name].map(quote_identifier);
        let sql = format!("CREATE DATABASE {copy} TEMPLATE {source} {strategy}");
        self.execute(sql, &format!("cannot create database {name}")).await
    }
}

impl UnitDatabase {
    /// Call this once the unit's schemas are applied, and before a service connects.
    pub(super) async fn leave_template(&self, unit: &Unit) -> Result<(), EnvError> {
        let Some(own) = self.dedicated.as_ref().filter(|_| !self.is_of_project()) else {
            return Ok(());
        };
        let schemas = copyable_schemas(unit);
        if !is_first_reference(unit) || schemas.is_empty() {
            return Ok(());
        }
        if !self.prepare_for_copy().await.map_err(|e| self.error("count the seeded rows", &e))? {
            return Ok(());
        }
        let creator = self.schema.clone();
        let name = format!("{creator}_seed");
        own.server.copy_database(&own.name, &name).await?;
        self.detach_template(&name).await.map_err(|e| self.error("prepare a template", &e))?;
        let reference = unit.id.clone();
        let template = Template {
            name,
            reference,
            creator,
            schemas,
            applied: self.applied_schemas(),
            round: round::current(),
        };
        own.server.templates.write().await.push(template);
        Ok(())
    }

    /// Returns whether the database is worth copying. If so, ends its connections, which would
    /// prevent that. The pool replaces them when it is next used.
    async fn prepare_for_copy(&self) -> sqlx::Result<bool> {
        let mut connection = acquire_with_retry(&self.pool).await?.detach();
        // Before auditing starts, a table's `writes` are its rows. Counting them also sets their
        // hint bits, which each copy would otherwise write.
        let sql = format!(
            "SELECT coalesce(sum(writes), 0) >= {MIN_ROWS} FROM {}.service_tables \
             WHERE {CAN_BE_COPIED}",
            self.schema
        );
        let query = sqlx::query(AssertSqlSafe(sql));
        let is_worthwhile: bool = query.fetch_one(&mut connection).await?.get(0);
        if is_worthwhile {
            let sql = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
                       WHERE datname = current_database() AND pid <> pg_backend_pid() \
                       AND application_name = current_setting('application_name')";
            sqlx::query(sql).execute(&mut connection).await?;
        }
        connection.close().await?;
        Ok(is_worthwhile)
    }

    /// Removes this unit's schema and owner from a copy of its database.
    async fn detach_template(&self, name: &str) -> sqlx::Result<()> {
        let owner = &self.schema;
        let mut sql = format!(
            "SET client_min_messages = error; DROP SCHEMA {owner} CASCADE; \
             CREATE ROLE {name} SUPERUSER; REASSIGN OWNED BY {owner} TO {name};"
        );
        // That also takes the owner's databases, which the same transaction gives back.
        for database in self.dedicated_names() {
            sql += &format!("ALTER DATABASE {} OWNER TO {owner};", quote_identifier(&database));
        }
        let options = (*self.pool.connect_options()).clone().database(name);
        let mut connection = PgConnection::connect_with(&options).await?;
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut connection).await?;
        connection.close().await
    }
}
