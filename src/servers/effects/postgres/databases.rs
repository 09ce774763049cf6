//! Supports services that connect to PostgreSQL with database or user names of their own, instead
//! of those that the runner passes. Each such database and user is provided when the service asks
//! for it, and writes to that database are audited like those to the unit's main one.
//!
//! On the project's own server, the names stay as they are. Elsewhere each is mapped to a name that
//! is unique to the unit, so that units with hard-coded names can share a server.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use sqlx::AssertSqlSafe;

use super::services::EffectTables;
use super::{DATABASE, EffectsDatabase, OWNER, UnitDatabase, migrations};
use crate::evidence::event::Process;
use crate::host::env::EnvError;

/// A connection to one of these would keep the service from creating a database.
const TEMPLATES: [&str; 2] = ["template0", "template1"];

/// What a unit has besides its main database.
#[derive(Debug, Default)]
pub(super) struct Discovered {
    known: Mutex<Known>,
    /// The state of the recording. Its lock is also held while a database or user is added, so that
    /// each is added once.
    recording: tokio::sync::Mutex<Recording>,
}

/// A name that is known needs no query, so it also works while the server is down.
#[derive(Debug, Default)]
struct Known {
    further_databases: Vec<UnitDatabase>,
    /// The server's name for each audited database, by the name that clients use.
    routes: BTreeMap<String, String>,
    /// The project's databases to which only its other services have connected.
    unaudited: Vec<String>,
    /// Whether each user can log in under its own name.
    users: BTreeMap<String, bool>,
    /// The files and folders that have been applied to the main database.
    schemas: Vec<String>,
}

/// What a database that is added later must catch up on.
#[derive(Debug, Default)]
struct Recording {
    default_destination: Option<String>,
    has_advanced_sequences: bool,
}

/// The owner of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Client {
    Service(Process),
    /// A migration command or a probe.
    Command,
    /// Another service of the Compose project.
    Dependency,
}

impl UnitDatabase {
    /// In the order of their discovery.
    pub(super) fn further_databases(&self) -> Vec<Self> {
        self.discovered.known.lock().further_databases.clone()
    }

    /// The main database comes first.
    pub(super) fn all_databases(&self) -> Vec<Self> {
        std::iter::once(self.clone()).chain(self.further_databases()).collect()
    }

    /// The names of the databases that no other unit uses.
    pub(super) fn dedicated_names(&self) -> Vec<String> {
        let databases = self.all_databases().into_iter();
        databases.filter_map(|database| Some(database.dedicated?.name)).collect()
    }

    pub(super) fn note_schema(&self, path: &str) {
        self.discovered.known.lock().schemas.push(path.to_owned());
    }

    pub(super) fn applied_schemas(&self) -> Vec<String> {
        self.discovered.known.lock().schemas.clone()
    }

    pub(super) fn note_user(&self, user: &str) {
        self.discovered.known.lock().users.insert(user.to_owned(), true);
    }

    /// The users that clients can log in as, among those that were created or asked for.
    pub(super) fn logins(&self) -> Vec<String> {
        let users = self.discovered.known.lock().users.clone().into_iter();
        users.filter(|(_, can_log_in)| *can_log_in).map(|(user, _)| user).collect()
    }

    /// Whether the runner chose this name of a user or database for this unit.
    pub(crate) fn is_generated_name(&self, name: &str) -> bool {
        name == DATABASE || name.starts_with(&self.prefix) || name.starts_with(&self.schema)
    }

    /// The user as which a client logs in.
    pub(crate) async fn admit_user(&self, user: &str, client: &Client) -> Result<String, EnvError> {
        if self.can_log_in(user).await? {
            return Ok(user.to_owned());
        }
        if let Client::Service(process) = client {
            return Ok(self.login_name(process));
        }
        let guest = Process { worker: String::from("ackproof-guest"), incarnation: 1 };
        let guest_name = self.login_name(&guest);
        let _adding = self.discovered.recording.lock().await;
        if !self.can_log_in(&guest_name).await? {
            self.create_login(&guest).await?;
        }
        Ok(guest_name)
    }

    async fn can_log_in(&self, user: &str) -> Result<bool, EnvError> {
        let known = self.discovered.known.lock().users.get(user).copied();
        if let Some(can_log_in) = known {
            return Ok(can_log_in);
        }
        // The runner's own tables are not audited.
        let exists =
            self.is_of_project() && user != OWNER && self.role_exists(user, "find a user").await?;
        Ok(*self.discovered.known.lock().users.entry(user.to_owned()).or_insert(exists))
    }

    /// The database that a client gets for this name. `means_main` decides whether a name that the
    /// server lacks stands for the main database, or for a new one.
    pub(crate) async fn admit_database(
        &self,
        name: &str,
        client: &Client,
        means_main: impl FnOnce() -> bool + Send,
    ) -> Result<String, EnvError> {
        if let Some(route) = self.known_route(name, client) {
            return Ok(route);
        }
        let recording = self.discovered.recording.lock().await;
        if let Some(route) = self.known_route(name, client) {
            return Ok(route);
        }
        let exists = self.is_of_project() && self.database_exists(name).await?;
        if exists && *client == Client::Dependency {
            self.discovered.known.lock().unaudited.push(name.to_owned());
            return Ok(name.to_owned());
        }
        let route = match &self.dedicated {
            Some(main) if exists || !means_main() => {
                let mut added = self.open_further(&main.server, name, exists).await?;
                if let Some(dedicated) = &mut added.dedicated {
                    dedicated.label = Some(name.to_owned());
                }
                self.catch_up(&added, &recording).await?;
                let route = added.database_name().to_owned();
                self.discovered.known.lock().further_databases.push(added);
                route
            }
            _ => self.database_name().to_owned(),
        };
        self.discovered.known.lock().routes.insert(name.to_owned(), route.clone());
        Ok(route)
    }

    fn known_route(&self, name: &str, client: &Client) -> Option<String> {
        let is_audited = self.dedicated_names().iter().any(|audited| audited == name);
        let known = self.discovered.known.lock();
        let needs_no_audit = TEMPLATES.contains(&name)
            || *client == Client::Dependency && known.unaudited.iter().any(|other| other == name);
        if is_audited || needs_no_audit {
            Some(name.to_owned())
        } else if self.is_generated_name(name) {
            Some(self.database_name().to_owned())
        } else {
            known.routes.get(name).cloned()
        }
    }

    async fn database_exists(&self, name: &str) -> Result<bool, EnvError> {
        let query = sqlx::query("SELECT count(*) FROM pg_database WHERE datname = $1").bind(name);
        Ok(self.fetch_count(query, "find a database").await? > 0)
    }

    async fn open_further(
        &self,
        server: &EffectsDatabase,
        name: &str,
        exists: bool,
    ) -> Result<Self, EnvError> {
        let Self { schema, prefix, .. } = self;
        let database = if exists {
            server.open_unit_database(name, schema, prefix, &[]).await?
        } else {
            let generated_name = format!("{schema}_{}", self.all_databases().len());
            server.create_unit_database(&generated_name, schema, prefix, &[]).await?
        };
        self.create_owner().await?;
        database.execute(database.service_audit_sql(), "install the audit functions").await?;
        Ok(database)
    }

    /// Does to an added database what has been done to the main one.
    async fn catch_up(&self, added: &Self, recording: &Recording) -> Result<(), EnvError> {
        if self.is_audit_unlogged().await? {
            added.make_audit_unlogged().await?;
        }
        let schemas = self.applied_schemas();
        let is_setting_up = self.is_owner_superuser().await?;
        for path in schemas {
            let schema = migrations::read(&path).map_err(|e| EnvError::new("schema", e))?;
            self.begin_setup().await?;
            for script in &schema.scripts {
                added.run_script(script).await?;
            }
        }
        if !is_setting_up {
            self.end_setup().await?;
        }
        if let Some(destination) = &recording.default_destination {
            added.audit_own_tables(&[], Some(destination)).await?;
        }
        if recording.has_advanced_sequences {
            added.advance_own_sequences().await?;
        }
        Ok(())
    }

    /// Audits the effect tables of these services, each in the first database that has it. With
    /// `default_destination`, all other tables are audited too, and count for that destination.
    pub(crate) async fn start_auditing(
        &self,
        services: &[EffectTables<'_>],
        default_destination: Option<&str>,
    ) -> Result<(), EnvError> {
        let mut recording = self.discovered.recording.lock().await;
        recording.default_destination = default_destination.map(str::to_owned);
        let mut remaining = super::services::effect_entries(&self.prefix, services);
        for database in self.further_databases() {
            let mut entries = Vec::new();
            for entry in std::mem::take(&mut remaining) {
                if !self.has_table(&entry.table).await? && database.has_table(&entry.table).await? {
                    entries.push(entry);
                } else {
                    remaining.push(entry);
                }
            }
            database.audit_own_tables(&entries, default_destination).await?;
        }
        // This reports a table that no database has.
        self.audit_own_tables(&remaining, default_destination).await
    }

    async fn has_table(&self, table: &str) -> Result<bool, EnvError> {
        let sql = format!("SELECT count({}.find_table($1))", self.schema);
        let query = sqlx::query(AssertSqlSafe(sql)).bind(table);
        Ok(self.fetch_count(query, "find a table").await? > 0)
    }

    /// Advances every sequence, as a rollback or a restart can.
    pub(crate) async fn advance_sequences(&self) -> Result<(), EnvError> {
        let mut recording = self.discovered.recording.lock().await;
        recording.has_advanced_sequences = true;
        for database in self.all_databases() {
            database.advance_own_sequences().await?;
        }
        Ok(())
    }
}
